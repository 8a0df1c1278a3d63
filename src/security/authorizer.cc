// src/security/authorizer.cc: the decision about one question, and the index that makes it quick.
#include "millrace/security/authorizer.h"

#include <algorithm>
#include <utility>

#include "millrace/base/text.h"

namespace millrace::security {
namespace {

constexpr std::string_view kEverybody = "User:*";
constexpr std::string_view kEverything = "*";
/// A name that no resource has, under which Kafka asks whether any may be used.
constexpr std::string_view kNobodysName = "hardcode";

/// What an ALLOW implies besides its own operation. A DENY takes away nothing else.
bool grants(const Acl& acl, Operation wanted) {
    if (acl.operation == wanted || acl.operation == Operation::All) return true;
    if (!acl.allows) return false;
    if (wanted == Operation::DescribeConfigs) return acl.operation == Operation::AlterConfigs;
    return wanted == Operation::Describe &&
           (acl.operation == Operation::Read || acl.operation == Operation::Write ||
            acl.operation == Operation::Delete || acl.operation == Operation::Alter);
}

}  // namespace

const char* resource_type_name(ResourceType type) {
    switch (type) {
        case ResourceType::Topic: return "Topic";
        case ResourceType::Group: return "Group";
        case ResourceType::Cluster: return "Cluster";
        case ResourceType::TransactionalId: return "TransactionalId";
        case ResourceType::DelegationToken: return "DelegationToken";
        case ResourceType::User: return "User";
    }
    return "Unknown";
}

const char* operation_name(Operation operation) {
    switch (operation) {
        case Operation::All: return "ALL";
        case Operation::Read: return "READ";
        case Operation::Write: return "WRITE";
        case Operation::Create: return "CREATE";
        case Operation::Delete: return "DELETE";
        case Operation::Alter: return "ALTER";
        case Operation::Describe: return "DESCRIBE";
        case Operation::ClusterAction: return "CLUSTER_ACTION";
        case Operation::DescribeConfigs: return "DESCRIBE_CONFIGS";
        case Operation::AlterConfigs: return "ALTER_CONFIGS";
        case Operation::IdempotentWrite: return "IDEMPOTENT_WRITE";
        case Operation::CreateTokens: return "CREATE_TOKENS";
        case Operation::DescribeTokens: return "DESCRIBE_TOKENS";
        case Operation::TwoPhaseCommit: return "TWO_PHASE_COMMIT";
    }
    return "UNKNOWN";
}

Authorizer::Authorizer(Options options, std::vector<Acl> acls)
    : options_(std::move(options)), acls_(std::move(acls)) {
    hosts_.reserve(acls_.size());
    for (uint32_t i = 0; i < acls_.size(); ++i) {
        const Acl& acl = acls_[i];
        Hosts hosts;
        hosts.all = acl.host == kEverything;
        hosts.range = parse_host_range(acl.host);
        if (const auto address = parse_host_address(acl.host); !hosts.range && address) {
            hosts.range = HostRange{*address, address->is_ipv6 ? 128 : 32};
        }
        hosts_.push_back(hosts);
        Patterns& patterns = by_type_[acl.type];
        patterns.all.push_back(i);
        (acl.is_prefix ? patterns.prefixed : patterns.literal)[acl.name].push_back(i);
        if (acl.is_prefix) patterns.prefix_sizes.insert(acl.name.size());
    }
}

bool Authorizer::concerns(uint32_t index, const Asker& who) const {
    const Acl& acl = acls_[index];
    if (acl.principal != who.principal && acl.principal != kEverybody) return false;
    const Hosts& hosts = hosts_[index];
    return hosts.all || (hosts.range && who.host && hosts.range->contains(*who.host));
}

const Authorizer::Patterns* Authorizer::patterns_of(ResourceType type) const {
    const auto found = by_type_.find(type);
    return found == by_type_.end() ? nullptr : &found->second;
}

Verdict Authorizer::decide(const Asker& who, Operation operation, ResourceType type,
                           std::string_view name) const {
    if (options_.super_users.contains(who.principal)) {
        return {true, Verdict::Rule::SuperUser, nullptr};
    }
    bool any_acl = false;
    const Acl* allows = nullptr;
    const Acl* denies = nullptr;
    const auto look = [&](const ByName& by_name, std::string_view pattern) {
        const auto found = by_name.find(pattern);
        if (found == by_name.end()) return;
        any_acl = true;
        for (const uint32_t index : found->second) {
            const Acl& acl = acls_[index];
            if (!grants(acl, operation) || !concerns(index, who)) continue;
            const Acl*& first = acl.allows ? allows : denies;
            if (first == nullptr) first = &acl;
        }
    };
    if (const Patterns* patterns = patterns_of(type)) {
        look(patterns->literal, name);
        if (name != kEverything) look(patterns->literal, kEverything);
        for (const size_t size : patterns->prefix_sizes) {
            if (size > name.size()) break;
            look(patterns->prefixed, name.substr(0, size));
        }
    }
    if (!any_acl) return {options_.allow_if_no_acl, Verdict::Rule::Default, nullptr};
    if (denies != nullptr) return {false, Verdict::Rule::Acl, denies};
    if (allows != nullptr) return {true, Verdict::Rule::Acl, allows};
    return {false, Verdict::Rule::Default, nullptr};
}

bool Authorizer::allows_any(const Asker& who, Operation operation, ResourceType type) const {
    if (decide(who, operation, type, kNobodysName).allowed) return true;
    const Patterns* patterns = patterns_of(type);
    if (patterns == nullptr) return false;
    std::vector<const Acl*> allowed;
    std::set<std::string_view> denied_names;
    std::set<std::string_view> denied_prefixes;
    for (const uint32_t index : patterns->all) {
        const Acl& acl = acls_[index];
        if ((acl.operation != operation && acl.operation != Operation::All) ||
            !concerns(index, who)) {
            continue;
        }
        const bool everything = !acl.is_prefix && acl.name == kEverything;
        if (acl.allows) {
            allowed.push_back(&acl);
        } else if (everything) {
            return false;
        } else {
            (acl.is_prefix ? denied_prefixes : denied_names).insert(acl.name);
        }
    }
    const auto covered = [&](std::string_view name) {
        for (size_t size = 1; size <= name.size(); ++size) {
            if (denied_prefixes.contains(name.substr(0, size))) return true;
        }
        return false;
    };
    return std::any_of(allowed.begin(), allowed.end(), [&](const Acl* acl) {
        if (!acl->is_prefix && acl->name == kEverything) return true;
        if (!acl->is_prefix && denied_names.contains(acl->name)) return false;
        return !covered(acl->name);
    });
}

Result<std::set<std::string, std::less<>>> parse_super_users(std::string_view text) {
    std::set<std::string, std::less<>> users;
    while (!text.empty()) {
        const size_t end = std::min(text.find(';'), text.size());
        const std::string_view user = trimmed(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
        if (user.empty()) continue;
        const size_t colon = user.find(':');
        if (colon == std::string_view::npos || colon == 0 || colon + 1 == user.size()) {
            return {Errc::InvalidInput, "'super.users' must name users such as User:alice, separated by "
                                        "semicolons, not '" + std::string(user) + "'"};
        }
        users.emplace(user);
    }
    return users;
}

}  // namespace millrace::security
