// src/admin/host_acls.h: ACLs that name a host, applied to a client of the API. Pure.
//
// Brokers see a command of the API connect from this node, and the Kafka protocol has no way to
// name another address. So the API serves a client only if the ACLs give its user nothing at this
// node's addresses that they withhold at the client's address.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/config/config.h"
#include "millrace/metadata/image.h"
#include "millrace/security/authorizer.h"

namespace millrace::admin {

security::Acl acl_of_image(const metadata::AclImage& acl);
security::Authorizer::Options authorizer_options(const config::BrokerConfig& config);

/// The authorizer of the latest image, made once for each version of the ACLs.
class ImageAuthorizer {
  public:
    /// Null without an authorizer.
    std::shared_ptr<const security::Authorizer> of(const config::BrokerConfig& config,
                                                   const metadata::Image& image);
    /// Whether an ACL for the principal names a host, in the image of the last of().
    bool names_hosts(const std::string& principal) const {
        return with_hosts_.contains(principal) || with_hosts_.contains("User:*");
    }

  private:
    std::shared_ptr<const security::Authorizer> authorizer_;
    decltype(metadata::Image::acls) acls_;
    std::set<std::string> with_hosts_;
};

/// CommandRunner::source_addresses(). If they are unknown, every address may be this node's.
using SourceAddresses = std::function<std::optional<std::vector<std::string>>()>;

/// A permission ("READ on a resource of type Topic") that a command of `principal` could have
/// although the principal lacks it at `client_address`; nothing if there is none.
std::optional<std::string> permission_gained(const config::BrokerConfig& config,
                                             const metadata::Image& image,
                                             std::string_view principal,
                                             std::string_view client_address,
                                             const SourceAddresses& source_addresses);

}  // namespace millrace::admin
