// src/app/run.cc: builds a node on the production ports and runs it to its end.
#include "app/run.h"

#include <malloc.h>
#include <pwd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <future>
#include <map>
#include <memory>
#include <random>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "app/command_forms.h"
#include "app/data_directories.h"
#include "app/environment.h"
#include "app/first_start.h"
#include "app/format.h"
#include "app/host_name.h"
#include "app/journal_command.h"
#include "app/node_size.h"
#include "app/node_tls.h"
#include "app/node_tokens.h"
#include "app/outside_registry.h"
#include "app/process_facts.h"
#include "app/process_limits.h"
#include "app/service_manager.h"
#include "app/start_checks.h"
#include "app/startup_probes.h"
#include "app/tier_store.h"
#include "cli/report.h"
#include "millrace/admin/admin_pages.h"
#include "millrace/admin/api.h"
#include "millrace/admin/record_routes.h"
#include "millrace/api/session.h"
#include "millrace/base/log.h"
#include "millrace/base/version.h"
#include "millrace/broker/service_port.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/config/admin_listener.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/config/logins.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"
#include "millrace/env/shards.h"
#include "millrace/env/timers.h"
#include "millrace/format/storage_format.h"
#include "millrace/metadata/client_quota.h"
#include "millrace/net/command_runner.h"
#include "millrace/net/http_server.h"
#include "millrace/net/object_threads.h"
#include "millrace/net/runtime.h"
#include "millrace/net/server.h"
#include "millrace/net/worker_processes.h"
#include "millrace/node/node.h"
#include "millrace/registry/lookup.h"
#include "millrace/security/http_caller.h"
#include "millrace/transport/documents.h"
#include "millrace/transport/kerberos.h"
#include "millrace/transport/worker_program.h"

