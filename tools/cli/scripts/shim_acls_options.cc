// tools/cli/scripts/shim_acls_options.cc: the options of kafka-acls.sh and what they select.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "cli/client/login.h"
#include "cli/scripts/shim_acls.h"
#include "cli/scripts/shim_admin.h"
#include "cli/scripts/shim_java.h"
#include "cli/security/acl_rules.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

using security::Operation;
using security::ResourceType;
using AclOperations = std::set<Operation>;

constexpr const char* kAclsAbout = "This tool helps to manage acls on kafka.";
/// Stands for a name that is no operation. No resource type supports it.
constexpr auto kUnknownAclOperation = static_cast<Operation>(0);

struct AclResourceOption {
    const char* option;
    ResourceType type;
    const char* java;
};
constexpr AclResourceOption kAclResourceOptions[] = {
    {"topic", ResourceType::Topic, "TOPIC"},
    {"group", ResourceType::Group, "GROUP"},
    {"cluster", ResourceType::Cluster, "CLUSTER"},
    {"transactional-id", ResourceType::TransactionalId, "TRANSACTIONAL_ID"},
    {"delegation-token", ResourceType::DelegationToken, "DELEGATION_TOKEN"},
    {"user-principal", ResourceType::User, "USER"},
};

std::vector<ShimOption> acl_option_table() {
    return {
        {"bootstrap-server", Takes::Value, "server to connect to", "Bootstrap brokers."},
        {"bootstrap-controller", Takes::Value, "controller to connect to",
         "Bootstrap controllers, instead of brokers."},
        {"command-config", Takes::OptionalValue, "command-config", "File of client properties."},
        {"add", Takes::Nothing, "", "Add ACLs."},
        {"remove", Takes::Nothing, "", "Remove ACLs; without a principal, all of the resource."},
        {"list", Takes::Nothing, "", "List ACLs; without a resource, all of them."},
        {"topic", Takes::Value, "topic", "A topic, or * for all; repeatable."},
        {"group", Takes::Value, "group", "A group, or * for all; repeatable."},
        {"cluster", Takes::Nothing, "", "The cluster resource."},
        {"transactional-id", Takes::Value, "transactional-id",
         "A transactional id, or * for all; repeatable."},
        {"delegation-token", Takes::Value, "delegation-token",
         "A delegation token id, or * for all; repeatable."},
        {"user-principal", Takes::Value, "user-principal",
         "A user as the resource of CreateTokens and DescribeTokens; repeatable."},
        {"resource-pattern-type", Takes::Value, "ANY|MATCH|LITERAL|PREFIXED",
         "How resource names match. --add takes LITERAL or PREFIXED. ANY selects both types. "
         "MATCH selects every ACL that applies to the name.",
         "LITERAL"},
        {"operation", Takes::Value, "",
         "All, Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, "
         "AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens or TwoPhaseCommit; "
         "repeatable.",
         "All"},
        {"allow-principal", Takes::Value, "allow-principal",
         "A principal to allow, such as User:alice or User:*; repeatable."},
        {"deny-principal", Takes::Value, "deny-principal",
         "A principal to deny; repeatable. A denial overrides every permission."},
        {"allow-host", Takes::Value, "allow-host",
         "An address of the allowed principals; repeatable. Without it, all addresses."},
        {"deny-host", Takes::Value, "deny-host",
         "An address of the denied principals; repeatable. Without it, all addresses."},
        {"principal", Takes::OptionalValue, "principal",
         "List only the ACLs of this principal; repeatable."},
        {"producer", Takes::Nothing, "",
         "Write, Describe and Create on the topics; Write and Describe on the transactional ids."},
        {"idempotent", Takes::Nothing, "", "With --producer, also IdempotentWrite on the cluster."},
        {"consumer", Takes::Nothing, "", "Read and Describe on the topics; Read on the groups."},
        {"force", Takes::Nothing, "", "Remove without asking for confirmation."},
    };
}

