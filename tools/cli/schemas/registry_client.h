// tools/cli/schemas/registry_client.h: a command's blocking way to a schema registry.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cli/client/client.h"
#include "millrace/registry/lookup.h"
#include "millrace/wire/service_call.h"

namespace millrace::cli {

/// Adds --registry URL. `url` must outlive the parse.
void add_registry_option(Command command, std::string& url);

class RegistryClient {
  public:
    /// With an empty `url` it asks a broker. Otherwise it uses HTTP, with the user and password in
    /// MILLRACE_REGISTRY_USER_INFO. It connects with the first request, and has its own connection.
    RegistryClient(const Context& context, std::string url);

    /// Each request has the whole --timeout. Throws Failure if there is no response; its
    /// kafka_error is INVALID_CONFIG if the broker has no registry.
    registry::Response send(const registry::Request& request);
    /// The same for a whole look-up. Lookup::result() describes the errors.
    Result<registry::ResolvedSchema> resolve(registry::Lookup lookup);
    /// Its brokers are asked when the bootstrap servers are down. It must outlive every request.
    void use_brokers_of(const Client& reader) { reader_ = &reader; }
    /// Inside a node, in place of a connection to a broker.
    using CallService =
        std::function<std::optional<wire::ServiceResponse>(const std::string& body)>;
    void use_service(CallService call) { call_ = std::move(call); }

  private:
    registry::Response send_by_http(const registry::Request& request) const;
    registry::Response send_to_broker(const registry::Request& request);
    std::optional<wire::ServiceResponse> call_broker(const std::string& body);

    CallService call_;
    const Context& context_;
    std::string url_;
    std::unique_ptr<Client> client_;
    const Client* reader_ = nullptr;
};

}  // namespace millrace::cli
