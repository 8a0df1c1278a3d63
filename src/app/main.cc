// src/app/main.cc: the program: commands of tools/cli, and those that run or look at a node here.
#include <algorithm>
#include <cstdlib>

#include "app/config_sources.h"
#include "app/environment.h"
#include "app/node_commands.h"
#include "cli/cli.h"
#include "cli/profiles/profile_choice.h"
#include "cli/report.h"
#include "cli/text/standard_output.h"
#include "millrace/base/version.h"
#include "millrace/net/command_runner.h"

namespace {

/// In a container its own node is meant, whatever port the variables gave it. MILLRACE_PROFILE selects
/// another cluster, but not for the image's probe, `health --local`.
void find_own_node(const std::vector<std::string>& words) {
    using namespace millrace::app;
    using namespace millrace::cli;
    if (!in_container()) return;
    if (std::find(words.begin(), words.end(), "--local") != words.end()) unsetenv(kProfileVariable);
    if (!variable_value(kBootstrapVariable).empty() || !variable_value(kProfileVariable).empty()) return;
    const bool is_unset = std::getenv(kBootstrapVariable) == nullptr;
    const std::string server = is_unset ? container_server(own_container_config()) : "";
    // Also set to the default, so that the current profile is not read.
    setenv(kBootstrapVariable, server.empty() ? "localhost:9092" : server.c_str(), 1);
}

}  // namespace

int main(int argc, char** argv) {
    millrace::set_build_commit(millrace::linked_commit);
    millrace::net::add_private_words(argc, argv);
    const std::vector<std::string> words(argv + (argc > 0 ? 1 : 0), argv + argc);
    return millrace::cli::with_standard_output(millrace::cli::wants_json(words), [&] {
        find_own_node(words);
        return millrace::cli::run(argc, argv, millrace::app::add_node_commands);
    });
}
