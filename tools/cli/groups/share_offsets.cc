// tools/cli/groups/share_offsets.cc: Describe-, Alter- and DeleteShareGroupOffsets.
#include "cli/groups/share_offsets.h"

#include <fmt/core.h>

#include <algorithm>

#include "cli/text/shown_text.h"
#include "millrace/wire/gen/alter_share_group_offsets_request.h"
#include "millrace/wire/gen/alter_share_group_offsets_response.h"
#include "millrace/wire/gen/delete_share_group_offsets_request.h"
#include "millrace/wire/gen/delete_share_group_offsets_response.h"
#include "millrace/wire/gen/describe_share_group_offsets_request.h"
#include "millrace/wire/gen/describe_share_group_offsets_response.h"

namespace millrace::cli {
namespace {

constexpr int kShareOffsetsWaitMs = 5'000;

wire::DescribeShareGroupOffsetsRequest share_offsets_request(
    const std::vector<std::string>& groups) {
    wire::DescribeShareGroupOffsetsRequest request;
    for (const std::string& group : groups) {
        auto& wanted = request.groups.emplace_back();
        wanted.group_id = group;
        wanted.topics.reset();  // all
    }
    return request;
}

CommittedOffsets share_offsets_of(const auto& group) {
    CommittedOffsets offsets;
    for (const auto& topic : group.topics) {
        for (const auto& partition : topic.partitions) {
            Committed& one = offsets[{topic.topic_name, partition.partition_index}];
            one.error = partition.error_code;
            if (one.error != 0) continue;
            one.offset = partition.start_offset;
            if (partition.lag >= 0) one.share_lag = partition.lag;
        }
    }
    return offsets;
}

template <class Response, class Request>
Response ask_share_admin(Client& client, Connection& coordinator, const Request& request) {
    if (!coordinator.speaks<Request>()) throw group_type_unavailable("share", false);
    return coordinator.ask<Response>(request, coordinator.version_of<Request>(), client.deadline());
}

void check_share_error(int16_t error, const std::optional<std::string>& message,
                       const std::string& group) {
    if (error == wire_error(ErrorCode::UnsupportedVersion))
        throw group_type_unavailable("share", true);
    check_error(error, message, "offsets of group '" + shown_id(group) + "'");
}

}  // namespace

CommittedOffsets read_share_offsets(GroupClient& groups, const std::string& group) {
    CommittedOffsets offsets;
    const int16_t error = groups.with_coordinator(group, [&](Connection& connection) -> int16_t {
        const auto response = ask_share_admin<wire::DescribeShareGroupOffsetsResponse>(
            groups.client(), connection, share_offsets_request({group}));
        if (response.groups.empty()) return wire_error(ErrorCode::UnknownServerError);
        offsets = share_offsets_of(response.groups.front());
        return response.groups.front().error_code;
    });
    check_share_error(error, std::nullopt, group);
    return offsets;
}

void read_share_offsets(Client& client, int32_t coordinator, const std::vector<std::string>& groups,
                        std::map<std::string, CommittedOffsets>& found,
                        std::map<std::string, int16_t>& refused) {
    // A group that cannot run has no lag, and must not fail a check of all groups.
    if (!client.node(coordinator).speaks<wire::DescribeShareGroupOffsetsRequest>()) {
        for (const std::string& group : groups)
            found.try_emplace(group);
        return;
    }
    const int left_ms = client.timeout_ms();
    client.renew(std::min(left_ms, client.broker_timeout_ms(kShareOffsetsWaitMs)));
    try {
        const auto response = client.ask_node<wire::DescribeShareGroupOffsetsResponse>(
            coordinator, share_offsets_request(groups));
        for (const auto& group : response.groups) {
            const auto code =
                error_code_from(group.error_code).value_or(ErrorCode::UnknownServerError);
            if (code == ErrorCode::None || code == ErrorCode::UnsupportedVersion) {
                found[group.group_id] = share_offsets_of(group);
            } else if (!coordinator_may_come(code)) {
                refused[group.group_id] = group.error_code;
            }
        }
    } catch (const Failure& failure) {
        if (failure.exit_code != kNoConnection) throw;
        client.forget_connections();
        for (const std::string& group : groups)
            refused[group] = wire_error(ErrorCode::RequestTimedOut);
    }
    client.renew(left_ms);
}

void alter_share_offsets(GroupClient& groups, const std::string& group,
                         const std::map<TopicPartition, int64_t>& offsets) {
    wire::AlterShareGroupOffsetsRequest request;
    request.group_id = group;
    for (const auto& [partition, offset] : offsets) {
        if (request.topics.empty() || request.topics.back().topic_name != partition.topic) {
            request.topics.emplace_back().topic_name = partition.topic;
        }
        auto& one = request.topics.back().partitions.emplace_back();
        one.partition_index = partition.partition;
        one.start_offset = offset;
    }
    wire::AlterShareGroupOffsetsResponse response;
    groups.with_coordinator(group, [&](Connection& connection) {
        response = ask_share_admin<wire::AlterShareGroupOffsetsResponse>(groups.client(),
                                                                         connection, request);
        return response.error_code;
    });
    check_share_error(response.error_code, response.error_message, group);
    for (const auto& topic : response.responses) {
        for (const auto& result : topic.partitions) {
            check_error(result.error_code, result.error_message,
                        fmt::format("group '{}', {}-{}", shown_id(group), topic.topic_name,
                                    result.partition_index));
        }
    }
}

int16_t delete_share_offsets(GroupClient& groups, const std::string& group,
                             const std::set<TopicPartition>& partitions,
                             std::map<TopicPartition, int16_t>& results) {
    wire::DeleteShareGroupOffsetsRequest request;
    request.group_id = group;
    for (const TopicPartition& partition : partitions) {
        if (request.topics.empty() || request.topics.back().topic_name != partition.topic) {
            request.topics.emplace_back().topic_name = partition.topic;
        }
    }
    return groups.with_coordinator(group, [&](Connection& connection) {
        const auto response = ask_share_admin<wire::DeleteShareGroupOffsetsResponse>(
            groups.client(), connection, request);
        std::map<std::string, int16_t> errors;
        for (const auto& topic : response.responses)
            errors[topic.topic_name] = topic.error_code;
        for (const TopicPartition& partition : partitions)
            results[partition] = errors[partition.topic];
        return response.error_code;
    });
}

}  // namespace millrace::cli
