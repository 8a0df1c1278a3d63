// tests/unit/storage/batch_search_test.cc: batches inside a record never become batches of the log.
#include "millrace/base/endian.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/unconfirmed_offsets.h"
#include "storage/checked_batches.h"
#include "unit/storage/log_fixture.h"

namespace millrace::storage {
namespace {

/// Twelve batches of ten records. The last record of one has a piece of another segment.
class NestedSegment {
  public:
    NestedSegment(size_t outer, int64_t first_inner, size_t cut_bytes) {
        std::string piece;
        for (int64_t i = 0; i < 6; ++i)
            piece += placed(first_inner + i, 1, "inner");
        piece.resize(piece.size() - cut_bytes);
        for (size_t i = 0; i < 12; ++i) {
            starts.push_back(static_cast<uint32_t>(bytes.size()));
            bytes += placed(static_cast<int64_t>(i) * 10, 10, i == outer ? piece : "value");
        }
        starts.push_back(static_cast<uint32_t>(bytes.size()));
    }

    /// The numbers of the batches that a repair keeps. `uncertain` counts those that it doubts.
    std::vector<size_t> kept(const std::string& damaged, const BatchEvidence& evidence = {}) {
        support::SimDisk disk;
        disk.put("/segment", damaged);
        const auto file = disk.open("/segment", env::OpenMode::ReadOnly).value();
        CheckedBatches walk(*file, {.size = damaged.size(), .offsets = {Offset(0), kOffsetMax}});
        std::vector<size_t> found;
        for (uncertain = 0;;) {
            if (walk.next().value()) {
                const auto start = std::ranges::find(starts, walk.batch().position());
                EXPECT_NE(start, starts.end()) << "a value has become a batch";
                found.push_back(static_cast<size_t>(start - starts.begin()));
                uncertain += walk.is_batch_certain() ? 0 : 1;
            } else if (walk.problem() == nullptr || !walk.skip_damage(false, evidence).value()) {
                return found;
            }
        }
    }
    std::string without_headers(std::initializer_list<size_t> batches) const {
        std::string damaged = bytes;
        for (const size_t batch : batches)
            damaged.replace(starts[batch], 70, 70, '\0');
        return damaged;
    }

    std::string bytes;
    std::vector<uint32_t> starts;
    int uncertain = 0;

  private:
    static std::string placed(int64_t offset, int records, const std::string& last_value) {
        record::BatchBuilder builder;
        builder.start({});
        for (int i = 1; i <= records; ++i) {
            record::NewRecord record;
            record.value = ByteView(last_value).sub(0, i == records ? last_value.size() : 1);
            builder.append(record);
        }
        const Buffer batch = builder.finish();
        store_big(batch.mutable_data(), offset);
        return std::string(batch.text());
    }
};

TEST(BatchSearch, AFlippedBitCostsOnlyItsBatch) {
    for (const size_t outer : {2U, 11U}) {
        // Some of these sizes let a flipped length lead exactly to an inner batch.
        for (size_t cut = 0; cut < 73; ++cut) {
            NestedSegment segment(outer, static_cast<int64_t>(outer) * 10 + 1, cut);
            for (size_t bit = record::kLengthAt * 8; bit < record::kBatchHeaderBytes * 8; ++bit) {
                if (bit / 32 == record::kLeaderEpochAt / 4) continue;
                std::string damaged = segment.bytes;
                char& byte = damaged[segment.starts[outer] + bit / 8];
                byte = static_cast<char>(byte ^ (1 << bit % 8));
                ASSERT_EQ(segment.kept(damaged).size(), 11U) << cut << " " << bit;
                ASSERT_EQ(segment.uncertain, 0);
            }
        }
    }
}

TEST(BatchSearch, ATornBatchGivesNoneOfItsContents) {
    NestedSegment segment(11, 111, 0);
    for (size_t size = segment.starts[11]; size < segment.bytes.size(); ++size)
        ASSERT_EQ(segment.kept(segment.bytes.substr(0, size)).size(), 11U) << size;
}

TEST(BatchSearch, BatchesAfterALostHeaderAreUncertainUpToAnIndexedOne) {
    NestedSegment segment(2, 21, 0);
    EXPECT_EQ(segment.kept(segment.without_headers({2})).size(), 11U);
    EXPECT_EQ(segment.uncertain, 9);
    EXPECT_EQ(segment.kept(segment.without_headers({2}), {{segment.starts[5]}}).size(), 11U);
    EXPECT_EQ(segment.uncertain, 2);
}

TEST(BatchSearch, BatchesBetweenTwoLostHeadersNeedTheIndex) {
    NestedSegment segment(2, 21, 0);
    const std::string damaged = segment.without_headers({2, 8});
    EXPECT_EQ(segment.kept(damaged), (std::vector<size_t>{0, 1, 9, 10, 11}));
    EXPECT_EQ(segment.kept(damaged, {{segment.starts[5]}}).size(), 10U);
}

TEST(BatchSearch, AStartUsesTheIndexFromBeforeItsRecovery) {
    LogWorld w;
    w.config->index_interval_bytes = 200;
    ASSERT_TRUE(w.create().ok());
    for (int i = 0; i < 12; ++i)
        ASSERT_TRUE(w.append({}).ok());
    ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
    const char* const path = "/data/t-0/00000000000000000000.log";
    std::string bytes = w.world.disk.contents(path);
    for (const size_t batch : {2U, 8U})
        bytes.replace(bytes.size() / 12 * batch, 30, 30, '\0');
    w.world.disk.put(path, bytes);
    ASSERT_TRUE(w.load({false, 11, 0, 12, true}).ok());
    EXPECT_EQ(damage_of(*w.log).missing.to_string(), "2-2, 8-8");
}

TEST(BatchSearch, TheOnlyReplicaReportsUncertainBatches) {
    for (const bool is_only : {false, true}) {
        LogWorld w;
        w.is_only_replica = is_only;
        ASSERT_TRUE(w.create().ok());
        for (int i = 0; i < 12; ++i)
            ASSERT_TRUE(w.append({}).ok());
        ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
        const char* const path = "/data/t-0/00000000000000000000.log";
        std::string bytes = w.world.disk.contents(path);
        w.world.disk.put(path, bytes.replace(bytes.size() / 12 * 8, 30, 30, '\0'));
        ASSERT_TRUE(w.load({false, 11, 0, 12, true}).ok());
        EXPECT_EQ(unconfirmed_of(*w.log).served.contains({Offset(9), Offset(12)}), is_only);
    }
}

TEST(BatchSearch, AnyDamagedStretchLeavesTheOtherBatchesAndAddsNone) {
    for (uint64_t seed = 1; seed <= 3000 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        const size_t outer = rng.below(12);
        NestedSegment segment(outer, static_cast<int64_t>(outer * 10 + rng.below(15)),
                              rng.below(2) * (2 + rng.below(60)));
        std::string damaged = segment.bytes;
        const size_t from = rng.below(damaged.size());
        const size_t to = std::min(damaged.size(), from + 32 + rng.below(512));
        for (size_t at = from; at < to; ++at)
            damaged[at] = static_cast<char>(seed % 3 == 0 ? rng.next() : seed % 3 - 2);
        const std::vector<size_t> kept = segment.kept(damaged);
        for (size_t i = 0; i < 12; ++i) {
            if (segment.starts[i + 1] > from && segment.starts[i] < to) continue;
            EXPECT_EQ(std::ranges::count(kept, i), 1) << i;
        }
    }
}

}  // namespace
}  // namespace millrace::storage
