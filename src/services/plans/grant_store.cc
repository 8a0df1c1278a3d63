// src/services/plans/grant_store.cc: the grants in the cluster-wide config plan.authorization.
#include "services/plans/grant_store.h"

#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/control/controller_link.h"
#include "millrace/metadata/config_schema.h"

namespace millrace::services {
namespace {

using GrantRequest = wire::IncrementalAlterConfigsRequest;
using GrantResponse = wire::IncrementalAlterConfigsResponse;

GrantRequest grant_request(std::string broker, std::optional<std::string> value) {
    GrantRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<int8_t>(metadata::ConfigResource::Broker);
    resource.resource_name = std::move(broker);
    auto& config = resource.configs.emplace_back();
    config.name = metadata::kPlanAuthorizationKey;
    config.config_operation =
        static_cast<int8_t>(value ? metadata::AlterConfigOp::Set : metadata::AlterConfigOp::Delete);
    config.value = std::move(value);
    return request;
}

Status controller_refusal(int16_t error_code) {
    const auto error = static_cast<ErrorCode>(error_code);
    if (error == ErrorCode::None) return {};
    if (error == ErrorCode::ClusterAuthorizationFailed ||
        error == ErrorCode::TopicAuthorizationFailed) {
        return {Errc::Unsupported,
                "the brokers' principal needs Alter and AlterConfigs on the cluster, and "
                "AlterConfigs on throttled topics"};
    }
    return {plans::is_transient(error_code) ? Errc::TimedOut : Errc::Unsupported,
            std::string("the controller responded with ") + error_code_name(error)};
}

/// A controller that protects the key refuses it for a single broker, whoever asks.
Status judge_probe(const GrantResponse& response) {
    bool protects = false;
    for (const auto& result : response.responses) {
        if (result.error_message == metadata::kPlanAuthorizationRefusal) {
            protects = true;
        } else if (static_cast<ErrorCode>(result.error_code) !=
                   ErrorCode::UnknownTopicOrPartition) {
            MILLRACE_TRY(controller_refusal(result.error_code));
        }
    }
    if (protects) return {};
    return {Errc::Unsupported, "the active controller is Apache Kafka or Millrace 0.1.0"};
}

/// An election of no partition needs the same ACL as a reassignment.
void check_may_reassign(broker::Shard& shard, MoveFunction<void(const Status&)> done) {
    using Response = wire::ElectLeadersResponse;
    control::call_controller(
        shard.controller(), wire::ElectLeadersRequest(), {},
        Reply<Response>([done = std::move(done)](const Response& response) mutable {
            done(controller_refusal(response.error_code));
        }));
}

}  // namespace

plans::PlanGrants stored_grants(const metadata::Image& image) {
    const metadata::ConfigMap& configs = image.configs.broker("");
    const auto found = configs.find(metadata::kPlanAuthorizationKey);
    return found == configs.end() ? plans::PlanGrants() : plans::read_grants(found->second);
}

void store_grants(broker::Shard& shard, const plans::PlanGrants& grants,
                  MoveFunction<void(const Status&)> done) {
    std::optional<std::string> value;
    if (!grants.empty()) value = plans::grants_json(grants);
    control::call_controller(
        shard.controller(), grant_request("", std::move(value)), {},
        Reply<GrantResponse>([done = std::move(done)](const GrantResponse& response) mutable {
            if (response.responses.empty()) return done({Errc::Corrupt, "the response is empty"});
            done(controller_refusal(response.responses.front().error_code));
        }));
}

void check_controller(broker::Shard& shard, const std::set<std::string>& throttled_topics,
                      MoveFunction<void(const Status&)> done) {
    GrantRequest request = grant_request(std::to_string(shard.config().node_id.value), "");
    request.validate_only = true;
    for (const std::string& topic : throttled_topics) {
        auto& resource = request.resources.emplace_back();
        resource.resource_type = static_cast<int8_t>(metadata::ConfigResource::Topic);
        resource.resource_name = topic;
    }
    control::call_controller(shard.controller(), std::move(request), {},
                             Reply<GrantResponse>([&shard, done = std::move(done)](
                                                      const GrantResponse& response) mutable {
                                 if (const Status status = judge_probe(response); !status.ok())
                                     return done(status);
                                 check_may_reassign(shard, std::move(done));
                             }));
}

}  // namespace millrace::services
