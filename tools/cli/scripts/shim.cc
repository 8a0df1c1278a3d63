// tools/cli/scripts/shim.cc: which script is played, and what happens when it fails.
#include "cli/scripts/shim.h"

#include <fmt/core.h>
#include <CLI/CLI.hpp>

#include <csignal>
#include <iostream>
#include <memory>

#include "cli/did_you_mean.h"
#include "cli/scripts/shim_java.h"
#include "cli/scripts/shim_options.h"
#include "cli/text/standard_output.h"

namespace millrace::cli {
namespace {

struct Row {
    const char* name;
    ShimMain main;
};
constexpr Row kShims[] = {
    {"kafka-topics", shim_topics},
    {"kafka-consumer-groups", shim_consumer_groups},
    {"kafka-get-offsets", shim_get_offsets},
    {"kafka-broker-api-versions", shim_broker_api_versions},
    {"kafka-console-consumer", shim_console_consumer},
    {"kafka-console-producer", shim_console_producer},
    {"kafka-reassign-partitions", shim_reassign_partitions},
    {"kafka-acls", shim_acls},
    {"kafka-configs", shim_configs},
};

/// Scripts that nobody plays, and the commands that do the same.
struct Substitute {
    const char* name;
    const char* command;
};
constexpr Substitute kSubstitutes[] = {
    {"kafka-cluster", "cluster"},
    {"kafka-console-share-consumer", "consume --share GROUP"},
    {"kafka-delegation-tokens", "token"},
    {"kafka-delete-records", "topic trim"},
    {"kafka-dump-log", "log dump"},
    {"kafka-groups", "group list"},
    {"kafka-leader-election", "leader elect"},
    {"kafka-log-dirs", "broker describe"},
    {"kafka-metadata-quorum", "quorum"},
    {"kafka-server-start", "start"},
    {"kafka-share-groups", "group"},
    {"kafka-storage", "storage"},
    {"kafka-streams-groups", "group"},
    {"kafka-transactions", "txn"},
};

std::string_view script_name(std::string_view program) {
    const size_t slash = program.rfind('/');
    if (slash != std::string_view::npos) program.remove_prefix(slash + 1);
    if (program.ends_with(".sh")) program.remove_suffix(3);
    return program;
}

}  // namespace

bool is_kafkas_script(std::string_view program) {
    return script_name(program).starts_with("kafka-");
}

Failure no_shim(std::string_view program) {
    const std::string name(script_name(program));
    Failure failure{kUsage, fmt::format("millrace does not provide {}.sh", name),
                    "List the supported scripts: millrace shim"};
    for (const Substitute& row : kSubstitutes) {
        if (name != row.name) continue;
        failure.fix = fmt::format("Use millrace {} instead. See: millrace {} --help", row.command,
                                  row.command);
        return failure;
    }
    failure.fix = did_you_mean(name + ".sh", shim_scripts(), failure.fix);
    return failure;
}

std::vector<std::string> shim_scripts() {
    std::vector<std::string> names;
    for (const Row& row : kShims)
        names.push_back(std::string(row.name) + ".sh");
    return names;
}

ShimMain find_shim(std::string_view program) {
    program = script_name(program);
    for (const Row& row : kShims) {
        if (program == row.name) return row.main;
    }
    return nullptr;
}

int run_shim(ShimMain shim, const std::vector<std::string>& words) {
    std::signal(SIGPIPE, SIG_IGN);
    go_on_without_output();  // as Java does
    int code = 1;
    try {
        code = shim(words);
    } catch (const ShimExit& end) {
        code = end.code;
    } catch (const OptionProblem& problem) {
        // Java prints what nobody catches, and ends with 1.
        std::cerr << fmt::format("Exception in thread \"main\" joptsimple.{}: {}\n", problem.kind,
                                 problem.message);
    } catch (const Failure& failure) {
        std::cerr << java_text(failure) << '\n';
    }
    std::cout.flush();
    return code;
}

void add_shim(Command root, Context& context) {
    CLI::App* command = root.app().add_subcommand(
        "shim", "Run as one of Kafka's scripts, such as kafka-topics.sh; without arguments, list them");
    command->prefix_command();
    command->callback([command, &context] {
        std::vector<std::string> words = command->remaining();
        if (words.empty()) {
            for (const std::string& script : shim_scripts())
                std::cout << script << '\n';
            return;
        }
        const ShimMain shim = find_shim(words.front());
        if (shim == nullptr) throw no_shim(words.front());
        words.erase(words.begin());
        context.exit_code = run_shim(shim, words);
    });
}

}  // namespace millrace::cli
