// src/app/outside_registry.cc: the credentials and stores for an outside registry, and its
// failover.
#include "app/outside_registry.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "millrace/base/text.h"
#include "millrace/transport/documents.h"

namespace millrace::app {
namespace {

constexpr size_t kRegistryServersMax = 8;
constexpr Duration kRegistryTimeMax = seconds(5);

struct RegistryServers {
    std::vector<std::string> urls;
    transport::RestRequest request;
    size_t current = 0;

    Result<registry::Response> get(const std::string& path) {
        for (size_t tried = 1;; ++tried) {
            request.url = std::string(trimmed_end(urls[current], "/")) + path;
            Result<transport::RestResponse> response =
                transport::call_rest_api(request, {kRegistryTimeMax, kRegistryTimeMax});
            const bool failed = !response.ok() || response->status >= 500;
            if (failed) current = (current + 1) % urls.size();
            if (failed && tried < urls.size()) continue;
            if (!response.ok()) return response.status();
            return registry::Response{response->status, std::move(response->body)};
        }
    }
};

Result<security::TlsSettings> registry_stores(const config::BrokerConfig& config) {
    const auto text = [&config](const char* name) {
        return config.text(fmt::format("schema.registry.ssl.{}", name));
    };
    const auto password = [&text](const char* name) {
        return text(name).empty() ? std::nullopt : std::optional(text(name));
    };
    // The bytes of a store tell its type.
    security::TlsSettings tls;
    tls.keystore_location = text("keystore.location");
    tls.keystore_key = text("keystore.key");
    tls.keystore_certificate_chain = text("keystore.certificate.chain");
    tls.keystore_password = password("keystore.password");
    tls.key_password = password("key.password");
    tls.truststore_location = text("truststore.location");
    tls.truststore_certificates = text("truststore.certificates");
    tls.truststore_password = password("truststore.password");
    const Status readable = transport::check_rest_stores(tls);
    if (readable.ok()) return tls;
    return Status(readable.errc(),
                  "the keys schema.registry.ssl.* are invalid: " + readable.message());
}

}  // namespace

Result<registry::HttpGet> outside_registry(const config::BrokerConfig& config) {
    auto servers = std::make_shared<RegistryServers>();
    servers->urls = split_list(config.schema_registry_url);
    if (servers->urls.empty()) return registry::HttpGet();
    if (servers->urls.size() > kRegistryServersMax) {
        return Status(
            Errc::InvalidInput,
            fmt::format("'schema.registry.url' may have at most {} URLs", kRegistryServersMax));
    }
    transport::RestRequest& request = servers->request;
    request.method = "GET";
    request.user_info = config.text("schema.registry.basic.auth.user.info");
    request.bearer_token = trimmed(config.text("schema.registry.bearer.auth.token"));
    if (!std::ranges::all_of(request.bearer_token, [](char c) { return c > ' ' && c <= '~'; })) {
        return Status(
            Errc::InvalidInput,
            "'schema.registry.bearer.auth.token' must be the token alone, without blanks");
    }
    MILLRACE_TRY_ASSIGN(request.tls, registry_stores(config));
    return registry::HttpGet([servers](const std::string& path) { return servers->get(path); });
}

}  // namespace millrace::app
