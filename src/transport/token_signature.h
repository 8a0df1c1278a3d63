// src/transport/token_signature.h: signs what a client says of itself to an issuer of tokens.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"

namespace millrace::transport {

/// The third part of a token (RFC 7518, 3.3 and 3.4). `algorithm`: RS256, PS256 or ES256; `key`: PEM or PKCS#12.
Result<std::string> sign_token(std::string_view text, const std::string& algorithm, ByteView key,
                               const std::optional<std::string>& password);

}  // namespace millrace::transport
