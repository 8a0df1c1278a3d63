// tests/unit/storage/record_removal_test.cc: what each reason keeps, and what can come back.
#include "millrace/storage/record_removal.h"

#include "millrace/storage/aside_reader.h"
#include "millrace/storage/set_aside.h"
#include "millrace/storage/unconfirmed_offsets.h"
#include "unit/storage/witness_world.h"

namespace millrace::storage {
namespace {

/// Four segments of five records, an hour apart.
class RemovalWorld : public WitnessWorld {
  public:
    static constexpr int64_t kEnd = 20;

    RemovalWorld() {
        begin();
        topic_id = log->topic_id();
        for (int64_t offset = 0; offset < kEnd; ++offset) {
            if (offset % 5 == 0) roll();
            put("key");
            world.clock.advance(seconds(3600));
        }
        EXPECT_TRUE(log->flush_blocking().ok());
    }
    Removal because(RemovalReason reason) { return {reason, now(), UINT64_MAX}; }
    bool gives_back(int64_t offset, int32_t leader_epoch = 0) {
        const AsideQuery query{
            {"t", PartitionIndex(0)}, topic_id, Offset(offset), LeaderEpoch(leader_epoch)};
        const std::string batches = reader.read(world.disk, {"/data"}, query)->batches;
        record::BatchIterator walk{ByteView(batches)};
        const bool has_one = walk.next();
        EXPECT_TRUE(!has_one || (walk.valid_crc() && walk.header().base_offset() == query.offset));
        return has_one;
    }
    std::string given_back() {
        OffsetRanges all;
        for (int64_t step = 0; step < kEnd; ++step) {
            const Offset offset(step * 7 % kEnd);
            if (gives_back(offset.value)) all.add({offset, offset + 1});
        }
        return all.empty() ? "" : all.to_string();
    }

