// tools/cli/client/visibility.h: whether the lists that a broker gives to this user are complete.
//
// Brokers leave resources without the DESCRIBE permission out of their lists and do not say so.
// These functions ask for a name that no ACL is likely to mention. For topics, a user who may list
// ACLs also asks for each name that has one. That finds DENY rules, and the topics that
// allow.everyone.if.no.acl.found leaves out.
#pragma once

#include "cli/client/client.h"

namespace millrace::cli {

inline constexpr const char* kUnlikelyName = "millrace-permission-check";

bool sees_all_topics(Client& client);
bool sees_all_transactional_ids(Client& client);

}  // namespace millrace::cli
