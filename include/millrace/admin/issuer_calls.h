// include/millrace/admin/issuer_calls.h: how a node reaches an OpenID Connect provider.
#pragma once

#include <string>

#include "millrace/base/result.h"
#include "millrace/security/bearer_tokens.h"

namespace millrace::admin {

/// Both block for a few seconds at most, and are called on a background thread. They return the
/// body of a successful response. Errc::Permission is the provider's refusal.
struct IssuerCalls {
    Result<std::string> (*get)(const std::string& url,
                               const security::IssuerTrust& trust) = nullptr;
    Result<std::string> (*post)(const std::string& url, const security::IssuerTrust& trust,
                                const security::TokenRequest& request) = nullptr;
};

}  // namespace millrace::admin
