// src/node/node.cc: the start and the stop of a node, step by step.
#include "millrace/node/node.h"

#include <algorithm>
#include <utility>

#include "millrace/base/lifetime.h"
#include "millrace/base/log.h"
#include "millrace/broker/directory_keeper.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/unserved_features.h"
#include "millrace/control/controller_host.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "millrace/format/bootstrap_records.h"
#include "millrace/metadata/controller_request.h"
#include "millrace/node/image_delivery.h"
#include "millrace/quorum/scrubbed_driver.h"
#include "millrace/services/balancer_service.h"
#include "millrace/services/dedup_status.h"
#include "millrace/services/log_health_service.h"
#include "millrace/services/mirror_service.h"
#include "millrace/services/plan_runner.h"
#include "millrace/services/registry_service.h"
#include "millrace/services/service_host.h"
#include "millrace/services/share_status.h"
#include "millrace/services/table_service.h"
#include "millrace/services/tier_service.h"
#include "node/registration.h"
#include "node/running_shard.h"

namespace millrace::node {

namespace {
constexpr LogChannel kLog{"node"};

/// Zero: the scrubber is off.
Duration scrub_interval(const config::BrokerConfig& config) {
    if (config.number("log.scrub.bytes.per.second") == 0) return {};
    return milliseconds(config.number("log.scrub.interval.ms"));
}
}  // namespace

struct Node::Impl {
    std::vector<env::Env> envs;  // of the shards
    env::Env& env;               // of the control shard
    const config::BrokerConfig& config;
    NodeEvents events;
    broker::Shards shards;
    broker::DirectoryKeeper dirs;
    std::unique_ptr<quorum::QuorumDriver> quorum;
    ImageDelivery images;
    std::unique_ptr<control::ControllerHost> controller;
    std::vector<std::unique_ptr<RunningShard>> running;  // each touched by its own thread alone
    std::unique_ptr<services::ServiceHost> service_host;  // null without the broker role
    env::Workers* workers = nullptr;
    env::AsyncObjects* objects = nullptr;
    registry::HttpGet http_get = nullptr;
    const services::BalancerService* balancer_service = nullptr;
    std::unique_ptr<Registration> registration;
    bool follows = false;  // the first image is in force
    bool closing = false;
    bool dead = false;
    MoveFunction<void()> stopped;
    Lifetime alive;

    Impl(std::vector<env::Env> e, const config::BrokerConfig& c, NodeEvents ev)
        : envs(std::move(e)),
          env(envs.front()),
          config(c),
          events(std::move(ev)),
          shards(env.shards),
          dirs(env, config, shards,
               {[this] { on_directories_changed(); }, [this](const Status& cause) { fail(cause); }}),
          images(shards),
          running(envs.size()) {
        MILLRACE_ASSERT(envs.size() == shards.count(), "an env for each shard");
    }
    ~Impl() {
        alive.end();
        registration.reset();
        service_host.reset();
        // While the shard is there: its own requests wait among them.
        images.run_waiting();
        if (controller) controller->answer_waiting();
        if (quorum) quorum->refuse_waiting();
    }

    void fail(const Status& cause) {
        if (dead) return;
        dead = true;
        events.on_fatal(cause);
    }
    broker::Shard& control() { return running.front()->shard(); }
    RunningShard& here() { return *running[shards.here().value]; }

