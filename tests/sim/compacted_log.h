// tests/sim/compacted_log.h: what every copy of a compacted partition must still hold.
//
// Copies are compacted apart from each other: their bytes differ, and records are missing here and
// there. Learned from committed batches as they were before any cleaning: what a record at an offset
// is, and which one is the last of its key. Aborted records count for nothing, and the cleaner may
// not look beyond the first offset of an open transaction.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "millrace/record/batch.h"

namespace millrace::sim {

class CompactedLog {
  public:
    void learn(const record::BatchView& batch);
    /// A batch above a replica's high watermark `end`. A marker there is final, because its coordinator has committed
    /// the outcome. As in Kafka, a replica that was loaded or truncated may compact by it.
    void learn_decision(const record::BatchView& batch, int64_t end);
    /// Empty, or which record of a copy's batch is another one. Adds its offsets to `present`.
    std::string compare(const record::BatchView& batch, std::set<int64_t>& present) const;
    /// Empty, or the last record of a key that a copy with `present` in [start, end) lacks. What came
    /// after it may not have reached the copy yet: a follower gets what its leader has left over.
    std::string missing(const std::set<int64_t>& present, int64_t start, int64_t end) const;
    /// First offset that was not learned yet.
    int64_t end() const { return end_; }

  private:
    struct Entry {
        std::string key;
        uint64_t hash = 0;
        bool tombstone = false;
        int64_t open_producer = -1;  // of a transaction without its marker yet
        int64_t decided_at = -1;     // offset of that marker
        bool aborted = false;
    };
    void decide(int64_t producer, int64_t marker, bool commit);

    std::map<int64_t, Entry> entries_;
    int64_t end_ = 0;
};

}  // namespace millrace::sim
