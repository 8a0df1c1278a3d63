// tools/cli/cli.cc: the tree of commands, and what happens when one fails.
#include "cli/cli.h"

#include <fmt/core.h>
#include <unistd.h>
#include <CLI/CLI.hpp>

#include <csignal>
#include <cstdlib>
#include <iostream>
#include <limits>
#include <nlohmann/json.hpp>

#include "cli/advice.h"
#include "cli/client/client_properties.h"
#include "cli/cluster/maintenance_commands.h"
#include "cli/cluster/store_commands.h"
#include "cli/text/file_places.h"
#include "cli/tier/tier_commands.h"
#include "cli/cluster/top_view.h"
#include "cli/did_you_mean.h"
#include "cli/help.h"
#include "cli/man_pages.h"
#include "cli/parser_words.h"
#include "cli/plans/rebalance.h"
#include "cli/profiles/profile_choice.h"
#include "cli/profiles/profile_file.h"
#include "cli/report.h"
#include "cli/schemas/schema_commands.h"
#include "cli/scripts/shim.h"
#include "cli/scripts/shim_options.h"
#include "cli/text/number_text.h"
#include "cli/text/shown_text.h"
#include "cli/text/standard_output.h"
#include "cli/text/terminal.h"
#include "cli/text/time_text.h"
#include "cli/usual_words.h"
#include "millrace/base/error_code.h"

