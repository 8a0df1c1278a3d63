// tools/cli/client/login.h: how this process connects to listeners: by TLS or not, and as whom.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "millrace/base/bytes.h"
#include "millrace/security/tls_settings.h"
#include "millrace/transport/tls_context.h"

namespace millrace::cli {

/// Takes security.protocol, sasl.mechanism, sasl.jaas.config and ssl.* as Kafka's clients read them, and
/// leaves the others. From then on every connection of this process is made so. Throws Failure.
void take_login(const std::map<std::string, std::string>& properties);

struct SecurityProtocol {
    bool has_tls = false;
    bool has_sasl = false;
};
/// Parts of take_login that leave this process's login as it is. They throw Failure.
SecurityProtocol read_protocol(const std::map<std::string, std::string>& properties);
security::TlsSettings read_tls(const std::map<std::string, std::string>& properties);
std::shared_ptr<const transport::TlsContext> make_tls_context(const std::map<std::string, std::string>& properties);

/// Replaces the placeholders of config.providers, and leaves the keys of the providers out. Throws Failure.
std::map<std::string, std::string> with_provided_values(const std::map<std::string, std::string>& properties);
/// True for the keys that take_login reads.
bool is_login_key(const std::string& key);

/// Whether connections authenticate by SASL, and whether they have a certificate to show.
bool has_sasl_user();
bool has_client_certificate();

/// The principal of this process's connections, as far as a client can know it.
struct ClientPrincipal {
    std::string name;               // "User:alice"; empty if only the broker knows it
    bool from_certificate = false;  // the broker may map the subject to another name
};
ClientPrincipal client_principal();

/// With what new connections are encrypted; null: not at all.
std::shared_ptr<const transport::TlsContext> tls_of_connections();
/// Logs in on a new connection to `server`, where a login was taken. `ask` sends a request, header and
/// body, and returns its answer.
void log_in(const std::string& server, const std::function<Buffer(const Buffer& request)>& ask);

}  // namespace millrace::cli
