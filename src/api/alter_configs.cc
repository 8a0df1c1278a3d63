// src/api/alter_configs.cc: AlterConfigs (33), IncrementalAlterConfigs (44).
//
// Served: AlterConfigs v0-2, IncrementalAlterConfigs v0-1.
// Behavior: KAFKA.md E.4: the request's shape and this node's own resources are checked here,
// what passes goes to the controller in one request, answers keep the order of the resources. The
// controller listener takes changes for other nodes too. Key stores that this node shall use are opened
// first, in the background. Levels of loggers are this process's own and last as long as it does.
// Rights: access_controller.cc.
#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "api/controller_call.h"
#include "api/logger_levels.h"
#include "api/lookup.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/tier_port.h"
#include "millrace/broker/unserved_features.h"
#include "millrace/config/tls.h"
#include "millrace/env/background.h"
#include "millrace/metadata/config_schema.h"
#include "millrace/wire/gen/alter_configs_request.h"
#include "millrace/wire/gen/alter_configs_response.h"
#include "millrace/wire/gen/incremental_alter_configs_request.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"

namespace millrace::api {

namespace {

using metadata::AlterConfigOp;
using metadata::ConfigResource;

struct Refusal {
    ErrorCode error;
    std::string message;
};
using Check = std::optional<Refusal>;

constexpr LogChannel kLog{"api"};

bool is_logger(int8_t type) { return type == static_cast<int8_t>(ConfigResource::BrokerLogger); }
bool stored_by_controller(int8_t type) { return type == 2 || type == 4 || type == 16 || type == 32; }

int8_t operation_of(const wire::IncrementalAlterConfigsRequest::AlterableConfig& config) {
    return config.config_operation;
}
int8_t operation_of(const wire::AlterConfigsRequest::AlterableConfig&) {
    return static_cast<int8_t>(AlterConfigOp::Set);
}
constexpr bool is_incremental(const wire::IncrementalAlterConfigsRequest&) { return true; }
constexpr bool is_incremental(const wire::AlterConfigsRequest&) { return false; }

template <class Resource>
Check check_shape(const Resource& resource) {
    std::set<std::string_view> keys;
    std::string null_keys;
    for (const auto& config : resource.configs) {
        if (!keys.insert(config.name).second) {
            return Refusal{ErrorCode::InvalidRequest, "Error due to duplicate config keys"};
        }
        if (!config.value && operation_of(config) != static_cast<int8_t>(AlterConfigOp::Delete)) {
            null_keys += (null_keys.empty() ? "" : ",") + config.name;
        }
    }
    if (!null_keys.empty()) {
        return Refusal{ErrorCode::InvalidRequest, "Null value not supported for : " + null_keys};
    }
    return std::nullopt;
}

/// The set that a BROKER resource would hold after the change; a refusal for a wrong operation.
template <class Resource>
Check propose(const Resource& resource, bool incremental, const metadata::ConfigMap& stored,
              metadata::ConfigMap& proposed) {
    if (incremental) proposed = stored;
    for (const auto& config : resource.configs) {
        const auto operation = static_cast<AlterConfigOp>(operation_of(config));
        switch (operation) {
            case AlterConfigOp::Set: proposed[config.name] = *config.value; break;
            case AlterConfigOp::Delete: proposed.erase(config.name); break;
            case AlterConfigOp::Append:
            case AlterConfigOp::Subtract: {
                const auto present = stored.find(config.name);
                metadata::ListChange change = metadata::change_list_value(
                    ConfigResource::Broker, operation, config.name,
                    present == stored.end() ? std::nullopt
                                            : std::optional<std::string>(present->second),
                    *config.value);
                if (change.refusal) {
                    return Refusal{static_cast<ErrorCode>(change.refusal->error_code),
                                   change.refusal->message};
                }
                proposed[config.name] = std::move(change.value);
                break;
            }
            default:  // a number from the wire, not one of ours
                return Refusal{ErrorCode::InvalidRequest,
                               "Unknown operations type " +
                                   std::to_string(static_cast<int>(operation))};
        }
    }
    return std::nullopt;
}

template <class Resource>
Check check_broker_resource(broker::Shard& shard, ListenerKind kind, const Resource& resource,
                            bool incremental) {
    const std::string own = std::to_string(shard.config().node_id.value);
    const std::string& name = resource.resource_name;
    if (!name.empty() && name != own) {
        // A controller takes changes for every node, also for those that are down.
        if (kind == ListenerKind::Controller) return std::nullopt;
        const bool numeric = std::all_of(name.begin(), name.end(),
                                         [](char c) { return c >= '0' && c <= '9'; });
        return Refusal{ErrorCode::InvalidRequest,
                       numeric ? "Unexpected broker id, expected " + own + ", but received " + name
                               : "Broker id must be an integer, but it is: " + name};
    }
    metadata::ConfigMap proposed;
    const metadata::ConfigMap& stored = shard.image().configs.broker(name);
    if (Check refusal = propose(resource, incremental, stored, proposed)) return refusal;
    if (auto refusal = config::check_broker_change(proposed, name.empty(), shard.config_layers())) {
        return Refusal{static_cast<ErrorCode>(refusal->error_code), refusal->message};
    }
    return std::nullopt;
}

/// RuntimeLoggerManager.validateLogLevelConfigs.
template <class Config>
Check check_logger(const Config& config) {
    const auto operation = static_cast<AlterConfigOp>(operation_of(config));
    if (operation == AlterConfigOp::Append || operation == AlterConfigOp::Subtract) {
        return Refusal{ErrorCode::InvalidRequest,
                       std::string(operation == AlterConfigOp::Append ? "APPEND" : "SUBTRACT") +
                           " operation is not allowed for the BROKER_LOGGER resource"};
    }
    if (operation != AlterConfigOp::Set && operation != AlterConfigOp::Delete) {
        return Refusal{ErrorCode::InvalidRequest,
                       "Unknown operation type " + std::to_string(operation_of(config)) +
                           " is not allowed for the BROKER_LOGGER resource"};
    }
    if (!is_log_channel(config.name)) {
        return Refusal{ErrorCode::InvalidConfig, "Logger " + config.name + " does not exist!"};
    }
    if (operation == AlterConfigOp::Delete) {
        if (config.name != kRootLogChannel) return std::nullopt;
        return Refusal{ErrorCode::InvalidRequest,
                       "Removing the log level of the root logger is not allowed"};
    }
    if (logger_level(*config.value)) return std::nullopt;
    return Refusal{ErrorCode::InvalidConfig,
                   "Cannot set the log level of " + config.name + " to " + *config.value +
                       " as it is not a supported log level. Valid log levels are DEBUG, ERROR, "
                       "FATAL, INFO, TRACE, WARN"};
}

template <class Resource>
Check check_loggers(broker::Shard& shard, const Resource& resource) {
    const std::string own = std::to_string(shard.config().node_id.value);
    const std::string& name = resource.resource_name;
    if (name != own) {
        const bool numeric = !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
            return c >= '0' && c <= '9';
        });
        return Refusal{ErrorCode::InvalidRequest,
                       numeric ? "Unexpected node id. Expected " + own + ", but received " + name
                               : "Node id must be an integer, but it is: " + name};
    }
    for (const auto& config : resource.configs) {
        if (Check refusal = check_logger(config)) return refusal;
    }
    return std::nullopt;
}

