// src/broker/partition_follow.cc: copying a leader's log, and what this leader hears of followers.
#include <algorithm>
#include <utility>

#include "broker/follow_rules.h"
#include "millrace/base/internal_topics.h"
#include "millrace/base/log.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/partition.h"
#include "millrace/env/clock.h"
#include "millrace/metadata/mirror_state.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/presumed_gaps.h"
#include "millrace/storage/record_removal.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {

using storage::RemovalReason;

namespace {
constexpr LogChannel kLog{"replica"};
}

Status Partition::become_follower(const metadata::PartitionImage& image) {
    if (leader_) stop(ErrorCode::NotLeaderOrFollower);
    const bool new_epoch = image.leader_epoch != leader_epoch_ || image.leader != leader_id_;
    if (image.leader != leader_id_) compacted_copy_.on_leader_change();
    if (new_epoch) {
        start_witness_.on_new_epoch(image.leader == leader_id_ && image.leader_epoch.value == leader_epoch_.value + 1,
                                    image.in_isr(host_.node_id));
    }
    leader_epoch_ = image.leader_epoch;
    partition_epoch_ = image.partition_epoch;
    leader_id_ = image.leader;
    follows_in_sync_ = image.in_isr(host_.node_id);
    follows_unclean_election_ =
        image.recovery == metadata::LeaderRecoveryState::Recovering || (follows_unclean_election_ && !new_epoch);
    hold_uncaptured();
    if (!new_epoch) return {};
    leader_mark_ = leader_start_ = kNoOffset;
    gap_query_ = {};
    // Without epochs the leader cannot tell where the logs part: only what is committed is sure.
    if (followed_leader() && log_->latest_epoch() == kNoLeaderEpoch &&
        log_->log_end_offset() > log_->high_watermark()) {
        // The stored high watermark may be too low, so the replica must not be elected after the cut.
        storage::LogDamage damage = storage::damage_of(*log_);
        damage.lost_end = true;
        if (const Status stored = storage::store_damage(*log_, damage); !stored.ok()) {
            fail(stored);
            return stored;
        }
        if (cut_to(log_->high_watermark(), "the log has no leader epochs") ==
            FollowResult::Failed) {
            return {Errc::IoError, name_.to_string() + " cannot be truncated"};
        }
    }
    watches_.notify(kWakeEveryFetch);
    follower_watches_.notify(kWakeEveryFetch);
    tell_order(&replication::WriteOrder::on_follow);
    return offline_ ? Status(Errc::IoError, name_.to_string() + " cannot be flushed") : Status();
}

std::optional<NodeId> Partition::followed_leader() const {
    if (offline_ || leader_ || leader_id_ == kNoNode || leader_id_ == host_.node_id) {
        return std::nullopt;
    }
    return leader_id_;
}

replication::FetchPosition Partition::follow_position() const {
    const Offset start = std::min(stored_start_.or_else(log_->log_start_offset()), log_->log_start_offset());
    if (gap_query_.is_asking()) [[unlikely]] return {leader_epoch_, gap_query_.offset(), gap_query_.epoch(), start};
    return {leader_epoch_, order_.fetch_offset(log_->written_end_offset()), log_->latest_epoch(), start};
}

storage::Removal Partition::removal(RemovalReason reason, bool truncates) {
    storage::Removal made{reason, host_.clock.wall()};
    if (made.sets_aside()) made.spare_bytes = host_.set_aside_room(directory_id_, truncates);
    return made;
}

RemovalReason Partition::judge_leader_start(Offset start, Offset leader_end) {
    if (start_witness_.leader_explains(std::max(start, leader_start_))) return RemovalReason::Order;
    start_witness_.on_inherited(start);
    const storage::OffsetRange unseen{log_->log_start_offset(), start};
    if (storage::retention_explains(*log_, unseen.end, leader_end, host_.clock.wall())) return RemovalReason::Retention;
    // Nobody waits for the followers when remote segments expire, or when these logs are trimmed.
    const bool may_have_expired = start <= log_->local_start_offset() && has_retention_limit(log_->config());
    if (start_witness_.contradicts_leader() && !may_have_expired && !is_mirrored_ && name_.topic != internal_topics::kShareState) {
        log_error(kLog, "{}: the new leader lacks offsets {}-{}, and neither it nor this replica has seen their deletion",
                  name_.to_string(), unseen.begin.value, unseen.end.value - 1);
        storage::UnconfirmedOffsets report = storage::unconfirmed_of(*log_);
        report.skip(unseen);
        if (const Status stored = storage::store_unconfirmed(*log_, report); !stored.ok()) fail(stored);
    }
    return RemovalReason::OneWitness;
}

