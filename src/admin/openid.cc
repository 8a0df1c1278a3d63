// src/admin/openid.cc: reads the provider's documents, and writes the requests to it.
#include "admin/openid.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <vector>

#include "millrace/base/encoding.h"
#include "millrace/base/json_limits.h"
#include "millrace/base/sha2.h"
#include "millrace/base/text.h"

namespace millrace::admin {
namespace {

constexpr size_t kReturnPathBytesMax = 1024;
constexpr size_t kIssuedTokenBytesMax = size_t{32} << 10;

bool is_one_word(std::string_view text) {
    return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

nlohmann::json provider_json(std::string_view document) {
    if (!exceeded_json_limit(document).empty()) return nlohmann::json::object();
    auto json = nlohmann::json::parse(document.begin(), document.end(), nullptr, false);
    return json.is_object() ? json : nlohmann::json::object();
}

/// Empty unless it is one word of ASCII.
std::string word_in(const nlohmann::json& object, const std::string& name) {
    const auto found = object.find(name);
    const std::string* text =
        found == object.end() ? nullptr : found->get_ptr<const std::string*>();
    return text != nullptr && is_one_word(*text) ? *text : "";
}

std::string derived(std::string_view secret, std::string_view purpose, std::string_view text) {
    const std::vector<uint8_t> mac =
        hmac_sha2(ShaKind::Sha256, ByteView(secret), ByteView(fmt::format("{} {}", purpose, text)));
    return encode_url_base64({mac.data(), mac.size()});
}

security::TokenRequest token_request(const OpenIdClient& client, const OpenIdProvider& provider,
                                     std::string form) {
    security::TokenRequest request{
        {"Accept: application/json", "Content-Type: application/x-www-form-urlencoded"},
        std::move(form)};
    if (!client.secret.empty() && provider.takes_basic) {
        const std::string pair = percent_encoded(client.id) + ":" + percent_encoded(client.secret);
        request.headers.push_back("Authorization: Basic " + encode_base64(ByteView(pair)));
        return request;
    }
    request.body += "&client_id=" + percent_encoded(client.id);
    if (!client.secret.empty()) request.body += "&client_secret=" + percent_encoded(client.secret);
    return request;
}

}  // namespace

std::string OpenIdClient::discovery_url() const {
    return fmt::format("{}/.well-known/openid-configuration", trimmed_end(issuer, "/"));
}

Result<OpenIdProvider> parse_discovery(const OpenIdClient& client, std::string_view document) {
    const nlohmann::json json = provider_json(document);
    OpenIdProvider provider{word_in(json, "issuer"), word_in(json, "authorization_endpoint"),
                            word_in(json, "token_endpoint")};
    if (trimmed_end(provider.issuer, "/") != trimmed_end(client.issuer, "/")) {
        return Status(Errc::InvalidInput, provider.issuer.empty()
                                              ? "the document names no issuer"
                                              : "the document is that of the issuer " +
                                                    provider.issuer.substr(0, kReturnPathBytesMax));
    }
    for (const std::string& url : {provider.authorization_url, provider.token_url}) {
        if (url.starts_with("https://")) continue;
        if (url.starts_with("http://") && client.issuer.starts_with("http://")) continue;
        return Status(Errc::InvalidInput,
                      "the document lacks an https authorization_endpoint or token_endpoint");
    }
    const auto methods = json.find("token_endpoint_auth_methods_supported");
    if (methods != json.end() && methods->is_array()) {
        provider.takes_basic = std::ranges::any_of(
            *methods, [](const nlohmann::json& method) { return method == "client_secret_basic"; });
    }
    return provider;
}

std::string SignOnAttempt::cookie(std::string_view secret) const {
    const std::string text =
        encode_url_base64(ByteView(fmt::format("{} {} {} {}", id, expires.nanos, origin, next)));
    return text + "." + derived(secret, "cookie", text);
}

std::string SignOnAttempt::state(std::string_view secret) const {
    return derived(secret, "state", id);
}

std::string SignOnAttempt::verifier(std::string_view secret) const {
    return derived(secret, "verifier", id);
}

std::optional<SignOnAttempt> attempt_in_cookie(std::string_view cookie, std::string_view secret,
                                               Instant now) {
    const std::string_view encoded = take_until(cookie, '.');
    const auto bytes = decode_url_base64(encoded);
    if (!bytes ||
        !equal_in_constant_time(ByteView(cookie), ByteView(derived(secret, "cookie", encoded)))) {
        return std::nullopt;
    }
    const std::string text(bytes->begin(), bytes->end());
    const std::vector<std::string_view> parts = split_all(text, ' ');
    if (parts.size() != 4) return std::nullopt;
    SignOnAttempt attempt{std::string(parts[0]), {}, std::string(parts[2]), std::string(parts[3])};
    std::from_chars(parts[1].data(), parts[1].data() + parts[1].size(), attempt.expires.nanos);
    if (now >= attempt.expires) return std::nullopt;
    return attempt;
}

bool is_local_path(std::string_view path) {
    return is_one_word(path) && path.size() <= kReturnPathBytesMax && path.starts_with('/') &&
           !path.starts_with("//") && path.find('\\') == std::string_view::npos;
}

std::string authorization_url(const OpenIdClient& client, const OpenIdProvider& provider,
                              const SignOnAttempt& attempt, const std::string& redirect_uri,
                              std::string_view secret) {
    const std::vector<uint8_t> challenge =
        sha2(ShaKind::Sha256, ByteView(attempt.verifier(secret)));
    return fmt::format(
        "{}{}response_type=code&client_id={}&redirect_uri={}&scope={}&state={}&code_challenge={}"
        "&code_challenge_method=S256{}{}",
        provider.authorization_url,
        provider.authorization_url.find('?') == std::string::npos ? '?' : '&',
        percent_encoded(client.id), percent_encoded(redirect_uri), percent_encoded(client.scope),
        attempt.state(secret), encode_url_base64({challenge.data(), challenge.size()}),
        client.parameters.empty() ? "" : "&", percent_encoded(client.parameters, "-._~%&=:/+"));
}

security::TokenRequest code_request(const OpenIdClient& client, const OpenIdProvider& provider,
                                    const std::string& code, const std::string& redirect_uri,
                                    const std::string& verifier) {
    return token_request(
        client, provider,
        fmt::format("grant_type=authorization_code&code={}&redirect_uri={}&code_verifier={}",
                    percent_encoded(code), percent_encoded(redirect_uri), verifier));
}

security::TokenRequest refresh_request(const OpenIdClient& client, const OpenIdProvider& provider,
                                       const std::string& refresh_token) {
    return token_request(
        client, provider,
        "grant_type=refresh_token&refresh_token=" + percent_encoded(refresh_token));
}

Result<IssuedTokens> parse_issued_tokens(const OpenIdClient& client, std::string_view document) {
    const nlohmann::json json = provider_json(document);
    IssuedTokens issued{word_in(json, client.token_field), word_in(json, "refresh_token")};
    if (issued.token.empty()) {
        return Status(Errc::Permission, "the provider's response has no " + client.token_field);
    }
    if (std::max(issued.token.size(), issued.refresh_token.size()) > kIssuedTokenBytesMax) {
        return Status(Errc::Permission, fmt::format("the provider's token has more than {} bytes",
                                                    kIssuedTokenBytesMax));
    }
    return issued;
}

}  // namespace millrace::admin
