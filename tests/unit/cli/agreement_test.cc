// tests/unit/cli/agreement_test.cc: dry runs, verdicts and advice agree with the commands that
// they speak of.
#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <numeric>
#include <random>

#include "cli/advice.h"
#include "cli/cluster/broker_status.h"
#include "cli/cluster/doctor_rules.h"
#include "cli/cluster/topic_racks.h"
#include "cli/plans/plan_advice.h"
#include "cli/plans/plan_checks.h"
#include "cli/plans/plan_file.h"
#include "cli/plans/separation_change.h"

namespace millrace::cli {
namespace {

using placement::BrokerState;
using ReplicaRows = std::vector<std::vector<int32_t>>;

/// Brokers 1, 2, ... in these racks, and topic t with these replicas, all in sync.
ClusterState state_with(const std::vector<std::string>& racks, const ReplicaRows& rows) {
    ClusterState state;
    state.quorum.known = true;
    state.quorum.leader = 101;
    state.quorum.voters.push_back({101, ""});
    for (const std::string& rack : racks) {
        ClusterBroker& broker = state.brokers.emplace_back();
        broker.id = static_cast<int32_t>(state.brokers.size());
        broker.rack = rack;
        broker.dirs.push_back({"/d", false, false, 0});
        placement::Broker& planned = state.snapshot.brokers.emplace_back();
        planned.id = broker.id;
        planned.labels = placement::labels_of_rack(rack);
        placement::LogDir& dir = planned.log_dirs.emplace_back();
        dir.path = "/d";
        dir.capacity_bytes = int64_t{1} << 40;
    }
    state.snapshot.axes = placement::axes_of_labels(state.snapshot.brokers);
    placement::Topic& topic = state.snapshot.topics.emplace_back();
    topic.name = "t";
    for (const auto& replicas : rows) {
        placement::Partition& partition = topic.partitions.emplace_back();
        partition.partition = static_cast<int32_t>(topic.partitions.size()) - 1;
        partition.replicas = replicas;
        partition.isr = replicas;
        partition.leader = replicas.front();
        for (const int32_t id : replicas)
            ++state.brokers[static_cast<size_t>(id) - 1].replicas;
    }
    return state;
}

void set_state(ClusterState& state, size_t id, BrokerState to) {
    state.snapshot.brokers[id - 1].state = to;
    state.brokers[id - 1].fenced = to == BrokerState::Down;
    state.brokers[id - 1].answers = to != BrokerState::Down;
    state.brokers[id - 1].dirs[0].cordoned = to == BrokerState::Cordoned;
}

PlannedMove move_of(int32_t partition, std::vector<int32_t> from, std::vector<int32_t> to) {
    return {{"t", partition}, std::move(from), std::move(to), {}, 0, 0};
}

class RandomClusters {
  public:
    explicit RandomClusters(uint32_t seed) : random_(seed) {}

    size_t below(size_t limit) { return random_() % limit; }

    std::vector<int32_t> replicas(size_t brokers) {
        std::vector<int32_t> ids(brokers);
        std::iota(ids.begin(), ids.end(), 1);
        for (size_t i = 1; i < brokers; ++i)
            std::swap(ids[i], ids[below(i + 1)]);
        ids.resize(1 + below(std::min<size_t>(4, brokers)));
        return ids;
    }

    /// One or two axes, with brokers that are down or cordoned and replicas that are out of sync.
    ClusterState cluster() {
        std::vector<std::string> racks(2 + below(8));
        const size_t fault_domains = 1 + below(4);
        const size_t update_domains = below(4);
        for (std::string& rack : racks) {
            rack = "FD" + std::to_string(below(fault_domains));
            if (update_domains > 0) rack += "UD" + std::to_string(below(update_domains));
        }
        ReplicaRows rows(1 + below(12));
        for (auto& row : rows)
            row = replicas(racks.size());
        ClusterState state = state_with(racks, rows);
        for (size_t id = 1; id <= racks.size(); ++id) {
            if (below(6) == 0)
                set_state(state, id, below(2) == 0 ? BrokerState::Down : BrokerState::Cordoned);
        }
        for (placement::Partition& partition : state.snapshot.topics[0].partitions) {
            partition.size_bytes = static_cast<int64_t>(below(1'000'000));
            if (below(5) == 0) partition.isr->resize(1);
        }
        return state;
    }

    std::string file(const placement::Snapshot& cluster) {
        Json rows = Json::array();
        for (const placement::Partition& partition : cluster.topics[0].partitions) {
            const std::vector<int32_t> to = replicas(cluster.brokers.size());
            const bool usable = std::ranges::none_of(to, [&](int32_t id) {
                return cluster.brokers[static_cast<size_t>(id) - 1].state == BrokerState::Down;
            });
            if (!usable || below(3) == 0) continue;
            rows.push_back({{"topic", "t"}, {"partition", partition.partition}, {"replicas", to}});
        }
        return Json{{"version", 1}, {"partitions", rows}}.dump();
    }

