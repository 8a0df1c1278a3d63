// tests/unit/cli/cluster_test.cc: what the commands about brokers and racks work out without a
// cluster.
#include <gtest/gtest.h>

#include "cli/cluster/cluster_heat.h"
#include "cli/cluster/cluster_state.h"
#include "cli/cluster/cluster_verdict.h"
#include "cli/cluster/coordinator_topics.h"
#include "cli/cluster/doctor_rules.h"
#include "cli/cluster/rack_file.h"
#include "cli/cluster/topic_placement.h"
#include "cli/plans/dead_hosts.h"
#include "unit/cli/run_words.h"

namespace millrace::cli {
namespace {

/// Brokers 1, 2, ... in these racks; partitions of topic t with these replicas, all in sync.
ClusterState cluster(const std::vector<std::string>& racks,
                     const std::vector<std::vector<int32_t>>& partitions) {
    ClusterState state;
    for (size_t i = 0; i < racks.size(); ++i) {
        ClusterBroker& broker = state.brokers.emplace_back();
        broker.id = static_cast<int32_t>(i) + 1;
        broker.rack = racks[i];
        broker.dirs.push_back({"/d", false, false, 0});
        placement::Broker& planned = state.snapshot.brokers.emplace_back();
        planned.id = broker.id;
        planned.labels = placement::labels_of_rack(broker.rack);
    }
    state.snapshot.axes = placement::axes_of_labels(state.snapshot.brokers);
    placement::Topic& topic = state.snapshot.topics.emplace_back();
    topic.name = "t";
    for (const auto& replicas : partitions) {
        placement::Partition& partition = topic.partitions.emplace_back();
        partition.partition = static_cast<int32_t>(topic.partitions.size()) - 1;
        partition.replicas = replicas;
        partition.isr = replicas;
        partition.leader = replicas.front();
        for (const int32_t id : replicas)
            ++state.brokers[static_cast<size_t>(id) - 1].replicas;
        ++state.brokers[static_cast<size_t>(replicas.front()) - 1].leaders;
    }
    return state;
}

const std::vector<std::string> kThree = {"FD0UD0", "FD1UD1", "FD2UD2", "FD0UD1"};

TEST(CliCluster, CountsWhatIsShort) {
    ClusterState state = cluster(kThree, {{1, 2, 3}, {2, 3}, {3, 1}});
    state.min_isr["t"] = 2;
    state.snapshot.topics[0].partitions[1].isr = {2};
    state.snapshot.topics[0].partitions[2].isr = {};
    state.snapshot.topics[0].partitions[2].leader = -1;
    const Shortage shortage = shortage_of(state);
    EXPECT_EQ(shortage.partitions, 3);
    EXPECT_EQ(shortage.replicas, 7);
    EXPECT_EQ(shortage.under_replicated, 2);
    EXPECT_EQ(shortage.offline, 1);
    EXPECT_EQ(shortage.under_min_isr, 1);
}

TEST(CliCluster, HeatHasAsManyColumnsAsAreWanted) {
    ClusterState state = cluster(kThree, {{1, 2}, {2, 3}, {3, 1}, {1, 2}});
    auto& partitions = state.snapshot.topics[0].partitions;
    partitions[1].size_bytes = 300;
    partitions[2].size_bytes = 100;
    HeatMap map = heat_of(state.snapshot, {}, {.columns = 2});
    ASSERT_EQ(map.columns.size(), 2u);
    EXPECT_EQ(map.columns[0].partitions, 2);
    EXPECT_EQ(map.columns[0].value, 300);
    EXPECT_EQ(map.columns[1].first.to_string(), "t-2");
    EXPECT_EQ(map.hottest, 300);
    EXPECT_EQ(map.heat[1], (std::vector<int>{100, 1})) << "an empty replica shows, too";
    EXPECT_EQ(map.heat[3], (std::vector<int>{0, 0})) << "a broker without replicas";

    map = heat_of(state.snapshot, {}, {.hottest_first = true, .columns = 100});
    EXPECT_EQ(map.columns.size(), 4u);
    EXPECT_EQ(map.columns[0].first.to_string(), "t-1");
    map = heat_of(state.snapshot, {{{"t", 3}, 50}}, {.by = HeatBy::Lag, .columns = 4});
    EXPECT_EQ(map.heat[0], (std::vector<int>{1, 0, 1, 100})) << "a lag is its leader's";
    EXPECT_EQ(map.heat[1][3], 1);
    partitions[0].isr = {{2}};
    map = heat_of(state.snapshot, {}, {.by = HeatBy::Role, .columns = 4});
    EXPECT_EQ(map.heat[0], (std::vector<int>{kHeatLate, 0, kHeatFollower, kHeatLeader}));
    EXPECT_TRUE(heat_of(state.snapshot, {}, {.columns = 4, .find = "other"}).columns.empty());
}

TEST(CliCluster, SaysWhatALossWouldTake) {
    ClusterState state = cluster(kThree, {{1, 2, 3}, {1, 4}, {2, 3}});
    std::vector<Domain> domains = domains_of(state);
    ASSERT_EQ(domains.size(), 6u);
    EXPECT_EQ(domains[0].name, "FD0");
    EXPECT_EQ(domains[0].brokers, (std::vector<int32_t>{1, 4}));
    EXPECT_EQ(domains[0].replicas, 3);
    EXPECT_EQ(domains[0].leaders, 2);
    EXPECT_EQ(what_if_text(domains, "fd"),
              "if FD0 failed, 1 partition would be offline (t-1); if FD1 or FD2 failed, no further partition would be "
              "offline or below min.insync.replicas");
    EXPECT_EQ(what_if_text(domains, "ud"),
              "losing any one update domain takes no partition offline");
    state.min_isr["t"] = 2;
    domains = domains_of(state);
    EXPECT_EQ(what_if_text(domains, "fd"),
              "if FD0 failed, 1 partition would be offline (t-1); if FD1 failed, 1 partition would be below "
              "min.insync.replicas (t-2); if FD2 failed, 1 partition would be below min.insync.replicas (t-2)");
}

TEST(CliCluster, ALossMayTakeTheControllersMajority) {
    ClusterState state = cluster(kThree, {{1, 2, 3}});
    state.quorum.voters = {{1, ""}, {2, ""}, {4, ""}};
    EXPECT_EQ(what_if_text(domains_of(state), "fd"),
              "if FD0 failed, the controller quorum would lose its majority (no leader elections) and 1 partition "
              "would be offline (t-0); if FD1 or FD2 "
              "failed, no further partition would be offline or below min.insync.replicas");
    state.quorum.voters = {{1, ""}, {2, ""}, {100, ""}};
    EXPECT_TRUE(domains_of(state)[1].harmless());
    EXPECT_EQ(domains_of(state)[1].unplaced_voters, std::vector<int32_t>{100});
    EXPECT_TRUE(domains_of(state)[2].unplaced_voters.empty()) << "voters 1 and 2 are a majority";
    state.quorum.voters[2].away = true;
    EXPECT_TRUE(domains_of(state)[1].takes_quorum);
    EXPECT_TRUE(domains_of(state)[1].offline.empty());
    EXPECT_EQ(domains_of(state)[1].stalled.size(), 1u) << "the lost follower cannot leave the ISR";
    EXPECT_TRUE(domains_of(state)[2].harmless());
}

/// Right after a crash the controller still has them up and in the ISR.
TEST(CliCluster, SilentBrokersAreLost) {
    ClusterState state = cluster(kThree, {{1, 2, 3}, {1, 4}, {2, 3}});
    state.min_isr["t"] = 2;
    state.brokers[0].answers = false;
    state.brokers[3].answers = false;
    const Shortage shortage = shortage_of(state);
    EXPECT_EQ(shortage.under_replicated, 2);
    EXPECT_EQ(shortage.offline, 1) << "the one on 1 and 4 alone";
    EXPECT_EQ(shortage.under_min_isr, 0);
    const std::vector<Domain> domains = domains_of(state);
    EXPECT_EQ(domains[0].up, 0);
    EXPECT_EQ(domains[1].up, 1);
    EXPECT_EQ(what_if_text(domains, "fd"),
              "if FD1 failed, 2 partitions would be below min.insync.replicas (t-0, t-2); if FD2 failed, 2 partitions "
              "would be below min.insync.replicas (t-0, t-2); if FD0 failed, no further partition would be offline or "
              "below min.insync.replicas");
}

TEST(CliCluster, FindsWhatIsNotRackSafe) {
    EXPECT_EQ(spread_of(cluster(kThree, {{1, 2, 3}})).violations, 0);
    const Spread spread = spread_of(cluster(kThree, {{1, 2, 3}, {1, 4, 2}}));
    EXPECT_EQ(spread.violations, 1);
    EXPECT_EQ(spread.topics, std::vector<std::string>{"t"});
    EXPECT_NE(spread_of(cluster({"FD0UD0", ""}, {{1, 2}})).refused, "");
    EXPECT_EQ(spread_of(cluster({"", ""}, {})).violations, 0);
}

TEST(CliCluster, DrawsTheGrid) {
    ClusterState state = cluster(kThree, {{1, 2, 3}});
    state.quorum.leader = 1;
    state.brokers[0].disk_total = 100;
    state.brokers[0].disk_used = 61;
    state.brokers[1].fenced = true;
    state.brokers[1].answers = false;
    state.brokers[2].dirs[0].cordoned = true;
    EXPECT_EQ(grid_text(state, false),
              "        UD0               UD1               UD2\n"
              "      +-----------------+-----------------+-----------------+\n"
              "      | * 1  L leader   | * 4             |                 |\n"
              " FD0  | L  1 R  1   61% | L  0 R  0    ?  |       -         |\n"
              "      | ######....      |                 |                 |\n"
              "      +-----------------+-----------------+-----------------+\n"
              "      |                 | x 2  DOWN       |                 |\n"
              " FD1  |       -         | L  0 R  1    ?  |       -         |\n"
              "      |                 |                 |                 |\n"
              "      +-----------------+-----------------+-----------------+\n"
              "      |                 |                 | ! 3  CORDONED   |\n"
              " FD2  |       -         |       -         | L  0 R  1    ?  |\n"
              "      |                 |                 |                 |\n"
              "      +-----------------+-----------------+-----------------+\n"
              "      L leaders  R replicas  % disk   * up  ! warning  x down  - no broker\n");
    EXPECT_EQ(grid_text(cluster({"r1", "r2"}, {}), true), "") << "one axis makes no grid";
    EXPECT_EQ(grid_text(cluster({"FD0UD0", ""}, {}), true), "");
}

TEST(CliCluster, PreviewsPlacement) {
    const ClusterState state = cluster({"FD0UD0", "FD1UD1", "FD2UD2"}, {{1, 2, 3}});
    PlacementPreview preview(state);
    ASSERT_TRUE(preview.known());
    const auto placed = preview.place("new", 0, 3, 3);
    std::map<int32_t, int> leaders;
    for (const auto& replicas : placed)
        ++leaders[replicas.front()];
    EXPECT_EQ(leaders, (std::map<int32_t, int>{{1, 1}, {2, 1}, {3, 1}}));
    EXPECT_EQ(preview.json(placed, 5)[0]["partition"], 5);
    EXPECT_EQ(PlacementPreview(state).place("new", 0, 3, 3), placed) << "the same every time";
    const ClusterState plain = cluster({"a", "b"}, {});
    EXPECT_FALSE(PlacementPreview(plain).known());
}

TEST(CliRacks, EditOneLine) {
    const std::tuple<const char*, bool, const char*> cases[] = {
        {"a=1\nbroker.rack=x\nb=2\n", false, "a=1\nbroker.rack=FD0UD1\nb=2\n"},
        {"# broker.rack=x\na=1", false, "# broker.rack=x\na=1\nbroker.rack=FD0UD1\n"},
        {"broker.rack: x  # c\nnode.id: 1\n", true, "broker.rack: FD0UD1\nnode.id: 1\n"},
        {"", true, "broker.rack: FD0UD1\n"},
        {"  broker.rack = x\n", false, "broker.rack=FD0UD1\n"},
        {"node:\n  id: 1\nbroker:\n  # here\n  rack: x\n  id: 1\nlog.dirs: /d\n", true,
         "node:\n  id: 1\nbroker:\n  # here\n  rack: FD0UD1\n  id: 1\nlog.dirs: /d\n"},
        {"broker:  # c\n    'rack': \"x\"\n", true, "broker:  # c\n    'rack': FD0UD1\n"},
        {"other:\n  rack: x\n", true, "other:\n  rack: x\nbroker.rack: FD0UD1\n"},
        {"broker:\n  id: 1\nrack: x\n", true, "broker:\n  id: 1\nrack: x\nbroker.rack: FD0UD1\n"},
        {"listeners: PLAINTEXT://:9092\n\"broker.rack\": x\n", true,
         "listeners: PLAINTEXT://:9092\n\"broker.rack\": FD0UD1\n"},
    };
    for (const auto& [before, yaml, after] : cases)
        EXPECT_EQ(with_rack(before, yaml, "FD0UD1"), after);
}

TEST(CliRacks, ReadHdinsightsTopology) {
    const std::string text =
        R"({"hostGroups":{"gateway":[],"workernode":[)"
        R"({"vmId":0,"fqdn":"wn0-k.example.com","faultDomain":2,"updateDomain":0},)"
        R"({"vmId":1,"fqdn":"wn1-k.example.com","faultDomain":1,"updateDomain":12}]}})";
    const auto hosts = parse_topology(text, "f");
    ASSERT_EQ(hosts.size(), 2u);
    EXPECT_EQ(hosts[0].host, "wn0-k.example.com");
    EXPECT_EQ(hosts[0].rack, "FD2UD0");
    EXPECT_EQ(hosts[1].rack, "FD1UD12");
    for (const char* bad :
         {"", "{}", "[]", R"({"hostGroups":{"workernode":[{}]}})", R"({"hostGroups":{"workernode":3}})",
          R"({"hostGroups":{"workernode":[{"fqdn":"a","faultDomain":-2,"updateDomain":0}]}})",
          R"({"hostGroups":{"workernode":[{"fqdn":"a","faultDomain":0.5,"updateDomain":0}]}})",
          R"({"hostGroups":{"workernode":[{"fqdn":"a","faultDomain":null,"updateDomain":0}]}})"})
        EXPECT_THROW(parse_topology(bad, "f"), Failure) << bad;
    EXPECT_TRUE(same_host("wn0-k.example.com", "wn0-k"));
    EXPECT_FALSE(same_host("wn0-k.example.com", "wn0-k.example.org"));
    EXPECT_FALSE(same_host("wn0", "wn01"));
}

TEST(CliRacks, WorkersOfUnknownDomainsAreNamed) {
    const auto hosts = parse_topology(
        R"({"hostGroups":{"workernode":[{"fqdn":"wn0","faultDomain":"0","updateDomain":1.0},)"
        R"({"fqdn":"wn1","faultDomain":-1,"updateDomain":-1}]}})",
        "f");
    ASSERT_EQ(hosts.size(), 2u);
    EXPECT_EQ(hosts[0].rack, "FD0UD1");
    EXPECT_EQ(hosts[1].rack, "");
    EXPECT_NO_THROW(require_racks({hosts[0]}, "f"));
    try {
        require_racks(hosts, "f");
        FAIL();
    } catch (const Failure& failure) {
        EXPECT_EQ(failure.exit_code, kUsage);
        EXPECT_EQ(failure.error, "f: the fault or update domain is unknown (-1) for wn1");
        EXPECT_TRUE(failure.fix.starts_with("Add --skip-unknown to continue with the other 1.")) << failure.fix;
    }
}

TEST(CliRacks, DeadHostsAsPeopleWriteThem) {
    const std::vector<ClusterNode> nodes = {{1, {}, false, "wn0-k.example.com", 9092},
                                            {2, {}, true, "wn1-k.example.com", 9092},
                                            {3, {}, false, "wn1-k.example.com", 9093},
                                            {4, {}, false, "127.0.0.4", 9092},
                                            {5, {}, false, "db.a.example", 9092},
                                            {6, {}, false, "db.b.example", 9092}};
    const std::pair<const char*, std::vector<int32_t>> cases[] = {
        {"wn0-k.example.com", {1}}, {"WN0-K", {1}},    {"wn1-k", {2, 3}},
        {"wn1-k:9093", {3}},        {"3", {3}},        {"127.0.0.4", {4}},
        {"127.0.0.4:9092", {4}},    {"db.b.example", {6}},
    };
    for (const auto& [word, ids] : cases)
        EXPECT_EQ(brokers_named(word, nodes), ids) << word;
    for (const char* wrong : {"wn2-k", "7", "wn1-k:9094", "127.0.0.5", "db", "127", ""})
        EXPECT_THROW(brokers_named(wrong, nodes), Failure) << wrong;
}

TEST(CliOperate, FailuresSayWhatAndHow) {
    const std::tuple<std::vector<std::string>, int, const char*> cases[] = {
        {{"leader", "elect", "--partition", "1"},
         kUsage,
         "error: --partition needs a topic\n  fix: Add --topic NAME.\n"},
        {{"quorum", "add-voter", "2", "--endpoint", "h:1"},
         kUsage,
         "error: 'h:1' is not a valid endpoint\n  fix: Use the form --endpoint CONTROLLER://host:9093\n"},
        {{"broker", "drian", "1"},
         kUsage,
         "error: unknown command 'drian'\n  fix: Did you mean 'drain'?   millrace broker drain 1\n"},
    };
    for (const auto& [words, code, text] : cases) {
        std::vector<std::string> all = words;
        all.insert(all.begin(), "millrace");
        const Outcome outcome = run_words(all);
        EXPECT_EQ(outcome.exit_code, code) << text;
        EXPECT_EQ(outcome.err, text);
    }
    // Nothing listens on port 1 of this machine.
    for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
             {"cluster"}, {"doctor"}, {"health"}, {"broker", "list"}, {"broker", "drain", "1"},
             {"rack", "list"}, {"leader", "elect"}, {"quorum", "status"}}) {
        std::vector<std::string> all = words;
        all.insert(all.begin(), "millrace");
        all.insert(all.end(), {"-b", "127.0.0.1:1", "-o", "json"});
        const Outcome outcome = run_words(all);
        EXPECT_EQ(outcome.exit_code, kNoConnection) << words.front();
        EXPECT_EQ(nlohmann::json::parse(outcome.err)["exitCode"], kNoConnection) << words.front();
        EXPECT_EQ(outcome.out, "");
    }
}

