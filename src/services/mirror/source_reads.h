// src/services/mirror/source_reads.h: a source's topics, configs, offsets and ACLs.
//
// No `done` is called after the client is destroyed.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "millrace/broker/source_client.h"
#include "millrace/mirroring/findings.h"

namespace millrace::services {

/// Further brokers whose metadata the periodic work compares, and those of a verification.
inline constexpr size_t kSourceWitnesses = 2;
inline constexpr size_t kVerifyingWitnesses = 4;

template <class Request>
auto as_it_is(Request request) {
    return [made = std::move(request)](int16_t) -> const Request& { return made; };
}
const char* source_error_name(int16_t code);

struct TopicsWanted {
    /// A listing omits the topics that are denied, so these are then asked for by name.
    std::vector<std::string> expected;
    std::function<bool(const std::string&, const mirroring::SourceTopic&)> wants_configs;
    size_t witnesses = kSourceWitnesses;
};
void read_source_topics(broker::SourceClient& client, TopicsWanted wanted,
                        MoveFunction<void(Result<mirroring::SourceView>)> done);
/// Adds the configs of the named topics.
void read_source_configs(broker::SourceClient& client, mirroring::SourceTopics topics,
                         std::vector<std::string> names,
                         MoveFunction<void(mirroring::SourceTopics)> done);

using SourceEnds = std::map<TopicPartition, int64_t>;
struct OffsetQuestion {
    static constexpr int64_t kEnd = -1;
    static constexpr int64_t kStart = -2;

    /// The timestamp for a partition of this topic. Nothing: it is not asked for.
    std::function<std::optional<int64_t>(const TopicPartition&)> timestamp;
    bool read_committed = false;

    static OffsetQuestion of_all(int64_t time, bool committed = false) {
        return {[time](const TopicPartition&) { return time; }, committed};
    }
};
/// Of the partitions whose leaders respond. It is INT64_MAX if no record is as late as the
/// timestamp.
void read_source_offsets(broker::SourceClient& client, const mirroring::SourceTopics& topics,
                         const OffsetQuestion& question, MoveFunction<void(SourceEnds)> done);
/// The highest log end offset, of the partitions whose in-sync replicas all respond.
void read_source_log_ends(broker::SourceClient& client, const mirroring::SourceTopics& topics,
                          MoveFunction<void(SourceEnds)> done);

/// Two witnesses must give the same list, if there are two. Otherwise it fails with Errc::Busy. A
/// source without an authorizer fails with Errc::Unsupported.
void read_source_acls(broker::SourceClient& client,
                      const std::vector<mirroring::HostPort>& witnesses,
                      MoveFunction<void(Result<std::vector<metadata::AclImage>>)> done);

}  // namespace millrace::services
