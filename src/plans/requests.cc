// src/plans/requests.cc: builds the executor's requests and reads their responses.
#include <algorithm>

#include "millrace/base/error_code.h"
#include "plans/calls.h"

namespace millrace::plans {

bool is_transient(int16_t error_code) {
    switch (static_cast<ErrorCode>(error_code)) {
        case ErrorCode::LeaderNotAvailable:
        case ErrorCode::NotLeaderOrFollower:
        case ErrorCode::RequestTimedOut:
        case ErrorCode::BrokerNotAvailable:
        case ErrorCode::NetworkException:
        case ErrorCode::NotEnoughReplicas:
        case ErrorCode::NotEnoughReplicasAfterAppend:
        case ErrorCode::NotController:
        case ErrorCode::ThrottlingQuotaExceeded: return true;
        default: return false;
    }
}

wire::ExpectedReplicas assignment_in(const PlanView& view, const TopicPartition& partition) {
    const auto found = view.ongoing.find(partition);
    if (found == view.ongoing.end()) return {view.replicas.at(partition)};
    return {found->second.replicas, found->second.adding, found->second.removing};
}

void expect_topics(const std::map<std::string, Uuid>& ids, Calls& calls) {
    const auto expect = [&ids](const std::string& name, wire::UnknownTags& tags) {
        const auto found = ids.find(name);
        if (found != ids.end()) tags.add(wire::encode_expected_topic(found->second));
    };
    for (Call& call : calls) {
        if (auto* reassign = std::get_if<Reassign>(&call)) {
            for (auto& topic : reassign->request.topics)
                expect(topic.name, topic.unknown_tags);
        } else if (auto* elect = std::get_if<Elect>(&call)) {
            for (auto& topic : *elect->request.topic_partitions)
                expect(topic.topic, topic.unknown_tags);
        } else if (auto* alter = std::get_if<AlterConfigs>(&call)) {
            for (auto& resource : alter->request.resources) {
                if (resource.resource_type == OwnThrottle::kTopic)
                    expect(resource.resource_name, resource.unknown_tags);
            }
        } else if (auto* dirs = std::get_if<MoveDirs>(&call)) {
            for (auto& dir : dirs->request.dirs) {
                for (auto& topic : dir.topics)
                    expect(topic.name, topic.unknown_tags);
            }
        }
    }
}

void add_reassignments(const Targets& targets, Calls& calls) {
    using Request = Reassign::Request;
    size_t count = 0;
    for (const auto& [partition, target] : targets) {
        if (count++ % kPartitionsPerCall == 0) calls.emplace_back(Reassign{});
        Request& request = std::get<Reassign>(calls.back()).request;
        request.timeout_ms = kControllerTimeoutMs;
        auto& entry =
            topic_entry(request.topics, &Request::ReassignableTopic::name, partition.topic)
                .partitions.emplace_back();
        entry.partition_index = partition.partition;
        entry.replicas = target.replicas;
        entry.unknown_tags.add(wire::encode_expected_replicas(target.expected));
    }
}

void add_elections(const std::set<TopicPartition>& partitions, Calls& calls) {
    using Request = Elect::Request;
    size_t count = 0;
    for (const TopicPartition& partition : partitions) {
        if (count++ % kPartitionsPerCall == 0) calls.emplace_back(Elect{});
        Request& request = std::get<Elect>(calls.back()).request;  // the default type: preferred
        request.timeout_ms = kControllerTimeoutMs;
        topic_entry(*request.topic_partitions, &Request::TopicPartitions::topic, partition.topic)
            .partitions.push_back(partition.partition);
    }
}

void add_dir_moves(const std::map<PartitionReplica, std::string>& paths, Calls& calls) {
    using Request = MoveDirs::Request;
    std::map<int32_t, std::map<std::string, std::set<TopicPartition>>> by_broker;
    for (const auto& [replica, path] : paths)
        by_broker[replica.broker][path].insert(replica.partition);
    for (const auto& [broker, dirs] : by_broker) {
        MoveDirs call;
        call.broker = broker;
        for (const auto& [path, partitions] : dirs) {
            auto& directory = call.request.dirs.emplace_back();
            directory.path = path;
            for (const TopicPartition& one : partitions) {
                topic_entry(directory.topics, &Request::AlterReplicaLogDirTopic::name, one.topic)
                    .partitions.push_back(one.partition);
            }
        }
        calls.emplace_back(std::move(call));
    }
}

std::map<TopicPartition, Refusal> results_of(const Reassign& call) {
    Refusal common{wire_error(ErrorCode::RequestTimedOut), ""};
    if (call.response && call.response->error_code != 0)
        common = {call.response->error_code, call.response->error_message.value_or("")};
    std::map<TopicPartition, Refusal> results;
    for (const auto& topic : call.request.topics) {
        for (const auto& one : topic.partitions)
            results[{topic.name, one.partition_index}] = common;
    }
    if (!call.response || call.response->error_code != 0) return results;
    for (const auto& topic : call.response->responses) {
        for (const auto& one : topic.partitions) {
            const auto found = results.find({topic.name, one.partition_index});
            if (found != results.end())
                found->second = {one.error_code, one.error_message.value_or("")};
        }
    }
    return results;
}

std::optional<bool> controller_failed(const Call& call) {
    if (const auto* reassign = std::get_if<Reassign>(&call)) {
        return std::ranges::any_of(results_of(*reassign), [](const auto& result) {
            return is_transient(result.second.error_code);
        });
    }
    if (const auto* list = std::get_if<ListMoves>(&call))
        return !list->response || is_transient(list->response->error_code);
    if (const auto* elect = std::get_if<Elect>(&call))
        return !elect->response || is_transient(elect->response->error_code);
    if (const auto* alter = std::get_if<AlterConfigs>(&call)) {
        return !alter->response ||
               std::ranges::any_of(alter->response->responses,
                                   [](const auto& one) { return is_transient(one.error_code); });
    }
    return std::nullopt;
}

std::string refusal_text(const Refusal& refusal) {
    if (!refusal.message.empty()) return refusal.message;
    return error_code_message(
        error_code_from(refusal.error_code).value_or(ErrorCode::UnknownServerError));
}

}  // namespace millrace::plans
