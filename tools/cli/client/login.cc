// tools/cli/client/login.cc: Kafka's client properties as a login, and the login itself.
#include "cli/client/login.h"

#include <fmt/core.h>

#include <optional>
#include <random>
#include <utility>

#include "cli/cli.h"
#include "cli/client/assumed_principal.h"
#include "cli/client/client_properties.h"
#include "cli/client/login_user.h"
#include "millrace/base/endian.h"
#include "millrace/base/error_code.h"
#include "millrace/base/text.h"
#include "millrace/security/client_login.h"
#include "millrace/security/command_keys.h"
#include "millrace/security/tls_settings.h"
#include "millrace/transport/config_providers.h"
#include "millrace/transport/kerberos.h"

namespace millrace::cli {
namespace {

constexpr const char* kProtocol = "security.protocol";

/// One process, one user.
std::optional<security::SaslClient::Options>& user() {
    static std::optional<security::SaslClient::Options> value;
    return value;
}

std::shared_ptr<const transport::TlsContext>& tls() {
    static std::shared_ptr<const transport::TlsContext> value;
    return value;
}

bool& key_store_is_set() {
    static bool value = false;
    return value;
}

/// What Kafka's clients take where a file says nothing.
std::optional<std::string> tls_default(std::string_view key) {
    if (key == "ssl.keystore.type" || key == "ssl.truststore.type") return "JKS";
    if (key == "ssl.enabled.protocols") return "TLSv1.2,TLSv1.3";
    if (key == "ssl.endpoint.identification.algorithm") return "https";
    return std::nullopt;
}

Failure tls_failure(const Status& status) {
    return {kUsage, status.message(), "Correct the ssl.* settings or the files that they name."};
}

void take_tls(const std::map<std::string, std::string>& properties) {
    tls() = make_tls_context(properties);
    for (const char* key : {"ssl.keystore.location", "ssl.keystore.key"}) {
        const auto found = properties.find(key);
        if (found != properties.end() && !found->second.empty()) key_store_is_set() = true;
    }
}

/// Nobody may guess it: who could, might have a login proved ahead of time.
std::string random_nonce() {
    constexpr int kWords = 4;
    std::random_device entropy;
    std::string text;
    for (int i = 0; i < kWords; ++i) text += std::to_string(entropy());
    return text;
}

/// The error code of a SaslHandshake response, which follows the correlation id.
int16_t handshake_error(const Buffer& frame) {
    constexpr size_t kAt = sizeof(int32_t);
    return frame.size() < kAt + sizeof(int16_t) ? int16_t{0} : load_big<int16_t>(frame.data() + kAt);
}

std::string cure_of_refusal(security::Mechanism mechanism) {
    if (mechanism == security::Mechanism::Gssapi) {
        return "Check the Kerberos tickets (klist) and the service name. The service principal uses the host "
               "given with -b.";
    }
    if (mechanism == security::Mechanism::OauthBearer) {
        return "Check the token's issuer, audience and expiry time. The broker's log has the reason.";
    }
    return "Check the user name, password and SASL mechanism in " + client_properties_place() + ".";
}

}  // namespace

bool has_sasl_user() { return user().has_value(); }

bool has_client_certificate() { return key_store_is_set(); }

ClientPrincipal client_principal() {
    if (!assumed_principal().empty()) return {assumed_principal(), false};
    if (user()) {
        const bool is_named = security::has_password(user()->mechanism) && !user()->by_token;
        return {is_named ? "User:" + user()->user : std::string(), false};
    }
    if (!tls() || !key_store_is_set()) return {"User:ANONYMOUS", false};
    const std::string& subject = tls()->facts().subject;
    return {subject.empty() ? std::string() : "User:" + subject, true};
}

std::map<std::string, std::string> with_provided_values(const std::map<std::string, std::string>& properties) {
    std::map<std::string, std::string, std::less<>> values(properties.begin(), properties.end());
    const auto faults = transport::resolve_config_providers(values);
    if (!faults.empty()) {
        throw Failure{kUsage, faults.front().text,
                      "Correct the placeholder or the config.providers settings in the client properties."};
    }
    std::erase_if(values, [](const auto& entry) {
        return entry.first == "config.providers" || entry.first.starts_with("config.providers.");
    });
    return {values.begin(), values.end()};
}

bool is_login_key(const std::string& key) {
    return key == kProtocol || is_user_key(key) || key.starts_with("ssl.") || key == security::kAssumedPrincipalKey ||
           key == security::kHttpCallerKey || key == security::kBearerTokenKey || key == security::kTrustsSystemKey;
}

void take_login(const std::map<std::string, std::string>& properties) {
    take_assumed_principal(properties);
    user().reset();
    tls().reset();
    key_store_is_set() = false;
    const SecurityProtocol protocol = read_protocol(properties);
    if (protocol.has_tls) take_tls(properties);
    if (protocol.has_sasl) user() = read_user(properties);
}

SecurityProtocol read_protocol(const std::map<std::string, std::string>& properties) {
    const auto found = properties.find(kProtocol);
    const std::string protocol = found == properties.end() ? "PLAINTEXT" : upper_case(found->second);
    if (protocol == "PLAINTEXT") return {};
    if (protocol != "SSL" && protocol != "SASL_PLAINTEXT" && protocol != "SASL_SSL") {
        throw Failure{kUsage, fmt::format("{}={} is not a valid security protocol", kProtocol, found->second),
                      "Use the listener's protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."};
    }
    return {protocol != "SASL_PLAINTEXT", protocol != "SSL"};
}

security::TlsSettings read_tls(const std::map<std::string, std::string>& properties) {
    auto settings = security::read_tls_settings([&](std::string_view key) -> std::optional<std::string> {
        const auto found = properties.find(std::string(key));
        return found == properties.end() ? tls_default(key) : found->second;
    });
    if (!settings.ok()) throw tls_failure(settings.status());
    return *std::move(settings);
}

std::shared_ptr<const transport::TlsContext> make_tls_context(const std::map<std::string, std::string>& properties) {
    const auto context = transport::TlsContext::make(read_tls(properties), transport::TlsSide::Client, "",
                                                     properties.contains(security::kTrustsSystemKey));
    if (!context.ok()) throw tls_failure(context.status());
    return *context;
}

std::shared_ptr<const transport::TlsContext> tls_of_connections() { return tls(); }

void log_in(const std::string& server, const std::function<Buffer(const Buffer& request)>& ask) {
    if (!user()) return;
    security::SaslClient::Options options = *user();
    options.nonce = random_nonce();
    renew_tokens();
    const security::Mechanism mechanism = options.mechanism;
    if (mechanism == security::Mechanism::Gssapi) {
        const std::string host = server.substr(0, server.rfind(':'));  // services are known by it
        options.kerberos = transport::make_kerberos_client(options.kerberos_user, host);
    }
    const std::string who = options.user.empty() ? "" : " for user " + options.user;
    security::ClientLogin login(std::move(options), "millrace-cli");
    bool is_handshake = true;
    for (std::optional<Buffer> request = login.begin(); request; is_handshake = false) {
        const Buffer answer = ask(*request);
        if (is_handshake && handshake_error(answer) == wire_error(ErrorCode::IllegalSaslState)) {
            throw Failure{kFailed, server + " is a listener without SASL, and this command tried to authenticate",
                          fmt::format("Set security.protocol={} in {}, or specify a SASL listener with -b.",
                                      tls() ? "SSL" : "PLAINTEXT", client_properties_place()),
                          wire_error(ErrorCode::IllegalSaslState)};
        }
        auto next = login.on_answer(answer);
        if (!next.ok()) {
            // Of tickets and tokens it may be the issuer that does.
            const char* refused = security::has_password(mechanism) ? "failed" : "could not be completed";
            throw Failure{kFailed,
                          fmt::format("authentication with {} {}{}: {}", server, refused, who, next.status().message()),
                          is_handshake && handshake_error(answer) != 0
                              ? "Set sasl.mechanism in " + client_properties_place() +
                                    " to a mechanism enabled on the listener."
                              : cure_of_refusal(mechanism),
                          wire_error(ErrorCode::SaslAuthenticationFailed), std::string(next.status().message())};
        }
        request = *std::move(next);
    }
    note_login_time(milliseconds(login.session_lifetime_ms()));
}

}  // namespace millrace::cli