void check_acl_options(const ShimOptions& options) {
    options.help_or_version(kAclsAbout);
    if (options.has("bootstrap-server") == options.has("bootstrap-controller")) {
        options.usage(
            fmt::format("{} of --bootstrap-server or --bootstrap-controller must be specified",
                        options.has("bootstrap-server") ? "Only one" : "One"));
    }
    if (options.has("add") + options.has("remove") + options.has("list") != 1)
        options.usage("Command must include exactly one action: --list, --add, --remove. ");
    options.forbid("list", {"producer", "consumer", "allow-host", "allow-principal", "deny-host",
                            "deny-principal"});
    for (const char* role : {"producer", "consumer"})
        options.forbid(role, {"operation", "deny-principal", "deny-host"});
    if (options.has("principal") && !options.has("list"))
        options.usage("The --principal option is only available if --list is set");
    const bool producer = options.has("producer");
    if (producer && !options.has("topic"))
        options.usage("With --producer you must specify a --topic");
    if (options.has("idempotent") && !producer)
        options.usage("The --idempotent option is only available if --producer is set");
    const bool incomplete = !options.has("topic") || !options.has("group");
    const bool surplus = !producer && (options.has("cluster") || options.has("transactional-id"));
    if (options.has("consumer") && (incomplete || surplus)) {
        options.usage(
            "With --consumer you must specify a --topic and a --group and no --cluster or "
            "--transactional-id option should be specified.");
    }
}

AclResourceFilter cluster_acl_resource() {
    return {ResourceType::Cluster, std::string(security::kClusterResource), AclPattern::Literal};
}

/// Kafka accepts DescribeConfigs in any letter case, but not DESCRIBE_CONFIGS.
Operation acl_operation_named(const std::string& word) {
    const std::string wanted = upper_case(java_trim(word));
    if (wanted == "ANY") illegal_argument("operation must not be ANY");
    constexpr auto kLast = static_cast<int>(Operation::TwoPhaseCommit);
    for (auto code = static_cast<int>(Operation::All); code <= kLast; ++code) {
        std::string name = security::operation_name(static_cast<Operation>(code));
        std::erase(name, '_');
        if (name == wanted) return static_cast<Operation>(code);
    }
    return kUnknownAclOperation;
}

/// What --operation, or else --producer and --consumer, ask for on a resource of the type.
AclOperations acl_operations(const ShimOptions& options, ResourceType type) {
    const bool producer = options.has("producer");
    const bool consumer = options.has("consumer");
    AclOperations operations;
    if (!producer && !consumer) {
        for (const std::string& word : options.values("operation"))
            operations.insert(acl_operation_named(word));
        return operations.empty() ? AclOperations{Operation::All} : operations;
    }
    if (producer && type == ResourceType::Topic)
        operations = {Operation::Write, Operation::Describe, Operation::Create};
    if (producer && type == ResourceType::TransactionalId)
        operations = {Operation::Write, Operation::Describe};
    if (options.has("idempotent") && type == ResourceType::Cluster)
        operations = {Operation::IdempotentWrite};
    if (consumer && type == ResourceType::Topic)
        operations.insert({Operation::Read, Operation::Describe});
    if (consumer && type == ResourceType::Group) operations = {Operation::Read};
    return operations;
}

/// One entry for each principal and host of the options. The resource and the operation are unset.
std::vector<security::Acl> acl_grantees(const ShimOptions& options) {
    std::vector<security::Acl> grantees;
    for (const bool allows : {true, false}) {
        const std::string kind = allows ? "allow" : "deny";
        std::set<std::string> hosts;
        for (const std::string& host : options.values(kind + "-host"))
            hosts.insert(java_trim(host));
        if (hosts.empty()) hosts.insert("*");
        for (const std::string& principal : shim_acl_principals(options, kind + "-principal")) {
            for (const std::string& host : hosts) {
                security::Acl& acl = grantees.emplace_back();
                acl.principal = principal;
                acl.host = host;
                acl.allows = allows;
            }
        }
    }
    return grantees;
}

void check_acl_operation(const ShimOptions& options, ResourceType type, Operation operation) {
    const std::vector<Operation>& supported = supported_operations(type);
    if (operation == Operation::All || std::ranges::count(supported, operation) != 0) return;
    std::vector<std::string> names = {"ALL"};
    for (const Operation one : supported)
        names.emplace_back(security::operation_name(one));
    options.usage(fmt::format("ResourceType {} only supports operations [{}]", java_name(type),
                              java_join(", ", names)));
}

}  // namespace

