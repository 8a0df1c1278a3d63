// src/api/controller_requests.cc: BrokerRegistration (62), BrokerHeartbeat (63), AlterPartition (56),
// AllocateProducerIds (67), ControllerRegistration (70), AssignReplicasToDirs (73), Envelope (58).
//
// Served: v0-4, v0-2, v2-3, v0, v0, v0, v0, all on the controller listener alone.
// Behavior: answered by the active controller in this process or with NOT_CONTROLLER; nothing that
// came over the controller listener is sent on (metadata/KAFKA.md 2.9). An Envelope has a client's
// request as bytes; the inner answer goes back in the inner version.
// Not done: inner requests of APIs that have no command yet.
#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "api/audited_host.h"
#include "api/controller_call.h"
#include "api/lookup.h"
#include "api/quorum.h"
#include "api/served_apis.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"
#include "millrace/control/controller_link.h"
#include "millrace/metadata/controller_request.h"
#include "millrace/quorum/quorum_driver.h"
#include "millrace/wire/gen/add_raft_voter_request.h"
#include "millrace/wire/gen/add_raft_voter_response.h"
#include "millrace/wire/gen/envelope_request.h"
#include "millrace/wire/gen/envelope_response.h"
#include "millrace/wire/gen/remove_raft_voter_request.h"
#include "millrace/wire/gen/remove_raft_voter_response.h"
#include "millrace/wire/headers.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::api {

namespace {

template <class Response, class Request>
void run_here(broker::Shard& shard, Request request, metadata::Requester who,
              Reply<Response> reply) {
    shard.controller().run_here(
        metadata::ControllerRequest(std::move(request)), std::move(who),
        Reply<metadata::ControllerResponse>(
            [reply = std::move(reply)](metadata::ControllerResponse response) mutable {
                reply.send(std::get<Response>(std::move(response)));
            }));
}

template <class Request, class Response>
void run_here(RequestContext&& context, Request request, Reply<Response> reply) {
    metadata::Requester who = requester_of(context);
    broker::Shard& shard = context.shard();
    run_here<Response>(shard, std::move(request), std::move(who), std::move(reply));
}

using EnvelopeReply = Reply<wire::EnvelopeResponse>;

void answer_envelope(EnvelopeReply& reply, ErrorCode error,
                     std::optional<Buffer> data = std::nullopt) {
    wire::EnvelopeResponse response;
    response.error_code = code(error);
    response.response_data = std::move(data);
    reply.send(std::move(response));
}

template <class Response>
Buffer encode_inner(const wire::RequestHead& head, const Response& response) {
    wire::Writer writer;
    wire::encode_response_head(writer, head.api, head.api_version, head.correlation_id);
    response.encode(writer, head.api_version);
    return writer.ok() ? writer.finish_flat() : Buffer();
}

/// What brokers forward; their own requests never come in an Envelope.
bool is_forwardable(wire::ApiKey key) {
    switch (key) {
        case wire::ApiKey::CreateTopics:
        case wire::ApiKey::DeleteTopics:
        case wire::ApiKey::CreateAcls:
        case wire::ApiKey::DeleteAcls:
        case wire::ApiKey::AlterConfigs:
        case wire::ApiKey::CreatePartitions:
        case wire::ApiKey::CreateDelegationToken:
        case wire::ApiKey::RenewDelegationToken:
        case wire::ApiKey::ExpireDelegationToken:
        case wire::ApiKey::ElectLeaders:
        case wire::ApiKey::IncrementalAlterConfigs:
        case wire::ApiKey::AlterPartitionReassignments:
        case wire::ApiKey::ListPartitionReassignments:
        case wire::ApiKey::AlterClientQuotas:
        case wire::ApiKey::AlterUserScramCredentials:
        case wire::ApiKey::UpdateFeatures:
        case wire::ApiKey::UnregisterBroker:
        case wire::ApiKey::UnregisterController:
        case wire::ApiKey::AllocateProducerIds: return true;
        default: return false;  // of another module's list
    }
}

struct Inner {
    broker::Shard* shard = nullptr;
    wire::RequestHead head;
    wire::Reader* body = nullptr;
    metadata::Requester who;
    RequestContext context;  // as if the client itself had come
};

/// Runs the inner request if it is alternative I of the controller's commands.
template <size_t I>
bool run_inner(Inner& inner, EnvelopeReply& reply) {
    using Request = std::variant_alternative_t<I, metadata::ControllerRequest::variant>;
    using Response = std::variant_alternative_t<I, metadata::ControllerResponse::variant>;
    if (static_cast<int16_t>(inner.head.api) != Request::kApiKey) return false;
    Request request;
    if (!request.decode(*inner.body, inner.head.api_version)) {
        answer_envelope(reply, ErrorCode::UnsupportedVersion);
        return true;
    }
    Reply<Response> typed([head = inner.head, reply = std::move(reply)](Response response) mutable {
        const metadata::ControllerResponse any(std::move(response));
        if (control::is_not_controller(any)) return answer_envelope(reply, ErrorCode::NotController);
        answer_envelope(reply, ErrorCode::None, encode_inner(head, std::get<Response>(any)));
    });
    if (inner.context.access != nullptr && !admit(inner.context, request, typed)) return true;
    run_here<Response>(*inner.shard, std::move(request), inner.who, std::move(typed));
    return true;
}

template <size_t... I>
bool run_any(Inner& inner, EnvelopeReply& reply, std::index_sequence<I...>) {
    return (run_inner<I>(inner, reply) || ...);
}

void describe_quorum_inner(Inner& inner, EnvelopeReply& reply) {
    wire::DescribeQuorumRequest request;
    if (!request.decode(*inner.body, inner.head.api_version)) {
        return answer_envelope(reply, ErrorCode::UnsupportedVersion);
    }
    Reply<wire::DescribeQuorumResponse> typed(
        [head = inner.head, reply = std::move(reply)](const wire::DescribeQuorumResponse& response) mutable {
            answer_envelope(reply, ErrorCode::None, encode_inner(head, response));
        });
    if (inner.context.access != nullptr && !admit(inner.context, request, typed)) return;
    typed.send(describe_quorum_here(*inner.shard, inner.head.api_version, request));
}

/// Requests that the quorum answers, not the controller.
template <class Request, class Response>
void run_on_quorum(Inner& inner, EnvelopeReply& reply,
                   void (quorum::QuorumDriver::*run)(quorum::QuorumCaller, Request,
                                                     Reply<Response>)) {
    Request request;
    if (!request.decode(*inner.body, inner.head.api_version)) {
        return answer_envelope(reply, ErrorCode::UnsupportedVersion);
    }
    Reply<Response> typed([head = inner.head, reply = std::move(reply)](Response response) mutable {
        answer_envelope(reply, ErrorCode::None, encode_inner(head, response));
    });
    if (inner.context.access != nullptr && !admit(inner.context, request, typed)) return;
    (inner.shard->quorum->*run)({inner.head.api_version, "", inner.who.client_host},
                                std::move(request), std::move(typed));
}

/// The request inside, as its sender would have sent it to a broker.
RequestContext client_context(const RequestContext& envelope, const Inner& inner,
                              const Buffer& address) {
    RequestContext context = envelope;
    auto facts = std::make_shared<ConnectionFacts>(*envelope.connection);
    facts->principal = inner.who.principal;
    facts->token_authenticated = inner.who.token_authenticated;
    facts->forwarded = true;
    facts->kind = ListenerKind::Broker;
    security::HostAddress host;
    host.is_ipv6 = address.size() == host.bytes.size();
    std::copy_n(address.data(), address.size(), host.bytes.begin());
    facts->peer_address = host;
    facts->peer_host = host_text(host);
    facts->http_caller = inner.who.http_caller;
    context.connection = std::move(facts);
    context.api_key = inner.head.api;
    context.version = inner.head.api_version;
    return context;
}

}  // namespace