namespace millrace::app {

namespace {

constexpr LogChannel kLog{"app"};
constexpr int kExitOk = 0;
constexpr int kExitFailed = 1;

/// What to do about a node that cannot go on (node::NodeEvents::on_fatal).
const char* fix_of(Errc errc) {
    if (errc == Errc::Unsupported) {
        return "Start the newer version that wrote this metadata, or a later one.";
    }
    if (errc == Errc::InvalidInput) {
        return "Start the older version that wrote this metadata and raise metadata.version (kafka-features "
               "upgrade). Then start this version.";
    }
    if (errc == Errc::Corrupt) {
        return "Keep the metadata directory, and follow the error if it names a command. Otherwise, if the other voters "
               "have a leader, replace this voter (millrace quorum remove-voter, then add-voter). Without a leader, see "
               "millrace quorum recover --help, or restore the directory from a backup.";
    }
    if (errc == Errc::Busy) {
        return "Give one of the two nodes its own node.id and newly formatted log.dirs. A copied directory has the "
               "same voter identity as the original.";
    }
    if (errc == Errc::NoSpace) return "Free some disk space, then restart the node.";
    if (errc == Errc::LimitExceeded) return "Raise the limit that the error names (for open files: ulimit -n, "
                                            "LimitNOFILE=).";
    return "Repair or replace the disk, then restart the node.";
}
/// Requests in flight get this long after the controlled shutdown.
constexpr Duration kDrainTime = seconds(5);
constexpr int kSecretWords = 8;  // of 32 bits

/// Only a node that is the whole quorum may be advised to create a cluster.
std::string fix_for_unformatted(const config::BrokerConfig& config, const RunOptions& options) {
    try {
        // Without a cluster id, the plan refuses every node that depends on other controllers.
        plan_first_start(with_initial_voters(config, options.initial_controllers), "", options.config_path);
    } catch (const cli::Failure& failure) {
        return failure.fix;
    }
    return "Format the directories first: millrace storage format -t $(millrace storage random-uuid) "
           "--standalone -c " + (options.config_path.empty() ? "FILE" : options.config_path);
}

std::string fix_for_denied_access(const config::BrokerConfig& config) {
    passwd entry{};
    passwd* found = nullptr;
    std::vector<char> buffer(4096);
    getpwuid_r(geteuid(), &entry, buffer.data(), buffer.size(), &found);
    const std::string user = found != nullptr ? found->pw_name : std::to_string(geteuid());
    std::string fix = "Choose another directory with --override log.dirs=DIR, or give user " + user +
                      " write access: sudo chown -R " + user;
    for (const std::string& directory : config.all_directories()) fix += " " + directory;
    return fix;
}

std::string fix_for_missing_scram_users(FirstStart plan, const RunOptions& options) {
    const std::string user = "--add-scram 'SCRAM-SHA-512=[name=admin,password=...]'";
    const std::string config = " -c " + (options.config_path.empty() ? "FILE" : options.config_path);
    if (plan == FirstStart::Format) {
        return "Format them with an initial user: millrace storage format --standalone -t $(millrace "
               "storage random-uuid) " + user + config;
    }
    const bool dynamic = !options.initial_controllers.empty();
    return "If the disk was lost, wait until the other voters have a leader, then run `millrace storage format -t " +
           options.cluster_id + config + (dynamic ? " --no-initial-controllers" : "") +
           "`. In a new cluster, format every controller with " + (dynamic ? "--initial-controllers LIST and " : "") +
           user + " instead.";
}

/// What an operator can do about a failed start.
std::string fix_for(const Status& status, const config::BrokerConfig& node_config, const RunOptions& options) {
    const std::string config = options.config_path.empty() ? "FILE" : options.config_path;
    // An offline metadata log directory is an IoError whose message starts with its cause.
    if (status.message().starts_with("Permission: ")) return fix_for_denied_access(node_config);
    if (status.message().starts_with("NoSpace: ")) return fix_of(Errc::NoSpace);
    if (auto fix = fix_for_journal(status, config)) return *std::move(fix);
    switch (status.errc()) {
        case Errc::Busy:
            return "Stop the other process that uses this directory, or give this node its own log.dirs.";
        case Errc::NotFound: return fix_for_unformatted(node_config, options);
        case Errc::Permission: return fix_for_denied_access(node_config);
        case Errc::NoSpace: return "Free some disk space, or move log.dirs to another disk.";
        case Errc::InvalidInput:
            return "Compare the config with what is on disk: millrace storage info -c " + config;
        case Errc::Corrupt: return fix_of(status.errc());
        case Errc::Unsupported:
            if (status.message().find("remote.storage.enable") == std::string::npos) return fix_of(status.errc());
            return "Set remote.log.storage.system.enable=true, and name the cluster's store in "
                   "remote.log.storage.url or with the rsm.config keys of the other brokers.";
        default: return "See the log lines above for the cause.";
    }
}

/// One directory has no meta.properties, others have: its disk is not mounted, or it is new.
std::string fix_for_new_directory(const std::string& cluster_id, const config::BrokerConfig& config,
                                  const RunOptions& options) {
    const bool dynamic = config.controller_role && config.quorum_voters.empty();
    return "Mount the missing disk. If the directory is new, format it: millrace storage format --ignore-formatted " +
           std::string(dynamic ? "--no-initial-controllers " : "") + "-t " + cluster_id + " -c " +
           (options.config_path.empty() ? "FILE" : options.config_path);
}

/// What the listener's own key says; without one only the limits of the whole broker hold.
uint32_t listener_limit(const metadata::BrokerConfigLayers& layers,
                        const config::Listener& listener, const char* key) {
    const auto* row = metadata::find_config_key(metadata::ConfigResource::Broker, key);
    const auto text = metadata::effective_broker_value(
        layers, config::listener_prefix(listener.name) + key);
    const auto value = metadata::parse_config_value(*row, text.value_or(row->default_text));
    return value.ok() ? static_cast<uint32_t>(std::get<int64_t>(*value)) : 0x7fffffff;
}

/// Clients that are told "localhost" may take either loopback address for it.
std::string host_to_bind(const config::BrokerConfig& config, const config::Listener& listener) {
    if (listener.host != "127.0.0.1" && listener.host != "::1") return listener.host;
    for (const auto* list : {&config.advertised_listeners, &config.advertised_controller_listeners}) {
        for (const config::Listener& told : *list) {
            if (told.name == listener.name && told.host == "localhost") return told.host;
        }
    }
    return listener.host;
}

net::ListenerOptions listener_options(const config::BrokerConfig& config, const NodeTls& tls,
                                      const config::Listener& listener, bool controller) {
    net::ListenerOptions options;
    options.tls = tls.listener(listener.name);
    options.name = listener.name;
    options.kind = controller ? api::ListenerKind::Controller : api::ListenerKind::Broker;
    options.security = listener.protocol;
    options.is_inter_broker = listener.name == config.inter_broker_listener_name;
    options.host = host_to_bind(config, listener);
    options.port = static_cast<uint16_t>(listener.port);
    const auto layers = config::config_layers(config, nullptr, nullptr);
    options.max_connections = listener_limit(layers, listener, "max.connections");
    options.max_creation_rate = listener_limit(layers, listener, "max.connection.creation.rate");
    // Kafka's default of 100 KiB would halve the speed of loopback and fast links, and a backlog of
    // 50 makes a burst of connects wait a second each, so only values that somebody wrote into the
    // file count; else the kernel tunes the buffers and the backlog is net's.
    if (config.raw.contains("socket.listen.backlog.size")) {
        options.backlog = config.socket_listen_backlog_size;
    }
    if (config.raw.contains("socket.send.buffer.bytes")) {
        options.send_buffer_bytes = config.socket_send_buffer_bytes;
    }
    if (config.raw.contains("socket.receive.buffer.bytes")) {
        options.receive_buffer_bytes = config.socket_receive_buffer_bytes;
    }
    return options;
}

/// Raises the limit of open files as far as it goes: shells often start with 1,024.
uint64_t take_descriptors() {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return kDescriptorsWanted;
    const rlim_t before = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = before;
    if (limit.rlim_cur < kDescriptorsWanted) {
        log_warn(kLog,
                 "the open file limit is only {}; raise it (ulimit -n, LimitNOFILE=) to {} or more",
                 limit.rlim_cur, kDescriptorsWanted);
    }
    return limit.rlim_cur;
}

uint32_t http_listener_count(const config::BrokerConfig& config) {
    return static_cast<uint32_t>(
        std::ranges::count_if(config::kHttpListenerKeys, [&](const char* key) { return config.text(key) != "none"; }));
}

net::HttpLimits http_limits(const config::BrokerConfig& config, const NodeSize& size) {
    net::HttpLimits limits;
    limits.connections = size.http_connections / std::max(http_listener_count(config), 1U);
    limits.streams = std::min(static_cast<size_t>(config.number("admin.max.streams")), limits.connections * 3 / 4);
    limits.request_bytes = static_cast<size_t>(config.number("admin.queued.max.request.bytes"));
    return limits;
}

uint32_t first_client_shard(uint32_t shards) { return shards >= broker::kControlAloneFrom ? 1 : 0; }

NodeSize size_of(const config::BrokerConfig& config) {
    const auto settings = config::make_dynamic_settings(config::config_layers(config, nullptr, nullptr));
    int64_t per_address = settings.max_connections_per_ip;
    if (per_address == 0) {  // then the other nodes are among those who are named
        for (const auto& [host, count] : settings.max_connections_per_ip_overrides) {
            per_address = std::max<int64_t>(per_address, count);
        }
    }
    const uint64_t of_http = static_cast<uint64_t>(config.number("admin.max.connections")) * http_listener_count(config);
    const NodeSize size = size_node({static_cast<uint32_t>(config.number("shards")), core_count(), take_descriptors(),
                                     config.log_dirs.size(), static_cast<uint32_t>(per_address), of_http});
    if (size.fewer_shards_for != nullptr) {
        log_warn(kLog, "running with shards={}; to use more shards, raise {}", size.shards, size.fewer_shards_for);
    }
    return size;
}

net::ServerLimits server_limits(const config::DynamicSettings& settings,
                                const NodeSize& size) {
    net::ServerLimits limits;
    limits.max_connections = static_cast<uint32_t>(settings.max_connections);
    limits.sockets_max = size.connections;
    limits.max_creation_rate = static_cast<uint32_t>(settings.max_connection_creation_rate);
    limits.max_connections_per_ip = static_cast<uint32_t>(settings.max_connections_per_ip);
    for (const auto& [host, count] : settings.max_connections_per_ip_overrides) {
        limits.max_connections_per_ip_overrides[host] = static_cast<uint32_t>(count);
    }
    return limits;
}

net::ServerOptions server_options(const config::BrokerConfig& config, const NodeSize& size) {
    net::ServerOptions options;
    options.first_client_shard = first_client_shard(size.shards);
    options.connections_max_idle = milliseconds(config.connections_max_idle_ms);
    options.limits = server_limits(
        config::make_dynamic_settings(config::config_layers(config, nullptr, nullptr)), size);
    return options;
}

/// Bounds on memory are the node's; each shard has its share.
api::SessionHost::Options session_options(const config::BrokerConfig& config, const NodeTls& tls, int64_t shards) {
    api::SessionHost::Options options;
    options.limits.max_request_bytes = static_cast<uint32_t>(config.socket_request_max_bytes);
    options.limits.max_unauthenticated_bytes =
        static_cast<uint32_t>(config.number("sasl.server.max.receive.size"));
    options.limits.failed_login_delay_ms =
        static_cast<uint32_t>(config.connection_failed_authentication_delay_ms);
    options.queued_request_bytes_max = config.queued_max_request_bytes;
    if (options.queued_request_bytes_max > 0) {
        options.queued_request_bytes_max = std::max<int64_t>(
            options.queued_request_bytes_max / shards, 1);
    }
    options.large_frame_bytes_max /= shards;
    options.pipelined_bytes_max = std::max(options.pipelined_bytes_max / shards, api::kPipelinedBytesOfShardMin);
    options.pool_free_bytes_max =
        std::max(options.pool_free_bytes_max / static_cast<size_t>(shards), api::kPoolFreeBytesMin);
    options.fetch = transport::fetch_document;
    options.kerberos = transport::make_kerberos_server;
    options.stores = &tls;
    return options;
}

api::SessionHost::Options worker_session_options() {
    api::SessionHost::Options options;
    options.trusted = true;
    options.pool_free_bytes_max = api::kPoolFreeBytesMin;
    return options;
}

std::string random_secret() {
    std::random_device entropy;
    std::string secret;
    for (int i = 0; i < kSecretWords; ++i) secret += std::to_string(entropy()) + " ";
    return secret;
}

std::vector<std::unique_ptr<api::SessionHost>> session_hosts(const config::BrokerConfig& config,
                                                             const NodeTls& tls, uint32_t shards) {
    std::vector<std::unique_ptr<api::SessionHost>> hosts;
    api::SessionHost::Options options = session_options(config, tls, shards);
    options.secret = random_secret();
    for (uint32_t i = 0; i < shards; ++i) {
        hosts.push_back(std::make_unique<api::SessionHost>(nullptr, options));
    }
    return hosts;
}

std::vector<api::SessionHost*> pointers(
    const std::vector<std::unique_ptr<api::SessionHost>>& hosts) {
    std::vector<api::SessionHost*> result;
    result.reserve(hosts.size());
    for (const auto& host : hosts) result.push_back(host.get());
    return result;
}

bool same_place(const config::Listener& a, const config::Listener& b) { return a.name == b.name; }

/// The image's defaults where admin.listeners is not set: probes and Prometheus connect from outside
/// the container. So may the console, if it asks for a password and the brokers already accept
/// authenticated clients without TLS.
void open_admin_listener_of_container(config::BrokerConfig& config, config::AdminListener& admin) {
    admin.host = "0.0.0.0";
    const auto is_sasl_plaintext = [&](const config::Listener& listener) {
        const auto& controllers = config.controller_listener_names;
        return listener.protocol == SecurityProtocol::SaslPlaintext &&
               std::find(controllers.begin(), controllers.end(), listener.name) == controllers.end();
    };
    if (std::any_of(config.listeners.begin(), config.listeners.end(), is_sasl_plaintext)) {
        config.raw.emplace("admin.allow.plaintext", "true");
    }
}

/// Everything of one run. The parts are destroyed in reverse order.
class Run {
  public:
    Run(const config::BrokerConfig& config, std::unique_ptr<NodeTls> tls, RunOptions options)
        : size_(size_of(config)),
          config_(config),
          tls_(std::move(tls)),
          options_(std::move(options)),
          runtime_(runtime_options(config, *tls_, tokens_, size_.shards)),
          sessions_(session_hosts(config, *tls_, size_.shards)),
          server_(runtime_, pointers(sessions_), server_options(config, size_)) {
        config_.log_open_files_max = size_.log_files;
        for (const auto& host : sessions_) host->know(pointers(sessions_));
    }

