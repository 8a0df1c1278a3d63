// tests/unit/storage/log_prefix_test.cc: replicas of one history agree, and a lost entry is found.
#include "millrace/storage/log_prefix.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "millrace/base/rng.h"

namespace millrace::storage {
namespace {

/// Each has a producer of its own, and a batch at each offset before its marker.
struct PastTransaction {
    Offset first;
    Offset marker;
    bool is_aborted = false;
};

struct PrefixReplica {
    Offset log_start;
    Offset local_start;
    Offset log_end;
    bool has_lost_snapshot = false;

    LogPrefix describe(const std::vector<PastTransaction>& history, Offset end) const {
        LogPrefix prefix{
            .end = std::max(end, local_start), .log_start = log_start, .log_end = log_end};
        ProducerId id(0);
        for (const PastTransaction& one : history) {
            ++id.value;
            const Offset first = std::max(one.first, has_lost_snapshot ? local_start : log_start);
            const bool is_open = one.marker >= log_end;
            if (first < prefix.end && one.marker >= prefix.end && (is_open || one.is_aborted))
                prefix.transactions[id] = {first, !is_open};
        }
        return prefix;
    }
};

std::vector<NodeId> differing_prefixes(const std::vector<PastTransaction>& history,
                                       const std::vector<PrefixReplica>& replicas) {
    PrefixRounds rounds;
    while (!rounds.done()) {
        std::vector<PrefixRounds::Answer> answers;
        answers.reserve(replicas.size());
        for (const PrefixReplica& replica : replicas)
            answers.push_back({NodeId(static_cast<int32_t>(answers.size())),
                               replica.describe(history, rounds.end())});
        rounds.on_round(answers);
    }
    return rounds.transactions().replicas;
}

TEST(LogPrefix, OnlyALostTransactionIsADifference) {
    for (uint64_t seed = 0; seed < 2000; ++seed) {
        Rng rng(seed);
        const auto from = [&](int64_t least) {
            return Offset(least + static_cast<int64_t>(rng.next() % 20));
        };
        std::vector<PastTransaction> history(8);
        for (PastTransaction& one : history) {
            one.first = from(from(0).value);
            one.marker = from(from(one.first.value + 1).value);
            one.is_aborted = rng.next() % 2 == 0;
        }
        std::vector<PrefixReplica> replicas(3);
        for (PrefixReplica& replica : replicas)
            replica = {from(0), from(21), from(41)};
        ASSERT_TRUE(differing_prefixes(history, replicas).empty()) << seed;
        replicas[2].has_lost_snapshot = true;
        history.push_back({replicas[2].local_start - 1, Offset(40), true});
        ASSERT_EQ(differing_prefixes(history, replicas), std::vector{NodeId(2)}) << seed;
    }
}

TEST(LogPrefix, AProducerMayBeAbsentOnlyAfterItsExpiry) {
    for (const int64_t expiry : {99, 100}) {
        const LogPrefix empty{
            .end = Offset(9), .log_start = Offset(9), .expired_before = WallMs{expiry}};
        std::vector<PrefixRounds::Answer> answers{{NodeId(1), empty}, {NodeId(2), empty}};
        answers[1].prefix.producers[ProducerId(5)] = {Offset(8), WallMs{100}};
        PrefixRounds rounds;
        rounds.on_round(answers);
        EXPECT_EQ(rounds.lacking_producers().contains(NodeId(1)), expiry == 99);
        EXPECT_FALSE(rounds.lacking_producers().contains(NodeId(2)));
    }
}

TEST(LogPrefix, ALaterStartIsWrongWithoutACauseOrByAnOrderThatIsNotOutvoted) {
    using Cause = LogPrefix::StartCause;
    const auto is_wrong = [](Cause cause, size_t followers, size_t like_leader = 0) {
        std::vector<PrefixRounds::Answer> answers(followers + 1,
                                                  {NodeId(2), {Offset(9), Offset(9), cause}});
        answers[0] = {NodeId(1), {}};
        answers.insert(answers.end(), like_leader, {NodeId(3), {}});
        PrefixRounds rounds;
        rounds.on_round(answers);
        EXPECT_EQ(rounds.later_start().offsets.end, Offset(9));
        return rounds.is_start_wrong(PrefixRounds::Expiry::Local);
    };
    EXPECT_TRUE(is_wrong(Cause::Unknown, 1));
    EXPECT_TRUE(is_wrong(Cause::Order, 2));
    EXPECT_TRUE(is_wrong(Cause::Order, 1));
    EXPECT_FALSE(is_wrong(Cause::Order, 1, 1));
    EXPECT_FALSE(is_wrong(Cause::Deletion, 2));
}

}  // namespace
}  // namespace millrace::storage
