// include/millrace/config/security_keys.h: which keys hold secrets, and which concern security.
//
// Kafka ignores keys that it does not know. An ignored security key can leave a listener open, so
// such a key stops the start.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/config/config.h"

namespace millrace::config {

/// A key of type PASSWORD, with or without a prefix (listener, mechanism, plug-in).
bool is_secret_key(std::string_view key);
/// Whether a word of the name, known or not, is one of TLS, authentication or ACLs.
bool concerns_security(std::string_view name);
/// Also a key that is not in the table and whose name suggests a secret, such as a misspelt one.
bool may_hold_secret(std::string_view key);

/// Whether tiered storage is on, and the key is one that Kafka hands to its plugins (rsm.config.*,
/// rlmm.config.*). These are not in the table, and may hold secrets.
bool is_tiered_plugin_key(const metadata::ConfigMap& raw, std::string_view key);

/// The listeners of a config that has not been checked yet.
struct ListenersInUse {
    /// The node's own, and on a broker without the controller role the one of the controllers.
    std::vector<Listener> listeners;
    /// Every name with a protocol in listener.security.protocol.map, and the admin listener.
    std::vector<std::string> declared_names;
    std::vector<std::string> controller_names;
    std::string inter_broker_name;
};
/// Nothing when the listeners cannot be parsed; the checks of the config report why.
std::optional<ListenersInUse> listeners_in_use(const metadata::ConfigMap& raw);

/// Security settings that the node would not apply. Each text is a sentence that names its key.
/// A value that equals what the node does anyway is not reported.
std::vector<ConfigWarning> unapplied_security_keys(const metadata::ConfigMap& raw);

}  // namespace millrace::config
