// include/millrace/config/admin_listener.h: where a node serves metrics and health (admin.listeners).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"

namespace millrace::config {

/// Its ssl.* keys are those of a listener with this name.
inline constexpr const char* kAdminListenerName = "ADMIN";
/// The registry's own listener shares those ssl.* keys.
inline constexpr const char* kRegistryListenerKey = "schema.registry.listeners";
inline constexpr const char* kHttpListenerKeys[] = {"admin.listeners", kRegistryListenerKey};

struct AdminListener {
    std::string host;  // as in listeners
    uint16_t port = 0;
    bool has_tls = false;
    /// "http://127.0.0.1:9644"
    std::string to_string() const;
};

/// "http://host:port", "https://host:port", or "none", which is nothing.
Result<std::optional<AdminListener>> parse_admin_listener(std::string_view text,
                                                          std::string_view key = "admin.listeners");

/// admin.path.prefix without a trailing slash: "/kafka", or empty. It needs no escaping in a URL, a cookie or HTML.
Result<std::string> parse_admin_path_prefix(std::string_view text);

}  // namespace millrace::config
