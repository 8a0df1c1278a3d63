// include/millrace/storage/log_digest.h: checksums of what a log gives its readers. Pure.
//
// A digest has one sum for each bucket of offsets. Buckets are aligned to a power of two, so the
// digests of two replicas can be compared although they cover other offsets or segments.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "millrace/record/batch.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

class Log;
class SegmentScrub;

struct DigestGoal {
    static constexpr int32_t kBucketsMax = 1024;

    OffsetRange offsets;
    /// Only the last committed value of each key below `end` counts, which compaction leaves as it
    /// is. Otherwise each batch with records counts.
    bool by_key = false;
    Offset end{0};
    int32_t buckets_max = kBucketsMax;

    bool is_valid() const {
        return offsets.begin >= Offset(0) && !offsets.empty() && offsets.end <= end &&
               end.value <= INT64_MAX / 4 && buckets_max >= 2 && buckets_max <= kBucketsMax;
    }
    /// A bucket has 2 to this power of offsets. Both REQUIRE is_valid().
    int bucket_bits() const;
    size_t buckets() const;
    Offset read_end() const { return by_key ? end : offsets.end; }
    friend bool operator==(const DigestGoal&, const DigestGoal&) = default;
};

struct LogDigest {
    DigestGoal goal;
    /// Less than the goal's offsets if the local log starts later, or has too many keys.
    OffsetRange covered{};
    std::vector<uint64_t> sums{};  // one for each of the goal's buckets
    /// A cleaner may have changed the batches, although the topic is not compacted now.
    bool may_be_cleaned = false;
};

struct DigestMatch {
    OffsetRange compared;
    OffsetRanges differing;
};
DigestMatch match_digests(const LogDigest& one, const LogDigest& other);

/// Takes the batches of one log in their order. For one thread at a time.
class LogDigester {
  public:
    /// About 64 MiB, and at most half as much again for the records of open transactions.
    static constexpr size_t kKeysMax = size_t{1} << 20;

    /// REQUIRES: goal.is_valid().
    explicit LogDigester(const DigestGoal& goal, size_t keys_max = kKeysMax);
    ~LogDigester();
    LogDigester(const LogDigester&) = delete;
    LogDigester& operator=(const LogDigester&) = delete;

    const DigestGoal& goal() const { return digest_.goal; }
    /// False for a batch outside the goal, or one that it has had.
    bool wants(const record::BatchView& header) const;
    /// `stored` is the whole batch or old message, and is needed only by key. `is_aborted` is
    /// what a fetch would tell a consumer. REQUIRES: wants().
    void add(const record::BatchView& header, ByteView stored, bool is_aborted);
    /// Some batches were left out or have changed, so there will be no digest.
    void spoil() { is_spoiled_ = true; }
    void note_cleaned() { digest_.may_be_cleaned = true; }
    bool wants_more() const { return !is_spoiled_ && next_ < goal().read_end(); }
    bool is_complete() const { return next_ >= goal().read_end(); }
    /// Linear in the keys. `local_start` is the log's after the last batch was read.
    std::optional<LogDigest> finish(Offset local_start);

  private:
    class LastValues;
    void count(Offset offset, uint64_t hash);

    LogDigest digest_;
    int bucket_bits_;
    Offset next_;
    std::unique_ptr<LastValues> values_;  // by key
    bool is_spoiled_ = false;
};

/// A digest needs the transaction indexes. False while they are checked in the background.
bool prepare_digest(Log& log);
/// SegmentScrub::plan() for a scrub that also gives its batches to `digester`, if there is one.
std::shared_ptr<SegmentScrub> plan_scrub(Log& log, Offset from,
                                         std::shared_ptr<LogDigester> digester);

}  // namespace millrace::storage