    int run() {
        // First, because every step below may wait: for a disk, for other voters, for a name server.
        if (const int code = listen_for_admin(); code != kExitOk) return code;
        const std::vector<StartProblem> problems = start_problems(config_, options_.worker_is_optional);
        if (!problems.empty()) return cli::print_failure(problems.front().failure, options_.json);
        for (const std::string& doubt : store_doubts(config_)) log_warn(kLog, "{}", doubt);
        if (!open_tier_store()) return kExitFailed;
        unify_directories(config_);
        if (const int code = format_when_empty(); code != kExitOk || stopping_) return code;
        if (const int code = bind(); code != kExitOk) return code;
        if (const int code = listen_for_registry(); code != kExitOk) return code;
        const Status signals = runtime_.on_stop_signal([this](int) { on_signal(); });
        if (!signals.ok()) {
            print_error(signals.to_string(), "Check the resource limits of this process.");
            return kExitFailed;
        }
        std::vector<env::Env> shards;
        for (uint32_t i = 0; i < size_.shards; ++i) shards.push_back(runtime_.env(ShardId{i}));
        node_ = std::make_unique<node::Node>(
            std::move(shards), config_,
            node::NodeEvents{[this] { on_ready(); },
                               [this](const Status& cause) { on_fatal(cause); },
                               [this] { follow_dynamic_limits(); }});
        node_->use_workers(*workers_);
        if (objects_) node_->use_objects(*objects_);
        if (auto registry = outside_registry(config_); registry.ok()) node_->use_http(*std::move(registry));
        runtime_.run([this](ShardId shard) {
            if (shard == broker::kControlShard) start();
        });
        forms_.stop();
        return exit_code_;
    }
    /// False after a sudden end of several shards: questions between them stay without an answer, and
    /// who waits for one must not be taken for a mistake.
    bool may_be_destroyed() const { return size_.shards == 1 || finished_ || !node_; }
    bool has_store() const { return objects_ != nullptr || !config_.table_url.empty(); }

