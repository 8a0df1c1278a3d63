// src/admin/records/grants.h: who a request's credentials name, as one shard remembers it.
//
// The control shard decides (Api::grant). Its decision holds until users, configs or ACLs change,
// or a token expires.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "admin/api_login.h"
#include "millrace/admin/api.h"
#include "millrace/security/authorizer.h"

namespace millrace::admin {

/// The parts of the metadata that decide who may do what.
struct AccessVersion {
    AccessVersion() = default;
    explicit AccessVersion(const metadata::Image& image)
        : configs(image.configs.by_target), acls(image.acls), scram(image.scram) {}
    bool is_of(const metadata::Image& image) const {
        return configs.same_version(image.configs.by_target) && acls.same_version(image.acls) &&
               scram.same_version(image.scram);
    }

    decltype(metadata::ConfigsImage::by_target) configs;
    decltype(metadata::Image::acls) acls;
    decltype(metadata::Image::scram) scram;
};

/// An authenticated user. Constant, so that any shard may use it.
struct Grant {
    /// Whether the user has the permission both at `address` and where its command would have it.
    bool allows(security::Operation operation, std::string_view topic,
                const std::string& address) const;
    /// False if the control shard has to be asked again.
    bool holds(const metadata::Image& image, WallMs now) const;

    ClientAccess access;                                     // without the password
    std::shared_ptr<const security::Authorizer> authorizer;  // null: everything is allowed
    AccessVersion version;
    bool depends_on_address = false;  // an ACL of the user names a host
    /// With a token, a new request may use the grant only before this time. An open stream goes on.
    Instant token_trusted_until{};
};
using GrantPtr = std::shared_ptr<const Grant>;

/// With neither, the request is left to its command.
struct GrantAnswer {
    GrantPtr grant{};
    std::optional<HttpResponse> refusal{};
};

/// Of a request, the fields that decide who sends it.
HttpRequest credentials_of(const HttpRequest& request);

class Grants {
  public:
    /// Beyond it, a new one replaces an arbitrary one.
    static constexpr size_t kKeptMax = 16'384;

    Grants(broker::Shard& shard, Api& api, const std::string& secret)
        : shard_(shard), api_(api), secret_(secret) {}

    /// Null if the control shard has to be asked.
    GrantPtr find(const HttpRequest& request);
    void ask(const HttpRequest& request, MoveFunction<void(GrantAnswer)> done);
    /// For an open stream: a grant while its client is still the user of `opened`, and otherwise a
    /// refusal.
    void renew(const HttpRequest& request, GrantPtr opened, MoveFunction<void(GrantAnswer)> done);

  private:
    std::string key_of(const HttpRequest& request) const;
    void keep(const HttpRequest& request, const GrantPtr& grant);

    broker::Shard& shard_;
    Api& api_;
    const std::string& secret_;
    AccessVersion version_;  // of all that are kept
    /// By a keyed hash of the credentials. One that depends on the address is there once more, with
    /// the address.
    std::map<std::string, GrantPtr> kept_;
    Lifetime alive_;
};

}  // namespace millrace::admin
