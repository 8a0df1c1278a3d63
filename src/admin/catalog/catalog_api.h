// src/admin/catalog/catalog_api.h: the read-only Iceberg REST catalog of a broker with table.url.
#pragma once

#include <memory>
#include <string>

#include "admin/catalog/catalog_reads.h"
#include "admin/catalog/catalog_routes.h"
#include "admin/host_acls.h"
#include "admin/verified_logins.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/shard.h"

namespace millrace::admin {

/// On the control shard, while the API is attached.
class CatalogApi {
  public:
    CatalogApi(broker::Shard& control, env::AsyncObjects& objects, VerifiedLogins& logins,
               ImageAuthorizer& authorizer)
        : control_(control),
          logins_(logins),
          authorizer_(authorizer),
          reads_(objects, control.env().clock, control.env().timers) {}

    /// REQUIRES: the request has passed the API's guard, and `access` is its own.
    void serve(HttpRequest request, const ClientAccess& access, Reply<HttpResponse> reply);
    /// Only the destructor may follow.
    void stop() { reads_.stop(); }

  private:
    void serve_user(const HttpRequest& request, const std::string& principal,
                    Reply<HttpResponse> reply);

    broker::Shard& control_;
    VerifiedLogins& logins_;
    ImageAuthorizer& authorizer_;
    CatalogReads reads_;
    std::shared_ptr<const CatalogTables> tables_;
    metadata::ConfigsImage configs_;  // of `tables_`
    Lifetime alive_;
};

}  // namespace millrace::admin