template <class Resource>
void set_loggers(const Resource& resource) {
    for (const auto& config : resource.configs) {
        const bool set = operation_of(config) == static_cast<int8_t>(AlterConfigOp::Set);
        set_channel_level(config.name, set ? logger_level(*config.value) : std::nullopt);
        log_warn(kLog, "the log level of {} is now {}", config.name,
                 set ? *config.value : "that of the root logger");
    }
}

/// Nodes write the authorization of a plan at the controller listener, under their own principal.
bool is_from_node(const RequestContext& context) {
    return context.connection->kind == ListenerKind::Controller &&
           context.may_see(security::Operation::ClusterAction, security::ResourceType::Cluster,
                           security::kClusterResource);
}

/// AlterConfigs replaces all keys, so it may repeat the stored value.
template <class Resource>
bool alters_plan_authorization(const broker::Shard& shard, const Resource& resource, bool incremental) {
    if (resource.resource_type != static_cast<int8_t>(ConfigResource::Broker)) return false;
    const metadata::ConfigMap& stored = shard.image().configs.broker(resource.resource_name);
    return std::any_of(resource.configs.begin(), resource.configs.end(), [&](const auto& config) {
        if (config.name != metadata::kPlanAuthorizationKey) return false;
        return incremental || !stored.contains(config.name) || stored.at(config.name) != config.value;
    });
}

template <class Request, class Resource>
Check check_resource(const RequestContext& context, const Request& request,
                     const Resource& resource) {
    if (Check refusal = check_shape(resource)) return refusal;
    if (is_logger(resource.resource_type) && is_incremental(request)) {
        return check_loggers(context.shard(), resource);
    }
    if (!stored_by_controller(resource.resource_type)) {
        return Refusal{ErrorCode::InvalidRequest,
                       "Unknown resource type " + std::to_string(resource.resource_type)};
    }
    if (alters_plan_authorization(context.shard(), resource, is_incremental(request)) && !is_from_node(context)) {
        return Refusal{ErrorCode::InvalidRequest, metadata::kPlanAuthorizationRefusal};
    }
    if (resource.resource_type == static_cast<int8_t>(ConfigResource::Broker)) {
        return check_broker_resource(context.shard(), context.connection->kind, resource,
                                     is_incremental(request));
    }
    return std::nullopt;
}

