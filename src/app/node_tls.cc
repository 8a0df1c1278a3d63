// src/app/node_tls.cc: TLS contexts of listeners and links, and whether new ones may take their place.
#include "app/node_tls.h"

#include <fmt/core.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/base/text.h"
#include "millrace/config/admin_listener.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "millrace/security/authorizer.h"
#include "millrace/security/certificate_names.h"

namespace millrace::app {
namespace {

using transport::TlsContext;
using transport::TlsSide;
using ContextPointer = std::shared_ptr<const TlsContext>;

constexpr LogChannel kLog{"tls"};

/// A refusal that lasts is logged this often.
constexpr Duration kReloadProblemInterval = seconds(600);

/// Keys that a node reads only at its start, although the config rules accept them with a listener prefix.
constexpr std::string_view kStartOnlyKeys[] = {"ssl.principal.mapping.rules", "ssl.allow.dn.changes",
                                               "ssl.allow.san.changes"};

int64_t seconds_now() { return std::time(nullptr); }

/// What to say about certificates that are out of date, or soon will be.
std::vector<std::string> date_warnings(const transport::StoreFacts& facts) {
    std::vector<std::string> warnings;
    const int64_t now = seconds_now();
    for (const security::CertificateDates& dates : facts.dates) {
        if (dates.is_valid_at(now) && !dates.expires_soon_at(now)) continue;
        warnings.push_back(dates.describe_at(now) +
                           (dates.role == security::kRootRole
                                ? "; Java and Millrace ignore the validity dates of a trusted certificate, but other "
                                  "clients do not"
                                : "; replace it in the key store"));
    }
    return warnings;
}

}  // namespace

NodeTls::NodeTls(const config::BrokerConfig& config)
    : start_config_(config.raw),
      rules_{config.text("ssl.allow.dn.changes") == "true", config.text("ssl.allow.san.changes") == "true"} {
    const config::LinkListeners links = config::link_listeners(config);
    for (const config::Listener& listener : config.listeners) {
        const bool connects = listener.name == links.controllers.name || listener.name == links.brokers.name;
        add(config, listener.name, listener.protocol, true, connects);
    }
    for (const char* key : config::kHttpListenerKeys) {
        const auto address = config::parse_admin_listener(config.text(key), key);
        if (!address.ok() || !*address || !(*address)->has_tls) continue;
        add(config, config::kAdminListenerName, SecurityProtocol::Ssl, true, false);
        break;
    }
    add(config, links.controllers.name, links.controllers.protocol, false, true);
    add(config, links.brokers.name, links.brokers.protocol, false, true);
}

void NodeTls::add(const config::BrokerConfig& config, const std::string& name, SecurityProtocol protocol,
                  bool listens, bool connects) {
    const bool is_known = std::any_of(entries_.begin(), entries_.end(),
                                      [&](const auto& entry) { return entry->name == name; });
    if (!config::uses_tls(protocol) || is_known) return;
    auto entry = std::make_shared<Entry>();
    entry->name = name;
    entry->protocol = protocol;
    auto made = config::make_tls_listener(config::config_layers(config, nullptr, nullptr), name, protocol);
    MILLRACE_ASSERT(made.ok(), "the config was checked");
    entry->config = *std::move(made);
    entry->in_force = entry->config.settings;
    entries_.push_back(entry);
    if (listens) {
        auto context = TlsContext::make(entry->config.settings, TlsSide::Server, name);
        auto names = security::CertificateNames::parse(entry->config.principal_rules);
        if (!context.ok()) return problems_.push_back({name, context.status()});
        entry->server.reset(new net::ListenerTls{transport::TlsContextSlot(*std::move(context)), *std::move(names)});
    }
    if (connects) {
        auto context = TlsContext::make(entry->config.settings, TlsSide::Client, name);
        if (!context.ok()) return problems_.push_back({name, context.status()});
        entry->client = std::make_shared<transport::TlsContextSlot>(*std::move(context));
    }
    const ListenerStores stores = stores_of(*entry);
    for (std::string& warning : date_warnings(stores.facts())) {
        doubts_.push_back({name, {Errc::InvalidInput, std::move(warning)}});
    }
    if (!stores.facts().truncated_store.empty()) {
        doubts_.push_back({name, {Errc::Corrupt, stores.facts().truncated_store +
                                                     ": it ends inside a PEM block; that block is ignored"}});
    }
    if (!stores.facts().skipped_ciphers.empty()) {
        doubts_.push_back({name, {Errc::Unsupported, "ssl.cipher.suites: OpenSSL lacks " +
                                                         joined(stores.facts().skipped_ciphers, ", ") +
                                                         "; the other suites are used"}});
    }
    if (listens && connects) doubt(config, *entry);
}

/// This node against itself: what its own side would refuse, the others with the same settings refuse.
void NodeTls::doubt(const config::BrokerConfig& config, const Entry& entry) {
    std::string host;
    for (const auto* list : {&config.advertised_listeners, &config.advertised_controller_listeners}) {
        for (const config::Listener& listener : *list) {
            if (listener.name == entry.name) host = listener.host;
        }
    }
    const ContextPointer server = entry.server->context.get();
    const Status met = transport::try_handshake(*server, *entry.client->get(), host);
    if (!met.ok()) {
        doubts_.push_back({entry.name, {met.errc(), "other nodes with this config "
                                                    "would fail to connect: " + met.message()}});
    }
    if (entry.protocol != SecurityProtocol::Ssl || config.text("authorizer.class.name").empty()) return;
    if (entry.config.settings.client_auth == security::TlsClientAuth::None) return;
    const std::string own = "User:" + entry.server->names.name_of(server->facts().subject).value_or("");
    const auto users = security::parse_super_users(config.text("super.users"));
    if (!users.ok() || users->contains(own)) return;
    doubts_.push_back({entry.name, {Errc::Permission, "super.users lacks " + own +
        ", the principal of this certificate; the node cannot join the cluster unless an "
        "ACL grants it CLUSTER_ACTION"}});
}

std::shared_ptr<const net::ListenerTls> NodeTls::listener(const std::string& name) const {
    for (const auto& entry : entries_) {
        if (entry->name == name) return entry->server;
    }
    return nullptr;
}

std::shared_ptr<transport::TlsContextSlot> NodeTls::link(const std::string& name) const {
    for (const auto& entry : entries_) {
        if (entry->name == name) return entry->client;
    }
    return nullptr;
}

void NodeTls::follow(const env::Env& env, std::function<metadata::BrokerConfigLayers()> layers) {
    if (entries_.empty()) return;
    env_ = &env;
    layers_ = std::move(layers);
    files_at_ = env.clock.now() + kTlsConfigInterval;
    rotation_at_ = env.clock.now() + kTlsTicketKeyInterval;
    arm();
}

void NodeTls::arm() {
    env_->timers.arm(env_->clock.now() + kTlsConfigInterval, [this] { look(); });
}

void NodeTls::look() {
    const Instant now = env_->clock.now();
    const bool files_are_due = now >= files_at_;
    if (files_are_due) files_at_ = now + kTlsFilesInterval;
    const bool rotates = now >= rotation_at_;
    if (rotates) rotation_at_ = now + kTlsTicketKeyInterval;
    std::vector<Reload> due;
    for (const auto& entry : entries_) {
        auto wanted = config::make_tls_listener(layers_(), entry->name, entry->protocol);
        if (!wanted.ok()) continue;  // the change was refused where it was asked for
        const bool was_asked = entry->was_asked.exchange(false) || !(wanted->settings == entry->config.settings);
        if (!was_asked && !files_are_due && !rotates && !entry->is_settling) continue;
        entry->config.settings = std::move(wanted->settings);
        entry->needs_new_ticket_key |= rotates;
        due.push_back({entry, was_asked});
        if (!rotates) continue;
        for (const std::string& warning : date_warnings(stores_of(*entry).facts())) {
            log_warn(kLog, "listener {}: {}", entry->name, warning);
        }
    }
    if (due.empty()) return arm();
    env_->background.run(
        [this, now, due = std::move(due)] {
            for (const Reload& one : due) reload(*one.entry, one.was_asked, now);
        },
        [this] { arm(); });
}

ListenerStores NodeTls::stores_of(const Entry& entry) const {
    const std::lock_guard lock(mutex_);
    return {entry.in_force, entry.server ? entry.server->context.get() : nullptr,
            entry.client ? entry.client->get() : nullptr};
}

Result<ListenerStores> NodeTls::open(const Entry& entry, const security::TlsSettings& wanted) {
    ListenerStores made;
    made.settings = wanted;
    if (entry.server) {
        MILLRACE_TRY_ASSIGN(made.server, TlsContext::make(wanted, TlsSide::Server, entry.name));
    }
    if (entry.client) {
        MILLRACE_TRY_ASSIGN(made.client, TlsContext::make(wanted, TlsSide::Client, entry.name));
    }
    if (made.server && made.client && made.server->fingerprint() != made.client->fingerprint()) {
        return Status(Errc::Corrupt, "ssl.keystore or ssl.truststore changed while it was read");
    }
    return made;
}

bool NodeTls::is_current(const ListenerStores& stores, const security::TlsSettings& wanted,
                         const Result<std::string>& fingerprint) {
    return fingerprint.ok() && wanted == stores.settings &&
           (!stores.server || stores.server->fingerprint() == *fingerprint) &&
           (!stores.client || stores.client->fingerprint() == *fingerprint);
}

/// Runs in the background; the next look waits for its end.
void NodeTls::reload(Entry& entry, bool was_asked, Instant now) {
    const Result<std::string> fingerprint = transport::stores_fingerprint(entry.config.settings);
    const bool is_unchanged = is_current(stores_of(entry), entry.config.settings, fingerprint);
    // Files that nobody has asked for are used once two reads agree: their writer may not be done.
    const std::string seen = fingerprint.ok() ? *fingerprint : fingerprint.status().message();
    entry.is_settling = std::exchange(entry.last_seen, seen) != seen && !is_unchanged && !was_asked;
    if (entry.is_settling) return;
    const Status status = is_unchanged && !entry.needs_new_ticket_key ? Status() : replace(entry, is_unchanged);
    const std::lock_guard lock(mutex_);
    const bool is_known = std::exchange(entry.reload_problem, status.message()) == status.message();
    if (status.ok() || (is_known && now - entry.problem_logged_at < kReloadProblemInterval)) return;
    entry.problem_logged_at = now;
    log_error(kLog, "listener {} keeps its old keys and certificates because the new "
                    "ones were rejected: {}", entry.name,
              status.message());
}

Status NodeTls::replace(Entry& entry, bool is_unchanged) {
    const ListenerStores old_stores = stores_of(entry);
    MILLRACE_TRY_ASSIGN(const ListenerStores made, open(entry, entry.config.settings));
    MILLRACE_TRY(check_successor(old_stores, made, rules_, seconds_now()));
    const TrialHandshakes trials = try_handshakes(old_stores, made);
    if (trials.breaks_working_links()) return trials.new_with_new;
    {
        const std::lock_guard lock(mutex_);
        if (made.server) entry.server->context.set(made.server);
        if (made.client) entry.client->set(made.client);
        entry.in_force = made.settings;
    }
    entry.needs_new_ticket_key = false;  // every context has a key of its own
    if (is_unchanged) return {};
    log_info(kLog, "listener {} has new keys or certificates; open connections keep the old ones", entry.name);
    if (!trials.new_with_new.ok()) {
        log_warn(kLog, "listener {}: other nodes with these stores would fail to connect: {}", entry.name,
                 trials.new_with_new.message());
    } else if (trials.splits_the_cluster()) {
        // Refusing would leave every node on its old certificate until that expires.
        log_warn(kLog, "listener {}: new connections with nodes that still have the old stores fail until those "
                       "are replaced too: {}",
                 entry.name, trials.old_with_new.message());
    }
    return {};
}

std::string NodeTls::node_certificates() const {
    std::string text;
    for (const auto& entry : entries_) {
        const ListenerStores stores = stores_of(*entry);
        text += stores.facts().own_pem;
        if (stores.client) text += stores.client->facts().trusted_pem;
    }
    return text;
}

std::vector<security::ListenerCertificates> NodeTls::certificates() const {
    std::vector<security::ListenerCertificates> all;
    for (const auto& entry : entries_) {
        const ListenerStores stores = stores_of(*entry);
        const std::lock_guard lock(mutex_);
        all.push_back({entry->name, stores.facts().dates, entry->reload_problem});
    }
    return all;
}

metadata::ConfigCheck NodeTls::check(const metadata::ConfigMap& config, const std::vector<std::string>& named) const {
    metadata::BrokerConfigLayers layers;
    layers.static_file = &config;
    for (const auto& entry : entries_) {
        const std::string prefix = config::listener_prefix(entry->name);
        bool is_named = false;
        for (const std::string& key : named) {
            if (!key.starts_with(prefix)) continue;
            is_named = true;
            const std::string_view base = std::string_view(key).substr(prefix.size());
            const auto value = config.find(key);
            const auto at_start = start_config_.find(key);
            const bool changes =
                value != config.end() && (at_start == start_config_.end() || at_start->second != value->second);
            if (!changes || std::find(std::begin(kStartOnlyKeys), std::end(kStartOnlyKeys), base) ==
                                std::end(kStartOnlyKeys)) {
                continue;
            }
            return metadata::ConfigRefusal{ErrorCode::InvalidRequest,
                                           "Cannot update these configs dynamically: [" + key + "]"};
        }
        if (auto refusal = check(*entry, layers, is_named)) return refusal;
        if (is_named) entry->was_asked = true;
    }
    return std::nullopt;
}

metadata::ConfigCheck NodeTls::check(const Entry& entry, const metadata::BrokerConfigLayers& layers,
                                     bool is_named) const {
    const auto wanted = config::make_tls_listener(layers, entry.name, entry.protocol);
    if (!wanted.ok()) return std::nullopt;  // the rules of the config have refused it
    const security::TlsSettings& settings = wanted->settings;
    const ListenerStores old_stores = stores_of(entry);
    const bool same_settings = settings == old_stores.settings;
    // Naming the same file again is how scripts have a replaced file read.
    if (same_settings && (!is_named || is_current(old_stores, settings, transport::stores_fingerprint(settings)))) {
        return std::nullopt;
    }
    const auto made = open(entry, settings);
    if (!made.ok()) {
        const std::string& why = made.status().message();  // begins with the key that names the store
        const bool is_trust = why.starts_with("ssl.truststore");
        const std::string key = is_trust ? "ssl.truststore.type" : "ssl.keystore.type";
        const auto type = metadata::effective_broker_value(layers, config::listener_prefix(entry.name) + key);
        return config::refuse_stores(
            fmt::format("org.apache.kafka.common.KafkaException: Failed to load SSL keystore {} of type {}",
                        is_trust ? settings.truststore_location : settings.keystore_location,
                        type ? *type : metadata::effective_broker_value(layers, key).value_or("")),
            why);
    }
    const Status successor = check_successor(old_stores, *made, rules_, seconds_now());
    if (!successor.ok()) {
        return config::refuse_stores("org.apache.kafka.common.config.ConfigException: " + successor.message(), "");
    }
    // A change of the config is refused, as in Kafka, where it would cut this node off from the others.
    const TrialHandshakes trials = try_handshakes(old_stores, *made);
    if (!trials.breaks_working_links() && (same_settings || !trials.splits_the_cluster())) return std::nullopt;
    const Status& failed = trials.new_with_new.ok() ? trials.old_with_new : trials.new_with_new;
    return config::refuse_stores("javax.net.ssl.SSLHandshakeException: " + failed.message(), "");
}

}  // namespace millrace::app
