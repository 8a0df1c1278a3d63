// src/config/config_tiered.cc: reads and checks the broker keys of tiered storage.
#include "config/config_tiered.h"

#include <fmt/core.h>

#include <charconv>

#include "millrace/base/text.h"

namespace millrace::config {
namespace {

RemoteMetadataTopic read_metadata_topic(const ConfigReader& r, std::vector<std::string>& faults) {
    const std::string prefix =
        r.text("remote.log.metadata.manager.impl.prefix") + "remote.log.metadata.topic.";
    const auto number = [&](const char* name, int64_t min, int64_t max) -> std::optional<int64_t> {
        const auto found = r.raw().find(prefix + name);
        if (found == r.raw().end()) return std::nullopt;
        const std::string_view text = trimmed_end(found->second, " \t");
        int64_t value = 0;
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
        const bool whole = error == std::errc() && end == text.data() + text.size();
        if (whole && value >= min && value <= max) return value;
        faults.push_back(
            fmt::format("Invalid value {} for configuration {}: Value must be a number "
                        "from {} to {}",
                        text, found->first, min, max));
        return std::nullopt;
    };
    RemoteMetadataTopic topic;
    if (const auto n = number("num.partitions", 1, INT32_MAX)) {
        topic.partitions = static_cast<int32_t>(*n);
    }
    if (const auto n = number("replication.factor", 1, INT16_MAX)) {
        topic.replication_factor = static_cast<int32_t>(*n);
    }
    if (const auto n = number("min.isr", 1, INT16_MAX)) topic.min_isr = static_cast<int32_t>(*n);
    if (const auto n = number("retention.ms", -1, INT64_MAX)) topic.retention_ms = *n;
    return topic;
}

}  // namespace

void read_tiered_storage(const ConfigReader& r, BrokerConfig& c) {
    c.remote_log_storage_system_enable = r.flag("remote.log.storage.system.enable");
    c.remote_log_storage_url = r.text("remote.log.storage.url");
    c.remote_log_manager_task_interval_ms = r.number("remote.log.manager.task.interval.ms");
    c.remote_log_manager_fetch_quota_window_size_seconds =
        r.number32("remote.log.manager.fetch.quota.window.size.seconds");
    c.remote_log_read_buffer_bytes = r.number("remote.log.read.buffer.bytes");
    std::vector<std::string> faults;  // tiered_storage_faults() has reported them
    c.remote_log_metadata_topic = read_metadata_topic(r, faults);
}

std::vector<std::string> tiered_storage_faults(const ConfigReader& r) {
    std::vector<std::string> faults;
    if (!r.flag("remote.log.storage.system.enable")) return faults;
    read_metadata_topic(r, faults);
    const std::string manager = r.text("remote.log.metadata.manager.class.name");
    if (!manager.ends_with(".TopicBasedRemoteLogMetadataManager")) {
        faults.push_back(fmt::format(
            "remote.log.metadata.manager.class.name={} is not supported. Millrace reads segment "
            "metadata only from the topic __remote_log_metadata",
            manager));
    }
    return faults;
}

}  // namespace millrace::config
