// include/millrace/registry/http_get.h: how a node asks an outside registry.
#pragma once

#include <string>

#include "millrace/registry/lookup.h"

namespace millrace::registry {

/// Blocks for a few seconds at most; called on a background thread. `user_info` is "user:password"
/// or empty. An error means that there was no response.
using HttpGet = Result<Response> (*)(const std::string& url, const std::string& user_info);

}  // namespace millrace::registry
