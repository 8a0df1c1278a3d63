// tests/sim/cluster_run.cc: the phases of a cluster's run: work under faults, heal, rest, verify.
#include <array>
#include <memory>
#include <vector>

#include "millrace/metadata/features.h"
#include "sim/admin.h"
#include "sim/cluster_nemesis.h"
#include "sim/crowd.h"
#include "sim/dedup_load.h"
#include "sim/deletions.h"
#include "sim/gone_check.h"
#include "sim/group_load.h"
#include "sim/mover.h"
#include "sim/moves.h"
#include "sim/run.h"
#include "sim/secure_load.h"
#include "sim/upgrade.h"

namespace millrace::sim {

namespace {

constexpr Duration kRestMax = seconds(60);
const char* const kAutoJoin = "controller.quorum.auto.join.enable";
constexpr uint64_t kSettingsSeed = 0x636c7573746572ULL;
constexpr uint64_t kDoorsSeed = 0x646f6f7273ULL;
/// Older feature levels than these lack what a load or a class of faults needs.
constexpr int16_t kVersionWithDirectories = 19;
constexpr int16_t kVersionWithTransactionsV2 = 24;
constexpr int16_t kVersionWithEligibleReplicas = 26;
/// The oldest that Kafka 4 knows; brokers register no directories below 17.
constexpr int16_t kVersionOldest = 7;

/// Drawn apart from the rest, so that older seeds keep their course where these are off.
struct ClusterExtras {
    bool upgrade = false;    // the cluster starts at older levels and is raised
    int16_t oldest = 0;      // if not 0: from this metadata.version, older than other runs have
    bool compacted = false;  // some topics of the producers are
    bool last_stand = false;  // whatever the seed draws: the planted fault needs it
    bool dedup = false;       // never drawn
    Moves::Options moves;

