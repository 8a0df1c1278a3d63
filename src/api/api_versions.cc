// src/api/api_versions.cc: ApiVersions (18, v0-5).
//
// Behavior (KAFKA.md A.2):
// - answered before authentication and at any time later; the response header is always v0;
// - an unknown version gets a v0 body with error 35 and only {18, 0, 5}; the connection stays;
// - a bad client software name or version gets error 42 and an empty list; the connection stays;
// - lists what the table serves on this listener; Produce from 0, which librdkafka 2.x needs to
//   believe in this broker (KAFKA-18659), although 0 to 2 close the connection.
// - telemetry (71, 72) is listed only where clients' metrics can be read: who is offered it pushes;
// - a client that names cluster and node (v5) and is at another one gets error 129, with which it
//   starts again from its bootstrap servers; one of the two alone is error 42 (KIP-1242).
// - a tagged field of Millrace's lets a super user act as another user (security/assumed_principal.h).
// - two more ask for the node's version and name a caller of the HTTP API (wire/text_tags.h).
// Version notes: v3 KIP-511 names and KIP-584 features; v4 features whose minimum is 0 (KIP-1022).
// Not done: forwardable APIs are not intersected with a remote controller's ranges.
#include "api/api_versions.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "api/access.h"
#include "api/audited_host.h"
#include "api/control_call.h"
#include "millrace/api/request_context.h"
#include "millrace/base/error_code.h"
#include "millrace/base/reply.h"
#include "millrace/base/version.h"
#include "millrace/broker/shard.h"
#include "millrace/control/controller_link.h"
#include "millrace/metadata/features.h"
#include "millrace/quorum/quorum_driver.h"
#include "millrace/security/assumed_principal.h"
#include "millrace/telemetry/client_telemetry.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/headers.h"
#include "millrace/wire/text_tags.h"
#include "millrace/wire/writer.h"

