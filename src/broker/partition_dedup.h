// src/broker/partition_dedup.h: the message id window of a partition that this node leads.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "millrace/broker/dedup_windows.h"
#include "millrace/broker/partition_request.h"
#include "millrace/dedup/filter.h"
#include "millrace/env/timer.h"

namespace millrace::broker {

class Partition;
class WindowRebuild;

/// Drives a dedup::Filter. It begins by rebuilding the window from the log; batches wait meanwhile.
/// It is valid as long as the log changes only by this leader's appends and by retention.
class PartitionDedup {
  public:
    /// `on_wake` runs when the rebuild has ended, and at the times of wake_at(). It may destroy
    /// this object, and never runs inside the constructor.
    PartitionDedup(DedupWindows& windows, Partition& partition, dedup::Rules rules,
                   std::function<void()> on_wake);
    ~PartitionDedup();
    PartitionDedup(const PartitionDedup&) = delete;
    PartitionDedup& operator=(const PartitionDedup&) = delete;

    std::pair<Uuid, PartitionIndex> key() const;
    const dedup::Rules& rules() const { return filter_.rules(); }
    const dedup::Window& window() const { return filter_.window(); }
    bool is_rebuilding() const { return rebuild_ != nullptr; }

    /// Reads the batch's ids, and checks its contents unless that was done. May set the part's
    /// error.
    void check(AppendRecords::Part& part);
    /// Takes the duplicates out of the batch, or sets the part's error. REQUIRES: check() just
    /// passed.
    dedup::Admission admit(AppendRecords::Part& part);
    void on_append(const dedup::Admission& admission, bool stored);
    void trim();
    void on_turn_to_read();
    /// An earlier time that is set stays, and this one is dropped.
    void wake_at(Instant when);

  private:
    void on_range();

    DedupWindows& windows_;
    Partition& partition_;
    dedup::Filter filter_;
    std::function<void()> on_wake_;
    std::shared_ptr<DedupFigures> counters_;
    std::unique_ptr<WindowRebuild> rebuild_;
    Instant began_;
    bool has_turn_ = false;
    bool lacks_memory_ = false;  // it has forgotten ids for that reason
    uint64_t reported_bytes_ = 0;
    env::Timer timer_;
};

}  // namespace millrace::broker
