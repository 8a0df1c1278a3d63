// src/admin/registry_api.cc: the login, the caller's ACLs, and the service call.
#include "admin/registry_api.h"

#include <optional>
#include <utility>

#include "admin/api_json.h"
#include "admin/read_only.h"
#include "millrace/base/escaped_text.h"
#include "millrace/base/log.h"
#include "millrace/base/text.h"
#include "millrace/registry/route.h"
#include "millrace/services/service.h"

namespace millrace::admin {
namespace {

using ServiceAnswer = std::optional<services::ServiceResponse>;

HttpResponse of_registry(registry::Response response) {
    HttpResponse http{response.status, registry::kContentType, std::move(response.body)};
    if (http.status == 401) http.headers.push_back(log_in_header());
    if (http.status == 503) http.headers.emplace_back("retry-after", "1");
    return http;
}

HttpResponse registry_error(int status, std::string_view message) {
    return of_registry(registry::error_response(status * 100 + 1, message));
}

HttpResponse of_service(const ServiceAnswer& answer) {
    if (!answer) return registry_error(501, "This node has no schema registry.");
    if (answer->error != ErrorCode::None) return registry_error(503, answer->body);
    Result<registry::Response> response = registry::decode_response(answer->body);
    if (!response.ok()) return registry_error(500, response.status().message());
    return of_registry(*std::move(response));
}

registry::Request registry_request_of(const HttpRequest& http) {
    registry::Request request{http.method == "HEAD" ? "GET" : http.method, http.target, http.body};
    // Older clients reject members that they do not know.
    if (says_true(header_of(http.headers, "confluent-accept-unknown-properties"))) {
        request.path += request.path.find('?') == std::string::npos ? "?guid=true" : "&guid=true";
    }
    return request;
}

}  // namespace

HttpResponse as_registry_error(HttpResponse response) {
    return registry_error(response.status, error_and_fix(response.body));
}

void RegistryApi::serve(const HttpRequest& request, const ClientAccess& access,
                        Reply<HttpResponse> reply) {
    env::Clock& clock = control_->env().clock;
    Waiting one{request, access.principal, clock.now() + kWaitMax, Asker(std::move(reply))};
    logins_.verify(
        access, clock, [this, waiting = std::move(one)](const HttpResponse* failure) mutable {
            if (failure != nullptr && failure->status == 401) {
                return waiting.asker.send(registry_error(
                    401, "The user name or the password is incorrect, or the token is not valid."));
            }
            if (failure != nullptr)
                return waiting.asker.send(registry_error(503, error_and_fix(failure->body)));
            waiting_.push_back(std::move(waiting));
            call_waiting();
        });
}

void RegistryApi::call_waiting() {
    if (std::exchange(is_calling_, true)) return;  // the registry often answers inside the call
    while (open_requests_ < kOpenRequestsMax && !waiting_.empty()) {
        Waiting next = std::move(waiting_.front());
        waiting_.pop_front();
        if (control_ != nullptr && control_->env().clock.now() > next.deadline) {
            next.asker.send(registry_error(503, "The registry has too many open requests."));
        } else {
            call_registry(next.request, next.principal, next.asker.take());
        }
    }
    is_calling_ = false;
}

void RegistryApi::call_registry(const HttpRequest& request, const std::string& principal,
                                Reply<HttpResponse> reply) {
    if (control_ == nullptr || control_->services == nullptr) {
        return reply.send(registry_error(503, "The node is starting or stopping."));
    }
    const registry::Request asked = registry_request_of(request);
    registry::Route route;
    if (is_read_only(control_->config()) && !registry::parse_route(asked, route) &&
        route.changes()) {
        return reply.send(registry_error(403, "This node has admin.read.only=true."));
    }
    broker::ServiceCall call;
    call.name = registry::kRequestCall;
    call.body = registry::encode_request(asked);
    call.principal = principal;
    call.may_see = [acls = authorizer_.of(control_->config(), control_->image()), principal,
                    host = security::parse_host_address(request.client_address)](
                       security::Operation operation, security::ResourceType type,
                       std::string_view name) {
        return acls == nullptr || acls->decide({principal, host}, operation, type, name).allowed;
    };
    call.may = [allows = call.may_see, principal, address = request.client_address](
                   security::Operation operation, security::ResourceType type,
                   std::string_view name) {
        if (allows(operation, type, name)) return true;
        log_info(LogChannel{"registry"}, "{} at {} is denied {} on {} {}",
                 with_controls_escaped(principal), address, security::operation_name(operation),
                 security::resource_type_name(type), with_controls_escaped(name));
        return false;
    };
    ++open_requests_;
    control_->services->call(
        std::move(call), Reply<ServiceAnswer>([this, alive = alive_.watch(), to = std::move(reply)](
                                                  const ServiceAnswer& answer) mutable {
            if (alive) --open_requests_;
            to.send(of_service(answer));
            if (alive) call_waiting();
        }));
}

}  // namespace millrace::admin