    Uuid topic_id;
    AsideReader reader;
};

TEST(RecordRemoval, OnlyTheWordOfOneWitnessSetsRecordsAside) {
    using Way = bool (*)(RemovalWorld&, const Removal&);
    const std::vector<std::pair<const char*, Way>> ways{
        {"7-19", [](auto& w, auto& why) { return remove_from(*w.log, Offset(7), why).ok(); }},
        {"0-11", [](auto& w, auto& why) { return remove_below(*w.log, Offset(12), why).ok(); }},
        {"0-19", [](auto& w, auto& why) { return remove_below(*w.log, Offset(20), why).ok(); }},
        {"0-19", [](auto& w, auto& why) { return remove_all(*w.log, why).ok(); }},
        {"0-19", [](auto& w, auto& why) { return restart_at(*w.log, Offset(99), why).ok(); }},
        {"0-19", [](auto& w, auto& why) {
             return remove_log(*w.store, {"t", PartitionIndex(0)}, why.reason).ok();
         }}};
    for (const auto& [kept, way] : ways) {
        for (const RemovalReason reason : {RemovalReason::Order, RemovalReason::OneWitness}) {
            RemovalWorld w;
            ASSERT_TRUE(way(w, w.because(reason)));
            EXPECT_EQ(w.given_back(), reason == RemovalReason::Order ? "" : kept);
            EXPECT_FALSE(w.gives_back(8, 1)) << "another leader epoch";
            w.topic_id = Uuid::from_random_bits(77, 77);
            EXPECT_EQ(w.given_back(), "") << "another topic of that name";
        }
    }
}

TEST(RecordRemoval, ARestartRemembersWhetherTheStartWasExplained) {
    for (const RemovalReason reason : {RemovalReason::Order, RemovalReason::OneWitness}) {
        RemovalWorld w;
        ASSERT_TRUE(remove_below(*w.log, Offset(12), w.because(reason)).ok());
        w.shut_down(true);
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.log->log_start_offset(), Offset(12));
        EXPECT_EQ(is_start_deliberate(*w.log), reason == RemovalReason::Order);
    }
}

TEST(RecordRemoval, AnUnreadableBlockDoesNotFailTheLog) {
    RemovalWorld w;
    w.world.disk.make_unreadable(RemovalWorld::path(RemovalWorld::name_of(10, SegmentFile::Log)),
                                 0);
    EXPECT_TRUE(remove_below(*w.log, Offset(12), w.because(RemovalReason::OneWitness)).ok());
    EXPECT_TRUE(restart_at(*w.log, Offset(99), w.because(RemovalReason::OneWitness)).ok());
    EXPECT_EQ(w.given_back(), "0-9, 15-19");
}

TEST(RecordRemoval, ATruncationWaitsForSpace) {
    RemovalWorld w;
    Removal removal = w.because(RemovalReason::OneWitness);
    removal.may_wait = true;
    removal.spare_bytes = 1;
    EXPECT_EQ(remove_from(*w.log, Offset(7), removal).status().errc(), Errc::Busy);
    EXPECT_EQ(w.log->log_end_offset(), Offset(20));
    removal.spare_bytes = UINT64_MAX;
    EXPECT_TRUE(remove_from(*w.log, Offset(7), removal).ok());
    EXPECT_EQ(w.given_back(), "7-19");
}

TEST(RecordRemoval, ATruncationThatCannotWaitReportsWhatItCouldNotCopy) {
    RemovalWorld w;
    Removal removal = w.because(RemovalReason::OneWitness);
    removal.spare_bytes = 1;
    ASSERT_TRUE(remove_from(*w.log, Offset(7), removal).ok());
    EXPECT_EQ(w.given_back(), "10-19");
    EXPECT_EQ(unconfirmed_of(*w.log).uncompared.to_string(), "7-9");
}

TEST(RecordRemoval, WithoutSpaceForACopyTheActiveSegmentIsRolledAndRenamed) {
    RemovalWorld w;
    Removal removal = w.because(RemovalReason::OneWitness);
    removal.spare_bytes = 0;
    removal.may_roll = true;
    ASSERT_TRUE(remove_below(*w.log, Offset(20), removal).ok());
    EXPECT_EQ(w.given_back(), "0-19");
}

TEST(RecordRemoval, ARejectedLogDoesNotComeBack) {
    RemovalWorld w;
    ASSERT_TRUE(reject_log(*w.store, {"t", PartitionIndex(0)}).ok());
    EXPECT_EQ(w.given_back(), "");
}

TEST(RecordRemoval, ADamagedFileGivesNoOtherBatch) {
    RemovalWorld w;
    ASSERT_TRUE(remove_below(*w.log, Offset(5), w.because(RemovalReason::OneWitness)).ok());
    const SetAsideFile file = expire_set_aside(w.world.disk, "/data", {}, UINT64_MAX)->at(0);
    EXPECT_EQ(file.topic, "t");
    const std::string intact = w.world.disk.contents(file.path);
    for (size_t bit = 0; bit < intact.size() * 8; ++bit) {
        std::string bytes = intact;
        bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
        w.world.disk.put(file.path, bytes);
        const auto found = AsideReader().read(
            w.world.disk, {"/data"}, {w.log->partition(), w.topic_id, Offset(0), LeaderEpoch(0)});
        ASSERT_TRUE(intact.starts_with(found->batches)) << bit;
    }
}

TEST(RecordRemoval, RetentionExplainsAStartWhereverTheSegmentsEnd) {
    RemovalWorld w;
    const auto explains = [&](int64_t start, int64_t leader_end = RemovalWorld::kEnd) {
        return retention_explains(*w.log, Offset(start), Offset(leader_end), w.now());
    };
    EXPECT_TRUE(explains(0));
    EXPECT_FALSE(explains(1));
    w.config->retention_ms = seconds(3600).millis() * 27 / 2;
    EXPECT_TRUE(explains(7));
    EXPECT_FALSE(explains(8));
    w.config->retention_ms = -1;
    w.config->retention_bytes = static_cast<int64_t>(w.log->size_bytes() * 2 / 5);
    EXPECT_TRUE(explains(12));
    EXPECT_FALSE(explains(13));
    EXPECT_TRUE(explains(30, 38));
    EXPECT_FALSE(explains(30, 35));
    w.config->cleanup_delete = false;
    EXPECT_FALSE(explains(12));
}

}  // namespace
}  // namespace millrace::storage
