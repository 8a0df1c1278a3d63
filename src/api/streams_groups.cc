// src/api/streams_groups.cc: StreamsGroupHeartbeat (88) and TopologyDescriptionUpdate (93).
//
// Served: v0-1, v0.
// Behavior: the group's coordinator decides (coordinator/KAFKA.md 9). The internal topics that it
//   asks for are created as the caller's principal. The heartbeat does not wait for them.
// Version notes: both need streams.version 1.
// ACLs: access_share_streams.cc, and topic_creation_right for internal topics.
#include <utility>

#include "api/controller_call.h"
#include "api/group_call.h"
#include "api/group_checks.h"
#include "millrace/wire/gen/create_topics_response.h"

namespace millrace::api {

namespace {

void create_internal_topics(broker::Shard& shard, const std::string& group,
                            wire::CreateTopicsRequest request, metadata::Requester who) {
    who.api_version = wire::CreateTopicsRequest::kMaxVersion;
    auto report = [&shard, group](const wire::CreateTopicsResponse& response) {
        coordinator::InternalTopicsCreated outcome{group, {}};
        for (const auto& topic : response.topics) {
            std::string& text = outcome.errors[topic.name];
            const auto error = static_cast<ErrorCode>(topic.error_code);
            if (error == ErrorCode::None || error == ErrorCode::TopicAlreadyExists) continue;
            text = topic.error_message.value_or("");
            if (text.empty()) text = error_code_message(error);
        }
        report_step(shard, group, std::move(outcome), [](ErrorCode) {});
    };
    call_controller(shard, std::move(request), std::move(who),
                    Reply<wire::CreateTopicsResponse>(std::move(report)));
}

}  // namespace

void handle(RequestContext&& context, wire::StreamsGroupHeartbeatRequest request,
            Reply<wire::StreamsGroupHeartbeatResponse> reply) {
    using Response = wire::StreamsGroupHeartbeatResponse;
    if (!serves_streams_groups(context))
        return reply.send(error_response<Response>(ErrorCode::UnsupportedVersion));
    if (auto fault = topology_name_fault(request)) {
        auto response = error_response<Response>(ErrorCode::StreamsInvalidTopology);
        response.error_message = std::move(fault);
        return reply.send(std::move(response));
    }
    const std::string group = request.group_id;
    auto answered =
        [&shard = context.shard(), group, who = requester_of(context),
         held = DroppableReply(std::move(reply))](coordinator::GroupResponse answer) mutable {
            auto& outcome = std::get<coordinator::ThenCreate<Response>>(answer);
            if (!outcome.step.topics.empty())
                create_internal_topics(shard, group, std::move(outcome.step), who);
            held(std::move(outcome.response));
        };
    run_group(context, group, std::move(request), std::move(answered));
}

void handle(RequestContext&& context, wire::StreamsGroupTopologyDescriptionUpdateRequest request,
            Reply<wire::StreamsGroupTopologyDescriptionUpdateResponse> reply) {
    using Response = wire::StreamsGroupTopologyDescriptionUpdateResponse;
    const bool has_store =
        !context.shard().config().text("group.streams.topology.description.plugin.class").empty();
    if (!serves_streams_groups(context) || !has_store)
        return reply.send(error_response<Response>(ErrorCode::UnsupportedVersion));
    const std::string group = request.group_id;
    forward_to_group(context, group, std::move(request), std::move(reply));
}

}  // namespace millrace::api