namespace millrace::cli {
namespace {

/// What a command's own name is to the user: "millrace topic create".
std::string full_name(const CLI::App* app) {
    if (app->get_parent() == nullptr) return app->get_name();
    return full_name(app->get_parent()) + " " + app->get_name();
}

std::vector<std::string> command_names(const CLI::App& app) {
    std::vector<std::string> names;
    for (const CLI::App* sub : app.get_subcommands(nullptr)) {
        if (!sub->get_group().empty()) names.push_back(sub->get_name());
    }
    return names;
}

std::vector<std::string> option_names(const CLI::App& app) {
    std::vector<std::string> names;
    for (const CLI::Option* option : app.get_options()) {
        for (const std::string& name : option->get_lnames())
            names.push_back("--" + name);
    }
    return names;
}

/// Walks the words down the tree and refuses the first command name that does not exist, because
/// CLI11 would only call it an extra argument.
void check_command_names(CLI::App& root, const std::vector<std::string>& words) {
    CLI::App* app = &root;
    for (size_t i = 0; i < words.size(); ++i) {
        const std::string& word = words[i];
        if (app->get_subcommands(nullptr).empty()) return;
        if (word.starts_with("-")) {
            const bool is_long = word.starts_with("--");
            const std::string name = is_long ? word.substr(0, word.find('=')) : word.substr(0, 2);
            const CLI::Option* option = app->get_option_no_throw(name);
            if (option == nullptr) return;  // the next word may be its value; the parser names it
            if (name == word && option->get_items_expected_min() > 0) ++i;
            continue;
        }
        if (CLI::App* next = find_command(*app, word); next != nullptr) {
            app = next;
            continue;
        }
        Failure failure{kUsage, fmt::format("unknown command '{}'", word), ""};
        const auto near = nearest_names(word, command_names(*app));
        if (near.empty()) {
            failure.fix = fmt::format("List the commands: {} --help", full_name(app));
        } else {
            std::string whole = full_name(app) + " " + near.front();
            for (size_t k = i + 1; k < words.size(); ++k)
                whole += " " + words[k];
            failure.fix = fmt::format("Did you mean '{}'?   {}", near.front(), whole);
        }
        throw failure;
    }
}

/// `reassign-partitions` with an option where a command could stand speaks Kafka's tongue.
bool has_kafkas_flags(const std::vector<std::string>& words) {
    return words.size() > 1 && words[0] == "reassign-partitions" && words[1].starts_with("--") &&
           words[1] != "--help";
}

/// The deepest command that the words name.
CLI::App* command_of(CLI::App& root, const std::vector<std::string>& words) {
    CLI::App* app = &root;
    for (const std::string& word : words) {
        CLI::App* next = find_command(*app, word);
        if (next != nullptr) app = next;
    }
    return app;
}

/// Options that other tools have, where ours say it otherwise.
struct OptionElsewhere {
    std::string_view command;
    std::string_view option;
    const char* fix;
};
constexpr OptionElsewhere kOptionsElsewhere[] = {
    {"millrace topic add-partitions", "--num", "Use --to with the new total number of partitions."},
    {"millrace topic create", "--replica-assignment",
     "Use this option with: millrace kafka-topics --create"},
};

Failure usage_failure(CLI::App& root, const std::vector<std::string>& words,
                      const CLI::ParseError& error) {
    CLI::App* app = command_of(root, words);
    Failure failure{kUsage, error.what(), fmt::format("See {} --help", full_name(app))};
    if (!failure.error.empty() && failure.error.back() == '\n') failure.error.pop_back();
    // Option::one_of says what was meant on a line of its own.
    if (const size_t line = failure.error.find('\n'); line != std::string::npos) {
        failure.fix = failure.error.substr(line + 1);
        failure.error.resize(line);
    }
    failure.error = plain_words(failure.error);
    if (failure.error == "a command is missing" && app->get_parent() != nullptr) {
        std::string names;
        for (const std::string& name : command_names(*app))
            names += (names.empty() ? "" : ", ") + name;
        failure.fix = fmt::format("Add one of the subcommands of {}: {}", full_name(app), names);
    }
    for (const std::string& word : words) {
        if (word == "--") break;
        if (!word.starts_with("--")) continue;
        const std::string name = word.substr(0, word.find('='));
        if (app->get_option_no_throw(name) != nullptr) continue;
        failure.error = fmt::format("unknown option '{}' for {}", name, full_name(app));
        failure.fix = did_you_mean(name, option_names(*app), failure.fix);
        for (const OptionElsewhere& known : kOptionsElsewhere) {
            if (name == known.option && full_name(app) == known.command) failure.fix = known.fix;
        }
        break;
    }
    return failure;
}

/// Whether the parsed command has the options of add_connection_options.
bool needs_cluster(const CLI::App& root) {
    const CLI::App* command = &root;
    while (!command->get_subcommands().empty())
        command = command->get_subcommands().back();
    if (full_name(command) == "millrace log verify") return command->count("--replicas") > 0;
    return command->get_option_no_throw("--profile") != nullptr;
}

/// A command's own form of an error, with the profile in use.
std::string with_profile_field(const std::string& json) {
    if (profile_in_use().name.empty()) return json;
    auto form = nlohmann::ordered_json::parse(json, nullptr, false);
    if (!form.is_object()) return json;
    form["profile"] = profile_in_use().name;
    return form.dump();
}

/// A failure before the command ran has not brought its options into the context.
int report(CLI::App& root, const Context& context, const std::vector<std::string>& words,
           Failure failure) {
    const bool json = context.json() || wants_json(words);
    if (json && failure.json.empty() && words.front() == "rebalance-rackaware") {
        failure.json = rebalance_usage_json(failure.error);
    }
    if (failure.fix.empty()) failure.fix = usual_fix(failure, full_name(command_of(root, words)));
    return print_failure(failure, json);
}

}  // namespace

bool wants_json(const std::vector<std::string>& words) {
    for (size_t i = 0; i < words.size(); ++i) {
        if (words[i] == "-ojson" || words[i] == "-o=json" || words[i] == "--output=json") return true;
        const bool option = words[i] == "-o" || words[i] == "--output";
        if (option && i + 1 < words.size() && words[i + 1] == "json") return true;
    }
    return false;
}

int print_failure(const Failure& failure, bool json) {
    const std::string error = with_file_places(failure.error, failure.exit_code == kUsage);
    if (json && !failure.json.empty()) {
        std::cerr << with_profile_field(failure.json) << '\n';
    } else if (json) {
        nlohmann::ordered_json form;
        form["apiVersion"] = "v1";
        form["kind"] = "Error";
        form["error"] = error;
        form["fix"] = failure.fix;
        form["exitCode"] = failure.exit_code;
        if (const auto code = error_code_from(failure.kafka_error); code && *code != ErrorCode::None) {
            form["kafkaError"] = error_code_name(*code);
        }
        if (!profile_in_use().name.empty()) form["profile"] = profile_in_use().name;
        std::cerr << form.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << '\n';
    } else {
        // Names that were typed, and what a broker says, may be any bytes.
        std::cerr << "error: " << message_text(error) << '\n';
        if (!failure.fix.empty()) std::cerr << "  fix: " << message_text(advised(failure.fix)) << '\n';
        if (!profile_in_use().name.empty()) std::cerr << " note: this command used " << profile_in_use().text() << '\n';
    }
    return failure.exit_code;
}

CLI::App* find_command(CLI::App& app, const std::string& name) {
    for (CLI::App* sub : app.get_subcommands(nullptr)) {
        if (sub->get_name() == name) return sub;
    }
    return nullptr;
}

namespace {

/// Below this a bare number of milliseconds is more likely one of seconds.
constexpr int kBareMillisecondsMin = 100;

/// What is wrong with a duration, and behind a line feed what to write; else the text becomes its
/// milliseconds.
std::string read_milliseconds(std::string& text) {
    const auto bare = number_of<int>(text);
    if (bare && *bare > 0 && *bare < kBareMillisecondsMin)
        return fmt::format("'{0}' has no unit\nWrite {0}s or {0}ms.", *bare);
    const auto ms = bare ? std::optional<int64_t>(*bare) : parse_short_duration(text);
    if (!ms || *ms < 0 || *ms > std::numeric_limits<int>::max())
        return fmt::format("'{}' is not a valid duration\nWrite a number with a unit: 500ms, 30s, 5m or 2h.", text);
    text = std::to_string(*ms);
    return "";
}

}  // namespace

void add_output_option(Command command, Context& context) {
    command.add_option("-o,--output", context.output, "Output format")
        ->one_of({"table", "json", "name"});
}

void add_duration_option(Command command, const char* name, int& ms, const char* help) {
    command.app()
        .add_option(name, ms, help)
        ->transform(CLI::Validator(read_milliseconds, ""))
        ->type_name("TIME")
        ->default_str("");
}

void add_connection_options(Command command, Context& context, const char* timeout_help) {
    // In front of the others: options take effect in the order in which they are added.
    command.app()
        .add_option_function<std::string>(
            "--command-config",
            [&context](const std::string& path) {
                context.has_command_config = true;
                take_client_properties(read_properties(path), path, context);
            },
            "Kafka client properties file, for TLS and SASL settings")
        ->type_name("FILE");
    command
        .add_option("-b,--bootstrap-server", context.bootstrap,
                    "Bootstrap servers, as host:port[,host:port]")
        ->default_str("the profile's, MILLRACE_BOOTSTRAP or localhost:9092");
    command.app().get_option("--bootstrap-server")->each([&context](const std::string&) {
        context.has_bootstrap = true;
    });
    command.add_option("--profile", context.profile, "Profile with the cluster's address and credentials")
        ->type_name("NAME")
        ->check(profile_name_problem)
        ->default_str("MILLRACE_PROFILE or the current profile, unless -b or MILLRACE_BOOTSTRAP gives an address");
    add_duration_option(command, "--timeout", context.timeout_ms, timeout_help);
    command.app().get_option("--timeout")->each([&context](const std::string&) { context.has_timeout = true; });
    add_output_option(command, context);
}

void add_commands(Command root, Context& context) {
    add_topic_commands(root, context);
    add_produce(root, context);
    add_consume(root, context);
    add_group_commands(root, context);
    add_txn_commands(root, context);
    add_schema_commands(root, context);
    add_cluster(root, context);
    add_config_commands(root, context);
    add_acl_commands(root, context);
    add_user_commands(root, context);
    add_quota_commands(root, context);
    add_token_commands(root, context);
    Command log = root.add_subcommand("log", "Dump and verify segment files, and show damaged replicas");
    log->require_subcommand(1);
    add_log_dump(*log, context);
    add_log_verify(*log, context);
    add_log_health_commands(*log, context);
    add_store_commands(root, context);
    add_rebalance(root, context);
    add_reassign(root, context);
    add_balancer_commands(root, context);
    add_table_commands(root, context);
    add_tier_commands(root, context);
    add_mirror_commands(root, context);
    add_health(root, context);
    add_doctor(root, context);
    add_top(root, context);
    add_broker_commands(root, context);
    add_maintenance_commands(root, context);
    add_rack_commands(root, context);
    add_leader_elect(root, context);
    add_quorum_commands(root, context);
    add_shim(root, context);
    add_profile_commands(root, context);
    add_version(root, context);
    add_completion(root, context);
    add_man_pages(root, context);
}

void confirm(const Context& context, const std::string& question) {
    const std::string profile = profile_in_use().name.empty() ? "" : "using " + profile_in_use().text() + "\n";
    if (context.yes) {
        if (!context.json()) std::cerr << profile;
        return;
    }
    if (isatty(STDIN_FILENO) == 0) {
        throw Failure{kUsage, question + " (confirmation is required, but standard input is not a terminal)",
                      "Add --yes to confirm."};
    }
    std::cerr << profile << question << " (type yes to continue): ";
    std::string answer;
    std::getline(std::cin, answer);
    for (char& c : answer)
        c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    if (answer != "yes" && answer != "y") throw Declined{};
}

int run(int argc, const char* const* argv, const std::function<void(Command, Context&)>& extend) {
    forget_profile_in_use();
    if (const ShimMain shim = argc > 0 ? find_shim(argv[0]) : nullptr; shim != nullptr)
        return run_shim(shim, {argv + 1, argv + argc});
    const std::vector<std::string> typed(argv + std::min(argc, 1), argv + argc);
    if (argc > 0 && is_kafkas_script(argv[0]))
        return print_failure(no_shim(argv[0]), wants_json(typed));
    Context context;
    CLI::App root("Millrace, a message broker compatible with Apache Kafka", "millrace");
    root.require_subcommand(1);
    add_commands(Command(root), context);
    if (extend) extend(Command(root), context);
    add_examples(root);
    std::optional<AdviceScope> advice;
    // Runs after all options are read and before the command.
    root.parse_complete_callback([&root, &context, &advice] {
        if (needs_cluster(root)) apply_profile(context);
        advice.emplace(Command(root));
    });
    const std::vector<std::string> words = in_our_words(root, typed);
    if (has_kafkas_flags(words))
        return run_shim(shim_reassign_partitions, {words.begin() + 1, words.end()});
    std::signal(SIGPIPE, SIG_IGN);
    try {
        if (words.empty()) {
            std::cout << help_text(root, output_columns());
            return kUsage;
        }
        check_command_names(root, words);
        std::vector<std::string> reversed = words_to_parse(words);
        root.parse(reversed);
        std::cout.flush();
        return context.exit_code;
    } catch (const CLI::CallForHelp&) {
        std::cout << help_text(*command_of(root, words), output_columns());
        return kDone;
    } catch (const CLI::CallForVersion& text) {
        std::cout << text.what() << "\n";
        return kDone;
    } catch (const CLI::ParseError& error) {
        return report(root, context, words, usage_failure(root, words, error));
    } catch (const Declined&) {
        std::cerr << "cancelled; nothing was changed\n";
        return kFailed;
    } catch (const Failure& failure) {
        go_on_without_output();  // the failure says more
        std::cout.flush();
        return report(root, context, words, failure);
    }
}

}  // namespace millrace::cli
