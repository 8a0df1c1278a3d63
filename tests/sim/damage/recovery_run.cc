// tests/sim/damage/recovery_run.cc: the fault domain with the quorum is lost, and an operator
// recovers.
//
// Brokers 1 and 3 survive. Each partition has four replicas and min.insync.replicas=3.
#include <fmt/core.h>

#include <algorithm>
#include <deque>

#include "millrace/broker/partition.h"
#include "millrace/format/quorum_recovery.h"
#include "millrace/quorum/history_codec.h"
#include "millrace/wire/gen/alter_partition_reassignments_request.h"
#include "millrace/wire/gen/alter_partition_reassignments_response.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "sim/damage/stream.h"
#include "sim/run.h"

namespace millrace::sim {
namespace recovery {
namespace {

constexpr Duration kWaitMax = seconds(90);
/// Lost voters that know no new voter run until a survivor tells them.
constexpr Duration kNoticeTimeMax = seconds(5);
/// From the loss of all controllers to the end of a recovery with a new one, at least.
constexpr Duration kOperatorTime = seconds(30);

struct Layout {
    int nodes;
    int controllers;
    std::vector<int> survivors;
    std::vector<int> lost;
    int spare = 0;  // a controller that is set up for the recovery
};

Layout layout_of(uint64_t seed) {
    if (seed % 3 == 0) return {4, 3, {1, 3}, {2, 4}};
    if (seed % 3 == 1) return {7, 3, {1, 3, 6}, {2, 4, 5, 7}};
    return {8, 4, {1, 3, 8}, {2, 4, 5, 6, 7}, 8};
}

ClusterOptions options_of(uint64_t seed, const Layout& layout, int shards) {
    Rng rng(seed);
    ClusterOptions options;
    options.nodes = layout.nodes;
    options.brokers = 4;
    options.controllers = layout.controllers;
    options.first_voters = layout.spare != 0 || rng.chance(1, 2) ? 3 : 0;
    for (int node = 1; node <= options.nodes; ++node)
        options.shards.push_back(shards_of_node(shards, seed, node));
    options.config = {{"min.insync.replicas", "3"},
                      {"log.flush.interval.messages", "1"},
                      {"log.index.size.max.bytes", "4096"},
                      {"broker.session.timeout.ms", "2000"},
                      {"broker.heartbeat.interval.ms", "400"},
                      {"replica.lag.time.max.ms", "3000"},
                      {"replica.fetch.backoff.ms", "200"},
                      {"transaction.partition.verification.enable", "false"}};
    if (rng.chance(1, 2))
        options.config["metadata.log.max.record.bytes.between.snapshots"] = "2000";
    return options;
}

class RecoveryRun {
  public:
    RecoveryRun(uint64_t seed, const PlantedFault* fault, int shards)
        : world(seed),
          rng_(world.rng().fork()),
          layout_(layout_of(seed)),
          meddler_(fault != nullptr ? fault->make() : nullptr),
          cluster_(world, options_of(seed, layout_, shards), seed),
          admin_(world, cluster_, "admin") {
        for (int number = 1; number <= layout_.nodes; ++number)
            node(number).meddler = meddler_.get();
        world.set_after_event([this] { watch(); });
    }

    RunReport run() {
        for (int number = 1; number <= layout_.nodes; ++number) {
            require(node(number).format());
            if (number != layout_.spare) node(number).start();
        }
        cluster_.begin_discovery();
        await_up({1, 2, 3, 4});
        create("plain");
        create("transactions");
        await_writes();
        lose_domain();
        if (meddler_ == nullptr && rng_.chance(1, 4)) install_lost_nodes();
        recover();
        if (rng_.chance(2, 3)) move_to({1, 3});
        return_lost_nodes();
        move_to({4, 3, 2, 1});
        compare_replicas();
        RunReport report;
        report.hash = world.hash();
        report.coverage = coverage_;
        report.events = world.events();
        report.virtual_ms = world.now().nanos / 1'000'000;
        for (const damage::Stream& stream : streams_)
            report.acked_records += static_cast<uint64_t>(stream.acked());
        return report;
    }