/// With a leader among these voters, and disks that are half full.
ClusterState examined(ClusterState state, const std::vector<int32_t>& voters = {101, 102, 103}) {
    state.quorum.known = true;
    state.quorum.leader = voters.front();
    for (const int32_t id : voters)
        state.quorum.voters.push_back({id, ""});
    for (placement::Broker& broker : state.snapshot.brokers)
        broker.log_dirs.push_back({"/d", 100, 50});
    return state;
}

/// The findings that are not fine, as "check: remedy" lines.
std::string advice(const ClusterState& state, const CordonCauses& causes = {}) {
    std::string text;
    for (const DoctorRow& row : diagnose(state, causes)) {
        if (row.finding.grade != Grade::Fine) text += row.check + ": " + row.finding.remedy + "\n";
    }
    return text;
}

Finding finding_of(const ClusterState& state, const std::string& check, const CordonCauses& causes = {}) {
    for (const DoctorRow& row : diagnose(state, causes)) {
        if (row.check == check) return row.finding;
    }
    return {Grade::Fine, "no such row"};
}

void stop_broker(ClusterState& state, size_t id) {
    state.brokers[id - 1].fenced = true;
    state.brokers[id - 1].answers = false;
    state.snapshot.brokers[id - 1].state = placement::BrokerState::Down;
}

