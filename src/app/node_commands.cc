// src/app/node_commands.cc: `start`, `dev`, `config check` and `config reference`.
#include "app/node_commands.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <utility>

#include "app/cloud_domains.h"
#include "app/config_file.h"
#include "app/config_sources.h"
#include "app/dev_cluster.h"
#include "app/dev_security.h"
#include "app/dev_signals.h"
#include "app/dev_features.h"
#include "app/environment.h"
#include "app/file_systems.h"
#include "app/format.h"
#include "app/journal_command.h"
#include "app/node_tls.h"
#include "app/node_tokens.h"
#include "app/ready_probe.h"
#include "app/recover_command.h"
#include "app/run.h"
#include "app/start_checks.h"
#include "app/tier_check.h"
#include "app/tier_restore.h"
#include "cli/cluster/environment_file.h"
#include "cli/cluster/feature_commands.h"
#include "cli/did_you_mean.h"
#include "cli/profiles/profile_choice.h"
#include "cli/text/output.h"
#include "cli/text/plain_number.h"
#include "cli/text/standard_output.h"
#include "millrace/base/version.h"
#include "millrace/config/security_keys.h"
#include "millrace/security/bearer_source.h"

namespace millrace::app {
namespace {

using cli::Context;
using cli::Failure;

// ---- start ------------------------------------------------------------------------------------

struct StartOptions {
    std::string file;
    std::vector<std::string> overrides;
    std::string cluster_id;
    std::string initial_controllers;
    bool strict = false;
    bool environment = false;
};

void apply_overrides(ConfigFile& file, const std::vector<std::string>& overrides) {
    for (size_t i = 0; i < overrides.size(); ++i) {
        const std::string key = override_key(overrides[i]).value_or("");
        if (key.empty()) {
            throw Failure{cli::kUsage, fmt::format("--override number {} is not in the form key=value", i + 1),
                          "Use --override key=value."};
        }
        file.values[key] = cli::plain_number(key, overrides[i].substr(key.size() + 1));
        file.places.erase(key);
    }
}

/// A file that is not there is told from one that is wrong.
ConfigFile read_config(const std::string& path) {
    std::error_code ignored;
    if (!std::filesystem::exists(path, ignored)) {
        throw Failure{cli::kNotFound, fmt::format("{} does not exist", path),
                      "Give the path of a server.properties or YAML file."};
    }
    return read_config_file(path);
}

/// The file, and in a container, or where it is asked for, the variables over it.
ConfigFile read_start_config(StartOptions& options, Environment& environment) {
    if (!options.environment && !in_container()) {
        if (options.file.empty()) {
            throw Failure{cli::kUsage, "no config file was given",
                          "Run `millrace start FILE`, or add --environment to read the config from KAFKA_* variables."};
        }
        return read_config(options.file);
    }
    environment = own_environment();
    if (!options.file.empty()) read_config(options.file);  // whether it is there
    ConfigFile file = container_config(options.file, environment, own_files());
    if (options.cluster_id.empty()) options.cluster_id = environment.cluster_id;
    // Nodes of one compose file that name no id find each other by the one of Kafka's image.
    if (options.cluster_id.empty() && (file.path == kEnvironmentPath || file.path == kApacheMountedConfig))
        options.cluster_id = kImageClusterId;
    return file;
}

Failure bad_config(const ConfigFile& file, const std::vector<ConfigNote>& notes) {
    const auto first = std::ranges::find(notes, NoteLevel::Error, &ConfigNote::level);
    return {cli::kUsage, first_error(file, notes),
            first != notes.end() && !first->fix.empty()
                ? first->fix
                : fmt::format("Correct {0}, then run: millrace config check {0}", file.path)};
}

/// For whoever started the node and reads its output: where it listens.
void print_ready_json(const char* kind, const config::BrokerConfig& config,
                      const std::vector<int>& ports, const std::string& data) {
    cli::Json listeners = cli::Json::array();
    for (size_t i = 0; i < config.listeners.size() && i < ports.size(); ++i) {
        listeners.push_back({{"name", config.listeners[i].name},
                             {"host", config.listeners[i].host},
                             {"port", ports[i]}});
    }
    cli::Json item{{"nodeId", config.node_id.value}, {"listeners", std::move(listeners)}};
    if (!data.empty()) item["data"] = data;
    cli::print_items(kind, cli::Json::array({std::move(item)}));
    std::cout.flush();
}

void start(Context& context, StartOptions options) {
    Environment environment;
    cli::take_environment_of_config(options.file);
    // First: after `--override key secret` the secret would be reported as a missing file.
    ConfigFile overrides;
    apply_overrides(overrides, options.overrides);
    ConfigFile file = read_start_config(options, environment);
    apply_overrides(file, options.overrides);
    complete_config(file, environment, own_files());
    if (options.environment || in_container())
        std::cerr << "config: " << file.path << '\n' << describe_environment(environment);
    if (const auto krb5 = environment.jvm_properties.find("java.security.krb5.conf");
        krb5 != environment.jvm_properties.end()) {
        setenv("KRB5_CONFIG", krb5->second.value.c_str(), 0);
    }
    auto notes = check_config_file(file, options.strict);
    name_variables(environment, notes);
    if (any_error(notes)) {
        if (!context.json()) std::cerr << print_notes(file, notes);
        throw bad_config(file, notes);
    }
    for (const ConfigNote& note : notes) {
        std::cerr << "warning: " << note_line(file, note) << '\n';
    }
    auto config = config::make_broker_config(file.values);
    if (!config.ok()) {
        throw Failure{cli::kUsage, config.status().message(),
                      fmt::format("Correct {} or --override.", file.path)};
    }
    take_cloud_domains(*config);
    RunOptions run;
    run.config_path = file.path;
    run.cluster_id = options.cluster_id;
    run.initial_controllers =
        options.initial_controllers.empty() ? environment.initial_controllers : options.initial_controllers;
    run.scram_users = environment.scram_users;
    run.format_if_empty = true;
    run.json = context.json();
    cli::go_on_without_output();  // a node does not end because a log of its output is full
    if (run.json) {
        run.on_ready = [&config](const std::vector<int>& ports) {
            print_ready_json("NodeReady", *config, ports, "");
        };
    }
    context.exit_code = run_broker(*config, std::move(run));
}

// ---- dev --------------------------------------------------------------------------------------

metadata::ConfigMap dev_config(const DevClusterOptions& options, int port) {
    const std::string host = options.host.empty() ? "127.0.0.1" : options.host;
    const char* listener = options.secure ? kDevSecureListener : "PLAINTEXT";
    // Nodes that start at the same time with --port 0 would all find the usual port free.
    int admin = options.port == 0 ? 0 : hold_port(kDevAdminPort);
    if (admin == 0) admin = hold_port(0);
    // The same controller port at every start where it can be had: the quorum remembers it.
    int controller = options.port != 0 && port < 65'535 ? hold_port(port + 1) : 0;
    if (controller == 0) controller = hold_port(0);
    metadata::ConfigMap map{
        {"process.roles", "broker,controller"},
        {"node.id", "1"},
        {"controller.listener.names", "CONTROLLER"},
        {"controller.quorum.bootstrap.servers", fmt::format("127.0.0.1:{}", controller)},
        {"listeners",
         fmt::format("{}://{}:{},CONTROLLER://127.0.0.1:{}", listener, host, port, controller)},
        {"advertised.listeners", fmt::format("{}://{}:{},CONTROLLER://127.0.0.1:{}", listener,
                                             dev_advertised_host(host), port, controller)},
        // Files for clients lie beside the data: a directory with anything in it would not be formatted.
        {"log.dirs", options.secure && !std::filesystem::exists(options.data + "/meta.properties")
                         ? options.data + "/data"
                         : options.data},
        {"admin.listeners", fmt::format("http://127.0.0.1:{}", admin)},
        {"log.initial.task.delay.ms", "5000"},
        {"offsets.topic.replication.factor", "1"},
        {"transaction.state.log.replication.factor", "1"},
        {"transaction.state.log.min.isr", "1"},
        {"share.coordinator.state.topic.replication.factor", "1"},
        {"share.coordinator.state.topic.min.isr", "1"},
        {"group.initial.rebalance.delay.ms", "0"},
    };
    if (options.secure) {
        for (const auto& [key, value] : make_dev_security(options.data, dev_advertised_host(host)).keys) {
            map[key] = value;
        }
    }
    add_dev_features(map, options.data, options.overrides);
    ConfigFile file;
    file.values = std::move(map);
    apply_overrides(file, options.overrides);
    complete_config(file);
    for (const config::ConfigWarning& refused : config::unapplied_security_keys(file.values))
        put_error(file, refused.key, refused.text);
    if (!file.readable()) throw Failure{cli::kUsage, file.notes.front().text, "Correct the --override option."};
    return file.values;
}

/// A temporary directory, removed with everything in it at the end.
class Scratch {
  public:
    Scratch() {
        const char* base = std::getenv("TMPDIR");
        path_ = std::string(base != nullptr ? base : "/tmp") + "/millrace-dev-XXXXXX";
        if (mkdtemp(path_.data()) == nullptr) {
            throw Failure{cli::kFailed, "cannot create the temporary directory " + path_,
                          "Choose a directory with --data DIR."};
        }
    }
    ~Scratch() {
        std::error_code ignored;
        std::filesystem::remove_all(path_, ignored);
    }
    Scratch(const Scratch&) = delete;
    Scratch& operator=(const Scratch&) = delete;
    const std::string& path() const { return path_; }

