// src/admin/group_lag.cc: how far groups are behind, in records and in time, from one survey after another.
#include "admin/group_lag.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace millrace::admin {

void GroupLags::on_survey(int64_t now_ms, services::SurveyedGroups found) {
    // A leader that did not answer takes no history away, a partition that no group reads does.
    std::map<TopicPartition, EndHistory> ends;
    for (const services::SurveyedGroup& group : found.groups) {
        for (const auto& [partition, offset] : group.committed) {
            const auto known = ends_.find(partition);
            if (known != ends_.end()) ends.insert(ends_.extract(known));
        }
    }
    ends_ = std::move(ends);
    for (const auto& [partition, end] : found.ends) ends_[partition].add(now_ms, end);
    for (const auto& [partition, record] : found.past) {
        const auto history = ends_.find(partition);
        if (history == ends_.end()) continue;
        if (record.asked_ms == EndHistory::kFirstRecord) {
            history->second.know_start();
            if (record.timestamp_ms >= 0) history->second.add_past(record.timestamp_ms, record.offset + 1);
        } else if (record.offset >= 0) {
            history->second.add_past(record.asked_ms, record.offset);
        } else if (const auto end = found.ends.find(partition); end != found.ends.end()) {
            history->second.add_past(record.asked_ms, end->second);  // all records are older
        }
    }
    left_out_ = found.left_out;
    coordinated_ = std::move(found.coordinated);
    groups_.clear();
    for (services::SurveyedGroup& group : found.groups) {
        GroupLag& lag = groups_.emplace_back();
        for (const auto& [partition, stored] : group.committed) {
            const auto end = found.ends.find(partition);
            if (end == found.ends.end()) continue;
            // A share group's stored start offset can be far behind, even without lag.
            const auto unfinished = group.share_lags.find(partition);
            const int64_t committed =
                unfinished == group.share_lags.end() ? stored : std::max(stored, end->second - unfinished->second);
            const int64_t records = std::max<int64_t>(0, end->second - committed);
            lag.partitions.push_back({partition, committed, records});
            lag.lag += records;
            if (records > 0) {
                const EndHistory& history = ends_.at(partition);
                const int64_t age_ms = history.age_ms(committed, now_ms);
                if (age_ms == 0 && history.question(committed, now_ms) == EndHistory::kFirstRecord) lag.knows_time = false;
                lag.behind_ms = std::max(lag.behind_ms, age_ms);
            }
        }
        if (lag.behind_ms > 0) lag.knows_time = true;  // a new partition makes no gap in what the others tell
        lag.group = std::move(group);
    }
}

std::map<TopicPartition, int64_t> GroupLags::questions(int64_t now_ms) const {
    std::map<TopicPartition, int64_t> times;
    for (const GroupLag& group : groups_) {
        for (const PartitionLag& one : group.partitions) {
            const auto history = ends_.find(one.partition);
            if (one.lag == 0 || history == ends_.end()) continue;
            if (const auto time = history->second.question(one.committed, now_ms)) times[one.partition] = *time;
        }
    }
    return times;
}

std::map<std::string, GroupSample> GroupLags::samples() const {
    constexpr double kMsPerSecond = 1'000;
    std::map<std::string, GroupSample> samples;
    for (const GroupLag& group : groups_) {
        if (group.partitions.empty()) continue;
        GroupSample& sample = samples[group.group.id];
        sample.lag_records = static_cast<double>(group.lag);
        sample.behind_seconds = group.knows_time ? static_cast<double>(group.behind_ms) / kMsPerSecond
                                                 : std::numeric_limits<double>::quiet_NaN();
        for (const PartitionLag& one : group.partitions) {
            const std::string& topic = one.partition.topic;
            if (sample.topics.empty() || sample.topics.back() != topic) sample.topics.push_back(topic);
        }
    }
    return samples;
}

}  // namespace millrace::admin
