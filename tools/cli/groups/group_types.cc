// tools/cli/groups/group_types.cc: finds a group of any type; describes share and streams groups.
#include <fmt/core.h>

#include <algorithm>

#include "cli/groups/group_client.h"
#include "cli/text/shown_text.h"
#include "millrace/wire/gen/share_group_describe_request.h"
#include "millrace/wire/gen/share_group_describe_response.h"
#include "millrace/wire/gen/streams_group_describe_request.h"
#include "millrace/wire/gen/streams_group_describe_response.h"

namespace millrace::cli {
namespace {

GroupDescription group_basics(const auto& found, const char* type) {
    GroupDescription group;
    group.id = found.group_id;
    group.type = type;
    group.protocol_type = type;
    group.state = found.group_state;
    group.epoch = found.group_epoch;
    group.target_epoch = found.assignment_epoch;
    group.authorized_operations = found.authorized_operations;
    return group;
}

GroupMember member_basics(const auto& found) {
    GroupMember member;
    member.id = found.member_id;
    member.client_id = found.client_id;
    member.host = found.client_host;
    member.epoch = found.member_epoch;
    return member;
}

GroupDescription typed_description(const wire::ShareGroupDescribeResponse::DescribedGroup& found) {
    GroupDescription group = group_basics(found, "share");
    group.assignor = found.assignor_name;
    for (const auto& described : found.members) {
        GroupMember& member = group.members.emplace_back(member_basics(described));
        for (const auto& topic : described.assignment.topic_partitions) {
            for (const int32_t partition : topic.partitions)
                member.assignment.push_back({topic.topic_name, partition});
        }
        member.target = member.assignment;
    }
    return group;
}

using DescribedTasks = std::vector<wire::StreamsGroupDescribeResponse::TaskIds>;

std::vector<StreamsTask> streams_tasks_of(const DescribedTasks& described) {
    std::vector<StreamsTask> tasks;
    for (const auto& ids : described) {
        for (const int32_t partition : ids.partitions)
            tasks.push_back({ids.subtopology_id, partition});
    }
    std::sort(tasks.begin(), tasks.end());
    return tasks;
}

/// The partitions that tasks read. A source topic with fewer partitions than another lacks some.
std::vector<TopicPartition> inputs_of_tasks(const GroupDescription& group,
                                            const DescribedTasks& described) {
    std::vector<TopicPartition> inputs;
    for (const StreamsTask& task : streams_tasks_of(described)) {
        const auto found = group.subtopologies.find(task.subtopology);
        if (found == group.subtopologies.end()) continue;
        for (const std::string& topic : found->second.source_topics)
            inputs.push_back({topic, task.partition});
    }
    return inputs;
}

GroupDescription typed_description(
    const wire::StreamsGroupDescribeResponse::DescribedGroup& found) {
    GroupDescription group = group_basics(found, "streams");
    group.assignor = found.assignor_name.value_or("");
    if (found.topology && found.topology->subtopologies) {
        for (const auto& described : *found.topology->subtopologies) {
            Subtopology& part = group.subtopologies[described.subtopology_id];
            part.source_topics = described.source_topics;
            for (const auto& topic : described.repartition_source_topics)
                part.source_topics.push_back(topic.name);
            for (const auto& topic : described.state_changelog_topics)
                part.changelog_topics.push_back(topic.name);
        }
    }
    for (const auto& described : found.members) {
        GroupMember& member = group.members.emplace_back(member_basics(described));
        member.instance_id = described.instance_id;
        member.process_id = described.process_id;
        member.active_tasks = streams_tasks_of(described.assignment.active_tasks);
        member.standby_tasks = streams_tasks_of(described.assignment.standby_tasks);
        member.warmup_tasks = streams_tasks_of(described.assignment.warmup_tasks);
        member.assignment = inputs_of_tasks(group, described.assignment.active_tasks);
        member.target = inputs_of_tasks(group, described.target_assignment.active_tasks);
    }
    return group;
}

/// Nothing if the group has another type, or if its coordinator does not serve this one.
template <class Request, class Response>
std::optional<GroupDescription> describe_as(GroupClient& groups, const std::string& id,
                                            bool with_operations) {
    Request request;
    request.group_ids = {id};
    request.include_authorized_operations = with_operations;
    typename Response::DescribedGroup found;
    const int16_t error = groups.with_coordinator(id, [&](Connection& connection) -> int16_t {
        if (!connection.speaks<Request>()) return wire_error(ErrorCode::UnsupportedVersion);
        auto response = connection.ask<Response>(request, connection.version_of<Request>(),
                                                 groups.client().deadline());
        if (response.groups.empty()) return wire_error(ErrorCode::UnknownServerError);
        found = std::move(response.groups.front());
        return found.error_code;
    });
    const auto code = error_code_from(error);
    if (code == ErrorCode::GroupIdNotFound || code == ErrorCode::UnsupportedVersion)
        return std::nullopt;
    check_error(error, found.error_message, "group '" + shown_id(id) + "'");
    return typed_description(found);
}

}  // namespace

std::optional<GroupDescription> GroupClient::find(const std::string& group, bool with_operations) {
    try {
        GroupDescription consumers = describe(group, with_operations);
        if (consumers.state != "Dead") return consumers;
    } catch (const Failure& failure) {
        if (error_code_from(failure.kafka_error) != ErrorCode::GroupIdNotFound) throw;
    }
    auto found = describe_as<wire::ShareGroupDescribeRequest, wire::ShareGroupDescribeResponse>(
        *this, group, with_operations);
    if (found) {
        treat_as_share_group(group);
    } else {
        found = describe_as<wire::StreamsGroupDescribeRequest, wire::StreamsGroupDescribeResponse>(
            *this, group, with_operations);
    }
    if (!found) return std::nullopt;
    found->coordinator = coordinator(group);
    found->coordinator_address = addresses_[found->coordinator];
    return found;
}

Failure group_type_unavailable(const std::string& type, bool is_supported) {
    if (!is_supported) {
        return {kFailed, fmt::format("the group's coordinator does not support {} groups", type),
                "Upgrade all brokers, then run: millrace feature upgrade"};
    }
    return {kFailed, fmt::format("{} groups are not enabled in this cluster", type),
            type == "share" ? "Enable them: millrace feature upgrade -f share.version=1"
                            : "Check that group.coordinator.rebalance.protocols has streams, and "
                              "run: millrace feature upgrade -f streams.version=1"};
}

Failure group_type_unavailable(Client& client, const GroupListing& group) {
    const Connection& coordinator = client.node(group.coordinator);
    return group_type_unavailable(group.type,
                                  group.type == "share"
                                      ? coordinator.speaks<wire::ShareGroupDescribeRequest>()
                                      : coordinator.speaks<wire::StreamsGroupDescribeRequest>());
}

Failure not_a_share_group(const GroupDescription& group) {
    return {kConflict,
            fmt::format("'{}' is a {} group, not a share group", shown_id(group.id), group.type),
            "Use another group id, or delete that group first: millrace group delete " +
                shown_id(group.id)};
}

}  // namespace millrace::cli