using ResourceKey = std::pair<int8_t, std::string>;

/// What passed the checks here goes to the controller, whose answers take their places in `response`.
template <class Request, class Response>
void pass_on(broker::Shard& shard, metadata::Requester who, Request forward, Response response,
             Reply<Response> reply) {
    if (forward.resources.empty()) return reply.send(std::move(response));
    call_controller(shard, std::move(forward), std::move(who),
                    Reply<Response>([response = std::move(response),
                                     reply = std::move(reply)](Response done) mutable {
                        std::map<ResourceKey, size_t> place;
                        for (size_t i = 0; i < response.responses.size(); ++i) {
                            const auto& entry = response.responses[i];
                            place[{entry.resource_type, entry.resource_name}] = i;
                        }
                        for (auto& entry : done.responses) {
                            const auto found =
                                place.find({entry.resource_type, entry.resource_name});
                            if (found != place.end()) {
                                response.responses[found->second] = std::move(entry);
                            }
                        }
                        reply.send(std::move(response));
                    }));
}

template <class Resource>
bool is_of(const Resource& resource, const std::string& node) {
    return resource.resource_type == static_cast<int8_t>(ConfigResource::Broker) && resource.resource_name == node;
}

/// Only the broker itself can check the paths in its cordoned.log.dirs (KIP-1066).
template <class Request>
bool sets_cordon_of_another(const Request& request, const std::string& own) {
    for (const auto& resource : request.resources) {
        if (resource.resource_type != static_cast<int8_t>(ConfigResource::Broker) || is_of(resource, own)) continue;
        for (const auto& config : resource.configs) {
            if (config.name == "cordoned.log.dirs") return true;
        }
    }
    return false;
}

struct TlsChange {
    metadata::ConfigMap config;     // all values of this node as they would be
    std::vector<std::string> keys;  // of TLS, which the request names
};

/// Nothing unless the request names TLS keys of this node.
template <class Request>
std::optional<TlsChange> config_with_new_stores(broker::Shard& shard, const Request& request) {
    const std::string own = std::to_string(shard.config().node_id.value);
    for (const auto& resource : request.resources) {
        if (!is_of(resource, own)) continue;
        std::vector<std::string> keys;
        for (const auto& config : resource.configs) {
            const bool of_listener =
                config.name.starts_with("listener.name.") && config.name.find(".ssl.") != std::string::npos;
            if (of_listener || config.name.starts_with("ssl.")) keys.push_back(config.name);
        }
        if (keys.empty()) continue;
        metadata::ConfigMap proposed;
        if (propose(resource, is_incremental(request), shard.image().configs.broker(own), proposed)) continue;
        metadata::BrokerConfigLayers layers = shard.config_layers();
        layers.per_broker = &proposed;
        return TlsChange{metadata::merge_broker_layers(layers), std::move(keys)};
    }
    return std::nullopt;
}

/// A request while the key stores that it names are opened, or the replicas of its topics are asked.
template <class Request, class Response>
struct HeldChange {
    HeldChange(metadata::Requester asker, Request wanted, Response answers, Reply<Response> owed)
        : who(std::move(asker)), forward(std::move(wanted)), response(std::move(answers)), reply(std::move(owed)) {}
    ~HeldChange() { reply.abandon(); }  // the node ended meanwhile
    HeldChange(const HeldChange&) = delete;
    HeldChange& operator=(const HeldChange&) = delete;

    void refuse(const std::string& node, metadata::ConfigRefusal refusal) {
        std::erase_if(forward.resources, [&](const auto& resource) { return is_of(resource, node); });
        for (auto& out : response.responses) {
            if (!is_of(out, node)) continue;
            out.error_code = code(refusal.error_code);
            out.error_message = refusal.message;
        }
    }

    metadata::Requester who;
    Request forward;
    Response response;
    Reply<Response> reply;
    metadata::ConfigCheck found;
};

template <class Resource>
bool switches_tiering_off(const broker::Shard& shard, const Resource& resource, bool incremental) {
    if (resource.resource_type != static_cast<int8_t>(ConfigResource::Topic) ||
        !broker::is_tiered(shard.image().configs.topic(resource.resource_name))) {
        return false;
    }
    for (const auto& config : resource.configs) {
        if (config.name != "remote.storage.enable") continue;
        return operation_of(config) != static_cast<int8_t>(AlterConfigOp::Set) ||
               !broker::is_tiered({{config.name, config.value.value_or("")}});
    }
    return !incremental;
}

