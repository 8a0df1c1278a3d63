// src/transport/tls_context.cc: an SSL_CTX from the ssl.* keys.
#include "millrace/transport/tls_context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstring>
#include <limits>
#include <optional>
#include <utility>

#include "millrace/base/sha2.h"
#include "transport/certificate_dates.h"
#include "transport/distinguished_name.h"
#include "transport/key_store.h"
#include "transport/peer_trust.h"
#include "transport/pem_text.h"
#include "transport/tls_problem.h"

namespace millrace::transport {
namespace {

using security::TlsClientAuth;
using security::TlsSettings;

// Of a chain of certificates, and of a ClientHello: Java's limit (jdk.tls.maxHandshakeMessageSize).
constexpr long kHandshakeMessageBytesMax = 32L << 10;

struct Protocol {
    const char* name;
    int version;
};
constexpr Protocol kProtocols[] = {{"TLSv1.3", TLS1_3_VERSION},  // the newest first
                                   {"TLSv1.2", TLS1_2_VERSION},
                                   {"TLSv1.1", TLS1_1_VERSION},
                                   {"TLSv1", TLS1_VERSION}};

/// The bytes of one store, and its name in messages.
struct StoreText {
    std::string name;
    std::string bytes;

    Status named(const Status& status) const { return {status.errc(), name + ": " + status.message()}; }
};

Result<StoreText> read_store(const std::string& key, const std::string& location, const std::string& inlined) {
    if (location.empty()) return StoreText{"the PEM text of " + key, inlined};
    StoreText store{key + ".location=" + location, {}};
    auto read = key == "ssl.keystore" ? read_key_store(location) : read_store_file(location);
    if (!read.ok()) return store.named(read.status());
    store.bytes = *std::move(read);
    return store;
}

struct StoreTexts {
    StoreText keys;
    StoreText trust;

