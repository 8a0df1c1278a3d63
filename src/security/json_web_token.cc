// src/security/json_web_token.cc: keys and claims out of JSON, and the checks in Kafka's order.
#include "millrace/security/json_web_token.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "millrace/base/encoding.h"
#include "millrace/base/json_limits.h"
#include "security/public_key.h"

namespace millrace::security {

struct JsonWebKeys::Key {
    std::string id;         // "kid"; may be empty
    std::string algorithm;  // "alg"; empty: all that its kind allows
    PublicKey key;
};

namespace {

using Json = nlohmann::json;

constexpr size_t kKeysMax = 1000;
constexpr double kSecondsMax = 1e12;  // far beyond every date, and within WallMs as milliseconds

Status fault(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

/// Null for a text beyond the limits.
Json parse_json(std::string_view text) {
    if (!exceeded_json_limit(text).empty()) return {};
    return Json::parse(text.begin(), text.end(), nullptr, /*allow_exceptions=*/false);
}

/// The object in one part of a token; null when there is none.
Json decode_part(std::string_view part) {
    const auto bytes = decode_url_base64(part);
    if (!bytes) return {};
    Json value = parse_json({reinterpret_cast<const char*>(bytes->data()), bytes->size()});
    return value.is_object() ? std::move(value) : Json();
}

/// The text of a member; nothing when there is none, or it is something else.
const std::string* text_of(const Json& object, std::string_view name) {
    const auto found = object.find(name);
    return found == object.end() ? nullptr : found->get_ptr<const std::string*>();
}

std::string text_or_empty(const Json& object, std::string_view name) {
    const std::string* text = text_of(object, name);
    return text == nullptr ? std::string() : *text;
}

/// A part of a key. Issuers write it in either base64 alphabet, with or without
/// padding and line breaks, and Kafka reads them all.
std::vector<uint8_t> bytes_of(const Json& object, std::string_view name) {
    std::string text = text_or_empty(object, name);
    std::erase_if(text, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
    std::replace(text.begin(), text.end(), '-', '+');
    std::replace(text.begin(), text.end(), '_', '/');
    return decode_base64(text).value_or(std::vector<uint8_t>());
}

/// Without the leading zeros that some issuers write.
std::vector<uint8_t> key_number_of(const Json& object, std::string_view name) {
    std::vector<uint8_t> bytes = bytes_of(object, name);
    bytes.erase(bytes.begin(), std::find_if(bytes.begin(), bytes.end(), [](uint8_t byte) { return byte != 0; }));
    return bytes;
}

/// RFC 7517, 4.2 and 4.3: "use" and "key_ops" each restrict a key if they are present.
bool may_verify(const Json& entry) {
    const std::string use = text_or_empty(entry, "use");
    if (!use.empty() && use != "sig") return false;
    const auto operations = entry.find("key_ops");
    if (operations == entry.end() || operations->is_null()) return true;
    return operations->is_array() && std::any_of(operations->begin(), operations->end(), [](const Json& one) {
               const auto* text = one.get_ptr<const std::string*>();
               return text != nullptr && *text == "verify";
           });
}

/// The one algorithm that a key is restricted to; empty for none. Some issuers put the key's type into "alg".
std::string algorithm_of(const Json& entry) {
    std::string algorithm = text_or_empty(entry, "alg");
    if (algorithm == text_or_empty(entry, "kty")) algorithm.clear();
    return algorithm;
}

std::optional<PublicKey> read_key(const Json& entry) {
    const std::string kind = text_or_empty(entry, "kty");
    const std::string curve = text_or_empty(entry, "crv");
    auto key = kind == "RSA"   ? PublicKey::rsa(key_number_of(entry, "n"), key_number_of(entry, "e"))
               : kind == "EC"  ? PublicKey::elliptic(curve, key_number_of(entry, "x"), key_number_of(entry, "y"))
               : kind == "OKP" ? PublicKey::edwards(curve, bytes_of(entry, "x"))
                               : Result<PublicKey>(Status(Errc::Unsupported, "not a public key"));
    return key.ok() ? std::optional(*std::move(key)) : std::nullopt;
}

struct Parts {
    std::string_view header, claims, signature;
    std::string_view without_signature;
};

std::optional<Parts> split(std::string_view token) {
    const size_t first = token.find('.');
    const size_t second = first == std::string_view::npos ? first : token.find('.', first + 1);
    if (second == std::string_view::npos || token.find('.', second + 1) != std::string_view::npos) {
        return std::nullopt;
    }
    return Parts{token.substr(0, first), token.substr(first + 1, second - first - 1),
                 token.substr(second + 1), token.substr(0, second)};
}

/// Seconds since 1970, maybe with a fraction, as a claim has them.
std::optional<WallMs> time_of(const Json& claims, std::string_view name) {
    constexpr double kMillis = 1e3;
    const auto found = claims.find(name);
    if (found == claims.end() || !found->is_number()) return std::nullopt;
    const double seconds = found->get<double>();
    if (!(std::abs(seconds) < kSecondsMax)) return std::nullopt;
    return WallMs{static_cast<int64_t>(seconds * kMillis)};
}

Status check_signature(const Json& header, const Parts& parts, const JsonWebKeys& keys) {
    const std::string algorithm = text_or_empty(header, "alg");
    if (header.contains("crit")) return fault("the token's 'crit' header is not supported");
    const auto signature = decode_url_base64(parts.signature);
    if (!signature || signature->empty()) return fault("the token is not signed");
    const std::string id = text_or_empty(header, "kid");
    bool found = false;
    for (const auto& key : keys.all()) {
        if ((!id.empty() && key->id != id) || !key->key.serves(algorithm) ||
            (!key->algorithm.empty() && key->algorithm != algorithm)) {
            continue;
        }
        found = true;
        if (key->key.proves(algorithm, ByteView(parts.without_signature),
                            {signature->data(), signature->size()})) {
            return {};
        }
    }
    return fault(found ? "the token's signature is invalid" : "the issuer has no key for the token");
}

bool names_audience(const Json& claims, const std::vector<std::string>& wanted) {
    const auto names = [&](const Json& one) {
        const auto* text = one.get_ptr<const std::string*>();
        return text != nullptr && std::find(wanted.begin(), wanted.end(), *text) != wanted.end();
    };
    const auto found = claims.find("aud");
    if (found == claims.end()) return false;
    return found->is_array() ? std::any_of(found->begin(), found->end(), names) : names(*found);
}

/// A text with blanks between the scopes, or a list of them.
bool has_scopes(const Json& claims, const TokenRules& rules) {
    std::vector<std::string> scopes;
    const auto found = claims.find(rules.scope_claim);
    if (found != claims.end() && found->is_array()) {
        for (const Json& one : *found) {
            if (one.is_string()) scopes.push_back(one.get_ref<const std::string&>());
        }
    } else if (const std::string* text = text_of(claims, rules.scope_claim)) {
        for (size_t at = 0; at < text->size();) {
            const size_t end = std::min(text->find(' ', at), text->size());
            scopes.push_back(text->substr(at, end - at));
            at = end + 1;
        }
    }
    return std::all_of(rules.required_scope.begin(), rules.required_scope.end(),
                       [&](const std::string& one) {
                           return std::find(scopes.begin(), scopes.end(), one) != scopes.end();
                       });
}

int64_t skew_ms(const TokenRules& rules) { return rules.clock_skew.millis(); }

Status check_dates(const Json& claims, const TokenRules& rules, WallMs expires, WallMs now) {
    for (const char* name : {"iat", "nbf"}) {
        const auto found = claims.find(name);
        if (found == claims.end() || found->is_null() || time_of(claims, name)) continue;
        return fault("the token's claim '" + std::string(name) + "' is not a number of seconds since 1970");
    }
    const auto issued = time_of(claims, "iat");
    const auto begins = time_of(claims, "nbf");
    if (rules.is_signed && !issued) return fault("the token has no issue time (claim 'iat')");
    const int64_t latest = now.value + skew_ms(rules);
    // Kafka compares "iat" with the clock only for unsigned tokens.
    if ((begins && latest < begins->value) || (!rules.is_signed && issued && latest < issued->value)) {
        return fault("the token is not valid yet");
    }
    if (now.value >= expires.value + skew_ms(rules)) return fault("the token has expired");
    if ((issued && expires < *issued) || (begins && expires < *begins)) {
        return fault("the token expires before it becomes valid");
    }
    return {};
}

}  // namespace

Result<JsonWebKeys> JsonWebKeys::parse(std::string_view text) {
    if (const std::string limit = exceeded_json_limit(text); !limit.empty()) return fault("it " + limit);
    const Json document = parse_json(text);
    const auto list = document.is_object() ? document.find("keys") : document.end();
    if (list == document.end() || !list->is_array()) {
        return fault("it is not a JSON Web Key Set such as {\"keys\":[...]}");
    }
    if (list->size() > kKeysMax) return fault("it has more than " + std::to_string(kKeysMax) + " keys");
    JsonWebKeys result;
    for (const Json& entry : *list) {
        if (!entry.is_object() || !may_verify(entry)) continue;
        if (auto key = read_key(entry)) {
            result.keys_.push_back(std::make_shared<const Key>(
                Key{text_or_empty(entry, "kid"), algorithm_of(entry), *std::move(key)}));
        }
    }
    if (result.keys_.empty()) {
        return fault("it has no supported signing key: RSA of 2048 bits or more, P-256, P-384, P-521, Ed25519 or "
                     "Ed448");
    }
    return result;
}

bool JsonWebKeys::has(std::string_view id) const {
    return std::any_of(keys_.begin(), keys_.end(), [&](const auto& key) { return key->id == id; });
}

std::string key_id_of(std::string_view token) {
    const auto parts = split(token);
    return parts ? text_or_empty(decode_part(parts->header), "kid") : std::string();
}

Result<BearerIdentity> read_token(std::string_view token, const std::string& subject_claim) {
    const auto parts = split(token);
    const Json claims = parts ? decode_part(parts->claims) : Json();
    if (!claims.is_object()) return fault("the token is malformed");
    const auto expires = time_of(claims, "exp");
    if (!expires) return fault("the token has no expiry time (claim 'exp')");
    const std::string subject = text_or_empty(claims, subject_claim);
    if (subject.empty()) return fault("the token has no subject: it lacks the claim '" + subject_claim + "'");
    return BearerIdentity{subject, *expires};
}

Result<BearerIdentity> check_token(std::string_view token, const JsonWebKeys& keys,
                                   const TokenRules& rules, WallMs now) {
    const auto parts = split(token);
    if (!parts) return fault("the token does not have three parts");
    const Json header = decode_part(parts->header);
    const Json claims = decode_part(parts->claims);
    if (!header.is_object() || !claims.is_object()) return fault("the token is malformed");
    if (rules.is_signed) {
        MILLRACE_TRY(check_signature(header, *parts, keys));
    } else if (text_or_empty(header, "alg") != "none" || !parts->signature.empty()) {
        return fault("the token is signed, but this listener accepts only unsigned tokens");
    }
    const auto expires = time_of(claims, "exp");
    if (!expires) return fault("the token has no expiry time (claim 'exp')");
    MILLRACE_TRY(check_dates(claims, rules, *expires, now));
    if (!rules.audiences.empty() && !names_audience(claims, rules.audiences)) {
        return fault("the token is for another audience");
    }
    if (!rules.issuer.empty() && text_or_empty(claims, "iss") != rules.issuer) {
        return fault("the token is from another issuer");
    }
    const std::string subject = text_or_empty(claims, rules.subject_claim);
    if (subject.find_first_not_of(" \t\r\n") == std::string::npos) return fault("the token has no subject");
    if (subject.size() > kSubjectBytesMax) return fault("the token's subject is too long");
    if (!has_scopes(claims, rules)) return Status(Errc::Permission, "the token lacks a required scope");
    // One that is over by less than the skew counts until that is over too; otherwise its login
    // would end with its first request.
    const int64_t end = expires->value > now.value ? expires->value : expires->value + skew_ms(rules);
    return BearerIdentity{subject, WallMs{end}};
}

}  // namespace millrace::security