Status Partition::skip_lost_start(Offset start) {
    start_witness_.on_inherited(start);
    return storage::remove_below(*log_, start, {RemovalReason::OneWitness, host_.clock.wall()}).status();
}

void Partition::reject() {
    log_warn(kLog, "{}: an operator has chosen the leader's log over this replica", name_.to_string());
    is_rejected_ = true;
    go_offline();
}

FollowResult Partition::cut_to(Offset offset, const char* why, Offset compacted_to) {
    const Offset end = log_->log_end_offset();
    const Offset leader_lacks = std::max(offset, compacted_to);
    if (offset < end) {
        // A log must not end in missing offsets, nor be cut at a batch whose offset is damaged.
        if (const auto hole = storage::damage_of(*log_).missing.next(offset - 1)) offset = std::min(offset, hole->begin);
        storage::ReadInput input;
        input.start_offset = offset;
        input.upper_bound = end;
        input.min_one_message = input.verify = true;
        const Result<storage::ReadOutcome> read = log_->read(input);
        if (!read.ok()) fail(read.status());
        if (!read.ok()) return FollowResult::Failed;
        if (read->error == ErrorCode::CorruptMessage) return FollowResult::Pause;
    }
    // Also where nothing is to be cut: an epoch without records at the end would name an epoch in
    // the next fetch that the leader never had, and be told of divergence again, for ever.
    // Without epochs, nothing confirms that the records above the high watermark are uncommitted.
    const bool has_epochs = log_->latest_epoch() != kNoLeaderEpoch;
    const Offset valued_end = has_epochs ? log_->high_watermark() : end;
    const bool is_valued = std::max(offset, log_->local_start_offset()) < valued_end;
    // A mirror's cut also removes committed records that this replica's high watermark has not reached.
    const bool is_mirror_cut = settings_->mirror && settings_->mirror->state == metadata::MirrorState::Truncating;
    const bool keeps =
        is_valued || (offset < end && (is_mirror_cut || !is_cut_witnessed(follows_in_sync_, leader_epoch_, log_->latest_epoch())));
    storage::Removal how = removal(keeps ? RemovalReason::OneWitness : RemovalReason::Uncommitted);
    const bool follows = followed_leader().has_value();
    how.may_wait = follows || is_mirror_cut;
    const bool can_ask_again = follows ? has_epochs : is_mirror_cut;
    const bool is_ordered = follows_unclean_election_ || settings_->topic.unclean_leader_election_enable || is_mirrored_;
    // The missing offsets before the cut are this replica's own damage, and it fetches them again.
    if (is_valued && leader_lacks < valued_end && can_ask_again && !is_ordered) {
        storage::UnconfirmedOffsets report = storage::unconfirmed_of(*log_);
        report.uncompared.add({leader_lacks, valued_end});
        if (const Status stored = storage::store_unconfirmed(*log_, report); !stored.ok()) {
            fail(stored);
            return FollowResult::Failed;
        }
    }
    const Result<bool> cut = storage::remove_from(*log_, offset, how);
    const bool has_warned = std::exchange(awaits_space_, cut.status().errc() == Errc::Busy);
    if (awaits_space_ && !can_ask_again) {
        // Without epochs, the next fetch would not be told of the difference.
        log_error(kLog, "{}: cannot truncate to offset {}: {}; the replica is offline: free disk space, and restart the broker",
                  name_.to_string(), offset.value, cut.status().message());
        go_offline();
        return FollowResult::Failed;
    }
    if (awaits_space_) {
        if (!has_warned) log_warn(kLog, "{}: cannot truncate to offset {} yet: {}", name_.to_string(), offset.value, cut.status().message());
        return FollowResult::Pause;
    }
    if (is_valued) {
        host_.set_aside_room(directory_id_, true);  // counts the truncation
        log_warn(kLog, "{}: truncating to offset {}, below the {} {}: {}; the records are set aside",
                 name_.to_string(), offset.value, has_epochs ? "high watermark" : "log end offset",
                 valued_end.value, why);
    } else if (offset < end) {
        log_info(kLog, "{}: truncating from offset {} to {}: {}{}", name_.to_string(), end.value, offset.value,
                 why, keeps ? "; the records are set aside" : "");
    }
    if (!cut.ok()) {
        fail(cut.status());
        return FollowResult::Failed;
    }
    if (!*cut && log_->log_end_offset() == end) return FollowResult::Done;
    host_.high_watermarks_moved = true;
    watches_.notify(kWakeEveryFetch);
    return FollowResult::Done;
}

