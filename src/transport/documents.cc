// src/transport/documents.cc: requests to token issuers and schema registries.
#include "millrace/transport/documents.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "millrace/base/encoding.h"
#include "millrace/security/issuer_keys.h"
#include "transport/http_client.h"
#include "transport/key_store.h"
#include "transport/pem_text.h"

namespace millrace::transport {
namespace {

constexpr int kOk = 200;
constexpr int kCreated = 201;
/// What a proxy answers for a plain request that it cannot or may not pass on.
constexpr std::array kProxyRefusals{403, 407, 500, 502, 503, 504};

/// Empty where no trust store is named.
Result<std::string> authorities_in_pem(const security::IssuerTrust& trust) {
    if (trust.location.empty() && trust.certificates.empty()) return std::string();
    const auto named = [&](const Status& status) {
        return Status(status.errc(), "the trust store " + trust.location + ": " + status.message());
    };
    const auto bytes = trust.location.empty() ? Result<std::string>(trust.certificates) : read_store_file(trust.location);
    if (!bytes.ok()) return named(bytes.status());
    const auto store = parse_trust_store(ByteView(*bytes), trust.password);
    if (!store.ok()) return named(store.status());
    return certificates_in_pem(store->trusted);
}

/// Empty where no key store is named.
Result<std::string> client_key_in_pem(const security::TlsSettings& tls) {
    if (!tls.has_keystore()) return std::string();
    const auto bytes = tls.keystore_location.empty()
                           ? Result<std::string>(tls.keystore_certificate_chain + "\n" + tls.keystore_key)
                           : read_key_store(tls.keystore_location);
    const auto store =
        bytes.ok() ? parse_key_store(ByteView(*bytes), {tls.keystore_password, tls.key_password}) : bytes.status();
    if (store.ok() && !store->keys.empty()) return key_in_pem(store->keys.front());
    return Status(Errc::InvalidInput, "the key store " + tls.keystore_location + ": " +
                                          (store.ok() ? "it contains no private key" : store.status().message()));
}

security::IssuerTrust trust_in(const security::TlsSettings& tls) {
    return {tls.truststore_location, tls.truststore_certificates, tls.truststore_password};
}

/// Servers inside a company's network are often beyond the reach of its proxy, and not in no_proxy.
objects::HttpResponse exchange_document(objects::HttpRequest request, HttpOptions options) {
    const std::atomic<bool> cancelled = false;
    const auto began = std::chrono::steady_clock::now();
    objects::HttpResponse first = HttpClient(options, cancelled).exchange(request);
    const bool refused = !options.tls_only && std::ranges::count(kProxyRefusals, first.status) > 0;
    const bool arrived = first.status == 0 ? first.delivered : !refused;
    if (arrived || !may_use_proxy(request.url)) return first;
    const std::chrono::nanoseconds took = std::chrono::steady_clock::now() - began;
    options.total_time = options.total_time - Duration{took.count()};
    if (options.total_time.millis() <= 0) return first;
    request.direct = true;
    objects::HttpResponse second = HttpClient(std::move(options), cancelled).exchange(request);
    return second.status != 0 || second.transfer == objects::Transfer::Impossible ? std::move(second) : std::move(first);
}

Result<objects::HttpResponse> ask(objects::HttpRequest request, const security::IssuerTrust& trust,
                                  DocumentTimes times, std::string key_pem = {}) {
    // The caller has checked whether this address may be used without TLS.
    HttpOptions options{.key_pem = std::move(key_pem),
                        .tls_only = !request.url.starts_with("http://"),
                        .stall_time = times.all * 2,
                        .connect_time = times.connect,
                        .total_time = times.all};
    if (options.tls_only) {
        MILLRACE_TRY_ASSIGN(options.ca_pem, authorities_in_pem(trust));
    }
    objects::HttpResponse response = exchange_document(std::move(request), std::move(options));
    if (response.transfer == objects::Transfer::Complete) return response;
    if (response.transfer == objects::Transfer::TooLarge) {
        return Status(Errc::LimitExceeded, "the document is too large");
    }
    std::string problem = std::move(response.problem);
    if (!response.fix.empty()) problem += " (" + response.fix + ")";
    return Status(Errc::Disconnected, std::move(problem));
}

objects::HttpRequest document_request(std::string method, std::string url, std::string body = {}) {
    objects::HttpRequest request;
    request.method = std::move(method);
    request.url = std::move(url);
    request.body = std::move(body);
    request.response_bytes_max = security::kDocumentBytesMax;
    return request;
}

}  // namespace

Result<std::string> fetch_document(const std::string& url, const security::IssuerTrust& trust) {
    MILLRACE_TRY_ASSIGN(objects::HttpResponse answer, ask(document_request("GET", url), trust, {}));
    if (answer.status == kOk) return std::move(answer.body);
    return Status(Errc::NotFound, "the server returned HTTP status " + std::to_string(answer.status));
}

Result<std::string> post_token_request(const std::string& url, const security::IssuerTrust& trust,
                                       const security::TokenRequest& request, DocumentTimes times) {
    objects::HttpRequest http = document_request("POST", url, request.body);
    for (const std::string& line : request.headers) {
        const size_t colon = line.find(": ");
        http.headers[line.substr(0, colon)] = line.substr(colon + 2);
    }
    MILLRACE_TRY_ASSIGN(objects::HttpResponse answer, ask(std::move(http), trust, times));
    if (answer.status == kOk || answer.status == kCreated) return std::move(answer.body);
    const std::string why = security::problem_in_answer(answer.body);
    return Status(Errc::Permission, "the issuer returned "
                                    "HTTP status " + std::to_string(answer.status) + (why.empty() ? "" : ", " + why));
}

Result<RestResponse> call_rest_api(const RestRequest& request, DocumentTimes times) {
    objects::HttpRequest http = document_request(request.method, request.url, request.body);
    http.response_bytes_max = kRestResponseBytesMax;
    if (!request.user_info.empty()) {
        http.headers["Authorization"] = "Basic " + encode_base64(ByteView(request.user_info));
    }
    if (!request.bearer_token.empty()) http.headers["Authorization"] = "Bearer " + request.bearer_token;
    if (!request.body.empty()) http.headers["Content-Type"] = request.content_type;
    MILLRACE_TRY_ASSIGN(std::string key, client_key_in_pem(request.tls));
    MILLRACE_TRY_ASSIGN(objects::HttpResponse answer,
                        ask(std::move(http), trust_in(request.tls), times, std::move(key)));
    return RestResponse{answer.status, std::move(answer.body)};
}

Status check_rest_stores(const security::TlsSettings& tls) {
    MILLRACE_TRY(authorities_in_pem(trust_in(tls)).status());
    return client_key_in_pem(tls).status();
}

}  // namespace millrace::transport
