// src/api/controller_call.h: sends a typed request to the active controller and types its answer.
#pragma once

#include <utility>

#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"
#include "millrace/broker/shard.h"
#include "millrace/control/controller_link.h"
#include "millrace/metadata/mirror_change.h"

namespace millrace::api {

/// A node's own request comes without an Envelope, and its client id is "broker-ID".
inline bool is_own_request_of_node(const RequestContext& context) {
    return context.connection->kind == ListenerKind::Controller && !context.connection->forwarded &&
           context.client_id().starts_with("broker-");
}

/// From anybody else, the field is ignored.
inline bool is_mirror_change_of_node(const RequestContext& context,
                                     const wire::IncrementalAlterConfigsRequest& request) {
    return metadata::has_mirror_change(request) && is_own_request_of_node(context) &&
           context.may_see(security::Operation::ClusterAction, security::ResourceType::Cluster,
                           security::kClusterResource);
}

inline metadata::Requester requester_of(const RequestContext& context) {
    metadata::Requester who;
    who.principal = context.connection->principal;
    who.client_host = context.connection->peer_host;
    who.http_caller = context.connection->http_caller;
    who.token_authenticated = context.connection->token_authenticated;
    who.client_id = context.client_id();
    who.api_version = context.version;
    // The node repeats it at the next active controller. A copy sent on from here would act late.
    who.forwarded = !is_own_request_of_node(context);
    return who;
}

template <class Response, class Request>
void call_controller(broker::Shard& shard, Request request, metadata::Requester who,
                     Reply<Response> reply) {
    control::call_controller(shard.controller(), std::move(request), std::move(who),
                            std::move(reply));
}

}  // namespace millrace::api
