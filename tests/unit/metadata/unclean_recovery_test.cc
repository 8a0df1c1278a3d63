// tests/unit/metadata/unclean_recovery_test.cc: elections after all replicas have crashed.
#include "metadata/make_records.h"
#include "millrace/metadata/kept_replicas.h"
#include "millrace/metadata/log_end_report.h"
#include "millrace/metadata/pipeline_features.h"
#include "unit/metadata/controller_fixture.h"

namespace millrace::metadata {
namespace {

/// Topic t on three brokers, which are all fenced. Broker 3 led last.
class UncleanRecovery : public testing::Test, public ControllerFixture {
  protected:
    static ControllerOptions with_elr() {
        ControllerOptions options = default_options();
        for (const auto& [name, level] :
             {std::pair<std::string, int16_t>{kMetadataVersionFeature, kMetadataVersionLatest},
              {"eligible.leader.replicas.version", 1}}) {
            wire::FeatureLevelRecord record;
            record.name = name;
            record.feature_level = level;
            options.bootstrap.emplace_back(std::move(record));
        }
        return options;
    }
    UncleanRecovery() : ControllerFixture(with_elr()) {
        lead();
        for (const int32_t id : {1, 2, 3}) {
            restart(id);
            run<wire::BrokerHeartbeatResponse>(heartbeat(id));
        }
        create(assigned("t", {{1, 2, 3}}));
        for (const int32_t id : {1, 2, 3})
            run<wire::BrokerHeartbeatResponse>(heartbeat(id, true));
        pass(seconds(60));
    }
    struct How {
        bool reports = true;
        bool clean = false;
        uint64_t disk = 0;
        bool confirms = false;
    };
    void restart(int32_t id) { restart(id, How{}); }
    void restart(int32_t id, How how) {
        auto request = registration(id, ++incarnations_);
        if (how.reports) announce_feature(request, kLogEndsFeature);
        if (how.confirms) announce_feature(request, kKeptReplicasFeature);
        if (how.clean) request.previous_broker_epoch = heartbeat(id).broker_epoch;
        request.log_dirs = {directory(id, how.disk)};
        ASSERT_EQ(run<wire::BrokerRegistrationResponse>(request).error_code, 0);
        if (how.disk > 0) assign(id, request.log_dirs[0]);
        if (!how.reports) run<wire::BrokerHeartbeatResponse>(heartbeat(id));
    }
    void assign(int32_t id, const Uuid& to) {
        wire::AssignReplicasToDirsRequest request;
        request.broker_id = id;
        request.broker_epoch = heartbeat(id).broker_epoch;
        request.directories.emplace_back().id = to;
        request.directories[0].topics.emplace_back().topic_id =
            controller.image().topics.find("t")->id;
        request.directories[0].topics[0].partitions.emplace_back();
        run<wire::AssignReplicasToDirsResponse>(request);
    }
    /// Returns the leader.
    int32_t report(int32_t id, int64_t end, bool lost = false) {
        LogEnd log;
        log.end = Offset(end);
        log.lost_records = lost;
        return report(id, log);
    }
    int32_t report(int32_t id, LogEnd log, bool stays_fenced = false) {
        log.topic_id = controller.image().topics.find("t")->id;
        log.partition = PartitionIndex(0);
        const bool has_end = !log.damaged || log.lost_records;
        log.leader_epoch = has_end ? partition("t").leader_epoch : kNoLeaderEpoch;
        auto request = heartbeat(id, stays_fenced);
        request.unknown_tags.add(encode_log_ends({log}));
        request.unknown_tags.add(encode_synced_logs({log}));
        run<wire::BrokerHeartbeatResponse>(request);
        return partition("t").leader.value;
    }

