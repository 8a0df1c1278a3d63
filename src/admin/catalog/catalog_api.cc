// src/admin/catalog/catalog_api.cc: the login and the ACLs of a request to the catalog.
#include "admin/catalog/catalog_api.h"

#include <utility>

#include "admin/api_json.h"
#include "millrace/base/escaped_text.h"
#include "millrace/base/log.h"

namespace millrace::admin {

void CatalogApi::serve(HttpRequest request, const ClientAccess& access, Reply<HttpResponse> reply) {
    auto verified = [this, alive = alive_.watch(), asked = std::move(request),
                     principal = access.principal,
                     asker = Asker(std::move(reply))](const HttpResponse* failure) mutable {
        if (!alive) return asker.send(catalog_error(503, "The node is stopping."));
        if (failure == nullptr) return serve_user(asked, principal, asker.take());
        if (failure->status != 401) {
            return asker.send(catalog_error(503, error_and_fix(failure->body)));
        }
        asker.send(catalog_error(
            401, "The user name or the password is incorrect, or the token is not valid."));
    };
    logins_.verify(access, control_.env().clock, std::move(verified));
}

void CatalogApi::serve_user(const HttpRequest& request, const std::string& principal,
                            Reply<HttpResponse> reply) {
    const metadata::Image& image = control_.image();
    if (tables_ == nullptr || !configs_.by_target.same_version(image.configs.by_target)) {
        configs_ = image.configs;
        tables_ = std::make_shared<const CatalogTables>(catalog_tables(configs_));
    }
    const TopicAccess may = [acls = authorizer_.of(control_.config(), image), principal,
                             host = security::parse_host_address(request.client_address)](
                                security::Operation operation, std::string_view topic) {
        if (acls == nullptr) return true;
        return acls->decide({principal, host}, operation, security::ResourceType::Topic, topic)
            .allowed;
    };
    CatalogStep step = catalog_step(request.method, request.target, *tables_, may);
    if (!step.denial.empty()) {
        log_info(kCatalogLog, "{} at {} is denied {}", with_controls_escaped(principal),
                 request.client_address, step.denial);
    }
    switch (step.kind) {
        case CatalogStep::Kind::Respond: return reply.send(std::move(step.response));
        case CatalogStep::Kind::Check: return reads_.check(step.table, std::move(reply));
        case CatalogStep::Kind::Load: return reads_.load(step.table, std::move(reply));
        case CatalogStep::Kind::List:
            return reads_.list([tables = tables_, may] { return visible_tables(*tables, may); },
                               std::move(reply));
    }
}

}  // namespace millrace::admin
