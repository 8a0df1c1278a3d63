// include/millrace/security/tls_settings.h: what the ssl.* keys say, for listeners, links between nodes and tools.
//
// Keys, defaults and refusals are Kafka's (SslConfigs, DefaultSslEngineFactory; PEM by KIP-651). What the
// stores hold is read by the library transport, which also finds out their format: the type of a store is
// checked here for sense and not believed there.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"

namespace millrace::security {

/// Whether a listener asks for the certificates of its clients (ssl.client.auth).
enum class TlsClientAuth : uint8_t { None, Requested, Required };

struct TlsSettings {
    std::string keystore_location;           // a file; empty: none, or the two texts that follow
    std::string keystore_key;                // PEM
    std::string keystore_certificate_chain;  // PEM
    std::optional<std::string> keystore_password;
    std::optional<std::string> key_password;  // nothing: the store's
    std::string truststore_location;          // empty, without certificates either: those of the system
    std::string truststore_certificates;      // PEM
    std::optional<std::string> truststore_password;
    TlsClientAuth client_auth = TlsClientAuth::None;
    std::vector<std::string> protocols;      // "TLSv1.2"; empty: what the library allows
    std::vector<std::string> cipher_suites;  // IANA's names; empty: the library's choice
    bool checks_host_name = true;            // of peers that this side connects to
    bool allows_weak_certificates = false;   // SHA-1 signatures and RSA keys from 1,024 bits

    bool has_keystore() const { return !keystore_location.empty() || !keystore_key.empty(); }
    bool has_truststore() const {
        return !truststore_location.empty() || !truststore_certificates.empty();
    }
    friend bool operator==(const TlsSettings&, const TlsSettings&) = default;
};

/// The text of a key, its default included; nothing when it is null.
using KeyText = std::function<std::optional<std::string>(std::string_view key)>;

/// InvalidInput says which keys do not go together. Half a configuration never means "no TLS".
Result<TlsSettings> read_tls_settings(const KeyText& text_of);

}  // namespace millrace::security
