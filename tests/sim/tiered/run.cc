// tests/sim/tiered/run.cc: the phases of a run with tiered topics, and what its seed draws.
#include "sim/run.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <memory>

#include "millrace/broker/partition.h"
#include "sim/gone_check.h"
#include "sim/tiered/operator.h"
#include "sim/tiered/reader.h"
#include "sim/tiered/restore.h"
#include "sim/tiered/writer.h"
#include "sim/tiered/zoo.h"

namespace millrace::sim::tiered {

namespace {

constexpr uint64_t kTieredSalt = 0x746965726564ULL;
constexpr Duration kWaitMax = seconds(90);
constexpr Duration kLookEvery = milliseconds(100);
constexpr int64_t kReadBufferBytes = int64_t{1} << 20;  // the least that a node takes
/// Answers on their way hold bytes that the buffer has dropped.
constexpr int64_t kAnswersBytes = int64_t{512} << 10;
constexpr int64_t kWallShiftMaxMs = 1'500'000;  // of the nemesis
constexpr int64_t kHourMs = 3'600'000;
constexpr int64_t kSettleIntervals = 120;  // the "hour" of the rules is so many task intervals

/// A stage and its clients.
struct Scene {
    Scene(World& world, History& history, Store& store, Coverage& coverage,
          const ClusterOptions& options, const ClusterFaults& faults, uint64_t seed)
        : stage(world, history, store, coverage, options, faults, seed),
          admin(stage),
          verifier(stage, "verifier") {}

    Stage stage;
    Operator admin;
    Reader verifier;
    std::vector<std::unique_ptr<Writer>> writers;
    std::vector<std::unique_ptr<Reader>> readers;
};

class Run {
  public:
    Run(uint64_t seed, int shards, const PlantedFault* fault)
        : seed_(seed),
          planted_(fault != nullptr ? fault->name : ""),
          world_(seed ^ kTieredSalt),
          rng_(world_.rng().fork()),
          large_(rng_.chance(1, 16) || planted_ == "chunks-kept"),
          restores_(rng_.chance(1, 5) || planted_ == "listing-short"),
          task_interval_ms_(rng_.between(200, 800)),
          store_(world_, coverage_, rng_.chance(1, 5) && planted_.empty()),
          meddler_(fault != nullptr && fault->make != nullptr ? fault->make() : nullptr) {
        draw_cluster(shards);
        draw_faults();
        draw_topics();
        plant(planted_, store_);
        add_scene(faults_);
        world_.set_after_event([this] { after_event(); });
    }

    RunReport run(bool trace, const std::string& commit) {
        world_.trace = trace;
        world_.title = fmt::format(
            "--tiered seed={} commit={} nodes={} {} episodes={}{}{}{}", seed_, commit,
            options_.nodes, faults_.text(), scene().admin.draw_episodes(), large_ ? ",large" : "",
            store_.cipher() ? ",encrypted" : "", restores_ ? ",restore" : "");
        world_.say(world_.title);
        begin();
        work_under_faults();
        if (restores_) {
            restore();
        } else {
            heal();
        }
        verify();
        RunReport report;
        report.hash = world_.hash();
        report.events = world_.events();
        report.virtual_ms = world_.now().nanos / 1'000'000;
        for (auto& [id, story] : history_.stories) {
            report.acked_records += static_cast<uint64_t>(story.newest().end());
        }
        report.coverage = coverage_;
        return report;
    }

  private:
    Scene& scene() { return *scenes_.back(); }
    Stage& stage() { return scene().stage; }

