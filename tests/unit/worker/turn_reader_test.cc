// tests/unit/worker/turn_reader_test.cc: each committed record of a range once, whatever the log.
#include "worker/turn_reader.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/batch_validate.h"
#include "millrace/record/control_record.h"
#include "worker/partition_watch.h"

namespace millrace::worker {
namespace {

struct ModelLog {
    struct Aborted {
        record::AbortedFrom start;
        int64_t marker = 0;
    };
    std::vector<Buffer> batches;
    std::vector<Aborted> aborted;
    std::map<int64_t, std::string> committed;
    int64_t end = 0;
    ErrorCode error = ErrorCode::None;

    /// Records `step` offsets apart. Returns them by offset.
    std::map<int64_t, std::string> append(int count, record::BatchOptions options, int step = 1) {
        options.base_offset = Offset(end);
        record::BatchBuilder builder;
        builder.start(options);
        std::map<int64_t, std::string> values;
        for (int delta = 0; delta < count * step; delta += step) {
            const std::string& value = values[end + delta] = std::to_string(end + delta);
            builder.append_at(delta, {WallMs{1}, {}, ByteView(value)});
        }
        batches.push_back(builder.finish(count * step));
        end += count * step + 1;
        return values;
    }
};

/// Answers as a broker does: only the first batch of a response is sure to be whole.
struct ModelNode final : TopicReads {
    std::vector<Fetched> fetch(Uuid /*id*/, const std::vector<table::Range>& ranges) override {
        std::vector<Fetched> all;
        size_t left = fetch_bytes;
        bool is_first = true;
        for (const table::Range& range : ranges) {
            const ModelLog& log = logs.at(range.partition);
            std::string bytes;
            for (const Buffer& batch : log.batches) {
                if (record::BatchView(batch).next_offset().value <= range.from) continue;
                const size_t size =
                    std::exchange(is_first, false) ? batch.size() : std::min(left, batch.size());
                bytes += batch.text().substr(0, size);
                left -= std::min(left, size);
            }
            all.push_back({range.partition, log.error, Buffer::copy_of(bytes), {}});
            for (const ModelLog::Aborted& one : log.aborted) {
                if (one.marker >= range.from) all.back().aborted.push_back(one.start);
            }
        }
        return all;
    }
    int64_t end_of_epoch(const std::string&, const table::LedPartition&, int32_t) override {
        return -1;
    }
    Result<wire::ServiceResponse> call_service(const wire::ServiceRequest&) override {
        return Status(Errc::Unsupported, "no services");
    }
    std::map<int32_t, ModelLog> logs;
    size_t fetch_bytes = size_t{1} << 20;
};

ModelLog random_log(Rng& rng) {
    ModelLog log;
    std::map<int64_t, std::pair<int64_t, std::map<int64_t, std::string>>> open;  // by producer
    const auto end_transaction = [&](int64_t producer) {
        const bool commit = rng.chance(1, 2);
        const Buffer marker = record::make_end_txn_batch(ProducerId(producer), ProducerEpoch(0),
                                                         {commit, CoordinatorEpoch(0)}, WallMs{1});
        record::stamp_base_offset({marker.mutable_data(), marker.size()}, Offset(log.end));
        log.batches.push_back(marker);
        if (commit) log.committed.merge(open[producer].second);
        if (!commit) log.aborted.push_back({{ProducerId(producer), open[producer].first}, log.end});
        log.end += 1;
        open.erase(producer);
    };
    for (int i = 0; i < 30; ++i) {
        const int64_t producer = rng.between(0, 3);
        if (open.contains(producer) && rng.chance(1, 3)) end_transaction(producer);
        if (rng.chance(1, 8)) log.end += rng.between(1, 9);  // compaction
        record::BatchOptions options;
        options.leader_epoch = LeaderEpoch(i / 10);
        options.compression = static_cast<record::CompressionType>(rng.below(5));
        const auto count = static_cast<int>(rng.below(6));
        const auto step = static_cast<int>(rng.between(1, 2));
        if (producer == 0) {
            log.committed.merge(log.append(count, options, step));
            continue;
        }
        options.is_transactional = true;
        options.producer_id = ProducerId(producer);
        options.producer_epoch = ProducerEpoch(0);
        options.base_sequence = 0;
        if (!open.contains(producer)) open[producer].first = log.end;
        open[producer].second.merge(log.append(count, options, step));
    }
    while (!open.empty())
        end_transaction(open.begin()->first);
    return log;
}

using ReadValues = std::vector<std::pair<int64_t, std::string>>;

std::map<int32_t, ReadValues> read_to_end(TurnReader& reader) {
    std::map<int32_t, ReadValues> all;
    while (const RecordChunk* chunk = reader.next()) {
        EXPECT_LE(chunk->records.size(), RecordChunk::kRecordsMax);
        for (const columns::Record& one : chunk->records) {
            all[one.partition].emplace_back(one.offset, one.value->text());
        }
    }
    return all;
}

TEST(TurnReader, GivesEachCommittedRecordOfItsRangesOnce) {
    for (uint64_t seed = 1; seed <= 150; ++seed) {
        Rng rng(seed);
        ModelNode node;
        node.fetch_bytes = rng.below(3000);
        std::vector<table::Range> ranges;
        for (int32_t partition = 0; partition < 3; ++partition) {
            const ModelLog& log = node.logs[partition] = random_log(rng);
            const int64_t from = rng.between(0, log.end - 1);
            ranges.push_back({partition, 2, from, rng.between(from + 1, log.end)});
        }
        TurnReader reader(node, "t", {}, ranges);
        auto read = read_to_end(reader);
        for (const table::Range& range : ranges) {
            const auto& committed = node.logs[range.partition].committed;
            const ReadValues wanted(committed.lower_bound(range.from),
                                    committed.lower_bound(range.to));
            ASSERT_EQ(read[range.partition], wanted) << "seed " << seed;
            ASSERT_EQ(reader.reached().at(range.partition).offset, range.to) << "seed " << seed;
        }
        ASSERT_FALSE(reader.problem());
    }
}

TEST(TurnReader, SplitsALargeBatchIntoChunks) {
    ModelNode node;
    record::BatchOptions options;
    options.compression = record::CompressionType::Zstd;
    options.leader_epoch = LeaderEpoch(7);
    const auto values = node.logs[0].append(40'000, options);
    TurnReader reader(node, "t", {}, {{0, 7, 0, node.logs[0].end}});
    const auto first = static_cast<int64_t>(reader.next()->records.size());
    EXPECT_EQ(reader.reached().at(0), (table::Position{first, 7}));
    EXPECT_EQ(read_to_end(reader)[0], ReadValues(values.find(first), values.end()));
}

Buffer batch_of_large_values(int count, size_t bytes) {
    record::BatchOptions options;
    options.compression = record::CompressionType::Zstd;
    record::BatchBuilder builder;
    builder.start(options);
    for (int delta = 0; delta < count; ++delta) {
        const std::string value(bytes, static_cast<char>('a' + delta % 26));
        builder.append_at(delta, {WallMs{1}, {}, ByteView(value)});
    }
    return builder.finish(count - 1);
}

TEST(TurnReader, StreamsABatchThatIsTooLargeToHoldWhole) {
    constexpr size_t kValueBytes = 300'000;
    constexpr int kCount = 100;
    static_assert(kCount * kValueBytes > record::RecordReader::kWholeBatchBytesMax);
    ModelNode node;
    node.logs[0].batches.push_back(batch_of_large_values(kCount, kValueBytes));
    TurnReader reader(node, "t", {}, {{0, 0, 0, kCount}});
    int64_t next = 0;
    while (const RecordChunk* chunk = reader.next()) {
        for (const columns::Record& one : chunk->records) {
            ASSERT_EQ(one.offset, next);
            const std::string expected(kValueBytes, static_cast<char>('a' + next++ % 26));
            ASSERT_TRUE(one.value.value_or(ByteView()).text() == expected);
        }
    }
    EXPECT_EQ(next, kCount);
    EXPECT_FALSE(reader.problem());
}

TEST(TurnReader, StopsAtARecordThatIsTooLargeToHold) {
    ModelNode node;
    node.logs[0].batches.push_back(batch_of_large_values(1, record::kRebuiltRecordBytesMax + 1));
    TurnReader reader(node, "t", {}, {{0, 0, 0, 1}});
    EXPECT_TRUE(read_to_end(reader)[0].empty());
    EXPECT_NE(reader.problem().value_or(table::Paused()).cause.find("128 MiB"), std::string::npos);
}

TEST(TurnReader, StopsOnlyThePartitionWithADamagedBatch) {
    ModelNode node;
    for (const int32_t partition : {0, 0, 0, 1, 1, 1})
        node.logs[partition].append(2, {});
    node.logs[0].batches[1].mutable_data()[record::kBatchHeaderBytes] ^= 1;
    TurnReader reader(node, "t", {}, {{0, 0, 0, 9}, {1, 0, 0, 9}});
    auto read = read_to_end(reader);
    EXPECT_EQ(read[0].size(), 2U);
    EXPECT_EQ(read[1].size(), 6U);
    EXPECT_EQ(reader.reached().at(0).offset, 3);
    ASSERT_TRUE(reader.problem());
    EXPECT_EQ(reader.problem()->cause,
              "the batch of t-0 at offset 3 cannot be read: its checksum is wrong");
}

TEST(TurnReader, LeavesOutPartitionsThatFailOrGiveNothing) {
    for (const ErrorCode error : {ErrorCode::FencedLeaderEpoch, ErrorCode::KafkaStorageError}) {
        ModelNode node;
        for (const int32_t partition : {0, 2})
            node.logs[partition].append(2, {});
        node.logs[0].error = error;
        node.logs[1] = {};
        TurnReader reader(node, "t", {}, {{0, 0, 0, 3}, {1, 0, 0, 3}, {2, 0, 0, 3}});
        EXPECT_EQ(read_to_end(reader).size(), 1U);
        EXPECT_EQ(reader.reached(), (std::map<int32_t, table::Position>{{2, {3, -1}}}));
        EXPECT_EQ(reader.problem().has_value(), error == ErrorCode::KafkaStorageError);
    }
}

TEST(PartitionWatch, KnowsSinceWhenTheOldestRecordWaits) {
    PartitionWatch watch({4, 1});
    EXPECT_FALSE(watch.led(100));
    watch.observe({4, 0, 0, 99}, WallMs{1});  // another leader epoch
    watch.observe({4, 1, 5, 5}, WallMs{2});
    EXPECT_EQ(watch.progress().waiting_since_ms, -1);
    for (int64_t i = 1; i <= 1000; ++i)
        watch.observe({4, 1, 5, 5 + i}, WallMs{i * 1000});
    EXPECT_EQ(watch.progress().waiting_since_ms, 1000);
    watch.set_captured(505);
    EXPECT_LE(watch.progress().waiting_since_ms, 501'000);
    EXPECT_GT(watch.progress().waiting_since_ms, 450'000);
    EXPECT_EQ(watch.led(100)->waiting_bytes, 50'000);
    watch.set_captured(1005);
    EXPECT_EQ(watch.progress(), (worker_link::PartitionProgress{4, 1, 1005, 1005, -1}));
}

}  // namespace
}  // namespace millrace::worker
