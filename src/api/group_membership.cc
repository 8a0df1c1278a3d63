// src/api/group_membership.cc: JoinGroup (11), Heartbeat (12), LeaveGroup (13), SyncGroup (14),
// ConsumerGroupHeartbeat (68).
//
// Served: v0-9, v0-4, v0-5, v0-5, v0-1.
// Behavior: its machine decides (coordinator/KAFKA.md 3, 4). A join or sync is answered when its
//   group is ready, which may take minutes.
// Version notes: as in the machine; 68 needs group.version 1 (KIP-848).
// Rights: access_groups.cc; what an expression of 68 may match: topic_sight.
#include <utility>

#include "api/group_call.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"

namespace millrace::api {

void handle(RequestContext&& context, wire::JoinGroupRequest request,
            Reply<wire::JoinGroupResponse> reply) {
    const std::string group = request.group_id;
    forward_to_group(context, group, std::move(request), std::move(reply));
}
void handle(RequestContext&& context, wire::SyncGroupRequest request,
            Reply<wire::SyncGroupResponse> reply) {
    const std::string group = request.group_id;
    forward_to_group(context, group, std::move(request), std::move(reply));
}
void handle(RequestContext&& context, wire::HeartbeatRequest request,
            Reply<wire::HeartbeatResponse> reply) {
    const std::string group = request.group_id;
    forward_to_group(context, group, std::move(request), std::move(reply));
}
void handle(RequestContext&& context, wire::LeaveGroupRequest request,
            Reply<wire::LeaveGroupResponse> reply) {
    const std::string group = request.group_id;
    forward_to_group(context, group, std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::ConsumerGroupHeartbeatRequest request,
            Reply<wire::ConsumerGroupHeartbeatResponse> reply) {
    if (!serves_consumer_groups(context)) {
        wire::ConsumerGroupHeartbeatResponse response;
        response.error_code = code(ErrorCode::UnsupportedVersion);
        return reply.send(std::move(response));
    }
    const std::string group = request.group_id;
    forward_to_group(context, group, std::move(request), std::move(reply));
}

}  // namespace millrace::api