TEST(CliDoctor, FindsNothingOnSoundClusters) {
    EXPECT_EQ(advice(examined(cluster({""}, {{1}}), {1})), "");
    EXPECT_EQ(advice(examined(cluster({"", "", ""}, {{1, 2, 3}}), {1, 2, 3})), "");
    EXPECT_EQ(advice(examined(cluster({"a", "b", "c"}, {{1, 2, 3}}), {1, 2, 3})), "");
}

TEST(CliDoctor, DoesNotKnowWhereDedicatedControllersAre) {
    const Finding finding = finding_of(examined(cluster({"a", "b", "c"}, {{1, 2, 3}})), "loss of a domain");
    EXPECT_EQ(finding.grade, Grade::Unknown);
    EXPECT_TRUE(finding.found.ends_with("the rack of controllers 101, 102, 103 is unknown")) << finding.found;
}

TEST(CliDoctor, APlannedReassignmentIsHealthy) {
    ClusterState state = examined(cluster({"a", "b", "c", "a"}, {{4, 2, 3, 1}}), {1, 2, 3});
    placement::Partition& partition = state.snapshot.topics[0].partitions[0];
    partition.isr = {1, 2, 3};
    partition.leader = 1;
    EXPECT_EQ(shortage_of(state).under_replicated, 1);
    state.reassignments.ongoing[{"t", 0}] = {{4, 2, 3, 1}, {4}, {1}};
    EXPECT_EQ(headline(state, shortage_of(state), spread_of(state)), "HEALTHY");
    state.brokers[0].dirs[0].cordoned = true;
    state.snapshot.brokers[0].state = placement::BrokerState::Cordoned;
    EXPECT_EQ(advice(state, {{}, {1}}), "");
    partition.isr = {1, 2};
    EXPECT_EQ(shortage_of(state).under_replicated, 1) << "an original replica fell behind";
    partition.replicas = {4, 2, 3};
    partition.isr = {2, 3};
    EXPECT_EQ(shortage_of(state).under_replicated, 1) << "metadata from after its end";
}

