// src/api/access_controller.cc: rights on what controllers do: topics, configs, registrations, ACLs.
//
// Asked on the broker that a client speaks to, and again by the controller, with the client's name out
// of the Envelope: Kafka's brokers forward without a look.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "api/access.h"
#include "api/controller_call.h"
#include "api/lookup.h"
#include "api/served_apis.h"
#include "millrace/metadata/config_def.h"
#include "millrace/metadata/controller_request.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/gen/api_versions_response.h"
#include "millrace/wire/gen/describe_configs_request.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/sasl_authenticate_request.h"
#include "millrace/wire/gen/sasl_authenticate_response.h"
#include "millrace/wire/gen/sasl_handshake_request.h"
#include "millrace/wire/gen/sasl_handshake_response.h"

namespace millrace::api {

using Context = RequestContext;

namespace {

/// One code for all of it, in the shape of its response.
template <class Request, class Response>
bool need_for_all(const Context& context, const Request& request, Reply<Response>& reply,
                  Operation operation) {
    if (may_on_cluster(context, operation)) return true;
    reply.send(std::get<Response>(
        metadata::refused_reply(metadata::ControllerRequest(request), ErrorCode::ClusterAuthorizationFailed)));
    return false;
}

bool may_see_cluster(const Context& context, Operation operation) {
    return context.may_see(operation, ResourceType::Cluster, security::kClusterResource);
}

/// Names that stand more than once are refused for that, before anybody looks at rights.
template <class Topics>
std::set<std::string> repeated_names(const Topics& topics) {
    std::set<std::string> seen;
    std::set<std::string> repeated;
    for (const auto& topic : topics) {
        if (!seen.insert(topic.name).second) repeated.insert(topic.name);
    }
    return repeated;
}

const char* text_of(ErrorCode error) {
    switch (error) {
        case ErrorCode::TopicAuthorizationFailed: return "Topic authorization failed.";
        case ErrorCode::GroupAuthorizationFailed: return "Group authorization failed.";
        default: return "Cluster authorization failed.";
    }
}

constexpr const char* kForeignTableText =
    "table.name needs AlterConfigs on the topic of that name, or Create if there is no such topic.";

/// Whether the configs newly give `topic` a table.name for which the caller could not enable a table.
template <class Configs>
bool names_foreign_table(const Context& context, const std::string& topic, const Configs& configs) {
    const metadata::Image& image = context.shard().image();
    const metadata::ConfigMap& stored = image.configs.topic(topic);
    return std::any_of(configs.begin(), configs.end(), [&](const auto& config) {
        if (config.name != "table.name" || !config.value) return false;
        const auto before = stored.find(config.name);
        if (before != stored.end() && before->second == *config.value) return false;
        const auto* key = metadata::find_config_key(metadata::ConfigResource::Topic, config.name);
        const std::string name = metadata::normal_config_text(*key, *config.value).value_or("");
        if (name.empty() || name == topic) return false;
        const bool may_create = image.topics.find(std::string_view(name)) == nullptr &&
                                (may_see_cluster(context, Operation::Create) ||
                                 context.may_see(Operation::Create, ResourceType::Topic, name));
        return !may_create && !context.may(Operation::AlterConfigs, ResourceType::Topic, name);
    });
}

}  // namespace

// --- topics

bool admit(const Context& context, wire::CreateTopicsRequest& request,
           Reply<wire::CreateTopicsResponse>& reply) {
    const std::set<std::string> repeated = repeated_names(request.topics);
    const bool all = may_see_cluster(context, Operation::Create);
    wire::CreateTopicsResponse refused;
    for (const auto& topic : take_out(request.topics, [&](const auto& wanted) {
             return !all && !repeated.contains(wanted.name) &&
                    !context.may(Operation::Create, ResourceType::Topic, wanted.name);
         })) {
        auto& result = refused.topics.emplace_back();
        result.name = topic.name;
        result.error_code = code(ErrorCode::TopicAuthorizationFailed);
        result.error_message = "Authorization failed.";
    }
    // A mount makes the brokers read a URL with their own credentials.
    const auto is_mount_key = [](const auto& config) { return config.name.starts_with("remote.mount."); };
    for (const auto& topic : take_out(request.topics, [&](const auto& wanted) {
             return !repeated.contains(wanted.name) &&
                    std::any_of(wanted.configs.begin(), wanted.configs.end(), is_mount_key) &&
                    !may_on_cluster(context, Operation::Alter);
         })) {
        auto& result = refused.topics.emplace_back();
        result.name = topic.name;
        result.error_code = code(ErrorCode::ClusterAuthorizationFailed);
        result.error_message = "Mounting a topic needs Alter on the cluster.";
    }
    for (const auto& topic : take_out(request.topics, [&](const auto& wanted) {
             return !repeated.contains(wanted.name) && names_foreign_table(context, wanted.name, wanted.configs);
         })) {
        auto& result = refused.topics.emplace_back();
        result.name = topic.name;
        result.error_code = code(ErrorCode::TopicAuthorizationFailed);
        result.error_message = kForeignTableText;
    }
    amend(reply, [context, refused = std::move(refused)](wire::CreateTopicsResponse& response) mutable {
        for (auto& topic : response.topics) {
            if (topic.error_code != 0 || context.may_see(Operation::DescribeConfigs,
                                                         ResourceType::Topic, topic.name)) {
                continue;
            }
            topic.topic_config_error_code = code(ErrorCode::TopicAuthorizationFailed);
            topic.num_partitions = -1;
            topic.replication_factor = -1;
            topic.configs.emplace();
        }
        for (auto& topic : refused.topics) response.topics.push_back(std::move(topic));
    });
    return true;
}

namespace {

/// Whether the topic may be deleted, or its absence told.
bool may_delete(const Context& context, std::string_view name) {
    return context.may(Operation::Describe, ResourceType::Topic, name) &&
           (context.shard().image().topics.find(name) == nullptr ||
            context.may(Operation::Delete, ResourceType::Topic, name));
}

void refuse_delete(std::optional<std::string> name, const Uuid& id, wire::DeleteTopicsResponse& refused) {
    auto& result = refused.responses.emplace_back();
    result.name = std::move(name);
    result.topic_id = id;
    result.error_code = code(ErrorCode::TopicAuthorizationFailed);
    result.error_message = text_of(ErrorCode::TopicAuthorizationFailed);
}

}  // namespace

bool admit(const Context& context, wire::DeleteTopicsRequest& request,
           Reply<wire::DeleteTopicsResponse>& reply) {
    if (!context.shard().config().delete_topic_enable) return true;  // that is said first
    if (may_see_cluster(context, Operation::Delete)) return true;
    wire::DeleteTopicsResponse refused;
    for (const std::string& name : take_out(request.topic_names, [&](const std::string& wanted) {
             return !may_delete(context, wanted);
         })) {
        refuse_delete(name, kZeroUuid, refused);
    }
    for (const auto& topic : take_out(request.topics, [&](const auto& wanted) {
             if (wanted.topic_id.is_zero()) return wanted.name && !may_delete(context, *wanted.name);
             const auto* known = context.shard().image().topics.find(wanted.topic_id);
             return !wanted.name && known != nullptr && !may_delete(context, known->name);
         })) {
        refuse_delete(topic.name, topic.topic_id, refused);
    }
    if (refused.responses.empty()) return true;
    amend(reply, [refused = std::move(refused)](wire::DeleteTopicsResponse& response) mutable {
        for (auto& result : refused.responses) response.responses.push_back(std::move(result));
    });
    return true;
}

bool admit(const Context& context, wire::CreatePartitionsRequest& request,
           Reply<wire::CreatePartitionsResponse>& reply) {
    const std::set<std::string> repeated = repeated_names(request.topics);
    wire::CreatePartitionsResponse refused;
    for (const auto& topic : take_out(request.topics, [&](const auto& wanted) {
             return !repeated.contains(wanted.name) &&
                    !context.may(Operation::Alter, ResourceType::Topic, wanted.name);
         })) {
        auto& result = refused.results.emplace_back();
        result.name = topic.name;
        result.error_code = code(ErrorCode::TopicAuthorizationFailed);
        result.error_message.reset();
    }
    if (refused.results.empty()) return true;
    amend(reply, [refused = std::move(refused)](wire::CreatePartitionsResponse& response) mutable {
        for (auto& result : refused.results) response.results.push_back(std::move(result));
    });
    return true;
}

// --- configs

namespace {

constexpr int8_t kTopicResource = 2;
constexpr int8_t kBrokerLoggerResource = 8;
constexpr int8_t kGroupResource = 32;

/// None, or why the configs of the resource may not be used so.
ErrorCode denied_configs(const Context& context, Operation operation, int8_t type,
                         const std::string& name) {
    ResourceType resource = ResourceType::Cluster;
    std::string_view asked = security::kClusterResource;
    if (type == kTopicResource || type == kGroupResource) {
        resource = type == kTopicResource ? ResourceType::Topic : ResourceType::Group;
        asked = name;
    }
    return context.may(operation, resource, asked) ? ErrorCode::None : denied(resource);
}

template <class Request, class Response>
bool check_altered(const Context& context, Request& request, Reply<Response>& reply) {
    Response refused;
    const auto error_of = [&](const auto& resource) {
        // Levels of log lines change on the node itself; of a controller only nodes may change them.
        const bool of_controller = resource.resource_type == kBrokerLoggerResource &&
                                   context.connection->kind == ListenerKind::Controller;
        return denied_configs(context, of_controller ? Operation::ClusterAction : Operation::AlterConfigs,
                              resource.resource_type, resource.resource_name);
    };
    for (const auto& resource : take_out(request.resources, [&](const auto& wanted) {
             return error_of(wanted) != ErrorCode::None;
         })) {
        auto& result = refused.responses.emplace_back();
        const ErrorCode error = resource.resource_type == kTopicResource ? ErrorCode::TopicAuthorizationFailed
                                : resource.resource_type == kGroupResource
                                    ? ErrorCode::GroupAuthorizationFailed
                                    : ErrorCode::ClusterAuthorizationFailed;
        result.error_code = code(error);
        result.error_message = text_of(error);
        result.resource_type = resource.resource_type;
        result.resource_name = resource.resource_name;
    }
    for (const auto& resource : take_out(request.resources, [&](const auto& wanted) {
             return wanted.resource_type == kTopicResource &&
                    names_foreign_table(context, wanted.resource_name, wanted.configs);
         })) {
        auto& result = refused.responses.emplace_back();
        result.error_code = code(ErrorCode::TopicAuthorizationFailed);
        result.error_message = kForeignTableText;
        result.resource_type = resource.resource_type;
        result.resource_name = resource.resource_name;
    }
    if (refused.responses.empty()) return true;
    amend(reply, [refused = std::move(refused)](Response& response) mutable {
        for (auto& result : refused.responses) response.responses.push_back(std::move(result));
    });
    return true;
}

}  // namespace

bool admit(const Context& context, wire::AlterConfigsRequest& request,
           Reply<wire::AlterConfigsResponse>& reply) {
    return check_altered(context, request, reply);
}

bool admit(const Context& context, wire::IncrementalAlterConfigsRequest& request,
           Reply<wire::IncrementalAlterConfigsResponse>& reply) {
    return is_mirror_change_of_node(context, request) || check_altered(context, request, reply);
}

bool admit(const Context& context, wire::DescribeConfigsRequest& request,
           Reply<wire::DescribeConfigsResponse>& reply) {
    wire::DescribeConfigsResponse refused;
    std::erase_if(request.resources, [&](const auto& resource) {
        const ErrorCode error = denied_configs(context, Operation::DescribeConfigs,
                                               resource.resource_type, resource.resource_name);
        if (error == ErrorCode::None) return false;
        auto& result = refused.results.emplace_back();
        result.error_code = code(error);
        result.error_message = text_of(error);
        result.resource_type = resource.resource_type;
        result.resource_name = resource.resource_name;
        return true;
    });
    if (refused.results.empty()) return true;
    amend(reply, [refused = std::move(refused)](wire::DescribeConfigsResponse& response) mutable {
        for (auto& result : refused.results) response.results.push_back(std::move(result));
    });
    return true;
}

// --- administration of the cluster

bool admit(const Context& context, wire::ElectLeadersRequest& request,
           Reply<wire::ElectLeadersResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Alter);
}