  private:
    std::mt19937 random_;
};

/// The count of `rebalance-rackaware --check`, for the whole cluster or one partition.
int64_t checked(placement::Snapshot cluster, std::optional<size_t> only = std::nullopt) {
    auto& partitions = cluster.topics[0].partitions;
    if (only) partitions = {placement::Partition(partitions[*only])};
    const placement::Outcome outcome = placement::make_plan(cluster, {});
    EXPECT_FALSE(outcome.refusal) << outcome.refusal->message;
    return outcome.plan.summary.violations_before;
}

placement::Snapshot after_moves(placement::Snapshot cluster,
                                const std::vector<PlannedMove>& moves) {
    for (const PlannedMove& move : moves) {
        auto& partition =
            cluster.topics[0].partitions[static_cast<size_t>(move.partition.partition)];
        partition.replicas = move.to;
        partition.isr = move.to;
        partition.leader = move.to.front();
    }
    return cluster;
}

TEST(CliAgreement, ADryRunCountsAsTheCheckDoesBeforeAndAfter) {
    int losses = 0;
    for (uint32_t seed = 1; seed <= 1'500; ++seed) {
        SCOPED_TRACE(seed);
        RandomClusters random(seed);
        const ClusterState state = random.cluster();
        const placement::Snapshot& before = state.snapshot;
        const auto moves =
            moves_to_do(read_plan_file("f.json", random.file(before)), before, {false, true});
        placement::Snapshot after = after_moves(before, moves);
        SeparationTerms terms;
        placement::Broker& other = after.brokers[random.below(after.brokers.size())];
        if (other.state == BrokerState::Cordoned) {  // the rollback of a drain
            terms.uncordoned = other.id;
            other.state = BrokerState::Up;
        } else if (other.state == BrokerState::Up && random.below(3) == 0) {  // a drain
            terms.cordoned = other.id;
            other.state = BrokerState::Cordoned;
        }
        const SeparationChange change = separation_change(before, moves, terms);
        ASSERT_EQ(change.before, checked(before));
        ASSERT_EQ(change.after, checked(after));
        std::vector<TopicPartition> lost;
        for (size_t i = 0; i < before.topics[0].partitions.size(); ++i) {
            if (checked(before, i) < checked(after, i))
                lost.push_back({"t", static_cast<int32_t>(i)});
        }
        ASSERT_EQ(change.lost, lost);
        EXPECT_EQ(change.text().find("no longer") != std::string::npos, !lost.empty());
        losses += lost.empty() ? 0 : 1;
    }
    EXPECT_GT(losses, 300);
}

TEST(CliAgreement, EveryPlanCountsAsTheCheckDoesBeforeAndAfter) {
    int corrected = 0;
    for (uint32_t seed = 1; seed <= 500; ++seed) {
        SCOPED_TRACE(seed);
        RandomClusters random(seed);
        const placement::Snapshot before = random.cluster().snapshot;
        placement::Request request;
        if (seed % 4 == 0) request.away_from = {1};
        if (seed % 4 == 1) request.dead = {1};
        if (seed % 4 == 2) request.replication_factor = 2;
        auto [refusal, plan] = placement::make_plan(before, request);
        if (refusal) continue;
        const int64_t after = checked(after_moves(before, moves_of(plan)));
        corrected += plan.summary.violations_after == after ? 0 : 1;
        const bool is_met = plan.summary.violations_before == 0;
        const bool pending = judge_plan(before, request, plan).pending;
        ASSERT_EQ(plan.summary.violations_before, checked(before));
        ASSERT_EQ(plan.summary.violations_after, after);
        // A request to empty a broker is also met if only that broker could separate the replicas.
        const bool empties = !request.away_from.empty() || !request.dead.empty();
        ASSERT_TRUE(pending || (empties ? is_met : checked(before) == 0));
    }
    EXPECT_GT(corrected, 10);
}

TEST(CliAgreement, ADrainWarnsOfWhatALossThenCosts) {
    const auto cluster = state_with({"a", "a", "b", "c"}, {{1, 3, 4}}).snapshot;
    const auto text = [&](std::vector<int32_t> to, MinIsrByTopic min_isr) {
        return separation_change(cluster, {move_of(0, {1, 3, 4}, to)}, {4, -1, {}, min_isr}).text();
    };
    EXPECT_EQ(text({1, 3, 2}, {{"t", 2}}),
              "not rack-safe   0 → 0\nwarning: if a failed after this plan, 1 partition would be "
              "below min.insync.replicas: t-0\n");
    EXPECT_EQ(text({1, 3, 2}, {{"t", 1}}), "not rack-safe   0 → 0\n");
    EXPECT_EQ(text({2, 3, 4}, {{"t", 3}}), "not rack-safe   0 → 0\n");
    EXPECT_TRUE(text({1, 3, 2}, {}).ends_with("whose value is unknown: t-0\n"));
    EXPECT_TRUE(text({1, 2}, {}).ends_with("would be offline: t-0\n"));
}

TEST(CliAgreement, ReportsCountAsTheCheckDoes) {
    for (uint32_t seed = 1; seed <= 500; ++seed) {
        SCOPED_TRACE(seed);
        const ClusterState state = RandomClusters(seed).cluster();
        std::vector<ClusterNode> nodes;
        std::set<int32_t> cordoned;
        for (const ClusterBroker& broker : state.brokers) {
            nodes.push_back({broker.id, broker.rack, broker.fenced});
            if (broker.cordoned()) cordoned.insert(broker.id);
        }
        std::map<int32_t, std::vector<int32_t>> replicas;
        for (const placement::Partition& partition : state.snapshot.topics[0].partitions)
            replicas[partition.partition] = partition.replicas;
        ASSERT_EQ(spread_of(state).violations, checked(state.snapshot));
        ASSERT_EQ(racks_of_topic(nodes, replicas, cordoned).unsafe, checked(state.snapshot));
    }
}

TEST(CliAgreement, SeparationIsUnknownWhereTheCheckRefuses) {
    const auto moves = std::vector{move_of(0, {1, 2}, {2, 1})};
    const auto mixed = separation_change(state_with({"a", ""}, {{1, 2}}).snapshot, moves);
    EXPECT_TRUE(mixed.text().starts_with("not rack-safe   unknown → unknown (")) << mixed.text();
    EXPECT_TRUE(mixed.json()["violations_after"].is_null());
    EXPECT_EQ(separation_change(state_with({"", ""}, {{1, 2}}).snapshot, moves).text(), "");
}

TEST(CliAgreement, NamesThePartitionsThatCannotMove) {
    ClusterState state = state_with({"a", "b", "c"}, {{1}, {1}, {3}, {1}});
    set_state(state, 3, BrokerState::Cordoned);
    state.snapshot.topics[0].partitions[1].leader = -1;
    const auto error = [&](const PlannedMove& move, int32_t uncordoned = -1) {
        const auto failure = blocked_moves(state.snapshot, {move}, uncordoned);
        return failure ? failure->error : "";
    };
    EXPECT_EQ(error(move_of(0, {1}, {3})),
              "the plan cannot reassign t-0: broker 3 is cordoned or has no usable disk");
    EXPECT_EQ(error(move_of(0, {1}, {3}), 3), "");
    EXPECT_EQ(error(move_of(1, {1}, {2})), "the plan cannot reassign t-1: it has no leader");
    EXPECT_EQ(error(move_of(2, {3}, {3, 2})), "") << "a cordoned broker keeps its replica";
    PlannedMove into_directory = move_of(3, {1}, {2});
    into_directory.log_dirs = {"/d"};
    EXPECT_EQ(error(into_directory), "");
    into_directory.log_dirs = {"/e"};
    EXPECT_TRUE(error(into_directory).ends_with("broker 2 has no usable log directory /e"));
}

TEST(CliAgreement, OnlyThePlanOfTheBalancerYields) {
    std::map<std::string, StoredPlan> stored;
    StoredPlan& plan = stored["r-1"];
    plan.driver = "broker 1";
    plan.beat_ms = now_ms();
    plan.moves = {move_of(0, {1}, {2})};
    std::map<TopicPartition, OngoingReassignment> ongoing;
    ongoing[{"t", 0}] = {{2, 1}, {2}, {1}};
    EXPECT_TRUE(start_conflict(stored, ongoing, true));
    plan.origin = plans::PlanOrigin::Balancer;
    EXPECT_FALSE(start_conflict(stored, ongoing, false));
    ongoing[{"t", 1}] = {{2, 1}, {2}, {1}};
    EXPECT_TRUE(start_conflict(stored, ongoing, false));
    EXPECT_FALSE(start_conflict(stored, ongoing, true));
}

TEST(CliAdvice, AddsTheConnectionOptions) {
    Context context;
    CLI::App root("", "millrace");
    add_commands(Command(root), context);
    const std::pair<const char*, const char*> cases[] = {
        {"Run: millrace broker drain 3 --dead", "Run: millrace broker drain 3 --dead -b h"},
        {"millrace leader elect", "millrace leader elect -b h"},
        {"A: millrace broker drain 3; or: millrace broker undrain 3\nnext",
         "A: millrace broker drain 3 -b h; or: millrace broker undrain 3 -b h\nnext"},
        {"run `millrace maintenance end 1 4`. Or", "run `millrace maintenance end 1 4 -b h`. Or"},
        {"run it    millrace rebalance-rackaware --execute    or",
         "run it    millrace rebalance-rackaware --execute -b h    or"},
        {"Find them: millrace health.", "Find them: millrace health -b h."},
        {"Delete it: millrace topic delete a.", "Delete it: millrace topic delete -b h a."},
        {"(millrace doctor lists them), or", "(millrace doctor -b h lists them), or"},
        {"or run millrace rebalance-rackaware later",
         "or run millrace rebalance-rackaware -b h later"},
    };
    for (const auto& [text, wanted] : cases)
        EXPECT_EQ(with_options(Command(root), text, " -b h"), wanted);
    for (const char* text : {"See millrace health --help", "Run: millrace log verify /d",
                             "millrace ", "Grant it: millrace acl add User:a read topic:t",
                             "millrace does not", "Try: millrace health -b other"})
        EXPECT_EQ(with_options(Command(root), text, " -b h"), text);
    EXPECT_EQ(shell_word("a b's"), "'a b'\\''s'");
    EXPECT_EQ(shell_word("[::1]:9092"), "'[::1]:9092'");
}

TEST(CliAdvice, SpeaksOfADownBrokerOnlyIfItKeepsReplicas) {
    ClusterState state = state_with({"a", "b", "c", "a", "b"}, {{1, 2, 3}});
    set_state(state, 3, BrokerState::Down);
    set_state(state, 5, BrokerState::Down);
    EXPECT_EQ(broker_notes(state.snapshot, {}, {}, {}),
              "broker 3 is down: it gets no new replicas and keeps 1 replica; if it is permanently "
              "lost, run: millrace broker drain 3 --dead\n");
    EXPECT_EQ(broker_notes(state.snapshot, {}, {}, {3}), "broker 3 is down and in maintenance\n");
    placement::Request request;
    request.dead = {3};
    EXPECT_EQ(broker_notes(state.snapshot, {}, request, {}), "");
    set_state(state, 4, BrokerState::Cordoned);
    EXPECT_NE(broker_notes(state.snapshot, {}, {}, {}).find("add a broker, then"),
              std::string::npos);
}

Finding row_of(const ClusterState& state, const std::string& check,
               const CordonCauses& causes = {}) {
    const std::vector<DoctorRow> rows = diagnose(state, causes);
    const auto found = std::ranges::find(rows, check, &DoctorRow::check);
    return found == rows.end() ? Finding{Grade::Problem, "no such row"} : found->finding;
}

TEST(CliAdvice, RespectsMaintenanceAndDrains) {
    ClusterState state = state_with({"a", "b", "c", "a"}, {{1, 2, 3}});
    state.snapshot.topics[0].partitions[0].leader = 2;
    EXPECT_EQ(row_of(state, "leaders").remedy, "millrace leader elect");
    EXPECT_EQ(row_of(state, "leaders", {{}, {1}}).grade, Grade::Fine);
    state.brokers[0].maintenance = true;
    EXPECT_EQ(row_of(state, "leaders").grade, Grade::Fine);
    set_state(state, 1, BrokerState::Down);
    EXPECT_TRUE(row_of(state, "brokers up").remedy.ends_with("millrace maintenance end 1"));
    set_state(state, 4, BrokerState::Cordoned);
    state.brokers[3].drain = Drain::Done;
    EXPECT_EQ(state.brokers[0].shown_state(), "down, maintenance");
    EXPECT_EQ(broker_status_line(state), "drained: broker 4 · in maintenance: broker 1\n");
}

TEST(CliAdvice, NoVerdictCoversHiddenTopics) {
    ClusterState state = state_with({"a", "b", "c", "a"}, {{1, 2, 3}});
    set_state(state, 4, BrokerState::Cordoned);
    state.quorum.voters = {{1, ""}, {2, ""}, {3, ""}};
    EXPECT_EQ(row_of(state, "loss of a domain").grade, Grade::Fine);
    EXPECT_NE(row_of(state, "cordons").remedy.find("decommission"), std::string::npos);
    state.topics_hidden = true;
    EXPECT_EQ(row_of(state, "loss of a domain").grade, Grade::Unknown);
    EXPECT_EQ(row_of(state, "cordons").remedy.find("decommission"), std::string::npos);
    for (const char* check : {"replication", "rack spread", "leaders"})
        EXPECT_TRUE(row_of(state, check).found.ends_with("that the user may describe)")) << check;
}

}  // namespace
}  // namespace millrace::cli