    World world;

  private:
    Process& node(int number) { return cluster_.node(number); }
    void linger(int64_t ms_max) { world.run_for(milliseconds(rng_.between(0, ms_max))); }
    void require(const Status& status) { world.check(status.ok(), "Q4", status.to_string()); }
    void crash(int number) {
        if (node(number).state() != Process::State::Down)
            node(number).kill(rng_.chance(1, 2) ? Crash::Machine : Crash::Process);
    }
    const metadata::PartitionImage& state_of(const damage::Stream& stream) {
        return *node(1).image().topics.partition(stream.topic(), PartitionIndex(0));
    }

    void wait(const std::string& what, const std::function<bool()>& is_done) {
        for (const Instant end = world.now() + kWaitMax; !is_done();
             world.run_for(milliseconds(100))) {
            if (world.now() >= end) world.fail(kExitLiveness, "Q4", "waited in vain for " + what);
        }
    }
    void await_up(const std::vector<int>& numbers) {
        for (const int number : numbers)
            wait(fmt::format("node {}", number), [&] { return node(number).up(); });
    }
    void await_writes() {
        for (damage::Stream& stream : streams_)
            wait("writes to " + stream.topic(),
                 [&, before = stream.acked()] { return stream.acked() > before + 5; });
    }

    void create(const std::string& topic) {
        wire::CreateTopicsRequest request;
        auto& wanted = request.topics.emplace_back();
        wanted.name = topic;
        wanted.num_partitions = 1;
        wanted.replication_factor = 4;
        wait("topic " + topic, [&] {
            admin_.call_now<wire::CreateTopicsResponse>(request, 7);
            return node(1).image().topics.find(topic) != nullptr;
        });
        streams_.emplace_back(world, cluster_, coverage_, topic,
                              damage::Stream::Options{false, topic != "plain", rng_.chance(1, 2)});
    }

    void move_to(const std::vector<int32_t>& replicas) {
        for (const damage::Stream& stream : streams_) {
            wire::AlterPartitionReassignmentsRequest request;
            request.topics.emplace_back().name = stream.topic();
            request.topics[0].partitions.emplace_back().replicas = replicas;
            wait("the move of " + stream.topic(), [&] {
                if (!state_of(stream).is_reassigning())
                    admin_.call_now<wire::AlterPartitionReassignmentsResponse>(request, 0);
                return state_of(stream).replicas.size() == replicas.size() &&
                       state_of(stream).isr.size() == replicas.size();
            });
        }
        await_writes();
    }

    void watch() {
        const auto number = static_cast<int>(world.running() >> 32U);
        if (number < 1 || node(number).state() == Process::State::Down) return;
        Process& one = node(number);
        if (one.fatal()) {
            // A broker also ends if it cannot register for a long time.
            world.check(!is_recovered_ || left_out_.contains(number), "Q4",
                        "a node ends: " + one.last_error());
            return one.kill(Crash::Process);
        }
        if (!one.started()) return;
        if (left_out_.contains(number)) {
            const bool leads = one.node().shard().quorum->status().role == raft::QuorumRole::Leader;
            return world.check(!leads || !have_returned_, "Q2",
                               "a lost node leads a second quorum");
        }
        if (one.up()) watch_epochs(number, one);
    }

