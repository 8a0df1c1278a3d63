// src/admin/registry_api.h: hands HTTP requests to the built-in schema registry.
//
// Serializers send their password with every request. A command verifies it once, as for the API;
// the result is kept while the user's stored credential stays the same.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "admin/api_login.h"
#include "millrace/admin/command_runner.h"
#include "millrace/admin/http_message.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/shard.h"
#include "millrace/security/authorizer.h"

namespace millrace::admin {

/// An error of the API, in the registry's form.
HttpResponse as_registry_error(HttpResponse response);

class RegistryApi {
  public:
    static constexpr size_t kVerifiedLoginsMax = 4'096;
    /// Requests that wait for a login or for the registry. The listener's other connections
    /// remain for health probes and scrapes.
    static constexpr size_t kOpenRequestsMax = 48;

    /// `control` is the owner's pointer, which is null while the node stops.
    RegistryApi(CommandRunner& runner, broker::Shard* const& control, std::string secret)
        : runner_(runner), control_(control), secret_(std::move(secret)) {}
    ~RegistryApi();
    RegistryApi(const RegistryApi&) = delete;
    RegistryApi& operator=(const RegistryApi&) = delete;

    /// REQUIRES: the request has passed the API's guard, and `access` is its own.
    void serve(const HttpRequest& request, const ClientAccess& access, Reply<HttpResponse> reply);

  private:
    struct Waiting {
        HttpRequest request;
        Reply<HttpResponse> reply;
    };

    void on_login(const std::string& login, const std::string& principal,
                  const HttpResponse& result);
    void call_registry(const HttpRequest& request, const std::string& principal,
                       Reply<HttpResponse> reply);
    /// Null without an authorizer.
    std::shared_ptr<const security::Authorizer> authorizer();

    CommandRunner& runner_;
    broker::Shard* const& control_;
    std::string secret_;
    /// Both by a keyed hash of the user, the password and the stored credential.
    std::set<std::string> verified_;
    std::map<std::string, std::vector<Waiting>> waiting_;
    size_t open_requests_ = 0;
    std::shared_ptr<const security::Authorizer> authorizer_;
    decltype(metadata::Image::acls) acls_;  // of authorizer_
    Lifetime alive_;
};

}  // namespace millrace::admin
