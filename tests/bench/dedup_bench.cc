// tests/bench/dedup_bench.cc: what de-duplication adds to each record, and the memory of an id.
//
//     millrace_dedup_bench [IDS]
// Fills a window of IDS ids (default: a million) with 200-byte records, and prints one JSON object.
// Times are CPU time, less that of the check which a batch gets without de-duplication.
#include <fmt/core.h>
#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <string>

#include "millrace/base/rng.h"
#include "millrace/dedup/filter.h"

namespace {

using namespace millrace;
using record::CompressionType;

constexpr const char* kHeader = "message-id";
constexpr size_t kRecordBytes = 200;
constexpr size_t kBatchRecords = 80;  // the 16 KiB of Java's batch.size
constexpr size_t kMeasuredRecords = 200'000;

double cpu_nanos() {
    timespec time{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return static_cast<double>(time.tv_sec) * 1e9 + static_cast<double>(time.tv_nsec);
}

double allocated_bytes() {
    const struct mallinfo2 info = mallinfo2();
    return static_cast<double>(info.uordblks + info.hblkhd);
}

class Bench {
  public:
    explicit Bench(size_t ids) : filter_({kHeader, seconds(3600), ids}, 1) {
        Rng rng(1);
        while (text_.size() < 16'384) {
            text_ += fmt::format(R"({{"user":{},"event":"click","at":{}}},)", rng.below(100'000),
                                 rng.below(1'000'000));
        }
    }

    /// Nanoseconds for each record with the ids first, first + 1 and so on.
    double produce(size_t first, size_t records, CompressionType codec) {
        double nanos = 0;
        for (size_t done = 0; done < records; done += kBatchRecords) {
            Buffer batch = batch_from(first + done, codec);
            now_ = now_ + milliseconds(1);
            const TopicPartition name{"t", PartitionIndex(0)};
            const double before = cpu_nanos();
            const bool valid =
                record::validate_produce(batch, {}, name, WallMs{1000}, validate_scratch_).ok();
            const double start = cpu_nanos();
            if (!valid ||
                !filter_.validate(batch, {}, name, WallMs{1000}, validate_scratch_, scratch_)
                     .ok()) {
                std::abort();
            }
            filter_.on_stored(filter_.admit(batch, {}, true, now_, scratch_));
            filter_.trim(now_, UINT64_MAX);
            nanos += (cpu_nanos() - start) - (start - before);
        }
        return nanos / static_cast<double>(records);
    }
    double ids() const { return static_cast<double>(filter_.window().size()); }

  private:
    Buffer batch_from(size_t first, CompressionType codec) {
        record::BatchOptions options;
        options.compression = codec;
        builder_.start(options);
        for (size_t i = 0; i < kBatchRecords; ++i) {
            const std::string id = fmt::format("enrich:events:3:{}", first + i);
            const record::RecordHeader header{kHeader, ByteView(id)};
            const ByteView value = ByteView(text_).sub(i * kRecordBytes, kRecordBytes - 50);
            builder_.append({WallMs{1000}, value.sub(0, 8), value, &header, 1});
        }
        return builder_.finish();
    }

    dedup::Filter filter_;
    dedup::Scratch scratch_;
    record::ValidateScratch validate_scratch_;
    record::BatchBuilder builder_;
    std::string text_;
    Instant now_;
};

}  // namespace

int main(int argc, char** argv) {
    const size_t wanted = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 1'000'000;
    const size_t ids = std::clamp(wanted, kMeasuredRecords, dedup::kWindowIdsMax);
    Bench bench(ids);
    const double before = allocated_bytes();
    const double filling = bench.produce(0, ids, CompressionType::None);
    fmt::print(R"({{"ids": {}, "bytes_per_id": {:.1f}, "ns_per_record": {{"filling": {:.0f})", ids,
               (allocated_bytes() - before) / bench.ids(), filling);
    size_t next = ids + kBatchRecords;
    for (int id = 0; id < 5; ++id) {
        const CompressionType codec = *record::compression_from_id(id);
        fmt::print(R"(, "{}": {:.0f})", record::compression_name(codec),
                   bench.produce(next, kMeasuredRecords, codec));
        next += kMeasuredRecords;
    }
    fmt::print(", \"duplicates\": {:.0f}}}}}\n",
               bench.produce(next - kMeasuredRecords, kMeasuredRecords, CompressionType::None));
}
