// src/storage/index_bytes.cc: look-ups in a segment's index files, held in memory.
#include "millrace/storage/index_bytes.h"

#include <algorithm>

#include "millrace/base/endian.h"
#include "storage/offset_index.h"
#include "storage/time_index.h"

namespace millrace::storage {
namespace {

/// How many entries begin with a big-endian Key of at most `target`, if the keys rise.
template <class Key>
size_t entries_not_above(ByteView index, size_t entry_bytes, int64_t target) {
    size_t low = 0;
    size_t high = index.size / entry_bytes;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (load_big<Key>(index.data + middle * entry_bytes) <= target) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint64_t position_in_entry(ByteView offset_index, size_t entry) {
    const int32_t position =
        load_big<int32_t>(offset_index.data + entry * OffsetIndex::kEntryBytes + 4);
    return static_cast<uint64_t>(std::max(position, 0));
}

}  // namespace

uint64_t indexed_position(ByteView offset_index, Offset base, Offset offset) {
    const size_t count =
        entries_not_above<int32_t>(offset_index, OffsetIndex::kEntryBytes, offset - base);
    return count == 0 ? 0 : position_in_entry(offset_index, count - 1);
}

Offset indexed_offset(ByteView time_index, Offset base, WallMs target) {
    if (target.value <= 0) return base;
    // An entry with the target's own timestamp names the last offset of the wanted batch.
    const size_t count =
        entries_not_above<int64_t>(time_index, TimeIndex::kEntryBytes, target.value - 1);
    if (count == 0) return base;
    const int64_t relative =
        load_big<int32_t>(time_index.data + (count - 1) * TimeIndex::kEntryBytes + 8);
    return base + std::clamp<int64_t>(relative, 0, INT64_MAX - std::max<int64_t>(base.value, 0));
}

}  // namespace millrace::storage
