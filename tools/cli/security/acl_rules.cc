// tools/cli/security/acl_rules.cc: ACLs as people write and read them, without a cluster.
//
// Sources: Kafka's AclCommand (sets of operations), AclEntry.supportedOperations.
#include "cli/security/acl_rules.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <tuple>

#include "cli/did_you_mean.h"
#include "cli/security/principal.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

using security::Operation;
using security::ResourceType;

constexpr const char* kStar = "*";
constexpr const char* kProducer = "producer";
constexpr const char* kConsumer = "consumer";
constexpr const char* kIdempotentProducer = "idempotent-producer";

struct TypeRow {
    ResourceType type;
    const char* word;
    std::vector<Operation> operations;  // besides ALL
};

const std::vector<TypeRow>& type_rows() {
    static const std::vector<TypeRow> rows = {
        {ResourceType::Topic, "topic",
         {Operation::Read, Operation::Write, Operation::Create, Operation::Delete, Operation::Alter,
          Operation::Describe, Operation::DescribeConfigs, Operation::AlterConfigs}},
        {ResourceType::Group, "group",
         {Operation::Read, Operation::Delete, Operation::Describe, Operation::DescribeConfigs,
          Operation::AlterConfigs}},
        {ResourceType::Cluster, "cluster",
         {Operation::Create, Operation::Alter, Operation::Describe, Operation::ClusterAction,
          Operation::DescribeConfigs, Operation::AlterConfigs, Operation::IdempotentWrite}},
        {ResourceType::TransactionalId, "transactional-id",
         {Operation::Write, Operation::Describe, Operation::TwoPhaseCommit}},
        {ResourceType::DelegationToken, "delegation-token", {Operation::Describe}},
        {ResourceType::User, "user", {Operation::CreateTokens, Operation::DescribeTokens}},
    };
    return rows;
}

const TypeRow& row_of(ResourceType type) {
    for (const TypeRow& row : type_rows()) {
        if (row.type == type) return row;
    }
    static const TypeRow newer = {ResourceType::Topic, "unknown", {}};
    return newer;
}

/// DESCRIBE_CONFIGS, DescribeConfigs and describe-configs are one word.
std::string bare(std::string_view word) {
    std::string letters;
    for (const char c : word) {
        if (c != '-' && c != '_')
            letters += to_lower(c);
    }
    return letters;
}

std::optional<Operation> find_operation(const std::string& word) {
    for (int8_t code = 2; code <= static_cast<int8_t>(Operation::TwoPhaseCommit); ++code) {
        const auto operation = static_cast<Operation>(code);
        if (bare(security::operation_name(operation)) == bare(word)) return operation;
    }
    return std::nullopt;
}

bool is_set(const std::string& word) {
    return word == kProducer || word == kConsumer || word == kIdempotentProducer;
}

/// What a word means for resources of the type; nothing when it has no sense there.
std::vector<Operation> operations_meant(const std::string& word, ResourceType type) {
    if (!is_set(word)) {
        const auto operation = find_operation(word);
        const auto& known = row_of(type).operations;
        const bool fits = operation && (*operation == Operation::All ||
                                        std::find(known.begin(), known.end(), *operation) !=
                                            known.end());
        return fits ? std::vector<Operation>{*operation} : std::vector<Operation>{};
    }
    if (word == kConsumer) {
        if (type == ResourceType::Topic) return {Operation::Read, Operation::Describe};
        if (type == ResourceType::Group) return {Operation::Read};
        return {};
    }
    if (type == ResourceType::Topic)
        return {Operation::Write, Operation::Describe, Operation::Create};
    if (type == ResourceType::TransactionalId) return {Operation::Write, Operation::Describe};
    if (type == ResourceType::Cluster && word == kIdempotentProducer)
        return {Operation::IdempotentWrite};
    return {};
}

void check_words(const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        if (is_set(word) || find_operation(word)) continue;
        const std::string all = joined(operation_words(), ", ");
        throw Failure{kUsage, fmt::format("unknown ACL operation '{}'", word),
                      did_you_mean(bare(word), operation_words(), "Use one of: " + all + ".")};
    }
}

