// src/broker/mirror/partition_mirror.cc: what a leader of a mirror topic does to its log.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/broker/partition.h"
#include "millrace/env/clock.h"
#include "millrace/metadata/mirror_state.h"
#include "millrace/storage/record_removal.h"

namespace millrace::broker {

/// Clients retry after NOT_LEADER_OR_FOLLOWER, and the topic is writable soon.
void Partition::refuse_mirrored(ProduceOutcome& outcome) const {
    const metadata::MirrorTopic& mirror = *settings_->mirror;
    outcome = {};
    if (mirror.state == metadata::MirrorState::Stopping) {
        outcome.error = ErrorCode::NotLeaderOrFollower;
        return;
    }
    outcome.error = ErrorCode::PolicyViolation;
    outcome.error_message = fmt::format(
        "The topic is read-only: the mirror {0} copies it. To write to it, run `millrace mirror "
        "promote {0}`.",
        mirror.link);
}

Status Partition::append_mirrored(const Buffer& batches) {
    Status full(Errc::NoSpace, "the target's disk is full");
    const storage::Room room =
        host_.room_for(directory_id_, storage::SpaceUse::Records, batches.size());
    if (room == storage::Room::None || log_->is_out_of_space()) {
        host_.on_no_room(*this);
        return full;
    }
    const WallMs now = host_.clock.wall();
    const auto appended = room == storage::Room::Plenty && log_->write_may_wait()
                              ? log_->defer_as_follower(batches, leader_epoch_, now)
                              : log_->append_as_follower(batches.view(), leader_epoch_, now);
    if (!appended.ok()) {
        fail(appended.status());
        return appended.status();
    }
    traffic_.bytes_in += appended->bytes;
    if (appended->error == ErrorCode::KafkaStorageError) {
        // The log has dropped an epoch without batches.
        if (const Status status = log_->assign_leader_epoch(leader_epoch_, log_->log_end_offset());
            !status.ok()) {
            fail(status);
        }
    }
    if (!offline_) on_appended();
    if (offline_) return {Errc::IoError, "the log directory is offline"};
    if (appended->error == ErrorCode::None) return {};
    if (appended->error != ErrorCode::KafkaStorageError) return {Errc::Corrupt, appended->reason};
    host_.on_no_room(*this);
    return full;
}

bool Partition::follow_source_start(Offset start) {
    const Offset allowed = std::min({start, high_watermark(), log_->held_from().value_or(start)});
    if (allowed > log_->log_start_offset()) raise_start(allowed.value);
    return log_->log_start_offset() >= start;
}

Offset Partition::kept_end() const {
    Offset kept(0);
    if (settings_->topic.table_enable) {
        // The table may have more than its writer has reported.
        kept = log_->last_stable_offset();
    }
    if (is_tiered()) {
        const std::optional<TieredEnd> tiered = tiered_end();
        kept = std::max({kept, log_->active_segment_base(), tiered ? tiered->last + 1 : kept});
    }
    return kept;
}

std::optional<Offset> Partition::pending_cut() const {
    const auto& mirror = settings_->mirror;
    if (!mirror || mirror->state != metadata::MirrorState::Truncating) return std::nullopt;
    const std::optional<Offset> cut = mirror->stop_offset(name_.partition);
    return cut && *cut < log_->log_end_offset() ? cut : std::nullopt;
}

Status Partition::cut_mirrored(Offset offset) {
    const char* const why = "a mirror copies the partition from that offset on";
    FollowResult result = cut_to(std::max(offset, log_->local_start_offset()), why);
    if (result == FollowResult::Done && offset < log_->log_end_offset()) {
        result = start_anew_at(offset, storage::RemovalReason::Order, why);
    }
    if (result == FollowResult::Pause) return {Errc::Busy, "the cut waits for space or a repair"};
    if (result != FollowResult::Failed) return {};
    return {Errc::IoError, name_.to_string() + " cannot be truncated"};
}

}  // namespace millrace::broker
