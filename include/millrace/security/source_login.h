// include/millrace/security/source_login.h: how a mirror authenticates to its source.
//
// The command packs the settings with the contents of their files. A broker unpacks them, and gets
// no path from the caller. Format: "version=1", then a line KEY=BASE64 for each field that is set.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/security/bearer_source.h"
#include "millrace/security/sasl.h"
#include "millrace/security/tls_settings.h"

namespace millrace::security {

inline constexpr size_t kPackedLoginBytesMax = size_t{768} << 10;

struct SourceLogin {
    bool has_tls = false;
    bool trusts_system = false;  // in addition to the trust store
    TlsSettings tls;
    bool has_sasl = false;
    SaslClient::Options sasl;  // without its pointers
    BearerSource bearer;
};

/// From a path to the file's contents, or the reverse.
using FileExchange = std::function<Result<std::string>(const std::string&)>;

/// Empty for PLAINTEXT.
Result<std::string> pack_source_login(SourceLogin login, const FileExchange& contents_of);
/// Every path of the result comes from `path_for`. Messages name no secret.
Result<SourceLogin> unpack_source_login(std::string_view packed, const FileExchange& path_for);

}  // namespace millrace::security
