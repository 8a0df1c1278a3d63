// src/services/lake/registry_calls.h: what the built-in registry and the relay share.
#pragma once

#include <memory>
#include <string_view>

#include "millrace/broker/schema_uses.h"
#include "millrace/registry/http_get.h"
#include "millrace/registry/route.h"
#include "millrace/services/service.h"

namespace millrace::services {

/// Decodes "registry.request", and turns the caller's ACLs into rights.
class RegistryCalls : public Service {
  public:
    bool serves(std::string_view name) const final {
        return name == registry::kRequestCall || name == broker::kSchemaUseCall;
    }
    void on_call(ServiceCall call, Respond respond) final;

  protected:
    virtual void on_request(const registry::Request& request, registry::Rights rights,
                            Respond respond) = 0;
    static ServiceResponse carrying(const registry::Response& response) {
        return {ErrorCode::None, registry::encode_response(response)};
    }

  private:
    void find_subject(const broker::SchemaUse& use, Respond respond);
};

std::unique_ptr<Service> make_registry_relay(const ServiceContext& context,
                                             registry::HttpGet http_get);

}  // namespace millrace::services