    void watch_epochs(int number, Process& one) {
        const auto check_new = [this](int64_t value, int64_t& highest, const char* what) {
            if (!is_recovered_) highest = std::max(highest, value);
            world.check(!is_recovered_ || value > highest, "Q3", what);
        };
        const metadata::Image& image = one.image();
        check_new(image.producer_ids.next_producer_id, producer_id_,
                  "a producer id may be used twice");
        if (const auto* broker = image.cluster.broker(NodeId(number)))
            check_new(broker->epoch.value, broker_epoch_, "a broker epoch is used twice");
        for (damage::Stream& stream : streams_) {
            const metadata::TopicImage* topic = image.topics.find(stream.topic());
            broker::Partition* here =
                topic == nullptr ? nullptr : one.partition(topic->id, PartitionIndex(0));
            if (here == nullptr || !here->is_leader()) continue;
            check_new(here->leader_epoch().value, leader_epoch_, "a leader epoch is used twice");
            if (here->leader_epoch() > stream.leader_epoch())
                stream.on_leader(number, here->leader_epoch(), here->log().log_end_offset().value);
        }
    }

    /// The domain may first go on without some survivors, which then lack its last metadata.
    void lose_domain() {
        linger(1500);
        for (const int survivor : layout_.survivors) {
            if (rng_.chance(1, 2)) continue;
            const bool only_controllers = rng_.chance(1, 2);
            for (const int lost : layout_.lost) {
                if (only_controllers && node(lost).config().broker_role) continue;
                cluster_.links.cut(survivor, lost);
                cluster_.links.cut(lost, survivor);
            }
            linger(2000);
        }
        if (rng_.chance(1, 2)) {
            crash(2);
            node(2).start();
            linger(4000);
        }
        for (const int number : layout_.lost) {
            crash(number);
            left_out_.insert(number);
            linger(300);
        }
        cluster_.absent = {2, 4};
        cluster_.links.mend_all();
    }

    format::Survivor exported(int number) {
        const auto read = format::read_survivor(node(number).disk(), node(number).config());
        require(read.status());
        auto decoded = format::decode_survivor(format::encode_survivor(*read));
        require(decoded.status());
        return *std::move(decoded);
    }

