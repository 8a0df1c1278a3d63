// src/config/config_checks.cc: the rules between config keys (KafkaConfig.validateValues).
#include "config/config_checks.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "config/cleaner_threads.h"
#include "config/config_groups.h"
#include "config/config_tiered.h"
#include "config/directory_path.h"
#include "millrace/base/text.h"
#include "millrace/config/admin_listener.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/config/logins.h"
#include "millrace/config/security_keys.h"
#include "millrace/config/store_urls.h"
#include "millrace/config/tls.h"
#include "millrace/record/batch.h"
#include "millrace/security/authorizer.h"
#include "millrace/security/bearer_source.h"

namespace millrace::config {
namespace {

using metadata::ConfigEffect;
using metadata::ConfigKey;
using metadata::ConfigResource;

constexpr const char* kAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
// Kafka's authorizer reads these two itself; they are no keys of its table.
constexpr const char* kSuperUsers = "super.users";
constexpr const char* kAllowWithoutAcl = "allow.everyone.if.no.acl.found";

std::vector<std::string> names_of(const std::vector<Listener>& listeners) {
    std::vector<std::string> names;
    for (const Listener& listener : listeners)
        names.push_back(listener.name);
    return names;
}

bool contains(const std::vector<std::string>& list, const std::string& item) {
    return std::find(list.begin(), list.end(), item) != list.end();
}

/// One pass over the rules. `require` is Scala's: its sentences carry a prefix.
class Rules {
  public:
    Rules(const ConfigReader& reader, Wording wording, std::vector<std::string>& broken)
        : reader_(reader), wording_(wording), broken_(broken) {
        for (const std::string& role : reader.list("process.roles")) {
            broker_ = broker_ || role == "broker";
            controller_ = controller_ || role == "controller";
        }
        node_id_ = reader.number("node.id");
        for (const std::string& voter : reader.list("controller.quorum.voters")) {
            voters_.insert(parse_quorum_endpoint(voter).id.value);
        }
    }

    void run() {
        if (!contains(reader_.list("group.coordinator.rebalance.protocols"), "classic")) {
            refuse("Disabling the 'classic' protocol is not supported.",
                   "'group.coordinator.rebalance.protocols' must include classic");
        }
        const auto codec = static_cast<int>(reader_.number("offsets.topic.compression.codec"));
        if (!record::compression_from_id(codec)) {
            refuse(fmt::format("Unknown compression type id: {}", codec),
                   fmt::format("'offsets.topic.compression.codec' must be 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or "
                               "4 (zstd), not {}",
                               codec));
        }
        if (node_id_ != reader_.number("broker.id")) {
            broken_.push_back("You must set `node.id` to the same value as `broker.id`.");
        }
        logs();
        replicas();
        auto plan = plan_listeners(reader_, wording_);
        if (plan.ok()) {
            roles(*plan);
            if (broker_) brokers(*plan);
            addresses(*plan);
            listener_keys(*plan);
        } else {
            broken_.push_back(plan.status().message());
        }
        sockets();
        registry();
        stores();
        for (std::string& fault : tiered_storage_faults(reader_)) broken_.push_back(std::move(fault));
        ours(plan.ok() ? &*plan : nullptr);
    }

  private:
    void refuse(std::string kafka, std::string plain) {
        broken_.push_back(std::move(wording_ == Wording::Kafka ? kafka : plain));
    }

    void require(bool condition, const std::string& sentence) {
        if (!condition) refuse("requirement failed: " + sentence, sentence);
    }

    /// Kafka names the key in milliseconds, whichever of `keys` supplied the value.
    void require_time(bool condition, const char* kafka, std::initializer_list<const char*> keys, const char* valid) {
        if (condition) return;
        const auto given = std::find_if(keys.begin(), keys.end(), [&](const char* one) { return reader_.set(one); });
        const char* key = given != keys.end() ? *given : *keys.begin();
        refuse(fmt::format("requirement failed: {}", kafka),
               fmt::format("'{}' must be {}, not {}", key, valid, reader_.text(key)));
    }

    /// Also a URL that is not used, because DescribeConfigs shows it.
    void stores() {
        for (const char* key : {"remote.log.storage.url", "table.url"}) {
            std::string fault = store_url_fault(key, reader_.text(key));
            if (!fault.empty()) broken_.push_back(std::move(fault));
        }
    }

