// include/millrace/config/store_urls.h: the checks of a config that holds a store's URL.
#pragma once

#include <string>
#include <string_view>

namespace millrace::config {

/// Why `url` cannot be the value of `key`; empty if it can. It never quotes a possible secret.
std::string store_url_fault(std::string_view key, std::string_view url);

}  // namespace millrace::config
