// include/millrace/config/tls.h: what the config says of TLS, listener by listener.
//
// listener.name.<listener>.ssl.* wins over ssl.*; what a listener has also serves this node when it connects
// to listeners of that name elsewhere (ChannelBuilders, SaslChannelBuilder).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/security_protocol.h"
#include "millrace/config/config.h"
#include "millrace/security/certificate_status.h"
#include "millrace/security/tls_settings.h"

namespace millrace::config {

constexpr bool uses_tls(SecurityProtocol protocol) {
    return protocol == SecurityProtocol::Ssl || protocol == SecurityProtocol::SaslSsl;
}

struct TlsListener {
    security::TlsSettings settings;
    std::string principal_rules;  // ssl.principal.mapping.rules
};

/// InvalidInput names the keys that do not go together.
Result<TlsListener> make_tls_listener(const metadata::BrokerConfigLayers& layers,
                                      std::string_view listener, SecurityProtocol protocol);

/// The listeners at which this node meets the others.
struct LinkListener {
    std::string name;
    SecurityProtocol protocol = SecurityProtocol::Plaintext;
};
struct LinkListeners {
    LinkListener controllers;
    LinkListener brokers;
};
/// REQUIRES: the checks of make_broker_config.
LinkListeners link_listeners(const BrokerConfig& config);

/// The port that opens key stores before a dynamic config may name them (SslFactory.validateReconfiguration).
class StoreCheck {
  public:
    /// Whether the stores that `config` names, all of this node's values, could take the place of those in use.
    /// `named`: the ssl.* keys in the request; the files of their listeners are read again. Blocks; from any thread.
    virtual metadata::ConfigCheck check(const metadata::ConfigMap& config,
                                        const std::vector<std::string>& named) const = 0;
    /// Those in use, listener by listener. From any thread.
    virtual std::vector<security::ListenerCertificates> certificates() const = 0;

  protected:
    ~StoreCheck() = default;
};
/// In Kafka's words: `exception`, with the name of its class in front, is what Kafka's own check throws; `reason`
/// says what it leaves out, and may be empty.
metadata::ConfigRefusal refuse_stores(const std::string& exception, const std::string& reason);

}  // namespace millrace::config
