// tools/cli/security/acl_check.cc: `acl check`.
#include "cli/security/acl_check.h"

#include <fmt/core.h>

#include <iostream>
#include <memory>

#include "cli/client/client.h"
#include "cli/client/config_request.h"
#include "cli/scripts/shim_options.h"
#include "cli/security/acl_client.h"
#include "cli/security/principal.h"
#include "millrace/base/text.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

using Rule = security::Verdict::Rule;

constexpr const char* kSuperUsers = "super.users";
constexpr const char* kAllowIfNoAcl = "allow.everyone.if.no.acl.found";

struct Options {
    std::string user;
    std::string operation;
    std::string resource;
    std::string host;
    std::string node_config;
};

std::set<std::string, std::less<>> super_users_of(const std::string& text) {
    auto users = security::parse_super_users(text);
    if (!users.ok()) throw Failure{kUsage, std::string(users.status().message()), ""};
    return *std::move(users);
}

/// A file that a node starts with says all.
AuthorizerSettings settings_in(const std::string& path) {
    const auto properties = read_properties(path);
    const auto users = properties.find(kSuperUsers);
    const auto open = properties.find(kAllowIfNoAcl);
    return {super_users_of(users == properties.end() ? "" : users->second),
            open != properties.end() && says_true(open->second)};
}

/// What one broker shows. Whoever may not look at configs learns nothing of them.
AuthorizerSettings read_settings(Client& client) {
    const auto brokers = client.metadata(std::vector<std::string>()).brokers;
    if (brokers.empty()) return {};
    const int32_t id = brokers.front().node_id;
    const auto response = client.ask_node<wire::DescribeConfigsResponse>(
        id, configs_request(kBrokerResource, {std::to_string(id)}, {kSuperUsers, kAllowIfNoAcl}));
    if (response.results.empty() || response.results.front().error_code != 0) return {};
    AuthorizerSettings settings{std::set<std::string, std::less<>>(), false};
    for (const auto& entry : response.results.front().configs) {
        if (entry.name == kSuperUsers) {
            settings.super_users.reset();
            if (entry.value) settings.super_users = super_users_of(*entry.value);
        } else if (entry.name == kAllowIfNoAcl) {
            settings.allow_if_no_acl.reset();
            if (entry.value) settings.allow_if_no_acl = says_true(*entry.value);
        }
    }
    return settings;
}

std::string reason_of(const AclAnswer& answer, const std::string& user,
                      const std::string& resource) {
    switch (answer.rule) {
        case Rule::SuperUser: return fmt::format("{} is in {}", user, kSuperUsers);
        case Rule::Acl: return "matching ACL: " + sentence_of(*answer.acl);
        case Rule::Default: break;
    }
    if (answer.allowed)
        return fmt::format("no ACL exists for {}, and {}=true", resource, kAllowIfNoAcl);
    if (!answer.has_rules) return fmt::format("no ACL exists for {}", resource);
    return fmt::format("no ACL for {} grants {} this operation", resource, user);
}

void print_answer(const AclAnswer& answer, const AclQuestion& question) {
    const std::string user = user_text(question.principal);
    const std::string resource = resource_text(question.resource);
    const Acl asked{question.resource.type, question.resource.name, false, question.principal, "*",
                    question.operation, answer.allowed};
    std::cout << fmt::format("{}: {}\n  {}\n", answer.allowed ? "allowed" : "denied",
                             sentence_of(asked), reason_of(answer, user, resource));
    if (answer.if_super_user) {
        std::cout << "  "
                  << paragraph(fmt::format("▲ allowed if {} is in {}. Brokers do not report that setting; "
                                           "pass a node's config file with --config.",
                                           user, kSuperUsers),
                               4);
    }
    if (answer.if_open) {
        std::cout << "  "
                  << paragraph(fmt::format("▲ allowed if {} is true. Brokers do not report its value; "
                                           "pass a node's config file with --config.",
                                           kAllowIfNoAcl),
                               4);
    }
    for (const Acl& acl : answer.other_hosts)
        std::cout << "  " << paragraph("▲ the result differs for some hosts: " + sentence_of(acl), 4);
}

