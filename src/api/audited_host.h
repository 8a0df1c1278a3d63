// src/api/audited_host.h: the host that the audit log names for a request.
//
// A command of the HTTP API connects from a node, and states the address of its caller. Any client
// could state one. So it takes the place of the host only with this node's own proof, the line
// always keeps the connection's own address, and no ACL is ever matched against it.
#pragma once

#include <optional>
#include <string>

#include "millrace/api/request_context.h"
#include "millrace/wire/tags.h"

namespace millrace::api {

enum class HttpCallerSource : uint8_t { Client, Broker };

/// For ConnectionFacts::http_caller, which a broker forwards as it is. Nothing unless the tags have
/// a numeric address.
std::optional<std::string> http_caller_in(const wire::UnknownTags& tags, HttpCallerSource source);

/// As Java prints an address: IPv6 with all eight groups.
std::string host_text(const security::HostAddress& host);

struct AuditedHost {
    std::string host;
    std::string remark;  // for the end of the line; empty for other clients
};
AuditedHost audited_host(const ConnectionFacts& facts);

}  // namespace millrace::api