  private:
    uint64_t incarnations_ = 0;
};

TEST_F(UncleanRecovery, WaitsForEveryReplicaAndElectsTheLongestLog) {
    for (const int32_t id : {1, 2, 3})
        restart(id);
    EXPECT_EQ(report(3, 10), -1);
    EXPECT_EQ(report(2, 50), -1);
    EXPECT_EQ(awaited_replicas(controller.image().cluster, partition("t")), std::vector{NodeId(1)});
    EXPECT_EQ(report(1, 40), 2);
    EXPECT_EQ(partition("t").isr, std::vector{NodeId(2)});
}

TEST_F(UncleanRecovery, OnlyASyncedLogThatWasEligibleEndsTheWaitForASilentBroker) {
    restart(2);
    restart(3);
    LogEnd synced;
    synced.end = Offset(40);
    synced.was_synced = true;
    EXPECT_EQ(report(2, synced), -1);
    EXPECT_EQ(report(3, 50), -1);
    synced.end = Offset(50);
    EXPECT_EQ(report(3, synced), 3);
}

TEST_F(UncleanRecovery, ASyncedLogEndsTheWaitForAReplicaOnAFailedDisk) {
    for (const int32_t id : {1, 2, 3})
        restart(id);
    LogEnd synced;
    synced.end = Offset(50);
    synced.was_synced = true;
    run<wire::BrokerHeartbeatResponse>(heartbeat(1));
    EXPECT_EQ(report(3, synced), -1);
    assign(1, kDirectoryLost);
    EXPECT_EQ(report(3, synced), -1) << "broker 2 may still report";
    EXPECT_EQ(report(2, 40), 3);
}

TEST_F(UncleanRecovery, AnOrderElectsTheLongestLogThatIsThere) {
    restart(1);
    restart(2);
    report(1, 10);
    report(2, 20);
    wire::ElectLeadersRequest request;
    request.election_type = 1;
    request.topic_partitions.reset();
    run<wire::ElectLeadersResponse>(request);
    EXPECT_EQ(partition("t").leader, NodeId(2));
}

TEST_F(UncleanRecovery, ACleanStopDoesNotKeepAReplicaWithLostRecordsEligible) {
    for (const int32_t id : {1, 2, 3})
        restart(id, {.clean = true});
    EXPECT_EQ(report(3, 10, true), -1);
    EXPECT_EQ(report(1, 50), -1);
    EXPECT_EQ(report(2, 50), 1);
}

TEST_F(UncleanRecovery, ADamagedLogWaitsForAnEqualOneThatIsStillFenced) {
    for (const int32_t id : {1, 2, 3})
        restart(id);
    LogEnd log;
    log.end = Offset(50);
    report(2, log, true);
    report(3, 10);
    LogEnd damaged = log;
    damaged.damaged = damaged.lost_records = true;
    EXPECT_EQ(report(1, damaged), -1);
    EXPECT_EQ(report(2, log), 2);
}

TEST_F(UncleanRecovery, KafkaLeadsAsTheLastLeader) {
    restart(3, {.reports = false});
    restart(1);
    restart(2);
    report(1, 50);
    EXPECT_EQ(report(2, 50), 3);
}

TEST_F(UncleanRecovery, KafkaOnANewDiskDoesNotLead) {
    restart(1, {.reports = false});
    restart(2, {.reports = false});
    restart(3, {.reports = false, .disk = 1});
    EXPECT_FALSE(partition("t").has_leader());
    EXPECT_TRUE(partition("t").last_known_elr.empty());
}

/// Broker 1 wrote offset 100 in epoch 5 and was fenced. A later leader committed the records of
/// epoch 4 there, wrote nothing itself, and lost its disk. No checkpoint has that high watermark.
TEST_F(UncleanRecovery, AnEligibleReplicaWinsAgainstALaterUncommittedEpoch) {
    for (const int32_t id : {1, 2, 3})
        restart(id);
    EXPECT_EQ(partition("t").last_eligible, std::vector{NodeId(3)});
    LogEnd log;
    log.high_watermark = Offset(100);
    log.last_epoch = LeaderEpoch(4);
    log.end = Offset(105);
    report(3, log);
    log.last_epoch = LeaderEpoch(5);
    log.last_epoch_start = Offset(100);
    log.end = Offset(110);
    report(1, log);
    EXPECT_EQ(report(2, 0), 3);
    EXPECT_TRUE(partition("t").last_eligible.empty());
}

TEST_F(UncleanRecovery, TheLastEligibleReplicasAreInSnapshots) {
    restart(3);
    const Record record = make_partition_record({}, partition("t"), kMetadataVersionLatest);
    EXPECT_EQ(find_last_eligible(std::get<wire::PartitionRecord>(record.body).unknown_tags),
              std::vector{NodeId(3)});
}

TEST_F(UncleanRecovery, FewerReplicasWaitForTheRepairOfTheOneThatStays) {
    restart(3, {.clean = true});
    LogEnd damaged;
    damaged.damaged = true;
    ASSERT_EQ(report(3, damaged), 3);
    wire::AlterPartitionReassignmentsRequest request;
    request.topics.emplace_back().name = "t";
    request.topics[0].partitions.emplace_back().replicas = std::vector<int32_t>{3};
    run<wire::AlterPartitionReassignmentsResponse>(request);
    report(3, damaged);
    EXPECT_EQ(partition("t").replicas.size(), 3U);
    run<wire::BrokerHeartbeatResponse>(heartbeat(3));
    EXPECT_EQ(partition("t").replicas, std::vector{NodeId(3)});
}

TEST_F(UncleanRecovery, ALowerReplicationFactorWaitsForEachReplicaThatStays) {
    for (const int32_t id : {1, 2, 3}) {
        restart(id, {.confirms = true});
        run<wire::BrokerHeartbeatResponse>(heartbeat(id));
    }
    create(assigned("u", {{1, 2, 3}}));
    wire::AlterPartitionReassignmentsRequest request;
    request.topics.emplace_back().name = "u";
    request.topics[0].partitions.emplace_back().replicas = std::vector<int32_t>{2, 3};
    run<wire::AlterPartitionReassignmentsResponse>(request);
    const auto replicas_after = [this](int32_t id, int32_t epoch) {
        auto beat = heartbeat(id);
        beat.unknown_tags.add(encode_kept_replicas(
            {{controller.image().topics.find("u")->id, PartitionIndex(0), epoch}}));
        run<wire::BrokerHeartbeatResponse>(beat);
        return partition("u").replicas.size();
    };
    EXPECT_EQ(replicas_after(1, 1), 3U);
    EXPECT_EQ(replicas_after(2, 1), 3U);
    EXPECT_EQ(replicas_after(3, 0), 3U) << "of an earlier reassignment";
    EXPECT_EQ(replicas_after(3, 1), 2U);
}

TEST(LogEnds, AnEligibleReplicaWinsOnlyWhereTheLogsDiverge) {
    LogEnd later{{}, {}, {}, LeaderEpoch(7), Offset(110), Offset(0), Offset(90), Offset(120)};
    later.earlier_epochs = {{LeaderEpoch(4), Offset(0)}, {LeaderEpoch(5), Offset(100)}};
    wire::UnknownTags tags;
    tags.add(encode_log_ends({later}));
    EXPECT_EQ(find_log_ends(tags), std::vector{later});
    LogEnd older{{}, {}, {}, LeaderEpoch(4), Offset(0), Offset(0), Offset(90), Offset(101)};
    EXPECT_TRUE(holds_more(later, older));
    older.was_eligible = true;
    EXPECT_TRUE(holds_more(older, later));
    older.end = Offset(100);  // it has only lost its end
    EXPECT_TRUE(holds_more(later, older));
}

TEST(LogEnds, ALaterEpochWinsUnlessItContradictsWhatIsCommitted) {
    const auto log = [](int32_t epoch, int64_t since, int64_t committed, int64_t end) {
        return LogEnd{
            {},         {}, {}, LeaderEpoch(epoch), Offset(since), Offset(0), Offset(committed),
            Offset(end)};
    };
    EXPECT_TRUE(holds_more(log(2, 5, 5, 7), log(1, 0, 5, 10)));
    EXPECT_TRUE(holds_more(log(1, 0, 10, 10), log(2, 5, 5, 7)));
    EXPECT_TRUE(holds_more(log(2, 5, 7, 7), log(1, 0, 10, 10)));
    EXPECT_TRUE(holds_more(log(-1, 0, 20, 20), log(1, 0, 10, 10)));
    EXPECT_FALSE(holds_more(log(-1, 0, 0, 0), log(1, 0, 0, 10)));
}

}  // namespace
}  // namespace millrace::metadata
