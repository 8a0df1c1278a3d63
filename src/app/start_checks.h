// src/app/start_checks.h: what `start` and `config check` both ask of the machine.
//
// A new reason for which a start can fail belongs here, so that the two commands agree.
#pragma once

#include <string>
#include <vector>

#include "cli/cli.h"
#include "millrace/config/config.h"

namespace millrace::app {

struct StartProblem {
    std::string key;  // of the config
    cli::Failure failure;
};

/// Missing programs, libraries and keytabs, and paths that exclude each other.
std::vector<StartProblem> start_problems(const config::BrokerConfig& config,
                                         bool worker_is_optional);

/// Settings in the environment that the stores ignore, or that keep them from working. A store
/// keeps no node from starting.
std::vector<std::string> store_doubts(const config::BrokerConfig& config);

/// Whether a new cluster of this node would have no user that can log in.
bool needs_scram_users(const config::BrokerConfig& config);

struct DirectoryVerdict {
    Status refusal{};  // with which the node would end
    std::string fix{};
    std::string
        condition{};  // under which it would start, such as "after `millrace storage format`"
};
/// It runs the checks that a node makes when it opens its directories, and changes nothing.
DirectoryVerdict check_directories(const config::BrokerConfig& config,
                                   const std::string& cluster_id, const std::string& config_path);

}  // namespace millrace::app
