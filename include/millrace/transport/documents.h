// include/millrace/transport/documents.h: small documents of other servers, by https.
// By http only where the config says so (security::check_issuer_url).
//
// For token issuers and schema registries, through transport/http_client.h. The server's certificate
// must be good for its name. A request that a proxy does not pass on is sent again without the proxy.
#pragma once

#include <string>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/security/bearer_tokens.h"
#include "millrace/security/tls_settings.h"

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

inline constexpr size_t kRestResponseBytesMax = size_t{8} << 20;
struct RestRequest {
    std::string method;
    std::string url;             // http or https
    std::string user_info{};     // "user:password" for HTTP Basic, or empty
    std::string content_type{};  // of the body, if there is one
    std::string body{};
    std::string bearer_token{};
    security::TlsSettings tls{};  // only its stores count; they are read for each request
};
struct RestResponse {
    int status = 0;
    std::string body;
};
/// Blocks. An error means that there was no response.
Result<RestResponse> call_rest_api(const RestRequest& request, DocumentTimes times);
/// Whether the stores of RestRequest::tls can be read.
Status check_rest_stores(const security::TlsSettings& tls);

}  // namespace millrace::transport