void handle(RequestContext&& context, wire::EnvelopeRequest request, EnvelopeReply reply) {
    Inner inner;
    inner.shard = &context.shard();
    if (request.request_principal.has_value()) {
        auto who = control::decode_principal(*request.request_principal);
        if (!who.has_value()) {
            return answer_envelope(reply, ErrorCode::PrincipalDeserializationFailure);
        }
        inner.who = *std::move(who);
    }
    // InetAddress.getByAddress knows these two lengths.
    const size_t address_bytes = request.client_host_address.size();
    if (address_bytes != 4 && address_bytes != 16) {
        return answer_envelope(reply, ErrorCode::InvalidRequest);
    }
    wire::Reader body(request.request_data);
    inner.body = &body;
    if (wire::decode_request_head(body, inner.head) != wire::HeaderError::None) {
        return answer_envelope(reply, ErrorCode::UnsupportedVersion);
    }
    if (!inner.shard->controller().active_here()) {
        return answer_envelope(reply, ErrorCode::NotController);
    }
    inner.who.client_id = inner.head.client_id;
    inner.who.api_version = inner.head.api_version;
    inner.who.http_caller = http_caller_in(request.unknown_tags, HttpCallerSource::Broker).value_or("");
    inner.context = client_context(context, inner, request.client_host_address);
    if (inner.head.api == wire::ApiKey::DescribeQuorum) return describe_quorum_inner(inner, reply);
    if (inner.head.api == wire::ApiKey::AddRaftVoter) {
        return run_on_quorum(inner, reply, &quorum::QuorumDriver::add_voter);
    }
    if (inner.head.api == wire::ApiKey::RemoveRaftVoter) {
        return run_on_quorum(inner, reply, &quorum::QuorumDriver::remove_voter);
    }
    constexpr auto kCommands =
        std::make_index_sequence<std::variant_size_v<metadata::ControllerRequest::variant>>();
    if (is_forwardable(inner.head.api) && run_any(inner, reply, kCommands)) return;
    answer_envelope(reply, ErrorCode::InvalidRequest);
}

void handle(RequestContext&& context, wire::BrokerRegistrationRequest request,
            Reply<wire::BrokerRegistrationResponse> reply) {
    run_here(std::move(context), std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::AlterPartitionRequest request,
            Reply<wire::AlterPartitionResponse> reply) {
    run_here(std::move(context), std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::AllocateProducerIdsRequest request,
            Reply<wire::AllocateProducerIdsResponse> reply) {
    run_here(std::move(context), std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::ControllerRegistrationRequest request,
            Reply<wire::ControllerRegistrationResponse> reply) {
    run_here(std::move(context), std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::AssignReplicasToDirsRequest request,
            Reply<wire::AssignReplicasToDirsResponse> reply) {
    run_here(std::move(context), std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::BrokerHeartbeatRequest request,
            Reply<wire::BrokerHeartbeatResponse> reply) {
    context.shard().controller().watch_broker(NodeId(request.broker_id),
                                              BrokerEpoch(request.broker_epoch),
                                              [slot = context.slot] { return slot.connected(); });
    run_here(std::move(context), std::move(request), std::move(reply));
}

}  // namespace millrace::api
