// tools/cli/security/own_rights.cc: `acl mine`: what the login of the command may do.
#include <fmt/core.h>

#include <iostream>
#include <memory>

#include "cli/client/client.h"
#include "cli/groups/group_client.h"
#include "cli/security/acl_check.h"
#include "millrace/base/text.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "millrace/wire/gen/metadata_request.h"

namespace millrace::cli {
namespace {

using security::Operation;

struct OwnRights {
    std::string resource;
    std::vector<std::string> operations;
};

/// Brokers answer with a bit for each operation; none is set where even that may not be known.
OwnRights rights_of(std::string resource, int32_t bits) {
    OwnRights rights{std::move(resource), {}};
    for (auto i = static_cast<int8_t>(Operation::Read); i <= static_cast<int8_t>(Operation::TwoPhaseCommit); ++i) {
        if ((static_cast<uint32_t>(bits) >> i & 1U) != 0) {
            rights.operations.emplace_back(security::operation_name(static_cast<Operation>(i)));
        }
    }
    return rights;
}

OwnRights rights_on_cluster(Client& client) {
    wire::DescribeClusterRequest request;
    request.include_cluster_authorized_operations = true;
    const auto response = client.ask<wire::DescribeClusterResponse>(request);
    check_error(response.error_code, response.error_message, "the cluster");
    return rights_of("cluster", response.cluster_authorized_operations);
}

/// A topic that may not be described is as one that is not there: nothing may be done with it.
std::vector<OwnRights> rights_on_topics(Client& client, const std::vector<std::string>& names) {
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = false;
    request.include_topic_authorized_operations = true;
    for (const std::string& name : names) request.topics->emplace_back().name = name;
    std::vector<OwnRights> all;
    for (const auto& topic : client.ask<wire::MetadataResponse>(request).topics) {
        all.push_back(rights_of("topic:" + topic.name.value_or(""),
                                topic.error_code == 0 ? topic.topic_authorized_operations : 0));
    }
    return all;
}

/// Brokers report no operations for a group that does not exist or that the user may not describe.
OwnRights rights_on_group(Client& client, const std::string& name) {
    try {
        const auto group = GroupClient(client).find(name, true);
        return rights_of("group:" + name, group ? group->authorized_operations : 0);
    } catch (const Failure& failure) {
        const auto code = error_code_from(failure.kafka_error);
        if (code != ErrorCode::GroupAuthorizationFailed && code != ErrorCode::TopicAuthorizationFailed) throw;
        return rights_of("group:" + name, 0);
    }
}

void show_rights(const Context& context, const std::vector<std::string>& topics,
                 const std::vector<std::string>& groups) {
    Client client(context);
    std::vector<OwnRights> all{rights_on_cluster(client)};
    if (!topics.empty()) {
        for (OwnRights& rights : rights_on_topics(client, topics)) all.push_back(std::move(rights));
    }
    for (const std::string& group : groups) all.push_back(rights_on_group(client, group));
    Json items = Json::array();
    Table table({"RESOURCE", "ALLOWED OPERATIONS"});
    for (const OwnRights& rights : all) {
        items.push_back({{"resource", rights.resource}, {"operations", rights.operations}});
        const std::string words = joined(rights.operations, ", ");
        table.add({rights.resource, words.empty() ? "none reported" : words});
        if (context.output == "name") std::cout << rights.resource << '\n';
    }
    if (context.json()) return print_items("OwnRights", std::move(items));
    if (context.output == "table") std::cout << table.to_string();
}

}  // namespace

void add_own_rights(Command acl, Context& context) {
    Command command = acl.add_subcommand("mine", "Show your own permissions on the cluster, topics and groups");
    auto topics = std::make_shared<std::vector<std::string>>();
    command->add_option("topic", *topics, "Topic names");
    auto groups = std::make_shared<std::vector<std::string>>();
    command->add_option("-g,--group", *groups, "Consumer group ID; repeatable")->allow_extra_args(false);
    add_connection_options(*command, context);
    command->callback([&context, topics, groups] { show_rights(context, *topics, *groups); });
}

}  // namespace millrace::cli
