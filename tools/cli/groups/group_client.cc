// tools/cli/groups/group_client.cc: consumer groups over the protocol.
#include "cli/groups/group_client.h"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>

#include "cli/client/find_coordinator.h"
#include "cli/groups/share_offsets.h"
#include "cli/text/shown_text.h"
#include "millrace/base/endian.h"
#include "millrace/base/nearest.h"
#include "millrace/wire/gen/consumer_group_describe_request.h"
#include "millrace/wire/gen/consumer_group_describe_response.h"
#include "millrace/wire/gen/consumer_protocol_assignment.h"
#include "millrace/wire/gen/delete_groups_request.h"
#include "millrace/wire/gen/delete_groups_response.h"
#include "millrace/wire/gen/describe_groups_request.h"
#include "millrace/wire/gen/describe_groups_response.h"
#include "millrace/wire/gen/list_groups_request.h"
#include "millrace/wire/gen/list_groups_response.h"
#include "millrace/wire/gen/offset_commit_request.h"
#include "millrace/wire/gen/offset_commit_response.h"
#include "millrace/wire/gen/offset_delete_request.h"
#include "millrace/wire/gen/offset_delete_response.h"
#include "millrace/wire/gen/offset_fetch_request.h"
#include "millrace/wire/gen/offset_fetch_response.h"