FollowResult Partition::start_anew_at(Offset offset, RemovalReason reason, const char* why, bool continues_log) {
    log_info(kLog, "{}: emptying the log and restarting at offset {}: {}", name_.to_string(), offset.value, why);
    // A log that begins again at a committed offset keeps the producers before it.
    const bool committed = offset <= log_->high_watermark() && continues_log;
    const Status status = storage::restart_at(*log_, offset, removal(reason), committed ? log_ : nullptr);
    if (!status.ok()) {
        fail(status);
        return FollowResult::Failed;
    }
    host_.high_watermarks_moved = true;
    return FollowResult::Done;
}

FollowResult Partition::on_divergence(const FetchedRecords& fetched, replication::EpochEndPoint told) {
    const storage::EpochEnd local = log_->end_offset_for(told.epoch);
    if (!confirms_epoch_end(local.end_offset)) return offline_ ? FollowResult::Failed : FollowResult::Pause;
    const Offset cut = replication::divergence_cut(told, {local.epoch, local.end_offset}, log_->log_end_offset());
    const Offset offset = std::max(cut, log_->log_start_offset());
    // The leader has a later batch, so it answers the query, and does not take this replica into the ISR for it.
    const bool can_ask = offset >= fetched.log_start && offset < std::max(fetched.high_watermark, told.end_offset);
    if (settings_->log->cleanup_compact && can_ask && offset < log_->high_watermark() &&
        gap_query_.ask(offset, local.epoch, fetched.gap_bound)) {
        return FollowResult::Done;
    }
    if (gap_query_.is_asking()) {
        gap_query_.on_answer(kNoOffset);
        return FollowResult::Done;
    }
    // Before the offset that the leader names, it has batches that contradict this log.
    const Offset named = cut >= told.end_offset ? fetched.latest_epoch_end : kNoOffset;
    return cut_to(offset, "the log diverges from the leader's at that offset", std::max(named, gap_query_.take_end()));
}

FollowResult Partition::on_fetched(const replication::FetchPosition& asked,
                                   FetchedRecords fetched) {
    if (!followed_leader().has_value() || is_writing() || !continues(asked, follow_position())) {
        return FollowResult::Done;
    }
    if (fetched.diverging.has_value()) return on_divergence(fetched, *fetched.diverging);
    if (gap_query_.is_asking()) [[unlikely]] {
        if (fetched.records.empty()) return FollowResult::Done;
        const Result<Buffer> bytes = fetched.records.flatten();
        gap_query_.on_answer(bytes.ok() ? first_base(bytes->view()) : kNoOffset);
        return FollowResult::Done;
    }
    start_witness_.on_leader_start(fetched.log_start);
    // After this leader's first answer the logs are known to agree.
    if (leader_mark_ == kNoOffset &&
        ends_unconfirmed({log_->latest_epoch(), log_->high_watermark(), log_->log_end_offset()}, leader_epoch_,
                         fetched.log_start)) {
        const RemovalReason reason = judge_leader_start(fetched.log_start, fetched.high_watermark);
        if (const Status status = storage::remove_all(*log_, removal(reason)); !status.ok()) {
            fail(status);
            return FollowResult::Failed;
        }
        host_.high_watermarks_moved = true;
    }
    if (const storage::LogConfig& config = *settings_->log; config.cleanup_compact) {
        const bool caught_up = log_->log_end_offset() >= fetched.high_watermark;
        compacted_copy_.on_answer(host_.clock.wall(), config.delete_retention_ms, caught_up);
        const bool empty = log_->log_start_offset() == log_->log_end_offset();
        if (empty && !caught_up) compacted_copy_.on_empty(host_.clock.wall());
    }
    FollowResult result = FollowResult::Done;
    if (!fetched.records.empty()) {
        const storage::Room room = host_.room_for(directory_id_, copied_use(), fetched.records.size());
        const bool defers = room == storage::Room::Plenty && log_->write_may_wait();
        result = room == storage::Room::None ? FollowResult::Full : append_fetched(fetched, defers);
        if (!offline_) on_appended();
        if (offline_) return FollowResult::Failed;
        if (result != FollowResult::Done && result != FollowResult::Full) return result;
    }
    // Also without room: what was deleted at the leader is deleted here.
    follow_marks(fetched);
    if (offline_) return FollowResult::Failed;
    if (result == FollowResult::Full) host_.on_no_room(*this);
    return result;
}

