// include/millrace/tiering/deleter.h: deletes the segments of one partition from the store.
//
// A deletion has three steps: write DELETE_STARTED, remove the objects, write DELETE_FINISHED.
// DELETE_STARTED is written in the order of the queue, so the segments that remain have no hole.
// If a put of the segment may still land, the last step is left out. The segment then stays in the
// catalog, and whoever finds it there after the settle time removes its objects once more.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "millrace/tiering/leader_view.h"

namespace millrace::tiering {

struct Doomed {
    RemoteSegment segment;
    bool settled = false;  // no put of it can land any more
    /// An upload of this process that never sent COPY_FINISHED. Nobody can come to read it, so its
    /// objects are removed even if DELETE_STARTED cannot be written.
    bool abandoned = false;
};

/// For a segment of the catalog.
Doomed doom(const RemoteSegment& segment, WallMs now, Duration settle);

enum class DeleteStep : uint8_t { WriteStarted, Remove, WriteFinished };

struct DeleteAction {
    DeleteStep step = DeleteStep::WriteStarted;
    RemoteSegment segment;  // its event time is that of the record to write
};

struct DeleterOutput {
    std::optional<DeleteAction> action;
    bool again = false;  // another turn may start another step
    Instant wake_at = Instant::never();
};

class Deleter {
  public:
    /// What is left out stays in the catalog, and is found there later.
    static constexpr size_t kQueuedMax = 2'048;
    static constexpr size_t kRunningMax = 8;

    explicit Deleter(Duration settle) : settle_(settle) {}

    /// Does nothing if the segment is queued.
    void on_doomed(Doomed doomed);
    /// The reason for the deletions may be gone. Those that have begun are completed.
    void on_withdrawn();
    void on_step_done(Instant now, const Uuid& id, StepOutcome outcome);
    /// Starts at most one step.
    void on_turn(Instant now, WallMs wall, DeleterOutput& out);

    /// It is queued, or it waits for its second removal.
    bool handles(const Uuid& id, WallMs now) const;
    bool idle() const { return queue_.empty(); }
    /// Nothing is lost if this machine is dropped.
    bool empty(WallMs now) const;
    size_t queued() const { return queue_.size(); }
    int64_t queued_bytes() const { return queued_bytes_; }
    /// The last failure, until a deletion succeeds.
    const StepOutcome& failure() const { return failure_; }

  private:
    struct Deletion {
        Doomed doomed;
        DeleteStep step = DeleteStep::WriteStarted;
        bool running = false;
        bool recorded = true;  // the catalog has DELETE_STARTED once that step is over
    };
    using Position = std::deque<Deletion>::iterator;

    Position end(const Position& deletion);

    Duration settle_;
    std::deque<Deletion> queue_;
    std::set<Uuid> queued_ids_;
    int64_t queued_bytes_ = 0;
    size_t running_ = 0;
    std::map<Uuid, WallMs> removed_once_;               // to the time of DELETE_STARTED
    RetryPause pause_{milliseconds(200), seconds(30)};  // of removals
    StepOutcome failure_;
};

}  // namespace millrace::tiering
