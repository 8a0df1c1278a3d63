// include/millrace/mirroring/record_comparison.h: compares one partition with the source's.
//
// A pure state machine. Its driver reads both logs at position() with read_committed. The batches
// may be divided differently, and either cleaner may be ahead. A record that only one side has is
// no difference if its key ends with the same value on both. A difference counts only if it is seen
// twice.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/mirroring/batches.h"
#include "millrace/record/abort_filter.h"

namespace millrace::mirroring {

class RecordCursor;

struct LogPiece {
    Buffer batches{};  // the last one may be cut off
    std::vector<record::AbortedFrom> aborted{};
    Offset high_watermark = kNoOffset;
    bool is_last = false;  // the log has no further batch
};

/// Whether a copy that ends at `end` could take the first of these batches, if the source has any.
bool are_readable(const LogPiece& source, Offset end);

struct ComparisonGoal {
    Offset start{0};  // of the offsets that both logs have
    Offset end{0};
    Offset verified{0};     // an earlier comparison has read all below it
    bool is_whole = false;  // otherwise the first and the last batches, and samples
    bool is_copy_compacted = false;
    uint64_t seed = 0;
    Offset suspect = kNoOffset;  // it is read in any case
    bool may_source_be_compacted = true;
    /// If samples find records that only one side has, all that is not verified is read after them.
    bool follows_keys = false;
};

struct ComparisonResult {
    int64_t records = 0;    // equal ones
    int64_t bytes = 0;      // of the source
    int64_t undecided = 0;  // records that only one side has, and whose keys were not followed
    int64_t left = 0;       // offsets that a whole comparison has still to read
    Offset verified{0};     // all below it is equal
    std::string difference{};
    std::string problem{};  // why it ended early
    bool is_done = false;
    /// A comparison from here on shows the difference, or the keys that are undecided.
    Offset differs_from = kNoOffset;
};

class RecordComparison {
  public:
    /// Keys that one pass follows, in about 16 MiB. More take further passes.
    static constexpr size_t kKeysMax = 250'000;

    explicit RecordComparison(const ComparisonGoal& goal, size_t keys_max = kKeysMax);

    const ComparisonResult& result() const { return result_; }
    Offset position() const { return position_; }
    /// How much to read there, if the driver can afford `most`.
    size_t bytes_wanted(size_t most) const;

    /// False: one of them has no batch, and nothing has changed. It may run on any thread.
    /// REQUIRES (all three): not done.
    bool on_pieces(const LogPiece& source, const LogPiece& copy);
    /// One of the logs now starts here.
    void on_start(Offset start);
    void on_problem(std::string problem);

  private:
    /// A key's last record on each side, since the first one that only one side has.
    struct Key {
        static constexpr int64_t kTombstone = -1;
        static constexpr int64_t kUnseen = -2;
        int64_t source = kUnseen;
        int64_t copy = kUnseen;
    };

    bool compare(RecordCursor& source, RecordCursor& copy);
    bool take_common(const RecordCursor& source, const RecordCursor& copy);
    bool take_single(const RecordCursor& record, bool is_of_source);
    void advance(Offset reached, bool is_final);
    void end_samples();
    void end_pass(bool is_final);
    void begin_pass(Offset from);
    /// Reads again from `again`, unless this offset has differed before.
    void suspect(Offset offset, Offset again, std::string difference);
    void check_invariants() const;

    ComparisonGoal goal_;
    size_t keys_max_;
    Offset position_;
    std::vector<Offset> samples_;  // where to read next, descending; the last is the tail
    std::map<uint64_t, Key> keys_;
    Offset first_single_ = kNoOffset;  // no key of `keys_` has an earlier record on one side only
    Offset next_pass_ = kNoOffset;     // `keys_` was full here
    Offset counted_to_{0};             // equal records below it are in the result
    Offset undecided_from_ = kSourceOffsetMax;  // the keys of a log that still grows
    Offset suspect_ = kNoOffset;
    int rereads_ = 0;
    bool is_contiguous_ = true;
    bool is_sampling_ = false;  // it has left out offsets since the last record of a key
    /// This pass looks for earlier values of keys whose tombstone only one side has.
    bool looks_back_ = false;
    ComparisonResult result_;
};

}  // namespace millrace::mirroring
