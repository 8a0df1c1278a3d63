// src/api/share_groups.cc: ShareGroupHeartbeat (76), Alter- (91) and DeleteShareGroupOffsets (92).
//
// Served: v1, v0, v0.
// Behavior: the group's coordinator decides (coordinator/KAFKA.md 7). A heartbeat is answered
//   before its new partitions are initialized, the other two after the share state has changed.
// Version notes: all need share.version 1.
// ACLs: access_share_streams.cc.
#include <utility>

#include "api/group_checks.h"
#include "api/share_steps.h"

namespace millrace::api {

namespace {

using AlterResponse = wire::AlterShareGroupOffsetsResponse;
using DeleteResponse = wire::DeleteShareGroupOffsetsResponse;

/// After an error, a partition that was new to the group is not recorded as initialized, even if
/// its own state was written. So the error counts for every partition of the step.
AlterResponse with_outcome(AlterResponse response, const ShareStepErrors& errors,
                           ErrorCode of_report) {
    if (errors.empty() && of_report != ErrorCode::None)
        return error_response<AlterResponse>(of_report);
    for (auto& topic : response.responses) {
        for (auto& partition : topic.partitions) {
            const auto failed = errors.find({topic.topic_id, partition.partition_index});
            const ErrorCode error = failed == errors.end() ? of_report : failed->second;
            if (partition.error_code == 0 && error != ErrorCode::None) set_error(partition, error);
        }
    }
    return response;
}

void finish_deletion(broker::Shard& shard, const std::string& group, DeleteResponse response,
                     const std::map<Uuid, ErrorCode>& errors, DroppableReply<DeleteResponse> held) {
    coordinator::ShareStateDeleted deleted{group, {}};
    for (auto& topic : response.responses) {
        if (const auto failed = errors.find(topic.topic_id); failed != errors.end())
            set_error(topic, failed->second);
        if (topic.error_code == 0) deleted.topics.insert(topic.topic_id);
    }
    if (deleted.topics.empty()) return held(std::move(response));
    report_step(
        shard, group, std::move(deleted),
        [held = std::move(held), response = std::move(response)](ErrorCode error) mutable {
            held(error == ErrorCode::None ? response : error_response<DeleteResponse>(error));
        });
}

}  // namespace

void handle(RequestContext&& context, wire::ShareGroupHeartbeatRequest request,
            Reply<wire::ShareGroupHeartbeatResponse> reply) {
    using Response = wire::ShareGroupHeartbeatResponse;
    if (!serves_share_groups(context))
        return reply.send(error_response<Response>(ErrorCode::UnsupportedVersion));
    if (!is_share_member_id(request.member_id))
        return reply.send(error_response<Response>(ErrorCode::InvalidRequest));
    auto answered = [&shard = context.shard(), held = DroppableReply(std::move(reply))](
                        coordinator::GroupResponse answer) mutable {
        auto& outcome = std::get<coordinator::ThenInitialize<Response>>(answer);
        initialize_share_partitions(shard, outcome.step, [](const ShareStepErrors&, ErrorCode) {});
        held(std::move(outcome.response));
    };
    const std::string group = request.group_id;
    run_group(context, group, std::move(request), std::move(answered));
}

void handle(RequestContext&& context, wire::AlterShareGroupOffsetsRequest request,
            Reply<AlterResponse> reply) {
    if (!serves_share_groups(context))
        return reply.send(error_response<AlterResponse>(ErrorCode::UnsupportedVersion));
    const std::string group = request.group_id;
    if (group.empty()) return reply.send(error_response<AlterResponse>(ErrorCode::InvalidGroupId));
    auto answered = [&shard = context.shard(), held = DroppableReply(std::move(reply))](
                        coordinator::GroupResponse answer) mutable {
        auto& outcome = std::get<coordinator::ThenInitialize<AlterResponse>>(answer);
        auto initialized = [held = std::move(held), response = std::move(outcome.response)](
                               const ShareStepErrors& errors, ErrorCode of_report) mutable {
            held(with_outcome(response, errors, of_report));
        };
        initialize_share_partitions(shard, outcome.step, std::move(initialized));
    };
    run_group(context, group, std::move(request), std::move(answered));
}

void handle(RequestContext&& context, wire::DeleteShareGroupOffsetsRequest request,
            Reply<DeleteResponse> reply) {
    if (!serves_share_groups(context))
        return reply.send(error_response<DeleteResponse>(ErrorCode::UnsupportedVersion));
    const std::string group = request.group_id;
    if (group.empty()) return reply.send(error_response<DeleteResponse>(ErrorCode::InvalidGroupId));
    auto answered = [&shard = context.shard(), group, held = DroppableReply(std::move(reply))](
                        coordinator::GroupResponse answer) mutable {
        auto& outcome = std::get<coordinator::ThenDelete<DeleteResponse>>(answer);
        auto deleted = [&shard, group, held = std::move(held),
                        response = std::move(outcome.response)](const auto& errors) mutable {
            finish_deletion(shard, group, response, errors, std::move(held));
        };
        delete_share_partitions(shard, outcome.step, std::move(deleted));
    };
    run_group(context, group, std::move(request), std::move(answered));
}

}  // namespace millrace::api
