// include/millrace/share/log_batches.h: where the record batches of a read begin and end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/result.h"
#include "millrace/record/abort_filter.h"

namespace millrace::share {

struct LogBatch {
    int64_t first = 0;
    int64_t last = 0;
    uint32_t position = 0;  // in the bytes that were read
    uint32_t bytes = 0;
    bool deliverable = true;  // false: it has no records, or its transaction was aborted
};

inline constexpr size_t kListedBatchesMax = 2048;

/// The first whole batches of `records`. Only the headers of large batches are read.
/// Errc::Corrupt: the first batch has an impossible header. Other errors are the file's.
Result<std::vector<LogBatch>> list_batches(const ChainPiece& records,
                                           std::vector<record::AbortedFrom> aborted);

/// Appends a part of `records` without copying it.
void append_part(BufferChain& to, const ChainPiece& records, size_t position, size_t bytes);

}  // namespace millrace::share
