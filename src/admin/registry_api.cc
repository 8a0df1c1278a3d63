// src/admin/registry_api.cc: the login, the caller's ACLs, and the service call.
#include "admin/registry_api.h"

#include <optional>
#include <utility>

#include "admin/api_command.h"
#include "admin/api_json.h"
#include "admin/command_answer.h"
#include "admin/host_acls.h"
#include "admin/read_only.h"
#include "millrace/base/escaped_text.h"
#include "millrace/base/log.h"
#include "millrace/base/sha2.h"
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

RegistryApi::~RegistryApi() {
    for (auto& [login, all] : waiting_) {
        for (Waiting& one : all) {
            one.reply.abandon();
        }
    }
}

void RegistryApi::serve(const HttpRequest& request, const ClientAccess& access,
                        Reply<HttpResponse> reply) {
    if (open_requests_ >= kOpenRequestsMax) {
        return reply.send(registry_error(503, "The registry has too many open requests."));
    }
    if (!access.is_unverified()) {
        return call_registry(request, access.principal, std::move(reply));
    }
    const std::string proof = access.client_config + '\0' + access.stored_credential;
    const std::vector<uint8_t> hash =
        hmac_sha2(ShaKind::Sha256, ByteView(secret_), ByteView(proof));
    const std::string login(hash.begin(), hash.end());
    if (verified_.contains(login))
        return call_registry(request, access.principal, std::move(reply));

    const auto known = waiting_.find(login);
    if (known != waiting_.end()) {
        ++open_requests_;
        return known->second.push_back({request, std::move(reply)});
    }
    auto command = runner_.start(login_command(access));
    if (command == nullptr)
        return reply.send(registry_error(503, "Too many logins are under way."));
    ++open_requests_;
    waiting_[login].push_back({request, std::move(reply)});
    // Without a stored credential nothing would tell that the user was removed.
    answer_with(std::move(command), ApiAnswer::Json,
                Reply<HttpResponse>(
                    [this, alive = alive_.watch(), login, principal = access.principal,
                     keeps = !access.stored_credential.empty()](const HttpResponse& result) {
                        if (!alive) return;
                        if (keeps && result.status == 200) {
                            if (verified_.size() >= kVerifiedLoginsMax)
                                verified_.erase(verified_.begin());
                            verified_.insert(login);
                        }
                        on_login(login, principal, result);
                    }));
}

void RegistryApi::on_login(const std::string& login, const std::string& principal,
                           const HttpResponse& result) {
    auto all = waiting_.extract(login);
    open_requests_ -= all.mapped().size();
    for (Waiting& one : all.mapped()) {
        if (result.status == 200) {
            call_registry(one.request, principal, std::move(one.reply));
        } else if (result.status == 401) {
            one.reply.send(registry_error(
                401, "The user name or the password is incorrect, or the token is not valid."));
        } else {
            one.reply.send(registry_error(503, error_and_fix(result.body)));
        }
    }
}

std::shared_ptr<const security::Authorizer> RegistryApi::authorizer() {
    if (control_->config().text("authorizer.class.name").empty()) return nullptr;
    const auto& acls = control_->image().acls;
    if (authorizer_ != nullptr && acls_.same_version(acls)) return authorizer_;
    acls_ = acls;
    std::vector<security::Acl> all;
    all.reserve(acls.size());
    for (const auto& [id, acl] : acls) {
        all.push_back(acl_of_image(*acl));
    }
    authorizer_ = std::make_shared<const security::Authorizer>(
        authorizer_options(control_->config()), std::move(all));
    return authorizer_;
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
    call.may_see = [acls = authorizer(), principal,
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
        }));
}

}  // namespace millrace::admin
