// tools/cli/cluster/environment_file.h: the variables that the systemd unit gives a node.
//
// A check by hand reads them too, so that it finds what the service will find. Call these before
// any thread starts.
#pragma once

#include <string>

namespace millrace::cli {

/// For /etc/millrace/NAME.yaml, sets the variables of /etc/millrace/NAME.env that are not set.
/// It sets none if the process has credentials of its own, so that identities never mix.
void take_environment_of_config(const std::string& config_path);
/// The same for a command that has only a store's URL.
inline void take_environment_of_service() {
    take_environment_of_config("/etc/millrace/millrace.yaml");
}

}  // namespace millrace::cli