    static ClusterExtras draw(uint64_t seed, ClusterOptions& options, bool groups) {
        Rng rng(seed ^ 0x657874726173ULL);
        ClusterExtras extras;
        metadata::ConfigMap& config = options.config;
        if (rng.chance(2, 3)) {
            config.erase("log.cleaner.enable");
            config["log.cleaner.backoff.ms"] = std::to_string(rng.between(100, 900));
            extras.compacted = true;
        }
        if (rng.chance(1, 2)) {
            config["group.coordinator.append.linger.ms"] = std::to_string(rng.between(0, 60));
        }
        extras.upgrade = options.first_voters == 0 && options.nodes > 1 && rng.chance(1, 3);
        extras.moves.replication_factor = options.replication_factor;
        extras.moves.directories = rng.chance(1, 3);
        extras.moves.full_disks = rng.chance(1, 4);
        extras.moves.seed = rng.next();
        if (extras.upgrade && !groups && rng.chance(1, 4)) {
            extras.oldest =
                static_cast<int16_t>(rng.between(kVersionOldest, kVersionWithDirectories - 1));
        }
        // Where partitions also move without a plan, most plans find them changed.
        extras.moves.nodes = rng.chance(1, 2);
        constexpr std::array kSilenceTimeouts = {-1, kTooShortSilenceMs, 1000, 1000};
        config["leader.silence.timeout.ms"] = std::to_string(kSilenceTimeouts.at(rng.below(kSilenceTimeouts.size())));
        return extras;
    }
    std::string text() const {
        std::string text;
        if (compacted) text += ",compacted";
        if (dedup) text += ",dedup";
        if (upgrade) text += ",upgrade";
        if (oldest > 0) text += "-from-" + std::to_string(oldest);
        if (moves.directories) text += ",dirmoves";
        if (moves.full_disks) text += ",fullmoves";
        return text;
    }
};

/// An old cluster has no eligible replicas: it loses nothing.
ClusterFaults bearable(ClusterFaults faults, const ClusterExtras& extras) {
    faults.last_stand |= extras.last_stand;
    if (extras.oldest > 0) {
        faults.crash = faults.empty_disk = faults.last_stand = faults.rot = false;
    }
    return faults;
}

/// In some clusters that are large enough three nodes are controllers, of which some are nothing
/// else, and the others only brokers. The salt leaves the seeds of seeds.txt as they were.
void draw_roles(uint64_t seed, ClusterOptions& options) {
    constexpr uint64_t kSalt = 0x726f6c6573ULL;
    constexpr int kControllers = 3;
    options.brokers = options.controllers = options.nodes;
    Rng rng(seed ^ kSalt);
    if (options.nodes <= kControllers || !rng.chance(1, 3)) return;
    const int spare = std::min(kControllers, options.nodes - options.replication_factor);
    options.controllers = kControllers;
    options.brokers -= static_cast<int>(rng.between(0, spare));
    options.first_voters = std::min(options.first_voters, kControllers);
}

metadata::ConfigMap common_config(Rng& rng, const GroupOptions& groups) {
    metadata::ConfigMap config = {
        {"auto.create.topics.enable", "false"},
        {"log.cleaner.enable", "false"},
        {"log.retention.check.interval.ms", "700"},
        {"log.initial.task.delay.ms", "300"},
        {"log.scrub.interval.ms", "3000"},
        {"log.flush.offset.checkpoint.interval.ms", "900"},
        {"log.flush.start.offset.checkpoint.interval.ms", "1100"},
        {"replica.high.watermark.checkpoint.interval.ms", "500"},
        {"log.segment.delete.delay.ms", "1000"},
        {"controller.quorum.append.linger.ms", "5"},
        {"max.incremental.fetch.session.cache.slots", std::to_string(4 * (1 + rng.below(12)))},
    };
    const auto set = [&](const char* key, int64_t low, int64_t high) {
        config[key] = std::to_string(rng.between(low, high));
    };
    set("broker.session.timeout.ms", 1000, 4000);
    set("broker.heartbeat.interval.ms", 150, 450);
    set("controller.quorum.election.timeout.ms", 200, 1000);
    set("controller.quorum.election.backoff.max.ms", 50, 600);
    set("controller.quorum.fetch.timeout.ms", 500, 2000);
    set("controller.quorum.request.timeout.ms", 400, 1500);
    set("replica.fetch.wait.max.ms", 50, 400);
    set("replica.lag.time.max.ms", 500, 3000);
    set("replica.fetch.backoff.ms", 20, 500);
    set("replica.socket.timeout.ms", 1000, 6000);
    set("leader.imbalance.check.interval.seconds", 1, 6);
    groups.configure(config);
    if (rng.chance(1, 2)) config.erase("log.flush.interval.messages");
    if (rng.chance(1, 2)) set("internal.metadata.log.segment.bytes", 8000, 40'000);
    if (rng.chance(1, 2)) set("metadata.log.max.record.bytes.between.snapshots", 500, 8000);
    if (rng.chance(1, 3)) set("metadata.log.max.snapshot.interval.ms", 1000, 10'000);
    if (rng.chance(1, 3)) set("metadata.max.retention.bytes", 0, 0);
    if (rng.chance(1, 4)) set("log.flush.scheduler.interval.ms", 200, 2000);
    if (rng.chance(1, 4)) set("replica.fetch.max.bytes", 200, 5000);
    return config;
}

class ClusterRun {
  public:
    ClusterRun(uint64_t seed, int nodes, const GroupOptions& groups, const ClusterOptions& options,
               const ClusterExtras& extras)
        : world_(seed ^ kSettingsSeed),
          groups_(groups),
          faults_(bearable(ClusterFaults::draw(world_.rng(), nodes), extras)),
          cluster_(world_, options, seed),
          model_(world_),
          watch_(world_, cluster_),
          nemesis_(world_, cluster_, watch_, model_, faults_),
          admin_(world_, cluster_, model_),
          deletions_(world_, cluster_),
          gone_check_(world_, cluster_),
          load_(world_, cluster_, with_walls(groups, faults_)),
          crowd_(world_, cluster_, model_),
          voters_(world_, cluster_),
          moves_(world_, cluster_, model_, nemesis_, targets_, extras.moves),
          extras_(extras),
          dynamic_(options.first_voters > 0) {
        if (options.brokers > options.replication_factor)
            mover_ = std::make_unique<Mover>(world_, cluster_, watch_, targets_, options, seed);
        if (mover_) nemesis_.on_fault = std::bind_front(&Mover::on_fault, mover_.get());
        nemesis_.voters = dynamic_ ? &voters_ : nullptr;
        watch_.min_isr = static_cast<uint32_t>(options.min_isr);
        watch_.all_vote = options.config.contains(kAutoJoin);
        model_.many_nodes = true;
        model_.committed_end = [this](const Uuid& topic, int32_t partition) {
            return watch_.committed_end(topic, partition);
        };
        admin_.keep_all = world_.rng().chance(1, 2);
        admin_.deletions = &deletions_;
        admin_.exists = [this](const Uuid& id) { return watch_.newest_image()->topics.find(id) != nullptr; };
        admin_.replication_factor = options.replication_factor;
        admin_.min_isr = options.min_isr;
        admin_.some_compacted = extras.compacted;
        if (extras.upgrade) prepare_upgrade();
        if (options.tls) {
            ground_ = std::make_unique<SecureGround>(world_, cluster_, *options.tls);
            secure_ = std::make_unique<SecureLoad>(world_, cluster_, watch_, *ground_, options.replication_factor);
        }
        world_.set_after_event([this] {
            watch_.after_event();
            gone_check_.after_event();
            nemesis_.after_event();
        });
    }

    void plant(const PlantedFault& fault) {
        if (fault.make != nullptr) meddler_ = fault.make();
        for (Process* process : cluster_.all_servers()) {
            process->meddler = meddler_.get();
            process->shard_lie = fault.shard_lie;
            process->disk().lie_about_syncs(fault.sync_lie);
            if (fault.write_lie) process->disk().lie_about_writes();
        }
        if (ground_) ground_->sockets.lie = fault.socket_lie;
    }

    void entitle(uint64_t seed, int nodes, bool trace, const std::string& commit,
                 const std::vector<int>& shards) {
        world_.trace = trace;
        world_.title = "nodes=" + std::to_string(nodes) + " seed=" + std::to_string(seed) +
                       " commit=" + commit + " " + faults_.text() +
                       (groups_.on ? ",groups" : "") + (dynamic_ ? ",voters" : "") + extras_.text() +
                       (ground_ ? ground_->certificates.text() : "") +
                       " shards=";
        for (const int count : shards) world_.title += std::to_string(count);
        if (cluster_.controllers() == nodes) return;
        world_.title += ",brokers=1-" + std::to_string(cluster_.brokers()) + ",controllers=" +
                        std::to_string(nodes - cluster_.controllers() + 1) + "-" +
                        std::to_string(nodes);
    }

    RunReport run(const ClusterOptions& options) {
        nemesis_.start_all();
        cluster_.begin_discovery();
        const size_t topics = 1 + world_.rng().below(3);
        for (size_t i = 0; i < topics; ++i) admin_.create_topic(world_.rng().chance(1, 4));
        if (mover_) mover_->create_topic();
        if (extras_.dedup) dedup_ = std::make_unique<DedupLoad>(world_, cluster_, options);
        expect_stale_answers(true);
        make_actors();
        load_.begin();
        if (secure_) secure_->begin();
        cluster_.wrong_percent = world_.rng().below(4);
        nemesis_.begin();
        if (dynamic_) voters_.begin();
        if (upgrade_) upgrade_->begin();
        const Instant end = world_.now() + faults_.length;
        while (world_.now() < end) {
            world_.run_for(world_.random_delay(milliseconds(900)));
            if (faults_.resets && world_.rng().chance(1, 3)) crowd_.reset_somebody();
            if (groups_.on && faults_.resets) load_.reset_somebody(world_.rng());
            if (world_.rng().chance(1, 2)) admin_.act();
            moves_.act();
            if (mover_) mover_->act(model_.live_topics());
        }
        voters_.end();
        if (upgrade_) upgrade_->end();
        nemesis_.heal();
        if (secure_) secure_->end();
        if (upgrade_) upgrade_->finish();
        crowd_.drain(load_);
        if (dedup_) dedup_->drain();
        if (mover_) mover_->finish();
        rest();
        if (secure_) secure_->finish();
        verify("after healing");
        nemesis_.restart_all();
        model_.on_down(false, false);  // log starts are written down from time to time only
        rest();
        verify("after a restart of all");
        return report();
    }

  private:
    static GroupOptions with_walls(GroupOptions groups, const ClusterFaults& faults) {
        groups.wall_jumps = groups.walls_differ = faults.wall_jumps;
        return groups;
    }

    void expect_stale_answers(bool may) {
        model_.stale_answers = may;
        load_.expect_stale_answers(may);
    }

    void make_actors() {
        Rng& rng = world_.rng();
        const size_t producers = 1 + rng.below(4);
        const size_t consumers = 1 + rng.below(3);
        for (size_t i = 0; i < producers; ++i) {
            ActorOptions actor;
            actor.idempotent = rng.chance(4, 5);
            actor.window = 1 + rng.below(5);
            actor.think_max = milliseconds(rng.between(5, 150));
            Producer& producer = crowd_.add_producer(actor);
            producer.client().timeout = milliseconds(rng.between(1500, 6000));
            producer.start();
        }
        for (size_t i = 0; i < consumers; ++i) {
            ActorOptions actor;
            actor.think_max = milliseconds(rng.between(10, 200));
            crowd_.add_consumer(actor).start();
        }
    }

    /// From levels at which everything in this run works. Once kraft.version is raised, a lost disk
    /// is a lost voter.
    void prepare_upgrade() {
        const bool lossy = faults_.crash || faults_.empty_disk || faults_.last_stand || faults_.rot;
        const int16_t lowest = lossy ? kVersionWithEligibleReplicas
                                     : groups_.on ? kVersionWithTransactionsV2
                                                  : kVersionWithDirectories;
        auto from = static_cast<int16_t>(
            world_.rng().between(lowest, metadata::kMetadataVersionLatest - 1));
        if (extras_.oldest > 0) from = extras_.oldest;
        upgrade_ = std::make_unique<Upgrade>(world_, cluster_, from);
        nemesis_.voters = &voters_;
        upgrade_->on_dynamic = [this] { voters_.begin(); };
    }

    /// Every partition gets a leader and all its replicas in sync, in bounded time.
    void rest() {
        world_.run_until([this] { return watch_.unrest().empty(); }, kRestMax);
        const std::string unrest = watch_.unrest();
        if (!unrest.empty()) world_.fail(kExitLiveness, "rest", "after a minute of health " + unrest);
        if (mover_) mover_->wait_until_clear();
        // An operator's last request may have arrived meanwhile, and node 1 may hear of its end last.
        std::string broken;
        const auto in_place = [this, &broken] {
            broken = targets_.broken(cluster_.node(1).node().shard().image(), admin_.replication_factor);
            return broken.empty();
        };
        world_.run_until(in_place, kRestMax);
        if (!broken.empty()) world_.fail(kExitSafety, "moves", broken);
        world_.run_for(seconds(1));  // clients hear of it
        watch_.compare_logs();
        expect_stale_answers(false);
    }

    void verify(const std::string& when) {
        Verifier(world_, cluster_, model_, when).verify();
        load_.verify(when);
        if (dedup_) dedup_->verify(when);
    }

    RunReport report() {
        RunReport report;
        report.hash = world_.hash();
        report.events = world_.events();
        report.acked_records = model_.acked_records;
        report.read_records = model_.read_records;
        report.commits = load_.commits();
        report.processes = static_cast<uint64_t>(model_.incarnation);
        report.virtual_ms = world_.now().nanos / 1'000'000;
        report.elections = watch_.elections();
        report.quorum_elections = watch_.quorum_elections();
        report.voter_changes = watch_.voter_changes();
        if (mover_) report.coverage = mover_->coverage();
        if (dedup_) report.coverage.add(dedup_->coverage());
        return report;
    }

    World world_;
    GroupOptions groups_;
    ClusterFaults faults_;
    std::unique_ptr<Meddler> meddler_;
    std::unique_ptr<SecureGround> ground_;  // outlives the nodes
    Cluster cluster_;
    Model model_;
    ClusterWatch watch_;
    ClusterNemesis nemesis_;
    Admin admin_;
    Deletions deletions_;
    GoneCheck gone_check_;
    GroupLoad load_;
    Crowd crowd_;
    Voters voters_;
    MoveTargets targets_;
    std::unique_ptr<Mover> mover_;  // where there is somewhere to move to
    Moves moves_;
    ClusterExtras extras_;
    std::unique_ptr<Upgrade> upgrade_;
    std::unique_ptr<SecureLoad> secure_;
    std::unique_ptr<DedupLoad> dedup_;
    bool dynamic_;
};

}  // namespace

RunReport run_cluster_seed(uint64_t seed, int nodes, bool trace, const std::string& commit,
                           Groups wanted, int shards, const PlantedFault* fault, bool secure, bool dedup) {
    Rng rng(seed + 0x73657474696e6773ULL);
    GroupOptions groups = GroupOptions::draw(seed);
    if (wanted != Groups::Drawn) groups.on = wanted == Groups::On;
    ClusterOptions options;
    options.nodes = nodes;
    for (int node = 1; node <= nodes; ++node)
        options.shards.push_back(shards_of_node(shards, seed, node));
    options.replication_factor = std::min(nodes, 3);
    options.min_isr = std::max(1, options.replication_factor - 1);
    groups.replication_factor = options.replication_factor;
    groups.min_isr = options.min_isr;
    options.config = common_config(rng, groups);
    options.config["min.insync.replicas"] = std::to_string(options.min_isr);
    if (nodes > 1 && rng.chance(1, 2)) {
        options.first_voters = rng.chance(1, 2) ? nodes : static_cast<int>(rng.between(1, nodes));
        if (rng.chance(1, 3)) options.config[kAutoJoin] = "true";
    }
    if (fault != nullptr) {
        for (const auto& [key, value] : fault->config) options.config[key] = value;
    }
    draw_roles(seed, options);
    ClusterExtras extras = ClusterExtras::draw(seed, options, groups.on);
    extras.last_stand = fault != nullptr && fault->last_stand;
    extras.dedup = dedup || (fault != nullptr && fault->dedup);
    if (secure || (fault != nullptr && fault->secure)) {
        Rng doors(seed ^ kDoorsSeed);
        options.tls = Certificates::Options{doors.chance(4, 5) || fault != nullptr, doors.chance(2, 3)};
        extras.oldest = 0;  // passwords are younger than that
    }
    ClusterRun run(seed, nodes, groups, options, extras);
    if (fault != nullptr) run.plant(*fault);
    run.entitle(seed, nodes, trace, commit, options.shards);
    return run.run(options);
}

}  // namespace millrace::sim
