// src/objects/credential_lookup.h: the steps that the credentials of all clouds share.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "millrace/objects/credentials.h"
#include "objects/store_variables.h"
#include "objects/text.h"

namespace millrace::objects {

/// One look-up. Of its failures, Errc::Permission is a refusal and Errc::Disconnected may pass.
class CredentialLookup {
  public:
    /// All outlive the look-up.
    CredentialLookup(const StoreUrl& store, const StoreVariables& all, IdentityPort& identity,
                     WallMs time)
        : url(store), variables(all), port(identity), now(time) {}

    const StoreUrl& url;
    const StoreVariables& variables;
    IdentityPort& port;
    const WallMs now;
    std::string fix;  // for a failure at this point

    Status refusal(std::string why, std::string advice);
    /// The message names the variable and not its value, which may be a secret by mistake.
    Status bad_variable(std::string_view name, std::string_view why);
    /// A credential that is fit for a header. `name` is where the value is from.
    Result<std::string> checked(std::string_view name, std::string value);
    Result<std::string> required(const char* name);
    Result<std::string> file_named_by(std::string_view name, const std::string& path);
    Result<std::string> token_in_file(std::string_view name, const std::string& path);
    /// No message may repeat this text.
    void hide(std::string secret) { secrets_.push_back(std::move(secret)); }

    /// A request to the service at `address`, which the setting `name` can change. `local`: it runs
    /// on this machine. Others receive a secret, so they need TLS unless they are on loopback.
    Result<HttpRequest> request_to(std::string_view name, std::string_view address, bool local);
    /// The body of a response with status 200.
    Result<std::string> body_of(HttpResponse response);
    Result<std::string> ask(const HttpRequest& request) { return body_of(port.exchange(request)); }
    Result<std::string> post(HttpRequest request, const Query& form);

    Status no_credentials() const;
    /// The time until `expiry`, within limits.
    Duration lifetime_until(WallMs expiry) const;
    /// The token in an OAuth 2.0 response.
    Result<Credentials> bearer_token(const Result<std::string>& document) const;
    /// Whoever reads a bearer token can use it, so the store must have TLS.
    Status check_store_has_tls();

  private:
    std::string server_;  // the one being asked
    std::vector<std::string> secrets_;
};

inline constexpr const char* kMetadataService = "http://169.254.169.254";

void set_form(HttpRequest& request, const Query& form);

Result<Credentials> aws_credentials(CredentialLookup& lookup);
Result<Credentials> azure_credentials(CredentialLookup& lookup);
Result<Credentials> google_credentials(CredentialLookup& lookup);

}  // namespace millrace::objects
