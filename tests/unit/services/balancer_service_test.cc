// tests/unit/services/balancer_service_test.cc: load reports, the balancer's input from them, and
// the service in whole nodes.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/plans/plan_grant.h"
#include "millrace/services/service.h"
#include "services/plans/balancer_input.h"
#include "unit/services/cluster_world.h"

namespace millrace::services {
namespace {

LoadReport random_load_report(Rng& rng) {
    const auto below = [&](uint64_t limit) { return static_cast<int64_t>(rng.below(limit)); };
    LoadReport report;
    report.taken_ms = below(1ULL << 40);
    report.produce_latency_micros = below(1'000'000) - 1;
    report.follower_lag = below(1ULL << 33);
    for (int64_t dirs = below(4); dirs > 0; --dirs) {
        const int16_t dir = report.add_dir("/d" + std::to_string(dirs), below(1ULL << 52) - 1,
                                           below(1ULL << 44) - 1, below(2) == 0);
        for (int64_t logs = below(20); logs > 0; --logs) {
            const std::string topic = "t" + std::to_string(below(5));
            const auto partition = static_cast<int32_t>(below(1'000));
            report.add_log(dir, topic, partition, below(1ULL << 52) - 1, below(8) == 0);
            ReplicaLoad& replica = report.topics[topic][partition];
            replica.leader_epoch = static_cast<int32_t>(below(9) - 1);
            replica.bytes_in = below(1ULL << 60);
            replica.bytes_out = below(1ULL << 60);
        }
    }
    return report;
}

TEST(LoadReportFormat, KeepsEveryFieldAndRefusesEveryPrefix) {
    for (uint64_t seed = 1; seed <= 50; ++seed) {
        Rng rng(seed);
        const LoadReport report = random_load_report(rng);
        const std::string body = encode_load_report(report);
        const auto read = decode_load_report(body);
        ASSERT_TRUE(read.has_value()) << "seed " << seed;
        EXPECT_EQ(read->topics, report.topics) << "seed " << seed;
        EXPECT_EQ(encode_load_report(*read), body) << "seed " << seed;
        for (size_t size = 0; size < body.size(); size += 1 + rng.below(16))
            EXPECT_FALSE(decode_load_report(body.substr(0, size)).has_value()) << "seed " << seed;
    }
}

TEST(LoadReportFormat, RefusesAnotherVersionAndAnUnknownDirectory) {
    LoadReport report;
    std::string body = encode_load_report(report);
    body[0] = 2;
    EXPECT_FALSE(decode_load_report(body).has_value());
    report.add_log(0, "t", 0, 1, false);
    EXPECT_FALSE(decode_load_report(encode_load_report(report)).has_value());
}

TEST(LoadReportFormat, LimitsThePartitionsOfAQuery) {
    LoadQuery query;
    EXPECT_EQ(decode_load_query(encode_load_query(query)), query);
    auto& partitions = query.partitions.emplace();
    while (partitions.size() < LoadQuery::kPartitionsMax)
        partitions.insert({"t", PartitionIndex(static_cast<int32_t>(partitions.size()))});
    EXPECT_EQ(decode_load_query(encode_load_query(query)), query);
    partitions.insert({"u", PartitionIndex(0)});
    EXPECT_FALSE(decode_load_query(encode_load_query(query)).has_value());
}

TEST(LoadReportFormat, TakesSizesFromDescribeLogDirs) {
    wire::DescribeLogDirsResponse response;
    response.results.emplace_back().error_code = wire_error(ErrorCode::KafkaStorageError);
    for (const bool future : {false, true}) {
        auto& dir = response.results.emplace_back();
        dir.log_dir = future ? "/b" : "/a";
        dir.total_bytes = future ? -1 : 1'000;
        dir.usable_bytes = future ? -1 : 400;
        auto& topic = dir.topics.emplace_back();
        topic.name = "t";
        auto& log = topic.partitions.emplace_back();
        log.partition_size = future ? 5 : 70;
        log.is_future_key = future;
    }
    const LoadReport report = report_of_log_dirs(response, 9);
    ASSERT_EQ(report.dirs.size(), 2U) << "the offline directory is left out";
    EXPECT_EQ(report.dirs[0].used_bytes, 600);
    EXPECT_LT(report.dirs[1].capacity_bytes, 0);
    EXPECT_EQ(*report.find("t", 0), (ReplicaLoad{0, true, 70, -1, 0, 0}));
}

TEST(BalancerSettings, ComeFromTheFileUnlessTheClusterHasAValue) {
    const metadata::ConfigMap file{{"balancer.mode", "continuous"},
                                   {"balancer.delay.ms", "7"},
                                   {"balancer.paused", "TRUE"},
                                   {"balancer.excluded.topics", "a, b*"},
                                   {"balancer.quiet.hours", "22:00-01:30"}};
    const metadata::ConfigMap cluster{{"balancer.mode", "repair"},
                                      {"dead.broker.repair.delay.ms", "0"}};
    const balancer::Settings settings =
        balancer_settings(balancer_configs({nullptr, &cluster, &file}));
    EXPECT_EQ(settings.mode, balancer::Mode::Repair);
    EXPECT_TRUE(settings.paused);
    EXPECT_EQ(settings.delay, milliseconds(7));
    EXPECT_EQ(settings.repair_delay, Duration{});
    EXPECT_EQ(settings.excluded_topics, (std::vector<std::string>{"a", "b*"}));
    ASSERT_EQ(settings.quiet_hours.size(), 1U);
    EXPECT_EQ(settings.quiet_hours[0].until, 90);
}

TEST(BalancerSettings, HaveTheDefaultsOfTheConfigKeys) {
    const balancer::Settings read = balancer_settings(balancer_configs({}));
    const auto fields = [](const balancer::Settings& s) {
        return std::tie(s.mode, s.paused, s.delay, s.repair_delay, s.high_water_percent,
                        s.excluded_topics, s.imbalance_percent, s.max_bytes_per_day,
                        s.max_offline_percent, s.max_rate, s.min_rate);
    };
    EXPECT_TRUE(fields(read) == fields(balancer::Settings()));
    EXPECT_FALSE(read.repairs());
}

/// Partition t-0 is on brokers 1 and 2, and broker 1 leads it.
class BalancerInput : public ::testing::Test {
  protected:
    BalancerInput() {
        for (const int32_t id : {1, 2}) {
            auto broker = std::make_shared<metadata::BrokerImage>();
            broker->id = NodeId(id);
            broker->fenced = false;
            image_.cluster.brokers.set(NodeId(id), broker);
        }
        auto partition = std::make_shared<metadata::PartitionImage>();
        partition->replicas = partition->isr = {NodeId(1), NodeId(2)};
        partition->leader = NodeId(1);
        auto topic = std::make_shared<metadata::TopicImage>();
        topic->name = "t";
        topic->id = Uuid{7, 7};
        topic->partitions.set(PartitionIndex(0), partition);
        image_.topics.by_id.set(topic->id, topic);
        image_.topics.ids_by_name.set("t", topic->id);
    }

    static LoadReports from_leader(int64_t taken_ms, const ReplicaLoad& replica) {
        LoadReport report;
        report.taken_ms = taken_ms;
        report.add_dir("/a", 1'000'000, 500'000, false);
        report.topics["t"][0] = replica;
        return {{1, std::make_shared<const LoadReport>(report)}};
    }
    balancer::Partition partition_after(const LoadReports& reports) const {
        return balancer_cluster(image_, earlier_, reports).topics.at(0).partitions.at(0);
    }
    int64_t write_rate_after(const LoadReports& reports) const {
        plans::PlannedMove move;
        move.partition = {"t", 0};
        WriteRates rates;
        measure_write_rates({move}, image_, earlier_, reports, rates);
        return rates.empty() ? -1 : rates.begin()->second;
    }

    metadata::Image image_;
    LoadReports earlier_ = from_leader(1'000, {0, false, 100, 3, 1'000, 5'000});
};

TEST_F(BalancerInput, TrafficIsTheDifferenceOfTheLeadersCounters) {
    const LoadReports reports = from_leader(3'000, {0, false, 150, 3, 1'400, 5'200});
    const balancer::Partition partition = partition_after(reports);
    EXPECT_EQ(partition.traffic, 300);
    EXPECT_EQ(partition.size_bytes, 150);
    EXPECT_EQ(partition.dirs, (std::vector<int16_t>{0, -1}));
    EXPECT_EQ(write_rate_after(reports), 200);
    const balancer::Cluster cluster = balancer_cluster(image_, earlier_, reports);
    EXPECT_TRUE(cluster.brokers.at(0).reported);
    EXPECT_FALSE(cluster.brokers.at(1).reported);
}

TEST_F(BalancerInput, TrafficIsUnknownAcrossAnElectionOrARestart) {
    EXPECT_LT(partition_after(from_leader(3'000, {0, false, 150, 4, 1'400, 5'200})).traffic, 0);
    EXPECT_LT(partition_after(from_leader(3'000, {0, false, 150, 3, 10, 10})).traffic, 0);
    EXPECT_LT(partition_after(from_leader(10, {0, false, 150, 3, 1'400, 5'200})).traffic, 0);
}

TEST_F(BalancerInput, TheGrowthOfTheLogStandsInForMissingCounters) {
    EXPECT_EQ(write_rate_after(from_leader(3'000, {0, false, 500, -1, 0, 0})), 200);
    EXPECT_EQ(write_rate_after(from_leader(3'000, {0, false, 20, -1, 0, 0})), 0) << "retention";
}

TEST_F(BalancerInput, AReportThatComesTooSoonDoesNotReplaceTheEarlierOne) {
    const LoadReports soon = from_leader(1'100, {0, true, 100, 3, 9'000, 5'000});
    EXPECT_LT(partition_after(soon).traffic, 0);
    EXPECT_TRUE(partition_after(soon).reassigning) << "it moves to another directory";
    keep_as_earlier(earlier_, soon);
    EXPECT_EQ(earlier_.at(1)->taken_ms, 1'000);
    keep_as_earlier(earlier_, from_leader(1'500, {}));
    EXPECT_EQ(earlier_.at(1)->taken_ms, 1'500);
}

TEST(BalancerPressure, IsTheWorstOfAnyBroker) {
    const auto report = [](int64_t latency_micros, int64_t lag) {
        LoadReport one;
        one.produce_latency_micros = latency_micros;
        one.follower_lag = lag;
        return std::make_shared<const LoadReport>(one);
    };
    EXPECT_FALSE(pressure_of({{1, report(-1, 0)}}).produce_latency.has_value());
    const auto worst = pressure_of({{1, report(900, 2)}, {2, report(-1, 8)}, {3, report(40, 0)}});
    EXPECT_EQ(worst.produce_latency, microseconds(900));
    EXPECT_EQ(worst.follower_lag, 8);
}

/// Broker 2 is responsible. Without dead.broker.repair.delay.ms the controller repairs nothing.
class BalancerServiceTest : public ::testing::Test {
  protected:
    using Operation = security::Operation;

    explicit BalancerServiceTest(const char* election_seconds = "300")
        : world{4,
                {{"balancer.mode", "repair"},
                 {"balancer.delay.ms", "5000"},
                 {"leader.imbalance.check.interval.seconds", election_seconds},
                 {"min.insync.replicas", "2"}}} {}

    void create_topics(const std::vector<int32_t>& of_plans) {
        world.create_topic(placement::kPlansTopic, {of_plans}, {{"cleanup.policy", "compact"}});
        world.create_topic("t", {{2, 3}});
    }
    const metadata::PartitionImage& partition(std::string_view topic) {
        return *world.shard(1).image().topics.partition(topic, PartitionIndex(0));
    }
    bool is_on_broker_3(std::string_view topic) { return partition(topic).has_replica(NodeId(3)); }
    ServiceResponse call(const char* name, std::string body, std::optional<Operation> denied = {}) {
        ServiceCall request;
        request.name = name;
        request.body = std::move(body);
        request.principal = "User:alice";
        request.may = request.may_see = [denied](Operation operation, auto, auto) {
            return operation != denied;
        };
        using Answer = std::optional<ServiceResponse>;
        Answer answer;
        world.shard(2).services->call(request,
                                      Reply<Answer>([&](Answer one) { answer = std::move(one); }));
        world.run_until([&] { return answer.has_value(); });
        return answer.value_or(ServiceResponse{ErrorCode::RequestTimedOut, ""});
    }
    std::string status() { return call("balancer.status", plans::empty_body()).body; }

    void fill_disk_of_broker_3() {
        support::SimDisk& disk = world.member(3).disk;
        disk.set_capacity_bytes(disk.used_bytes());
    }

    ClusterWorld world;
};

/// At the defaults, preferred leaders are elected as often as the delay passes.
class BalancerWithElections : public BalancerServiceTest {
  protected:
    BalancerWithElections() : BalancerServiceTest("4") {}
};

TEST_F(BalancerServiceTest, GivesThePlanTopicOfASmallerClusterThreeReplicas) {
    create_topics({2});
    EXPECT_TRUE(world.run_until([&] { return partition(placement::kPlansTopic).isr.size() == 3; }))
        << status();
    world.run(seconds(10));
    EXPECT_NE(status().find(R"("state":"balanced")"), std::string::npos) << status();
    EXPECT_TRUE(world.shard(1).image().configs.broker("2").empty()) << "the throttle is removed";
    EXPECT_EQ(partition("t").replicas.size(), 2U);
}

TEST_F(BalancerServiceTest, RepairsThePlanTopicFirstEvenIfAUserWaitsForIt) {
    create_topics({2, 3});
    world.member(3).hung = true;
    for (int i = 0; i < 30; ++i) {
        ASSERT_EQ(call(plans::kPrepareCall, plans::empty_body()).error, ErrorCode::None);
        world.run(seconds(1));
    }
    EXPECT_FALSE(is_on_broker_3(placement::kPlansTopic)) << status();
    EXPECT_TRUE(is_on_broker_3("t")) << "the rest waits for the user";
    EXPECT_TRUE(world.run_until([&] { return !is_on_broker_3("t"); })) << status();
    EXPECT_EQ(partition("t").isr.size(), 2U);
}

TEST_F(BalancerServiceTest, RepairsAlthoughThePlanTopicNeedsAFullReplicaInItsIsr) {
    create_topics({3, 2});
    fill_disk_of_broker_3();
    EXPECT_TRUE(world.run_until([&] { return !is_on_broker_3("t"); })) << status();
    EXPECT_FALSE(is_on_broker_3(placement::kPlansTopic));
}

TEST_F(BalancerWithElections, RepairsAlthoughThePreferredLeaderOfThePlanTopicIsFull) {
    create_topics({3, 2, 4});
    fill_disk_of_broker_3();
    EXPECT_TRUE(world.run_until([&] { return !is_on_broker_3("t"); })) << status();
}

TEST_F(BalancerServiceTest, RepairsWithoutAPlanIfThePlanTopicHasNoTarget) {
    world.create_topic(placement::kPlansTopic, {{2, 3, 1, 4}}, {{"min.insync.replicas", "4"}});
    world.create_topic("t", {{2, 3}});
    world.member(3).hung = true;
    EXPECT_TRUE(world.run_until([&] { return !is_on_broker_3("t"); })) << status();
    EXPECT_TRUE(is_on_broker_3(placement::kPlansTopic));
}

TEST_F(BalancerServiceTest, EachCallNeedsItsAcl) {
    create_topics({2, 3, 4});
    const std::tuple<const char*, std::string, Operation> calls[] = {
        {kLoadCall, encode_load_query({}), Operation::ClusterAction},
        {"balancer.status", plans::empty_body(), Operation::Describe},
        {"balancer.forget", plans::empty_body(), Operation::AlterConfigs}};
    for (const auto& [name, body, needed] : calls) {
        EXPECT_EQ(call(name, body, needed).error, ErrorCode::ClusterAuthorizationFailed) << name;
        EXPECT_EQ(call(name, body).error, ErrorCode::None) << name;
    }
    EXPECT_EQ(call(kLoadCall, "x").error, ErrorCode::InvalidRequest);
}

}  // namespace
}  // namespace millrace::services
