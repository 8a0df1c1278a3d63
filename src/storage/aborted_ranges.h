// src/storage/aborted_ranges.h: which batches of one segment a read_committed consumer would skip.
//
// As for a consumer that fetches the whole segment, an aborted range begins at an entry of a
// transaction index, and ends at the producer's next abort marker. So an entry that has lost its
// marker also hides committed batches.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "millrace/env/disk.h"
#include "millrace/record/batch.h"
#include "millrace/storage/log.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

class AbortedRanges {
  public:
    static constexpr size_t kEntriesMax = 1'000'000;

    /// On the log's shard. Only markers below `end` count.
    AbortedRanges(Log::State& log, size_t index, Offset end);
    /// Nothing if an index is unchecked, too large or has changed. Blocking, on any thread.
    std::optional<bool> has(const record::BatchView& header);
    /// REQUIRES: each abort marker of the segment is given before `has` gets a later batch.
    void on_abort_marker(const record::BatchView& header);

  private:
    struct Index {
        Offset base;
        uint32_t count = 0;
        std::optional<uint32_t> crc;
    };
    bool load();

    env::FileSystem& files_;
    std::string directory_;
    OffsetRange segment_;
    Offset end_;
    std::vector<Index> indexes_;
    bool has_unchecked_ = false;  // after those
    std::optional<bool> is_loaded_;
    std::set<std::pair<ProducerId, Offset>> firsts_;  // of the ranges that have not ended
};

}  // namespace millrace::storage
