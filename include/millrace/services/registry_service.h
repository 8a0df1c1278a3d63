// include/millrace/services/registry_service.h: answers the service call "registry.request".
#pragma once

#include <memory>

#include "millrace/registry/http_get.h"
#include "millrace/services/service.h"

namespace millrace::services {

/// By the config: the built-in registry, a relay to schema.registry.url, or a service that only
/// says that there is no registry. `http_get` may be null where there is no network.
std::unique_ptr<Service> make_registry_service(const ServiceContext& context,
                                               registry::HttpGet http_get);

}  // namespace millrace::services
