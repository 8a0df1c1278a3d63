// src/control/controller_forward.cc: requests of this node and its clients to a controller elsewhere.
#include <algorithm>
#include <array>
#include <utility>
#include <variant>

#include "millrace/base/endian.h"
#include "millrace/base/log.h"
#include "millrace/control/controller_host.h"
#include "millrace/env/clock.h"
#include "millrace/quorum/peer_call.h"
#include "millrace/wire/gen/envelope_request.h"
#include "millrace/wire/gen/envelope_response.h"
#include "millrace/wire/text_tags.h"

namespace millrace::control {

namespace {

constexpr LogChannel kLog{"controller"};
/// Kafka waits 60 s for a leader; its clients have given up after 30.
constexpr Duration kForwardTime = seconds(30);
constexpr Duration kOwnRequestTime = seconds(10);
/// That nobody leads is an answer too, for who asks how the quorum is; Kafka's clients ask again.
constexpr Duration kDescribeQuorumTime = seconds(2);
constexpr int32_t kInnerCorrelation = 0;

/// A broker's or controller's own request goes as it is; everything else is a client's.
template <class Request>
constexpr env::PeerPurpose purpose_of() {
    if constexpr (std::is_same_v<Request, wire::BrokerRegistrationRequest> ||
                  std::is_same_v<Request, wire::BrokerHeartbeatRequest> ||
                  std::is_same_v<Request, wire::ControllerRegistrationRequest>) {
        return env::PeerPurpose::Heartbeat;
    } else if constexpr (std::is_same_v<Request, wire::AlterPartitionRequest>) {
        return env::PeerPurpose::AlterPartition;
    } else if constexpr (std::is_same_v<Request, wire::AssignReplicasToDirsRequest>) {
        return env::PeerPurpose::Directories;
    } else {
        return env::PeerPurpose::Forward;
    }
}
template <class Request>
constexpr bool is_own() {
    return purpose_of<Request>() != env::PeerPurpose::Forward ||
           std::is_same_v<Request, wire::AllocateProducerIdsRequest>;
}

/// Leaves out what an older controller has no room for, and no use.
void trim(metadata::ControllerRequest& request, int16_t version) {
    constexpr int16_t kCordonedDirectoriesFrom = 2;
    auto* heartbeat = std::get_if<wire::BrokerHeartbeatRequest>(&request);
    if (heartbeat != nullptr && version < kCordonedDirectoriesFrom) {
        heartbeat->cordoned_log_dirs.reset();
    }
}

/// Changes of partitions go on in the client's own version: the quota refuses newer ones, and lets older
/// ones through that it only slows down (KIP-599).
template <class Request>
int16_t forwarded_version(const metadata::Requester& who, int16_t common) {
    constexpr bool kCounted = std::is_same_v<Request, wire::CreateTopicsRequest> ||
                              std::is_same_v<Request, wire::DeleteTopicsRequest> ||
                              std::is_same_v<Request, wire::CreatePartitionsRequest>;
    return kCounted ? std::min(common, who.api_version) : common;
}

template <class Request>
const Request& shaped_for(int16_t, const Request& request) {
    return request;
}
/// Handlers give it the shape of the versions with ids.
wire::DeleteTopicsRequest shaped_for(int16_t version, wire::DeleteTopicsRequest request) {
    constexpr int16_t kIdsFrom = 6;
    if (version >= kIdsFrom) return request;
    for (auto& topic : request.topics) {
        request.topic_names.push_back(std::move(topic.name).value_or(""));
    }
    request.topics.clear();
    return request;
}

template <class Response>
Result<metadata::ControllerResponse> decode(const Buffer& frame, int16_t version) {
    MILLRACE_TRY_ASSIGN(Response typed, quorum::decode_answer<Response>(frame, version));
    return metadata::ControllerResponse(std::move(typed));
}

/// The response type that belongs to alternative I of the request.
template <size_t I>
using ResponseAt = std::variant_alternative_t<I, metadata::ControllerResponse::variant>;

using DecodeFunction = Result<metadata::ControllerResponse> (*)(const Buffer&, int16_t);
template <size_t... I>
constexpr std::array<DecodeFunction, sizeof...(I)> decoders(std::index_sequence<I...>) {
    return {decode<ResponseAt<I>>...};
}
constexpr auto kDecoders = decoders(
    std::make_index_sequence<std::variant_size_v<metadata::ControllerResponse::variant>>());

bool has_data(const Result<wire::EnvelopeResponse>& answer) {
    return answer.ok() && answer->error_code == 0 && answer->response_data.has_value();
}
/// Asking again, or another node, would not help.
bool refused_for_good(const Result<wire::EnvelopeResponse>& answer) {
    if (!answer.ok() || answer->error_code == 0) return false;
    const auto error = static_cast<ErrorCode>(answer->error_code);
    if (error == ErrorCode::NotController) return false;
    log_warn(kLog, "the active controller rejected a forwarded request: {}",
             error_code_name(error));
    return true;
}

/// For a request with its header, which begins with the API's key.
Duration time_for_bytes(const Buffer& request) {
    MILLRACE_ASSERT(request.size() >= sizeof(int16_t), "a request has a header");
    return load_big<int16_t>(request.data()) == static_cast<int16_t>(wire::ApiKey::DescribeQuorum)
               ? kDescribeQuorumTime
               : kForwardTime;
}

Buffer flat(BufferChain chain) {
    const Result<Buffer> bytes = chain.flatten();
    MILLRACE_ASSERT(bytes.ok(), "memory can be copied");
    return *bytes;
}

void add_http_caller(wire::EnvelopeRequest& envelope, const metadata::Requester& who) {
    if (!who.http_caller.empty()) wire::add_text_tag(envelope.unknown_tags, wire::kHttpCallerTag, who.http_caller);
}

}  // namespace

Duration ControllerHost::time_for(const metadata::ControllerRequest& request) const {
    return std::visit(
        [this](const auto& typed) -> Duration {
            using Request = std::decay_t<decltype(typed)>;
            if constexpr (std::is_same_v<Request, wire::BrokerHeartbeatRequest>) {
                return settings_.heartbeat_time;
            }
            return is_own<Request>() ? kOwnRequestTime : kForwardTime;
        },
        request);
}

void ControllerHost::run_there(metadata::ControllerRequest request, metadata::Requester who,
                               Reply<metadata::ControllerResponse> reply) {
    const Duration time = time_for(request);
    const bool of_client = !who.principal.empty();
    struct Shared {
        metadata::ControllerRequest request;
        metadata::Requester who;
        Reply<metadata::ControllerResponse> reply;
        bool of_client;
    };
    auto shared = std::make_shared<Shared>(
        Shared{std::move(request), std::move(who), std::move(reply), of_client});
    const size_t index = shared->request.index();
    RemoteController::Call call;
    call.deadline = env_.clock.now() + time;
    std::visit(
        [&](const auto& typed) {
            using Request = std::decay_t<decltype(typed)>;
            call.purpose = purpose_of<Request>();
            call.api = static_cast<wire::ApiKey>(Request::kApiKey);
        },
        shared->request);
    call.give_up = [this, shared](bool overdue) {
        // This node may lead by now, but whoever asked has long asked again, and gone on: a topic
        // deleted meanwhile would come back.
        if (overdue) return shared->reply.send(metadata::not_controller_reply(shared->request));
        run_here(std::move(shared->request), std::move(shared->who), std::move(shared->reply));
    };
    const auto accept = [shared, index](const Buffer& frame, int16_t version) {
        auto response = kDecoders[index](frame, version);
        if (!response.ok()) {
            log_warn(kLog, "cannot parse the controller's response: {}",
                     response.status().message());
            return false;
        }
        if (is_not_controller(*response)) return false;
        shared->reply.send(*std::move(response));
        return true;
    };
    std::visit(
        [&](const auto& typed) {
            using Request = std::decay_t<decltype(typed)>;
            // What the node itself wants goes as the user it logs in as, whoever the controller takes it for.
            if (is_own<Request>() || !shared->of_client) {
                call.encode = [this, shared](int32_t correlation, int16_t version) {
                    trim(shared->request, version);
                    return quorum::encode_call({version, correlation, settings_.client_id},
                                               shaped_for(version, std::get<Request>(shared->request)));
                };
                call.on_frame = accept;
                return remote_.start(std::move(call));
            }
            if constexpr (!is_own<Request>()) {
                call.fits = [shared](int16_t common) {
                    const int16_t version = forwarded_version<Request>(shared->who, common);
                    wire::Writer trial;
                    shaped_for(version, std::get<Request>(shared->request)).encode(trial, version);
                    return trial.ok();
                };
                call.unsupported = [shared] {
                    shared->reply.send(
                        metadata::refused_reply(shared->request, ErrorCode::UnsupportedVersion));
                };
                call.encode = [this, shared](int32_t correlation, int16_t common) {
                    const int16_t version = forwarded_version<Request>(shared->who, common);
                    wire::EnvelopeRequest envelope;
                    envelope.request_data =
                        flat(quorum::encode_call(
                            {version, kInnerCorrelation, shared->who.client_id},
                            shaped_for(version, std::get<Request>(shared->request))));
                    envelope.request_principal = encode_principal(shared->who);
                    envelope.client_host_address = encode_client_host(shared->who.client_host);
                    add_http_caller(envelope, shared->who);
                    return quorum::encode_call({0, correlation, settings_.client_id}, envelope);
                };
                call.on_frame = [this, shared, accept](const Buffer& frame, int16_t common) {
                    const auto answer = quorum::decode_answer<wire::EnvelopeResponse>(frame, 0);
                    if (refused_for_good(answer)) {
                        run_here(std::move(shared->request), std::move(shared->who),
                                 std::move(shared->reply));
                        return true;
                    }
                    return has_data(answer) &&
                           accept(*answer->response_data,
                                  forwarded_version<Request>(shared->who, common));
                };
                remote_.start(std::move(call));
            }
        },
        shared->request);
}

void ControllerHost::forward(Buffer request, metadata::Requester who,
                             Reply<Result<Buffer>> reply) {
    const Duration time = time_for_bytes(request);
    wire::EnvelopeRequest envelope;
    envelope.request_data = std::move(request);
    envelope.request_principal = encode_principal(who);
    envelope.client_host_address = encode_client_host(who.client_host);
    add_http_caller(envelope, who);
    auto shared = std::make_shared<Reply<Result<Buffer>>>(std::move(reply));
    RemoteController::Call call;
    call.deadline = env_.clock.now() + time;
    call.encode = [this, envelope](int32_t correlation, int16_t) {
        return quorum::encode_call({0, correlation, settings_.client_id}, envelope);
    };
    call.on_frame = [shared](const Buffer& frame, int16_t) {
        const auto answer = quorum::decode_answer<wire::EnvelopeResponse>(frame, 0);
        if (refused_for_good(answer)) {
            shared->send(Status(Errc::Unsupported, "the controller rejected the request"));
            return true;
        }
        if (!has_data(answer)) return false;
        shared->send(*answer->response_data);
        return true;
    };
    call.give_up = [shared](bool) {
        shared->send(Status(Errc::Disconnected, "no active controller responded"));
    };
    remote_.start(std::move(call));
}

}  // namespace millrace::control
