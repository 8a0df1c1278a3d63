// tools/cli/client/offsets.cc: asks leaders for the offsets of a topic.
#include "cli/client/offsets.h"

#include <poll.h>

namespace millrace::cli {
namespace {

constexpr int16_t kVersionOfPendingUpload = 11;
constexpr int64_t kEarliestPendingUpload = -6;
constexpr int kBehindPauseMs = 100;
/// With less time left, a refusal would give way to "no answer".
constexpr int kLastTryMs = 1'000;

/// Of the broker that named a leader and that leader, one has not heard yet what the other knows.
bool is_behind(int16_t error_code) {
    const auto code = error_code_from(error_code);
    return code == ErrorCode::NotLeaderOrFollower || code == ErrorCode::UnknownTopicOrPartition ||
           code == ErrorCode::LeaderNotAvailable || code == ErrorCode::OffsetNotAvailable;
}

/// Brokers refuse a special time that is newer than the version.
int16_t version_highest(const wire::ListOffsetsRequest& request) {
    for (const auto& topic : request.topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.timestamp == kEarliestPendingUpload) return kVersionOfPendingUpload;
        }
    }
    return kVersionOfPendingUpload - 1;
}

}  // namespace

void add_partition(wire::ListOffsetsRequest& request, const std::string& topic, int32_t partition, int64_t time) {
    if (request.topics.empty() || request.topics.back().name != topic) request.topics.emplace_back().name = topic;
    auto& wanted = request.topics.back().partitions.emplace_back();
    wanted.partition_index = partition;
    wanted.timestamp = time;
}

void ask_offsets(Client& client, std::map<int32_t, wire::ListOffsetsRequest> by_leader, bool committed,
                 const TakeOffset& take) {
    for (auto& [leader, request] : by_leader) {
        Connection& connection = client.node(leader);
        const int16_t version = connection.version_of<wire::ListOffsetsRequest>(version_highest(request));
        request.replica_id = -1;
        request.isolation_level = committed ? 1 : 0;
        request.timeout_ms = version >= 10 ? client.timeout_ms() : 0;
        const auto response = connection.ask<wire::ListOffsetsResponse>(request, version, client.deadline());
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions)
                take(topic.name, partition);
        }
    }
}

std::map<TopicPartition, int32_t> leaders_of(Client& client, const std::set<std::string>& topics) {
    std::map<TopicPartition, int32_t> leaders;
    if (topics.empty()) return leaders;
    const auto metadata =
        client.metadata(std::vector<std::string>(topics.begin(), topics.end()));
    for (const auto& topic : metadata.topics) {
        const auto code = error_code_from(topic.error_code);
        if (code == ErrorCode::UnknownTopicOrPartition) continue;
        if (code != ErrorCode::LeaderNotAvailable) {
            check_error(topic.error_code, std::nullopt, "topic '" + topic.name.value_or("") + "'");
        }
        for (const auto& partition : topic.partitions) {
            leaders[{topic.name.value_or(""), partition.partition_index}] = partition.leader_id;
        }
    }
    return leaders;
}

std::map<TopicPartition, FoundOffset> find_offsets(Client& client,
                                                   const std::map<TopicPartition, int64_t>& times,
                                                   bool committed) {
    std::set<std::string> topics;
    for (const auto& [partition, time] : times)
        topics.insert(partition.topic);
    std::map<int32_t, wire::ListOffsetsRequest> by_leader;
    for (const auto& [partition, leader] : leaders_of(client, topics)) {
        const auto time = times.find(partition);
        if (leader >= 0 && time != times.end())
            add_partition(by_leader[leader], partition.topic, partition.partition, time->second);
    }
    std::map<TopicPartition, FoundOffset> found;
    ask_offsets(client, std::move(by_leader), committed, [&found](const std::string& topic, const auto& p) {
        found[{topic, p.partition_index}] = {p.offset, p.timestamp, p.leader_epoch, p.error_code};
    });
    return found;
}

std::map<TopicPartition, FoundOffset> find_offsets(Client& client,
                                                   const std::set<TopicPartition>& partitions,
                                                   int64_t time, bool committed) {
    std::map<TopicPartition, int64_t> times;
    for (const TopicPartition& partition : partitions)
        times[partition] = time;
    return find_offsets(client, times, committed);
}

std::map<int32_t, int64_t> list_offsets(Client& client,
                                        const wire::MetadataResponse::MetadataResponseTopic& topic,
                                        int64_t timestamp, bool committed) {
    auto partitions = topic.partitions;
    for (;;) {
        std::map<int32_t, wire::ListOffsetsRequest> by_leader;
        for (const auto& partition : partitions) {
            if (partition.leader_id >= 0)
                add_partition(by_leader[partition.leader_id], topic.name.value_or(""), partition.partition_index, timestamp);
        }
        std::map<int32_t, int64_t> offsets;
        bool again = false;
        ask_offsets(client, std::move(by_leader), committed, [&](const std::string& name, const auto& p) {
            if (is_behind(p.error_code) && client.timeout_ms() > kLastTryMs) {
                again = true;
                return;
            }
            check_error(p.error_code, std::nullopt, name + "-" + std::to_string(p.partition_index));
            if (p.offset >= 0) offsets[p.partition_index] = p.offset;
        });
        if (!again) return offsets;
        ::poll(nullptr, 0, kBehindPauseMs);
        partitions = client.topic(topic.name.value_or("")).partitions;
    }
}

}  // namespace millrace::cli