/// pass_on() without the topics that would lose local records with their tiering. Only their replicas know that.
template <class Request, class Response>
void pass_on_harmless(broker::Shard& shard, const std::shared_ptr<HeldChange<Request, Response>>& held) {
    using Refusals = broker::SwitchOffRefusals;
    std::vector<std::string> topics;
    for (const auto& resource : held->forward.resources) {
        if (!switches_tiering_off(shard, resource, is_incremental(held->forward))) continue;
        topics.push_back(resource.resource_name);
    }
    std::sort(topics.begin(), topics.end());
    auto go_on = [held, &shard, topics](const Refusals& refusals) {
        const auto is_refused = [&](const auto& resource) {
            return resource.resource_type == static_cast<int8_t>(ConfigResource::Topic) &&
                   refusals.contains(resource.resource_name) &&
                   std::binary_search(topics.begin(), topics.end(), resource.resource_name);
        };
        std::erase_if(held->forward.resources, is_refused);
        for (auto& out : held->response.responses) {
            if (!is_refused(out)) continue;
            out.error_code = code(ErrorCode::PolicyViolation);
            out.error_message = refusals.at(out.resource_name);
        }
        pass_on(shard, std::move(held->who), std::move(held->forward), std::move(held->response),
                std::move(held->reply));
    };
    if (topics.empty()) return go_on({});
    shard.shards().ask<Refusals>(
        broker::kControlShard,
        [topics](broker::Shard& control, Reply<Refusals> reply) {
            if (control.tier == nullptr) return reply.send({});
            control.tier->check_switch_off(topics, std::move(reply));
        },
        std::move(go_on));
}

template <class Request, class Response>
void alter(RequestContext&& context, Request request, Reply<Response> reply) {
    broker::Shard& shard = context.shard();
    std::map<ResourceKey, int> times;
    for (const auto& resource : request.resources) {
        ++times[{resource.resource_type, resource.resource_name}];
    }
    Response response;
    Request forward;
    forward.validate_only = request.validate_only;
    for (auto& resource : request.resources) {
        auto& out = response.responses.emplace_back();
        out.resource_type = resource.resource_type;
        out.resource_name = resource.resource_name;
        out.error_message.reset();
        Check refusal;
        if (times.at({resource.resource_type, resource.resource_name}) > 1) {
            refusal = Refusal{ErrorCode::InvalidRequest,
                              "Each resource must appear at most once."};
        } else {
            refusal = check_resource(context, request, resource);
        }
        if (refusal) {
            out.error_code = code(refusal->error);
            out.error_message = std::move(refusal->message);
        } else if (is_logger(resource.resource_type)) {
            if (!request.validate_only) set_loggers(resource);
        } else {
            forward.resources.push_back(std::move(resource));
        }
    }
    metadata::Requester who = requester_of(context);
    if (sets_cordon_of_another(forward, std::to_string(shard.config().node_id.value))) who.forwarded = false;
    for (const auto& resource : forward.resources) {
        // Only a node's request has come this far. The controller knows a node by its empty principal.
        if (alters_plan_authorization(shard, resource, is_incremental(forward))) who.principal.clear();
    }
    auto config = context.stores == nullptr ? std::nullopt : config_with_new_stores(shard, forward);
    auto held = std::make_shared<HeldChange<Request, Response>>(std::move(who), std::move(forward),
                                                                std::move(response), std::move(reply));
    if (!config) return pass_on_harmless(shard, held);
    shard.env().background.run(
        [held, stores = context.stores, change = *std::move(config)] {
            held->found = stores->check(change.config, change.keys);
        },
        [held, &shard] {
            if (held->found) held->refuse(std::to_string(shard.config().node_id.value), *std::move(held->found));
            pass_on_harmless(shard, held);
        });
}

}  // namespace

void handle(RequestContext&& context, wire::AlterConfigsRequest request,
            Reply<wire::AlterConfigsResponse> reply) {
    alter(std::move(context), std::move(request), std::move(reply));
}
void handle(RequestContext&& context, wire::IncrementalAlterConfigsRequest request,
            Reply<wire::IncrementalAlterConfigsResponse> reply) {
    if (is_mirror_change_of_node(context, request)) {
        metadata::Requester node = requester_of(context);
        node.principal.clear();
        return call_controller(context.shard(), std::move(request), std::move(node), std::move(reply));
    }
    alter(std::move(context), std::move(request), std::move(reply));
}

}  // namespace millrace::api
