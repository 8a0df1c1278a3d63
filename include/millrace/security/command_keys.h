// include/millrace/security/command_keys.h: client properties that the HTTP API gives its commands.
#pragma once

namespace millrace::security {

/// The numeric address of the HTTP client, for the brokers' audit log.
inline constexpr const char* kHttpCallerKey = "millrace.http.caller";
/// A token for OAUTHBEARER that is used as it is.
inline constexpr const char* kBearerTokenKey = "millrace.bearer.token";
/// "true": the system's authorities are trusted as well as those of the trust store.
inline constexpr const char* kTrustsSystemKey = "millrace.ssl.trusts.system";

}  // namespace millrace::security