bool admit(const Context& context, wire::AlterPartitionReassignmentsRequest& request,
           Reply<wire::AlterPartitionReassignmentsResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Alter);
}

bool admit(const Context& context, wire::ListPartitionReassignmentsRequest& request,
           Reply<wire::ListPartitionReassignmentsResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Describe);
}

bool admit(const Context& context, wire::AlterClientQuotasRequest& request,
           Reply<wire::AlterClientQuotasResponse>& reply) {
    return need_for_all(context, request, reply, Operation::AlterConfigs);
}

bool admit(const Context& context, wire::AlterUserScramCredentialsRequest& request,
           Reply<wire::AlterUserScramCredentialsResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Alter);
}

bool admit(const Context& context, wire::CreateAclsRequest& request,
           Reply<wire::CreateAclsResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Alter);
}

bool admit(const Context& context, wire::DeleteAclsRequest& request,
           Reply<wire::DeleteAclsResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Alter);
}

bool admit(const Context& context, wire::UpdateFeaturesRequest& request,
           Reply<wire::UpdateFeaturesResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Alter);
}

bool admit(const Context& context, wire::UnregisterBrokerRequest& request,
           Reply<wire::UnregisterBrokerResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Alter);
}

bool admit(const Context& context, wire::UnregisterControllerRequest& request,
           Reply<wire::UnregisterControllerResponse>& reply) {
    return need_for_all(context, request, reply, Operation::Alter);
}

