// src/config/config_groups.cc: checks between the node keys of share and streams groups.
#include "config/config_groups.h"

#include <fmt/core.h>

#include <string>

#include "millrace/record/compression.h"

namespace millrace::config {

namespace {

class GroupKeyChecks {
  public:
    GroupKeyChecks(const ConfigReader& reader, std::vector<ConfigWarning>& warnings)
        : reader_(reader), warnings_(warnings) {}

    void run() {
        for (const char* prefix : {"group.share.", "group.streams."}) {
            within_bounds(prefix, "heartbeat.interval.ms");
            within_bounds(prefix, "session.timeout.ms");
            within_bounds(prefix, "assignment.interval.ms");
            heartbeat_within_session(prefix);
        }
        within_bounds("group.share.", "record.lock.duration.ms");
        within_bounds("group.share.", "delivery.count.limit");
        within_bounds("group.share.", "partition.max.record.locks");
        at_most("group.streams.num.standby.replicas", "group.streams.max.standby.replicas");
        at_most("group.streams.num.warmup.replicas", "group.streams.max.warmup.replicas");
        at_least("group.streams.task.offset.interval.ms",
                 "group.streams.min.task.offset.interval.ms");
        only_assignor("group.share.assignors", "simple", ".SimpleAssignor");
        only_assignor("group.streams.assignors", "sticky", ".StickyTaskAssignor");
        constexpr const char* kCodec = "share.coordinator.state.topic.compression.codec";
        if (!record::compression_from_id(static_cast<int>(reader_.number(kCodec)))) {
            warnings_.push_back(
                {kCodec, "should be 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)"});
        }
    }

  private:
    void warn(const std::string& key, const char* relation, const std::string& other) {
        warnings_.push_back(
            {key, fmt::format("should be {} {} ({}); Kafka would not start with this value",
                              relation, other, reader_.number(other))});
    }

    void at_least(const std::string& key, const std::string& bound) {
        if (reader_.number(key) < reader_.number(bound)) warn(key, "at least", bound);
    }

    void at_most(const std::string& key, const std::string& bound) {
        if (reader_.number(key) > reader_.number(bound)) warn(key, "at most", bound);
    }

    void within_bounds(const std::string& prefix, const char* name) {
        at_least(prefix + name, prefix + "min." + name);
        at_most(prefix + name, prefix + "max." + name);
    }

    void heartbeat_within_session(const std::string& prefix) {
        const std::string heartbeat = prefix + "heartbeat.interval.ms";
        const std::string session = prefix + "session.timeout.ms";
        if (reader_.number(heartbeat) >= reader_.number(session))
            warn(heartbeat, "less than", session);
    }

    void only_assignor(const char* key, const char* built_in, const char* class_suffix) {
        for (const std::string& name : reader_.list(key)) {
            if (name == built_in || name.ends_with(class_suffix)) continue;
            warnings_.push_back(
                {key, fmt::format("names {}, which is not built in; Millrace uses {} instead", name,
                                  built_in)});
        }
    }

    const ConfigReader& reader_;
    std::vector<ConfigWarning>& warnings_;
};

}  // namespace

void warn_of_share_and_streams_keys(const ConfigReader& reader,
                                    std::vector<ConfigWarning>& warnings) {
    GroupKeyChecks(reader, warnings).run();
}

}  // namespace millrace::config
