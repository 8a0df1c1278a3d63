// src/security/bearer_tokens.cc: tokens that nobody signed, requests for others, and their renewal.
#include "millrace/security/bearer_tokens.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <optional>

#include "millrace/base/backoff.h"
#include "millrace/base/encoding.h"
#include "millrace/base/json_limits.h"
#include "millrace/base/text.h"
#include "millrace/security/json_web_token.h"

namespace millrace::security {
namespace {

using Json = nlohmann::json;

constexpr double kMillisPerSecond = 1e3;
constexpr int64_t kUnsignedSeconds = 3600;
constexpr size_t kProblemBytesMax = 500;
constexpr std::string_view kAssertionType = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
constexpr std::string_view kAssertionGrant = "urn:ietf:params:oauth:grant-type:jwt-bearer";

Status fault(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

std::string encode_part(const Json& object) {
    // Options of a file may be no UTF-8.
    const std::string text = object.dump(-1, ' ', false, Json::error_handler_t::replace);
    return encode_url_base64(ByteView(text));
}

/// Null for a text beyond the limits.
Json parse_json(std::string_view text) {
    if (!exceeded_json_limit(text).empty()) return {};
    return Json::parse(text.begin(), text.end(), nullptr, /*allow_exceptions=*/false);
}

std::string text_in(const Json& object, std::string_view name) {
    const auto found = object.is_object() ? object.find(name) : object.end();
    const std::string* text = found == object.end() ? nullptr : found->get_ptr<const std::string*>();
    return text == nullptr ? std::string() : *text;
}

template <class Number>
std::optional<Number> number_of(std::string_view text) {
    Number value{};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    return error == std::errc() && end == text.data() + text.size() ? std::optional(value) : std::nullopt;
}

/// "|a|b": the first character parts the others.
Json list_of(std::string_view text) {
    Json list = Json::array();
    if (text.size() <= 1) return list;
    for (const std::string_view item : split_all(text.substr(1), text.front())) list.push_back(item);
    return list;
}

/// One of "unsecuredLoginStringClaim_NAME" and its like.
Status add_claim(std::string_view option, const std::string& value, Json& claims) {
    constexpr std::string_view kPrefix = "unsecuredLogin";
    constexpr std::string_view kMiddle = "Claim_";
    const size_t middle = option.find(kMiddle);
    if (!option.starts_with(kPrefix) || middle == std::string_view::npos) return {};
    const std::string_view kind = option.substr(kPrefix.size(), middle - kPrefix.size());
    const std::string name(option.substr(middle + kMiddle.size()));
    if (name == "iat" || name == "exp") return fault("the claim '" + name + "' cannot be set by an option");
    if (kind == "String") claims[name] = value;
    if (kind == "List") claims[name] = list_of(value);
    if (kind == "Number") {
        const auto number = number_of<double>(value);
        if (!number) return fault("the option '" + std::string(option) + "' must be a number");
        claims[name] = *number;
    }
    return {};
}

/// As java.net.URLEncoder: application/x-www-form-urlencoded.
std::string encode_form(std::string_view text) {
    std::string out = percent_encoded(text, ".-*_ ");
    std::ranges::replace(out, ' ', '+');
    return out;
}

}  // namespace

Result<std::string> make_unsigned_token(const BearerSource& source, WallMs now) {
    constexpr const char* kLifetime = "unsecuredLoginLifetimeSeconds";
    const auto lifetime = source.options.find(kLifetime);
    const auto seconds = lifetime == source.options.end() ? kUnsignedSeconds : number_of<int64_t>(lifetime->second);
    if (!seconds) return fault("the option '" + std::string(kLifetime) + "' must be a number of seconds");
    const double issued = static_cast<double>(now.value) / kMillisPerSecond;
    Json claims{{"iat", issued}, {"exp", issued + static_cast<double>(*seconds)}};
    for (const auto& [option, value] : source.options) MILLRACE_TRY(add_claim(option, value, claims));
    return encode_part({{"alg", "none"}}) + "." + encode_part(claims) + ".";
}

Result<std::string> make_assertion(const TokenAssertion& assertion, std::string_view more, std::string_view id,
                                   WallMs now) {
    Json header = Json::object();
    Json claims = Json::object();
    for (const auto& [name, value] : assertion.claims) claims[name] = value;
    if (!more.empty()) {
        if (const std::string limit = exceeded_json_limit(more); !limit.empty()) return fault("it " + limit);
        const Json given = parse_json(more);
        const auto add = [&](const char* part, Json& to) {
            const auto found = given.is_object() ? given.find(part) : given.end();
            if (found != given.end() && found->is_object()) to.update(*found);
        };
        if (!given.is_object()) return fault("it is not a JSON object such as {\"header\":{...},\"payload\":{...}}");
        add("header", header);
        add("payload", claims);
    }
    header["alg"] = assertion.algorithm;
    header["typ"] = "JWT";
    const auto seconds = static_cast<int64_t>(static_cast<double>(now.value) / kMillisPerSecond);
    claims["iat"] = seconds;
    claims["exp"] = seconds + assertion.lifetime_seconds;
    claims["nbf"] = seconds - assertion.backdated_seconds;
    if (assertion.has_id) claims["jti"] = id;
    return encode_part(header) + "." + encode_part(claims);
}

TokenRequest make_token_request(const BearerSource& source, std::string_view assertion_text) {
    const std::string assertion(trimmed(assertion_text));
    TokenRequest request{{"Accept: application/json", "Cache-Control: no-cache",
                          "Content-Type: application/x-www-form-urlencoded"},
                         {}};
    const std::string scope(trimmed(source.scope));
    if (source.trades_assertion) {
        request.body = "grant_type=" + encode_form(kAssertionGrant) + "&assertion=" + encode_form(assertion);
    } else if (source.assertion) {
        request.body = "client_assertion_type=" + encode_form(kAssertionType) +
                       "&client_assertion=" + encode_form(assertion) + "&grant_type=client_credentials";
        if (!source.client_id.empty()) request.body += "&client_id=" + encode_form(source.client_id);
    } else {
        // Issuers differ in what they expect here, so Kafka has a key for it, which counts for the scope, too.
        const auto encode = [&](std::string_view text) {
            return source.is_encoded ? encode_form(text) : std::string(text);
        };
        const std::string who = encode(trimmed(source.client_id)) + ":" + encode(trimmed(source.client_secret));
        request.headers.push_back("Authorization: Basic " + encode_base64(ByteView(who)));
        request.body = "grant_type=client_credentials";
        if (!scope.empty()) request.body += "&scope=" + encode(scope);
        return request;
    }
    if (!scope.empty()) request.body += "&scope=" + encode_form(scope);
    return request;
}

Result<std::string> token_in_answer(std::string_view body) {
    if (const std::string limit = exceeded_json_limit(body); !limit.empty()) {
        return fault("the issuer's response " + limit);
    }
    const Json answer = parse_json(body);
    for (const char* name : {"access_token", "id_token"}) {
        if (std::string token(trimmed(text_in(answer, name))); !token.empty()) return token;
    }
    return fault("the issuer's response has no access_token");
}

std::string problem_in_answer(std::string_view body) {
    const Json answer = parse_json(body);
    constexpr std::pair<const char*, const char*> kNames[] = {{"error", "error_description"},
                                                              {"errorCode", "errorSummary"}};
    for (const auto& [code, description] : kNames) {
        std::string text = text_in(answer, code);
        if (text.empty()) continue;
        if (const std::string more = text_in(answer, description); !more.empty()) text += ": " + more;
        return text.substr(0, kProblemBytesMax);
    }
    return {};
}

const std::string* TokenLife::token(WallMs now) const {
    return !token_.empty() && now < expires_ ? &token_ : nullptr;
}

Duration TokenLife::until_renewal(WallMs now) const {
    return milliseconds(std::max<int64_t>(fetch_at_.value - now.value, 0));
}

/// ExpiringCredentialRefreshingLogin.refreshMs, for a life that begins now.
int64_t TokenLife::renewal_ms(int64_t life_ms, double luck) const {
    const double share = std::clamp(schedule_.window_factor + schedule_.window_jitter * luck, 0.0, 1.0);
    const auto proposed = static_cast<int64_t>(static_cast<double>(life_ms) * share);
    const int64_t least = schedule_.period_min.millis();
    const int64_t last = life_ms - schedule_.buffer.millis();
    return last < least ? proposed : std::clamp(proposed, least, last);
}

void TokenLife::on_fetched(const Result<std::string>& token, WallMs now, double luck) {
    constexpr Duration kPauseMin = milliseconds(1);
    constexpr int64_t kRenewalMin = 100;  // whatever the schedule says, and however short a token lives
    std::string text(token.ok() ? trimmed(*token) : "");
    const auto claims = token.ok() ? read_token(text, subject_claim_) : Result<BearerIdentity>(token.status());
    problem_ = claims.status();
    if (problem_.ok() && claims->expires <= now) problem_ = fault("the token has expired");
    if (!problem_.ok()) {
        const Backoff pause(std::max(schedule_.retry_first, kPauseMin), std::max(schedule_.retry_most, kPauseMin));
        fetch_at_.value = now.value + pause.after(++failures_).millis();
        return;
    }
    failures_ = 0;
    token_ = std::move(text);
    expires_ = claims->expires;
    fetch_at_.value = now.value + std::max(renewal_ms(expires_.value - now.value, luck), kRenewalMin);
}

}  // namespace millrace::security
