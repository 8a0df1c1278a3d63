// tools/cli/schemas/registry_client.cc: a request by service call or by HTTP.
#include "cli/schemas/registry_client.h"

#include <cstdlib>
#include <utility>

#include "cli/client/service_call.h"
#include "millrace/base/text.h"
#include "millrace/registry/route.h"
#include "millrace/transport/documents.h"

namespace millrace::cli {

void add_registry_option(Command command, std::string& url) {
    command.add_option("--registry", url, "URL of a schema registry to ask instead of the brokers")
        ->type_name("URL")
        ->check([](const std::string& text) -> std::string {
            if (text.find('@') != std::string::npos) {
                return "put the user and password into MILLRACE_REGISTRY_USER_INFO, not into the "
                       "URL";
            }
            if (text.find(',') != std::string::npos) return "give one URL, not a list";
            if (text.starts_with("http://") || text.starts_with("https://")) return "";
            return "the URL must start with http:// or https://";
        });
}

RegistryClient::RegistryClient(const Context& context, std::string url)
    : context_(context), url_(std::move(url)) {
    url_.resize(trimmed_end(url_, "/").size());
}

registry::Response RegistryClient::send(const registry::Request& request) {
    return url_.empty() ? send_to_broker(request) : send_by_http(request);
}

Result<registry::ResolvedSchema> RegistryClient::resolve(registry::Lookup lookup) {
    while (!lookup.done()) {
        lookup.on_response(send(lookup.request()));
    }
    return lookup.result();
}

registry::Response RegistryClient::send_by_http(const registry::Request& request) const {
    const char* const user_info = std::getenv("MILLRACE_REGISTRY_USER_INFO");
    const Duration time = milliseconds(context_.timeout_ms);
    Result<transport::RestResponse> response = transport::call_rest_api(
        {request.method, url_ + request.path, user_info == nullptr ? "" : user_info,
         registry::kContentType, request.body},
        {time, time});
    if (response.ok()) return {response->status, std::move(response->body)};
    throw Failure{kNoConnection,
                  "cannot reach the registry at " + url_ + ": " + response.status().message(),
                  "Check the URL after --registry."};
}

std::optional<wire::ServiceResponse> RegistryClient::call_broker(const std::string& body) {
    if (client_ == nullptr) client_ = std::make_unique<Client>(context_);
    client_->renew();
    if (reader_ != nullptr) client_->learn_brokers_of(*reader_);
    if (client_->any().is_closed()) client_->forget_connections();  // after an idle time
    try {
        return call_service(client_->any(), {std::string(registry::kRequestCall), body},
                            client_->deadline());
    } catch (const Failure&) {
        client_->forget_connections();  // a late response must not answer the next request
        throw;
    }
}

registry::Response RegistryClient::send_to_broker(const registry::Request& request) {
    const std::string body = registry::encode_request(request);
    if (body.size() > wire::kServiceRequestBytesMax) {
        throw Failure{kUsage, "the request to the registry exceeds 1 MiB",
                      "Split the schema, and name its parts with --reference."};
    }
    const std::optional<wire::ServiceResponse> answer = call_ ? call_(body) : call_broker(body);
    if (!answer || answer->error == ErrorCode::InvalidConfig) {
        throw Failure{kFailed,
                      answer ? answer->body
                             : "the broker is Apache Kafka or Millrace 0.1.0, and has no registry",
                      "Name a registry with --registry URL, or start the brokers with "
                      "schema.registry.enable=true.",
                      wire_error(ErrorCode::InvalidConfig)};
    }
    if (answer->error != ErrorCode::None) {
        throw Failure{kNoConnection, answer->body,
                      "Retry, or name a registry with --registry URL."};
    }
    Result<registry::Response> response = registry::decode_response(answer->body);
    if (response.ok()) return *std::move(response);
    throw Failure{kFailed, response.status().message(),
                  "Use the millrace command of the brokers' release."};
}

}  // namespace millrace::cli
