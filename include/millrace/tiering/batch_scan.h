// include/millrace/tiering/batch_scan.h: finds and checks the batches of a remote segment.
//
// The bytes are untrusted. A batch's checksum covers neither its offset nor its leader epoch, so
// these are compared with the batch before it and with the segment's record.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/storage/log_types.h"
#include "millrace/tiering/segment.h"

namespace millrace::tiering {

/// The start of a batch, or the end of the segment.
struct ScanPlace {
    uint64_t position = 0;
    /// The offset after the batch before it. If it is unknown, the batch must end below
    /// ScanRequest::from.
    Offset offset = kNoOffset;
};

struct ScanRequest {
    RemoteSegment segment;
    ScanPlace at;
    Offset from;
    Offset upper;  // exclusive
    /// Set: no batches are wanted, but the first record with this timestamp or a later one.
    std::optional<WallMs> time;
    uint64_t max_bytes = 0;
    bool min_one_batch = false;
    uint64_t usual_batch_bytes_max = UINT64_MAX;
    /// Accept what would be Odd, as in a segment that was once compacted. It has passed a
    /// FileCheck.
    bool irregular = false;
    /// The segment is another cluster's. Its leader epochs are not checked, and are returned as -1.
    bool foreign = false;
    /// With `irregular`: no checksum covers the leader epochs, so those of `segment` are returned.
    bool corrects_epochs = false;
    /// Scan::steps are wanted instead of Scan::records.
    bool lists_transactions = false;
};

/// A transactional batch or a marker.
struct TransactionStep {
    enum class Kind : uint8_t { Batch, Commit, Abort };
    ProducerId producer;
    Offset offset;
    Kind kind = Kind::Batch;
};

struct Scan {
    enum class End : uint8_t {
        Found,      // `records`, or `record`
        TooLarge,   // the first batch exceeds `max_bytes`
        More,       // go on at `next`, with at least `needed_bytes`
        Exhausted,  // the segment has nothing that is wanted
        Odd,        // a gap, another epoch or a huge batch at `next`: possible, but rare
        Damaged,    // at `next`
    };
    End end = End::Exhausted;
    ScanPlace first;  // of `records`
    ScanPlace next;
    uint64_t needed_bytes = 0;
    BufferChain records;         // whole batches
    bool transactional = false;  // some of `records` are
    std::vector<TransactionStep> steps;
    storage::TimestampOffset record;
    const char* problem = "";
    uint64_t fingerprint = 0;  // equal if the same problem is met again
};

/// `bytes` are in memory, and begin at `request.at`. Good batches before a problem are Found.
Scan scan_batches(const BufferChain& bytes, const ScanRequest& request);

/// A batch without records for the offsets [from, upper), as compaction leaves them. A consumer
/// passes a gap with it. It covers at most 2^31 offsets.
Buffer empty_batch(Offset from, Offset upper, LeaderEpoch epoch);

struct RemoteAbort {
    storage::AbortedTransaction transaction;
    Offset marker;
};
/// Appends the aborts of a transaction index that began below `upper`, and whose markers are in
/// [from, until). True: no later marker belongs to such a transaction. Corrupt: nothing was added.
Result<bool> collect_aborts(ByteView txn_index, Offset from, Offset until, Offset upper,
                            std::vector<RemoteAbort>& out);

}  // namespace millrace::tiering