// --- what nodes tell their controller

bool admit(const Context& context, wire::AlterPartitionRequest& request,
           Reply<wire::AlterPartitionResponse>& reply) {
    return need_for_all(context, request, reply, Operation::ClusterAction);
}

bool admit(const Context& context, wire::BrokerRegistrationRequest& request,
           Reply<wire::BrokerRegistrationResponse>& reply) {
    return need_for_all(context, request, reply, Operation::ClusterAction);
}

bool admit(const Context& context, wire::BrokerHeartbeatRequest& request,
           Reply<wire::BrokerHeartbeatResponse>& reply) {
    return need_for_all(context, request, reply, Operation::ClusterAction);
}

bool admit(const Context& context, wire::AllocateProducerIdsRequest& request,
           Reply<wire::AllocateProducerIdsResponse>& reply) {
    return need_for_all(context, request, reply, Operation::ClusterAction);
}

bool admit(const Context& context, wire::ControllerRegistrationRequest& request,
           Reply<wire::ControllerRegistrationResponse>& reply) {
    return need_for_all(context, request, reply, Operation::ClusterAction);
}

bool admit(const Context& context, wire::AssignReplicasToDirsRequest& request,
           Reply<wire::AssignReplicasToDirsResponse>& reply) {
    return need_for_all(context, request, reply, Operation::ClusterAction);
}

// --- what needs no right: it tells nothing, or its handler refuses it for everybody

bool admit(const Context&, wire::ApiVersionsRequest&, Reply<wire::ApiVersionsResponse>&) { return true; }

bool admit(const Context&, wire::SaslHandshakeRequest&, Reply<wire::SaslHandshakeResponse>&) {
    return true;
}

bool admit(const Context&, wire::SaslAuthenticateRequest&, Reply<wire::SaslAuthenticateResponse>&) {
    return true;
}

bool admit(const Context&, wire::GetTelemetrySubscriptionsRequest&, Reply<wire::GetTelemetrySubscriptionsResponse>&) {
    return true;
}

bool admit(const Context&, wire::PushTelemetryRequest&, Reply<wire::PushTelemetryResponse>&) { return true; }

}  // namespace millrace::api
