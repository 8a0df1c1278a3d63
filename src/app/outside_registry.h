// src/app/outside_registry.h: requests to the servers of schema.registry.url.
#pragma once

#include "millrace/config/config.h"
#include "millrace/registry/http_get.h"

namespace millrace::app {

/// It begins with the server that responded last. An error names the schema.registry.* key at
/// fault. Null without schema.registry.url.
Result<registry::HttpGet> outside_registry(const config::BrokerConfig& config);

}  // namespace millrace::app
