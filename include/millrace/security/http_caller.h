// include/millrace/security/http_caller.h: how a command of the HTTP API names its caller.
//
// Any client can send such a claim. A node recognizes the claims that it has made itself.
#pragma once

#include <string>
#include <string_view>

namespace millrace::security {

/// Once, before any thread starts. Without a secret, no claim is this node's.
void set_http_caller_secret(std::string secret);

/// "ADDRESS PROOF"
std::string http_caller_claim(std::string_view address);
bool is_own_http_caller_claim(std::string_view claim);

}  // namespace millrace::security
