// src/security/tls_settings.cc: the ssl.* keys, and which of them go together.
#include "millrace/security/tls_settings.h"

#include <algorithm>
#include <utility>

#include "millrace/base/text.h"

namespace millrace::security {
namespace {

constexpr std::string_view kPem = "PEM";

Status fault(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

/// One of the two stores, as the keys name it ("key" or "trust").
struct StoreTexts {
    std::string what;
    std::string type;
    bool has_location = false;
    bool has_pem = false;
    bool has_password = false;

    Status check() const {
        const std::string key = "ssl." + what + "store.";
        const bool is_pem = same_but_case(type, kPem);
        if (!same_but_case(type, "JKS") && !same_but_case(type, "PKCS12") && !is_pem) {
            return fault(key + "type=" + type + " is not supported; use JKS, PKCS12 or PEM");
        }
        if (has_pem && !is_pem) {
            return fault("SSL " + what + " store is given as PEM text in the config, but its type is " + type +
                         ": set " + key + "type=PEM");
        }
        if (has_pem && has_location) {
            return fault("Both SSL " + what + " store location and separate PEM text are specified; remove one of "
                                              "them");
        }
        if (has_pem && has_password) {
            return fault("SSL " + what + " store password cannot be specified with PEM format, only "
                         "key password may be specified");
        }
        if (!has_location && has_password) {
            return fault("SSL " + what + " store is not specified, but " + what +
                         " store password is specified.");
        }
        return {};
    }
};

Result<TlsClientAuth> client_auth_of(const std::string& text) {
    if (text.empty() || same_but_case(text, "none")) return TlsClientAuth::None;
    if (same_but_case(text, "requested")) return TlsClientAuth::Requested;
    if (same_but_case(text, "required")) return TlsClientAuth::Required;
    return fault("ssl.client.auth=" + text + " is invalid; use required, requested or none");
}

}  // namespace

Result<TlsSettings> read_tls_settings(const KeyText& text_of) {
    const auto text = [&](std::string_view key) { return text_of(key).value_or(std::string()); };
    TlsSettings settings;
    settings.keystore_location = text("ssl.keystore.location");
    settings.keystore_key = text("ssl.keystore.key");
    settings.keystore_certificate_chain = text("ssl.keystore.certificate.chain");
    settings.keystore_password = text_of("ssl.keystore.password");
    settings.key_password = text_of("ssl.key.password");
    settings.truststore_location = text("ssl.truststore.location");
    settings.truststore_certificates = text("ssl.truststore.certificates");
    settings.truststore_password = text_of("ssl.truststore.password");
    if (settings.keystore_key.empty() != settings.keystore_certificate_chain.empty()) {
        return fault(settings.keystore_key.empty()
                         ? "SSL certificate chain is specified, but private key is not specified: set "
                           "ssl.keystore.key"
                         : "SSL private key is specified, but certificate chain is not specified: set "
                           "ssl.keystore.certificate.chain");
    }
    const StoreTexts key{"key", text("ssl.keystore.type"), !settings.keystore_location.empty(),
                         !settings.keystore_key.empty(), settings.keystore_password.has_value()};
    MILLRACE_TRY(key.check());
    const StoreTexts trust{"trust", text("ssl.truststore.type"), !settings.truststore_location.empty(),
                           !settings.truststore_certificates.empty(),
                           settings.truststore_password.has_value()};
    MILLRACE_TRY(trust.check());
    MILLRACE_TRY_ASSIGN(settings.client_auth, client_auth_of(text("ssl.client.auth")));
    settings.protocols = split_list(text("ssl.enabled.protocols"));
    settings.cipher_suites = split_list(text("ssl.cipher.suites"));
    const std::string identification = text("ssl.endpoint.identification.algorithm");
    if (!identification.empty() && !same_but_case(identification, "https")) {
        return fault("ssl.endpoint.identification.algorithm=" + identification +
                     " is invalid; use https to verify host names, or an empty value to disable verification");
    }
    settings.checks_host_name = !identification.empty();
    const std::string weak = text("ssl.allow.weak.certificates");
    settings.allows_weak_certificates = same_but_case(weak, "true");
    if (!weak.empty() && !settings.allows_weak_certificates && !same_but_case(weak, "false")) {
        return fault("ssl.allow.weak.certificates=" + weak + " is invalid; use true or false");
    }
    const std::string factory = text("ssl.engine.factory.class");
    if (!factory.empty() && factory != "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory" &&
        factory != "org.apache.kafka.common.security.ssl.CommonNameLoggingSslEngineFactory") {
        return fault("ssl.engine.factory.class does not support " + factory +
                     "; Millrace reads keys and certificates only from the key store and trust store");
    }
    return settings;
}

}  // namespace millrace::security