    std::string fingerprint() const {
        const std::string all = std::to_string(keys.bytes.size()) + ":" + keys.bytes + trust.bytes;
        const std::vector<uint8_t> digest = sha2(ShaKind::Sha256, ByteView(all));
        return {digest.begin(), digest.end()};
    }
};

Result<StoreTexts> read_texts(const TlsSettings& settings) {
    StoreTexts texts;
    MILLRACE_TRY_ASSIGN(texts.keys, read_store("ssl.keystore", settings.keystore_location,
                                               settings.keystore_certificate_chain + settings.keystore_key));
    MILLRACE_TRY_ASSIGN(texts.trust, read_store("ssl.truststore", settings.truststore_location,
                                                settings.truststore_certificates));
    return texts;
}

/// Both stores as they were read, and the hash of their bytes.
struct Stores {
    KeyStore keys;
    KeyStore trust;
    std::string fingerprint;
    std::string truncated;  // the name of one that is
};

Result<Stores> read_stores(const TlsSettings& settings) {
    MILLRACE_TRY_ASSIGN(const StoreTexts texts, read_texts(settings));
    Stores stores;
    stores.fingerprint = texts.fingerprint();
    if (settings.has_keystore()) {
        auto keys = parse_key_store(ByteView(texts.keys.bytes), {settings.keystore_password, settings.key_password});
        if (!keys.ok()) return texts.keys.named(keys.status());
        if (keys->keys.empty()) return {Errc::Corrupt, "ssl.keystore: it contains certificates, but no private key"};
        if (keys->is_truncated) stores.truncated = texts.keys.name;
        stores.keys = *std::move(keys);
    }
    if (settings.has_truststore()) {
        auto trusted = parse_trust_store(ByteView(texts.trust.bytes), settings.truststore_password);
        if (!trusted.ok()) return texts.trust.named(trusted.status());
        if (trusted->is_truncated) stores.truncated = texts.trust.name;
        stores.trust = *std::move(trusted);
    }
    return stores;
}

/// OpenSSL's clients offer one range of versions. A list with a gap keeps the part above the gap; the
/// rest is older than TLS 1.2, which Java does not use either.
Status allow_protocols(SSL_CTX* context, const std::vector<std::string>& names) {
    if (names.empty()) return {};
    for (const std::string& name : names) {
        const bool known = std::any_of(std::begin(kProtocols), std::end(kProtocols),
                                       [&](const Protocol& one) { return name == one.name; });
        if (!known) {
            return {Errc::InvalidInput, "ssl.enabled.protocols: " + name + " is not supported; use TLSv1.2 or TLSv1.3"};
        }
    }
    const auto is_listed = [&](const Protocol& one) {
        return std::find(names.begin(), names.end(), one.name) != names.end();
    };
    const Protocol* newest = std::find_if(std::begin(kProtocols), std::end(kProtocols), is_listed);
    const Protocol* oldest = std::find_if_not(newest, std::end(kProtocols), is_listed) - 1;
    SSL_CTX_set_max_proto_version(context, newest->version);
    if (oldest->version > SSL_CTX_get_min_proto_version(context)) {
        SSL_CTX_set_min_proto_version(context, oldest->version);
    }
    return {};
}

/// Java's lists have suites that OpenSSL lacks. Those go to `skipped`, which only narrows the list.
Status allow_ciphers(SSL_CTX* context, const std::vector<std::string>& names, std::vector<std::string>& skipped) {
    if (names.empty()) return {};
    std::string newer;  // of TLS 1.3, by their own names
    std::string older;
    for (const std::string& given : names) {
        if (given == "TLS_EMPTY_RENEGOTIATION_INFO_SCSV") continue;  // a signal, and no suite
        const std::string name = given.starts_with("SSL_") ? "TLS_" + given.substr(4) : given;
        if (!name.starts_with("TLS_")) {
            return {Errc::InvalidInput, "ssl.cipher.suites: " + given + " is not a known cipher suite"};
        }
        const bool is_newer = name.starts_with("TLS_AES_") || name.starts_with("TLS_CHACHA20_");
        const char* known = OPENSSL_cipher_name(name.c_str());
        if (known == nullptr || std::strcmp(known, "(NONE)") == 0 ||
            (!is_newer && SSL_CTX_set_cipher_list(context, known) != 1)) {
            skipped.push_back(given);
            continue;
        }
        std::string& list = is_newer ? newer : older;
        list += (list.empty() ? "" : ":") + std::string(known);
    }
    ERR_clear_error();
    if (newer.empty() && older.empty()) {
        return {Errc::InvalidInput, "ssl.cipher.suites: " + names.front() + " is not a known cipher suite" +
                                        (names.size() > 1 ? ", and neither is any other of the list" : "")};
    }
    if (SSL_CTX_set_ciphersuites(context, newer.c_str()) != 1 ||
        (!older.empty() && SSL_CTX_set_cipher_list(context, older.c_str()) != 1)) {
        return {Errc::InvalidInput, "ssl.cipher.suites: " + tls_problem()};
    }
    // Without one of its own a version would offer all of them.
    if (newer.empty()) SSL_CTX_set_options(context, SSL_OP_NO_TLSv1_3);
    if (older.empty()) SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    return {};
}

/// Why OpenSSL has just refused a key entry.
std::string refusal_of_key(const StoredKey& entry) {
    const int reason = ERR_GET_REASON(ERR_peek_last_error());
    if (reason == SSL_R_PRIVATE_KEY_MISMATCH) return "its private key does not match its certificate";
    const bool for_key = reason == SSL_R_EE_KEY_TOO_SMALL || reason == SSL_R_CA_KEY_TOO_SMALL;
    if (!for_key && reason != SSL_R_CA_MD_TOO_WEAK) return tls_problem();
    const auto strength = [for_key](const CertificateOwner& certificate) {
        if (for_key) return EVP_PKEY_get_security_bits(X509_get0_pubkey(certificate.get()));
        int bits = 0;
        X509_get_signature_info(certificate.get(), nullptr, nullptr, &bits, nullptr);
        return X509_self_signed(certificate.get(), 0) == 1 ? std::numeric_limits<int>::max() : bits;
    };
    const auto weakest = std::min_element(entry.chain.begin(), entry.chain.end(),
                                          [&](const auto& a, const auto& b) { return strength(a) < strength(b); });
    return weakness_of(weakest->get(), for_key);
}

/// Newer releases of OpenSSL leave the digests of the own chain to the peer, which then refuses every handshake.
Status check_digests(const SSL_CTX* context, const StoredKey& entry) {
    for (const CertificateOwner& certificate : entry.chain) {
        int digest = 0;
        int bits = 0;
        if (X509_self_signed(certificate.get(), 0) == 1) continue;
        if (X509_get_signature_info(certificate.get(), &digest, nullptr, &bits, nullptr) != 1) continue;
        const auto allows = SSL_CTX_get_security_callback(context);
        if (allows(nullptr, context, SSL_SECOP_CA_MD, bits, digest, certificate.get(), nullptr) == 1) continue;
        return {Errc::Corrupt, "ssl.keystore: " + weakness_of(certificate.get(), false)};
    }
    return {};
}

Status show_keys(SSL_CTX* context, const KeyStore& store) {
    for (const StoredKey& entry : store.keys) {
        if (entry.chain.empty()) return {Errc::Corrupt, "ssl.keystore: its private key has no certificate"};
        MILLRACE_TRY(check_digests(context, entry));
        STACK_OF(X509)* rest = sk_X509_new_null();
        for (size_t i = 1; i < entry.chain.size(); ++i) sk_X509_push(rest, entry.chain[i].get());
        // One key for each kind (RSA, EC) is shown; Java picks by kind, too.
        const int taken = SSL_CTX_use_cert_and_key(context, entry.chain.front().get(), entry.key.get(), rest, 0);
        sk_X509_free(rest);
        if (taken == 1) continue;
        if (ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_NOT_REPLACING_CERTIFICATE) continue;
        return {Errc::Corrupt, "ssl.keystore: " + refusal_of_key(entry)};
    }
    return {};
}

Status trust(SSL_CTX* context, const std::vector<CertificateOwner>& anchors, bool is_server) {
    if (anchors.empty()) {
        if (SSL_CTX_set_default_verify_paths(context) == 1) return {};
        return {Errc::NotFound, "the system has no trusted CA certificates; install the package ca-certificates"};
    }
    X509_STORE* trusted = SSL_CTX_get_cert_store(context);
    // Java trusts what is in the store, whoever signed it.
    X509_STORE_set_flags(trusted, X509_V_FLAG_PARTIAL_CHAIN);
    for (const CertificateOwner& certificate : anchors) {
        if (X509_STORE_add_cert(trusted, certificate.get()) != 1) {
            return {Errc::Corrupt, "ssl.truststore: " + tls_problem()};
        }
        if (is_server) SSL_CTX_add_client_CA(context, certificate.get());
    }
    return {};
}

std::vector<std::string> alternative_names(const X509* certificate) {
    std::vector<std::string> names;
    auto* all = static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
    for (int i = 0; i < sk_GENERAL_NAME_num(all); ++i) {
        const BioOwner text(BIO_new(BIO_s_mem()));
        GENERAL_NAME* one = sk_GENERAL_NAME_value(all, i);
        GENERAL_NAME_print(text.get(), one);
        char* data = nullptr;
        const long size = BIO_get_mem_data(text.get(), &data);
        const std::string_view printed(data, static_cast<size_t>(size));  // "DNS:kafka1"
        names.push_back("[" + std::to_string(one->type) + ", " + std::string(printed.substr(printed.find(':') + 1)) + "]");
    }
    GENERAL_NAMES_free(all);
    std::sort(names.begin(), names.end());
    return names;
}

StoreFacts::Entry entry_of(X509* certificate) {
    int size = 0;
    const unsigned char* alias = X509_alias_get0(certificate, &size);
    return {alias == nullptr ? "kafka" : std::string(reinterpret_cast<const char*>(alias), static_cast<size_t>(size)),
            java_name(X509_get_subject_name(certificate), ", "), alternative_names(certificate)};
}

int verify_mode(TlsSide side, TlsClientAuth asked) {
    if (side == TlsSide::Client || asked == TlsClientAuth::Requested) return SSL_VERIFY_PEER;
    return asked == TlsClientAuth::Required ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
                                            : SSL_VERIFY_NONE;
}

}  // namespace

TlsContext::~TlsContext() { SSL_CTX_free(context_); }

Result<std::shared_ptr<const TlsContext>> TlsContext::make(const TlsSettings& settings, TlsSide side,
                                                           std::string_view scope, bool with_system) {
    ERR_clear_error();
    const bool is_server = side == TlsSide::Server;
    if (is_server && !settings.has_keystore()) {
        return {Errc::InvalidInput, "a listener with TLS needs a key and its certificate: set "
                                    "ssl.keystore.location"};
    }
    MILLRACE_TRY_ASSIGN(Stores stores, read_stores(settings));
    const std::shared_ptr<TlsContext> made(new TlsContext);
    made->side_ = side;
    made->checks_host_name_ = settings.checks_host_name;
    made->context_ = SSL_CTX_new(is_server ? TLS_server_method() : TLS_client_method());
    SSL_CTX* context = made->context_;
    if (context == nullptr) return {Errc::LimitExceeded, "out of memory for TLS"};
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                     SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_dh_auto(context, 1);
    SSL_CTX_set_max_cert_list(context, kHandshakeMessageBytesMax);
    made->trust_ = std::make_shared<PeerTrust>();
    made->trust_->anchors = std::move(stores.trust.trusted);
    made->trust_->allows_weak = settings.allows_weak_certificates;
    install_peer_trust(context, *made->trust_);
    MILLRACE_TRY(allow_protocols(context, settings.protocols));
    MILLRACE_TRY(allow_ciphers(context, settings.cipher_suites, made->facts_.skipped_ciphers));
    MILLRACE_TRY(show_keys(context, stores.keys));
    const int mode = verify_mode(side, settings.client_auth);
    if (mode != SSL_VERIFY_NONE) MILLRACE_TRY(trust(context, made->trust_->anchors, is_server));
    if (with_system) MILLRACE_TRY(trust(context, {}, is_server));
    SSL_CTX_set_verify(context, mode, nullptr);
    if (is_server) {
        // Without it a client that comes again with its certificate would be refused.
        const std::string text = std::string(scope) + ":" + std::to_string(mode) + ":" + stores.fingerprint;
        const std::vector<uint8_t> id = sha2(ShaKind::Sha256, ByteView(text));
        SSL_CTX_set_session_id_context(context, id.data(), static_cast<unsigned>(id.size()));
        SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);  // tickets keep all that is needed
        // As Java's brokers send. Each costs a twentieth of the handshake, and with one a client comes back.
        SSL_CTX_set_num_tickets(context, 1);
    }
    if (!stores.keys.keys.empty()) {
        for (const StoredKey& entry : stores.keys.keys) made->facts_.entries.push_back(entry_of(entry.chain.front().get()));
        made->facts_.subject = java_name(X509_get_subject_name(stores.keys.keys.front().chain.front().get()));
    }
    for (const StoredKey& entry : stores.keys.keys) made->facts_.own_pem += certificates_in_pem(entry.chain);
    made->facts_.trusted_pem = certificates_in_pem(made->trust_->anchors);
    made->facts_.dates = dates_of(stores.keys.keys, made->trust_->anchors);
    made->facts_.truncated_store = std::move(stores.truncated);
    made->fingerprint_ = std::move(stores.fingerprint);
    return std::shared_ptr<const TlsContext>(made);
}

