// src/app/main.cc: the program: commands of tools/cli, and those that run or look at a node here.
#include <cstdlib>

#include "app/config_sources.h"
#include "app/environment.h"
#include "app/node_commands.h"
#include "cli/cli.h"
#include "cli/report.h"
#include "cli/text/standard_output.h"
#include "millrace/net/command_runner.h"

namespace {

/// In a container its own node is meant, whatever port the variables gave it.
void find_own_node() {
    using namespace millrace::app;
    if (!in_container() || std::getenv("MILLRACE_BOOTSTRAP") != nullptr) return;
    const std::string server = container_server(own_container_config());
    if (!server.empty()) setenv("MILLRACE_BOOTSTRAP", server.c_str(), 1);
}

}  // namespace

int main(int argc, char** argv) {
    millrace::net::add_private_words(argc, argv);
    const std::vector<std::string> words(argv + (argc > 0 ? 1 : 0), argv + argc);
    return millrace::cli::with_standard_output(millrace::cli::wants_json(words), [&] {
        find_own_node();
        return millrace::cli::run(argc, argv, millrace::app::add_node_commands);
    });
}
