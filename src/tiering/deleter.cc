// src/tiering/deleter.cc: the queue of one partition's deletions.
#include "millrace/tiering/deleter.h"

#include <algorithm>
#include <utility>

namespace millrace::tiering {

Doomed doom(const RemoteSegment& segment, WallMs now, Duration settle) {
    const bool waited =
        segment.state == SegmentState::DeleteStarted && has_passed(settle, segment.event_time, now);
    return {segment, segment.finished() || waited};
}

void Deleter::on_doomed(Doomed doomed) {
    if (queue_.size() == kQueuedMax || !queued_ids_.insert(doomed.segment.id).second) return;
    removed_once_.erase(doomed.segment.id);
    queued_bytes_ += doomed.segment.size;
    const bool begun = doomed.segment.state == SegmentState::DeleteStarted;
    queue_.push_back({std::move(doomed), begun ? DeleteStep::Remove : DeleteStep::WriteStarted});
}

void Deleter::on_withdrawn() {
    for (auto at = queue_.begin(); at != queue_.end();) {
        const bool stays =
            at->running || at->doomed.abandoned || at->step != DeleteStep::WriteStarted;
        at = stays ? at + 1 : end(at);
    }
}

void Deleter::on_step_done(Instant now, const Uuid& id, StepOutcome outcome) {
    const auto at = std::find_if(queue_.begin(), queue_.end(), [&](const Deletion& deletion) {
        return deletion.doomed.segment.id == id;
    });
    MILLRACE_ASSERT(at != queue_.end() && at->running, "a running deletion stays in the queue");
    at->running = false;
    running_ -= 1;
    const StepResult result = outcome.result;
    const bool failed = result != StepResult::Done && result != StepResult::Refused;
    if (failed) failure_ = std::move(outcome);
    switch (at->step) {
        case DeleteStep::WriteStarted:
            if (failed && !at->doomed.abandoned) return on_withdrawn();
            at->recorded = result == StepResult::Done;
            at->step = DeleteStep::Remove;
            break;
        case DeleteStep::Remove:
            if (failed) {
                std::rotate(at, at + 1, queue_.end());  // an object that stays holds up no other
                return pause_.fail(now);
            }
            pause_.reset();
            failure_ = {};
            at->step = DeleteStep::WriteFinished;
            if (at->recorded && at->doomed.settled) break;
            if (at->recorded) removed_once_[id] = at->doomed.segment.event_time;
            end(at);
            break;
        case DeleteStep::WriteFinished: end(at); break;
    }
}

void Deleter::on_turn(Instant now, WallMs wall, DeleterOutput& out) {
    if (queue_.empty()) {
        std::erase_if(removed_once_,
                      [&](const auto& entry) { return has_passed(settle_, entry.second, wall); });
    }
    if (pause_.holds(now) && !queue_.empty()) out.wake_at = pause_.until();
    if (running_ == kRunningMax) return;
    // While the store fails, one removal at a time tries it.
    bool may_remove = !pause_.holds(now);
    for (Deletion& deletion : queue_) {
        if (deletion.step == DeleteStep::Remove) {
            const bool may = may_remove && !deletion.running;
            if (pause_.failing()) may_remove = false;
            if (!may) continue;
        } else if (deletion.running) {
            if (deletion.step == DeleteStep::WriteStarted) return;
            continue;
        }
        out.again = true;
        deletion.running = true;
        running_ += 1;
        if (deletion.step != DeleteStep::Remove) deletion.doomed.segment.event_time = wall;
        out.action = {deletion.step, deletion.doomed.segment};
        return;
    }
}

bool Deleter::handles(const Uuid& id, WallMs now) const {
    const auto removed = removed_once_.find(id);
    return removed != removed_once_.end() ? !has_passed(settle_, removed->second, now)
                                          : queued_ids_.contains(id);
}

bool Deleter::empty(WallMs now) const {
    return queue_.empty() &&
           std::all_of(removed_once_.begin(), removed_once_.end(),
                       [&](const auto& entry) { return has_passed(settle_, entry.second, now); });
}

Deleter::Position Deleter::end(const Position& deletion) {
    queued_ids_.erase(deletion->doomed.segment.id);
    queued_bytes_ -= deletion->doomed.segment.size;
    return queue_.erase(deletion);
}

}  // namespace millrace::tiering
