// src/mirroring/overlap.cc: compares the records that the target and the source both have.
#include "millrace/mirroring/batches.h"
#include "mirroring/record_cursor.h"

namespace millrace::mirroring {

Result<Overlap> compare_overlap(ByteView local, ByteView source, Offset from, bool is_compacted) {
    Offset end = from;
    for (record::BatchIterator walk(local); walk.next();)
        end = walk.header().next_offset();
    RecordCursor ours(local, end);
    RecordCursor theirs(source, end);
    Overlap overlap;
    for (; theirs.peek(); theirs.pop()) {
        if (theirs.offset() < from) continue;
        while (ours.peek() && ours.offset() < theirs.offset())
            ours.pop();
        if (!ours.status().ok()) return overlap;  // it was copied as it is, or awaits its repair
        const bool is_common = ours.peek() && ours.offset() == theirs.offset();
        if (is_common ? !ours.equals(theirs) : !is_compacted) {
            overlap.differs_at = theirs.offset();
            return overlap;
        }
        overlap.equal_records += is_common ? 1 : 0;
    }
    if (theirs.status().ok() || theirs.status().errc() == Errc::LimitExceeded) return overlap;
    return {Errc::Corrupt,
            "the last copied batch cannot be read again: " + theirs.status().message()};
}

bool contradicts_mark(ByteView source, const LastBatch& mark) {
    for (RecordCursor theirs(source, mark.end); theirs.peek(); theirs.pop()) {
        if (theirs.offset() == mark.end - 1) return theirs.timestamp() > mark.max_timestamp;
    }
    return false;
}

}  // namespace millrace::mirroring