    /// Empty voters elect a leader and write more than the survivors have. Those start twice.
    void install_lost_nodes() {
        std::map<int, raft::EpochEndOffset> ends;
        for (const int number : layout_.survivors) {
            crash(number);
            if (number != layout_.spare) ends[number] = exported(number).log.end;
        }
        for (const int number : layout_.lost) {
            const Process::Quorum as = node(number).quorum;
            node(number).lose_disk();
            node(number).quorum = as;
            require(node(number).format());
            node(number).start();
        }
        await_up(layout_.lost);
        linger(40'000);
        for (int round = 0; round < 2; ++round) {
            for (const auto& [number, end] : ends)
                node(number).start();
            linger(5000);
            for (const auto& [number, end] : ends) {
                crash(number);
                world.check(exported(number).log.end == end, "Q1",
                            fmt::format("node {} has taken a foreign history", number));
            }
        }
        for (const int number : layout_.lost)
            crash(number);
    }

    /// Repeats a command until no crash has interrupted it, and perhaps once more.
    void with_crashes(Process& one, const std::function<Status()>& command) {
        while (rng_.chance(2, 3)) {
            one.disk().halt_after(one.disk().steps() + rng_.below(45));
            const Status status = command();
            if (!one.disk().halted()) require(status);
            rng_.chance(1, 2) ? one.disk().crash(support::CrashStyle::Random, rng_)
                              : one.disk().kill_process();
            one.disk().clear_faults();
        }
        require(command());
        if (rng_.chance(1, 2)) one.disk().crash(support::CrashStyle::Random, rng_);
    }

    void recover() {
        lost_at_ = world.now();
        format::Survivors survivors;
        for (const int number : layout_.survivors) {
            if (node(number).up() && rng_.chance(1, 2)) {
                node(number).stop();
                linger(8000);
            }
            crash(number);
            survivors[NodeId(number)] = exported(number);
        }
        const auto plan = format::plan_quorum_recovery(survivors);
        require(plan.status());
        for (const int number : layout_.survivors) {
            Process& one = node(number);
            with_crashes(one, [&]() -> Status {
                return format::recover_node(one.disk(), one.config(), survivors, *plan,
                                            world.wall())
                    .status();
            });
        }
        is_recovered_ = true;
        for (int round = 0; round < 2; ++round) {
            for (const int number : layout_.survivors) {
                if (round > 0 && rng_.chance(2, 3)) continue;
                crash(number);
                node(number).start();
                linger(500);
            }
        }
        await_up(layout_.survivors);
        for (const damage::Stream& stream : streams_)
            wait("a leader", [&] { return state_of(stream).has_leader(); });
    }

    void return_lost_nodes() {
        if (layout_.spare != 0)
            world.run_for(std::max(Duration{}, lost_at_ + kOperatorTime - world.now()));
        // Then only the surviving brokers' calls can stop the lost voters.
        if (layout_.spare != 0 && rng_.chance(1, 2)) {
            for (const int number : layout_.lost) {
                cluster_.links.cut(number, layout_.spare);
                cluster_.links.cut(layout_.spare, number);
            }
        }
        have_returned_ = true;
        for (const int number : layout_.lost)
            node(number).start();
        world.run_for(kNoticeTimeMax + seconds(1));
        for (const int number : layout_.lost) {
            const bool has_ended = node(number).state() == Process::State::Down;
            world.check(has_ended || !node(number).config().controller_role, "Q5",
                        "a lost controller goes on running");
            crash(number);
        }
        cluster_.links.mend_all();
        for (const int number : layout_.lost) {
            Process& one = node(number);
            with_crashes(one, [&] {
                return format::rejoin_node(one.disk(), one.config(), world.wall()).status();
            });
            left_out_.erase(number);
            one.start();
        }
        await_up(layout_.lost);
        cluster_.absent.clear();
    }

    void compare_replicas() {
        for (damage::Stream& stream : streams_) {
            stream.finish();
            wait("the writer", [&] { return stream.obstacle().empty(); });
            stream.reread();
            wait("the consumer", [&] { return stream.obstacle().empty(); });
            for (const NodeId id : state_of(stream).isr)
                stream.check_replica(node(id.value), stream.kept_from(), stream.acked());
        }
    }

    Rng rng_;
    Layout layout_;
    std::unique_ptr<Meddler> meddler_;
    Coverage coverage_;
    Cluster cluster_;
    Client admin_;
    std::deque<damage::Stream> streams_;
    std::set<int> left_out_;
    bool is_recovered_ = false;
    bool have_returned_ = false;
    Instant lost_at_;
    // The highest before the recovery.
    int64_t producer_id_ = 0;
    int64_t broker_epoch_ = 0;
    int64_t leader_epoch_ = 0;
};

/// Gives the field another tag, so that no node reads it.
class HistoryHider final : public Meddler {
  public:
    bool on_request(int from, Process& /*to*/, std::string& frame,
                    std::string& /*answer*/) override {
        wire::Writer tag;
        tag.uvarint(quorum::kHistoryTag);
        const size_t at = frame.rfind(tag.finish_flat().text());
        if (from != kClientSite && at != std::string::npos) ++frame[at];
        return false;
    }
    void on_answer(int /*from*/, Process& /*to*/, std::string_view /*request*/,
                   std::string& /*answer*/) override {}
};

}  // namespace
}  // namespace recovery

PlantedFault second_quorum() {
    PlantedFault fault{
        "second-quorum", "lost voters do not learn of the recovery",
        []() -> std::unique_ptr<Meddler> { return std::make_unique<recovery::HistoryHider>(); }};
    fault.recovery = true;
    fault.invariant = "Q2";
    return fault;
}

RunReport run_recovery_seed(uint64_t seed, bool trace, const std::string& commit, int shards,
                            const PlantedFault* fault) {
    recovery::RecoveryRun run(seed, fault, shards);
    run.world.trace = trace;
    run.world.title = fmt::format("recovery seed={} commit={}", seed, commit);
    return run.run();
}

}  // namespace millrace::sim
