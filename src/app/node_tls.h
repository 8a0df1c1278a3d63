// src/app/node_tls.h: the keys and certificates of a node: read at its start, and renewed while it runs.
//
// Kafka reads stores anew when a dynamic config names them (KIP-226); here their files are also looked at
// every few seconds, so that whoever renews a certificate only has to replace the file. What cannot take the place
// of the stores in use is refused to whoever asks for it, or else said in the log.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "app/store_succession.h"
#include "millrace/config/config.h"
#include "millrace/config/tls.h"
#include "millrace/env/env.h"
#include "millrace/net/runtime.h"
#include "millrace/net/server.h"

namespace millrace::app {

inline constexpr Duration kTlsConfigInterval = seconds(1);
inline constexpr Duration kTlsFilesInterval = seconds(5);
/// A listener gets a new key for its session tickets this often; older tickets are then void.
inline constexpr Duration kTlsTicketKeyInterval = seconds(int64_t{12} * 3600);

/// One store that cannot be used as it is.
struct TlsProblem {
    std::string listener;
    Status status;
};

/// Owned by the run of a node; called on the control shard, but for check() and certificates().
class NodeTls final : public config::StoreCheck {
  public:
    explicit NodeTls(const config::BrokerConfig& config);
    NodeTls(const NodeTls&) = delete;
    NodeTls& operator=(const NodeTls&) = delete;

    /// What keeps the node from starting; empty when all stores were read.
    const std::vector<TlsProblem>& problems() const { return problems_; }
    /// What the node starts with, and will be sorry for.
    const std::vector<TlsProblem>& doubts() const { return doubts_; }
    /// Null for a listener without TLS.
    std::shared_ptr<const net::ListenerTls> listener(const std::string& name) const;
    /// For connections to the others' listeners of that name; null without TLS.
    std::shared_ptr<transport::TlsContextSlot> link(const std::string& name) const;

    /// From now on follows the files and the config in force, which `layers` gives.
    void follow(const env::Env& env, std::function<metadata::BrokerConfigLayers()> layers);
    metadata::ConfigCheck check(const metadata::ConfigMap& config,
                                const std::vector<std::string>& named) const override;
    std::vector<security::ListenerCertificates> certificates() const override;
    /// In PEM: the chains of this node, and what it trusts when it connects to other nodes.
    std::string node_certificates() const;

  private:
    /// The contexts of one listener name.
    struct Entry {
        std::string name;
        SecurityProtocol protocol = SecurityProtocol::Ssl;
        std::shared_ptr<net::ListenerTls> server;           // where this node listens
        std::shared_ptr<transport::TlsContextSlot> client;  // where it connects
        std::atomic<bool> was_asked = false;                // a request has named one of its keys
        // Under NodeTls::mutex_:
        security::TlsSettings in_force;
        std::string reload_problem;
        // Used by look() and reload(), which take turns:
        config::TlsListener config;  // the last that was tried
        std::string last_seen;       // the fingerprint of the files at the last read
        bool is_settling = false;    // they had changed then
        bool needs_new_ticket_key = false;
        Instant problem_logged_at{};
    };
    struct Reload {
        std::shared_ptr<Entry> entry;
        bool was_asked = false;
    };

    void add(const config::BrokerConfig& config, const std::string& name, SecurityProtocol protocol, bool listens,
             bool connects);
    void doubt(const config::BrokerConfig& config, const Entry& entry);
    void arm();
    void look();
    void reload(Entry& entry, bool was_asked, Instant now);
    Status replace(Entry& entry, bool is_unchanged);
    ListenerStores stores_of(const Entry& entry) const;
    static Result<ListenerStores> open(const Entry& entry, const security::TlsSettings& wanted);
    static bool is_current(const ListenerStores& stores, const security::TlsSettings& wanted,
                           const Result<std::string>& fingerprint);
    metadata::ConfigCheck check(const Entry& entry, const metadata::BrokerConfigLayers& layers,
                                bool is_named) const;

    mutable std::mutex mutex_;
    std::vector<std::shared_ptr<Entry>> entries_;
    std::vector<TlsProblem> problems_;
    std::vector<TlsProblem> doubts_;
    metadata::ConfigMap start_config_;
    SuccessionRules rules_;
    const env::Env* env_ = nullptr;
    std::function<metadata::BrokerConfigLayers()> layers_;
    Instant files_at_{};     // when the files are looked at next
    Instant rotation_at_{};  // when the ticket keys are replaced next
};

}  // namespace millrace::app
