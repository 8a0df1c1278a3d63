// include/millrace/transport/source_credentials.h: a mirror's login, ready for connections.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/security/sasl.h"
#include "millrace/transport/tls_context.h"

namespace millrace::transport {

struct SourceCredentials {
    std::shared_ptr<TlsContextSlot> tls;  // null: plaintext
    std::optional<security::SaslClient::Options> sasl;
};

/// `packed`: see security/source_login.h. Its files exist only in memory.
Result<SourceCredentials> open_source_credentials(std::string_view packed);

/// The bytes of a key store, a keytab or a token file. Blocks.
Result<std::string> read_credential_file(const std::string& path);

}  // namespace millrace::transport