Json answer_json(const AclAnswer& answer, const AclQuestion& question) {
    constexpr const char* kRules[] = {"superUser", "acl", "default"};
    Json others = Json::array();
    for (const Acl& acl : answer.other_hosts)
        others.push_back(json_of(acl));
    return {{"principal", question.principal},
            {"operation", security::operation_name(question.operation)},
            {"resource", resource_text(question.resource)},
            {"allowed", answer.allowed},
            {"decidedBy", kRules[static_cast<size_t>(answer.rule)]},
            {"acl", answer.acl ? json_of(*answer.acl) : Json(nullptr)},
            {"unlessSuperUser", answer.if_super_user},
            {"unlessOpenWithoutAcls", answer.if_open},
            {"otherwiseFromHostsOf", std::move(others)}};
}

void check_right(Context& context, const Options& options) {
    AclQuestion question;
    question.principal = principal_of(options.user);
    question.resource = parse_resource(options.resource, true);
    question.operation = parse_operation(options.operation, question.resource.type);
    if (!options.host.empty()) {
        question.host = security::parse_host_address(options.host);
        if (!question.host) {
            throw Failure{kUsage, fmt::format("'{}' is not an IP address", options.host),
                          "Specify the client's IP address, such as --host 10.1.2.3."};
        }
    }
    std::optional<AuthorizerSettings> settings;
    if (!options.node_config.empty()) settings = settings_in(options.node_config);
    Client client(context);
    const std::vector<Acl> acls = read_acls(client);
    if (!settings) settings = read_settings(client);
    const AclAnswer answer = answer_of(acls, *settings, question);
    if (!answer.allowed) context.exit_code = kUnhealthy;
    if (context.json())
        print_items("AclCheck", Json::array({answer_json(answer, question)}));
    else if (context.output == "name")
        std::cout << (answer.allowed ? "allowed\n" : "denied\n");
    else
        print_answer(answer, question);
}

}  // namespace

AclAnswer answer_of(const std::vector<Acl>& acls, const AuthorizerSettings& settings,
                    const AclQuestion& question) {
    security::Authorizer::Options options;
    options.super_users = settings.super_users.value_or(std::set<std::string, std::less<>>());
    options.allow_if_no_acl = settings.allow_if_no_acl.value_or(false);
    const security::Authorizer authorizer(options, acls);
    const auto ask = [&](const security::Authorizer& whom,
                         const std::optional<security::HostAddress>& host) {
        return whom.decide({question.principal, host}, question.operation, question.resource.type,
                           question.resource.name);
    };
    const security::Verdict verdict = ask(authorizer, question.host);
    AclAnswer answer;
    answer.allowed = verdict.allowed;
    answer.rule = verdict.rule;
    if (verdict.acl != nullptr) answer.acl = *verdict.acl;
    // Only where there is no rule at all does the setting decide.
    options.allow_if_no_acl = true;
    const security::Authorizer open(options, acls);
    answer.has_rules = verdict.rule == Rule::Acl || !ask(open, question.host).allowed;
    answer.if_super_user = !answer.allowed && !settings.super_users;
    answer.if_open = !answer.allowed && !answer.has_rules && !settings.allow_if_no_acl;
    if (question.host || verdict.rule == Rule::SuperUser) return answer;
    std::set<const Acl*> deciding;
    for (const Acl& acl : acls) {
        const auto range = security::parse_host_range(acl.host);
        const auto host = range ? range->address : security::parse_host_address(acl.host);
        if (!host) continue;
        const security::Verdict other = ask(authorizer, host);
        if (other.allowed != answer.allowed && other.acl != nullptr &&
            deciding.insert(other.acl).second) {
            answer.other_hosts.push_back(*other.acl);
        }
    }
    return answer;
}

void add_acl_check(Command acl, Context& context) {
    Command command = acl.add_subcommand(
        "check", "Check whether ACLs allow an operation; exit code 10 if denied");
    auto options = std::make_shared<Options>();
    command->add_option("user", options->user, "Principal, such as alice or User:alice")->required();
    command->add_option("operation", options->operation, "Operation, such as read or write")->required();
    command->add_option("resource", options->resource, "Resource, such as topic:orders or cluster")
        ->required();
    command->add_option("--host", options->host, "Client IP address (default: an address that no ACL names)")
        ->type_name("ADDRESS");
    command->add_option("--config", options->node_config,
                        "Node config file to read super.users from; brokers do not report it")
        ->type_name("FILE");
    add_connection_options(*command, context);
    command->callback([&context, options] { check_right(context, *options); });
}

}  // namespace millrace::cli