  private:
    static net::RuntimeOptions runtime_options(const config::BrokerConfig& config, const NodeTls& tls,
                                               NodeTokens& tokens, uint32_t shards) {
        net::RuntimeOptions options;
        options.shard_count = shards;
        options.has_accept_thread = first_client_shard(shards) > 0;
        std::random_device entropy;
        options.seed = (uint64_t{entropy()} << 32) | entropy();
        options.background_threads = std::max(shards, 2U);  // each starts when there is work for it
        const int64_t cache_bytes = config.number("log.cache.bytes");
        options.cache_bytes_max =
            cache_bytes < 0 ? cache_within(memory_limit_bytes()) : static_cast<uint64_t>(cache_bytes);
        config::NodeLogins logins = config::node_logins(config);
        tokens.provide(logins);
        const config::LinkListeners links = config::link_listeners(config);
        options.logins.controllers = {tls.link(links.controllers.name), std::move(logins.controllers)};
        options.logins.open_source = transport::open_source_credentials;
        options.logins.brokers = {tls.link(links.brokers.name), std::move(logins.brokers)};
        return options;
    }

    /// A store that does not respond keeps no node from starting.
    bool open_tier_store() {
        if (!needs_tier_store(config_)) return true;
        Result<TierStore> store = load_tier_store(config_);
        if (!store.ok()) {
            print_error(store.status().message(), "Correct the config, then run: millrace config check FILE");
            return false;
        }
        objects_ = net::make_object_threads(runtime_, std::move(store->settings), store->cipher, core_count());
        return true;
    }