  private:
    std::string path_;
};

void print_ready(const config::BrokerConfig& config, int port, const std::string& data, bool temporary,
                 std::chrono::steady_clock::time_point started) {
    const DevClientConfigs clients = dev_client_configs(data);
    const auto taken = std::chrono::duration<double>(std::chrono::steady_clock::now() - started);
    // Without -b, the suggested commands would reach the cluster of a profile.
    std::string server = port == 9092 && !cli::may_use_profile() ? "" : fmt::format(" -b localhost:{}", port);
    if (!clients.admin.empty()) server += " --command-config " + clients.admin;
    const std::string admin = config.text("admin.listeners");
    const std::string pages =
        (admin == "none" ? "" : fmt::format("  Console     {0}/\n  Metrics     {0}/metrics\n", admin)) +
        describe_dev_features(config);
    std::cout << cli::paragraph(
                     fmt::format("millrace {} · single node · data in {}{}", product_version, data,
                                 temporary ? " (deleted on exit; keep it with --data DIR)" : ""),
                     2)
              << fmt::format(
                     "\n"
                     "  Kafka API   localhost:{0}      any Kafka client, kafka-*.sh, kcat\n"
                     "{1}{2}\n"
                     "ready in {3:.2f} s; in a second terminal try:\n"
                     "  millrace produce hello{4}\n"
                     "  millrace consume hello{4}\n"
                     "Ctrl-C stops the node.\n",
                     port, pages, clients.admin.empty() ? "" : describe_client_configs(clients), taken.count(), server)
              << std::flush;
}

/// The directory for the data: the one asked for, or one that `scratch` removes at the end.
std::string dev_data(const DevClusterOptions& options, std::unique_ptr<Scratch>& scratch) {
    if (options.data.empty()) {
        scratch = std::make_unique<Scratch>();
        return scratch->path();
    }
    std::error_code error;
    std::filesystem::create_directories(options.data, error);
    if (error) {
        throw Failure{cli::kFailed, fmt::format("cannot create {}: {}", options.data, error.message()),
                      "Choose another directory with --data DIR."};
    }
    return options.data;
}

void dev(Context& context, DevClusterOptions options) {
    const auto started = std::chrono::steady_clock::now();
    cli::go_on_without_output();
    std::unique_ptr<Scratch> scratch;
    options.data = dev_data(options, scratch);
    options.json = context.json();
    if (options.tiered) options.overrides.insert(options.overrides.begin(), "remote.log.storage.system.enable=true");
    if (is_dev_cluster(options)) {
        context.exit_code = run_dev_cluster(options);
        return;
    }
    options.secure = options.secure || is_dev_secure(options.data);
    const int wanted = options.port.value_or(kDevFirstPort);
    const int port = wanted == 0 ? hold_port(0) : wanted;
    auto config = config::make_broker_config(dev_config(options, port));
    if (!config.ok()) {
        throw Failure{cli::kUsage, config.status().message(), "Correct --host or --override."};
    }
    take_cloud_domains(*config);
    make_dev_store_folders(*config, options.data);
    RunOptions run;
    run.quiet = true;
    run.worker_is_optional = true;
    run.format_if_empty = true;
    run.json = context.json();
    run.on_ready = [&](const std::vector<int>& ports) {
        if (context.json()) return print_ready_json("DevReady", *config, ports, options.data);
        print_ready(*config, port, options.data, scratch != nullptr, started);
    };
    context.exit_code = run_broker(*config, std::move(run));
}

// ---- config check -----------------------------------------------------------------------------

struct CheckOptions {
    std::string file;
    bool strict = false;
};

/// What the files of keys, certificates and tokens lack.
void check_stores(const ConfigFile& file, std::vector<ConfigNote>& notes) {
    if (any_error(notes)) return;
    const auto config = config::make_broker_config(file.values);
    const NodeTls tls(*config);
    const auto add = [&](NoteLevel level, const TlsProblem& problem) {
        ConfigNote note;
        note.level = level;
        note.text = "listener " + problem.listener + ": " + problem.status.message();
        notes.push_back(std::move(note));
    };
    for (const TlsProblem& problem : tls.problems()) add(NoteLevel::Error, problem);
    for (const TlsProblem& doubt : tls.doubts()) add(NoteLevel::Warning, doubt);
    for (const auto& [key, url] : file.values) {
        if (!key.ends_with("sasl.oauthbearer.jwks.endpoint.url") || !url.starts_with("file:")) continue;
        if (::access(security::path_of_url(url).c_str(), R_OK) == 0) continue;
        ConfigNote& note = notes.emplace_back();
        note.level = NoteLevel::Warning;
        note.text = "'" + key + "' names a file that cannot be read; all tokens are rejected until it is readable";
    }
    NodeTokens tokens;
    config::NodeLogins logins = config::node_logins(*config);
    tokens.provide(logins);
    for (const Status& problem : tokens.problems()) {
        ConfigNote note;
        note.level = NoteLevel::Warning;  // others write these files, maybe later
        note.text = "this node would fail to authenticate to other nodes: " + problem.message();
        notes.push_back(std::move(note));
    }
}

/// What the start would find on this machine. Returns the condition under which the node would start, if any.
std::string check_machine(const ConfigFile& file, const Environment& environment, std::vector<ConfigNote>& notes) {
    if (any_error(notes)) return "";
    const auto config = config::make_broker_config(file.values);
    const auto add = [&](NoteLevel level, const std::string& key, std::string text, std::string fix) {
        ConfigNote& note = notes.emplace_back();
        if (const auto place = file.places.find(key); place != file.places.end()) {
            note.line = place->second.line;
            note.column = place->second.column;
        }
        note.level = level;
        note.text = std::move(text);
        note.fix = std::move(fix);
    };
    for (const auto& [key, failure] : start_problems(*config, false))
        add(NoteLevel::Error, key, failure.error, failure.fix);
    for (std::string& doubt : store_doubts(*config)) add(NoteLevel::Warning, "", std::move(doubt), "");
    for (std::string& doubt : file_system_doubts(config->all_directories()))
        add(NoteLevel::Warning, "log.dirs", std::move(doubt), "Use XFS or ext4. See \"File systems\" in docs/durability.md.");
    if (any_error(notes)) return "";
    const DirectoryVerdict verdict = check_directories(*config, environment.cluster_id, file.path);
    if (!verdict.refusal.ok()) add(NoteLevel::Error, "log.dirs", verdict.refusal.message(), verdict.fix);
    return verdict.condition;
}

void check(Context& context, const CheckOptions& options) {
    cli::take_environment_of_config(options.file);
    Environment environment;
    ConfigFile file;
    if (options.file == kEnvironmentPath && !std::filesystem::exists(options.file)) {
        environment = own_environment();
        file = container_config("", environment, own_files());
    } else {
        StartOptions as_start;
        as_start.file = options.file;
        file = read_start_config(as_start, environment);
    }
    complete_config(file, environment, own_files());
    auto notes = check_config_file(file, options.strict);
    check_stores(file, notes);
    const std::string condition = check_machine(file, environment, notes);
    name_variables(environment, notes);
    if (context.json()) {
        cli::Json items = cli::Json::array();
        for (const ConfigNote& note : notes) {
            items.push_back({{"level", note.level == NoteLevel::Error ? "error" : "warning"},
                             {"line", note.line},
                             {"column", note.column},
                             {"text", note.text},
                             {"hint", note.hint}});
        }
        cli::print_items("ConfigCheck", std::move(items));
    } else {
        std::cout << print_notes(file, notes, condition) << std::flush;
    }
    if (!any_error(notes)) return;
    context.exit_code = cli::kUsage;
    if (!context.json()) throw bad_config(file, notes);
}

/// The rows of these keys; all without any.
std::vector<ConfigReferenceRow> rows_of(const std::vector<std::string>& keys) {
    std::vector<ConfigReferenceRow> rows = config_reference_rows();
    std::vector<std::string> known;
    for (const ConfigReferenceRow& row : rows)
        known.push_back(row.key);
    for (const std::string& key : keys) {
        if (std::find(known.begin(), known.end(), key) != known.end()) continue;
        throw Failure{cli::kNotFound, fmt::format("unknown config key '{}'", key),
                      cli::did_you_mean(key, known, "List all keys: millrace config reference")};
    }
    std::erase_if(rows, [&](const ConfigReferenceRow& row) {
        return !keys.empty() && std::find(keys.begin(), keys.end(), row.key) == keys.end();
    });
    return rows;
}

/// What the reference has of one key, for reading.
std::string about(const ConfigReferenceRow& row) {
    const auto line = [](const char* name, const std::string& text) {
        return text.empty() ? "" : fmt::format("  {:<12}{}\n", name, text);
    };
    std::string out = fmt::format("{} ({})\n", row.key, row.resource);
    const int columns = cli::output_columns() > 0 ? cli::output_columns() : cli::kUsualColumns;
    for (const std::string& part : cli::wrapped(row.text, static_cast<size_t>(columns) - 2))
        out += "  " + part + "\n";
    const std::string standard = row.standard ? row.standard->empty() ? "(empty)" : *row.standard : "";
    return out + line("effect", row.effect) + line("type", row.type) +
           line("default", row.required ? "none, must be set" : standard) + line("valid", row.valid) +
           line("dynamic", row.dynamic) + line("broker key", row.broker_key);
}

void reference(const Context& context, const std::vector<std::string>& keys) {
    if (!context.json() && keys.empty()) {
        std::cout << config_reference();
        return;
    }
    using cli::Json;
    Json items = Json::array();
    const char* between = "";
    for (const ConfigReferenceRow& row : rows_of(keys)) {
        if (!context.json()) std::cout << std::exchange(between, "\n") << about(row);
        items.push_back({{"resource", row.resource},
                         {"key", row.key},
                         {"effect", row.effect},
                         {"type", row.type},
                         {"default", row.standard ? Json(*row.standard) : Json(nullptr)},
                         {"required", row.required},
                         {"valid", row.valid},
                         {"dynamic", row.dynamic},
                         {"brokerKey", row.broker_key},
                         {"text", row.text}});
    }
    if (context.json()) cli::print_items("ConfigReference", std::move(items));
}

void add_dev_signals(cli::Command dev_command, Context& context,
                     const std::shared_ptr<DevClusterOptions>& options) {
    struct Verb {
        const char* name;
        const char* help;
        int signal;
    };
    constexpr int kStart = 0;
    constexpr Verb kVerbs[] = {
        {"kill", "Kill nodes of a dev cluster to simulate a crash", SIGKILL},
        {"kill-rack", "Kill all nodes of a domain, such as FD1 or UD0", SIGKILL},
        {"pause", "Pause nodes to simulate hung machines", SIGSTOP},
        {"resume", "Resume paused nodes", SIGCONT},
        {"start", "Restart killed nodes or resume paused nodes", kStart}};
    for (const Verb& verb : kVerbs) {
        cli::Command command = dev_command.add_subcommand(verb.name, verb.help);
        auto words = std::make_shared<std::vector<std::string>>();
        command->add_option("id", *words, "Node ids, or domains such as FD1 or UD0")->required();
        command->add_option("--data", options->data, "Data directory of the cluster; needed if several are running");
        cli::add_output_option(*command, context);
        command->callback([&context, words, options, verb] {
            if (verb.signal == kStart)
                start_dev_nodes(options->data, *words);
            else
                signal_dev_nodes(options->data, *words, verb.signal);
            if (!context.json()) return;
            cli::Json items = cli::Json::array();
            for (const std::string& word : *words)
                items.push_back({{"id", word}, {"done", verb.name}});
            cli::print_items("DevNodeList", std::move(items));
        });
    }
}

void add_config_file_commands(cli::Command root, Context& context) {
    cli::Command config = root.subcommand("config");
    cli::Command command = config->add_subcommand("check", "Check a config file without starting a node");
    auto options = std::make_shared<CheckOptions>();
    command->add_option("file", options->file, "Config file (server.properties or YAML)")->required();
    command->add_flag("--strict", options->strict, "Treat unknown keys as errors");
    cli::add_output_option(*command, context);
    command->callback([&context, options] { check(context, *options); });

    cli::Command keys = config->add_subcommand(
        "reference", "Describe config keys");
    auto wanted = std::make_shared<std::vector<std::string>>();
    keys->add_option("key", *wanted, "Keys such as retention.ms (default: all keys, in Markdown)");
    cli::add_output_option(*keys, context);
    keys->callback([&context, wanted] { reference(context, *wanted); });
}

std::vector<std::string> release_levels(const std::optional<std::string>& release) {
    auto levels = format::describe_release(release);
    if (levels.ok()) return *std::move(levels);
    throw Failure{cli::kUsage, levels.status().message(), "Give a supported release, for example -r 4.4."};
}

}  // namespace

void add_node_commands(cli::Command root, Context& context) {
    if (in_container()) context.ask_own_node = ask_own_node;
    cli::Command command = root.add_subcommand("start", "Run a node in the foreground");
    auto options = std::make_shared<StartOptions>();
    command->add_option("file", options->file, "Config file (server.properties or YAML)");
    command->add_option("--override", options->overrides, "Override a config key, as key=value; repeatable")
        ->allow_extra_args(false);
    command->add_flag("--environment", options->environment,
                      "Let environment variables override the file: KAFKA_LOG_DIRS sets log.dirs");
    command->add_option("--cluster-id", options->cluster_id,
                        "Cluster id for formatting empty log directories; the same on all nodes");
    command->add_option("--initial-controllers", options->initial_controllers,
                        "Voters of a new quorum, as id@host:port:directory-id,...; use with --cluster-id");
    command->add_flag("--strict", options->strict, "Treat unknown keys as errors");
    cli::add_output_option(*command, context);
    command->callback([&context, options] { start(context, *options); });

    cli::Command quick = root.add_subcommand("dev", "Run a local node or cluster for development");
    auto dev_options = std::make_shared<DevClusterOptions>();
    quick->add_option("--data", dev_options->data, "Keep the data in this directory (default: a temporary one)");
    quick->add_option("--port", dev_options->port, "Port of the Kafka API; 0 picks a free port")
        ->between(0, 65'535);
    quick->add_option("--host", dev_options->host, "Address to listen on");
    quick->add_option("--override", dev_options->overrides, "Override a config key, as key=value; repeatable")
        ->allow_extra_args(false);
    quick->add_option("--brokers", dev_options->brokers,
                      "Number of brokers, one process each (default: one per rack)")
        ->between(1, kDevBrokersMax);
    quick->add_flag("--secure", dev_options->secure, "Enable TLS, authentication and ACLs");
    quick->add_flag("--tiered", dev_options->tiered, "Enable tiered storage (the default for new data)");
    quick->add_option("--racks", dev_options->racks, "Racks as fault domains x update domains, for example 3x2");
    cli::add_output_option(*quick, context);
    add_dev_signals(*quick, context, dev_options);
    quick->callback([&context, quick, dev_options] {
        if (!quick.has_subcommand()) dev(context, *dev_options);
    });

    add_storage_commands(root, context);
    add_journal_commands(root, context);
    add_quorum_recover(root.subcommand("quorum"), context);
    add_tier_restore(root.subcommand("tier"), context);
    cli::add_feature_commands(root, context, {release_levels, format::metadata_version_name});
    add_config_file_commands(root, context);
    add_tier_check(root.subcommand("tier"), context);
    cli::add_rack_file_commands(root, context, config_text);
}

}  // namespace millrace::app
