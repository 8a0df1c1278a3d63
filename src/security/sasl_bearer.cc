// src/security/sasl_bearer.cc: both sides of OAUTHBEARER (RFC 7628, KIP-255).
#include <algorithm>
#include <utility>

#include "millrace/base/text.h"
#include "millrace/security/bearer_tokens.h"
#include "millrace/security/sasl.h"
#include "security/scram_text.h"

namespace millrace::security {
namespace {

constexpr char kSeparator = '\x01';
constexpr std::string_view kScheme = "bearer";

/// "n,a=authzid,^Aauth=Bearer TOKEN^Akey=value^A^A"
struct BearerFirst {
    std::string authzid;
    std::string_view token;
};

bool is_value_character(char c) {
    return (c >= 0x20 && c <= 0x7e) || c == '\t' || c == '\r' || c == '\n';
}

bool is_token_character(char c) {
    return is_alphanumeric(c) ||
           std::string_view("-_~+/.=").find(c) != std::string_view::npos;
}

/// The token of "Bearer TOKEN"; empty when it is something else.
std::string_view token_of(std::string_view auth) {
    const size_t space = auth.find(' ');
    if (space != kScheme.size()) return {};
    const bool same = std::equal(kScheme.begin(), kScheme.end(), auth.begin(),
                                 [](char a, char b) { return a == (b | 0x20); });
    const size_t start = auth.find_first_not_of(' ', space);
    if (!same || start == std::string_view::npos) return {};
    const std::string_view token = auth.substr(start);
    return std::all_of(token.begin(), token.end(), is_token_character) ? token : std::string_view();
}

std::optional<BearerFirst> parse_bearer_first(std::string_view text) {
    if (!text.starts_with("n,") && !text.starts_with("y,")) return std::nullopt;
    const size_t comma = text.find(',', 2);
    if (comma == std::string_view::npos) return std::nullopt;
    BearerFirst message;
    if (const std::string_view authzid = text.substr(2, comma - 2); !authzid.empty()) {
        const auto name = authzid.starts_with("a=") ? unescape_scram_name(authzid.substr(2)) : std::nullopt;
        if (!name) return std::nullopt;
        message.authzid = *name;
    }
    std::string_view rest = text.substr(comma + 1);
    if (rest.size() < 2 || rest.front() != kSeparator || rest.back() != kSeparator) return std::nullopt;
    rest = rest.substr(1, rest.size() - 2);
    // Extensions (KIP-342) are read as far as their form goes, and mean nothing here.
    while (!rest.empty()) {
        const size_t end = rest.find(kSeparator);
        if (end == std::string_view::npos) return std::nullopt;
        const std::string_view pair = rest.substr(0, end);
        rest.remove_prefix(end + 1);
        const size_t equals = pair.find('=');
        if (equals == std::string_view::npos || equals == 0 || equals + 1 == pair.size()) return std::nullopt;
        const std::string_view key = pair.substr(0, equals);
        const std::string_view value = pair.substr(equals + 1);
        if (!std::all_of(key.begin(), key.end(), is_letter) ||
            !std::all_of(value.begin(), value.end(), is_value_character)) {
            return std::nullopt;
        }
        if (key != "auth") continue;
        message.token = token_of(value);
        if (message.token.empty()) return std::nullopt;
    }
    if (message.token.empty()) return std::nullopt;
    return message;
}

}  // namespace

std::string_view bearer_token(ByteView token) {
    const auto message = parse_bearer_first(token.text());
    return message ? message->token : std::string_view();
}

// A refusal takes two rounds: what is wrong as a token, which the client acknowledges, then the error.
SaslStep SaslServer::bearer(std::string_view token, const Credentials& credentials) {
    SaslStep step;
    if (!refusal_.empty()) {
        step.error = refusal_;
        step.reason = refusal_reason_;
        return step;
    }
    const auto message = parse_bearer_first(token);
    if (!message) return refused();
    auto identity = credentials.bearer(message->token);
    if (!identity.ok()) {
        const bool scope = identity.status().errc() == Errc::Permission;
        refusal_ = scope ? R"({"status":"insufficient_scope"})" : R"({"status":"invalid_token"})";
        refusal_reason_ = identity.status().message();
        step.outcome = SaslStep::Outcome::More;
        step.token = refusal_;
        return step;
    }
    if (!message->authzid.empty() && message->authzid != identity->user) {
        step.error = "Authentication failed: Client requested an authorization id (" + message->authzid +
                     ") that is different from the token's principal name (" + identity->user + ")";
        step.reason = "the requested authorization id differs from the token's principal";
        return step;
    }
    step.outcome = SaslStep::Outcome::Done;
    step.user = std::move(identity->user);
    step.expires = identity->expires;
    return step;
}

Result<std::optional<std::string>> SaslClient::next_bearer_token(std::string_view said) {
    if (options_.bearer == nullptr) return Status(Errc::Corrupt, "the server sent an unexpected SASL message");
    if (std::exchange(final_sent_, true)) {
        // A refusal is acknowledged; only then comes the error that says it.
        return said.empty() ? std::optional<std::string>() : std::string(1, kSeparator);
    }
    MILLRACE_TRY_ASSIGN(const std::string token, options_.bearer->token());
    const std::string extensions = options_.bearer_source ? options_.bearer_source->extensions : std::string();
    return std::optional("n,," + (kSeparator + ("auth=Bearer " + token)) + kSeparator + extensions + kSeparator);
}

}  // namespace millrace::security
