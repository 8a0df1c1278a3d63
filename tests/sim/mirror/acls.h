// tests/sim/mirror/acls.h: the ACL bindings of a mirror run.
//
// Nodes and the run's own clients are super users. Only the mirror depends on its bindings.
#pragma once

#include <string>
#include <vector>

#include "millrace/base/internal_topics.h"
#include "millrace/security/authorizer.h"
#include "sim/mirror/side.h"
#include "sim/peer_links.h"

namespace millrace::sim::mirror {

enum class AclOn : int8_t { Topic = 2, Group = 3, Cluster = 4, TransactionalId = 5 };
inline constexpr int8_t kLiteral = 3;
inline constexpr int8_t kPrefixed = 4;
inline constexpr int8_t kDeny = 2;
inline constexpr int8_t kAllow = 3;

inline metadata::AclImage binding(const std::string& user, security::Operation operation,
                                  AclOn type, const std::string& name, int8_t permission = kAllow,
                                  int8_t pattern = kLiteral) {
    return {static_cast<int8_t>(type),      name,      pattern, "User:" + user, "*",
            static_cast<int8_t>(operation), permission};
}

inline bool is_denial(const metadata::AclImage& acl) { return acl.permission == kDeny; }

/// Those of the manual. The last two each let the mirror list all groups.
inline std::vector<metadata::AclImage> mirror_grants() {
    using enum security::Operation;
    return {binding(kMirrorUser, Read, AclOn::Topic, kPlain),
            binding(kMirrorUser, Read, AclOn::Topic, kCompacted),
            binding(kMirrorUser, DescribeConfigs, AclOn::Topic, kPlain),
            binding(kMirrorUser, DescribeConfigs, AclOn::Topic, kCompacted),
            binding(kMirrorUser, Describe, AclOn::Topic, std::string(internal_topics::kOffsets)),
            binding(kMirrorUser, Describe, AclOn::Group, "*"),
            binding(kMirrorUser, Describe, AclOn::Cluster, "kafka-cluster")};
}

/// The first cluster has it from the start, and it is never removed.
inline metadata::AclImage lasting_denial() {
    return binding("eve", security::Operation::Read, AclOn::Topic, kPlain, kDeny);
}

/// They come and go. The first cluster begins with all of them.
inline std::vector<metadata::AclImage> user_acls() {
    using enum security::Operation;
    return {binding("ann", Read, AclOn::Topic, kPlain),
            binding("ann", Read, AclOn::Group, kGroup),
            binding("bob", Write, AclOn::Topic, "comp", kAllow, kPrefixed),
            binding("bob", Write, AclOn::TransactionalId, "writer"),
            binding("eve", Read, AclOn::Topic, "*"),
            binding("eve", Read, AclOn::Topic, kCompacted, kDeny)};
}

}  // namespace millrace::sim::mirror