ShimOptions shim_acl_options(const std::vector<std::string>& words) {
    if (words.empty()) shim_usage(acl_option_table(), kAclsAbout);
    try {
        ShimOptions options(acl_option_table(), words);
        check_acl_options(options);
        return options;
    } catch (const OptionProblem& problem) {
        shim_usage(acl_option_table(), problem.message);
    }
}

AclPattern shim_acl_pattern(const ShimOptions& options) {
    const std::string word = *options.value("resource-pattern-type");
    const std::string wanted = upper_case(word);
    for (const AclPattern pattern :
         {AclPattern::Any, AclPattern::Match, AclPattern::Literal, AclPattern::Prefixed}) {
        if (wanted == java_name(pattern)) return pattern;
    }
    const std::string cause =
        wanted == "UNKNOWN"
            ? "Unknown resource-pattern-type: " + word
            : fmt::format("Value [{}] is not one of [ANY|MATCH|LITERAL|PREFIXED]", word);
    throw JavaProblem{
        "joptsimple.OptionArgumentConversionException",
        fmt::format("Cannot parse argument '{}' of option resource-pattern-type", word),
        "joptsimple.ValueConversionException: " + cause};
}

std::vector<AclResourceFilter> shim_acl_resources(const ShimOptions& options) {
    const AclPattern pattern = shim_acl_pattern(options);
    std::vector<AclResourceFilter> resources;
    for (const AclResourceOption& row : kAclResourceOptions) {
        std::set<std::string> names;
        for (const std::string& name : options.values(row.option))
            names.insert(row.type == ResourceType::TransactionalId ? name : java_trim(name));
        if (row.type == ResourceType::Cluster) {
            // Kafka ignores --cluster with any other pattern type, but not --idempotent.
            const bool selected = options.has("cluster") && pattern == AclPattern::Literal;
            if (selected || options.has("idempotent")) resources.push_back(cluster_acl_resource());
            continue;
        }
        for (const std::string& name : names)
            resources.push_back({row.type, name, pattern});
    }
    return resources;
}

std::vector<std::string> shim_acl_principals(const ShimOptions& options,
                                             const std::string& option) {
    std::vector<std::string> principals;
    for (const std::string& word : options.values(option)) {
        std::string principal = java_trim(word);
        if (principal.find(':') == std::string::npos) {
            illegal_argument("expected a string in format principalType:principalName but got " +
                             principal);
        }
        if (std::ranges::count(principals, principal) == 0)
            principals.push_back(std::move(principal));
    }
    return principals;
}

std::vector<ShimAclChange> shim_acl_changes(const ShimOptions& options) {
    const std::vector<security::Acl> grantees = acl_grantees(options);
    const std::vector<AclResourceFilter> resources = shim_acl_resources(options);
    if (resources.empty()) {
        options.usage(
            "You must provide at least one resource: --topic <topic> or --cluster or --group "
            "<group> or --delegation-token <Delegation Token ID>");
    }
    std::vector<ShimAclChange> changes;
    for (const AclResourceFilter& resource : resources) {
        const AclOperations operations = acl_operations(options, resource.type);
        if (operations.empty()) continue;  // a resource that the role does not use
        ShimAclChange& change = changes.emplace_back();
        change.resource = resource;
        for (security::Acl acl : grantees) {
            acl.type = resource.type;
            acl.name = resource.name;
            acl.is_prefix = resource.pattern == AclPattern::Prefixed;
            for (const Operation operation : operations) {
                check_acl_operation(options, resource.type, operation);
                acl.operation = operation;
                change.entries.push_back(acl);
            }
        }
    }
    return changes;
}

const char* java_name(ResourceType type) {
    for (const AclResourceOption& row : kAclResourceOptions) {
        if (row.type == type) return row.java;
    }
    return "UNKNOWN";
}

const char* java_name(AclPattern pattern) {
    switch (pattern) {
        case AclPattern::Any: return "ANY";
        case AclPattern::Match: return "MATCH";
        case AclPattern::Literal: return "LITERAL";
        case AclPattern::Prefixed: return "PREFIXED";
    }
    return "UNKNOWN";
}

}  // namespace millrace::cli