void check_host(const std::string& host) {
    if (host == kStar || security::parse_host_address(host) || security::parse_host_range(host))
        return;
    throw Failure{kUsage, fmt::format("'{}' is not an IP address or CIDR range", host),
                  "Use an address (10.1.2.3) or a range (10.0.0.0/8). Host names are not resolved."};
}

/// A set needs all that its program touches, or the program fails at its first request.
void check_set(const std::string& set, const std::vector<ResourcePattern>& resources) {
    const auto has = [&](ResourceType type) {
        return std::any_of(resources.begin(), resources.end(),
                           [&](const ResourcePattern& one) { return one.type == type; });
    };
    if (!has(ResourceType::Topic))
        throw Failure{kUsage, fmt::format("{} needs a topic", set), "Add a topic, such as topic:orders."};
    if (set == kConsumer && !has(ResourceType::Group)) {
        throw Failure{kUsage, "consumer needs a group",
                      "Add a group, such as group:billing. For a consumer without a group, use read,describe."};
    }
}

std::vector<ResourcePattern> parse_resources(const AclWords& words) {
    std::vector<ResourcePattern> resources;
    resources.reserve(words.resources.size() + 1);
    for (const std::string& text : words.resources)
        resources.push_back(parse_resource(text, words.literal));
    const bool has_cluster =
        std::any_of(resources.begin(), resources.end(), [](const ResourcePattern& one) {
            return one.type == ResourceType::Cluster;
        });
    const auto& sets = words.operations;
    if (!resources.empty() && !has_cluster &&
        std::find(sets.begin(), sets.end(), kIdempotentProducer) != sets.end()) {
        resources.push_back(parse_resource("cluster", false));
    }
    return resources;
}

auto key_of(const Acl& acl) {
    return std::tie(acl.principal, acl.type, acl.name, acl.is_prefix, acl.allows, acl.host,
                    acl.operation);
}

std::string kafkas_word(std::string word) {
    std::ranges::replace(word, '-', '_');
    return upper_case(word);
}

}  // namespace

ResourcePattern parse_resource(const std::string& text, bool is_literal) {
    const size_t colon = text.find(':');
    const std::string word = bare(text.substr(0, colon));
    std::vector<std::string> known;
    for (const TypeRow& row : type_rows()) {
        known.emplace_back(row.word);
        if (bare(row.word) != word) continue;
        ResourcePattern resource{row.type, colon == std::string::npos ? "" : text.substr(colon + 1)};
        if (row.type == ResourceType::Cluster) {
            if (resource.name.empty()) resource.name = security::kClusterResource;
            if (resource.name == security::kClusterResource) return resource;
            throw Failure{kUsage, "the cluster resource takes no name", "Write cluster without a name."};
        }
        if (resource.name.empty()) {
            throw Failure{kUsage, fmt::format("'{}' has no resource name", text),
                          fmt::format("Write {0}:NAME, {0}:PREFIX* or {0}:*.", row.word)};
        }
        if (resource.name != kStar && resource.name.ends_with(kStar) && !is_literal) {
            resource.is_prefix = true;
            resource.name.pop_back();
        }
        // Its resources are named after principals.
        if (row.type == ResourceType::User && resource.name != kStar)
            resource.name = principal_of(resource.name);
        return resource;
    }
    const std::string types = joined(known, ", ");
    throw Failure{kUsage, fmt::format("'{}' is not a valid resource", text),
                  colon == std::string::npos
                      ? "Write cluster or TYPE:NAME, such as topic:orders."
                      : did_you_mean(text.substr(0, colon), known,
                                     fmt::format("Write TYPE:NAME with one of these types: {}.", types))};
}

std::string resource_text(const ResourcePattern& resource) {
    const TypeRow& row = row_of(resource.type);
    if (resource.type == ResourceType::Cluster) return row.word;
    std::string name = resource.type == ResourceType::User ? user_text(resource.name)
                                                           : printable(resource.name);
    if (resource.is_prefix) return fmt::format("{}:{}*", row.word, name);
    const bool misleads = name != kStar && name.ends_with(kStar);
    return fmt::format("{}:{}{}", row.word, name, misleads ? " (--literal)" : "");
}

std::string operation_text(Operation operation) {
    std::string text = lower_case(security::operation_name(operation));
    std::ranges::replace(text, '_', '-');
    return text;
}

