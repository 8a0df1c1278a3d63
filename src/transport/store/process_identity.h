// src/transport/store/process_identity.h: the variables, files and keys of this process.
#pragma once

#include "millrace/objects/store_environment.h"
#include "millrace/objects/store_settings.h"
#include "transport/http_client.h"

namespace millrace::transport {

/// Those of the settings hide those of the environment.
objects::Variables variables_of(const objects::StoreSettings& settings);

class ProcessIdentity final : public objects::IdentityPort {
  public:
    explicit ProcessIdentity(HttpClient& http) : http_(http) {}

    Result<std::string> read_file(const std::string& path) override;
    objects::HttpResponse exchange(const objects::HttpRequest& request) override {
        return http_.exchange(request);
    }
    Result<std::string> sign(std::string_view text, const std::string& algorithm,
                             const objects::SigningKey& key) override;
    Result<std::vector<std::string>> certificates(const objects::SigningKey& key) override;

  private:
    HttpClient& http_;
};

}  // namespace millrace::transport
