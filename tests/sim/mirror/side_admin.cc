// tests/sim/mirror/side_admin.cc: the requests for topics, configs, ACLs and quotas.
#include <fmt/core.h>

#include "millrace/wire/gen/alter_client_quotas_request.h"
#include "millrace/wire/gen/alter_client_quotas_response.h"
#include "millrace/wire/gen/create_acls_request.h"
#include "millrace/wire/gen/create_acls_response.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/delete_acls_request.h"
#include "millrace/wire/gen/delete_acls_response.h"
#include "millrace/wire/gen/describe_acls_request.h"
#include "millrace/wire/gen/describe_acls_response.h"
#include "millrace/wire/gen/describe_configs_request.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/incremental_alter_configs_request.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"
#include "sim/mirror/side.h"
#include "sim/peer_links.h"

namespace millrace::sim::mirror {

/// A request without an answer may still take effect, and would then undo a later one. The cluster
/// therefore heals before the next attempt.
template <class Response, class Request, class ErrorOf>
void Side::administer(const Request& request, int16_t version, ErrorOf error_of) {
    wait([&]() -> std::string {
        Process& node = any_node();
        if (&node == deposed_ || !node.up() || node.paused()) return "no broker takes a request";
        client_.talk_to(&node);
        const Duration usual = std::exchange(client_.timeout, seconds(10));
        const auto answer = client_.call_now<Response>(request, version);
        client_.timeout = usual;
        client_.talk_to(nullptr);
        const int16_t error = answer ? error_of(*answer) : kNoAnswer;
        if (error == 0) return "";
        heal();
        world_.run_for(seconds(1));
        return unless_done(error, fmt::format("a request with the key {}", Request::kApiKey));
    });
}

void Side::create(const std::string& topic, int32_t partitions,
                  const metadata::ConfigMap& configs) {
    wire::CreateTopicsRequest request;
    auto& wanted = request.topics.emplace_back();
    wanted.name = topic;
    wanted.num_partitions = partitions;
    wanted.replication_factor = -1;
    for (const auto& [key, value] : configs) {
        wanted.configs.emplace_back().name = key;
        wanted.configs.back().value = value;
    }
    administer<wire::CreateTopicsResponse>(request, 7, [](const auto& answer) {
        const int16_t error = answer.topics.at(0).error_code;
        return error == wire_error(ErrorCode::TopicAlreadyExists) ? int16_t{0} : error;
    });
}

void Side::configure(const std::string& topic, const std::string& key, const std::string& value) {
    world_.say(fmt::format("'{}' gets {}={}", topic, key, value));
    wire::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<int8_t>(topic.empty() ? metadata::ConfigResource::Broker
                                                               : metadata::ConfigResource::Topic);
    resource.resource_name = topic;
    auto& config = resource.configs.emplace_back();
    config.name = key;
    config.config_operation = value.empty() ? 1 : 0;
    config.value = value;
    administer<wire::IncrementalAlterConfigsResponse>(
        request, 1, [](const auto& answer) { return answer.responses.at(0).error_code; });
}

metadata::ConfigMap Side::configs(const std::string& topic) {
    wire::DescribeConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<int8_t>(metadata::ConfigResource::Topic);
    resource.resource_name = topic;
    resource.configuration_keys.reset();
    metadata::ConfigMap values;
    administer<wire::DescribeConfigsResponse>(request, 4, [&](const auto& answer) {
        for (const auto& config : answer.results.at(0).configs)
            values[config.name] = config.value.value_or("");
        return answer.results[0].error_code;
    });
    return values;
}

void Side::add_acls(const std::vector<metadata::AclImage>& acls) {
    wire::CreateAclsRequest request;
    for (const metadata::AclImage& acl : acls) {
        world_.say(fmt::format("{} gets an ACL on {}", acl.principal, acl.resource_name));
        auto& creation = request.creations.emplace_back();
        creation.resource_type = acl.resource_type;
        creation.resource_name = acl.resource_name;
        creation.resource_pattern_type = acl.pattern_type;
        creation.principal = acl.principal;
        creation.host = acl.host;
        creation.operation = acl.operation;
        creation.permission_type = acl.permission;
    }
    administer<wire::CreateAclsResponse>(
        request, 3, [](const auto& answer) { return answer.results.at(0).error_code; });
}

void Side::remove_acl(const metadata::AclImage& acl) {
    world_.say(fmt::format("{} loses the ACL for operation {} on {}", acl.principal, acl.operation,
                           acl.resource_name));
    wire::DeleteAclsRequest request;
    auto& filter = request.filters.emplace_back();
    filter.resource_type_filter = acl.resource_type;
    filter.resource_name_filter = acl.resource_name;
    filter.pattern_type_filter = acl.pattern_type;
    filter.principal_filter = acl.principal;
    filter.host_filter = acl.host;
    filter.operation = acl.operation;
    filter.permission_type = acl.permission;
    administer<wire::DeleteAclsResponse>(
        request, 3, [](const auto& answer) { return answer.filter_results.at(0).error_code; });
}

std::set<metadata::AclImage> Side::acls() {
    constexpr int8_t kAny = 1;
    wire::DescribeAclsRequest request;
    request.resource_type_filter = request.pattern_type_filter = kAny;
    request.operation = request.permission_type = kAny;
    request.resource_name_filter.reset();
    request.principal_filter.reset();
    request.host_filter.reset();
    std::set<metadata::AclImage> all;
    administer<wire::DescribeAclsResponse>(request, 3, [&](const auto& answer) {
        for (const auto& resource : answer.resources) {
            for (const auto& acl : resource.acls) {
                all.insert({resource.resource_type, resource.resource_name, resource.pattern_type,
                            acl.principal, acl.host, acl.operation, acl.permission_type});
            }
        }
        return answer.error_code;
    });
    return all;
}

void Side::set_quota(int64_t rate) {
    world_.say(fmt::format("the mirror's quota is {}", rate));
    wire::AlterClientQuotasRequest request;
    auto& entry = request.entries.emplace_back();
    entry.entity.emplace_back().entity_type = "user";
    entry.entity[0].entity_name = kMirrorUser;
    auto& change = entry.ops.emplace_back();
    change.key = "consumer_byte_rate";
    change.value = static_cast<double>(rate);
    change.remove = rate == 0;
    administer<wire::AlterClientQuotasResponse>(
        request, 1, [](const auto& answer) { return answer.entries.at(0).error_code; });
}

}  // namespace millrace::sim::mirror
