// tools/cli/client/assumed_principal.h: commands that the HTTP API runs for a certificate's user.
//
// security/assumed_principal.h describes the exchange.
#pragma once

#include <map>
#include <string>

#include "millrace/security/assumed_principal.h"

namespace millrace::cli {

/// Reads security::kAssumedPrincipalKey and kHttpCallerKey. Throws Failure.
void take_assumed_principal(const std::map<std::string, std::string>& properties);
/// Empty if this process acts as the principal that it authenticates as.
const std::string& assumed_principal();

/// For the tags of an ApiVersions request.
void request_assumed_principal(wire::UnknownTags& tags);
void name_http_caller(wire::UnknownTags& tags);
/// For those of its response. Throws Failure unless `server` has accepted the principal.
void check_assumed_principal(const wire::UnknownTags& tags, const std::string& server);

}  // namespace millrace::cli
