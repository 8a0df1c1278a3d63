// src/worker/partition_watch.h: a led partition's offsets, and how long its records have waited.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "millrace/base/time.h"
#include "millrace/table/table.h"
#include "millrace/worker_link/table_messages.h"

namespace millrace::worker {

/// Times are those at which a stable offset was first seen. Records' timestamps may be anything.
class PartitionWatch {
  public:
    static constexpr size_t kMarksMax = 64;

    explicit PartitionWatch(worker_link::LedPartition led) : led_(led) {}
    int32_t leader_epoch() const { return led_.leader_epoch; }

    /// Ignores another leader epoch. Offsets do not fall within one.
    void observe(const table::LedPartition& seen, WallMs now);
    void set_captured(int64_t offset);

    /// Nothing before the first observation.
    std::optional<table::LedPartition> led(int64_t bytes_per_offset) const;
    worker_link::PartitionProgress progress() const;

  private:
    /// The records below `end`, back to the mark before, have waited since then or less.
    struct Mark {
        int64_t end = 0;
        WallMs since;
    };
    int64_t first_waiting() const;
    void drop_marks();

    worker_link::LedPartition led_;
    int64_t log_start_ = -1;
    int64_t stable_ = -1;
    int64_t captured_ = -1;
    std::vector<Mark> marks_;  // ascending
};

}  // namespace millrace::worker
