// tests/unit/tiering/damage_test.cc: what stands in for damaged objects, or contradicts them.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/crc32c.h"
#include "millrace/base/rng.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/control_record.h"
#include "millrace/tiering/audit.h"
#include "millrace/tiering/continuation.h"
#include "millrace/tiering/presence.h"
#include "millrace/tiering/read_buffer.h"

namespace millrace::tiering::damage_test {

using Kind = TransactionStep::Kind;
using Pairs = std::vector<std::pair<int32_t, int64_t>>;

std::vector<EpochEntry> epochs_of(const Pairs& pairs) {
    std::vector<EpochEntry> epochs;
    epochs.reserve(pairs.size());
    for (const auto& [epoch, start] : pairs)
        epochs.push_back({LeaderEpoch(epoch), Offset(start)});
    return epochs;
}

RemoteSegment segment_of(int64_t start, int64_t end, const Pairs& epochs) {
    RemoteSegment segment;
    segment.id = {static_cast<uint64_t>(start) + 1, static_cast<uint64_t>(epochs.back().first)};
    segment.start = Offset(start);
    segment.end = Offset(end);
    segment.size = 100;
    segment.epochs = epochs_of(epochs);
    segment.state = SegmentState::CopyFinished;
    segment.txn_index_empty = true;
    return segment;
}

std::string flipped(std::string bytes, size_t bit) {
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << (bit % 8)));
    return bytes;
}

/// One record in leader epoch 4.
std::string batch_at(int64_t offset) {
    record::BatchOptions options;
    options.base_offset = Offset(offset);
    options.leader_epoch = LeaderEpoch(4);
    record::BatchBuilder builder;
    builder.start(options);
    builder.append({.timestamp = WallMs{1}, .value = ByteView("value")});
    return std::string(builder.finish().text());
}

ScanRequest whole_scan(const RemoteSegment& segment) {
    ScanRequest request;
    request.segment = segment;
    request.from = request.at.offset = segment.start;
    request.upper = segment.end + 1;
    request.max_bytes = UINT32_MAX;
    return request;
}

/// Random transactions of three producers, one step at each offset. All end.
struct History {
    explicit History(Rng& rng) {
        std::map<int64_t, std::vector<int64_t>> open;
        for (int64_t offset = 0; offset < 60 || !open.empty(); ++offset) {
            const int64_t producer = offset < 60 ? rng.between(0, 2) : open.begin()->first;
            Kind kind = rng.chance(1, 2) ? Kind::Abort : Kind::Commit;
            if (offset < 60 && rng.chance(2, 3)) kind = Kind::Batch;
            steps.push_back({ProducerId(producer), Offset(offset), kind});
            std::vector<int64_t>& batches = open[producer];
            if (kind == Kind::Batch) batches.push_back(offset);
            if (kind == Kind::Abort && !batches.empty()) {
                aborted.insert(batches.begin(), batches.end());
                index.push_back({{ProducerId(producer), Offset(batches.front())}, Offset(offset)});
            }
            if (kind != Kind::Batch) open.erase(producer);
        }
    }
    /// A consumer of [from, until) with this list drops exactly the aborted batches.
    bool is_read_correctly(std::vector<RemoteAbort> list, int64_t from, int64_t until) const {
        std::erase_if(list, [&](const RemoteAbort& one) { return one.marker < Offset(from); });
        std::set<ProducerId> dropping;
        for (int64_t offset = from; offset < until; ++offset) {
            std::erase_if(list, [&](const RemoteAbort& one) {
                if (one.transaction.first_offset > Offset(offset)) return false;
                dropping.insert(one.transaction.producer_id);
                return true;
            });
            const TransactionStep& step = steps[static_cast<size_t>(offset)];
            if (step.kind == Kind::Abort) dropping.erase(step.producer);
            if (step.kind == Kind::Batch &&
                dropping.contains(step.producer) != aborted.contains(offset)) {
                return false;
            }
        }
        return true;
    }
    /// A walk of the segment [20, 40) that goes no further than it must.
    TransactionWalk walk_for(int64_t until) const {
        TransactionWalk walk(Offset(20), Offset(40));
        while (!walk.has_decided(Offset(until))) {
            const TransactionStep& step = steps.at(static_cast<size_t>(walk.next().value));
            EXPECT_TRUE(walk.add({&step, 1}, walk.next() + 1).ok());
        }
        return walk;
    }

