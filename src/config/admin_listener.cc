// src/config/admin_listener.cc: reads admin.listeners.
#include "millrace/config/admin_listener.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/config/config.h"

namespace millrace::config {
namespace {

constexpr size_t kPathPrefixBytesMax = 200;
constexpr std::string_view kPathPrefixCharacters =
    "/-._~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// A node serves these without the prefix too, so a prefix that starts with one would be ambiguous.
constexpr std::string_view kOwnPathSegments[] = {"api", "health", "healthz", "metrics", "readyz", "v1",
                                                 "console.css", "console.js", "console.svg"};

}  // namespace

std::string AdminListener::to_string() const {
    const bool brackets = host.find(':') != std::string::npos;
    return (has_tls ? "https://" : "http://") + (brackets ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

Result<std::optional<AdminListener>> parse_admin_listener(std::string_view text, std::string_view key) {
    if (text == "none") return std::optional<AdminListener>();
    // The grammar of hosts and ports is that of Kafka's listeners.
    const auto listeners = parse_listeners(text, "listeners");
    const bool known = listeners.ok() && listeners->size() == 1 &&
                       (listeners->front().name == "HTTP" || listeners->front().name == "HTTPS");
    if (!known) {
        return {Errc::InvalidInput, fmt::format("'{}' must be http://HOST:PORT, https://HOST:PORT or none, not '{}'", key, text)};
    }
    const Listener& listener = listeners->front();
    return std::optional(AdminListener{listener.host, static_cast<uint16_t>(listener.port), listener.name == "HTTPS"});
}

Result<std::string> parse_admin_path_prefix(std::string_view text) {
    std::string path(text);
    if (!path.ends_with('/')) path += '/';
    const auto has = [&path](const char* part) { return path.find(part) != std::string::npos; };
    if (!path.starts_with('/') || path.find_first_not_of(kPathPrefixCharacters) != std::string::npos || has("//") ||
        has("/./") || has("/../") || text.size() > kPathPrefixBytesMax) {
        return {Errc::InvalidInput,
                fmt::format("'admin.path.prefix' must be a path such as /kafka, of at most {} letters, digits and "
                            "characters of /-._~, not '{}'",
                            kPathPrefixBytesMax, text)};
    }
    const std::string first = path.substr(1, path.find('/', 1) - 1);
    if (std::ranges::count(kOwnPathSegments, std::string_view(first)) > 0) {
        return {Errc::InvalidInput,
                fmt::format("'admin.path.prefix' cannot start with /{}, which the node itself serves", first)};
    }
    path.pop_back();
    return path;
}

}  // namespace millrace::config
