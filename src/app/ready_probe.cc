// src/app/ready_probe.cc: one HTTP request to the admin listener, with or without TLS.
#include "app/ready_probe.h"

#include <chrono>
#include <string>

#include "app/config_sources.h"
#include "app/plain_http_connection.h"
#include "millrace/config/admin_listener.h"
#include "millrace/config/tls.h"
#include "millrace/transport/tls_context.h"

namespace millrace::app {
namespace {

/// Connects to what listens on `host` in this container.
bool connect_locally(PlainHttpConnection& connection, const std::string& host, int port) {
    return connection.connect(host == "0.0.0.0" || host == "::" ? "" : host, port).ok();
}

/// Trusts the admin listener's own certificate, whatever names it has, and presents it when asked.
bool encrypt_as_node(PlainHttpConnection& connection, const config::BrokerConfig& config) {
    auto tls = config::make_tls_listener(config::config_layers(config, nullptr, nullptr),
                                         config::kAdminListenerName, SecurityProtocol::Ssl);
    if (!tls.ok()) return false;
    security::TlsSettings& settings = tls->settings;
    settings.truststore_location = settings.keystore_location;
    settings.truststore_password = settings.keystore_password;
    settings.truststore_certificates = settings.keystore_certificate_chain;
    settings.checks_host_name = false;
    const auto context = transport::TlsContext::make(settings, transport::TlsSide::Client,
                                                     config::kAdminListenerName);
    return context.ok() && connection.encrypt(*context).ok();
}

}  // namespace

std::optional<bool> ask_own_node(int timeout_ms) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms);
    const ConfigFile file = own_container_config();
    const auto config = config::make_broker_config(file.values);
    if (!config.ok()) return std::nullopt;
    const auto admin = config::parse_admin_listener(config->text("admin.listeners"));
    if (!admin.ok() || !*admin) return std::nullopt;
    PlainHttpConnection connection(deadline);
    if (!connect_locally(connection, (*admin)->host, (*admin)->port) ||
        ((*admin)->has_tls && !encrypt_as_node(connection, *config))) {
        return std::nullopt;
    }
    const auto response =
        connection.ask(plain_http_text({"localhost"}, {"GET", "/health/ready", ""}));
    const int status = response.ok() ? response->status : 0;
    if (status != 200 && status != 503) return std::nullopt;
    // Containers that share a network may share the default port too: the answer is then that of
    // the node that took the port first. The image's own file says nothing about `start FILE`.
    if (config->raw.contains("admin.listeners") || file.path == kImageConfig) return status == 200;
    for (const config::Listener& listener : config->listeners) {
        PlainHttpConnection own(deadline);
        if (listener.port != 0 && !connect_locally(own, listener.host, listener.port)) {
            return false;
        }
    }
    return status == 200;
}

}  // namespace millrace::app
