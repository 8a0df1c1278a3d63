// include/millrace/tiering/leader_view.h: what uploads and expiry know of a partition that this
// node leads, and the few values that their machines share.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "millrace/base/backoff.h"
#include "millrace/storage/log_tier.h"
#include "millrace/tiering/catalog.h"

namespace millrace::tiering {

/// The topic's keys. -1 is no limit. Copy lags that refer to local retention are resolved.
struct TierPolicy {
    int64_t retention_ms = -1;
    int64_t retention_bytes = -1;
    int64_t copy_lag_ms = 0;
    int64_t copy_lag_bytes = -1;
    bool copy_disabled = false;
};

/// Valid during one event. The log may have grown since it was taken.
struct LeaderView {
    const Catalog& catalog;
    bool catalog_ready = true;
    LeaderEpoch leader_epoch{};
    uint64_t generation = 0;  // changes with a truncation
    Offset log_start{};
    Offset local_start{};
    Offset last_stable{};
    Offset high_watermark{};
    Offset log_end{};
    std::optional<Offset> held_from{};  // a table lacks the records from here on
    std::span<const EpochEntry> epochs{};
    std::span<const storage::ClosedSegment> closed{};
    uint64_t local_bytes = 0;  // with the active segment
    TierPolicy policy{};
    bool follows = false;             // a follower uploads only the records of missing segments
    bool is_start_inherited = false;  // no retention or order is known to have set it

    Lineage lineage() const { return {epochs, log_end}; }
};

/// After this time a put has landed or never will, and an unfinished upload counts as dead.
/// It is one hour unless remote.log.manager.task.interval.ms is below its default.
constexpr Duration settle_time(Duration task_interval) {
    return std::min(task_interval, seconds(30)) * 120;
}

/// Whether `time` has passed between `since`, which may come from any record, and `now`.
constexpr bool has_passed(Duration time, WallMs since, WallMs now) {
    return since.value <= now.value - time.millis();
}

enum class StepResult : uint8_t {
    Done,
    NotYet,   // the partition has changed; this is no failure
    Failed,   // the step may be repeated
    Unclear,  // a put failed and may still land
    Refused,  // the catalog dropped the record
    Damaged,  // the local segment is damaged or cannot be read
};

struct StepOutcome {
    StepResult result = StepResult::Done;
    std::string problem{};
    std::string fix{};
};

/// A pause that doubles with each failure.
class RetryPause {
  public:
    constexpr RetryPause(Duration first, Duration longest) : pause_(first, longest) {}

    /// Failures during a pause do not lengthen it: their steps began before it.
    void fail(Instant now) {
        if (now >= until_) until_ = now + pause_.take();
    }
    void reset() {
        pause_.reset();
        until_ = {};
    }
    bool failing() const { return pause_.has_failed(); }
    bool holds(Instant now) const { return now < until_; }
    Instant until() const { return until_; }

  private:
    Backoff pause_;
    Instant until_;
};

}  // namespace millrace::tiering
