// src/app/format.cc: the storage commands: flags, config, exit codes.
#include "app/format.h"

#include <chrono>
#include <iostream>
#include <memory>
#include <random>
#include <utility>

#include "app/config_file.h"
#include "app/config_sources.h"
#include "app/data_directories.h"
#include "app/environment.h"
#include "app/tier_restore.h"
#include "cli/cluster/environment_file.h"
#include "cli/text/output.h"
#include "millrace/base/uuid.h"
#include "millrace/env/disk.h"
#include "millrace/net/posix_disk.h"

namespace millrace::app {

namespace {

using cli::Context;
using cli::Failure;
using cli::Json;

/// What the command line says beside the config.
struct Flags {
    std::string config;
    std::string cluster_id;
    bool standalone = false;
    bool no_initial_controllers = false;
    bool ignore_formatted = false;
    std::optional<std::string> initial_controllers;
    std::optional<std::string> release_version;
    std::vector<std::string> features;
    std::vector<std::string> scram;
    RestoreFlags restore;
};

/// What to do about a refusal of format_storage.
std::string cure(const Status& status) {
    const std::string& text = status.message();
    if (status.errc() == Errc::AlreadyExists) {
        return "Add --ignore-formatted to format the other directories, or use empty directories.";
    }
    if (text.starts_with("Because controller.quorum.voters")) {
        return "Add --standalone if this is the only controller. Otherwise add --initial-controllers.";
    }
    if (text.starts_with("You cannot specify controller.quorum.voters")) {
        return "Remove controller.quorum.voters from the config, or omit the option.";
    }
    if (text.starts_with("A restore needs")) return "Move that data away, or use other directories.";
    if (text.starts_with("Invalid cluster.id") || text.starts_with("Stored node id")) {
        return "Set log.dirs to empty directories, or use the id that the directories were formatted with.";
    }
    switch (status.errc()) {
        case Errc::InvalidInput: return "Check the options: millrace storage format --help";
        case Errc::Permission: return "Make the directory writable for this user.";
        case Errc::NoSpace: return "Free some disk space, then run the same command again.";
        case Errc::Ok:
        case Errc::IoError:
        case Errc::NotFound:
        case Errc::AlreadyExists:
        case Errc::Corrupt:
        case Errc::Busy:
        case Errc::Unsupported:
        case Errc::LimitExceeded:
        case Errc::Cancelled:
        case Errc::Disconnected:
        case Errc::TimedOut: break;
    }
    return "Fix the cause, then run the same command again. It formats unfinished directories again.";
}

/// The lines as they are, or as items of that kind.
void print_lines(const Context& context, const char* kind, const std::vector<std::string>& lines) {
    Json items = Json::array();
    for (const std::string& line : lines) {
        if (!context.json()) std::cout << line << '\n';
        items.push_back({{"text", line}});
    }
    if (context.json()) cli::print_items(kind, std::move(items));
    std::cout.flush();
}

[[noreturn]] void refused(const Status& status) {
    throw Failure{cli::kFailed, status.message(), cure(status)};
}

void format_command(const Context& context, const Flags& flags) {
    if (flags.cluster_id.empty()) {
        throw Failure{cli::kUsage, "--cluster-id is required",
                      "Use the same cluster id on all nodes. To generate one, run: millrace storage random-uuid"};
    }
    const config::BrokerConfig config = load_node_config(flags.config);
    format::StorageFormatOptions options = format_options(config);
    options.cluster_id = flags.cluster_id;
    options.standalone = flags.standalone;
    options.no_initial_controllers = flags.no_initial_controllers;
    options.ignore_formatted = flags.ignore_formatted;
    options.initial_controllers = flags.initial_controllers;
    options.release_version = flags.release_version;
    options.features = flags.features;
    options.scram = flags.scram;
    std::optional<NodeRestore> restore;
    if (flags.restore != RestoreFlags()) {
        restore.emplace(flags.restore, config, flags.cluster_id);
        options.restore = [&restore] { return restore->begin(); };
    }
    const auto files = net::make_posix_file_system(nullptr);
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    Rng rng = system_rng();
    std::vector<std::string> lines;
    const Status status = format::format_storage(
        *files, WallMs{std::chrono::duration_cast<std::chrono::milliseconds>(now).count()}, rng,
        options, [&](const std::string& line) { lines.push_back(line); });
    if (restore) restore->check();
    // Kafka's dump of Java objects. `millrace feature list` shows the same levels.
    if (!context.json()) std::erase_if(lines, [](const auto& line) { return line.starts_with("Bootstrap metadata: "); });
    if (restore && status.ok()) restore->describe(lines);
    if (status.ok() || !context.json()) print_lines(context, "StorageFormat", lines);
    if (!status.ok()) refused(status);
}

/// "{cluster.id=x, node.id=1}" as an object.
Json properties_of(std::string text) {
    Json object = Json::object();
    std::erase_if(text, [](char c) { return c == '{' || c == '}' || c == ' '; });
    for (const std::string& entry : cli::split(text, ',')) {
        const size_t equals = entry.find('=');
        if (equals != std::string::npos) object[entry.substr(0, equals)] = entry.substr(equals + 1);
    }
    return object;
}

/// Kafka's report: headings, with what was found indented below them.
void print_info_json(const std::vector<std::string>& lines) {
    constexpr std::string_view kMetadata = "Found metadata: ";
    Json directories = Json::array();
    Json problems = Json::array();
    Json metadata = nullptr;
    bool of_problems = false;
    for (const std::string& line : lines) {
        if (line.starts_with("  ")) {
            (of_problems ? problems : directories).push_back(line.substr(2));
        } else if (line.starts_with(kMetadata)) {
            metadata = properties_of(line.substr(kMetadata.size()));
        } else if (!line.empty()) {
            of_problems = line.starts_with("Found problem");
        }
    }
    cli::print_items("StorageInfo", Json::array({{{"directories", std::move(directories)},
                                                  {"metadata", std::move(metadata)},
                                                  {"problems", std::move(problems)}}}));
}

void info_command(Context& context, const Flags& flags) {
    const config::BrokerConfig config = load_node_config(flags.config);
    const auto files = net::make_posix_file_system(nullptr);
    const format::StorageInfo info = format::describe_storage(*files, config.all_directories());
    if (context.json()) {
        print_info_json(info.lines);
    } else {
        print_lines(context, "", info.lines);
    }
    if (info.has_problems) context.exit_code = cli::kFailed;
}

void mapping_command(const Context& context, const Flags& flags) {
    const auto lines = format::describe_release(flags.release_version);
    if (!lines.ok()) refused(lines.status());
    print_lines(context, "VersionMapping", *lines);
}

void dependencies_command(const Context& context, const Flags& flags) {
    std::vector<std::string> lines;
    const Status status = format::describe_feature_dependencies(
        flags.features, [&](const std::string& line) { lines.push_back(line); });
    if (status.ok() || !context.json()) print_lines(context, "FeatureDependencies", lines);
    if (!status.ok()) refused(status);
}

void random_uuid_command(const Context& context) {
    Rng rng = system_rng();
    Uuid id;
    do {
        id = Uuid::from_random_bits(rng.next(), rng.next());
    } while (id.to_string().starts_with('-'));
    print_lines(context, "Uuid", {id.to_string()});
}

void add_config_option(cli::Command command, Flags& flags) {
    command.add_option("-c,--config", flags.config, "Config file of the node (properties or YAML)")
        ->type_name("FILE")
        ->required();
}

void add_format(cli::Command storage, Context& context, const std::shared_ptr<Flags>& flags) {
    cli::Command command =
        storage.add_subcommand("format", "Format a node's log directories");
    command->add_option("-t,--cluster-id", flags->cluster_id,
                        "Cluster id, the same on all nodes (required)");
    add_config_option(*command, *flags);
    command->add_flag("-s,--standalone", flags->standalone,
                      "Make this controller the only voter of a dynamic quorum");
    command->add_option("-I,--initial-controllers", flags->initial_controllers,
                        "Initial voters as id@host:port:directory-id,...; the same on all controllers")
        ->type_name("LIST");
    command->add_flag("-N,--no-initial-controllers", flags->no_initial_controllers,
                      "Format a node that joins an existing dynamic quorum");
    command->add_flag("-g,--ignore-formatted", flags->ignore_formatted,
                      "Skip directories that are already formatted");
    command->add_option("-r,--release-version", flags->release_version,
                        "Use the feature levels of this release, for example 4.2");
    command->add_option("-f,--feature", flags->features,
                        "Set the initial level of a feature; repeatable")
        ->type_name("NAME=LEVEL")
        ->allow_extra_args(false);
    command->add_option("-S,--add-scram", flags->scram,
                        "Add a SCRAM user: SCRAM-SHA-256=[name=alice,password=secret]; repeatable")
        ->type_name("CREDENTIAL")
        ->allow_extra_args(false);
    add_restore_options(*command, flags->restore);
    cli::add_output_option(*command, context);
    command->callback([&context, flags] { format_command(context, *flags); });
}

}  // namespace

config::BrokerConfig load_node_config(const std::string& path) {
    cli::take_environment_of_config(path);
    ConfigFile file = path == kEnvironmentPath ? own_container_config() : read_config_file(path);
    if (path != kEnvironmentPath) complete_config(file);
    if (!file.readable()) {
        throw Failure{cli::kUsage, first_error(file, file.notes),
                      "Correct the file, then run: millrace config check " + path};
    }
    auto config = config::make_broker_config(file.values);
    if (config.ok()) {
        unify_directories(*config);
        return *std::move(config);
    }
    throw Failure{cli::kUsage, path + ": " + config.status().message(),
                  "Correct the file. To list all errors, run: millrace config check " + path};
}

Rng system_rng() {
    std::random_device device;
    const uint64_t high = device();
    return Rng((high << 32) ^ device());
}

format::StorageFormatOptions format_options(const config::BrokerConfig& config) {
    format::StorageFormatOptions options;
    options.node_id = config.node_id;
    options.log_dirs = config.log_dirs;
    options.metadata_log_dir = config.metadata_log_dir;
    options.has_controller_role = config.controller_role;
    options.has_static_voters = !config.quorum_voters.empty();
    options.unstable_features = config.unstable_feature_versions_enable;
    if (!config.controller_listener_names.empty()) {
        options.controller_listener_name = config.controller_listener_names[0];
    }
    if (!config.advertised_controller_listeners.empty()) {
        const config::Listener& listener = config.advertised_controller_listeners[0];
        options.controller_host = listener.host;
        options.controller_port = listener.port;
    }
    return options;
}

void add_storage_commands(cli::Command root, Context& context) {
    cli::Command storage =
        root.add_subcommand("storage", "Format and inspect log directories");
    storage->require_subcommand(1);
    auto flags = std::make_shared<Flags>();
    add_format(*storage, context, flags);

    cli::Command command = storage->add_subcommand("info", "Show the state of a node's log directories");
    add_config_option(*command, *flags);
    cli::add_output_option(*command, context);
    command->callback([&context, flags] { info_command(context, *flags); });

    command = storage->add_subcommand("version-mapping", "Show the default feature levels of a release");
    command->add_option("-r,--release-version", flags->release_version,
        "Release, for example 4.2 (default: the latest)");
    cli::add_output_option(*command, context);
    command->callback([&context, flags] { mapping_command(context, *flags); });

    command = storage->add_subcommand("feature-dependencies", "Show the dependencies of feature levels");
    command->add_option("-f,--feature", flags->features, "Feature level to look up; repeatable")
        ->type_name("NAME=LEVEL")
        ->required()
        ->allow_extra_args(false);
    cli::add_output_option(*command, context);
    command->callback([&context, flags] { dependencies_command(context, *flags); });

    command = storage->add_subcommand("random-uuid", "Generate a cluster id");
    cli::add_output_option(*command, context);
    command->callback([&context] { random_uuid_command(context); });
}

}  // namespace millrace::app
