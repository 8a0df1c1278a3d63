// tools/cli/mirrors/source_config.cc: reads --source-config, with its placeholders and its files.
#include <fmt/core.h>

#include <utility>

#include "cli/client/client_properties.h"
#include "cli/client/login.h"
#include "cli/client/login_user.h"
#include "cli/mirrors/mirror_commands.h"
#include "cli/scripts/shim_options.h"
#include "millrace/security/command_keys.h"
#include "millrace/security/source_login.h"
#include "millrace/transport/source_credentials.h"

namespace millrace::cli {

std::string read_source_login(const std::string& path) {
    const std::string place = std::exchange(client_properties_place(), "the --source-config file");
    const ClientProperties properties = with_provided_values(read_properties(path));
    const SecurityProtocol protocol = read_protocol(properties);
    security::SourceLogin login;
    login.has_tls = protocol.has_tls;
    login.has_sasl = protocol.has_sasl;
    if (login.has_tls) {
        login.tls = read_tls(properties);
        login.trusts_system = properties.contains(security::kTrustsSystemKey);
        make_tls_context(properties);  // its errors name the files
    }
    if (login.has_sasl) {
        login.sasl = read_other_user(properties);
        if (login.sasl.bearer_source) login.bearer = *login.sasl.bearer_source;
    }
    client_properties_place() = place;
    Result<std::string> packed =
        security::pack_source_login(std::move(login), transport::read_credential_file);
    if (packed.ok()) return *std::move(packed);
    throw Failure{kUsage, fmt::format("{}: {}", path, packed.status().message()),
                  "Correct the file. The brokers get the contents of the files that it names."};
}

}  // namespace millrace::cli