Result<std::string> stores_fingerprint(const TlsSettings& settings) {
    MILLRACE_TRY_ASSIGN(const StoreTexts texts, read_texts(settings));
    return texts.fingerprint();
}

Status try_handshake(const TlsContext& server, const TlsContext& client, const std::string& server_name) {
    constexpr int kRoundsMax = 16;
    const TlsOwner one(SSL_new(server.native()));
    const TlsOwner other(SSL_new(client.native()));
    BIO* to_one = BIO_new(BIO_s_mem());
    BIO* to_other = BIO_new(BIO_s_mem());
    if (one == nullptr || other == nullptr || to_one == nullptr || to_other == nullptr) {
        return {Errc::LimitExceeded, "out of memory for TLS"};
    }
    for (BIO* bio : {to_one, to_other}) {
        BIO_set_mem_eof_return(bio, -1);
        BIO_up_ref(bio);
    }
    SSL_set_bio(one.get(), to_one, to_other);
    SSL_set_bio(other.get(), to_other, to_one);
    SSL_set_accept_state(one.get());
    SSL_set_connect_state(other.get());
    if (!server_name.empty() && client.checks_host_name()) MILLRACE_TRY(expect_host(other.get(), server_name));
    for (int round = 0; round < kRoundsMax; ++round) {
        bool done = true;
        for (SSL* side : {other.get(), one.get()}) {
            ERR_clear_error();
            const int result = SSL_do_handshake(side);
            if (result == 1) continue;
            done = false;
            if (SSL_get_error(side, result) == SSL_ERROR_WANT_READ) continue;
            return {Errc::InvalidInput, std::string(side == one.get() ? "the listener" : "the connecting node") +
                                            " rejects the handshake: " + tls_problem(side)};
        }
        if (!done) continue;
        // A client of TLS 1.3 is done before the server has judged its certificate.
        char byte = 0;
        size_t read = 0;
        ERR_clear_error();
        const int result = SSL_read_ex(other.get(), &byte, 1, &read);
        if (result == 1 || SSL_get_error(other.get(), result) == SSL_ERROR_WANT_READ) return {};
        return {Errc::InvalidInput, "the listener rejects the handshake: " + tls_problem(other.get())};
    }
    return {Errc::InvalidInput, "the TLS handshake does not complete"};
}

}  // namespace millrace::transport