    Status start();
    void start_shard(ShardId id);
    void add_services();
    void on_running();
    quorum::QuorumDriverConfig quorum_config() const;
    metadata::ControllerOptions controller_options() const;
    void on_publish(metadata::ImageLoader::Published published);
    void on_image(const metadata::ImageLoader::Published& published, bool cordons_changed);
    void on_directories_changed();
    void load_logs();
    void take_over_logs();
    void create_missing_logs();
    void close_all();
};

quorum::QuorumDriverConfig Node::Impl::quorum_config() const {
    quorum::QuorumDriverConfig result;
    raft::QuorumConfig& quorum_settings = result.quorum;
    quorum_settings.local = {config.node_id, dirs.metadata_directory_id()};
    for (const config::Listener& listener : config.advertised_controller_listeners) {
        quorum_settings.local_endpoints.push_back(
            {listener.name, listener.host, static_cast<uint16_t>(listener.port)});
    }
    quorum_settings.election_timeout = milliseconds(config.quorum_election_timeout_ms);
    quorum_settings.election_backoff_max = milliseconds(config.quorum_election_backoff_max_ms);
    quorum_settings.fetch_timeout = milliseconds(config.quorum_fetch_timeout_ms);
    quorum_settings.silence_timeout = milliseconds(config.leader_silence_timeout_ms);
    quorum_settings.request_timeout = milliseconds(config.quorum_request_timeout_ms);
    quorum_settings.retry_backoff = milliseconds(config.quorum_retry_backoff_ms);
    quorum_settings.append_linger = milliseconds(config.quorum_append_linger_ms);
    quorum_settings.fetch_bytes_max = config.quorum_fetch_max_bytes;
    quorum_settings.fetch_snapshot_bytes_max = config.quorum_fetch_snapshot_max_bytes;
    quorum_settings.can_become_voter = config.controller_role;
    quorum_settings.auto_join = config.quorum_auto_join_enable;
    quorum_settings.bootstrap_server_count =
        static_cast<uint32_t>(config.quorum_bootstrap_servers.size());
    std::vector<raft::Voter> voters;
    for (const config::QuorumEndpoint& voter : config.quorum_voters) {
        const std::string name =
            config.controller_listener_names.empty() ? "" : config.controller_listener_names[0];
        raft::Voter entry;
        entry.key.id = voter.id;
        entry.endpoints.push_back({name, voter.host, static_cast<uint16_t>(voter.port)});
        voters.push_back(std::move(entry));
    }
    result.static_voters = raft::VoterSet(std::move(voters));
    for (const config::QuorumEndpoint& server : config.quorum_bootstrap_servers) {
        result.bootstrap_servers.push_back(
            {server.host, static_cast<uint16_t>(server.port), env::PeerPurpose::Quorum});
    }
    result.listener =
        config.controller_listener_names.empty() ? "" : config.controller_listener_names[0];
    result.cluster_id = dirs.cluster_id();
    result.metadata_log_dir = config.metadata_log_dir;
    result.segment_bytes = config.metadata_log_segment_bytes;
    result.segment_ms = config.metadata_log_segment_ms;
    result.snapshot_record_bytes_max = config.metadata_log_max_record_bytes_between_snapshots;
    result.snapshot_interval_ms_max = config.metadata_log_max_snapshot_interval_ms;
    result.retention_bytes_max = config.metadata_max_retention_bytes;
    result.retention_ms_max = config.metadata_max_retention_ms;
    return result;
}

metadata::ControllerOptions Node::Impl::controller_options() const {
    metadata::ControllerOptions options;
    options.node_id = config.node_id;
    options.local_broker = config.broker_role;
    options.cluster_id = dirs.cluster_id();
    options.seed = env.seed;
    options.session_timeout = milliseconds(config.broker_session_timeout_ms);
    options.idle_interval = milliseconds(config.metadata_max_idle_interval_ms);
    options.leader_rebalance = config.auto_leader_rebalance_enable;
    options.leader_rebalance_interval = seconds(config.leader_imbalance_check_interval_seconds);
    options.unclean_election_interval = milliseconds(config.unclean_leader_election_interval_ms);
    options.default_partitions = config.num_partitions;
    options.default_replication_factor = static_cast<int16_t>(config.default_replication_factor);
    options.delete_topic_enable = config.delete_topic_enable;
    for (const config::QuorumEndpoint& voter : config.quorum_voters) options.voters.push_back(voter.id);
    if (options.voters.empty()) options.voters.push_back(config.node_id);
    options.kraft_version = quorum->status().kraft_version;
    options.static_config = config.raw;
    options.delegation_token_secret = config.text("delegation.token.secret.key");
    options.token_lifetime_ms_max = config.number("delegation.token.max.lifetime.ms");
    options.token_renew_ms = config.number("delegation.token.expiry.time.ms");
    options.token_sweep_interval =
        milliseconds(config.number("delegation.token.expiry.check.interval.ms"));
    options.mutation_quota_windows = {config.number("controller.quota.window.num"),
                                      seconds(config.number("controller.quota.window.size.seconds"))};
    options.features = metadata::supported_features(config.unstable_feature_versions_enable);
    return options;
}

Status Node::Impl::start() {
    MILLRACE_TRY(broker::check_no_tiered_replicas(env.files, config));
    MILLRACE_TRY(dirs.open());
    MILLRACE_TRY_ASSIGN(quorum, quorum::open_scrubbed_driver(env, quorum_config(), scrub_interval(config)));
    metadata::ControllerOptions options = controller_options();
    auto bootstrap = format::read_bootstrap_records(env.files, config.metadata_log_dir);
    if (bootstrap.ok()) {
        options.bootstrap = *std::move(bootstrap);
    } else if (bootstrap.status().errc() == Errc::Corrupt &&
               quorum->status().log_end_offset > Offset(0)) {
        log_warn(kLog, "{}; ignoring the file, because the metadata log already has records",
                 bootstrap.status().message());
    } else if (bootstrap.status().errc() == Errc::Corrupt) {
        // With the defaults it would begin a cluster without the users that it was formatted with.
        return {Errc::Corrupt, bootstrap.status().message() +
                                   "; the metadata log is empty, so the node may need this file. "
                                   "Copy it from another node of the cluster"};
    } else {
        return bootstrap.status();
    }
    controller = std::make_unique<control::ControllerHost>(
        env, *quorum, std::move(options),
        control::ControllerHost::Settings{"broker-" + std::to_string(config.node_id.value),
                                 milliseconds(config.broker_heartbeat_interval_ms),
                                 config.controller_role
                                     ? milliseconds(config.broker_session_connection_grace_ms)
                                     : Duration{},
                                 config.node_id,
                                 config.controller_role
                                     ? milliseconds(config.leader_silence_timeout_ms)
                                     : Duration{}},
        control::ControllerHost::Events{
            [this](metadata::ImageLoader::Published published) { on_publish(std::move(published)); },
            [this](const Status& cause) { fail(cause); },
            [this] { return images.under_way(); },
            [this](MoveFunction<void()> answer) { images.when_arrived(std::move(answer)); }});
    for (uint32_t i = 0; i < shards.count(); ++i) start_shard(ShardId{i});
    if (config.broker_role) add_services();
    registration = std::make_unique<Registration>(
        control(), dirs, *quorum,
        Registration::Events{[this] { load_logs(); }, [this] { on_running(); },
                             [this] { close_all(); },
                             [this](const Status& cause) { fail(cause); },
                             [this] {
                                 return service_host && service_host->running() &&
                                        balancer_service->takes_care_of_repair();
                             }});
    quorum->add_listener(controller.get());
    quorum->start();
    return {};
}

/// The others are made on their own threads, before anything else reaches them from here.
void Node::Impl::start_shard(ShardId id) {
    const env::Env& its = envs[id.value];
    if (id != broker::kControlShard) {
        env.shards.post(id, [this, id, &its] {
            running[id.value] = std::make_unique<RunningShard>(
                RunningShard::Parts{its, config, shards, dirs.opened()});
        });
        return;
    }
    running.front() = std::make_unique<RunningShard>(
        RunningShard::Parts{its, config, shards, dirs.opened(), controller.get(),
                            [this] { on_directories_changed(); }});
    control().quorum = quorum.get();
    control().directory_keeper = &dirs;
}

void Node::Impl::add_services() {
    service_host = std::make_unique<services::ServiceHost>(control(), workers, objects);
    const services::ServiceContext& context = service_host->context();
    services::PlanRunner& runner = service_host->add(services::make_plan_runner(context));
    balancer_service = &service_host->add(services::make_balancer_service(context, runner));
    service_host->add(services::make_log_health_service(context));
    service_host->add(services::make_dedup_status(context));
    service_host->add(services::make_share_status(context));
    service_host->add(services::make_registry_service(context, http_get));
    service_host->add(services::make_table_service(context));
    service_host->add(services::make_mirror_service(context));
    if (config.remote_log_storage_system_enable) service_host->add(services::make_tier_service(context));
}

void Node::Impl::on_running() {
    if (service_host) service_host->start();
    events.on_ready();
}

void Node::Impl::on_publish(metadata::ImageLoader::Published published) {
    // The partitions are gone already: an image would make them anew, in folders that are there.
    if (closing) return;
    if (!follows || !published.changes.features.empty()) {
        const Status status = metadata::check_features(published.image->features,
                                                       config.unstable_feature_versions_enable);
        if (!status.ok()) return fail(status);
    }
    const auto warnings = broker::unserved_feature_warnings(control().image(), *published.image, published.changes,
                                                            config.remote_log_storage_system_enable);
    for (const std::string& warning : warnings) log_warn(kLog, "{}", warning);
    images.deliver(std::move(published), registration->incarnation(),
                   [this, cordoned = control().dynamic_settings().cordoned_log_dirs](
                       const metadata::ImageLoader::Published& arrived) {
                       const auto& now = control().dynamic_settings().cordoned_log_dirs;
                       on_image(arrived, now != cordoned);
                   });
}

void Node::Impl::on_image(const metadata::ImageLoader::Published& published,
                          bool cordons_changed) {
    if (closing) return;
    if (events.on_image) events.on_image();
    if (service_host) service_host->on_image(published.changes);
    registration->on_image(published, cordons_changed);
    const bool first = !std::exchange(follows, true);
    if (config.broker_role) return;
    // A controller alone registers no broker and loads no logs. Nobody else looks at its disk.
    control().log_dirs().tick();
    if (first) {
        log_info(kLog, "controller {} is following the metadata log", config.node_id.value);
        events.on_ready();
    }
}

void Node::Impl::on_directories_changed() {
    if (registration && !closing) registration->on_directories_changed();
}

void Node::Impl::load_logs() {
    for (uint32_t i = 0; i < shards.count(); ++i) {
        shards.tell(ShardId{i}, [](broker::Shard& shard) { shard.log_dirs().begin_start(); });
    }
    broker::DirectoryKeeper::Topics topics;
    topics.config_for = [this](const std::string& topic) {
        return control().settings_for(topic)->log;
    };
    topics.id_of = [this](const std::string& name) {
        const metadata::TopicImage* topic = control().image().topics.find(name);
        return topic == nullptr ? kZeroUuid : topic->id;
    };
    topics.image = control().image_pointer();
    dirs.load(std::move(topics), [this, guard = alive.watch()] {
        if (guard && !dead) take_over_logs();
    });
}

void Node::Impl::take_over_logs() {
    if (closing) return;
    shards.call_all<bool>(
        [this](broker::Shard& shard) {
            here().take_over_logs();
            return shard.log_dirs().take_removals();
        },
        [this, guard = alive.watch()](const std::vector<bool>& removed) {
            if (!guard || closing) return;
            const bool stale = dirs.found_stale_lines() || std::count(removed.begin(), removed.end(), true) > 0;
            if (!stale) return create_missing_logs();
            dirs.remove_stale_lines(Reply<bool>([this, guard](bool) {
                if (guard && !closing && !dead) create_missing_logs();
            }));
        });
}

void Node::Impl::create_missing_logs() {
    shards.call_all<bool>(
        [](broker::Shard& shard) {
            shard.log_dirs().end_start();
            return true;
        },
        [this, guard = alive.watch()](const std::vector<bool>&) {
            if (guard && !closing) registration->on_logs_loaded();
        });
}

void Node::Impl::close_all() {
    closing = true;
    if (service_host) service_host->stop();
    const auto close_quorum = [this, guard = alive.watch()] {
        if (!guard) return;
        quorum->shutdown([this, guard](const Status& status) {
            if (!guard) return;
            if (!status.ok()) log_error(kLog, "metadata log: {}", status.to_string());
            if (stopped) std::exchange(stopped, nullptr)();
        });
    };
    shards.call_all<bool>(
        [this](broker::Shard&) {
            here().stop();
            return true;
        },
        [this, guard = alive.watch(), close_quorum](const std::vector<bool>&) {
            if (guard) dirs.close(registration->broker_epoch(), close_quorum);
        });
}

Node::Node(std::vector<env::Env> shards, const config::BrokerConfig& config, NodeEvents events)
    : impl_(std::make_unique<Impl>(std::move(shards), config, std::move(events))) {}
Node::Node(const env::Env& env, const config::BrokerConfig& config, NodeEvents events)
    : Node(std::vector<env::Env>{env}, config, std::move(events)) {}
Node::~Node() = default;

void Node::use_workers(env::Workers& workers) { impl_->workers = &workers; }
void Node::use_objects(env::AsyncObjects& objects) { impl_->objects = &objects; }
void Node::use_http(registry::HttpGet get) { impl_->http_get = std::move(get); }
Status Node::start() { return impl_->start(); }

void Node::stop(MoveFunction<void()> done) {
    impl_->stopped = std::move(done);
    if (!impl_->registration || impl_->dead) {
        impl_->env.timers.post([impl = impl_.get()] { std::exchange(impl->stopped, nullptr)(); });
        return;
    }
    impl_->registration->stop();
}

void Node::finish(MoveFunction<void()> done) {
    Impl& impl = *impl_;
    impl.images.run_waiting();
    if (impl.controller) impl.controller->answer_waiting();
    // Behind what is on its way: first the questions, then their answers.
    const auto look_round = [&impl](MoveFunction<void()> next) {
        impl.shards.call_all<bool>([](broker::Shard&) { return true; },
                                   [next = std::move(next)](const std::vector<bool>&) mutable {
                                       next();
                                   });
    };
    if (!impl.registration) return done();
    look_round([look_round, done = std::move(done)]() mutable { look_round(std::move(done)); });
}

uint32_t Node::shard_count() const { return impl_->shards.count(); }
bool Node::has_shard(ShardId id) const { return impl_->running[id.value] != nullptr; }
broker::Shard& Node::shard(ShardId id) { return impl_->running[id.value]->shard(); }
const std::string& Node::cluster_id() const { return impl_->dirs.cluster_id(); }

}  // namespace millrace::node