    void draw_cluster(int shards) {
        options_.nodes = options_.brokers = rng_.chance(2, 3) ? 4 : 3;
        for (int node = 1; node <= options_.nodes; ++node) {
            options_.shards.push_back(shards_of_node(shards, seed_, node));
        }
        metadata::ConfigMap& config = options_.config;
        config = {
            {"auto.create.topics.enable", "false"},
            {"log.cleaner.enable", "false"},
            {"log.retention.check.interval.ms", "700"},
            {"log.initial.task.delay.ms", "300"},
            {"log.scrub.interval.ms", "3000"},
            {"log.set.aside.retention.ms", "20000"},  // for a deletion that a node has missed
            {"log.segment.delete.delay.ms", "200"},
            {"controller.quorum.append.linger.ms", "5"},
            {"min.insync.replicas", "2"},
            {"unclean.leader.election.interval.ms", "1000"},
            {"transaction.partition.verification.enable", "false"},
            {"remote.log.storage.system.enable", "true"},
            {"remote.log.storage.url", "file:///bucket"},
            {"remote.log.manager.task.interval.ms", std::to_string(task_interval_ms_)},
            {"remote.log.read.buffer.bytes", std::to_string(kReadBufferBytes)},
            {"rlmm.config.remote.log.metadata.topic.replication.factor", "3"},
            {"rlmm.config.remote.log.metadata.topic.min.isr", "2"},
        };
        const auto set = [&](const char* key, int64_t low, int64_t high) {
            config[key] = std::to_string(rng_.between(low, high));
        };
        set("rlmm.config.remote.log.metadata.topic.num.partitions", 1, 2);
        set("broker.session.timeout.ms", 1500, 3000);
        set("broker.heartbeat.interval.ms", 400, 600);
        set("controller.quorum.election.timeout.ms", 300, 1000);
        set("controller.quorum.fetch.timeout.ms", 1200, 2000);
        set("replica.lag.time.max.ms", 800, 2000);
        set("replica.fetch.backoff.ms", 100, 500);
        // Above the longest pause between two connections plus the wait of a fetch.
        set("replica.socket.timeout.ms", 2000, 4000);
        set("log.flush.start.offset.checkpoint.interval.ms", 1000, 20'000);
        set("log.flush.offset.checkpoint.interval.ms", 1000, 20'000);
        set("replica.high.watermark.checkpoint.interval.ms", 1000, 5000);
        if (draws_late_failover(rng_, seed_)) set("leader.silence.timeout.ms", -1, -1);
        if (rng_.chance(1, 3)) set("leader.imbalance.check.interval.seconds", 2, 6);
        if (rng_.chance(1, 4)) set("remote.log.manager.copier.thread.pool.size", 1, 3);
        if (rng_.chance(1, 8) && !large_) {
            set("remote.log.manager.copy.max.bytes.per.second", 3000, 20'000);
            set("remote.log.manager.fetch.max.bytes.per.second", 10'000, 50'000);
        }
        if (rng_.chance(1, 2)) {
            config["follower.fetch.last.tiered.offset.enable"] =
                rng_.chance(2, 3) ? "true" : "false";
        }
    }

    void draw_faults() {
        faults_ = ClusterFaults::draw(rng_, options_.nodes);
        faults_.length = milliseconds(rng_.between(4000, 12'000));
        // The start of a node with an empty disk may come after the loss of all.
        if (restores_) faults_.empty_disk = false;
    }

    void draw_topics() {
        const bool unclean = rng_.chance(1, 3) || planted_ == "empty-leader-deletes";
        for (int64_t left = rng_.between(1, 2); left > 0; --left) {
            Topic& topic = history_.topics.emplace_back();
            topic.unclean = unclean && left == 1;
            if (topic.unclean) faults_.length = faults_.length + seconds(3);
            // The nemesis flips bits only in topics whose names begin with t.
            topic.name = fmt::format("{}{}", topic.unclean ? 'u' : 't', left);
            topic.partitions = rng_.chance(1, 4) ? 2 : 1;
            topic.segment_bytes = large_ ? rng_.between(90'000, 200'000) : rng_.between(500, 2000);
            if (rng_.chance(1, 2) && !large_) topic.segment_ms = rng_.between(1000, 3000);
            topic.index_interval_bytes = rng_.between(0, topic.segment_bytes / 2);
            if (rng_.chance(1, 4) && !large_) topic.retention_ms = rng_.between(3000, 20'000);
            if (rng_.chance(1, 4) && !large_) topic.retention_bytes = rng_.between(6000, 15'000);
            if (rng_.chance(1, 2)) topic.local_retention_ms = rng_.between(300, 3000);
            if (topic.local_retention_ms < 0 || rng_.chance(1, 2)) {
                topic.local_retention_bytes = rng_.chance(1, 2) ? 1 : rng_.between(1, 3000);
            }
            if (topic.local_retention_ms > 0 && rng_.chance(1, 4)) {
                topic.copy_lag_ms = rng_.between(1, topic.local_retention_ms);
            }
            // By default the disk keeps as much as the whole log.
            if (seed_ % 4 == 0 && topic.retention_bytes >= 0) {
                topic.local_retention_ms = topic.local_retention_bytes = -2;
                topic.copy_lag_ms = 0;
            }
        }
    }

    void add_scene(const ClusterFaults& faults) {
        scenes_.push_back(std::make_unique<Scene>(world_, history_, store_, coverage_, options_,
                                                  faults, seed_ + scenes_.size()));
        stage().watch.wall_ahead_ms = faults_.wall_jumps ? kWallShiftMaxMs : 0;
        for (const Topic& topic : history_.topics) {
            if (topic.unclean) stage().nodes.excused_topics.insert(topic.name);
        }
        for (Process* process : stage().cluster.all_servers()) {
            process->meddler = meddler_.get();
            store_.serve(*process);
        }
    }

    void after_event() {
        stage().nodes.after_event();
        stage().watch.after_event();
        store_.after_event();
        stage().nemesis.after_event();
        constexpr uint64_t kEventsBetweenLooks = 64;
        if (world_.events() % kEventsBetweenLooks != 0) return;
        for (int node = 1; node <= options_.nodes; ++node) {
            const auto held = static_cast<int64_t>(store_.held_bytes(node));
            if (held > kReadBufferBytes / 2 && coverage_.of(Covered::BufferFull) == 0) {
                coverage_.add(Covered::BufferFull);
            }
            if (held <= kReadBufferBytes + kAnswersBytes) continue;
            world_.fail(kExitSafety, "T7", fmt::format("node {} holds {} bytes", node, held));
        }
    }

    /// `why_not` is empty at the end.
    void wait(const char* invariant, const std::function<std::string()>& why_not) {
        const Instant deadline = world_.now() + kWaitMax;
        for (std::string why = why_not(); !why.empty(); why = why_not()) {
            if (world_.now() > deadline) world_.fail(kExitLiveness, invariant, why);
            world_.run_for(kLookEvery);
        }
    }

    void begin() {
        stage().nemesis.start_all();
        scene().admin.reconcile();
        for (const Story* story : stage().watch.live_stories()) {
            for (const Writer::Kind kind :
                 {Writer::Kind::Steady, Writer::Kind::Sleepy, Writer::Kind::Transactional,
                  Writer::Kind::Transactional}) {
                if (kind != Writer::Kind::Steady && rng_.chance(1, 2)) continue;
                scene().writers.push_back(
                    std::make_unique<Writer>(stage(), *story->topic, story->name.index.value, kind,
                                             ++last_producer_id_, large_ ? 20'000 : 100));
            }
        }
        for (const char* name : {"reader-1", "reader-2"}) {
            scene().readers.emplace_back(std::make_unique<Reader>(stage(), name))->start();
        }
    }

    void work_under_faults() {
        if (rng_.chance(3, 4)) store_.begin_faults();
        stage().nemesis.begin();
        const Instant end = world_.now() + faults_.length;
        while (world_.now() < end) {
            world_.run_for(world_.random_delay(milliseconds(1500)));
            scene().admin.act();
            if (planted_ == "deleted-early") scene().admin.delete_a_segment();
            if (planted_ == "swept-late") scene().admin.sweep_late();
            if (planted_ == "empty-leader-deletes") scene().admin.delete_as_empty_leader();
        }
        scene().admin.halt();
    }

    void halt_readers() {
        for (const auto& reader : scene().readers) {
            reader->halt();
        }
    }

    void drain_writers() {
        for (const auto& writer : scene().writers) {
            writer->finish();
        }
        wait("T8", [this] {
            const bool drained = std::ranges::all_of(
                scene().writers, [](const auto& writer) { return writer->finished(); });
            return drained ? "" : "a writer gets no acknowledgement";
        });
    }

    bool awaits_store(const Story& story) {
        const broker::Partition* elected =
            stage().watch.replica(stage().watch.image_of(story)->leader.value, story);
        return elected != nullptr && elected->awaits_store();
    }

    /// A replica that is out of sync may need the store.
    bool all_take_writes() {
        const auto takes_writes = [this](const Story* story) {
            const metadata::PartitionImage& image = *stage().watch.image_of(*story);
            return image.has_leader() && image.isr.size() >= 2 && !awaits_store(*story);
        };
        return std::ranges::all_of(stage().watch.live_stories(), takes_writes);
    }

    void heal() {
        const bool store_stays_away = rng_.chance(1, 4);
        if (store_stays_away) {
            store_.go_away();
        } else {
            store_.heal();
        }
        // The nemesis waits for nine seconds. Load in all of them would cost as much as the faults.
        world_.after(seconds(1), [this] {
            halt_readers();
            for (const auto& writer : scene().writers) {
                writer->finish();
            }
        });
        stage().nemesis.heal();
        scene().admin.reconcile();
        if (store_stays_away && all_take_writes()) {
            drain_writers();
            scene().verifier.read_all(true, "while the store is away");
        }
        if (store_stays_away && rng_.chance(1, 10)) world_.run_for(seconds(60));
        store_.heal();
        wait("T11", [this] { return stage().watch.unrepaired(); });
        store_.recover_lost();
    }

    void restore() {
        halt_readers();
        for (const auto& writer : scene().writers) {
            writer->rests_until = world_.now() + seconds(7);  // of the nine that the nemesis waits
        }
        stage().nemesis.heal();
        world_.say("all disks are lost");
        for (const auto& writer : scene().writers) {
            writer->halt();
        }
        for (Process* process : stage().cluster.all_servers()) {
            process->kill(Crash::Machine);
        }
        store_.after_event();
        store_.heal();
        store_.recover_lost();
        const auto& objects = store_.bucket.objects;
        const auto is_restorable = [](const auto& object) {
            return object.first.ends_with(".checkpoint") || object.first.ends_with(".rsm-manifest");
        };
        if (std::ranges::any_of(objects, is_restorable)) {
            coverage_.add(Covered::Restored);
            store_.bucket.faults.short_page = 500;
            restore_history(stage());
            add_scene({});
            format_from_bucket(stage());
        } else {
            history_.stories.clear();
            add_scene({});
        }
        stage().watch.catalog_lags = true;
        begin();
        world_.run_for(seconds(2));
        halt_readers();
        drain_writers();
        wait("T8", [this] { return stage().nodes.unrest(); });
        stage().watch.catalog_lags = false;
    }

    void rest() {
        wait("T8", [this] { return stage().nodes.unrest(); });
        wait("T8", [this] { return stage().watch.upload_lag(); });
        stage().watch.check_replicas();
    }

    void verify() {
        for (Process* process : stage().cluster.all_servers()) {
            process->set_wall_shift(0);
        }
        drain_writers();
        rest();
        scene().verifier.read_all(false, "after healing");
        if (rng_.chance(1, 3)) {
            stage().nemesis.restart_all();
            rest();
        }
        const int64_t settle_ms = kSettleIntervals * task_interval_ms_;
        // A node whose clock jumps cannot wait for late writes.
        const Duration patience = milliseconds(faults_.wall_jumps ? -kHourMs : settle_ms);
        world_.say("an hour passes");
        world_.jump_wall(kHourMs);
        wait("T9", [&] {
            world_.jump_wall(settle_ms / 4);
            stage().watch.roll_past_unfinished_uploads();
            return stage().watch.leftover(patience);
        });
        rest();
        stage().nodes.compare_logs();
        scene().verifier.read_all(false, "at the end");
    }

    uint64_t seed_;
    std::string planted_;
    World world_;
    Rng rng_;
    bool large_;  // enough bytes to fill the read buffer
    bool restores_;
    int64_t task_interval_ms_;
    Coverage coverage_;
    History history_;
    Store store_;
    std::unique_ptr<Meddler> meddler_;
    ClusterOptions options_;
    ClusterFaults faults_;
    std::vector<std::unique_ptr<Scene>> scenes_;
    int64_t last_producer_id_ = 1'000'000;  // above those that the controller gives out
};

}  // namespace

}  // namespace millrace::sim::tiered

namespace millrace::sim {

RunReport run_tiered_seed(uint64_t seed, bool trace, const std::string& commit, int shards,
                          const PlantedFault* fault) {
    return tiered::Run(seed, shards, fault).run(trace, commit);
}

}  // namespace millrace::sim
