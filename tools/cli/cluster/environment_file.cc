// tools/cli/cluster/environment_file.cc: reads the EnvironmentFile of the systemd unit.
#include "cli/cluster/environment_file.h"

#include <cstdlib>
#include <filesystem>
#include <iostream>

#include "cli/text/text_file.h"
#include "millrace/objects/store_environment.h"

namespace millrace::cli {
namespace {

constexpr size_t kEnvironmentFileBytesMax = size_t{1} << 20;

/// The first variable of this process that selects an identity, or null.
const char* own_identity_variable() {
    for (const char* name :
         {"AWS_ACCESS_KEY_ID", "AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AZURE_CLIENT_ID",
          "AZURE_STORAGE_KEY", "AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_SAS_TOKEN",
          "AZURE_STORAGE_TOKEN", "AZURE_STORAGE_CONNECTION_STRING",
          "GOOGLE_APPLICATION_CREDENTIALS", "GOOGLE_BEARER_TOKEN"}) {
        if (std::getenv(name) != nullptr) return name;
    }
    return nullptr;
}

}  // namespace

void take_environment_of_config(const std::string& config_path) {
    std::error_code error;
    std::filesystem::path path = std::filesystem::absolute(config_path, error).lexically_normal();
    if (path.parent_path() != "/etc/millrace") return;
    path.replace_extension(".env");
    if (!std::filesystem::exists(path, error)) return;
    if (const char* own = own_identity_variable()) {
        // Under systemd, the variables are those of the file.
        if (std::getenv("INVOCATION_ID") == nullptr) {
            std::cerr << "note: " << own << " is set, so " << path.string() << " is not read\n";
        }
        return;
    }
    const LoadedText loaded = load_text(path, kEnvironmentFileBytesMax);
    const auto variables = objects::parse_variable_lines(loaded.text);
    if (!loaded.problem.empty() || !variables.ok()) {
        std::cerr << "warning: the variables of the service are not used: "
                  << (variables.ok() ? loaded.problem
                                     : path.string() + ": " + variables.status().message())
                  << '\n';
        return;
    }
    for (const auto& [name, value] : *variables)
        ::setenv(name.c_str(), value.c_str(), 0);
}

}  // namespace millrace::cli