    std::vector<TransactionStep> steps;
    std::set<int64_t> aborted;
    std::vector<RemoteAbort> index;
};

TEST(TransactionWalks, HideExactlyTheAbortedBatchesWhateverTheIndexSays) {
    for (uint64_t seed = 0; seed < 3000; ++seed) {
        Rng rng(seed);
        const History history(rng);
        const int64_t from = rng.between(20, 39);
        const int64_t until = rng.between(from + 1, 40);
        std::vector<RemoteAbort> index = history.index;
        std::erase_if(index, [&](const RemoteAbort&) { return rng.chance(1, 5); });
        for (RemoteAbort& entry : index) {
            if (rng.chance(1, 4)) entry.transaction.producer_id = ProducerId(rng.between(0, 3));
            if (rng.chance(1, 4)) entry.transaction.first_offset = Offset(rng.between(0, 40));
            if (rng.chance(1, 4)) entry.marker = Offset(rng.between(20, 60));
        }
        ASSERT_TRUE(history.is_read_correctly(history.walk_for(until).aborts(index), from, until))
            << seed;
    }
}

TEST(TransactionWalks, KeepTheFirstOffsetsOfAnIntactIndex) {
    for (uint64_t seed = 0; seed < 300; ++seed) {
        Rng rng(seed);
        const History history(rng);
        for (const RemoteAbort& found : history.walk_for(40).aborts(history.index)) {
            const auto same = std::ranges::find(history.index, found.marker, &RemoteAbort::marker);
            ASSERT_TRUE(same != history.index.end() && same->transaction == found.transaction)
                << seed;
        }
    }
}

TEST(TransactionWalks, HaveALimit) {
    TransactionWalk walk(Offset(0), Offset(INT64_MAX));
    std::vector<TransactionStep> steps;
    while (steps.size() < 2 * TransactionWalk::kEntriesMax) {
        for (const Kind kind : {Kind::Batch, Kind::Abort})
            steps.push_back({ProducerId(1), Offset(std::ssize(steps)), kind});
    }
    EXPECT_TRUE(walk.add(steps, Offset(std::ssize(steps))).ok());
    EXPECT_EQ(walk.add({}, walk.next() + 1).errc(), Errc::Unsupported);
}

TEST(TransactionWalks, GetTheirStepsFromAScan) {
    std::string bytes = batch_at(0);
    for (const bool commit : {true, false}) {
        const Buffer marker = record::make_end_txn_batch(ProducerId(7), {}, {commit, {}}, {});
        store_big<int64_t>(marker.mutable_data(), commit ? 1 : 2);
        record::stamp_leader_epoch({marker.mutable_data(), marker.size()}, LeaderEpoch(4));
        bytes += marker.text();
    }
    ScanRequest request = whole_scan(segment_of(0, 2, {{4, 0}}));
    request.segment.size = static_cast<int32_t>(bytes.size());
    request.lists_transactions = true;
    const Scan scan = scan_batches(BufferChain(Buffer::copy_of(bytes)), request);
    ASSERT_EQ(scan.steps.size(), 2U);
    EXPECT_EQ(scan.steps[0].kind, Kind::Commit);
    EXPECT_EQ(scan.steps[1].kind, Kind::Abort);
    EXPECT_EQ(scan.steps[1].offset, Offset(2));
    EXPECT_EQ(scan.steps[1].producer, ProducerId(7));
}

