// include/millrace/registry/http_get.h: how a node asks an outside registry.
#pragma once

#include <functional>
#include <string>

#include "millrace/registry/lookup.h"

namespace millrace::registry {

/// `path` follows the URL of schema.registry.url. Blocks for a few seconds for each server; called
/// on a background thread, one call at a time. An error means that there was no response.
using HttpGet = std::function<Result<Response>(const std::string& path)>;

}  // namespace millrace::registry
