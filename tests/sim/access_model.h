// tests/sim/access_model.h: what ACLs say, in the fewest words: the rules that the product must keep.
#pragma once

#include <set>
#include <string>

#include "millrace/metadata/image.h"
#include "millrace/security/authorizer.h"

namespace millrace::sim {

using Acls = std::set<metadata::AclImage>;

/// Whether the user may do that with a topic. `host`: the client's address.
/// Written apart from security::Authorizer, against Kafka's documentation.
inline bool may(const Acls& acls, const std::string& principal, const std::string& host,
                security::Operation operation, const std::string& topic) {
    constexpr int8_t kPrefixed = 4;
    constexpr int8_t kDeny = 2;
    using security::Operation;
    bool allowed = false;
    for (const metadata::AclImage& acl : acls) {
        const bool names_it = acl.pattern_type == kPrefixed ? topic.starts_with(acl.resource_name)
                                                            : acl.resource_name == topic || acl.resource_name == "*";
        const bool names_him = (acl.principal == principal || acl.principal == "User:*") &&
                               (acl.host == host || acl.host == "*");
        if (!names_it || !names_him) continue;
        const auto said = static_cast<Operation>(acl.operation);
        const bool fits = said == operation || said == Operation::All;
        if (acl.permission == kDeny) {
            if (fits) return false;
            continue;
        }
        const bool implied = operation == Operation::Describe &&
                             (said == Operation::Read || said == Operation::Write ||
                              said == Operation::Delete || said == Operation::Alter);
        allowed |= fits || implied;
    }
    return allowed;
}

}  // namespace millrace::sim