namespace millrace::api {
namespace {

// Kafka lists them in the order of org.apache.kafka.server.common.Feature.
constexpr const char* kFeatureOrder[] = {
    metadata::kMetadataVersionFeature,
    metadata::kKraftVersionFeature,
    "transaction.version",
    "group.version",
    metadata::kElrFeature,
    "share.version",
    "streams.version",
};

constexpr int16_t kFeaturesWithMinZeroFrom = 4;
constexpr int16_t kNamesItsServerFrom = 5;

bool is_alphanumeric(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

wire::ApiVersionsResponse::ApiVersion list_entry(wire::ApiKey key, bool unstable) {
    const wire::ApiInfo& info = wire::api_info(key);
    wire::ApiVersionsResponse::ApiVersion entry;
    entry.api_key = static_cast<int16_t>(key);
    entry.min_version = key == wire::ApiKey::Produce ? int16_t{0} : info.version_min;
    entry.max_version = unstable ? info.version_max : info.version_max_stable();
    return entry;
}

void add_feature(wire::ApiVersionsResponse& response, const std::string& name, metadata::VersionRange range) {
    auto& feature = response.supported_features.emplace_back();
    feature.name = name;
    feature.min_version = range.min;
    feature.max_version = range.max;
}

/// What is wrong with the server that a client of v5 believes to be connected to. Controllers do
/// not look.
ErrorCode check_expected_server(const RequestContext& context,
                                const wire::ApiVersionsRequest& request) {
    if (context.version < kNamesItsServerFrom) return ErrorCode::None;
    if (request.cluster_id.has_value() != (request.node_id != kNoNode.value)) {
        return ErrorCode::InvalidRequest;
    }
    if (!request.cluster_id || context.shard_pointer == nullptr ||
        context.connection->kind != ListenerKind::Broker) {
        return ErrorCode::None;
    }
    const bool here = *request.cluster_id == context.shard().cluster_id() &&
                      request.node_id == context.shard().config().node_id.value;
    return here ? ErrorCode::None : ErrorCode::RebootstrapRequired;
}

/// kraft.version lives in the quorum's control records, not in the image. Zero is not told.
int16_t kraft_version(const broker::Shard& control) {
    return control.quorum == nullptr ? int16_t{0} : control.quorum->status().kraft_version;
}

/// Only a super user may, so a connection never gains a permission. SASL keeps its own principal.
bool may_assume_principal(const RequestContext& context) {
    const ConnectionFacts& facts = *context.connection;
    if (facts.security != SecurityProtocol::Plaintext && facts.security != SecurityProtocol::Ssl) return false;
    if (context.access == nullptr) return true;
    const security::Verdict verdict =
        context.access->decide({facts.principal, facts.peer_address}, security::Operation::ClusterAction,
                               security::ResourceType::Cluster, security::kClusterResource);
    return verdict.rule == security::Verdict::Rule::SuperUser;
}

/// The principal in force after the request, if the request names one.
std::optional<std::string> assume_named_principal(const RequestContext& context,
                                                  const wire::ApiVersionsRequest& request) {
    auto wanted = security::find_principal_tag(request.unknown_tags);
    if (!wanted) return std::nullopt;
    if (!security::is_assumable_principal(*wanted) || !may_assume_principal(context)) {
        return context.connection->principal;
    }
    context.slot.assume_principal(*wanted);
    return wanted;
}

void answer_api_versions(const RequestContext& context, bool names_itself, int16_t kraft_level,
                         Reply<wire::ApiVersionsResponse> reply) {
    FinalizedFeatures finalized;
    Extras extras;
    if (context.shard_pointer != nullptr) {
        const metadata::Image& image = context.shard().image();
        finalized.epoch = image.provenance.offset.value;
        for (const auto& [name, level] : image.features.levels) finalized.levels[name] = level;
        finalized.levels[metadata::kKraftVersionFeature] = kraft_level;
        const config::BrokerConfig& node = context.shard().config();
        extras = {node.unstable_api_versions_enable, node.unstable_feature_versions_enable,
                  context.shard().client_telemetry().limits().report_bytes_max > 0};
    }
    wire::ApiVersionsResponse response = make_api_versions(
        api_table(), context.connection->kind, context.version, finalized, extras);
    if (names_itself) {
        broker::Shard& shard = context.shard();
        add_feature(response, control::identity_feature(shard.config().node_id, shard.incarnation()), {1, 1});
    }
    reply.send(std::move(response));
}

}  // namespace

bool is_client_software_text(std::string_view text) {
    if (text.empty() || !is_alphanumeric(text.front()) || !is_alphanumeric(text.back())) {
        return false;
    }
    for (const char c : text) {
        if (!is_alphanumeric(c) && c != '-' && c != '.') return false;
    }
    return true;
}

wire::ApiVersionsResponse make_api_versions(ApiTable table, ListenerKind listener, int16_t version,
                                            const FinalizedFeatures& finalized,
                                            Extras extras) {
    wire::ApiVersionsResponse response;
    for (const ApiRow& row : table) {
        if ((row.listeners & static_cast<uint8_t>(listener)) == 0) continue;
        const bool is_telemetry =
            row.key == wire::ApiKey::GetTelemetrySubscriptions || row.key == wire::ApiKey::PushTelemetry;
        if (is_telemetry && !extras.telemetry) continue;
        response.api_keys.push_back(list_entry(row.key, extras.unstable_apis));
    }
    if (version < 3) return response;
    const auto supported = metadata::supported_features(extras.unstable_features);
    for (const char* name : kFeatureOrder) {
        const metadata::VersionRange range = supported.at(name);
        if (range.min == 0 && version < kFeaturesWithMinZeroFrom) continue;
        add_feature(response, name, range);
    }
    response.finalized_features_epoch = finalized.epoch;
    for (const auto& [name, level] : finalized.levels) {
        if (level <= 0) continue;
        auto& feature = response.finalized_features.emplace_back();
        feature.name = name;
        feature.max_version_level = feature.min_version_level = level;
    }
    return response;
}

BufferChain unsupported_api_versions_answer(int32_t correlation_id) {
    wire::ApiVersionsResponse response;
    response.error_code = static_cast<int16_t>(ErrorCode::UnsupportedVersion);
    response.api_keys.push_back(list_entry(wire::ApiKey::ApiVersions, false));
    wire::Writer writer;
    writer.begin_frame();
    wire::encode_response_head(writer, wire::ApiKey::ApiVersions, 0, correlation_id);
    response.encode(writer, 0);
    return writer.finish_frame();
}

void handle(RequestContext&& context, wire::ApiVersionsRequest request,
            Reply<wire::ApiVersionsResponse> reply) {
    bool names_itself = false;
    if (context.version >= 3) {
        names_itself = request.client_software_name == control::kSessionWatchSoftware &&
                       context.shard_pointer != nullptr;
        ErrorCode error = check_expected_server(context, request);
        if (!is_client_software_text(request.client_software_name) ||
            !is_client_software_text(request.client_software_version)) {
            error = ErrorCode::InvalidRequest;
        }
        if (error != ErrorCode::None) {
            wire::ApiVersionsResponse refusal;
            refusal.error_code = static_cast<int16_t>(error);
            reply.send(std::move(refusal));
            return;
        }
        context.slot.set_client_software(std::move(request.client_software_name),
                                         std::move(request.client_software_version));
        if (auto caller = http_caller_in(request.unknown_tags, HttpCallerSource::Client))
            context.slot.set_http_caller(*std::move(caller));
        auto principal = assume_named_principal(context, request);
        const bool asks_version = wire::find_text_tag(request.unknown_tags, wire::kNodeVersionTag).has_value();
        if (principal || asks_version) {
            amend(reply, [in_force = std::move(principal), asks_version](wire::ApiVersionsResponse& response) {
                if (in_force) security::add_principal_tag(response.unknown_tags, *in_force);
                if (asks_version) wire::add_text_tag(response.unknown_tags, wire::kNodeVersionTag, version_with_commit());
            });
        }
    }
    if (context.shard_pointer == nullptr) {
        return answer_api_versions(context, names_itself, 0, std::move(reply));
    }
    struct Waiting {
        RequestContext context;
        Reply<wire::ApiVersionsResponse> reply;
        ~Waiting() { reply.abandon(); }  // only a node that goes away drops it
    };
    auto waiting = std::make_shared<Waiting>();
    waiting->context = std::move(context);
    waiting->reply = std::move(reply);
    ask_control_shard(waiting->context, Reply<int16_t>([waiting, names_itself](int16_t level) {
                          answer_api_versions(waiting->context, names_itself, level,
                                              std::move(waiting->reply));
                      }),
                      [](const broker::Shard& control, Reply<int16_t> level) {
                          level.send(kraft_version(control));
                      });
}

}  // namespace millrace::api
