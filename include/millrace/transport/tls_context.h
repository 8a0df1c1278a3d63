// include/millrace/transport/tls_context.h: keys, certificates and rules of one side of TLS.
//
// Made from the ssl.* keys (security/tls_settings.h) and the stores they name; immutable, and shared by
// all threads. What is replaced while the node runs stands in a TlsContextSlot; connections that are
// open keep what they have (KIP-226).
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/security/certificate_status.h"
#include "millrace/security/tls_settings.h"

struct ssl_ctx_st;

namespace millrace::transport {

struct PeerTrust;

enum class TlsSide : uint8_t { Server, Client };

/// What a key store shows to peers, for the question whether another one may take its place. Names are
/// spelled as Java prints them, since they stand in Kafka's answers.
struct StoreFacts {
    struct Entry {
        std::string alias;
        std::string subject;                         // "CN=kafka1, O=Ex"
        std::vector<std::string> alternative_names;  // "[2, kafka1]": 2 for DNS, 7 for addresses; sorted
    };
    std::vector<Entry> entries;  // one for each key
    std::string subject;  // of the first key's certificate, as principals have it: "CN=kafka1,O=Ex"
    std::vector<security::CertificateDates> dates;
    std::vector<std::string> skipped_ciphers;  // of ssl.cipher.suites, which OpenSSL lacks
    std::string own_pem;                       // the certificates of the key store
    std::string trusted_pem;                   // those of the trust store
    std::string truncated_store;  // names a store whose PEM text ends inside a block; empty: none
};

class TlsContext {
  public:
    /// Reads the stores. The Status names the file and what is wrong with it. `scope` is the name of the
    /// listener: tickets of one are worth nothing on another, nor where other clients are trusted.
    /// `with_system`: the system's authorities are trusted although there is a trust store.
    static Result<std::shared_ptr<const TlsContext>> make(const security::TlsSettings& settings, TlsSide side,
                                                          std::string_view scope, bool with_system = false);
    ~TlsContext();
    TlsContext(const TlsContext&) = delete;
    TlsContext& operator=(const TlsContext&) = delete;

    ssl_ctx_st* native() const { return context_; }
    TlsSide side() const { return side_; }
    bool checks_host_name() const { return checks_host_name_; }
    const StoreFacts& facts() const { return facts_; }
    /// Of everything that was read: equal bytes need no new context.
    const std::string& fingerprint() const { return fingerprint_; }

  private:
    TlsContext() = default;
    ssl_ctx_st* context_ = nullptr;
    TlsSide side_ = TlsSide::Server;
    bool checks_host_name_ = true;
    StoreFacts facts_;
    std::string fingerprint_;
    std::shared_ptr<PeerTrust> trust_;  // read by OpenSSL's callbacks
};

/// The fingerprint that a context made now would have. Reads the files, but does not parse them.
Result<std::string> stores_fingerprint(const security::TlsSettings& settings);

/// The context in force. May be asked and changed from any thread.
class TlsContextSlot {
  public:
    explicit TlsContextSlot(std::shared_ptr<const TlsContext> context) : context_(std::move(context)) {}
    std::shared_ptr<const TlsContext> get() const {
        const std::lock_guard lock(mutex_);
        return context_;
    }
    void set(std::shared_ptr<const TlsContext> context) {
        const std::lock_guard lock(mutex_);
        context_ = std::move(context);
    }

  private:
    mutable std::mutex mutex_;
    std::shared_ptr<const TlsContext> context_;
};

/// Whether the two would let each other in: a handshake in memory. The Status says who refuses, and why.
/// `server_name`: by which the client would look for the server; empty: any will do.
Status try_handshake(const TlsContext& server, const TlsContext& client, const std::string& server_name = {});

}  // namespace millrace::transport