TEST(FileChecks, LetNoFlippedOffsetOrEpochPassForAGap) {
    const std::string good = batch_at(0) + batch_at(1) + batch_at(2) + batch_at(3);
    RemoteSegment segment = segment_of(0, 3, {{4, 0}});
    segment.size = static_cast<int32_t>(good.size());
    for (const bool has_crc : {false, true}) {
        Manifest manifest = make_manifest({"t", {}, {}}, segment, {});
        if (has_crc) manifest.log_crc = crc32c(ByteView(good));
        size_t passed = 0;
        for (size_t bit = 0; bit < good.size() * 8; ++bit) {
            const std::string bytes = flipped(good, bit);
            FileCheck check(manifest, segment);
            check.add(ByteView(bytes));
            if (!check.has_passed()) continue;
            ++passed;
            ScanRequest request = whole_scan(segment);
            request.irregular = request.corrects_epochs = true;
            const Scan scan = scan_batches(BufferChain(Buffer::copy_of(bytes)), request);
            ASSERT_EQ(scan.records.flatten()->text(), good) << bit;
        }
        EXPECT_EQ(passed, has_crc ? 0U : 4U * 32) << "only the bits of the epochs";
    }
}

TEST(TimeIndexes, WithoutAChecksumSkipNoRecord) {
    // The record at each offset has ten times that as its timestamp.
    RemoteSegment segment = segment_of(0, 99, {{4, 0}});
    segment.max_timestamp = WallMs{990};
    std::string good;
    for (int32_t offset = 9; offset < 100; offset += 10) {
        uint8_t entry[12];
        store_big<int64_t>(entry, int64_t{offset} * 10);
        store_big(entry + 8, offset);
        good += ByteView(entry, sizeof entry).text();
    }
    const std::string json = encode_manifest(make_manifest({"t", {}, {}}, segment, {0, 120}));
    const OpenedSegment opened = *OpenedSegment::open(ByteView(json), segment, nullptr);
    const auto from = [&](const std::string& index, int64_t wanted) {
        return opened
            .locate(Buffer::copy_of(index), segment, Offset(0), Offset(99), WallMs{wanted * 10})
            .from.value;
    };
    EXPECT_EQ(from(good, 75), 59);
    for (int64_t wanted = 0; wanted < 100; ++wanted) {
        for (size_t bit = 0; bit < good.size() * 8; ++bit)
            ASSERT_LE(from(flipped(good, bit), wanted), wanted) << bit;
        for (size_t bytes = 0; bytes <= good.size(); ++bytes) {
            ASSERT_LE(from(std::string(bytes, '\0') + good.substr(bytes), wanted), wanted);
            ASSERT_LE(from(good.substr(bytes) + good.substr(0, bytes), wanted), wanted);
        }
    }
}

TEST(DamagedManifests, DoNotHideATransactionIndexOrPassForANewerVersion) {
    RemoteSegment segment = segment_of(0, 9, {{4, 0}});
    segment.txn_index_empty = false;
    Manifest manifest = make_manifest({"t", {}, {}}, segment, {8, 12, 10, 8, 34});
    const std::string of_kafka = encode_manifest(manifest);
    manifest.index_crcs.emplace();
    const std::string own = encode_manifest(manifest);
    for (size_t bit = 0; bit < own.size() * 8; ++bit) {
        ASSERT_NE(parse_manifest(flipped(own, bit)).status().errc(), Errc::Unsupported) << bit;
        if (bit >= of_kafka.size() * 8) continue;
        const Result<Manifest> parsed = parse_manifest(flipped(of_kafka, bit));
        ASSERT_TRUE(!parsed.ok() || parsed->has_transaction_index) << bit;
    }
}

struct StoredEpochs : ::testing::Test {
    StoredEpochs() {
        catalog.insert(segment_of(10, 19, {{1, 10}, {2, 14}}));
        catalog.insert(segment_of(20, 29, {{2, 20}}));
        catalog.insert(last);
    }
    std::string confirmed(const std::string& text) const {
        const auto epochs = confirmed_epochs(catalog, last, text);
        return epochs.ok() ? epochs->to_text() : "refused";
    }
    std::optional<UnreadableRange> unreadable(const Pairs& pairs, int64_t log_start = 10) const {
        const std::vector<EpochEntry> epochs = epochs_of(pairs);
        return first_unreadable({.catalog = catalog,
                                 .log_start = Offset(log_start),
                                 .local_start = Offset(40),
                                 .high_watermark = Offset(50),
                                 .log_end = Offset(50),
                                 .epochs = epochs},
                                false);
    }