TEST(CliDoctor, AdvisesADrainOnlyWhereItCanWork) {
    ClusterState three = examined(cluster({"", "", ""}, {{1, 2, 3}}));
    stop_broker(three, 3);
    EXPECT_TRUE(
        finding_of(three, "brokers up").remedy.ends_with("add a broker, then run: millrace broker drain 3 --dead"));
    ClusterState four = examined(cluster({"", "", "", ""}, {{1, 2, 3}}));
    stop_broker(four, 3);
    EXPECT_TRUE(finding_of(four, "brokers up").remedy.ends_with("lost, run: millrace broker drain 3 --dead"));
    four.snapshot.topics[0].partitions[0].leader = -1;
    EXPECT_EQ(finding_of(four, "brokers up").remedy.find("drain"), std::string::npos);
    ClusterState drained = examined(cluster({"", ""}, {{1}}));
    stop_broker(drained, 2);
    EXPECT_TRUE(finding_of(drained, "brokers up").remedy.ends_with("millrace broker decommission 2"));
    ClusterState one = examined(cluster({""}, {{1}}), {1});
    one.brokers[0].dirs[0].cordoned = true;
    EXPECT_TRUE(finding_of(one, "cordons").remedy.ends_with("Uncordon it: millrace broker undrain 1"));
}

