// src/config/logins.cc: JAAS entries, mechanisms and their lifetimes, by listener.
#include "millrace/config/logins.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "config/config_listeners.h"
#include "millrace/base/text.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/security/bearer_source.h"
#include "millrace/security/jaas.h"

namespace millrace::config {
namespace {

using metadata::BrokerConfigLayers;
using security::LoginModule;
using security::Mechanism;

constexpr std::string_view kJaasKey = "sasl.jaas.config";
constexpr std::string_view kHandlerKey = "sasl.server.callback.handler.class";
constexpr std::string_view kSessionKey = "connections.max.reauth.ms";
constexpr std::string_view kMechanismsKey = "sasl.enabled.mechanisms";
constexpr std::string_view kConnectionStringsKey = "sasl.plain.connection.strings";
constexpr std::string_view kUnsecuredKey = "sasl.oauthbearer.allow.unsecured";
constexpr std::string_view kKeysUrlKey = "sasl.oauthbearer.jwks.endpoint.url";
/// What Kafka uses where no handler is named; to name them changes nothing.
constexpr std::string_view kOwnHandlers[] = {
    "org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler",
    "org.apache.kafka.common.security.scram.internals.ScramServerCallbackHandler"};
constexpr std::string_view kTokenHandler =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
constexpr std::string_view kTokenHandlerOfKafka3 =
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler";
constexpr std::string_view kUnsecuredHandler =
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured."
    "OAuthBearerUnsecuredValidatorCallbackHandler";
constexpr std::string_view kOwnValidators[] = {
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
    "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator"};

Status fault(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

/// "listener.name.client.scram-sha-256.sasl.jaas.config"
std::string mechanism_key(std::string_view listener, Mechanism mechanism, std::string_view key) {
    return listener_prefix(listener) + lower_case(security::mechanism_name(mechanism)) + "." +
           std::string(key);
}

/// The first of these keys that has a value; its default is that of the last.
std::optional<std::string> first_value(const BrokerConfigLayers& layers,
                                       std::initializer_list<std::string> keys) {
    for (const std::string& key : keys) {
        if (auto value = metadata::effective_broker_value(layers, key)) return value;
    }
    return std::nullopt;
}

std::string known_mechanisms() {
    return joined(security::kMechanisms, ", ", security::mechanism_name);
}

/// The JAAS entry of a listener and mechanism; nothing when it has none.
Result<std::optional<security::JaasEntry>> jaas_of(const BrokerConfigLayers& layers,
                                                   std::string_view listener,
                                                   Mechanism mechanism) {
    const std::string key = mechanism_key(listener, mechanism, kJaasKey);
    const auto text = metadata::effective_broker_value(layers, key);
    if (!text) return std::optional<security::JaasEntry>();
    auto entry = security::parse_jaas(*text);
    if (!entry.ok()) return fault(fmt::format("'{}': {}", key, entry.status().message()));
    const LoginModule wanted = security::login_module_of(mechanism);
    if (entry->module != wanted) {
        return fault(fmt::format("'{}' must begin with {}", key,
                                 security::login_module_class(wanted)));
    }
    return std::optional(*std::move(entry));
}

Result<Duration> session_max(const BrokerConfigLayers& layers, std::string_view listener,
                             Mechanism mechanism) {
    const std::string own = mechanism_key(listener, mechanism, kSessionKey);
    const std::string mechanism_alone =
        lower_case(security::mechanism_name(mechanism)) + "." + std::string(kSessionKey);
    const auto text = first_value(layers, {own, listener_prefix(listener) + std::string(kSessionKey),
                                           mechanism_alone, std::string(kSessionKey)});
    const auto* row = metadata::find_config_key(metadata::ConfigResource::Broker, kSessionKey);
    const auto value = metadata::parse_config_value(*row, text.value_or(row->default_text));
    if (!value.ok()) return fault(fmt::format("{} ({})", value.status().message(), own));
    return milliseconds(std::max<int64_t>(std::get<int64_t>(*value), 0));
}

/// Another class would ask another store for passwords; ours would then be the wrong ones.
Status check_handler(const BrokerConfigLayers& layers, std::string_view listener,
                     Mechanism mechanism) {
    const std::string key = mechanism_key(listener, mechanism, kHandlerKey);
    const auto name =
        first_value(layers, {key, listener_prefix(listener) + std::string(kHandlerKey), std::string(kHandlerKey)});
    if (!name || name->empty() ||
        std::find(std::begin(kOwnHandlers), std::end(kOwnHandlers), *name) != std::end(kOwnHandlers)) {
        return {};
    }
    return fault(fmt::format("'{}' cannot be {}: Millrace cannot load Java classes. It authenticates the users in "
                             "sasl.jaas.config and SCRAM users",
                             key, *name));
}

/// One key of a listener's mechanism: with both prefixes, with the listener's, or with none. Out of the
/// file alone: what decides whose word counts is not changed over the network.
class ListenerKeys {
  public:
    ListenerKeys(const BrokerConfigLayers& layers, std::string_view listener, Mechanism mechanism)
        : listener_(listener), mechanism_(mechanism) {
        file_.static_file = layers.static_file;
    }
    std::string text(std::string_view key) const {
        return first_value(file_, {mechanism_key(listener_, mechanism_, key),
                                   listener_prefix(listener_) + std::string(key), std::string(key)})
            .value_or(std::string());
    }
    bool is_on(std::string_view key) const { return says_true(text(key)); }
    Result<int64_t> number(std::string_view key) const {
        const auto* row = metadata::find_config_key(metadata::ConfigResource::Broker, key);
        const auto value = metadata::parse_config_value(*row, text(key));
        if (!value.ok()) return value.status();
        return std::get<int64_t>(*value);
    }

  private:
    BrokerConfigLayers file_;
    std::string_view listener_;
    Mechanism mechanism_;
};

Result<BearerListener> unsigned_tokens(const ListenerKeys& keys, std::string_view listener,
                                       const security::JaasEntry& entry) {
    if (!keys.is_on(kUnsecuredKey)) {
        return fault(fmt::format(
            "Listener {} offers OAUTHBEARER without token validation, so any client could claim any principal. "
            "Set '{}' to {}, and '{}' to the URL of the issuer's JWKS. For development only, set '{}' to "
            "true instead",
            listener, mechanism_key(listener, Mechanism::OauthBearer, kHandlerKey), kTokenHandler,
            kKeysUrlKey, kUnsecuredKey));
    }
    BearerListener result;
    result.rules.is_signed = false;
    const auto option = [&](std::string_view name, std::string otherwise) {
        const std::string_view value = entry.option("unsecuredValidator" + std::string(name));
        return value.empty() ? std::move(otherwise) : std::string(value);
    };
    result.rules.subject_claim = option("PrincipalClaimName", "sub");
    result.rules.scope_claim = option("ScopeClaimName", "scope");
    for (std::string rest = option("RequiredScope", ""); !rest.empty();) {
        const std::string one = rest.substr(0, rest.find(' '));
        rest.erase(0, one.size() + 1);
        if (!one.empty()) result.rules.required_scope.push_back(one);
    }
    const metadata::ConfigKey* milliseconds_row =
        metadata::find_config_key(metadata::ConfigResource::Broker, kSessionKey);
    const auto skew = metadata::parse_config_value(*milliseconds_row, option("AllowableClockSkewMs", "0"));
    if (!skew.ok() || std::get<int64_t>(*skew) < 0) {
        return fault("'unsecuredValidatorAllowableClockSkewMs' must be a number of milliseconds");
    }
    result.rules.clock_skew = milliseconds(std::get<int64_t>(*skew));
    return result;
}

Result<BearerListener> signed_tokens(const ListenerKeys& keys, const security::JaasEntry& entry) {
    BearerListener result;
    result.keys_url = keys.text(kKeysUrlKey);
    if (result.keys_url.empty()) {
        return fault(fmt::format("'{}' must be set to the https: or file: URL of the issuer's JWKS",
                                 kKeysUrlKey));
    }
    const bool is_file = result.keys_url.starts_with("file:");
    if (is_file) {
        result.keys_file = security::path_of_url(std::exchange(result.keys_url, {}));
    }
    if (is_file && result.keys_file.empty()) {
        return fault(fmt::format("'{}' must have the form https://host/path or file:/path", kKeysUrlKey));
    }
    if (!is_file) {
        MILLRACE_TRY(security::check_issuer_url(kKeysUrlKey, result.keys_url, keys.text(security::kAllowedUrlsKey)));
    }
    const std::string validator = keys.text("sasl.oauthbearer.jwt.validator.class");
    if (std::find(std::begin(kOwnValidators), std::end(kOwnValidators), validator) ==
        std::end(kOwnValidators)) {
        return fault(fmt::format("'sasl.oauthbearer.jwt.validator.class' cannot be {}: Millrace supports only "
                                 "Kafka's DefaultJwtValidator and BrokerJwtValidator",
                                 validator));
    }
    MILLRACE_TRY_ASSIGN(result.trust, security::authorities_of(entry));
    result.rules.audiences = metadata::split_config_list(keys.text("sasl.oauthbearer.expected.audience"));
    result.rules.issuer = keys.text("sasl.oauthbearer.expected.issuer");
    result.rules.subject_claim = keys.text("sasl.oauthbearer.sub.claim.name");
    const auto must_have = [&](bool has, std::string_view what) {
        const std::string allow = fmt::format("sasl.oauthbearer.allow.unverified.{}", what);
        if (has || keys.is_on(allow)) return Status();
        return fault(fmt::format("'sasl.oauthbearer.expected.{}' must be set; to accept tokens without this check, "
                                 "set '{}=true'",
                                 what, allow));
    };
    MILLRACE_TRY(must_have(!result.rules.audiences.empty(), "audience"));
    MILLRACE_TRY(must_have(!result.rules.issuer.empty(), "issuer"));
    MILLRACE_TRY_ASSIGN(const int64_t skew, keys.number("sasl.oauthbearer.clock.skew.seconds"));
    result.rules.clock_skew = seconds(std::max<int64_t>(skew, 0));
    // A look at a file costs little, and so a change in it is noticed at the next login.
    constexpr Duration kFileInterval = seconds(1);
    MILLRACE_TRY_ASSIGN(const int64_t refresh, keys.number("sasl.oauthbearer.jwks.endpoint.refresh.ms"));
    result.reading.refresh_interval = is_file ? kFileInterval : milliseconds(std::max<int64_t>(refresh, 1));
    MILLRACE_TRY_ASSIGN(const int64_t least, keys.number("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"));
    result.reading.retry_min = milliseconds(std::max<int64_t>(least, 1));
    MILLRACE_TRY_ASSIGN(const int64_t most, keys.number("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"));
    result.reading.retry_max = milliseconds(std::max(most, std::max<int64_t>(least, 1)));
    return result;
}

/// The class names of Kafka are a switch between signed and unsigned tokens.
Result<BearerListener> make_bearer_listener(const BrokerConfigLayers& layers, std::string_view listener,
                                            const security::JaasEntry& entry) {
    const ListenerKeys keys(layers, listener, Mechanism::OauthBearer);
    const std::string handler = keys.text(kHandlerKey);
    if (handler == kTokenHandler || handler == kTokenHandlerOfKafka3 ||
        (handler.empty() && !keys.text(kKeysUrlKey).empty())) {
        return signed_tokens(keys, entry);
    }
    if (handler.empty() || handler == kUnsecuredHandler) return unsigned_tokens(keys, listener, entry);
    return fault(fmt::format("'{}' cannot be {}: Millrace cannot load Java classes; use {}",
                             mechanism_key(listener, Mechanism::OauthBearer, kHandlerKey), handler,
                             kTokenHandler));
}

Result<KerberosListener> make_kerberos_listener(const BrokerConfigLayers& layers, std::string_view listener,
                                                const std::optional<security::JaasEntry>& entry) {
    if (!entry || entry->option("keyTab").empty()) {
        return fault(fmt::format(
            "Listener {} offers GSSAPI and has no keytab: set '{}' to {} required useKeyTab=true storeKey=true "
            "keyTab=\"/etc/millrace/node.keytab\" principal=\"kafka/HOST@REALM\"; or remove GSSAPI from '{}' "
            "(supported mechanisms: {})",
            listener, mechanism_key(listener, Mechanism::Gssapi, kJaasKey),
            security::login_module_class(LoginModule::Kerberos), kMechanismsKey, known_mechanisms()));
    }
    constexpr std::string_view kRulesKey = "sasl.kerberos.principal.to.local.rules";
    const auto rules = first_value(layers, {mechanism_key(listener, Mechanism::Gssapi, kRulesKey),
                                            listener_prefix(listener) + std::string(kRulesKey),
                                            std::string(kRulesKey)});
    auto names = security::KerberosNames::parse(metadata::split_config_list(rules.value_or("DEFAULT")));
    if (!names.ok()) return fault(fmt::format("'{}': {}", kRulesKey, names.status().message()));
    return KerberosListener{std::string(entry->option("keyTab")), *std::move(names)};
}

}  // namespace

const SaslListener::Offer* SaslListener::find(std::string_view mechanism) const {
    for (const Offer& offer : offers) {
        if (mechanism == security::mechanism_name(offer.mechanism)) return &offer;
    }
    return nullptr;
}

Result<SaslListener> make_sasl_listener(const BrokerConfigLayers& layers,
                                        std::string_view listener) {
    const std::string key = listener_prefix(listener) + std::string(kMechanismsKey);
    const std::string names =
        first_value(layers, {key, std::string(kMechanismsKey)}).value_or(std::string());
    SaslListener result;
    for (const std::string& name : metadata::split_config_list(names)) {
        const auto known = security::find_mechanism(name);
        if (!known) {
            return fault(fmt::format("'{}' names the unsupported SASL mechanism {}; use any of {}",
                                     kMechanismsKey, name, known_mechanisms()));
        }
        const Mechanism mechanism = *known;
        if (result.find(name) != nullptr) continue;
        if (security::has_password(mechanism)) MILLRACE_TRY(check_handler(layers, listener, mechanism));
        MILLRACE_TRY_ASSIGN(const Duration most, session_max(layers, listener, mechanism));
        MILLRACE_TRY_ASSIGN(const auto entry, jaas_of(layers, listener, mechanism));
        if (mechanism == Mechanism::Plain) {
            if (!entry) {
                return fault(fmt::format(
                    "Listener {} offers PLAIN and has no users: set '{}', or name a JAAS file in "
                    "java.security.auth.login.config",
                    listener, mechanism_key(listener, mechanism, kJaasKey)));
            }
            result.plain_users = security::plain_users(*entry);
            result.connection_strings =
                ListenerKeys(layers, listener, mechanism).is_on(kConnectionStringsKey);
        }
        if (mechanism == Mechanism::Gssapi) {
            MILLRACE_TRY_ASSIGN(result.kerberos, make_kerberos_listener(layers, listener, entry));
        }
        if (mechanism == Mechanism::OauthBearer) {
            MILLRACE_TRY_ASSIGN(result.bearer, make_bearer_listener(layers, listener,
                                                                    entry.value_or(security::JaasEntry())));
        }
        result.offers.push_back({mechanism, most});
    }
    if (result.offers.empty()) {
        return fault(fmt::format("Listener {} uses SASL and offers no mechanism: set '{}' to any of {}",
                                 listener, kMechanismsKey, known_mechanisms()));
    }
    return result;
}

namespace {

Result<security::SaslClient::Options> kerberos_login(const BrokerConfigLayers& layers,
                                                     std::string_view listener, const std::string& key) {
    security::SaslClient::Options login;
    login.mechanism = Mechanism::Gssapi;
    MILLRACE_TRY_ASSIGN(const auto entry, jaas_of(layers, listener, login.mechanism));
    if (!entry) {
        return fault(fmt::format("'{}' is GSSAPI (the default), but '{}' is not set. Set it to a JAAS entry with a "
                                 "keytab, or choose another mechanism (supported: {})",
                                 key, mechanism_key(listener, login.mechanism, kJaasKey), known_mechanisms()));
    }
    MILLRACE_TRY_ASSIGN(const KerberosListener rules, make_kerberos_listener(layers, listener, entry));
    login.kerberos_user.keytab = rules.keytab;
    login.kerberos_user.principal = entry->option("principal");
    const std::string service(entry->option("serviceName"));
    const ListenerKeys keys(layers, listener, login.mechanism);
    login.kerberos_user.service = service.empty() ? keys.text("sasl.kerberos.service.name") : service;
    const std::string_view principal = login.kerberos_user.principal;
    const size_t realm = principal.find('@');
    if (realm == std::string_view::npos || login.kerberos_user.service.empty()) {
        return fault(fmt::format("'{}' needs principal=\"kafka/HOST@REALM\", and 'sasl.kerberos.service.name' "
                                 "must be set (usually kafka), so that this node can authenticate to other nodes",
                                 mechanism_key(listener, login.mechanism, kJaasKey)));
    }
    auto name = rules.names.local_name(principal, principal.substr(realm + 1));
    if (!name.ok()) return fault(fmt::format("{}: {}", principal, name.status().message()));
    login.user = *std::move(name);
    return login;
}

/// The same JAAS entry says which tokens the listener takes and, with other options, where this node's come from.
Result<security::SaslClient::Options> bearer_login(const BrokerConfigLayers& layers, std::string_view listener,
                                                   const std::string& key) {
    security::SaslClient::Options login;
    login.mechanism = Mechanism::OauthBearer;
    MILLRACE_TRY_ASSIGN(const auto entry, jaas_of(layers, listener, login.mechanism));
    const ListenerKeys keys(layers, listener, login.mechanism);
    auto source = security::read_bearer_source(
        entry.value_or(security::JaasEntry()),
        [&](std::string_view name) { return std::optional(keys.text(name)); });
    if (!source.ok()) {
        return fault(fmt::format("'{}' is OAUTHBEARER, but on listener {}: {} (JAAS options are read from '{}')",
                                 key, listener, source.status().message(),
                                 mechanism_key(listener, login.mechanism, kJaasKey)));
    }
    login.user = source->user();
    login.bearer_source = std::make_shared<const security::BearerSource>(*std::move(source));
    return login;
}

}  // namespace

Result<security::SaslClient::Options> make_node_login(const BrokerConfigLayers& layers,
                                                      std::string_view listener,
                                                      std::string_view mechanism_key_name) {
    const std::string key(mechanism_key_name);
    const std::string name = metadata::effective_broker_value(layers, key).value_or(std::string());
    const auto mechanism = security::find_mechanism(name);
    if (mechanism == Mechanism::Gssapi) return kerberos_login(layers, listener, key);
    if (mechanism == Mechanism::OauthBearer) return bearer_login(layers, listener, key);
    if (!mechanism) {
        return fault(fmt::format("'{}' is the unsupported SASL mechanism {}; use one of {}",
                                 key, name, known_mechanisms()));
    }
    security::SaslClient::Options login;
    login.mechanism = *mechanism;
    MILLRACE_TRY_ASSIGN(const auto entry, jaas_of(layers, listener, login.mechanism));
    if (entry) {
        login.user = entry->option("username");
        login.password = entry->option("password");
    }
    if (!login.user.empty() && !login.password.empty()) return login;
    return fault(fmt::format("'{}' needs username=\"...\" password=\"...\", so that this node can "
                             "authenticate to other nodes",
                             mechanism_key(listener, login.mechanism, kJaasKey)));
}

NodeLogins node_logins(const BrokerConfig& config) {
    const auto plan = plan_listeners(ConfigReader(config.raw));
    MILLRACE_ASSERT(plan.ok(), "the config was checked");
    const auto layers = config_layers(config, nullptr, nullptr);
    const auto login = [&](std::string_view listener, std::string_view key) {
        auto made = make_node_login(layers, listener, key);
        MILLRACE_ASSERT(made.ok(), "the config was checked");
        return std::optional(*std::move(made));
    };
    NodeLogins logins;
    if (config.broker_role && uses_sasl(plan->inter_broker_protocol)) {
        logins.brokers = login(plan->inter_broker_name, "sasl.mechanism.inter.broker.protocol");
    }
    if (uses_sasl(plan->controller_protocol())) {
        logins.controllers =
            login(plan->controller_names.front(), "sasl.mechanism.controller.protocol");
    }
    return logins;
}

}  // namespace millrace::config
