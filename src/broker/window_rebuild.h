// src/broker/window_rebuild.h: reads the message ids of a log, from its end backwards.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/dedup/filter.h"
#include "millrace/env/env.h"

namespace millrace::broker {

class Partition;

/// Reads one range of offsets at a time, each forwards and in slices on a background thread. It
/// starts at the log's end, not at the high watermark: a leader commits all that it has.
class WindowRebuild {
  public:
    /// `on_range` runs after each range; it may destroy this object. It does not run after a
    /// failure of the disk, which is reported to the partition.
    WindowRebuild(const env::Env& env, Partition& partition, dedup::Filter& filter,
                  std::function<void()> on_range);

    /// The filter has all that its rules want of the log.
    bool is_complete() const;
    /// Gives the filter the ids before those that it has. REQUIRES: !is_complete().
    void read_range();
    uint64_t unreadable_batches() const { return unreadable_; }

  private:
    struct Range;

    void read_slice();
    void run_in_background();
    void on_slice();
    void end_range();

    env::Env env_;
    Partition& partition_;
    dedup::Filter& filter_;
    std::function<void()> on_range_;
    std::vector<Buffer> unwritten_;  // the log's last batches, until they are read
    Offset end_;                     // of what is still to be read from files
    bool too_old_ = false;           // everything before end_ is
    std::shared_ptr<Range> range_;   // shared with the background
    size_t loads_ = 0;               // for the look-up of the present slice
    uint64_t unreadable_ = 0;
    Lifetime alive_;
};

}  // namespace millrace::broker