TEST(CliDoctor, LooksAtEachDirectoryAndMovesReplicasOnlyToFreeSpace) {
    ClusterState state = examined(cluster({"", ""}, {{1}}));
    state.snapshot.brokers[0].log_dirs.push_back({"/e", 100, 90});
    EXPECT_TRUE(finding_of(state, "disk").remedy.ends_with("millrace broker drain 1"));
    state.snapshot.brokers[1].log_dirs[0].used_bytes = 90;
    EXPECT_EQ(finding_of(state, "disk").grade, Grade::Warning);
    EXPECT_EQ(finding_of(state, "disk").remedy.find("millrace"), std::string::npos);
}

TEST(CliDoctor, NamesWhatWouldSurviveTheLossOfADomain) {
    EXPECT_EQ(advice(examined(cluster({"a", "b"}, {{1}}))),
              "loss of a domain: millrace rebalance-rackaware --topics t --replication-factor 2\n");
    EXPECT_EQ(advice(examined(cluster({"a", "b"}, {{1, 2}}), {1})),
              "loss of a domain: Add a third domain and run a controller in it.\n");
    ClusterState state = examined(cluster({"a", "b", "c"}, {{1, 2, 3}}), {1});
    EXPECT_NE(advice(state).find("millrace quorum add-voter"), std::string::npos);
    state.quorum.is_static = true;
    EXPECT_EQ(advice(state).find("add-voter"), std::string::npos);
}