    /// The catalog's threads start with its first request. The config's check has refused an invalid URL.
    void open_table_store() {
        const auto url = objects::parse_store_url(config_.table_url);
        if (!config_.broker_role || !url.ok()) return;
        objects::StoreSettings settings;
        settings.url = *url;
        table_objects_ = net::make_object_threads(runtime_, std::move(settings), nullptr, core_count());
        api_.use_table_store(*table_objects_);
    }

    int format_when_empty() {
        if (!options_.format_if_empty) return kExitOk;
        // A directory with data but without meta.properties lost it: formatting would orphan the
        // data, so the start refuses it below.
        if (!directories_are_empty(runtime_.files(), config_)) return kExitOk;
        RollCallTls tls;
        const std::string controllers = config::link_listeners(config_).controllers.name;
        if (const auto listener = tls_->listener(controllers)) {
            tls = {listener->context.get(), tls_->link(controllers)->get()};
        }
        try {
            const config::BrokerConfig planned = with_initial_voters(config_, options_.initial_controllers);
            // The plan's refusal comes first: a node of an existing cluster gets its users from the quorum.
            const FirstStart plan = plan_first_start(planned, options_.cluster_id, options_.config_path);
            if (options_.scram_users.empty() && needs_scram_users(config_)) {
                print_error(
                    "all listeners require SCRAM authentication, but the empty log directories have no SCRAM users",
                    fix_for_missing_scram_users(plan, options_));
                return kExitFailed;
            }
            stopping_ = !prepare_first_start(planned, options_.cluster_id, options_.config_path, tls);
            if (stopping_) return kExitOk;
        } catch (const cli::Failure& failure) {
            return cli::print_failure(failure, options_.json);
        }
        Rng rng(runtime_.env(ShardId(0)).seed);
        format::StorageFormatOptions format = format_options(config_);
        format.cluster_id = options_.cluster_id.empty()
                                ? Uuid::from_random_bits(rng.next(), rng.next()).to_string()
                                : options_.cluster_id;
        format.scram = options_.scram_users;
        const bool dynamic = format.has_controller_role && !format.has_static_voters;
        format.standalone = dynamic && options_.initial_controllers.empty();
        if (dynamic && !format.standalone)
            format.initial_controllers = options_.initial_controllers;
        const Status status =
            format::format_storage(runtime_.files(), runtime_.env(ShardId(0)).clock.wall(), rng,
                                   format, [](const std::string&) {});
        if (status.ok()) return kExitOk;
        // Fit for directories that are not formatted; here the place for them is what is missing.
        const bool no_place = status.errc() == Errc::NotFound;
        print_error(status.message(), no_place ? "Set log.dirs to a path where directories can be created."
                                               : fix_for(status, config_, options_));
        return kExitFailed;
    }

    /// Metrics and health. They are no reason not to serve Kafka's clients, unless somebody asked for them.
    int listen_for_admin() {
        auto wanted = config::parse_admin_listener(config_.text("admin.listeners"));
        if (!wanted.ok() || !*wanted) return kExitOk;
        const bool is_image_default = in_container() && !config_.raw.contains("admin.listeners");
        if (is_image_default) open_admin_listener_of_container(config_, **wanted);
        net::ListenerOptions options;
        options.name = config::kAdminListenerName;
        options.host = (*wanted)->host;
        options.port = (*wanted)->port;
        if ((*wanted)->has_tls) options.tls = tls_->listener(config::kAdminListenerName);
        http_.set_limits(http_limits(config_, size_));
        if (config_.broker_role) http_.use_data_routes(records_, first_client_shard(size_.shards));
        const auto prefix = config::parse_admin_path_prefix(config_.text("admin.path.prefix"));
        if (prefix.ok()) http_.set_path_prefix(*prefix);
        const Result<uint16_t> port = http_.listen(options);
        if (port.ok()) {
            (*wanted)->port = *port;
            if (is_image_default) config_.raw["admin.listeners"] = (*wanted)->to_string();
            log_info(kLog, "metrics and health at {}", (*wanted)->to_string());
            probes_ = std::make_unique<StartupProbes>(http_);
            return kExitOk;
        }
        if (!config_.raw.contains("admin.listeners")) {
            log_info(kLog, "metrics and health endpoints are disabled: {}; set admin.listeners to another port",
                     port.status().message());
            config_.raw["admin.listeners"] = "none";  // whoever looks there finds what is so
            return kExitOk;
        }
        print_error("cannot listen on " + (*wanted)->to_string() + ": " + port.status().message(),
                    "Free the port, or change admin.listeners.");
        return kExitFailed;
    }