bool Partition::may_miss_tombstones(ByteView batches) {
    const WallMs now = host_.clock.wall();
    if (log_->log_start_offset() == log_->log_end_offset()) return false;
    if (compacted_copy_.copying() || !lacks_offsets(batches, log_->log_end_offset())) return false;
    const auto newest = log_->max_timestamp();
    if (!newest.ok() && newest.status().errc() != Errc::Corrupt) {
        fail(newest.status());
        return false;
    }
    return compacted_copy_.must_rebuild(now, settings_->log->delete_retention_ms,
                                        newest.ok() && *newest ? (*newest)->timestamp : kNoTimestamp);
}

/// The leader compacted offsets that this log lacks, so they are committed and this replica is not in sync.
FollowResult Partition::rebuild(Offset leader_start) {
    log_warn(kLog,
             "{}: this replica was behind for longer than delete.retention.ms, and the leader may have removed "
             "tombstones or transaction markers after offset {}; replicating the partition again from the start",
             name_.to_string(), log_->log_end_offset().value);
    // From the end first: a crash must leave the beginning of the log, not a log that lacks its beginning.
    const Result<bool> cut = storage::remove_from(*log_, log_->log_start_offset(), removal(RemovalReason::OneWitness));
    if (!cut.ok()) {
        fail(cut.status());
        return FollowResult::Failed;
    }
    const FollowResult result =
        start_anew_at(leader_start, RemovalReason::OneWitness, "the leader's log starts at that offset", true);
    if (result == FollowResult::Done) host_.on_log_emptied(*this);
    return result;
}

storage::SpaceUse Partition::copied_use() const {
    const bool internal = coordinator_kind(name_.topic).has_value();
    return internal ? storage::SpaceUse::Coordination : storage::SpaceUse::Records;
}

FollowResult Partition::append_fetched(const FetchedRecords& fetched, bool defers) {
    const Result<Buffer> bytes = fetched.records.flatten();
    if (!bytes.ok()) return FollowResult::Pause;
    // The leader compacts only below its high watermark. A gap above it is a mirror's, or a duplicate's.
    if (settings_->log->cleanup_compact && log_->log_end_offset() < fetched.high_watermark &&
        may_miss_tombstones(bytes->view())) {
        return FollowResult::Stale;
    }
    if (offline_) return FollowResult::Failed;
    const Offset start = std::max(log_->log_start_offset(), fetched.log_start);
    if (const auto base = begins_within(bytes->view(), start, log_->log_end_offset())) {
        if (start_anew_at(*base, judge_leader_start(start, fetched.high_watermark),
                          "the batch at that offset contains the leader's log start offset",
                          true) == FollowResult::Failed) {
            return FollowResult::Failed;
        }
    }
    const WallMs now = host_.clock.wall();
    const auto appended = defers ? log_->defer_as_follower(*bytes, leader_epoch_, now)
                                 : log_->append_as_follower(bytes->view(), leader_epoch_, now);
    if (!appended.ok()) {
        fail(appended.status());
        return FollowResult::Failed;
    }
    if (appended->error == ErrorCode::None) {
        traffic_.replicated_bytes_in += bytes->size();
        if (std::find(adding_.begin(), adding_.end(), host_.node_id) != adding_.end()) {
            traffic_.reassigned_bytes_in += bytes->size();
        }
        return FollowResult::Done;
    }
    if (appended->error == ErrorCode::KafkaStorageError) return FollowResult::Full;
    log_warn(kLog, "{}: rejected the leader's records at offset {}: {}", name_.to_string(),
             log_->log_end_offset().value, appended->reason);
    return FollowResult::Pause;
}

void Partition::follow_watermark() {
    const Offset mark = std::min(leader_mark_, log_->written_end_offset());
    if (mark <= log_->high_watermark()) return;
    log_->set_high_watermark(mark);
    host_.high_watermarks_moved = true;
    const uint64_t size = log_->size_bytes();
    if (!watches_.empty()) watches_.notify(kWakeEveryFetch);
    bytes_told_ = size;
}

/// The leader's high watermark and log start, as far as this log reaches.
void Partition::follow_marks(const FetchedRecords& fetched) {
    leader_mark_ = fetched.high_watermark;
    if (std::exchange(leader_start_, fetched.log_start) != fetched.log_start) {
        const Status compared = storage::compare_unconfirmed_start(*log_, fetched.log_start);
        if (!compared.ok()) return fail(compared);
        // A log that began from the store may have taken this start before the leader explained it.
        if (start_witness_.leader_explains(fetched.log_start)) start_witness_.on_ordered(fetched.log_start);
    }
    follow_watermark();
    follow_start();
}

/// Also after a write: within a fetch session the leader says its start only once.
void Partition::follow_start() {
    const Offset start = std::min(leader_start_, log_->high_watermark());
    if (start <= log_->log_start_offset()) return;
    name_.topic == internal_topics::kShareState ? prune(start) : take_leader_start(start);
}

