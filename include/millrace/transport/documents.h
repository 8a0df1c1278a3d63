// include/millrace/transport/documents.h: small documents of other servers, by https.
// By http only where the config says so (security::check_issuer_url).
//
// For the keys of token issuers, and for tokens. libcurl does it and is loaded with the first document: who
// needs none needs no such package. No redirects, no proxies, no other protocol; the server's certificate
// must be good for its name.
#pragma once

#include <string>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/security/bearer_tokens.h"

namespace millrace::transport {

inline constexpr Duration kDocumentConnectMax = seconds(5);
inline constexpr Duration kDocumentTimeMax = seconds(10);
struct DocumentTimes {
    Duration connect = kDocumentConnectMax;
    Duration all = kDocumentTimeMax;  // from the start to the last byte
};

/// Both block; from any thread. The Status never quotes the document.
Result<std::string> fetch_document(const std::string& url, const security::IssuerTrust& trust);
Result<std::string> post_token_request(const std::string& url, const security::IssuerTrust& trust,
                                       const security::TokenRequest& request, DocumentTimes times);

}  // namespace millrace::transport
