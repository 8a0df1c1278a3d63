// src/services/tier/tier_expiry.cc: the driver of tiering/expiry.h.
#include "services/tier/tier_expiry.h"

#include "millrace/env/clock.h"
#include "millrace/tiering/expiry.h"

namespace millrace::services {

TierExpiry::TierExpiry(TierContext& context, TierUploads& uploads, TierDeletions& deletions,
                       TierPresence& presence)
    : context_(context), uploads_(uploads), deletions_(deletions), presence_(presence) {
    deletions_.when_done([this](const tiering::PartitionId& id) {
        if (backlog(id).segments == 0) return;
        due_.add(id);
        inspect_due();
    });
}

TierExpiry::Backlog TierExpiry::backlog(const tiering::PartitionId& id) const {
    const auto found = led_.find(id);
    return found == led_.end() ? Backlog{} : found->second.backlog;
}

void TierExpiry::stop() {
    alive_.end();
    tick_.cancel();
}

void TierExpiry::on_replica(const TierReplica& replica) {
    const tiering::PartitionId id = replica.name.id();
    if (!leads_tiered(replica) || !replica.ready) return on_replica_gone(id);
    const broker::ReplicaState& state = replica.state;
    Led& led = led_[id];
    // Records of an earlier leader's deletions may arrive after the catalog became ready.
    const bool inherits =
        tiering::inherited_log_start(leader_view(replica, state)) > state.log_start;
    if (!inherits && led.leader_epoch == state.leader_epoch && led.log_start == state.log_start &&
        led.settings == replica.settings) {
        return;
    }
    led = {state.leader_epoch, state.log_start, replica.settings, led.backlog};
    due_.add(id);
    inspect_due();
    arm_tick();
}

void TierExpiry::on_replica_gone(const tiering::PartitionId& id) {
    if (led_.erase(id) > 0) deletions_.withdraw(id);
}

void TierExpiry::arm_tick() {
    tick_.arm_if_earlier(context_.shard().env().timers,
                         context_.shard().env().clock.now() + tier_task_interval(context_), [this] {
                             if (led_.empty()) return;
                             for (const auto& [id, led] : led_)
                                 due_.add(id);
                             inspect_due();
                             arm_tick();
                         });
}

/// The size of the log and a table's progress change without a report.
void TierExpiry::inspect_due() {
    using Part = broker::InspectReplicas::Part;
    if (inspecting_ || due_.empty()) return;
    inspecting_ = true;
    std::vector<Part> parts;
    while (parts.size() < kBatchMax && !due_.empty()) {
        add_tier_part<broker::InspectReplicas>(parts, due_.take());
    }
    ask_partitions_later<broker::InspectReplicas>(
        context_.shard(), alive_, std::move(parts), [this](std::vector<Part>& answered) {
            std::vector<broker::RaiseLogStarts::Part> raises;
            for (const Part& part : answered) {
                if (part.error == ErrorCode::None) pass(part.state, raises);
            }
            // A partition reports its new log start. After an error the next pass tries again.
            if (!raises.empty()) {
                ask_partitions_later<broker::RaiseLogStarts>(context_.shard(), alive_,
                                                             std::move(raises), [](auto&) {});
            }
            inspecting_ = false;
            inspect_due();
        });
}

void TierExpiry::pass(const broker::ReplicaState& state,
                      std::vector<broker::RaiseLogStarts::Part>& raises) {
    const tiering::PartitionId id{state.topic_id, state.name.partition};
    const auto led = led_.find(id);
    const TierReplica* replica = context_.replica(id);
    if (led == led_.end() || replica == nullptr || !replica->ready || !state.is_leader ||
        !state.tiered || state.leader_epoch != led->second.leader_epoch) {
        return;
    }
    const tiering::LeaderView view = leader_view(*replica, state);
    const WallMs now = context_.shard().env().clock.wall();
    uploads_.on_inspected(id, view);

    const Offset log_start = tiering::retained_log_start(view, now);
    if (log_start > state.log_start) {
        auto& raise = add_tier_part<broker::RaiseLogStarts>(raises, id);
        raise.leader_epoch = state.leader_epoch;
        raise.offset = log_start;
    }
    const tiering::Uploader* uploader = uploads_.of(id);
    const tiering::Deleter* deleter = deletions_.of(id);
    tiering::Garbage garbage = tiering::find_garbage(
        view, now, tiering::settle_time(tier_task_interval(context_)), [&](const Uuid& segment_id) {
            return (uploader != nullptr && uploader->uploads(segment_id)) ||
                   (deleter != nullptr && deleter->handles(segment_id, now));
        });
    if (deleter != nullptr && deleter->queued() >= tiering::Garbage::kSegmentsMax) {
        garbage.leave_all();
    }
    if (deleter != nullptr && deleter->idle() && !deleter->failure().problem.empty() &&
        garbage.segments.empty()) {
        deletions_.withdraw(id);  // the write that failed has arrived after all
    }
    hold_unchecked(id, state.log_start, garbage);
    led->second.backlog = {garbage.more_segments, garbage.more_bytes};
    deletions_.add(replica->name, std::move(garbage.segments));
}

/// A duplicate is deleted only just after the store has shown the segments that replace it.
void TierExpiry::hold_unchecked(const tiering::PartitionId& id, Offset log_start,
                                tiering::Garbage& garbage) {
    const std::set<Uuid> checked = std::exchange(led_.at(id).checked, {});
    std::set<Uuid> held;
    tiering::OffsetRange range{Offset(INT64_MAX), Offset(0)};
    std::erase_if(garbage.segments, [&](const tiering::Doomed& doomed) {
        const tiering::RemoteSegment& segment = doomed.segment;
        if (segment.state == tiering::SegmentState::DeleteStarted || segment.end < log_start ||
            checked.contains(segment.id)) {
            return false;
        }
        range = {std::min(range.from, segment.start), std::max(range.until, segment.end + 1)};
        held.insert(segment.id);
        return true;
    });
    if (held.empty()) return;
    presence_.check_duplicates(id, range, [this, id, held = std::move(held)]() mutable {
        const auto led = led_.find(id);
        if (led == led_.end()) return;
        led->second.checked = std::move(held);
        due_.add(id);
        inspect_due();
    });
}

}  // namespace millrace::services