void Partition::take_leader_start(Offset start) {
    const Offset former = log_->log_start_offset();
    if (start <= former) return;
    storage::Removal below = removal(judge_leader_start(start, leader_mark_));
    if (below.sets_aside()) {
        below.may_roll = host_.may_roll(directory_id_);
        // Retention would delete the active segment, which cannot be renamed without a roll.
        if (!below.may_roll && start == log_->log_end_offset()) return;
        if (!below.may_roll || host_.is_short_of_space(directory_id_)) below.spare_bytes = 0;
    }
    const Result<ErrorCode> moved = storage::remove_below(*log_, start, below);
    if (!moved.ok()) return fail(moved.status());
    // The leader acknowledges DeleteRecords when this replica names the start, so it is synced as records are.
    const bool syncs = settings_->log->flush_messages < storage::LogConfig::kForever;
    if (syncs && !stored_start_.is_storing() && stored_start_.on_stored(former, start)) store_log_start();
}

int64_t Partition::follower_lag() const {
    if (is_leader() || leader_mark_ == kNoOffset) return 0;
    return std::max<int64_t>(0, leader_mark_ - log_->log_end_offset());
}

FollowResult Partition::reposition(Offset leader_start, Offset leader_end) {
    using Kind = replication::Reposition::Kind;
    if (!followed_leader().has_value()) return FollowResult::Done;
    if (gap_query_.is_asking()) {
        gap_query_.on_answer(kNoOffset);
        return FollowResult::Done;
    }
    const auto where =
        replication::reposition(leader_start, leader_end, log_->log_end_offset());
    switch (where.kind) {
        case Kind::Keep: return FollowResult::Pause;  // the leader may think better of it
        case Kind::Truncate:
            if (where.offset < log_->log_start_offset()) {  // after an unclean election
                const char* why = "the leader's log ends below the local log start offset";
                const FollowResult cut = cut_to(log_->local_start_offset(), why);
                return cut == FollowResult::Done ? start_anew_at(leader_start, RemovalReason::OneWitness, why) : cut;
            }
            return cut_to(where.offset, "the leader's log ends at that offset");
        case Kind::StartAt: break;
    }
    return start_anew_at(where.offset, judge_leader_start(where.offset, leader_end),
                         "the leader's log starts at that offset, after the local log end offset");
}

bool Partition::is_new_replica(const PartitionFetch& fetch) const {
    if (leader_->in_isr(fetch.replica)) return false;
    // One that lags so far would copy the gaps, and then pass for their witness.
    const Offset from(fetch.fetch_offset);
    return from <= log_->local_start_offset() || std::ranges::count(adding_, fetch.replica) > 0 ||
           from < std::min(log_->active_segment_base(), leader_->epoch_start());
}

ErrorCode Partition::note_follower(const PartitionFetch& fetch) {
    if (!leader_) return ErrorCode::NotLeaderOrFollower;
    if (storage::withholds_copies(*log_) && is_new_replica(fetch)) [[unlikely]] {
        host_.on_copy_withheld(topic_id_, name_.partition);
        return ErrorCode::KafkaStorageError;
    }
    const bool lacks_report = storage::unconfirmed_of(*log_).is_reported() && host_.awaits_report(*this, fetch.replica);
    const ErrorCode error = leader_->on_follower_fetch(
        host_.clock.now(),
        {fetch.replica, Offset(fetch.fetch_offset), fetch.replica_epoch, fetch.replica_eligible && !lacks_report,
         Offset(fetch.log_start), log_->log_start_offset()},
        output_);
    carry_out(output_);
    settle_deletions();
    return error;
}

void Partition::on_isr_decision(const replication::IsrProposal& proposal,
                                const replication::IsrDecision& decision) {
    if (!leader_ || leader_->epoch() != leader_epoch_) return;
    if (decision.error != ErrorCode::None) {
        log_info(kLog, "{}: the ISR change failed with {}", name_.to_string(),
                 error_code_name(decision.error));
    }
    leader_->on_isr_decision(host_.clock.now(), proposal, decision, output_);
    note_change();
    // The image with this decision is still to come, and may say more (a reassignment's end).
    carry_out(output_);
}

void Partition::on_broker_changed(NodeId broker, bool eligible) {
    if (!leader_) return;
    leader_->on_eligibility(host_.clock.now(), broker, eligible, output_);
    watches_.notify(0);  // a consumer may have another nearest replica
    carry_out(output_);
    settle_deletions();
}

}  // namespace millrace::broker
