// src/admin/catalog/catalog_api.cc: the login and the ACLs of a request to the catalog.
#include "admin/catalog/catalog_api.h"

#include <utility>

#include "admin/api_json.h"
#include "millrace/base/escaped_text.h"
#include "millrace/base/log.h"
#include "millrace/metadata/table_features.h"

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
    const auto allows = [acls = authorizer_.of(control_.config(), image), principal,
                         host = security::parse_host_address(request.client_address)](
                            security::Operation operation, security::ResourceType type,
                            std::string_view name) {
        return acls == nullptr || acls->decide({principal, host}, operation, type, name).allowed;
    };
    const TopicAccess may = [allows](security::Operation operation, std::string_view topic) {
        return allows(operation, security::ResourceType::Topic, topic);
    };
    // The folder may hold the table of another topic than the one that names it now. An older
    // release does not say which. While one runs, it serves that table itself.
    auto may_load = [allows, cluster = control_.cluster_id(),
                     has_older = !metadata::all_brokers_know_differences(image.cluster)](
                        const TableWriter& writer) {
        if (writer.cluster == cluster)
            return allows(security::Operation::Read, security::ResourceType::Topic, writer.topic);
        return (writer.cluster.empty() && has_older) ||
               allows(security::Operation::Alter, security::ResourceType::Cluster,
                      security::kClusterResource);
    };
    CatalogStep step = catalog_step(request.method, request.target, *tables_, may);
    if (!step.denial.empty()) {
        log_info(kCatalogLog, "{} at {} is denied {}", with_controls_escaped(principal),
                 request.client_address, step.denial);
    }
    switch (step.kind) {
        case CatalogStep::Kind::Respond: return reply.send(std::move(step.response));
        case CatalogStep::Kind::Check: return reads_.check(step.table, std::move(reply));
        case CatalogStep::Kind::Load:
            return reads_.load(step.table, std::move(may_load), std::move(reply));
        case CatalogStep::Kind::List:
            return reads_.list([tables = tables_, may] { return visible_tables(*tables, may); },
                               std::move(reply));
    }
}

}  // namespace millrace::admin