    const std::string good = "0\n4\n1 10\n2 14\n5 30\n7 36\n";
    const Pairs all{{1, 10}, {2, 14}, {5, 30}, {7, 36}};
    const RemoteSegment last = segment_of(30, 39, {{5, 30}, {7, 36}});
    Catalog catalog;
};

TEST_F(StoredEpochs, AreCorrectedByTheSegmentsRecords) {
    for (size_t bit = 0; bit < good.size() * 8; ++bit) {
        auto epochs = confirmed_epochs(catalog, last, flipped(good, bit));
        ASSERT_TRUE(epochs.ok()) << bit;
        epochs->truncate_from_start(Offset(10));
        ASSERT_EQ(epochs->to_text(), good) << bit;
    }
    for (const char* text : {"", "0\n0\n", "0\n2\n1 10\n2 14\n"})
        EXPECT_EQ(confirmed(text), good);
}

TEST_F(StoredEpochs, ChooseBetweenBranchesButAreNotGuessed) {
    catalog.insert(segment_of(25, 34, {{3, 25}}));
    EXPECT_EQ(confirmed(good), good);
    EXPECT_EQ(confirmed(""), "refused");
}

TEST_F(StoredEpochs, AreNotDerivedAcrossAGap) {
    catalog.erase(segment_of(20, 29, {{2, 20}}).id);
    EXPECT_EQ(confirmed(good), good);
    EXPECT_EQ(confirmed(""), "refused");
}

TEST_F(StoredEpochs, DecideWhichOffsetsCannotBeRead) {
    EXPECT_FALSE(unreadable(all));
    const auto older = unreadable({{1, 10}, {2, 14}, {7, 36}});
    EXPECT_EQ(older.value().range, (OffsetRange{Offset(30), Offset(40)}));
    EXPECT_FALSE(older->has_segment);

    const Uuid middle = catalog.segments()[1].id;
    catalog.set_missing(middle, true);
    EXPECT_EQ(unreadable(all).value().range, (OffsetRange{Offset(20), Offset(30)}));
    EXPECT_FALSE(unreadable(all, 30));
    catalog.set_missing(middle, false);

    catalog.erase(catalog.segments()[0].id);
    EXPECT_EQ(unreadable(all).value().range, (OffsetRange{Offset(10), Offset(20)}));
    catalog.note_deleted({Offset(19), LeaderEpoch(2)});
    EXPECT_FALSE(unreadable(all)) << "the log start is about to follow";
}

TEST(UnreadableObjects, AreDamagedWhileAnAbsentStoreIsNot) {
    for (const std::string tag : {"", "found"}) {
        SegmentAudit audit({"t", {}, {}}, segment_of(0, 9, {{4, 0}}), {});
        while (!audit.result()) {
            const size_t count = audit.begin_round().size();
            auto refused = env::ObjectResponse::failure(env::ObjectOutcome::Unavailable, "EIO");
            refused.tag = tag;
            for (size_t i = 0; i < count; ++i)
                audit.on_response(i, i == 0 ? refused : env::ObjectResponse(), {});
            audit.end_round();
        }
        EXPECT_EQ(audit.result()->kind,
                  tag.empty() ? AuditResult::Kind::Unknown : AuditResult::Kind::Damaged);
    }
}

TEST(PlacesOfASegment, StandInForTheOffsetIndexUntilTheObjectsReturn) {
    constexpr uint64_t kFar = ReadBuffer::kPlaceDistanceBytes;
    ReadBuffer buffer(kFar);
    CachedSegment& segment = buffer.segment({}, {}, {});
    segment.lacks_index = true;
    segment.keep_place({kFar, Offset(50)});
    segment.keep_place({kFar + 1, Offset(60)});
    EXPECT_EQ(segment.place_for(Offset(49), Offset(5)).offset, Offset(5));
    EXPECT_EQ(segment.place_for(Offset(70), Offset(5)).position, kFar);
    buffer.note_missing(segment, true);
    EXPECT_TRUE(segment.lacks_index);
    buffer.note_missing(segment, false);
    EXPECT_FALSE(segment.lacks_index);
}

}  // namespace millrace::tiering::damage_test
