// src/storage/aborted_ranges.h: which batches of one segment a read_committed consumer would skip.
//
// It takes that from the transaction indexes, as a fetch does, and not from the markers.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "millrace/env/disk.h"
#include "millrace/record/batch.h"
#include "millrace/storage/log.h"

namespace millrace::storage {

class AbortedRanges {
  public:
    static constexpr size_t kEntriesMax = 1'000'000;

    /// On the log's shard. Only markers below `end` count.
    AbortedRanges(Log::State& log, size_t index, Offset end);
    /// Nothing if an index is unchecked, too large or has changed. Blocking, on any thread.
    std::optional<bool> has(const record::BatchView& header);

  private:
    struct Index {
        Offset base;
        uint32_t count = 0;
        std::optional<uint32_t> crc;
    };
    bool load();

    env::FileSystem& files_;
    std::string directory_;
    Offset segment_end_;
    Offset end_;
    std::vector<Index> indexes_;
    bool has_unchecked_ = false;  // after those
    std::optional<bool> is_loaded_;
    std::map<std::pair<ProducerId, Offset>, Offset> first_by_marker_;
};

}  // namespace millrace::storage
