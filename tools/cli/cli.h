// tools/cli/cli.h: the command line: what every command shares, and where commands are hung up.
//
// Commands talk to a cluster through client.h and print through output.h. What goes wrong is thrown
// as a Failure and printed once, by run(): `error:` says what, `fix:` says what to do. Exit codes
// are the same for all commands.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cli/command.h"


namespace millrace::cli {

enum ExitCode : int {
    kDone = 0,
    kFailed = 1,        // or partly failed
    kUsage = 2,         // usage or config error, nothing was sent
    kNoConnection = 3,  // could not connect, or timed out
    kDenied = 4,
    kNotFound = 5,
    kConflict = 6,
    kUnhealthy = 10,  // the command worked; what it looked at is unhealthy
    kPending = 11,    // the command worked; --check found changes to make
    kInterrupted = 130,
    kClosedPipe = 141,  // as a shell shows a program that SIGPIPE ended
};

/// Thrown by commands; becomes the exit code and the two lines on standard error.
struct Failure {
    int exit_code = kFailed;
    std::string error;
    std::string fix;  // may be empty
    int16_t kafka_error = 0;     // the broker's error code, when it was the broker that refused
    std::string kafka_message{};  // and its text, when it gave one
    std::string json{};  // what -o json prints instead of the usual form, or empty
};

/// Options that every command takes, and the exit code of the one that ran.
struct Context {
    std::string bootstrap;
    std::string client_id = "millrace-cli";
    std::string output = "table";
    std::string color = "auto";
    int timeout_ms = 10'000;
    bool has_timeout = false;  // --timeout was typed
    bool has_bootstrap = false;       // -b was typed
    bool has_command_config = false;  // --command-config was typed
    std::string profile{};            // of --profile
    bool yes = false;
    int exit_code = kDone;
    // Of --command-config or the profile, for commands that write configs of other clients.
    std::string security_protocol{};
    std::string sasl_mechanism{};
    /// Set in a container: whether its own node is ready; nothing when /health/ready cannot be asked.
    std::optional<bool> (*ask_own_node)(int timeout_ms) = nullptr;

    bool json() const { return output == "json"; }
};

/// Adds -b, --profile, --command-config, -o and --timeout to a command that talks to a cluster.
void add_connection_options(Command command, Context& context,
                            const char* timeout_help = "Timeout for the whole command (default: 10s)");
/// Adds -o alone.
void add_output_option(Command command, Context& context);

/// An option that takes 500ms, 10s, 2m; a bare number is milliseconds, and too small a one a slip.
void add_duration_option(Command command, const char* name, int& ms, const char* help);

// One function per file of commands.
void add_topic_commands(Command root, Context& context);
void add_topic_describe(Command topic, Context& context);
void add_topic_change_commands(Command topic, Context& context);
void add_topic_removal_commands(Command topic, Context& context);
void add_produce(Command root, Context& context);
void add_consume(Command root, Context& context);
void add_group_commands(Command root, Context& context);
void add_txn_commands(Command root, Context& context);
void add_shim(Command root, Context& context);
void add_cluster(Command root, Context& context);
void add_cluster_snapshot(Command cluster, Context& context);
void add_health(Command root, Context& context);
void add_doctor(Command root, Context& context);
void add_broker_commands(Command root, Context& context);
void add_broker_drain(Command broker, Context& context);
void add_rack_commands(Command root, Context& context);
void add_balancer_commands(Command root, Context& context);
void add_table_commands(Command root, Context& context);
void add_mirror_commands(Command root, Context& context);
void add_leader_elect(Command root, Context& context);
void add_quorum_commands(Command root, Context& context);
void add_config_commands(Command root, Context& context);
void add_acl_commands(Command root, Context& context);
void add_user_commands(Command root, Context& context);
void add_quota_commands(Command root, Context& context);
void add_token_commands(Command root, Context& context);
void add_log_dump(Command log, Context& context);
void add_log_health_commands(Command log, Context& context);
void add_log_verify(Command log, Context& context);
void add_rebalance(Command root, Context& context);
void add_profile_commands(Command root, Context& context);
void add_version(Command root, Context& context);
void add_completion(Command root, Context& context);

/// The JSON of a usage error of rebalance-rackaware, whose errors have a form of their own.
std::string rebalance_usage_json(const std::string& message);

/// Every command of this library.
void add_commands(Command root, Context& context);

/// Parses, runs, prints failures. `extend` adds the commands that the library does not have (start
/// and its kin). The whole program but main().
int run(int argc, const char* const* argv,
        const std::function<void(Command, Context&)>& extend = {});

/// Somebody was asked and said no: no error, but what was to follow must not.
struct Declined {};

/// Asks on a terminal before something is removed; a usage error where nobody can be asked.
void confirm(const Context& context, const std::string& question);

/// The command of that name directly below `app`; nullptr when there is none.
CLI::App* find_command(CLI::App& app, const std::string& name);

/// Candidates for the word being typed, one per element; used by the completion scripts.
std::vector<std::string> complete(CLI::App& root, const std::vector<std::string>& words);

}  // namespace millrace::cli