    int listen_for_registry() {
        const char* const key = config::kRegistryListenerKey;
        auto wanted = config::parse_admin_listener(config_.text(key), key);
        if (!wanted.ok() || !*wanted || !config_.broker_role) return kExitOk;
        net::ListenerOptions options;
        options.name = "REGISTRY";
        options.host = (*wanted)->host;
        options.port = (*wanted)->port;
        if ((*wanted)->has_tls) options.tls = tls_->listener(config::kAdminListenerName);
        registry_http_.set_limits(http_limits(config_, size_));
        const Result<uint16_t> port = registry_http_.listen(options);
        if (!port.ok()) {
            print_error("cannot listen on " + (*wanted)->to_string() + ": " + port.status().message(),
                        std::string("Free the port, or change ") + key + ".");
            return kExitFailed;
        }
        (*wanted)->port = *port;
        log_info(kLog, "schema registry at {}", (*wanted)->to_string());
        return kExitOk;
    }

    /// For the thread that decodes the records of streams. Schemas by id are open to every user.
    void ask_registry(std::string body, std::function<void(CommandForms::RegistryAnswer)> done) {
        control_.shards.post(broker::kControlShard, [this, asked = std::move(body), then = std::move(done)] {
            broker::ServicePort* const services = stopping_ ? nullptr : node_->shard().services;
            if (services == nullptr) return then(wire::ServiceResponse{ErrorCode::BrokerNotAvailable, "the node is stopping"});
            const auto allow = [](security::Operation, security::ResourceType, std::string_view) { return true; };
            services->call({std::string(registry::kRequestCall), asked, "", allow, allow},
                           Reply<CommandForms::RegistryAnswer>(then));
        });
    }

    /// Runs `task` on each shard, after what was sent there before.
    void on_every_shard(const std::function<void(ShardId)>& task) {
        task(broker::kControlShard);
        for (uint32_t i = 1; i < size_.shards; ++i) control_.shards.post(ShardId{i}, [task, i] { task(ShardId{i}); });
    }

    admin::ProcessFacts facts() const {
        admin::ProcessFacts facts = process_facts();
        const net::ServerCounters counters = server_.counters();
        facts.connections = counters.open;
        facts.received_bytes = counters.received_bytes;
        facts.sent_bytes = counters.sent_bytes;
        facts.connections_by_listener = counters.open_by_listener;
        facts.certificates = tls_->certificates();
        const net::HttpCounters http = http_.counters();
        facts.http_connections = http.connections + registry_http_.counters().connections;
        facts.http_streams = http.streams;
        facts.record_requests_in_node = http.served_as_data;
        facts.record_requests_by_command = http.passed_on;
        return facts;
    }

    /// Binds every listener, so that port 0 is known before the node advertises itself.
    int bind() {
        for (config::Listener& listener : config_.listeners) {
            bool controller = false;
            for (const config::Listener& other : config_.controller_listeners) {
                controller |= same_place(other, listener);
            }
            const Result<uint16_t> port =
                server_.bind(listener_options(config_, *tls_, listener, controller));
            if (!port.ok()) {
                print_error(
                    "cannot listen on " + listener.to_string() + ": " + port.status().message(),
                    options_.config_path.empty() ? "Free the port, or choose another with --port."
                                                 : "Free the port, or change `listeners`.");
                return kExitFailed;
            }
            learn_port(listener, *port);
            ports_.push_back(*port);
        }
        advertise_host_name(config_);
        return kExitOk;
    }

    void learn_port(config::Listener& listener, uint16_t port) {
        if (listener.port != 0) return;
        listener.port = port;
        const auto fill = [&](std::vector<config::Listener>& listeners) {
            for (config::Listener& other : listeners) {
                if (same_place(other, listener) && other.port == 0) other.port = port;
            }
        };
        fill(config_.advertised_listeners);
        fill(config_.controller_listeners);
        fill(config_.advertised_controller_listeners);
    }

