// include/millrace/mirroring/partition_copy.h: the copy of one partition, as a pure state machine.
//
// Its position is the log's end. What else it knows is kept in metadata::MirrorNotes. After every
// interruption it compares the last copied records with the source's before it takes new ones.
// Owner: broker/mirror, on the partition's leader.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "millrace/metadata/mirror_state.h"
#include "millrace/mirroring/batches.h"

namespace millrace::mirroring {

/// So long the source's log may end below the target's. A new leader's high watermark lags.
inline constexpr Duration kSourceBehindTimeMax = seconds(30);
/// A copy that runs may lag so long, however short delete.retention.ms is.
inline constexpr int64_t kStaleLagMsMin = 60'000;
inline constexpr int kUnreadableAttempts = 3;

struct Moment {
    Instant at;
    WallMs wall;
};

struct TargetLog {
    Offset local_start;  // the log start, if only the object store has records
    Offset end;
    Offset high_watermark;
    LeaderEpoch epoch;
    std::optional<Offset> first_unstable{};
    bool is_compacted = false;
    int64_t delete_retention_ms = 0;
};

/// One partition of a Fetch response without an error.
struct SourceAnswer {
    Offset high_watermark;
    Offset last_stable = kNoOffset;
    Offset log_start = kNoOffset;
    Buffer records{};
    Buffer local_records{};  // from PartitionCopy::overlap_start(), if that has a value
    std::vector<OpenTransaction> open_transactions{};  // the target's, if PartitionCopy::skips()
};

struct CopyOutput {
    std::optional<metadata::MirrorFailure> failure;  // without its partition
    int64_t skipped = 0;                             // offsets that the source has deleted
    BufferChain append;
    Duration pause;  // before the next fetch
};

class PartitionCopy {
  public:
    /// `current`: the log has all that the source had at that time.
    PartitionCopy(Instant caught_up, WallMs current, LastBatch last = {})
        : caught_up_at_(caught_up), contact_(current), current_at_(current), last_(last) {}

    /// The offset of the next fetch. Answers belong to the last one.
    Offset on_fetch(const TargetLog& log);
    void on_answer(Moment now, const TargetLog& log, const SourceAnswer& answer,
                   const ProducerIdMap& producer_ids, CopyOutput& out);
    void on_appended(Instant now, Offset log_end);
    /// The fetch was out of range, and the source's log starts here.
    void on_source_start(Instant now, const TargetLog& log, Offset start, CopyOutput& out);
    void on_unreadable(const std::string& cause, CopyOutput& out);
    /// `last`: the last response that covered the partition, if there was one.
    void on_interrupted(std::optional<Moment> last);

    /// Where the target's records must be read for this answer.
    std::optional<Offset> overlap_start(const TargetLog& log, ByteView records) const;
    bool skips() const { return asked_ > asked_at_end_; }
    bool is_checked() const { return check_ == Check::Passed; }
    bool is_caught_up() const { return is_caught_up_; }
    Instant caught_up_at() const { return caught_up_at_; }
    Offset source_end() const { return source_end_; }
    /// As of the last answer that continued the copy. The target's log start follows it.
    Offset source_start() const { return confirmed_start_; }
    int64_t skipped() const { return skipped_; }
    WallMs current_at() const { return current_at_; }
    const LastBatch& last_batch() const { return last_; }
    bool is_transactional() const { return is_transactional_; }

  private:
    enum class Check : uint8_t { LastBatch, Wide, Passed };

    /// They hold for every answer of a source: invalid values are refused before they are kept.
    void check_invariants() const;
    void check_output(const TargetLog& log, const CopyOutput& out) const;
    void judge_answer(Moment now, const TargetLog& log, const SourceAnswer& answer,
                      const ProducerIdMap& producer_ids, CopyOutput& out);
    void on_source_behind(Instant now, const TargetLog& log, CopyOutput& out);
    /// Retention has emptied the log, and only `last_` can be compared.
    bool has_only_mark(const TargetLog& log) const;
    bool passes_check(const TargetLog& log, const SourceAnswer& answer, CopyOutput& out);
    bool lags_beyond_tombstones(WallMs now, const TargetLog& log, Offset source_end);
    bool lacks_markers(const TargetLog& log, const SourceAnswer& answer);
    void take(Moment now, const TargetLog& log, const SourceAnswer& answer,
              const ProducerIdMap& producer_ids, CopyOutput& out);

    Check check_ = Check::LastBatch;
    Offset asked_ = kNoOffset;
    Offset asked_at_end_ = kNoOffset;  // the log's end then
    Offset source_start_ = kNoOffset;  // since the last interruption
    Offset confirmed_start_ = kNoOffset;
    Offset source_end_ = kNoOffset;
    Offset counted_to_ = kNoOffset;   // deleted offsets below it are in `skipped_`, or do not count
    Offset stale_below_ = kNoOffset;  // the source may have removed tombstones below it
    Offset decided_below_ = kNoOffset;  // a last stable offset of the source
    Offset decided_by_ = kNoOffset;     // a later high watermark: their markers are below it
    Instant behind_since_ = Instant::never();
    Instant caught_up_at_;
    WallMs contact_;
    WallMs current_at_;                              // the copy has all that the source had then
    std::optional<std::pair<WallMs, Offset>> mark_;  // a later end of the source, not copied yet
    LastBatch last_;
    int64_t skipped_ = 0;
    int unreadable_ = 0;
    bool is_caught_up_ = false;
    bool is_transactional_ = false;  // a copied batch is
};

}  // namespace millrace::mirroring
