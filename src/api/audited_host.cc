// src/api/audited_host.cc: the caller of the HTTP API in a line of the audit log.
#include "api/audited_host.h"

#include <fmt/core.h>

#include "millrace/security/host.h"
#include "millrace/security/http_caller.h"
#include "millrace/wire/text_tags.h"

namespace millrace::api {

namespace {

constexpr std::string_view kProved = " proved";

bool is_numeric_address(std::string_view text) {
    constexpr size_t kAddressBytesMax = 45;
    return text.size() <= kAddressBytesMax &&
           text.find_first_not_of("0123456789abcdefABCDEF.:") == std::string::npos &&
           security::parse_host_address(text);
}

}  // namespace

std::optional<std::string> http_caller_in(const wire::UnknownTags& tags, HttpCallerSource source) {
    const auto claim = wire::find_text_tag(tags, wire::kHttpCallerTag);
    if (!claim) return std::nullopt;
    std::string caller = claim->substr(0, claim->find(' '));
    if (!is_numeric_address(caller)) return std::nullopt;
    const bool is_proved = source == HttpCallerSource::Broker
                               ? claim->ends_with(kProved)
                               : security::is_own_http_caller_claim(*claim);
    if (is_proved) caller += kProved;
    return caller;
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
    const std::string address = facts.http_caller.substr(0, facts.http_caller.find(' '));
    if (facts.http_caller.ends_with(kProved))
        return {address, fmt::format(" through the HTTP API at {}", peer)};
    return {peer, fmt::format("; the client states that it serves the HTTP client {}", address)};
}

}  // namespace millrace::api
