// src/transport/peer_trust.h: which certificates of peers are accepted, where Java and OpenSSL
// differ.
//
// OpenSSL builds and checks the chain. As in Java, the dates of a certificate in the trust store do
// not count, and host names follow host_name.h. A TLS session cannot be resumed after a certificate
// on which it rests has expired.
#pragma once

#include <string>
#include <vector>

#include "millrace/base/result.h"
#include "transport/openssl_owned.h"

namespace millrace::transport {

/// Immutable once it is installed.
struct PeerTrust {
    std::vector<CertificateOwner> anchors;  // the trust store; empty: the system's authorities
    bool allows_weak = false;               // ssl.allow.weak.certificates

    bool is_anchor(const X509* certificate) const;
};

/// Call it before the context gets its own keys. `trust` must live as long as the context is used.
void install_peer_trust(SSL_CTX* context, PeerTrust& trust);

/// Makes a client's handshake fail unless the certificate is valid for `host`, a name or an
/// address.
Status expect_host(SSL* tls, const std::string& host);

/// Names the key size or the signature for which OpenSSL refuses this certificate, and says what
/// to do. `for_key`: it refused the key.
std::string weakness_of(X509* certificate, bool for_key);

}  // namespace millrace::transport
