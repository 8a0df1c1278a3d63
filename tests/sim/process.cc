// tests/sim/process.cc: start, stop and death of the simulated broker process.
#include "sim/process.h"

#include <array>
#include <utility>

#include "millrace/broker/partition.h"
#include "millrace/broker/shards.h"
#include "millrace/config/logins.h"
#include "millrace/format/storage_format.h"
#include "net/connections.h"
#include "net/peer_links.h"
#include "sim/certificates.h"
#include "sim/peer_links.h"
#include "sim/socket_connection.h"
#include "sim/sockets.h"

namespace millrace::sim {

namespace {
constexpr Duration kDrainTime = milliseconds(500);
constexpr uint64_t kNextDisk = 1'000'003;
constexpr uint64_t kColdDisk = 0xc01d;
constexpr uint64_t kMoves = 0x3085;
/// How often bytes have to be loaded before they are read; a seed draws one.
constexpr std::array<uint64_t, 4> kColdPercents = {0, 0, 5, 25};
/// The same for writes that may wait for the device.
constexpr std::array<uint64_t, 4> kSlowPercents = {0, 10, 50, 100};
constexpr uint64_t kSlowDisk = 0x5104;
const std::string kDirectoryKey = "directory.id=";

constexpr uint64_t kJournals = 0x3041;

config::BrokerConfig made_config(metadata::ConfigMap map, uint64_t seed) {
    // Tiny journals go around often, and are often full.
    Rng rng(seed ^ kJournals);
    map.insert({{"log.journal.enable", rng.chance(7, 8) ? "true" : "false"},
                {"log.journal.bytes", std::to_string(65536 << rng.below(3))},
                {"log.journal.bypass.bytes", rng.chance(1, 4) ? "400" : "20480"},
                {"log.journal.checkpoint.ms", rng.chance(1, 2) ? "700" : "30000"}});
    Result<config::BrokerConfig> config = config::make_broker_config(map);
    MILLRACE_ASSERT(config.ok(), config.status().message().c_str());
    return *std::move(config);
}

/// Objects of killed processes: no destructor may run, but a leak checker must still see them.
std::vector<ProcessPorts*>& all_ports() {
    static auto* ports = new std::vector<ProcessPorts*>();
    return *ports;
}
std::vector<net::EventLoop*>& all_loops() {
    static auto* loops = new std::vector<net::EventLoop*>();
    return *loops;
}
template <class T>
void set_aside(T* object) {
    static auto* objects = new std::vector<T*>();
    if (object != nullptr) objects->push_back(object);
}
}  // namespace

Process::Process(World& world, metadata::ConfigMap config, uint64_t seed, Site site)
    : world_(world),
      seed_(seed),
      site_(site),
      disk_(site.disk != nullptr ? *site.disk : world.disk()),
      config_(made_config(std::move(config), seed)),
      incarnation_(first_owner(site.number)),
      cold_rng_(seed ^ kColdDisk),
      slow_rng_(seed ^ kSlowDisk),
      move_rng_(seed ^ kMoves),
      shard_count_(static_cast<uint32_t>(config_.number("shards"))) {
    disk_.set_post([this](MoveFunction<void()> done) {
        world_.at(world_.now() + world_.random_delay(background_delay_max_), incarnation_,
                  std::move(done));
    });
    if (const uint64_t percent = kColdPercents[cold_rng_.below(kColdPercents.size())]; percent > 0) {
        disk_.set_cold([this, percent] { return cold_rng_.chance(percent, 100); });
    }
    if (const uint64_t percent = kSlowPercents[slow_rng_.below(kSlowPercents.size())]; percent > 0) {
        disk_.set_slow([this, percent](const std::string&) { return slow_rng_.chance(percent, 100); });
    }
    // A crash right now would give the new log the offsets of an earlier one of its name.
    disk_.set_on_new_folder([this](const std::string& folder) {
        const std::string stale = disk_.checkpoint_naming(folder);
        world_.check(stale.empty(), "stale line", folder + " is created while " + stale + " has a line of it");
    });
}

Process::~Process() {
    if (state_ != State::Down) kill(Crash::Process);
    disk_.set_post(nullptr);
    disk_.set_cold(nullptr);
    disk_.set_slow(nullptr);
    disk_.set_on_new_folder(nullptr);
}

Status Process::format() {
    Rng rng(seed_ + disks_lost_ * kNextDisk);
    format::StorageFormatOptions options;
    options.node_id = config_.node_id;
    options.log_dirs = config_.log_dirs;
    options.metadata_log_dir = config_.metadata_log_dir;
    options.has_controller_role = config_.controller_role;
    options.controller_listener_name = "CONTROLLER";
    if (config_.controller_role) {
        options.controller_host = config_.advertised_controller_listeners.front().host;
        options.controller_port = 9093;
    }
    options.cluster_id = "MkU3OEVBNTcwNTJENDM2Qg";
    options.has_static_voters = quorum == Quorum::Static;
    options.standalone = quorum == Quorum::Alone;
    options.no_initial_controllers = quorum == Quorum::Later;
    if (quorum == Quorum::Initial) options.initial_controllers = initial_voters;
    options.ignore_formatted = true;
    if (!release.empty()) options.release_version = release;
    for (const std::string& dir : config_.log_dirs) {
        MILLRACE_TRY(disk_.make_directories(dir));
    }
    MILLRACE_TRY(disk_.sync_directory("/"));  // the operator made them long ago
    if (formatter) return formatter(options, rng);
    return format::format_storage(disk_, world_.wall(), rng, options,
                                  [](const std::string&) {});
}

Uuid Process::directory_id() {
    const std::string text = disk_.contents(config_.metadata_log_dir + "/meta.properties");
    const size_t at = text.find(kDirectoryKey);
    if (at == std::string::npos) return Uuid{};
    const size_t from = at + kDirectoryKey.size();
    return Uuid::parse(text.substr(from, text.find('\n', from) - from)).value_or(Uuid{});
}

void Process::lose_disk() {
    disk_.replace();
    ++disks_lost_;
    if (quorum == Quorum::Initial) quorum = Quorum::Later;
}

void Process::set_background_delay_max(Duration delay) {
    background_delay_max_ = delay;
    if (ports_ != nullptr) ports_->background_delay_max = delay;
}

void Process::start() {
    MILLRACE_ASSERT(state_ == State::Down, "one process at a time");
    ++incarnation_;
    fatal_ = false;
    last_error_.clear();
    state_ = State::Starting;
    ports_ = new ProcessPorts(world_, incarnation_, shard_count_);
    all_ports().push_back(ports_);
    ports_->background_delay_max = background_delay_max_;
    ports_->wall_shift_ms = wall_shift_ms_;
    ports_->shard_lie = shard_lie;
    started_ = false;
    paused_until_ = Instant{};
    const World::OnShard on_control(world_, 0);
    node_ = std::make_unique<node::Node>(
        make_shards(), config_,
        node::NodeEvents{[this] {
                               world_.say("ready");
                               if (state_ == State::Starting) state_ = State::Up;
                           },
                           [this](const Status& cause) {
                               world_.say("fatal: " + cause.to_string());
                               last_error_ = cause.to_string();
                               fatal_ = true;
                           }});
    if (on_node) on_node(*node_, *ports_);
    world_.say("start of process " + std::to_string(incarnation_));
    const Status status = node_->start();
    if (!status.ok()) {
        last_error_ = status.to_string();
        world_.say("start failed: " + last_error_);
        fatal_ = true;
        return;
    }
    sessions_.front()->attach(&node_->shard());
    for (uint32_t i = 1; i < shard_count_; ++i) {
        ports_->post(ShardId{i}, [this, i] { sessions_[i]->attach(&node_->shard(ShardId{i})); });
    }
    started_ = true;
}

std::vector<env::Env> Process::make_shards() {
    api::SessionHost::Options options;
    options.limits.max_request_bytes = static_cast<uint32_t>(config_.socket_request_max_bytes);
    const uint64_t node_seed = seed_ * 1000 + incarnation_;
    if (certificates != nullptr) {
        options.secret = std::to_string(node_seed);
        auto logins = std::make_shared<config::SaslListener>();
        logins->offers = {{security::Mechanism::ScramSha256}, {security::Mechanism::ScramSha512}};
        options.sasl_instead = std::move(logins);
    }
    std::vector<env::Env> shards;
    peers_.clear();
    sessions_.clear();
    served_.clear();
    for (uint32_t i = 0; i < shard_count_; ++i) {
        sessions_.push_back(std::make_unique<api::SessionHost>(nullptr, options));
        if (site_.hosts != nullptr) {
            peers_.push_back(
                std::make_unique<PeerLinks>(world_, *site_.hosts, site_.number, incarnation_));
            peers_.back()->meddler = meddler;
        }
        if (certificates != nullptr) make_sockets(i);
        shards.push_back(ports_->env(volumes_, peers_.empty() ? nullptr : peers_.back().get(),
                                     node_seed + (uint64_t{i} << 32U)));
    }
    return shards;
}

/// What src/app makes of net: connections of its own for each shard, and links to the other nodes.
void Process::make_sockets(uint32_t shard) {
    auto* const loop = new net::EventLoop(world_, *ports_, incarnation_, shard);
    all_loops().push_back(loop);
    net::Connections::Options options{milliseconds(world_.rng().between(90'000, 600'000)),
                                      size_t{1} << world_.rng().below(14)};
    net::Connections::Events events{[](const api::ConnectionFacts&, size_t) {}, [] {}, {}, {}};
    events.on_preference = [this, shard](net::ConnectionName name, ShardId to) {
        ports_->post(ShardId{shard}, [this, shard, name, to] { served_[shard]->send_away(name, to); });
    };
    events.on_left = [this](net::MovedConnection moved, size_t listener, ShardId to) {
        ports_->post(to, [this, to, listener, moved = std::move(moved)]() mutable {
            const Status arrived = served_[to.value]->arrive(std::move(moved), listener);
            if (!arrived.ok()) world_.say("a connection is closed on its way: " + arrived.to_string());
        });
    };
    served_.push_back(
        std::make_shared<net::Connections>(*loop, *sessions_[shard], options, std::move(events)));
    peers_.back()->real = std::make_unique<net::PeerLinks>(*loop, *ports_, certificates->logins(site_.number));
}

broker::Partition* Process::partition(const Uuid& topic, PartitionIndex index) {
    const ShardId owner = broker::owner_of(topic, index, shard_count_);
    return node_->has_shard(owner) ? node_->shard(owner).partition(topic, index) : nullptr;
}

void Process::for_each_partition(const std::function<void(broker::Partition&)>& visit) {
    for (uint32_t i = 0; i < shard_count_; ++i) {
        if (node_->has_shard(ShardId{i})) node_->shard(ShardId{i}).for_each_partition(visit);
    }
}

void Process::kill(Crash kind) {
    if (state_ == State::Down) return;
    world_.say(kind == Crash::Process ? "kill of the process" : "crash of the machine");
    for (auto& [id, connection] : std::exchange(connections_, {})) {
        connection->bury(kind == Crash::Machine);
    }
    world_.bury_events_of(incarnation_);
    leave_behind(kind == Crash::Process);
    if (kind == Crash::Process) {
        disk_.kill_process();
    } else {
        disk_.crash(crash_style, world_.rng());
    }
    went_down(kind, false);
}

/// No destructor runs.
void Process::leave_behind(bool told) {
    for (auto& peers : peers_) {
        peers->abandon(told);
        set_aside(peers.release());
    }
    peers_.clear();
    if (certificates != nullptr) Sockets::here().bury_all_of(incarnation_, told);
    for (auto& served : served_) set_aside(new std::shared_ptr<net::Connections>(std::move(served)));
    served_.clear();
    set_aside(node_.release());
    for (auto& sessions : sessions_) set_aside(sessions.release());
    sessions_.clear();
}

void Process::went_down(Crash kind, bool clean) {
    state_ = State::Down;
    fatal_ = false;
    if (on_down) on_down(kind, clean);
}

void Process::stop() {
    if (state_ != State::Up) return;
    world_.say("controlled stop");
    state_ = State::Stopping;
    node_->stop([this] {
        // Answers in flight get a moment, then the connections close (net::Server::drain).
        world_.at(world_.now() + world_.random_delay(kDrainTime), incarnation_, [this] {
            node_->finish([this] {
                // After the event, which is the node's.
                world_.at(world_.now(), incarnation_, [this] {
                    destroy();
                    world_.say("stopped");
                    went_down(Crash::Process, true);
                });
            });
        });
    });
}

void Process::exit_after_fatal() {
    world_.say("exit after: " + last_error_);
    if (shard_count_ > 1) {  // as src/app/run.cc, which then runs no destructors
        for (auto& [id, connection] : std::exchange(connections_, {})) connection->bury(false);
        world_.bury_events_of(incarnation_);
        leave_behind(true);
        disk_.kill_process();
    } else {
        destroy();
    }
    went_down(Crash::Process, false);
}

void Process::destroy() {
    node_.reset();
    for (auto& peers : peers_) peers->abandon(true);
    peers_.clear();
    for (auto& served : served_) served->end();
    served_.clear();
    for (auto& [id, connection] : std::exchange(connections_, {})) connection->close_from_server();
    sessions_.clear();
    world_.drop_events_of(incarnation_);
    disk_.kill_process();
}

bool Process::listens(api::ListenerKind listener) const {
    const bool controller = listener == api::ListenerKind::Controller;
    if (!(controller ? config_.controller_role : config_.broker_role)) return false;
    if (state_ == State::Starting) return started_ && controller;
    return state_ == State::Up || state_ == State::Stopping;
}

uint32_t Process::shard_for(api::ListenerKind listener) {
    if (shard_count_ == 1 || listener == api::ListenerKind::Controller) return 0;
    return static_cast<uint32_t>(world_.rng().below(shard_count_));
}

std::shared_ptr<Connection> Process::connect(const Caller& caller) {
    if (!listens(caller.listener)) return nullptr;
    std::shared_ptr<Connection> connection;
    if (certificates == nullptr) {
        connection = std::make_shared<Connection>(world_, *this, next_connection_++, caller);
    } else {
        connection = std::make_shared<SocketConnection>(world_, *this, next_connection_++, caller);
    }
    connection->open();
    connections_.emplace(connection->id_, connection);
    return connection;
}

void Process::break_a_connection(Rng& rng) {
    if (connections_.empty()) return;
    auto it = connections_.begin();
    std::advance(it, static_cast<std::ptrdiff_t>(rng.below(connections_.size())));
    const auto connection = it->second;
    connection->close_from_server();
}

void Process::pause(Duration time) {
    if (state_ == State::Down) return;
    paused_until_ = world_.now() + time;
    world_.pause(incarnation_, paused_until_);
}

void Process::hold_fetches(Duration time) {
    for (auto& peers : peers_) peers->fetches_held_until = world_.now() + time;
}

void Process::set_wall_shift(int64_t ms) {
    wall_shift_ms_ = ms;
    if (ports_ != nullptr) ports_->wall_shift_ms = wall_shift_ms_;
}

}  // namespace millrace::sim
