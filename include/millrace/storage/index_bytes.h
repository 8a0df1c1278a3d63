// include/millrace/storage/index_bytes.h: look-ups in a segment's index files, held in memory.
//
// The bytes are untrusted. A trailing partial entry is ignored, and results may be wrong but are
// never negative. The caller checks a position against the size of the segment.
#pragma once

#include <cstdint>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/time.h"

namespace millrace::storage {

/// Position of a batch at or before the one that holds `offset`. `base` is the segment's.
uint64_t indexed_position(ByteView offset_index, Offset base, Offset offset);
/// An offset at or before the first record whose timestamp is at least `target`.
Offset indexed_offset(ByteView time_index, Offset base, WallMs target);

}  // namespace millrace::storage
