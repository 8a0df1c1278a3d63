// src/config/store_urls.cc: applies the parser of store URLs to a config's value.
#include "millrace/config/store_urls.h"

#include <fmt/core.h>

#include "millrace/base/text.h"
#include "millrace/objects/store_url.h"

namespace millrace::config {

std::string store_url_fault(std::string_view key, std::string_view url) {
    if (trimmed(url).empty()) return {};
    const Result<objects::StoreUrl> parsed = objects::parse_store_url(trimmed(url));
    return parsed.ok() ? "" : fmt::format("'{}' is invalid: {}", key, parsed.status().message());
}

}  // namespace millrace::config