Operation parse_operation(const std::string& text, ResourceType type) {
    if (is_set(text)) {
        throw Failure{kUsage, fmt::format("{} is a set of operations", text),
                      "Specify one operation, such as read, write or describe."};
    }
    check_words({text});
    const auto meant = operations_meant(text, type);
    if (!meant.empty()) return meant.front();
    const TypeRow& row = row_of(type);
    throw Failure{kUsage, fmt::format("resource type {} does not support the operation '{}'", row.word, text),
                  fmt::format("Use one of: {}.", joined(row.operations, ", ", operation_text))};
}

std::vector<std::string> operation_words() {
    std::vector<std::string> words = {kProducer, kConsumer, kIdempotentProducer};
    for (int8_t code = 2; code <= static_cast<int8_t>(Operation::TwoPhaseCommit); ++code)
        words.push_back(operation_text(static_cast<Operation>(code)));
    return words;
}

std::vector<Acl> make_acls(const AclWords& words) {
    if (user_name(words.user).empty())
        throw Failure{kUsage, "the user name is empty", "Specify a user, or * for all users."};
    check_words(words.operations);
    const std::vector<ResourcePattern> resources = parse_resources(words);
    const std::vector<std::string> hosts =
        words.hosts.empty() ? std::vector<std::string>{kStar} : words.hosts;
    std::for_each(hosts.begin(), hosts.end(), check_host);
    for (const std::string& word : words.operations) {
        if (!is_set(word)) continue;
        if (words.deny) {
            throw Failure{kUsage, fmt::format("{} cannot be used with --deny", word),
                          "Specify the operation to deny, such as read or write."};
        }
        check_set(word, resources);
    }
    std::vector<Acl> acls;
    for (const ResourcePattern& resource : resources) {
        std::vector<Operation> operations;
        for (const std::string& word : words.operations) {
            // Of a set, each resource takes its part.
            for (const Operation one : is_set(word) ? operations_meant(word, resource.type)
                                                    : std::vector{parse_operation(word, resource.type)})
                operations.push_back(one);
        }
        if (operations.empty()) {
            throw Failure{kUsage,
                          fmt::format("{} does not apply to {}", words.operations.front(),
                                      resource_text(resource)),
                          "Remove the resource, or list the operations explicitly."};
        }
        for (const std::string& host : hosts) {
            for (const Operation operation : operations)
                acls.push_back({resource.type, resource.name, resource.is_prefix,
                                principal_of(words.user), host, operation, !words.deny});
        }
    }
    std::sort(acls.begin(), acls.end(),
              [](const Acl& a, const Acl& b) { return key_of(a) < key_of(b); });
    acls.erase(std::unique(acls.begin(), acls.end(), same_acl), acls.end());
    return acls;
}

AclSearch::AclSearch(const AclWords& words, bool is_exact)
    : words_(words),
      is_exact_(is_exact),
      principal_(words.user.empty() ? "" : principal_of(words.user)),
      resources_(parse_resources(words)) {
    check_words(words.operations);
    std::for_each(words.hosts.begin(), words.hosts.end(), check_host);
    if (is_exact) return;
    // Here a star asks for anything, and what it is of follows from the rest.
    if (words.user == kStar) principal_.clear();
    for (ResourcePattern& resource : resources_) {
        if (resource.name == kStar) resource = {resource.type, "", true};
    }
}

bool AclSearch::finds(const Acl& acl) const {
    if (words_.allow != words_.deny && acl.allows != words_.allow) return false;
    if (!is_exact_) return decides(acl);
    const auto& hosts = words_.hosts;
    return (principal_.empty() || acl.principal == principal_) && finds_operation(acl) &&
           finds_resource(acl) &&
           (hosts.empty() || std::find(hosts.begin(), hosts.end(), acl.host) != hosts.end());
}

bool AclSearch::finds_operation(const Acl& acl) const {
    if (words_.operations.empty()) return true;
    return std::any_of(words_.operations.begin(), words_.operations.end(), [&](const auto& word) {
        const auto meant = operations_meant(word, acl.type);
        return std::find(meant.begin(), meant.end(), acl.operation) != meant.end();
    });
}

