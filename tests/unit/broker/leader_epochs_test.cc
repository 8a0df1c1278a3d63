// tests/unit/broker/leader_epochs_test.cc: what waits at a partition when its leader epoch changes.
#include <gtest/gtest.h>

#include <optional>

#include "millrace/broker/conditional_append.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/coordinator/group_request.h"
#include "millrace/storage/log_damage.h"
#include "unit/broker/node_world.h"

namespace millrace::broker {
namespace {

constexpr NodeId kSelf{1};
constexpr NodeId kFirst{7};
constexpr NodeId kSecond{8};

/// The test plays the controller and the other brokers for one partition.
class LeaderEpochs : public ::testing::Test, public NodeWorld {
  protected:
    struct Append final : PartitionRequest<AppendRecords> {
        void on_answered() override {}
        /// Nothing while it waits.
        std::optional<ErrorCode> error() const {
            return waits() ? std::nullopt : std::optional(parts.front().outcome.error);
        }
    };

    void create(const std::string& topic = "t",
                const std::vector<std::pair<std::string, std::string>>& configs = {}) {
        start();
        create_topic(topic, 1, configs);
        led_ = partition(topic, 0);
        state_ = *node->shard().image().topics.partition(led_->topic_id(), PartitionIndex(0));
        change(0, kSelf, {kSelf, kFirst, kSecond});
    }
    void change(int32_t epochs, NodeId leader, const std::vector<NodeId>& isr,
                const std::vector<NodeId>& others = {}) {
        state_.leader = leader;
        state_.leader_epoch.value += epochs;
        ++state_.partition_epoch;
        state_.replicas = state_.isr = isr;
        state_.replicas.insert(state_.replicas.end(), others.begin(), others.end());
        ASSERT_TRUE(led_->apply(state_).ok());
        node->shard().coordinators().on_image();
    }
    AppendRecords::Part part(const record::BatchOptions& options = {}) {
        record::BatchBuilder builder;
        builder.start(options);
        record::NewRecord record;
        record.timestamp = clock.wall();
        record.value = ByteView("value");
        builder.append(record);
        AppendRecords::Part made;
        made.topic_id = led_->topic_id();
        made.partition = PartitionIndex(0);
        made.batch = builder.finish();
        return made;
    }
    std::shared_ptr<Append> send(int16_t acks = -1, const record::BatchOptions& options = {}) {
        auto append = std::make_shared<Append>();
        append->terms = {acks, seconds(5)};
        append->parts.push_back(part(options));
        ask_partitions<AppendRecords>(node->shard(), append);
        return append;
    }
    /// The follower has the whole log.
    ErrorCode fetch(NodeId follower, int32_t epochs_behind = 0) {
        run(milliseconds(1));
        PartitionFetch asked;
        asked.fetch_offset = led_->log().log_end_offset().value;
        asked.current_leader_epoch = state_.leader_epoch.value - epochs_behind;
        asked.replica = follower;
        asked.replica_eligible = true;
        const ErrorCode error = led_->read(asked).error;
        run(milliseconds(1));
        return error;
    }

