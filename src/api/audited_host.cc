// src/api/audited_host.cc: the caller of the HTTP API in a line of the audit log.
#include "api/audited_host.h"

#include <fmt/core.h>

#include "millrace/security/host.h"
#include "millrace/wire/text_tags.h"

namespace millrace::api {

std::optional<std::string> http_caller_in(const wire::UnknownTags& tags) {
    constexpr size_t kAddressBytesMax = 45;
    auto text = wire::find_text_tag(tags, wire::kHttpCallerTag);
    if (!text || text->size() > kAddressBytesMax ||
        text->find_first_not_of("0123456789abcdefABCDEF.:") != std::string::npos ||
        !security::parse_host_address(*text)) {
        return std::nullopt;
    }
    return text;
}

std::string host_text(const security::HostAddress& host) {
    const auto& bytes = host.bytes;
    if (!host.is_ipv6) return fmt::format("{}.{}.{}.{}", bytes[0], bytes[1], bytes[2], bytes[3]);
    std::string text;
    for (size_t at = 0; at < bytes.size(); at += 2)
        text += fmt::format("{}{:x}", at == 0 ? "" : ":", bytes[at] * 256 + bytes[at + 1]);
    return text;
}

AuditedHost audited_host(const ConnectionFacts& facts) {
    const std::string& peer = facts.peer_host;
    if (facts.http_caller.empty()) return {peer, {}};
    const bool is_local = peer == facts.local_host || peer.starts_with("127.") ||
                          security::parse_host_address(peer) == security::parse_host_address("::1");
    if (is_local) return {facts.http_caller, fmt::format(" through the HTTP API at {}", peer)};
    return {peer, fmt::format(" for the HTTP client {}", facts.http_caller)};
}

}  // namespace millrace::api