    void start() {
        const Status status = node_->start();
        probes_.reset();
        if (!status.ok()) {
            const std::string& cluster_id = node_->cluster_id();
            const bool one_new = status.errc() == Errc::NotFound && !cluster_id.empty();
            print_error(status.message(), one_new
                                              ? fix_for_new_directory(cluster_id, config_, options_)
                                              : fix_for(status, config_, options_));
            exit_code_ = kExitFailed;
            runtime_.stop();
            return;
        }
        worker_sessions_.attach(&node_->shard());
        on_every_shard([this](ShardId shard) {
            sessions_[shard.value]->attach(&node_->shard(shard));
            records_.attach(node_->shard(shard));
        });
        pages_.attach(node_->shard());
        api_.set_node_page([this](const admin::HttpRequest& request, const std::string& principal,
                                  Reply<admin::HttpResponse> reply) {
            pages_.tell(request, principal, std::move(reply));
        });
        api_.use_issuer({transport::fetch_document, [](const std::string& url, const security::IssuerTrust& trust,
                                                       const security::TokenRequest& request) {
                             return transport::post_token_request(url, trust, request, {});
                         }});
        api_.set_node_certificates([this] { return tls_->node_certificates(); });
        open_table_store();
        api_.attach(node_->shard());
        tls_->follow(control_, [this] { return node_->shard().config_layers(); });
        tokens_.follow(control_);
        if (!listens(server_.start_accepting(api::ListenerKind::Controller))) return;
        tell_service_manager("READY=1\nSTATUS=joining the cluster");
    }

    /// max.connections and its like may change while the node runs.
    void follow_dynamic_limits() {
        follow_address_rates();
        const auto& configs = node_->shard().image().configs.by_target;
        if (configs_followed_.same_version(configs)) return;
        configs_followed_ = configs;
        server_.set_limits(server_limits(node_->shard().dynamic_settings(), size_));
        const auto layers = node_->shard().config_layers();
        for (const config::Listener& listener : config_.listeners) {
            server_.set_listener_limits(
                listener.name, listener_limit(layers, listener, "max.connections"),
                listener_limit(layers, listener, "max.connection.creation.rate"));
        }
    }

    void follow_address_rates() {
        const metadata::Image& image = node_->shard().image();
        if (quotas_followed_.same_version(image.client_quotas)) return;
        quotas_followed_ = image.client_quotas;
        const metadata::ConnectionRates rates = metadata::connection_rates(image);
        server_.set_address_rates({config_.number("quota.window.num"),
                                   seconds(config_.number("quota.window.size.seconds"))},
                                  rates.by_default, rates.by_address);
    }

    /// A node that went on without its port would send its clients to another process.
    bool listens(const Status& listening) {
        if (listening.ok()) return true;
        print_error(listening.message(), "Stop the process that uses the port, or change `listeners`.");
        exit_code_ = kExitFailed;
        runtime_.stop();
        return false;
    }

    void on_ready() {
        if (!listens(server_.start_accepting())) return;
        for (const config::Listener& listener : config_.listeners) {
            log_info(kLog, "listening on {}", listener.to_string());
        }
        tell_service_manager("STATUS=serving clients");
        if (options_.on_ready) options_.on_ready(ports_);
    }

    void print_error(const std::string& problem, const std::string& fix) const {
        cli::print_failure({kExitFailed, problem, fix}, options_.json);
    }

    void on_fatal(const Status& cause) {
        print_error(cause.message(), fix_of(cause.errc()));
        exit_code_ = kExitFailed;
        runtime_.stop();
    }

    void on_signal() {
        if (std::exchange(stopping_, true)) {
            exit_code_ = kExitFailed;
            runtime_.stop();  // asked twice: now
            return;
        }
        log_info(kLog, "stopping");
        api_.detach();
        on_every_shard([this](ShardId shard) { records_.stop(shard); });
        tell_service_manager("STOPPING=1\nSTATUS=transferring partition leadership");
        node_->stop([this] {
            const Instant deadline = runtime_.env(ShardId(0)).clock.now() + kDrainTime;
            server_.drain(deadline, [this] {
                pages_.detach();
                http_.close();
                registry_http_.close();
                on_every_shard([this](ShardId shard) { records_.detach(shard); });
                node_->finish([this] {
                    finished_ = true;
                    runtime_.stop();
                });
            });
        });
    }

