// tools/cli/cluster/top_flow.cc: how fast records come and go, worked out from offsets and sizes.
#include "cli/cluster/top_flow.h"

#include <algorithm>

namespace millrace::cli {
namespace {

constexpr double kMsPerSecond = 1'000;
constexpr double kOlderGrowthWeight = 0.5;

/// Offsets go back when a log is cut or a group reset: nothing flowed then.
double rate_of(int64_t before, int64_t after, int64_t ms) {
    if (ms <= 0 || after <= before) return 0;
    return static_cast<double>(after - before) * kMsPerSecond / static_cast<double>(ms);
}

}  // namespace

Flow& Flow::operator+=(const Flow& more) {
    records_in += more.records_in;
    bytes_in += more.bytes_in;
    records_out += more.records_out;
    bytes_out += more.bytes_out;
    return *this;
}

void FlowMeter::learn(Growth& growth, const LogReading& before, const LogReading& after) {
    // Replicas differ in size, and a log that shrank hides what was added.
    if (before.leader != after.leader || before.bytes < 0 || after.bytes < before.bytes) return;
    // Where the start moved, segments may be gone although the log is larger.
    if (after.start != before.start && growth.bytes > 0 && growth.records > 0) return;
    // A size may include records that only the next end offset counts: the sums even that out.
    // Older growth fades only when both grew, or the bytes of such records would count half.
    const double kept = after.end > before.end && after.bytes > before.bytes ? kOlderGrowthWeight : 1;
    growth.bytes = growth.bytes * kept + static_cast<double>(after.bytes - before.bytes);
    growth.records = growth.records * kept + static_cast<double>(after.end - before.end);
}

void FlowMeter::on_logs(int64_t now_ms, LogReadings logs) {
    records_in_.clear();
    std::erase_if(growth_, [&logs](const auto& topic) { return !logs.contains(topic.first); });
    for (const auto& [topic, partitions] : logs) {
        const auto before = logs_.find(topic);
        if (before == logs_.end()) continue;
        for (const auto& [partition, log] : partitions) {
            const auto found = before->second.find(partition);
            if (found == before->second.end() || found->second.end < 0) continue;
            const LogReading& was = found->second;
            if (log.topic_id != was.topic_id || log.end < was.end) {  // created again, or truncated
                growth_[topic].erase(partition);
                continue;
            }
            if (log.end == was.end && log.bytes == was.bytes) continue;
            learn(growth_[topic][partition], was, log);
            const double rate = rate_of(was.end, log.end, now_ms - logs_at_ms_);
            if (rate > 0) records_in_[topic][partition] = rate;
        }
    }
    logs_ = std::move(logs);
    logs_at_ms_ = now_ms;
    ++looks_;
}

void FlowMeter::on_commits(int64_t now_ms, const std::string& group, Commits commits) {
    GroupReader& reader = readers_[group];
    auto& looks = reader.looks;
    const bool stands = !looks.empty() && *looks.back().second == commits;
    looks.emplace_back(now_ms, stands ? looks.back().second : std::make_shared<const Commits>(std::move(commits)));
    // The first one stays until another is old enough to count from.
    while (looks.size() > 2 && looks[1].first <= now_ms - kCommitWindowMs)
        looks.pop_front();
    reader.records_out.clear();
    const auto& [from_ms, before] = looks.front();
    const auto& [to_ms, after] = looks.back();
    if (before == after) return;
    auto was = before->begin();
    for (const auto& [partition, offset] : *after) {
        while (was != before->end() && was->first < partition)
            ++was;
        if (was == before->end()) break;
        if (was->first != partition) continue;
        const double rate = rate_of(was->second, offset, to_ms - from_ms);
        if (rate > 0) reader.records_out.emplace_back(partition, rate);
    }
}

double FlowMeter::record_bytes(const std::string& topic, int32_t partition) const {
    if (const auto grown = growth_.find(topic); grown != growth_.end()) {
        const auto growth = grown->second.find(partition);
        if (growth != grown->second.end() && growth->second.bytes >= 1 && growth->second.records >= 1)
            return growth->second.bytes / growth->second.records;
    }
    const auto partitions = logs_.find(topic);
    if (partitions == logs_.end()) return 0;
    const auto log = partitions->second.find(partition);
    if (log == partitions->second.end()) return 0;
    const int64_t records = log->second.end - log->second.start;
    if (records <= 0 || log->second.bytes <= 0) return 0;
    return static_cast<double>(log->second.bytes) / static_cast<double>(records);
}

ByPartition<Flow> FlowMeter::flows() const {
    ByPartition<Flow> flows;
    for (const auto& [topic, partitions] : records_in_) {
        for (const auto& [partition, records] : partitions) {
            Flow& flow = flows[topic][partition];
            flow.records_in = records;
            flow.bytes_in = records * record_bytes(topic, partition);
        }
    }
    for (const auto& [group, reader] : readers_) {
        for (const auto& [name, records] : reader.records_out) {
            Flow& flow = flows[name.topic][name.partition];
            flow.records_out += records;
            flow.bytes_out += records * record_bytes(name.topic, name.partition);
        }
    }
    return flows;
}

double FlowMeter::read_by(const std::string& group) const {
    const auto reader = readers_.find(group);
    double records = 0;
    if (reader == readers_.end()) return records;
    for (const auto& [partition, rate] : reader->second.records_out)
        records += rate;
    return records;
}

}  // namespace millrace::cli
