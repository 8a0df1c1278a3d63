// src/admin/registry_api.h: hands HTTP requests to the built-in schema registry.
#pragma once

#include <cstddef>
#include <deque>
#include <string>

#include "admin/asker.h"
#include "admin/host_acls.h"
#include "admin/verified_logins.h"
#include "millrace/admin/http_message.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/shard.h"

namespace millrace::admin {

/// An error of the API, in the registry's form.
HttpResponse as_registry_error(HttpResponse response);

class RegistryApi {
  public:
    /// Requests that the registry has. Further ones wait here, at most one for each connection.
    static constexpr size_t kOpenRequestsMax = 48;
    static constexpr Duration kWaitMax = seconds(30);

    /// `control` is the owner's pointer, which is null while the node stops.
    RegistryApi(broker::Shard* const& control, VerifiedLogins& logins, ImageAuthorizer& authorizer)
        : control_(control), logins_(logins), authorizer_(authorizer) {}
    RegistryApi(const RegistryApi&) = delete;
    RegistryApi& operator=(const RegistryApi&) = delete;

    /// REQUIRES: the request has passed the API's guard, and `access` is its own.
    void serve(const HttpRequest& request, const ClientAccess& access, Reply<HttpResponse> reply);

  private:
    struct Waiting {
        HttpRequest request;
        std::string principal;
        Instant deadline;
        Asker asker;
    };

    void call_waiting();
    void call_registry(const HttpRequest& request, const std::string& principal,
                       Reply<HttpResponse> reply);

    broker::Shard* const& control_;
    VerifiedLogins& logins_;
    ImageAuthorizer& authorizer_;
    std::deque<Waiting> waiting_;
    size_t open_requests_ = 0;
    bool is_calling_ = false;
    Lifetime alive_;
};

}  // namespace millrace::admin