namespace millrace::cli {
namespace {

constexpr int16_t kNamesHighest = 9;  // OffsetFetch and OffsetCommit name topics up to here
constexpr int16_t kOffsetsOfManyGroups = 8;
constexpr size_t kGroupsPerRequest = 500;

std::vector<TopicPartition> assigned(
    const wire::ConsumerGroupDescribeResponse::Assignment& assignment) {
    std::vector<TopicPartition> partitions;
    for (const auto& topic : assignment.topic_partitions) {
        for (const int32_t partition : topic.partitions)
            partitions.push_back({topic.topic_name, partition});
    }
    return partitions;
}

/// Kafka's states are printed with a capital; the filters are taken in any case.
std::vector<GroupListing> listings_of(const wire::ListGroupsResponse& response, int32_t broker) {
    std::vector<GroupListing> found;
    for (const auto& group : response.groups) {
        found.push_back({group.group_id, group.protocol_type, group.group_state, group.group_type,
                         broker});
    }
    return found;
}

GroupDescription description_of(const wire::ConsumerGroupDescribeResponse::DescribedGroup& found) {
    GroupDescription description;
    description.id = found.group_id;
    description.type = "consumer";
    description.authorized_operations = found.authorized_operations;
    description.state = found.group_state;
    description.protocol_type = "consumer";
    description.assignor = found.assignor_name;
    description.epoch = found.group_epoch;
    description.target_epoch = found.assignment_epoch;
    for (const auto& member : found.members) {
        GroupMember& one = description.members.emplace_back();
        one.id = member.member_id;
        one.instance_id = member.instance_id;
        one.client_id = member.client_id;
        one.host = member.client_host;
        one.assignment = assigned(member.assignment);
        one.target = assigned(member.target_assignment);
        one.epoch = member.member_epoch;
        if (member.member_type >= 0) one.upgraded = member.member_type == 1;
    }
    return description;
}

GroupDescription description_of(const wire::DescribeGroupsResponse::DescribedGroup& found) {
    GroupDescription description;
    description.id = found.group_id;
    description.type = "classic";
    description.authorized_operations = found.authorized_operations;
    description.state = found.group_state;
    description.protocol_type = found.protocol_type;
    description.assignor = found.protocol_data;
    for (const auto& member : found.members) {
        GroupMember& one = description.members.emplace_back();
        one.id = member.member_id;
        one.instance_id = member.group_instance_id;
        one.client_id = member.client_id;
        one.host = member.client_host;
        if (found.protocol_type == "consumer") {
            one.assignment =
                parse_assignment(member.member_assignment).value_or(std::vector<TopicPartition>());
        }
    }
    return description;
}

/// The first error of a partition, or 0. Topics are those of either form of the answer.
int16_t take_offsets(const auto& topics, CommittedOffsets& offsets) {
    for (const auto& topic : topics) {
        for (const auto& p : topic.partitions) {
            if (p.error_code != 0) return p.error_code;
            if (p.committed_offset < 0) continue;
            offsets[{topic.name, p.partition_index}] = {
                p.committed_offset, p.committed_leader_epoch, p.metadata.value_or("")};
        }
    }
    return 0;
}

}  // namespace

bool coordinator_may_come(ErrorCode code) {
    return code == ErrorCode::CoordinatorNotAvailable ||
           code == ErrorCode::CoordinatorLoadInProgress || code == ErrorCode::NotCoordinator;
}

void wait_for_coordinator(Client& client, const std::string& group, ErrorCode code) {
    constexpr int kBackoffMs = 100;
    if (client.timeout_ms() <= kBackoffMs) {
        throw Failure{kNoConnection,
                      fmt::format("timed out waiting for the coordinator of group '{}' ({})", shown_id(group),
                                  error_code_name(code)),
                      "Try again, or raise --timeout.", wire_error(code), ""};
    }
    poll(nullptr, 0, kBackoffMs);
}

std::optional<std::vector<TopicPartition>> parse_assignment(const Buffer& bytes) {
    std::vector<TopicPartition> partitions;
    if (bytes.empty()) return partitions;
    if (bytes.size() < sizeof(int16_t)) return std::nullopt;
    // A newer version only adds fields at the end.
    const int16_t version = std::clamp(load_big<int16_t>(bytes.data()), int16_t{0},
                                       wire::ConsumerProtocolAssignment::kMaxVersion);
    wire::Reader reader(bytes.slice(sizeof(int16_t), bytes.size() - sizeof(int16_t)));
    wire::ConsumerProtocolAssignment assignment;
    if (!assignment.decode(reader, version)) return std::nullopt;
    for (const auto& topic : assignment.assigned_partitions) {
        for (const int32_t partition : topic.partitions)
            partitions.push_back({topic.topic, partition});
    }
    return partitions;
}

int32_t GroupClient::coordinator(const std::string& group) {
    if (const auto known = coordinators_.find(group); known != coordinators_.end())
        return known->second;
    const Coordinator found = find_coordinator(client_, group, CoordinatorKind::Group);
    addresses_[found.node] = found.address;
    coordinators_[group] = found.node;
    return found.node;
}

int16_t GroupClient::with_coordinator(const std::string& group,
                                      const std::function<int16_t(Connection&)>& attempt) {
    while (true) {
        const int16_t error = attempt(client_.node(coordinator(group)));
        const auto code = error_code_from(error).value_or(ErrorCode::UnknownServerError);
        // An open transaction of the group decides soon (KIP-447).
        const bool unstable = code == ErrorCode::UnstableOffsetCommit;
        if (!coordinator_may_come(code) && !unstable) return error;
        if (!unstable) forget_coordinator(group);
        wait_for_coordinator(client_, group, code);
    }
}

std::vector<GroupListing> GroupClient::list(const std::vector<std::string>& states,
                                            const std::vector<std::string>& types) {
    wire::ListGroupsRequest request;
    request.states_filter = states;
    request.types_filter = types;
    std::vector<GroupListing> found;
    for (const auto& broker : client_.metadata(std::vector<std::string>()).brokers) {
        addresses_[broker.node_id] = {broker.host, broker.port};
        Connection& connection = client_.node(broker.node_id);
        const int16_t version = connection.version_of<wire::ListGroupsRequest>();
        if (version < 5 && !types.empty()) {
            throw Failure{kFailed, "the broker cannot filter groups by type",
                          "Omit --type; it needs Kafka 3.8 or later."};
        }
        while (true) {
            const auto response =
                connection.ask<wire::ListGroupsResponse>(request, version, client_.deadline());
            const auto code = error_code_from(response.error_code);
            if (code && coordinator_may_come(*code)) {
                wait_for_coordinator(client_, "(all)", *code);
                continue;
            }
            check_error(response.error_code, std::nullopt, "list of groups");
            const auto part = listings_of(response, broker.node_id);
            found.insert(found.end(), part.begin(), part.end());
            for (const GroupListing& group : part) {
                coordinators_[group.id] = broker.node_id;
                if (group.type == "share") treat_as_share_group(group.id);
            }
            break;
        }
    }
    std::sort(found.begin(), found.end(),
              [](const auto& a, const auto& b) { return a.id < b.id; });
    return found;
}

std::optional<GroupDescription> GroupClient::describe_consumer(const std::string& group, bool with_operations) {
    wire::ConsumerGroupDescribeRequest request;
    request.group_ids = {group};
    request.include_authorized_operations = with_operations;
    wire::ConsumerGroupDescribeResponse response;
    bool served = true;
    const int16_t error = with_coordinator(group, [&](Connection& connection) -> int16_t {
        served = connection.serves<wire::ConsumerGroupDescribeRequest>();
        if (!served) return 0;
        response = connection.ask<wire::ConsumerGroupDescribeResponse>(
            request, connection.version_of<wire::ConsumerGroupDescribeRequest>(),
            client_.deadline());
        return response.groups.empty() ? wire_error(ErrorCode::UnknownServerError)
                                       : response.groups.front().error_code;
    });
    const auto code = error_code_from(error);
    if (!served || code == ErrorCode::GroupIdNotFound || code == ErrorCode::UnsupportedVersion)
        return std::nullopt;
    const auto& found = response.groups.front();
    check_error(error, found.error_message, "group '" + shown_id(group) + "'");
    return description_of(found);
}

GroupDescription GroupClient::describe_classic(const std::string& group, bool with_operations) {
    wire::DescribeGroupsRequest request;
    request.groups = {group};
    request.include_authorized_operations = with_operations;
    wire::DescribeGroupsResponse response;
    const int16_t error = with_coordinator(group, [&](Connection& connection) -> int16_t {
        response = connection.ask<wire::DescribeGroupsResponse>(
            request, connection.version_of<wire::DescribeGroupsRequest>(), client_.deadline());
        return response.groups.empty() ? wire_error(ErrorCode::UnknownServerError)
                                       : response.groups.front().error_code;
    });
    if (response.groups.empty())
        check_error(error, std::nullopt, "group '" + shown_id(group) + "'");
    const auto& found = response.groups.front();
    check_error(error, found.error_message, "group '" + shown_id(group) + "'");
    return description_of(found);
}

GroupDescription GroupClient::describe(const std::string& group, bool with_operations) {
    auto found = describe_consumer(group, with_operations);
    GroupDescription description = found ? std::move(*found) : describe_classic(group, with_operations);
    description.coordinator = coordinator(group);
    description.coordinator_address = addresses_[description.coordinator];
    return description;
}

CommittedOffsets GroupClient::committed(const std::string& group, bool require_stable) {
    CommittedOffsets offsets;
    if (is_share_group(group)) {
        for (const auto& [partition, start] : read_share_offsets(*this, group)) {
            check_error(start.error, std::nullopt, "start offset of " + partition.to_string());
            if (start.offset >= 0) offsets[partition] = start;
        }
        return offsets;
    }
    const int16_t error = with_coordinator(group, [&](Connection& connection) -> int16_t {
        offsets.clear();
        const int16_t version = connection.version_of<wire::OffsetFetchRequest>(kNamesHighest);
        wire::OffsetFetchRequest request;
        request.require_stable = version >= 7 && require_stable;
        if (version < kOffsetsOfManyGroups) {
            request.group_id = group;
            request.topics.reset();
        } else {
            auto& wanted = request.groups.emplace_back();
            wanted.group_id = group;
            wanted.topics.reset();
        }
        const auto response =
            connection.ask<wire::OffsetFetchResponse>(request, version, client_.deadline());
        if (version < kOffsetsOfManyGroups) {
            return response.error_code != 0 ? response.error_code
                                            : take_offsets(response.topics, offsets);
        }
        if (response.groups.empty()) return wire_error(ErrorCode::UnknownServerError);
        const auto& answer = response.groups.front();
        return answer.error_code != 0 ? answer.error_code : take_offsets(answer.topics, offsets);
    });
    check_error(error, std::nullopt, "offsets of group '" + shown_id(group) + "'");
    return offsets;
}

std::vector<std::pair<int32_t, std::vector<std::string>>> GroupClient::parts_of(
    const std::vector<std::string>& groups) {
    std::map<int32_t, std::vector<std::string>> by_coordinator;
    for (const std::string& group : groups)
        by_coordinator[coordinator(group)].push_back(group);
    std::vector<std::pair<int32_t, std::vector<std::string>>> parts;
    for (const auto& [node, names] : by_coordinator) {
        for (size_t i = 0; i < names.size(); ++i) {
            if (i % kGroupsPerRequest == 0) parts.push_back({node, {}});
            parts.back().second.push_back(names[i]);
        }
    }
    return parts;
}

std::map<std::string, GroupDescription> GroupClient::describe_many(
    const std::vector<std::string>& groups) {
    std::map<std::string, GroupDescription> found;
    for (const auto& [node, names] : parts_of(groups)) {
        Connection& connection = client_.node(node);
        const auto take = [&, where = node](const auto& group) {
            if (group.error_code != 0 || group.group_state == "Dead") return;
            GroupDescription& one = found[group.group_id] = description_of(group);
            one.coordinator = where;
            one.coordinator_address = addresses_[where];
        };
        if (connection.serves<wire::ConsumerGroupDescribeRequest>()) {
            wire::ConsumerGroupDescribeRequest request;
            request.group_ids = names;
            const auto response =
                client_.ask_node<wire::ConsumerGroupDescribeResponse>(node, request);
            for (const auto& group : response.groups)
                take(group);
        }
        wire::DescribeGroupsRequest request;
        for (const std::string& name : names) {
            if (!found.contains(name)) request.groups.push_back(name);
        }
        if (request.groups.empty()) continue;
        const auto response = client_.ask_node<wire::DescribeGroupsResponse>(node, request);
        for (const auto& group : response.groups)
            take(group);
    }
    return found;
}

std::map<std::string, CommittedOffsets> GroupClient::committed_many(
    const std::vector<std::string>& groups, std::map<std::string, int16_t>& refused) {
    std::map<std::string, CommittedOffsets> found;
    std::vector<std::string> sharing;
    std::vector<std::string> committing;
    for (const std::string& group : groups)
        (is_share_group(group) ? sharing : committing).push_back(group);
    for (const auto& [node, names] : parts_of(sharing))
        read_share_offsets(client_, node, names, found, refused);
    for (const auto& [node, names] : parts_of(committing)) {
        Connection& connection = client_.node(node);
        const int16_t version = connection.version_of<wire::OffsetFetchRequest>(kNamesHighest);
        if (version < kOffsetsOfManyGroups) continue;
        wire::OffsetFetchRequest request;
        for (const std::string& name : names) {
            auto& wanted = request.groups.emplace_back();
            wanted.group_id = name;
            wanted.topics.reset();
        }
        const auto response =
            connection.ask<wire::OffsetFetchResponse>(request, version, client_.deadline());
        for (const auto& group : response.groups) {
            CommittedOffsets offsets;
            if (group.error_code == 0 && take_offsets(group.topics, offsets) == 0)
                found[group.group_id] = std::move(offsets);
            const auto code = error_code_from(group.error_code).value_or(ErrorCode::UnknownServerError);
            if (group.error_code != 0 && !coordinator_may_come(code)) refused[group.group_id] = group.error_code;
        }
    }
    return found;
}

void GroupClient::commit(const std::string& group,
                         const std::map<TopicPartition, int64_t>& offsets) {
    if (is_share_group(group)) return alter_share_offsets(*this, group, offsets);
    wire::OffsetCommitRequest request;
    request.group_id = group;
    for (const auto& [partition, offset] : offsets) {
        if (request.topics.empty() || request.topics.back().name != partition.topic)
            request.topics.emplace_back().name = partition.topic;
        auto& one = request.topics.back().partitions.emplace_back();
        one.partition_index = partition.partition;
        one.committed_offset = offset;
        one.committed_metadata = "";
    }
    std::string refused = "offsets of group '" + shown_id(group) + "'";
    const int16_t error = with_coordinator(group, [&](Connection& connection) -> int16_t {
        const int16_t version = connection.version_of<wire::OffsetCommitRequest>(kNamesHighest);
        const auto response =
            connection.ask<wire::OffsetCommitResponse>(request, version, client_.deadline());
        for (const auto& topic : response.topics) {
            for (const auto& p : topic.partitions) {
                if (p.error_code == 0) continue;
                refused = fmt::format("group '{}', {}-{}", shown_id(group), topic.name,
                                      p.partition_index);
                return p.error_code;
            }
        }
        return 0;
    });
    check_error(error, std::nullopt, refused);
}

int16_t GroupClient::remove(const std::string& group) {
    wire::DeleteGroupsRequest request;
    request.groups_names = {group};
    return with_coordinator(group, [&](Connection& connection) -> int16_t {
        const auto response = connection.ask<wire::DeleteGroupsResponse>(
            request, connection.version_of<wire::DeleteGroupsRequest>(), client_.deadline());
        return response.results.empty() ? wire_error(ErrorCode::UnknownServerError)
                                        : response.results.front().error_code;
    });
}

int16_t GroupClient::remove_offsets(const std::string& group,
                                    const std::set<TopicPartition>& partitions,
                                    std::map<TopicPartition, int16_t>& results) {
    if (is_share_group(group)) return delete_share_offsets(*this, group, partitions, results);
    wire::OffsetDeleteRequest request;
    request.group_id = group;
    for (const TopicPartition& partition : partitions) {
        if (request.topics.empty() || request.topics.back().name != partition.topic)
            request.topics.emplace_back().name = partition.topic;
        request.topics.back().partitions.emplace_back().partition_index = partition.partition;
    }
    return with_coordinator(group, [&](Connection& connection) -> int16_t {
        results.clear();
        const auto response = connection.ask<wire::OffsetDeleteResponse>(
            request, connection.version_of<wire::OffsetDeleteRequest>(), client_.deadline());
        for (const auto& topic : response.topics) {
            for (const auto& p : topic.partitions)
                results[{topic.name, p.partition_index}] = p.error_code;
        }
        return response.error_code;
    });
}

Failure unknown_group(GroupClient& groups, const std::string& group) {
    Failure failure{
        kNotFound,
        fmt::format("group '{}' does not exist on {}", shown_id(group), groups.client().cluster_name()), "",
        wire_error(ErrorCode::GroupIdNotFound), ""};
    std::vector<std::string> known;
    for (const GroupListing& listing : groups.list()) {
        if (listing.id == group && (listing.type == "share" || listing.type == "streams")) {
            const Failure cause = group_type_unavailable(groups.client(), listing);
            failure.error = fmt::format("'{}' is a {} group, but {}", shown_id(group), listing.type, cause.error);
            failure.fix = cause.fix;
            return failure;
        }
        known.push_back(listing.id);
    }
    const auto near = nearest_names(group, known);
    for (const std::string& candidate : near) {
        failure.fix += failure.fix.empty() ? "Did you mean '" : " or '";
        failure.fix += shown_id(candidate) + "'";
    }
    failure.fix += near.empty() ? "List the groups: millrace group list" : "?";
    return failure;
}

}  // namespace millrace::cli
