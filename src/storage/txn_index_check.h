// src/storage/txn_index_check.h: a transaction index is used only when it is known to be right.
//
// It is known to be right if this process built it, or if the log's digests (segment_digests.h)
// have its checksum. Any other index is derived from the batches before its first use, and
// replaced if it differs. A log whose readers have met no transaction derives none.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "millrace/storage/log.h"
#include "storage/checked_batches.h"
#include "storage/txn_index.h"

namespace millrace::storage {

/// The first offset of each.
using OpenTransactions = std::map<ProducerId, Offset>;

/// Derives the transaction indexes of consecutive segments. It may run on any thread.
class AbortScan {
  public:
    /// `open`: the first offsets of the transactions that are open at the segment's base.
    AbortScan(Offset base, std::map<ProducerId, Offset> open);

    struct Part {
        uint64_t size = 0;  // of the segment
        Offset end;         // of its offsets
        Offset dense_from;  // see leaves_hole()
        uint64_t bytes_max = UINT64_MAX;
    };
    /// Goes on from position(). After a failure it can go on from there again.
    Status run(FileSource& file, const Part& part);
    void begin_segment(Offset base);

    Offset base() const { return base_; }
    uint64_t position() const { return position_; }
    const std::vector<AbortedEntry>& entries() const { return entries_; }
    bool met_transactions() const { return met_transactions_; }

  private:
    void take(const record::BatchView& header, std::optional<record::EndTxnMarker> marker);

    Offset base_;
    Offset next_offset_;
    uint64_t position_ = 0;
    std::map<ProducerId, Offset> open_;
    std::set<Offset> first_offsets_;  // of open_
    std::vector<AbortedEntry> entries_;
    bool met_transactions_ = false;
};

/// A log has one only while some of its indexes are unchecked.
struct TxnIndexCheck {
    std::shared_ptr<AbortScan> scan;
    uint32_t changes = 0;  // truncations and swaps before the scan began
    bool is_running = false;
    /// Bases of the segments that are to be checked. Those that a reader waits for come first.
    std::set<Offset> awaited;
    std::set<Offset> wanted;
    /// The last look at a producer snapshot.
    Offset snapshot_at = kNoOffset;
    Offset stable_at_snapshot = kNoOffset;
};

/// The transactions that are open at a segment's base. Nothing without a readable snapshot.
Result<std::optional<OpenTransactions>> open_at(const Log::State& log, Offset base);
/// Makes the indexes of these segments right. Busy: the check goes on in the background, or waits
/// for a repair. With `at_once`, a small segment is checked inside the call, as a look-up.
Status check_txn_indexes(Log::State& log, size_t first, size_t last, bool at_once);
/// The right entries of one index. Busy: as above.
Result<std::vector<AbortedEntry>> checked_aborts(Log::State& log, size_t index);
/// The aborted transactions that overlap [from, upper), with markers in the segment `first` or a
/// later one. Busy: as above.
Status collect_checked_aborts(Log::State& log, size_t first, Offset from, Offset upper,
                              std::vector<AbortedTransaction>& out);

}  // namespace millrace::storage