    void registry() {
        const std::string url = reader_.text("schema.registry.url");
        if (url.empty()) return;
        if (reader_.flag("schema.registry.enable")) {
            broken_.emplace_back("'schema.registry.enable' and 'schema.registry.url' exclude each other; remove one");
        }
        const std::vector<std::string> servers = split_list(url);
        if (servers.empty() || !std::all_of(servers.begin(), servers.end(), [](const std::string& one) {
                return one.starts_with("http://") || one.starts_with("https://");
            })) {
            broken_.emplace_back("'schema.registry.url' must start with http:// or https://, as must each URL of a list");
        }
        if (reader_.set("schema.registry.bearer.auth.token") && reader_.set("schema.registry.basic.auth.user.info")) {
            broken_.emplace_back("'schema.registry.bearer.auth.token' and 'schema.registry.basic.auth.user.info' "
                                 "exclude each other; remove one");
        }
        if (url.find('@') != std::string::npos) {
            broken_.emplace_back("'schema.registry.url' must not contain a user or password; put them in "
                                 "'schema.registry.basic.auth.user.info'");
        }
    }

    void logs() {
        if (const int64_t bytes = reader_.number("table.worker.memory.bytes"); bytes > 0 && bytes < (256 << 20)) {
            broken_.emplace_back("'table.worker.memory.bytes' must be at least 256MiB, or 0 or -1");
        }
        std::vector<std::string> dirs =
            directory_paths(reader_.list(reader_.null("log.dirs") ? "log.dir" : "log.dirs"));
        std::sort(dirs.begin(), dirs.end());
        const auto twice = std::adjacent_find(dirs.begin(), dirs.end());
        if (twice != dirs.end()) require(false, "log.dirs names " + *twice + " twice");
        require_time(reader_.topic_number("segment.ms") >= 1, "log.roll.ms must be greater than or equal to 1",
                     {"log.roll.ms", "log.roll.hours"}, "at least 1");
        require_time(reader_.topic_number("segment.jitter.ms") >= 0,
                     "log.roll.jitter.ms must be greater than or equal to 0",
                     {"log.roll.jitter.ms", "log.roll.jitter.hours"}, "at least 0");
        const int64_t retention_ms = reader_.topic_number("retention.ms");
        require_time(retention_ms >= 1 || retention_ms == -1,
                     "log.retention.ms must be unlimited (-1) or, greater than or equal to 1",
                     {"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
                     "at least 1, or -1 for no limit");
        const int64_t threads = reader_.number("log.cleaner.threads");
        if (threads == 0) refuse("/ by zero", cleaner_threads_fault(reader_));
        if (threads > 0 && threads > cleaner_threads_max(reader_)) {
            refuse("requirement failed: log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread.",
                   cleaner_threads_fault(reader_));
        }
    }

    void replicas() {
        const int64_t wait = reader_.number("replica.fetch.wait.max.ms");
        require(wait <= reader_.number("replica.socket.timeout.ms"),
                "replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms to "
                "prevent unnecessary socket timeouts");
        require(wait <= reader_.number("replica.lag.time.max.ms"),
                "replica.fetch.wait.max.ms should always be less than or equal to "
                "replica.lag.time.max.ms to prevent frequent changes in ISR");
    }

    std::string voter_set() const {
        if (wording_ == Wording::Plain) return reader_.text("controller.quorum.voters");
        std::string text = "Set(";
        for (const int64_t id : voters_) {
            if (id != *voters_.begin()) text += ", ";
            text += std::to_string(id);
        }
        return text + ")";
    }

    void roles(const ListenerPlan& plan) {
        if (voters_.empty() && reader_.list("controller.quorum.bootstrap.servers").empty()) {
            broken_.push_back(
                "If using process.roles, either controller.quorum.bootstrap.servers must contain "
                "the set of bootstrap controllers or controller.quorum.voters must contain a "
                "parseable set of controllers.");
        }
        if (broker_ && !controller_) {
            broker_only(plan);
        } else if (controller_) {
            if (!broker_) controller_only(plan);
            controller(plan);
        }
    }

    void broker_only(const ListenerPlan& plan) {
        require(!voters_.contains(node_id_),
                fmt::format("If process.roles contains just the 'broker' role, the node id {} must "
                            "not be included in the set of voters controller.quorum.voters={}",
                            node_id_, voter_set()));
        require(plan.controller_listeners.empty(),
                "controller.listener.names must not contain a value appearing in the 'listeners' "
                "configuration when running KRaft with just the broker role");
        for (const std::string& name : plan.controller_names) {
            if (plan.protocols.contains(name)) continue;
            broken_.push_back(fmt::format(
                "Controller listener with name {} defined in controller.listener.names not found "
                "in listener.security.protocol.map  (an explicit security mapping for each "
                "controller listener is required if listener.security.protocol.map is non-empty, "
                "or if there are security protocols other than PLAINTEXT in use)",
                name));
        }
        require(!reader_.flag("controller.quorum.auto.join.enable"),
                "controller.quorum.auto.join.enable is only supported when process.roles contains "
                "the 'controller' role.");
    }

    void controller_only(const ListenerPlan& plan) {
        require(plan.advertised_controllers.size() == plan.listeners.size(),
                "The listeners config must only contain KRaft controller listeners from "
                "controller.listener.names when process.roles=controller");
        if (!reader_.null("inter.broker.listener.name")) {
            require(
                !contains(plan.controller_names, plan.inter_broker_name),
                "controller.listener.names must not contain an explicitly set "
                "inter.broker.listener.name configuration value when process.roles=controller'");
        }
    }

    void controller(const ListenerPlan& plan) {
        require(voters_.empty() || voters_.contains(node_id_),
                fmt::format("If process.roles contains the 'controller' role, the node id {} must "
                            "be included in the set of voters controller.quorum.voters={}",
                            node_id_, voter_set()));
        require(!plan.advertised_controllers.empty(),
                "controller.listener.names must contain at least one value appearing in the "
                "'listeners' configuration when running the KRaft controller role");
        const std::vector<std::string> names = names_of(plan.listeners);
        require(std::all_of(plan.controller_names.begin(), plan.controller_names.end(),
                            [&](const std::string& name) { return contains(names, name); }),
                "controller.listener.names must only contain values appearing in the 'listeners' "
                "configuration when running the KRaft controller role");
    }

    void brokers(const ListenerPlan& plan) {
        const std::vector<std::string> advertised = names_of(plan.advertised_brokers);
        const std::vector<std::string> names = names_of(plan.listeners);
        require(!advertised.empty(),
                "There must be at least one broker advertised listener. Perhaps all listeners "
                "appear in controller.listener.names?");
        require(contains(advertised, plan.inter_broker_name),
                "inter.broker.listener.name must be a listener name defined in "
                "advertised.listeners. The valid options based on currently configured listeners "
                "are " +
                    joined(advertised, ","));
        require(std::all_of(advertised.begin(), advertised.end(),
                            [&](const std::string& name) { return contains(names, name); }),
                fmt::format("advertised.listeners listener names must be equal to or a subset of "
                            "the ones defined in listeners. Found {}. The valid options based on "
                            "the current configuration are {}",
                            joined(advertised, ","), joined(names, ",")));
        const std::vector<std::string> cordoned = reader_.list("cordoned.log.dirs");
        if (contains(cordoned, "*")) {
            require(cordoned.size() == 1,
                    "When cordoned.log.dirs is set to *, it must not contain "
                    "other values");
            return;
        }
        const std::vector<std::string> dirs =
            directory_paths(reader_.list(reader_.null("log.dirs") ? "log.dir" : "log.dirs"));
        std::vector<std::string> missing;
        for (const std::string& dir : directory_paths(cordoned)) {
            if (!contains(dirs, dir)) missing.push_back(dir);
        }
        require(missing.empty(),
                "All entries in cordoned.log.dirs must be present in log.dirs or "
                "log.dir. Missing entries : " +
                    joined(missing, ", "));
    }

    void addresses(const ListenerPlan& plan) {
        bool wildcard = false;
        for (const auto* list : {&plan.advertised_brokers, &plan.advertised_controllers}) {
            for (const Listener& listener : *list) {
                wildcard = wildcard || listener.host == "0.0.0.0";
            }
        }
        require(!wildcard,
                "advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. "
                "Use a routable IP address.");
        const std::string enabled =
            listener_prefix(plan.inter_broker_name) + "sasl.enabled.mechanisms";
        const auto own = reader_.raw().find(enabled);
        require(!uses_sasl(plan.inter_broker_protocol) ||
                    contains(own != reader_.raw().end() ? metadata::split_config_list(own->second)
                                                        : reader_.list("sasl.enabled.mechanisms"),
                             reader_.text("sasl.mechanism.inter.broker.protocol")),
                "sasl.mechanism.inter.broker.protocol must be included in sasl.enabled.mechanisms "
                "when SASL is used for inter-broker communication");
    }

    void sockets() {
        const int64_t queued = reader_.number("queued.max.request.bytes");
        require(queued <= 0 || queued >= reader_.number("socket.request.max.bytes"),
                "queued.max.request.bytes must be larger or equal to socket.request.max.bytes");
        per_ip();
        const int64_t idle = reader_.number("connections.max.idle.ms");
        const int64_t delay = reader_.number("connection.failed.authentication.delay.ms");
        require(idle < 0 || delay < idle,
                fmt::format("connection.failed.authentication.delay.ms={} should always be less "
                            "than connections.max.idle.ms={} to prevent failed authentication "
                            "responses from timing out",
                            delay, idle));
        metadata::BrokerConfigLayers layers;
        layers.static_file = &reader_.raw();
        if (auto refusal = metadata::check_topic_configs({}, layers)) {
            // Kafka names the topic keys here, which the file does not have.
            const int64_t least = reader_.number("log.cleaner.min.compaction.lag.ms");
            const int64_t most = reader_.number("log.cleaner.max.compaction.lag.ms");
            refuse(refusal->message,
                   least <= most ? refusal->message
                                 : fmt::format("'log.cleaner.min.compaction.lag.ms' ({}) must not exceed "
                                               "'log.cleaner.max.compaction.lag.ms' ({})",
                                               least, most));
        }
    }

    void per_ip() {
        constexpr const char* kKey = "max.connections.per.ip.overrides";
        const std::string overrides = reader_.text(kKey);
        require(
            reader_.number("max.connections.per.ip") != 0 || !overrides.empty(),
            "max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides "
            "property is set.");
        for (const std::string& pair : metadata::split_config_list(overrides)) {
            const size_t colon = pair.rfind(':');
            if (colon == std::string::npos) {
                refuse(fmt::format("Error parsing configuration property '{}': begin 0, end -1, length {}", kKey,
                                   pair.size()),
                       fmt::format("'{}': '{}' must have the form host:count", kKey, pair));
                continue;
            }
            const std::string host = pair.substr(0, colon);
            const bool known = std::all_of(host.begin(), host.end(), [](char c) {
                return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                       std::string_view("-%._:").find(c) != std::string_view::npos;
            });
            if (!known) {
                broken_.push_back(fmt::format("{} contains invalid addresses : {}", kKey, host));
            }
            const std::string count(trimmed(pair.substr(colon + 1), " "));
            const char* end = count.data() + count.size();
            int32_t number = 0;
            const auto [at, error] = std::from_chars(count.data(), end, number);
            if (error != std::errc() || at != end || number < 0) {
                refuse(fmt::format("For input string: \"{}\"", count),
                       fmt::format("'{}': the count in '{}' must be an integer between 0 and {}", kKey, pair,
                                   INT32_MAX));
            }
        }
    }

    /// Kafka parses them when it opens the listener; those of other listeners it never reads.
    void listener_keys(const ListenerPlan& plan) {
        for (const Listener& listener : plan.listeners) {
            const std::string prefix = listener_prefix(listener.name);
            for (auto own = reader_.raw().lower_bound(prefix);
                 own != reader_.raw().end() && own->first.starts_with(prefix); ++own) {
                const ConfigKey* key = metadata::find_config_key(
                    ConfigResource::Broker, std::string_view(own->first).substr(prefix.size()));
                if (key == nullptr) continue;
                const auto value = metadata::parse_config_value(*key, own->second);
                if (value.ok()) continue;
                broken_.push_back(fmt::format("{} ({})", value.status().message(), own->first));
            }
        }
    }

    /// Of a key of one of this node's listeners; others stay as they are.
    static std::string_view without_prefix(std::string_view name, const ListenerPlan* plan) {
        if (plan == nullptr) return name;
        for (const Listener& listener : plan->listeners) {
            const std::string prefix = listener_prefix(listener.name);
            if (name.starts_with(prefix)) return name.substr(prefix.size());
        }
        return name;
    }

    /// What Kafka would serve and this node does not: said at once, never ignored.
    void ours(const ListenerPlan* plan) {
        for (const auto& [name, text] : reader_.raw()) {
            const ConfigKey* key = metadata::find_config_key(ConfigResource::Broker, without_prefix(name, plan));
            if (key == nullptr || key->effect != ConfigEffect::Refused) continue;
            const char* fallback = key->default_text != nullptr ? key->default_text : "";
            const auto normal = metadata::normal_config_text(*key, text);
            if (!normal || *normal == metadata::normal_config_text(*key, fallback)) continue;
            broken_.push_back(fmt::format("'{}' cannot be {}. {}", name, *normal, key->doc));
        }
        constexpr const char* kSelector = "replica.selector.class";
        constexpr const char* kBuiltIn = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
        if (!reader_.null(kSelector) && reader_.text(kSelector) != kBuiltIn) {
            broken_.push_back(fmt::format("'{}' cannot be {}: Millrace supports only {}", kSelector,
                                          reader_.text(kSelector), kBuiltIn));
        }
        if (reader_.set("zookeeper.connect")) {
            broken_.push_back("'zookeeper.connect' is set, but Millrace supports only KRaft mode; remove the key");
        }
        domains();
        authorizer();
        for (const char* key : kHttpListenerKeys) {
            const auto address = parse_admin_listener(reader_.text(key), key);
            if (!address.ok()) broken_.push_back(address.status().message());
        }
        if (reader_.text(kRegistryListenerKey) != "none" && !says_true(reader_.text("schema.registry.enable"))) {
            broken_.push_back(fmt::format("'{}' is set, but 'schema.registry.enable' is not true", kRegistryListenerKey));
        }
        const auto path_prefix = parse_admin_path_prefix(reader_.text("admin.path.prefix"));
        if (!path_prefix.ok()) broken_.push_back(path_prefix.status().message());
        if (plan == nullptr) return;
        logins(*plan);
        single_sign_on(*plan);
    }

    void single_sign_on(const ListenerPlan& plan) {
        if (!broker_ || reader_.text("admin.oidc.client.id").empty()) return;
        metadata::BrokerConfigLayers layers;
        layers.static_file = &reader_.raw();
        std::optional<BearerListener> bearer;
        for (const Listener& listener : plan.listeners) {
            if (!uses_sasl(listener.protocol) || contains(plan.controller_names, listener.name)) continue;
            const auto sasl = make_sasl_listener(layers, listener.name);
            if (!sasl.ok()) return;  // logins() reports it
            if (sasl->bearer && (!bearer || listener.name != plan.inter_broker_name)) bearer = sasl->bearer;
        }
        if (!bearer) {
            broken_.emplace_back("'admin.oidc.client.id' needs a broker listener that offers OAUTHBEARER");
            return;
        }
        const char* key = "admin.oidc.issuer.url";
        const Status safe = security::check_issuer_url(key, reader_.set(key) ? reader_.text(key) : bearer->rules.issuer,
                                                       reader_.text(security::kAllowedUrlsKey));
        if (!safe.ok()) broken_.push_back(safe.message());
    }

    /// A listener must ask for all that its config says, and this node must be let in by the others.
    void logins(const ListenerPlan& plan) {
        metadata::BrokerConfigLayers layers;
        layers.static_file = &reader_.raw();
        const auto note = [&](const Status& status) {
            if (!status.ok() && !contains(broken_, status.message())) broken_.push_back(status.message());
        };
        const auto encryption = [&](const std::string& name, SecurityProtocol protocol, bool listens) {
            if (!uses_tls(protocol)) return;
            const auto tls = make_tls_listener(layers, name, protocol);
            note(tls.status());
            if (!listens || !tls.ok() || tls->settings.has_keystore()) return;
            broken_.push_back(fmt::format("Listener {} uses {} and has no key store: set 'ssl.keystore.location'",
                                          name, security_protocol_name(protocol)));
        };
        for (const Listener& listener : plan.listeners) {
            encryption(listener.name, listener.protocol, true);
            if (uses_sasl(listener.protocol)) note(make_sasl_listener(layers, listener.name).status());
        }
        if (broker_ && uses_sasl(plan.inter_broker_protocol)) {
            note(make_node_login(layers, plan.inter_broker_name,
                                 "sasl.mechanism.inter.broker.protocol")
                     .status());
        }
        const SecurityProtocol protocol = plan.controller_protocol();
        if (plan.controller_names.empty()) return;
        const std::string& name = plan.controller_names.front();
        if (plan.controller_listeners.empty()) encryption(name, protocol, false);
        if (!uses_sasl(protocol)) return;
        constexpr const char* kKey = "sasl.mechanism.controller.protocol";
        const auto login = make_node_login(layers, name, kKey);
        note(login.status());
        const size_t controllers = std::max(voters_.size(),
                                            reader_.list("controller.quorum.bootstrap.servers").size());
        if (controller_ && controllers > 1 && login.ok() && security::is_scram(login->mechanism)) {
            broken_.push_back(fmt::format(
                "'{}' cannot be {} with several controllers: SCRAM credentials are stored in the metadata log, "
                "which is unavailable until the controller quorum has a leader; use PLAIN",
                kKey, security::mechanism_name(login->mechanism)));
        }
    }

    void authorizer() {
        const std::string name = reader_.text("authorizer.class.name");
        if (!name.empty() && name != kAuthorizer) {
            broken_.push_back(fmt::format("'authorizer.class.name' cannot be {}: Millrace supports only {}",
                                          name, kAuthorizer));
        }
        const auto users = reader_.raw().find(kSuperUsers);
        if (users == reader_.raw().end()) return;
        const auto parsed = security::parse_super_users(users->second);
        if (!parsed.ok()) broken_.push_back(parsed.status().message());
    }

    void domains() {
        const bool fault = !reader_.null("broker.fault.domain");
        const bool update = !reader_.null("broker.update.domain");
        if (fault != update) {
            broken_.push_back("'broker.fault.domain' and 'broker.update.domain' must be set together");
        }
        for (const char* key : {"broker.fault.domain", "broker.update.domain"}) {
            if (reader_.null(key)) continue;
            const std::string text = reader_.text(key);
            if (!text.empty() && text.find('/') == std::string::npos) continue;
            broken_.push_back(fmt::format("'{}' must be a name without '/', not '{}'", key, text));
        }
    }

    const ConfigReader& reader_;
    Wording wording_;
    std::vector<std::string>& broken_;
    bool broker_ = false;
    bool controller_ = false;
    int64_t node_id_ = -1;
    std::set<int64_t> voters_;
};

void warn_of_roles(const ConfigReader& reader, std::vector<ConfigWarning>& warnings) {
    if (contains(reader.list("process.roles"), "controller")) return;
    for (const char* key : {"num.partitions", "default.replication.factor"}) {
        if (!reader.set(key)) continue;
        warnings.push_back({key,
                            "is a controller setting; a broker-only node uses it only for auto-created topics, "
                            "and Kafka 5.0 will ignore it"});
    }
}

void warn_of_logins(const ConfigReader& reader, std::vector<ConfigWarning>& warnings) {
    if (reader.set("sasl.jaas.config")) {
        warnings.push_back({"sasl.jaas.config",
                            "is ignored without a listener and mechanism prefix; "
                            "use listener.name.NAME.MECHANISM.sasl.jaas.config"});
    }
    const auto plan = plan_listeners(reader);
    if (!plan.ok()) return;
    metadata::BrokerConfigLayers layers;
    layers.static_file = &reader.raw();
    for (const Listener& listener : plan->listeners) {
        const bool asks = reader.set("ssl.client.auth") && reader.text("ssl.client.auth") != "none";
        if (listener.protocol == SecurityProtocol::SaslSsl && asks &&
            !reader.raw().contains(listener_prefix(listener.name) + "ssl.client.auth")) {
            warnings.push_back({"ssl.client.auth",
                                fmt::format("does not apply to the SASL_SSL listener {}; to use client certificates "
                                            "there too, set {}ssl.client.auth",
                                            listener.name, listener_prefix(listener.name))});
        }
        if (listener.protocol != SecurityProtocol::SaslPlaintext) continue;
        const auto sasl = make_sasl_listener(layers, listener.name);
        if (!sasl.ok() || sasl->find("PLAIN") == nullptr) continue;
        warnings.push_back({"listeners", fmt::format("includes {}, where PLAIN sends passwords unencrypted; "
                                                     "use SASL_SSL or SCRAM",
                                                     listener.name)});
    }
}

/// Kafka does not start with these (KAFKA-20843); nodes of ours always did.
void warn_of_assignors(const ConfigReader& reader, std::vector<ConfigWarning>& warnings) {
    constexpr const char* kKey = "group.consumer.assignors";
    std::set<bool> named;
    for (const std::string& name : reader.list(kKey)) {
        const bool is_range = name == "range" || name.ends_with("RangeAssignor");
        if (!is_range && name != "uniform" && !name.ends_with("UniformAssignor")) {
            warnings.push_back({kKey, "names " + name + ", which is not built in; Millrace uses uniform instead"});
        } else if (!named.insert(is_range).second) {
            warnings.push_back({kKey, "names " + name + " twice; Kafka would not start with this value"});
        }
    }
}

/// Addresses of issuers that were allowed to be in the clear.
void warn_of_open_issuers(const ConfigReader& reader, std::vector<ConfigWarning>& warnings) {
    for (const auto& [name, text] : reader.raw()) {
        const bool names_issuer = name.ends_with("sasl.oauthbearer.jwks.endpoint.url") ||
                                  name.ends_with("sasl.oauthbearer.token.endpoint.url");
        if (!names_issuer || !security::is_open_to_others(text)) continue;
        warnings.push_back({name, "uses plain HTTP to another host, so tokens can be stolen or forged on the "
                                  "network; use https"});
    }
}

/// Keys of a listener that there is not: a slip, which opens a door that was to be locked.
void warn_of_listener_keys(const ConfigReader& reader, std::vector<ConfigWarning>& warnings) {
    const auto plan = plan_listeners(reader);
    if (!plan.ok()) return;
    std::vector<std::string> known{listener_prefix(plan->inter_broker_name), listener_prefix(kAdminListenerName)};
    for (const Listener& listener : plan->listeners) known.push_back(listener_prefix(listener.name));
    for (const std::string& name : plan->controller_names) known.push_back(listener_prefix(name));
    for (const auto& [name, text] : reader.raw()) {
        if (!name.starts_with("listener.name.")) continue;
        const bool is_used = std::any_of(known.begin(), known.end(),
                                         [&](const std::string& prefix) { return name.starts_with(prefix); });
        if (!is_used) warnings.push_back({name, "has no effect: this node has no listener of that name"});
    }
}

/// A file that knows of no other node than this one.
bool looks_alone(const ConfigReader& reader) {
    const auto roles = reader.list("process.roles");
    if (!contains(roles, "broker") || !contains(roles, "controller")) return false;
    return std::max(reader.list("controller.quorum.voters").size(),
                    reader.list("controller.quorum.bootstrap.servers").size()) == 1;
}

/// With an authorizer the nodes need rights, too.
void warn_of_rights(const ConfigReader& reader, std::vector<ConfigWarning>& warnings) {
    if (reader.text("authorizer.class.name").empty()) return;
    const auto given = reader.raw().find(kSuperUsers);
    const std::string text = given == reader.raw().end() ? "" : given->second;
    const auto users = security::parse_super_users(text);
    if (!users.ok()) return;  // a broken rule says more
    if (users->empty()) {
        warnings.push_back({"authorizer.class.name",
                            "is set, but super.users is empty; add a principal that may create the first ACLs"});
        return;
    }
    if (text.find(",User:") != std::string::npos) {
        warnings.push_back({kSuperUsers, "separates principals with a comma; use semicolons"});
    }
    const auto plan = plan_listeners(reader);
    if (!plan.ok() || looks_alone(reader)) return;
    metadata::BrokerConfigLayers layers;
    layers.static_file = &reader.raw();
    const auto check = [&](const std::string& listener, SecurityProtocol protocol, const char* mechanism_key) {
        if (listener.empty()) return;
        if (protocol == SecurityProtocol::Ssl) {
            // The certificate tells, if it is asked for; this file knows that of its own listeners only.
            const auto tls = make_tls_listener(layers, listener, protocol);
            const bool is_own = std::any_of(plan->listeners.begin(), plan->listeners.end(),
                                            [&](const Listener& own) { return own.name == listener; });
            if (!is_own || !tls.ok() || tls->settings.client_auth != security::TlsClientAuth::None) return;
        }
        std::string user = "User:ANONYMOUS";
        if (uses_sasl(protocol)) {
            const auto login = make_node_login(layers, listener, mechanism_key);
            if (!login.ok() || login->user.empty()) return;  // its token tells
            user = "User:" + login->user;
        }
        if (users->contains(user)) return;
        warnings.push_back({kSuperUsers, fmt::format("lacks {}, the principal that nodes use on listener {}; add it, "
                                                     "or grant it CLUSTER_ACTION with an ACL{}",
                                                     user, listener,
                                                     protocol == SecurityProtocol::Ssl
                                                         ? "; set ssl.client.auth=required to authenticate nodes"
                                                         : "")});
    };
    check(plan->inter_broker_name, plan->inter_broker_protocol, "sasl.mechanism.inter.broker.protocol");
    if (plan->controller_names.empty()) return;
    check(plan->controller_names.front(), plan->controller_protocol(), "sasl.mechanism.controller.protocol");
}

/// The topics behind groups and transactions are made when the first client asks. Where they cannot
/// be, clients wait for ever, and nothing tells them why.
void warn_of_coordinator_topics(const ConfigReader& reader, std::vector<ConfigWarning>& warnings) {
    const int64_t copies = reader.number("transaction.state.log.replication.factor");
    const int64_t offset_copies = reader.number("offsets.topic.replication.factor");
    if (!looks_alone(reader) || std::max(offset_copies, copies) <= 1) return;
    constexpr const char* kAlone = "will not work until the cluster has enough brokers; for a single node, set";
    if (copies <= 1) {
        warnings.push_back({"offsets.topic.replication.factor",
                            fmt::format("is {}: consumer groups {} it to 1", offset_copies, kAlone)});
    } else if (offset_copies <= 1) {
        warnings.push_back({"transaction.state.log.replication.factor",
                            fmt::format("is {}: transactions {} it to 1", copies, kAlone)});
    } else {
        warnings.push_back({"offsets.topic.replication.factor",
                            fmt::format("is {} and transaction.state.log.replication.factor is {}: consumer groups "
                                        "and transactions {} both to 1",
                                        offset_copies, copies, kAlone)});
    }
}

void warn_of_share_state_topic(const ConfigReader& reader, std::vector<ConfigWarning>& warnings) {
    constexpr const char* kKey = "share.coordinator.state.topic.replication.factor";
    if (!looks_alone(reader) || reader.number(kKey) <= 1) return;
    warnings.push_back({kKey, fmt::format("is {}: share groups will not work until the cluster has enough brokers; "
                                          "for a single node, set it to 1",
                                          reader.number(kKey))});
}

}  // namespace

std::vector<std::string> broken_rules(const ConfigReader& reader, Wording wording) {
    std::vector<std::string> broken;
    Rules(reader, wording, broken).run();
    return broken;
}

std::vector<ConfigWarning> config_warnings(const ConfigReader& reader) {
    std::vector<ConfigWarning> warnings;
    for (const auto& [name, text] : reader.raw()) {
        if (name.starts_with("listener.name.") || name.starts_with("config.providers.")) continue;
        if (is_tiered_plugin_key(reader.raw(), name)) continue;
        if (name == kSuperUsers || name == kAllowWithoutAcl) {
            if (!reader.text("authorizer.class.name").empty()) continue;
            warnings.push_back({name, std::string("has no effect without authorizer.class.name=") + kAuthorizer});
            continue;
        }
        const ConfigKey* key = metadata::find_config_key(ConfigResource::Broker, name);
        if (key == nullptr) {
            std::string hint = "is not a known config key and is ignored";
            const auto near = metadata::nearest_config_keys(ConfigResource::Broker, name);
            if (!near.empty()) hint += "; did you mean '" + near.front() + "'?";
            warnings.push_back({name, hint});
        } else if (name.starts_with("maintenance.") || name == metadata::kPlanAuthorizationKey) {
            warnings.push_back({name, "has no effect in the config file; it is a dynamic cluster-wide config"});
        } else if (key->effect == ConfigEffect::NoEffect &&
                   metadata::normal_config_text(*key, text) !=
                       metadata::normal_config_text(
                           *key, key->default_text != nullptr ? key->default_text : "")) {
            warnings.push_back({name, "has no effect in Millrace; see millrace config reference " + name});
        }
    }
    if (reader.set("log.cleaner.enable") && !reader.flag("log.cleaner.enable")) {
        warnings.push_back({"log.cleaner.enable",
                            "is deprecated; with false, compacted topics grow without limit"});
    }
    const int64_t heartbeat = reader.number("broker.heartbeat.interval.ms");
    if (heartbeat * 2 > reader.number("broker.session.timeout.ms")) {
        warnings.push_back({"broker.heartbeat.interval.ms",
                            "should be at most half of broker.session.timeout.ms"});
    }
    warn_of_roles(reader, warnings);
    warn_of_assignors(reader, warnings);
    warn_of_share_and_streams_keys(reader, warnings);
    warn_of_logins(reader, warnings);
    warn_of_listener_keys(reader, warnings);
    warn_of_open_issuers(reader, warnings);
    warn_of_rights(reader, warnings);
    if (contains(reader.list("process.roles"), "broker")) {
        warn_of_coordinator_topics(reader, warnings);
        warn_of_share_state_topic(reader, warnings);
    }
    return warnings;
}

}  // namespace millrace::config