    const NodeSize size_;
    config::BrokerConfig config_;
    std::unique_ptr<NodeTls> tls_;
    NodeTokens tokens_;
    RunOptions options_;
    CommandForms forms_{[this](std::string body, std::function<void(CommandForms::RegistryAnswer)> done) {
        ask_registry(std::move(body), std::move(done));
    }};  // outlives the background threads, which use it
    net::Runtime runtime_;
    const env::Env control_ = runtime_.env(broker::kControlShard);
    std::vector<std::unique_ptr<api::SessionHost>> sessions_;  // by shard
    net::Server server_;
    admin::AdminPages pages_{{product_version, [this] { return facts(); }}};
    std::unique_ptr<admin::CommandRunner> commands_ = net::make_command_runner(runtime_);
    std::unique_ptr<env::AsyncObjects> table_objects_;  // for the catalog; null without table.url
    admin::Api api_{*commands_, random_secret()};
    net::HttpServer http_{runtime_, [this](const admin::HttpRequest& request, Reply<admin::HttpResponse> reply) {
                              if (admin::Api::serves(request.target)) return api_.serve(request, std::move(reply));
                              if (admin::Api::serves_catalog(request.target)) {
                                  return api_.serve_catalog(request, std::move(reply));
                              }
                              if (admin::Api::serves_registry(config_, request.target)) {
                                  return api_.serve_registry(request, std::move(reply));
                              }
                              pages_.serve(request, std::move(reply));
                          }};
    net::HttpServer registry_http_{runtime_, [this](const admin::HttpRequest& request, Reply<admin::HttpResponse> reply) {
                                       api_.serve_registry(request, std::move(reply));
                                   }};
    std::unique_ptr<StartupProbes> probes_;  // until the control shard answers
    api::SessionHost worker_sessions_{nullptr, worker_session_options()};
    std::unique_ptr<env::Workers> workers_ = net::make_worker_processes(runtime_, worker_sessions_);
    std::unique_ptr<env::AsyncObjects> objects_;  // null without tiered storage
    std::unique_ptr<node::Node> node_;
    admin::RecordRoutes records_{api_, forms_, size_.shards, random_secret()};
    decltype(metadata::Image::client_quotas) quotas_followed_;  // by the server
    decltype(metadata::ConfigsImage::by_target) configs_followed_;
    std::vector<int> ports_;
    int exit_code_ = kExitOk;
    bool stopping_ = false;
    bool finished_ = false;  // nobody waits for anything any more
};

/// Before any thread starts, because it sets a variable.
void limit_workers(const config::BrokerConfig& config) {
    constexpr uint64_t kWorkerBytesMin = uint64_t{512} << 20;
    const int64_t wanted = config.number("table.worker.memory.bytes");
    const auto machine = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
    const uint64_t node = memory_limit_bytes() == 0 ? machine : std::min(machine, memory_limit_bytes());
    const uint64_t bytes = wanted >= 0 ? static_cast<uint64_t>(wanted) : std::max(node / 2, kWorkerBytesMin);
    setenv(transport::kWorkerMemoryVariable, std::to_string(bytes).c_str(), 1);
}

/// The logs are closed by now. A call to a store on a hard NFS mount may never return, and only the end of the
/// process ends it.
void destroy_or_exit(std::unique_ptr<Run> run, int code) {
    constexpr std::chrono::seconds kThreadsEndTime{5};
    std::promise<void> destroyed;
    std::jthread watch;
    try {
        watch = std::jthread([code, done = destroyed.get_future(), kThreadsEndTime] {
            if (done.wait_for(kThreadsEndTime) == std::future_status::ready) return;
            log_warn(kLog, "a request to a store does not return; stopping without it");
            std::_Exit(code);
        });
    } catch (const std::system_error& error) {
        log_warn(kLog, "cannot start a thread that limits the time to stop: {}", error.what());
    }
    run.reset();
    destroyed.set_value();
}

}  // namespace

int run_broker(const config::BrokerConfig& config, RunOptions options) {
    // Receive buffers come and go by the megabyte: keep them in the heap instead of giving pages
    // back to the kernel each time, whose first touch costs more than the copy into them.
    mallopt(M_MMAP_THRESHOLD, 64 << 20);
    mallopt(M_TRIM_THRESHOLD, 64 << 20);
    mallopt(M_ARENA_MAX, static_cast<int>(std::max(core_count(), 2U)));
    log_to_stderr();
    set_log_level(options.quiet ? LogLevel::Warn : LogLevel::Info);
    std::random_device entropy;
    security::set_http_caller_secret(fmt::format("{} {} {} {} ", entropy(), entropy(), entropy(), entropy()));
    log_info(kLog, "Millrace {} (commit {}) starts as node {}", product_version, build_commit(), config.node_id.value);
    limit_workers(config);
    const bool json = options.json;
    auto tls = std::make_unique<NodeTls>(config);
    if (!tls->problems().empty()) {
        const TlsProblem& first = tls->problems().front();
        return cli::print_failure({kExitFailed, "listener " + first.listener + ": " + first.status.message(),
                                   "Correct the ssl.* keys or the store file, then run: millrace config check FILE"},
                                  json);
    }
    for (const TlsProblem& doubt : tls->doubts()) {
        log_warn(kLog, "listener {}: {}", doubt.listener, doubt.status.message());
    }
    std::unique_ptr<Run> run;
    try {
        run = std::make_unique<Run>(config, std::move(tls), std::move(options));
    } catch (const std::runtime_error& error) {  // of the event loop: descriptors, epoll, timers
        return cli::print_failure(
            {kExitFailed, std::string("cannot allocate the system resources that the node needs: ") + error.what(),
             "Raise the open file limit (ulimit -n, LimitNOFILE=) and fs.epoll.max_user_watches."},
            json);
    }
    const int code = run->run();
    if (!run->may_be_destroyed()) static_cast<void>(run.release());  // the process ends
    if (run != nullptr && run->has_store()) destroy_or_exit(std::move(run), code);
    return code;
}

}  // namespace millrace::app
