// include/millrace/security/bearer_source.h: where a client of ours takes its bearer tokens from.
//
// From a file, from an issuer's endpoint, or made by itself without a signature: by the keys and JAAS options
// of Kafka's clients, which its brokers use as well when they log in. Sources: OAuthBearerLoginCallbackHandler,
// DefaultJwtRetriever, ConfigOrJaas, AssertionSupplierFactory (KIP-255, 768, 1139, 1258).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/security/issuer_trust.h"
#include "millrace/security/jaas.h"
#include "millrace/security/tls_settings.h"

namespace millrace::security {

/// What a client shows an issuer in place of a secret: a token that it signed itself (RFC 7523).
struct TokenAssertion {
    std::string file;      // holds one that is ready; empty: it is made by the rest
    std::string key_file;  // PEM
    std::optional<std::string> key_password;
    std::string algorithm;                      // "RS256" or "ES256"
    std::map<std::string, std::string> claims;  // aud, iss, sub
    std::string template_file;                  // JSON with more of "header" and "payload"; empty: none
    int64_t lifetime_seconds = 0;
    int64_t backdated_seconds = 0;  // by which `nbf` lies in the past
    bool has_id = false;            // `jti`
    friend bool operator==(const TokenAssertion&, const TokenAssertion&) = default;
};

/// When a client fetches its next token: sasl.login.refresh.* and sasl.login.retry.backoff*
/// (ExpiringCredentialRefreshConfig, KIP-255, 768).
struct TokenSchedule {
    double window_factor = 0.8;   // share of a token's life
    double window_jitter = 0.05;  // at most so much more, by chance
    Duration period_min = seconds(60);
    Duration buffer = seconds(300);  // before the end; for tokens that live longer than both together
    Duration retry_first = milliseconds(100);  // after a failure; then twice as long each time
    Duration retry_most = seconds(10);
    friend bool operator==(const TokenSchedule&, const TokenSchedule&) = default;
};

struct BearerSource {
    enum class Kind : uint8_t { Unsigned, File, Endpoint };
    Kind kind = Kind::Unsigned;
    std::string file;              // File
    std::string url;               // Endpoint: "https://...", or what check_issuer_url() lets pass
    IssuerTrust trust;             // Endpoint
    // Endpoint: how long to wait for a connection, and then for the answer; zero: as long as for any document.
    Duration connect_time_max;
    Duration read_time_max;
    std::string client_id;
    std::string client_secret;
    std::string scope;
    bool is_encoded = false;  // sasl.oauthbearer.header.urlencode
    std::optional<TokenAssertion> assertion;
    bool trades_assertion = false;  // for the token itself, not for the right to ask for one
    std::map<std::string, std::string, std::less<>> options;  // Unsigned: of the JAAS entry, which make the claims
    std::string extensions;                                   // "key=value\x01...", for the broker
    std::string subject_claim = "sub";
    TokenSchedule schedule{};
    friend bool operator==(const BearerSource&, const BearerSource&) = default;

    /// As whom it logs in, where that is known before there is a token; else empty.
    std::string user() const;
};

/// InvalidInput names the key or option that is missing, wrong, or not served here.
Result<BearerSource> read_bearer_source(const JaasEntry& entry, const KeyText& text_of);

/// What the ssl.truststore.* options of a JAAS entry say.
Result<IssuerTrust> authorities_of(const JaasEntry& entry);
/// A key here, a property of the JVM at Kafka: addresses that count although they are not safe.
inline constexpr std::string_view kAllowedUrlsKey = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
/// Keys and tokens come by https; by http only from an address that `allowed` lists, as it is. InvalidInput
/// names `key`.
Status check_issuer_url(std::string_view key, std::string_view url, std::string_view allowed);
/// Of "-Dname=value ..." (KAFKA_OPTS): the value of kAllowedUrlsKey, or nothing.
std::optional<std::string> allowed_urls_of(std::string_view jvm_options);
/// "http://..." to another host: whoever is on the way reads the bytes, and may change them.
bool is_open_to_others(std::string_view url);
/// The path of "file:/a", "file:///a" or "file://localhost/a"; empty when it names none.
std::string path_of_url(std::string_view url);

}  // namespace millrace::security
