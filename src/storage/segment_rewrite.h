// src/storage/segment_rewrite.h: the rewrite of a segment while its log is being loaded.
#pragma once

#include "storage/batch_search.h"
#include "storage/log_state.h"

namespace millrace::storage {

/// What the start knows about a log that is not loaded yet.
struct LoadBounds {
    Offset durable_below = kOffsetMax;  // later batches may be torn, and their epochs unknown
    Offset stored_end = kNoOffset;
    LeaderEpoch epoch_max{INT32_MAX};
    /// Of the segment with this base, from before its recovery emptied the index.
    Offset recovered_base = kNoOffset;
    BatchEvidence recovered{};
    bool is_only_copy = false;  // see Patch
};

/// Removes the damaged bytes of a segment. Blocking. The log must be loaded again afterwards.
Status rewrite_at_load(Log::State& log, size_t index, const LoadBounds& bounds, WallMs now);

}  // namespace millrace::storage