    Partition* led_ = nullptr;
    metadata::PartitionImage state_;
};

TEST_F(LeaderEpochs, ARequestWaitsForTheNewIsrInTheNextEpoch) {
    create();
    const auto append = send();
    change(1, kSelf, {kSelf, kFirst});
    EXPECT_EQ(fetch(kFirst, 1), ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(append->error(), std::nullopt);
    fetch(kFirst);
    EXPECT_EQ(append->error(), ErrorCode::None);
    EXPECT_EQ(led_->log().leader_epochs().epoch_at(Offset(0)), LeaderEpoch(0));
}

TEST_F(LeaderEpochs, ARequestEndsWhenTheOnlyMissingFollowerIsRemoved) {
    create();
    const auto append = send();
    fetch(kFirst);
    change(1, kSelf, {kSelf, kFirst});
    EXPECT_EQ(append->error(), ErrorCode::None);
}

TEST_F(LeaderEpochs, NothingIsAcknowledgedBelowTheMinimumIsr) {
    create("t", {{"min.insync.replicas", "2"}});
    const auto append = send();
    run(milliseconds(1));
    change(1, kSelf, {kSelf}, {kFirst});
    run(seconds(4));
    EXPECT_EQ(append->error(), std::nullopt);
    run(seconds(1));
    EXPECT_EQ(append->error(), ErrorCode::RequestTimedOut);
    EXPECT_EQ(led_->high_watermark(), Offset(0));
}

TEST_F(LeaderEpochs, ARequestFailsIfAnotherBrokerLeadsOrMayHaveLed) {
    create();
    const auto skipped = send();
    change(2, kSelf, {kSelf});
    EXPECT_EQ(skipped->error(), ErrorCode::NotLeaderOrFollower);
    EXPECT_FALSE(led_->leads_since(LeaderEpoch(0)));
    change(0, kSelf, {kSelf, kFirst});
    const auto deposed = send();
    change(1, kFirst, {kSelf, kFirst});
    EXPECT_EQ(deposed->error(), ErrorCode::NotLeaderOrFollower);
}

TEST_F(LeaderEpochs, ARequestGoesOnWaitingForItsSync) {
    create("t", {{"flush.messages", "1"}});
    const auto append = send(1);
    timers.run_posted();
    ASSERT_GT(led_->log().written_end_offset(), led_->log().recovery_point());
    change(1, kSelf, {kSelf});
    EXPECT_EQ(append->error(), std::nullopt);
    EXPECT_EQ(led_->high_watermark(), Offset(0));
    run(milliseconds(1));
    EXPECT_EQ(append->error(), ErrorCode::None);
    EXPECT_EQ(led_->log().recovery_point(), Offset(1));
}

TEST_F(LeaderEpochs, AnUnknownProducerIsNotTakenForOneOfAnotherLeader) {
    create();
    change(1, kSelf, {kSelf});
    record::BatchOptions options;
    options.producer_id = ProducerId(5);
    options.producer_epoch = ProducerEpoch(0);
    options.base_sequence = 3;
    const auto append = send(-1, options);
    run(milliseconds(1));
    EXPECT_NE(append->error(), ErrorCode::NotLeaderOrFollower);
}

TEST_F(LeaderEpochs, FollowersAreCalledUntilTheyFetchInTheEpoch) {
    create();
    change(1, kSelf, {kSelf, kFirst});
    const auto calls_in = [&](Duration time) {
        const uint64_t before = node->shard().follower_calls();
        run(time);
        return node->shard().follower_calls() - before;
    };
    EXPECT_EQ(calls_in(milliseconds(100)), 0U) << "an idle partition needs nobody";
    const auto append = send();
    EXPECT_GE(calls_in(milliseconds(100)), 4U);
    run(seconds(3));
    EXPECT_LE(calls_in(seconds(1)), 3U) << "a follower that is down is called less often";
    fetch(kFirst);
    EXPECT_EQ(calls_in(seconds(3)), 0U);
}

TEST_F(LeaderEpochs, BatchesWaitInOrderForAnExpectedElection) {
    create();
    change(1, kFirst, {kFirst, kSelf});
    EXPECT_EQ(send()->error(), ErrorCode::NotLeaderOrFollower);
    led_->expect_election(LeaderEpoch(2));
    const auto first = send();
    const auto second = send();

    record::BatchOptions options;
    options.producer_id = ProducerId(5);
    options.producer_epoch = ProducerEpoch(0);
    options.base_sequence = 0;
    options.is_transactional = true;
    EXPECT_EQ(send(-1, options)->error(), ErrorCode::NotLeaderOrFollower)
        << "its transaction was not verified";
    std::optional<ErrorCode> conditional;
    append_if_at(node->shard(), part(), {-1, seconds(5)}, Offset(0),
                 [&](const ProduceOutcome& outcome) { conditional = outcome.error; });
    run(milliseconds(1));
    EXPECT_EQ(conditional, ErrorCode::NotLeaderOrFollower) << "the end of the log was not compared";

    EXPECT_EQ(first->error(), std::nullopt);
    change(1, kSelf, {kSelf});
    run(milliseconds(1));
    EXPECT_EQ(first->parts.front().outcome.base_offset, 0);
    EXPECT_EQ(second->parts.front().outcome.base_offset, 1);
    EXPECT_EQ(second->error(), ErrorCode::None);
}

TEST_F(LeaderEpochs, TheWaitForAnElectionEnds) {
    create();
    change(1, kFirst, {kFirst, kSelf});
    led_->expect_election(LeaderEpoch(2));
    const auto late = send();
    run(milliseconds(1001));
    EXPECT_EQ(late->error(), ErrorCode::NotLeaderOrFollower);
    led_->expect_election(LeaderEpoch(2));
    EXPECT_EQ(send()->error(), ErrorCode::NotLeaderOrFollower) << "once for each epoch";

    led_->expect_election(LeaderEpoch(3));
    const auto overtaken = send();
    change(3, kSecond, {kSecond, kSelf});
    EXPECT_EQ(overtaken->error(), ErrorCode::NotLeaderOrFollower);
    EXPECT_EQ(led_->log().log_end_offset(), Offset(0));
}

TEST_F(LeaderEpochs, NoFollowerTruncatesOffsetsThatTheLeaderLacks) {
    create();
    for (int i = 0; i < 8; ++i) {
        if (i == 5) change(2, kSelf, {kSelf, kFirst});
        send(1);
        run(milliseconds(1));
    }
    const auto answer = [&](int32_t epoch, storage::OffsetRange missing) {
        storage::LogDamage damage;
        damage.missing.add(missing);
        EXPECT_TRUE(storage::store_damage(led_->log(), damage).ok());
        PartitionFetch asked;
        asked.fetch_offset = 7;
        asked.last_fetched_epoch = epoch;
        asked.current_leader_epoch = state_.leader_epoch.value;
        asked.replica = kFirst;
        const PartitionRead read = led_->read(asked);
        if (read.extras && read.extras->diverging) return read.extras->diverging->end_offset;
        EXPECT_EQ(read.error, ErrorCode::KafkaStorageError);
        return kNoOffset;
    };
    const auto listed = [&] {
        return led_->offset_for_leader_epoch(0, state_.leader_epoch.value).error;
    };
    EXPECT_EQ(answer(0, {Offset(2), Offset(5)}), Offset(5));
    EXPECT_EQ(listed(), ErrorCode::None);
    EXPECT_EQ(answer(0, {Offset(5), Offset(6)}), kNoOffset);
    EXPECT_EQ(listed(), ErrorCode::KafkaStorageError);
    EXPECT_EQ(answer(0, {Offset(6), Offset(7)}), kNoOffset);
    EXPECT_EQ(answer(0, {Offset(7), Offset(8)}), Offset(5));
    // The leader does not know epoch 1.
    EXPECT_EQ(answer(1, {Offset(2), Offset(4)}), kNoOffset);
    EXPECT_EQ(answer(1, {}), Offset(5));
}

TEST_F(LeaderEpochs, ACoordinatorStaysWhileItsBrokerLeads) {
    settings["offsets.topic.num.partitions"] = "1";
    create(kOffsetsTopic);
    std::vector<ErrorCode> answers;
    const auto commit = [&] {
        wire::OffsetCommitRequest request;
        request.group_id = "g";
        request.topics.emplace_back().name = "t";
        request.topics.front().partitions.emplace_back().committed_offset = 5;
        node->shard().coordinators().run_group(
            PartitionIndex(0),
            [asked = coordinator::GroupRequest(request)](auto& machine, const auto& tick, auto id,
                                                         auto& out) {
                machine.run(tick, id, {9, "c", "/127.0.0.1"}, asked, out);
            },
            Reply<coordinator::GroupResponse>([&](const coordinator::GroupResponse& response) {
                const auto& topics = std::get<wire::OffsetCommitResponse>(response).topics;
                answers.push_back(static_cast<ErrorCode>(topics.at(0).partitions.at(0).error_code));
            }));
        run(milliseconds(100));
    };
    commit();
    change(1, kSelf, {kSelf, kFirst});
    commit();
    EXPECT_TRUE(answers.empty());
    fetch(kFirst);
    EXPECT_EQ(std::exchange(answers, {}), std::vector(2, ErrorCode::None));
    commit();
    change(2, kSelf, {kSelf, kFirst});
    EXPECT_EQ(answers, std::vector(1, ErrorCode::NotCoordinator));
}

}  // namespace
}  // namespace millrace::broker
