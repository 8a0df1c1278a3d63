// src/storage/segment_removal.h: the part of record_removal.h that only this library uses.
#pragma once

#include "millrace/storage/offset_ranges.h"
#include "millrace/storage/record_removal.h"
#include "storage/segment_list.h"

namespace millrace::storage {

/// See SegmentList::drop_oldest(). REQUIRES: a reason that sets nothing aside.
Status remove_oldest(Log::State& log, size_t count, RemovalReason reason, bool at_once = false);
/// See SegmentList::replace(). For OneWitness, the caller has copied the replaced batches aside.
Result<bool> replace_segments(Log::State& log, const SegmentList::Replacement& by,
                              RemovalReason reason, MoveFunction<Status()> rename);
/// Copies the batches that one segment has in the range, if they fit. In set_aside.cc.
Status copy_aside(Log::State& log, OffsetRange offsets, uint64_t bytes_max, WallMs now,
                  bool may_wait);
/// Corrupt if Log::begin_at() would refuse it. In log_tier.cc.
Status check_beginning(const LogBeginning& beginning);

}  // namespace millrace::storage
