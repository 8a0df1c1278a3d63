// include/millrace/broker/dedup_windows.h: what the message id windows of one shard share.
//
// dedup.memory.bytes is a limit of the node. A shard sends the sizes of its windows to the control
// shard when they have changed enough, and that tells every shard how large a window may be.
// Owner: broker/shard.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"

namespace millrace::dedup {
struct Scratch;
}

namespace millrace::broker {

class PartitionDedup;
class Shard;

/// Of one topic. The counters begin when the node starts.
struct DedupFigures {
    uint64_t duplicates = 0;
    uint64_t forgotten_for_count = 0;   // ids, before their time, because of dedup.window.ids
    uint64_t forgotten_for_memory = 0;  // the same because of dedup.memory.bytes
    Instant short_of_memory_until;  // when the last of the latter would have expired at the latest
    uint64_t ids = 0;
    uint64_t bytes = 0;
    uint64_t rebuilding = 0;  // partitions
    DedupFigures& operator+=(const DedupFigures& more);
};
using DedupFiguresByTopic = std::map<std::string, DedupFigures>;

class DedupWindows {
  public:
    explicit DedupWindows(Shard& shard);
    ~DedupWindows();
    DedupWindows(const DedupWindows&) = delete;
    DedupWindows& operator=(const DedupWindows&) = delete;

    /// Of the topics with dedup.header of which this shard has led a partition.
    DedupFiguresByTopic figures() const;

    // --- for PartitionDedup
    Shard& shard() { return shard_; }
    dedup::Scratch& scratch() { return *scratch_; }
    /// Returns the counters of its topic.
    std::shared_ptr<DedupFigures> add(PartitionDedup& window);
    void remove(PartitionDedup& window);
    uint64_t window_bytes_max() const { return window_bytes_max_; }
    void on_resized(uint64_t bytes_before, uint64_t bytes_now);
    /// Calls the window's on_turn_to_read() in a later event. It gives the turn back with
    /// end_turn().
    void ask_for_turn(PartitionDedup& window);
    void end_turn();

  private:
    void give_turns_later();
    void report_sizes();
    void on_sizes(ShardId from, std::vector<uint64_t> sizes);
    void set_window_bytes_max(uint64_t bytes);

    Shard& shard_;
    std::unique_ptr<dedup::Scratch> scratch_;  // made with the first window
    std::map<std::pair<Uuid, PartitionIndex>, PartitionDedup*> windows_;
    std::map<Uuid, std::shared_ptr<DedupFigures>> counters_;
    uint64_t report_step_;  // bytes of change that are worth a report
    uint64_t limit_;        // dedup.memory.bytes, less what the shards may leave unreported
    uint64_t window_bytes_max_;
    uint64_t unreported_ = 0;
    bool report_posted_ = false;
    std::vector<std::vector<uint64_t>> sizes_by_shard_;  // on the control shard
    std::list<PartitionDedup*> waiting_;
    size_t reading_ = 0;
    Lifetime alive_;
};

}  // namespace millrace::broker