bool AclSearch::finds_resource(const Acl& acl) const {
    if (resources_.empty()) return true;
    return std::any_of(resources_.begin(), resources_.end(), [&](const ResourcePattern& one) {
        return one.type == acl.type && one.name == acl.name && one.is_prefix == acl.is_prefix;
    });
}

/// Puts the question to an authorizer that has this rule alone. What was not asked for is filled in
/// from the rule, which then fits itself.
bool AclSearch::decides(const Acl& acl) const {
    Acl rule = acl;
    if (words_.hosts.empty()) rule.host = kStar;
    const std::string_view principal = principal_.empty() ? rule.principal : principal_;
    std::vector<Operation> operations = {acl.operation};
    if (!words_.operations.empty()) operations.clear();
    for (const std::string& word : words_.operations) {
        const auto meant = operations_meant(word, acl.type);
        operations.insert(operations.end(), meant.begin(), meant.end());
    }
    std::vector<std::string> names;
    for (const ResourcePattern& one : resources_) {
        if (one.type != acl.type) continue;
        names.push_back(one.is_prefix && acl.name.starts_with(one.name) ? acl.name : one.name);
    }
    if (resources_.empty()) names.push_back(acl.name);
    std::vector<std::optional<security::HostAddress>> hosts;
    for (const std::string& host : words_.hosts) {
        const auto range = security::parse_host_range(host);
        hosts.push_back(range ? range->address : security::parse_host_address(host));
    }
    if (hosts.empty()) hosts.emplace_back();
    const security::Authorizer alone({}, {rule});
    for (const auto& host : hosts) {
        for (const std::string& name : names) {
            for (const Operation operation : operations) {
                const auto verdict = alone.decide({principal, host}, operation, acl.type, name);
                if (verdict.rule == security::Verdict::Rule::Acl) return true;
            }
        }
    }
    return false;
}

std::vector<AclGroup> group_acls(std::vector<Acl> acls) {
    std::sort(acls.begin(), acls.end(),
              [](const Acl& a, const Acl& b) { return key_of(a) < key_of(b); });
    std::vector<AclGroup> groups;
    for (Acl& acl : acls) {
        Acl like_last = groups.empty() ? Acl{} : groups.back().acl;
        like_last.operation = acl.operation;
        if (groups.empty() || !same_acl(like_last, acl)) groups.push_back({acl, {}});
        groups.back().operations.push_back(acl.operation);
    }
    return groups;
}

std::string sentence_of(const AclGroup& group) {
    const Acl& acl = group.acl;
    const std::string who = user_text(acl.principal);
    return fmt::format("{} {} {} {}{}", who == kStar ? "User:*" : who,
                       acl.allows ? "may" : "may not", joined(group.operations, ", ", operation_text),
                       resource_text({acl.type, acl.name, acl.is_prefix}),
                       acl.host == kStar ? "" : " from " + printable(acl.host));
}

std::string sentence_of(const Acl& acl) { return sentence_of(AclGroup{acl, {acl.operation}}); }

bool same_acl(const Acl& a, const Acl& b) { return key_of(a) == key_of(b); }

Table table_of(const std::vector<AclGroup>& groups) {
    Table table({"USER", "PERMISSION", "OPERATIONS", "RESOURCE", "HOST"});
    for (const AclGroup& group : groups) {
        const Acl& acl = group.acl;
        table.add({user_text(acl.principal), acl.allows ? "allow" : "deny",
                   joined(group.operations, ", ", operation_text), resource_text({acl.type, acl.name, acl.is_prefix}),
                   printable(acl.host)});
    }
    return table;
}

const std::vector<Operation>& supported_operations(ResourceType type) {
    return row_of(type).operations;
}

Json json_of(const Acl& acl) {
    return {{"principal", acl.principal},
            {"permission", acl.allows ? "ALLOW" : "DENY"},
            {"operation", security::operation_name(acl.operation)},
            {"resourceType", kafkas_word(row_of(acl.type).word)},
            {"resourceName", acl.name},
            {"patternType", acl.is_prefix ? "PREFIXED" : "LITERAL"},
            {"host", acl.host}};
}

}  // namespace millrace::cli
