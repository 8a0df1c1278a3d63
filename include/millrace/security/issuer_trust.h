// include/millrace/security/issuer_trust.h: the trust store for the https server of a token issuer.
#pragma once

#include <optional>
#include <string>

namespace millrace::security {

/// From the ssl.truststore.* options of a JAAS entry. With neither a location nor certificates, the
/// system's authorities are trusted; otherwise the store alone.
struct IssuerTrust {
    std::string location;      // JKS, PKCS#12 or PEM
    std::string certificates;  // PEM text
    std::optional<std::string> password;

    friend bool operator==(const IssuerTrust&, const IssuerTrust&) = default;
};

}  // namespace millrace::security
