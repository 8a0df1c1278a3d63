// src/admin/host_acls.cc: compares a user's permissions at the client's address and at the node's.
#include "admin/host_acls.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "millrace/base/text.h"

namespace millrace::admin {
namespace {

using security::Acl;
using security::Operation;

constexpr std::string_view kAnyHost = "*";

bool names_address(const Acl& acl, std::string_view text) {
    const auto address = security::parse_host_address(text);
    if (!address) return false;
    const auto range = security::parse_host_range(acl.host);
    return range ? range->contains(*address) : security::parse_host_address(acl.host) == address;
}

/// The most that a command can be allowed. It connects to each broker from any of `addresses`, or
/// through address translation, so no DENY for a host is sure to apply.
std::vector<Acl> most_at_node(const std::vector<Acl>& acls,
                              const std::optional<std::vector<std::string>>& addresses) {
    std::vector<Acl> most;
    for (const Acl& acl : acls) {
        const auto is_named = [&acl](const std::string& one) { return names_address(acl, one); };
        const bool may_apply =
            !addresses || std::any_of(addresses->begin(), addresses->end(), is_named);
        if (acl.host != kAnyHost && !(acl.allows && may_apply)) continue;
        most.push_back(acl);
        most.back().host = kAnyHost;
    }
    return most;
}

/// One resource for each set of patterns that can match a name together. The zero byte makes a
/// name that a prefix or "*" matches, and no more specific pattern.
std::set<std::pair<security::ResourceType, std::string>> sample_resources(
    const std::vector<Acl>& acls) {
    std::set<std::pair<security::ResourceType, std::string>> resources;
    for (const Acl& acl : acls) {
        if (acl.type == security::ResourceType::Cluster) {
            resources.emplace(acl.type, security::kClusterResource);
        } else if (acl.is_prefix) {
            resources.emplace(acl.type, acl.name + '\0');
        } else {
            resources.emplace(acl.type, acl.name == "*" ? std::string(1, '\0') : acl.name);
        }
    }
    return resources;
}

}  // namespace

Acl acl_of_image(const metadata::AclImage& acl) {
    constexpr int8_t kPrefixed = 4;
    constexpr int8_t kAllow = 3;
    return {static_cast<security::ResourceType>(acl.resource_type),
            acl.resource_name,
            acl.pattern_type == kPrefixed,
            acl.principal,
            acl.host,
            static_cast<Operation>(acl.operation),
            acl.permission == kAllow};
}

security::Authorizer::Options authorizer_options(const config::BrokerConfig& config) {
    security::Authorizer::Options options;
    const auto users = security::parse_super_users(config.text("super.users"));
    if (users.ok()) options.super_users = *users;
    options.allow_if_no_acl = says_true(config.text("allow.everyone.if.no.acl.found"));
    return options;
}

std::shared_ptr<const security::Authorizer> ImageAuthorizer::of(const config::BrokerConfig& config,
                                                                const metadata::Image& image) {
    if (config.text("authorizer.class.name").empty()) return nullptr;
    if (authorizer_ != nullptr && acls_.same_version(image.acls)) return authorizer_;
    acls_ = image.acls;
    with_hosts_.clear();
    std::vector<Acl> all;
    all.reserve(acls_.size());
    for (const auto& [id, acl] : acls_) {
        all.push_back(acl_of_image(*acl));
        if (acl->host != kAnyHost) with_hosts_.insert(acl->principal);
    }
    authorizer_ =
        std::make_shared<const security::Authorizer>(authorizer_options(config), std::move(all));
    return authorizer_;
}

std::optional<std::string> permission_gained(const config::BrokerConfig& config,
                                             const metadata::Image& image,
                                             std::string_view principal,
                                             std::string_view client_address,
                                             const SourceAddresses& source_addresses) {
    if (config.text("authorizer.class.name").empty()) return std::nullopt;
    std::vector<Acl> acls;
    for (const auto& [id, acl] : image.acls) {
        if (acl->principal == principal || acl->principal == "User:*")
            acls.push_back(acl_of_image(*acl));
    }
    if (std::all_of(acls.begin(), acls.end(),
                    [](const Acl& acl) { return acl.host == kAnyHost; })) {
        return std::nullopt;
    }
    auto addresses = source_addresses();
    if (addresses) {
        for (const config::Listener& listener : config.advertised_listeners)
            addresses->push_back(listener.host);
    }
    // A resource without any ACL gets the same verdict at every address.
    security::Authorizer::Options options = authorizer_options(config);
    options.allow_if_no_acl = false;
    const security::Authorizer at_node(options, most_at_node(acls, addresses));
    const security::Authorizer at_client(options, acls);
    const security::Asker client{principal, security::parse_host_address(client_address)};
    for (const auto& [type, name] : sample_resources(acls)) {
        for (int code = static_cast<int>(Operation::Read);
             code <= static_cast<int>(Operation::TwoPhaseCommit); ++code) {
            const auto operation = static_cast<Operation>(code);
            if (at_node.decide(client, operation, type, name).allowed &&
                !at_client.decide(client, operation, type, name).allowed) {
                return fmt::format("{} on a resource of type {}",
                                   security::operation_name(operation),
                                   security::resource_type_name(type));
            }
        }
    }
    return std::nullopt;
}

}  // namespace millrace::admin