TEST(CliDoctor, MissesABrokerThatIsNotListed) {
    ClusterState state = examined(cluster({"", "", ""}, {{1, 2}}));
    state.snapshot.topics[0].partitions[0].replicas = {1, 9};
    state.snapshot.topics[0].partitions[0].isr = {{1}};
    EXPECT_TRUE(finding_of(state, "brokers up").remedy.ends_with("lost, run: millrace rebalance-rackaware --dead 9"));
}

TEST(CliDoctor, PassesNothingThatItCouldNotRead) {
    ClusterState state = cluster({"a", "b", "c"}, {{1, 2, 3}});
    state.brokers[0].dirs_denied = true;
    state.topics_hidden = true;
    state.min_isr_unknown = {"t"};
    for (const char* check : {"quorum", "topics", "disk", "loss of a domain"})
        EXPECT_EQ(finding_of(state, check).grade, Grade::Unknown) << check;
    EXPECT_EQ(finding_of(state, "cordons", {{{}, {2}}, {}}).grade, Grade::Unknown);
    EXPECT_EQ(shortage_of(state).under_min_isr_json(), 0) << "all replicas are in sync";
    state.snapshot.topics[0].partitions[0].isr = {1, 2};
    EXPECT_TRUE(shortage_of(state).under_min_isr_json().is_null());
}

TEST(CliDoctor, SaysWhenNoGroupCanWork) {
    const CoordinatorTopic offsets{"__consumer_offsets", "consumer group",
                                   "offsets.topic.replication.factor", 3};
    EXPECT_FALSE(trouble_of(offsets, 3).has_value());
    const auto one = trouble_of(offsets, 1);
    ASSERT_TRUE(one.has_value());
    EXPECT_EQ(one->found,
              "consumer groups are unavailable: the replication factor of __consumer_offsets is 3, but the cluster has "
              "1 broker");
    EXPECT_EQ(one->remedy,
              "Start more brokers, or set offsets.topic.replication.factor=1 on every node and restart the nodes.");
    const CoordinatorTopic transactions{"__transaction_state", "transaction",
                                        "transaction.state.log.replication.factor", 1};
    EXPECT_FALSE(trouble_of(transactions, 1).has_value()) << "whatever transaction.state.log.min.isr is";
}

}  // namespace
}  // namespace millrace::cli
