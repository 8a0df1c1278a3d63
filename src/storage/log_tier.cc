// src/storage/log_tier.cc: a log whose oldest records are only in the store.
//
// Other logs can rebuild their leader epochs from their batches. This one cannot, and a crash may
// empty leader-epoch-checkpoint while it is being replaced. So before a segment is deleted, a
// synced version of that file becomes Marker::RemoteEpochs, where a load finds the older epochs.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/storage/log_start_watch.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"
#include "storage/producer_snapshot.h"
#include "storage/retention.h"
#include "storage/segment_removal.h"
#include "storage/txn_index_check.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kTierChannel{"storage"};

/// Snapshots above it were taken without some batches, until a repair has replayed those.
Offset producers_known_to(const Log::State& s) {
    const auto unknown = s.known_damage().unreplayed.next(kOffsetMax - 1);
    return unknown ? std::max(unknown->begin, s.segments.front()->base()) : kOffsetMax;
}

/// The producer snapshot at a segment's base. One that a crash or an operator took is made again.
/// Busy: a repair must come first.
Result<Buffer> snapshot_at(Log::State& s, Offset at, WallMs now) {
    const Status unknown(Errc::Busy, "the producer state awaits a repair");
    if (at > producers_known_to(s)) return unknown;
    const std::string path =
        join_path(s.home.directory, segment_file_name(at, SegmentFile::Snapshot));
    MILLRACE_TRY_ASSIGN(const auto text, read_replaceable_file(*s.home.files, path));
    if (text && decode_producer_snapshot(ByteView(*text)).ok()) {
        return Buffer::copy_of(ByteView(*text));
    }
    log_warn(kTierChannel, "{} is missing or damaged; rebuilding it from the log", path);
    std::unique_ptr<ProducerState> present = std::move(s.producers);
    const Offset present_end = s.producers_end;
    const Status rebuilt = s.rebuild_producers(at, now, Log::State::LaterSnapshots::Keep);
    Buffer bytes = encode_producer_snapshot(s.producers.get());
    s.producers = std::move(present);
    s.producers_end = present_end;
    MILLRACE_TRY(rebuilt);
    if (at > producers_known_to(s)) return unknown;
    MILLRACE_TRY(s.write_snapshot(at, bytes.view()));
    return bytes;
}

/// Before the segments below it go. Nothing else could tell of the transactions that are open
/// there.
Status copy_first_snapshot(Log::State& s, Offset base, ByteView snapshot) {
    const auto producers = decode_producer_snapshot(snapshot);
    const auto is_open = [](const auto& producer) { return producer.second.has_transaction(); };
    s.met_transactions =
        s.met_transactions || (producers.ok() && std::ranges::any_of(*producers, is_open));
    if (!s.heals || !s.met_transactions) return {};
    return LogMarkers::write_remote_producers(s.home, {base, std::string(snapshot.text())});
}

void await_flush(Log::State& s) {
    if (std::exchange(s.flush_awaited, true)) return;
    s.flush_in_background();
}

/// False: the epochs below `end` are not durable yet, and a flush is under way.
Result<bool> keep_epochs_below(Log::State& s, Offset end) {
    const std::vector<EpochEntry>& entries = s.epochs.entries();
    const bool kept = std::none_of(entries.begin(), entries.end(), [&](const EpochEntry& entry) {
        return entry.start_offset >= s.markers.epochs_kept_below() && entry.start_offset < end;
    });
    if (kept) return true;
    if (!s.sync.are_epochs_synced()) {
        await_flush(s);
        return false;
    }
    MILLRACE_TRY(s.markers.keep_epochs_below(s.home, end));
    MILLRACE_TRY(s.write_epochs());
    return true;
}

Result<bool> is_older_than(Log::State& s, Segment& segment, int64_t age_ms, WallMs now) {
    if (age_ms < 0) return false;
    Result<WallMs> largest = segment.largest_timestamp_or_modified();
    if (!largest.ok() && largest.status().errc() != Errc::Corrupt) return largest.status();
    if (largest.ok() && *largest <= now) return exceeds_age(*largest, age_ms, now);
    // A timestamp in the future would keep the segment, and all later ones, on this disk.
    MILLRACE_TRY_ASSIGN(const auto info, s.home.files->stat(segment.log_path()));
    return info && exceeds_age(info->modified, age_ms, now);
}

struct LocalExcess {
    size_t segments = 0;  // the oldest ones, which may go
    bool rolls = false;   // the active one is next, and breaches local retention
    bool waits = false;   // the next one may go after a flush
};

Result<LocalExcess> find_local_excess(Log::State& s, const LocalRetention& rules) {
    int64_t excess = -s.config->local_retention_bytes;
    for (const auto& segment : s.segments)
        excess += static_cast<int64_t>(segment->size_bytes());
    LocalExcess found;
    for (; found.segments < s.segments.size(); ++found.segments) {
        Segment& segment = *s.segments[found.segments];
        SegmentFacts facts;
        facts.has_next = found.segments + 1 < s.segments.size();
        facts.end_offset = facts.has_next ? s.segments[found.segments + 1]->base() : s.log_end;
        facts.size_bytes = segment.size_bytes();
        if (!may_delete(facts, std::min(s.high_watermark, s.written_end()))) break;
        if (facts.has_next && facts.end_offset > rules.uploaded_end) break;
        // Reads of missing offsets then go to the store, which has them.
        const bool before_damage =
            s.known_damage().missing.overlaps({segment.base(), rules.uploaded_end});
        bool goes = facts.has_next && (rules.short_of_space || before_damage);
        // With copying disabled, local segments follow retention.ms and retention.bytes.
        if (!goes && !s.config->remote_copy_disabled) {
            goes = exceeds_size(facts, s.config->local_retention_bytes, excess);
            if (!goes) {
                MILLRACE_TRY_ASSIGN(
                    goes, is_older_than(s, segment, s.config->local_retention_ms, rules.now));
            }
        }
        found.rolls = goes && !facts.has_next;
        if (!goes || !facts.has_next) break;
        // Its flush includes the snapshot that tells of its producers from then on.
        found.waits = !segment.synced;
        if (found.waits) break;
    }
    return found;
}

Result<size_t> apply_local_retention(Log::State& s, const LocalRetention& rules,
                                     MissingBytes* missing) {
    LocalExcess found;
    {
        const LookUp look_up(s.home, missing);
        MILLRACE_TRY_ASSIGN(found, find_local_excess(s, rules));
    }
    if (found.rolls && rules.may_roll) MILLRACE_TRY(s.roll_to(s.log_end, rules.now));
    if (found.waits) await_flush(s);
    if (found.segments > 0 && rules.due_end != nullptr) {
        *rules.due_end = s.segments[found.segments]->base();
    }
    // Nothing could correct the snapshot at the first segment later.
    const Offset end = std::min(rules.confirmed_end, producers_known_to(s));
    while (found.segments > 0 && s.segments[found.segments]->base() > end)
        --found.segments;
    if (found.segments == 0) return size_t{0};
    const Offset first_kept = s.segments[found.segments]->base();
    MILLRACE_TRY_ASSIGN(const bool kept, keep_epochs_below(s, first_kept));
    if (!kept) return size_t{0};
    const Result<Buffer> snapshot = snapshot_at(s, first_kept, rules.now);
    if (snapshot.status().errc() == Errc::Busy) return size_t{0};
    MILLRACE_TRY(snapshot.status());
    MILLRACE_TRY(copy_first_snapshot(s, first_kept, snapshot->view()));
    MILLRACE_TRY(remove_oldest(s, found.segments, RemovalReason::Upload, rules.short_of_space));
    MILLRACE_TRY(s.remove_snapshots_if([&](Offset at) { return at < first_kept; }));
    s.note_starts();
    return found.segments;
}

Result<ClosedSegment> describe_closed(Log::State& s, size_t index) {
    Segment& segment = *s.segments[index];
    ClosedSegment closed{segment.base(), s.segments[index + 1]->base(), segment.size_bytes()};
    const Result<WallMs> largest = segment.largest_timestamp_or_modified();
    // The upload's own pass over the batches reports the damage.
    if (!largest.ok() && largest.status().errc() != Errc::Corrupt) return largest.status();
    if (largest.ok()) closed.max_timestamp = *largest;
    return closed;
}

Result<std::vector<ClosedSegment>> describe_all_closed(Log::State& s) {
    std::vector<ClosedSegment> all;
    for (size_t i = s.segment_index(s.log_start); i + 1 < s.segments.size(); ++i) {
        MILLRACE_TRY_ASSIGN(const ClosedSegment closed, describe_closed(s, i));
        all.push_back(closed);
    }
    return all;
}

Status slice_of(SegmentFileHandle& handle, size_t entries, size_t entry_bytes, BufferChain& out) {
    if (entries == 0) return {};
    MILLRACE_TRY_ASSIGN(auto file, handle.open());
    out.append(FileSlice{std::move(file), 0, entries * entry_bytes});
    return {};
}

Result<SegmentSource> open_closed(Log::State& s, size_t index, WallMs now, MissingBytes* missing) {
    SegmentSource source;
    {
        const LookUp look_up(s.home, missing);
        MILLRACE_TRY_ASSIGN(source.segment, describe_closed(s, index));
        MILLRACE_TRY_ASSIGN(const std::vector<AbortedEntry> aborted, checked_aborts(s, index));
        if (!aborted.empty())
            source.txn_index.append(Buffer::copy_of(ByteView(TxnIndex::encode(aborted))));
    }
    Segment& segment = *s.segments[index];
    MILLRACE_TRY_ASSIGN(auto file, segment.log_file());
    source.records = {std::move(file), 0, segment.size_bytes()};
    IndexFile& offsets = segment.offsets().file();
    IndexFile& times = segment.times().file();
    MILLRACE_TRY(
        slice_of(offsets.handle(), offsets.count(), OffsetIndex::kEntryBytes, source.offset_index));
    MILLRACE_TRY(
        slice_of(times.handle(), times.count(), TimeIndex::kEntryBytes, source.time_index));
    MILLRACE_TRY_ASSIGN(Buffer snapshot, snapshot_at(s, source.segment.end, now));
    source.producer_snapshot.append(std::move(snapshot));
    LeaderEpochs epochs = s.epochs;
    epochs.truncate_from_end(source.segment.end);
    source.epoch_checkpoint.append(Buffer::copy_of(ByteView(epochs.to_text())));
    epochs.truncate_from_start(segment.base());
    source.epochs = epochs.entries();
    source.dense_from = std::max(s.log_start, s.markers.dense_from());
    return source;
}

Result<std::vector<AbortedTransaction>> collect_local_aborted(Log::State& s, Offset from,
                                                              Offset upper) {
    std::vector<AbortedTransaction> aborted;
    // The marker may be among the missing batches.
    const LogDamage& damage = s.known_damage();
    if (s.met_transactions && (damage.missing.next(from) || damage.unreplayed.next(from)))
        return Status(Errc::Busy, s.home.directory + " is being repaired");
    MILLRACE_TRY(collect_checked_aborts(s, s.segment_index(from), from, upper, aborted));
    return aborted;
}

Result<LeaderEpochs> checked_epochs(const LogBeginning& beginning) {
    if (beginning.log_start < Offset(0) || beginning.offset < beginning.log_start) {
        return Status(Errc::Corrupt, "the log start offset is negative or above the first offset");
    }
    LeaderEpochs epochs;
    for (const EpochEntry& entry : beginning.epochs)
        epochs.assign(entry.epoch, entry.start_offset);
    epochs.truncate_from_start(beginning.log_start);
    epochs.truncate_from_end(beginning.offset);
    epochs.forget_deleted();
    if (epochs.entries().empty() && beginning.offset > beginning.log_start) {
        return Status(Errc::Corrupt, "the remote records have no leader epochs");
    }
    return epochs;
}

/// The segment's name comes last: without it, a load drops the epochs and the snapshot.
Status begin_empty(Log::State& s, Offset offset, LeaderEpochs epochs, ByteView snapshot,
                   bool knows_producers, WallMs now) {
    if (s.log_end > Offset(0)) MILLRACE_TRY(s.truncate_fully(Offset(0), now));
    s.note_truncation(Offset(0));
    if (offset == Offset(0)) return {};
    s.epochs = std::move(epochs);
    if (!knows_producers) s.producers_gap.on_lost(Offset(0));
    MILLRACE_TRY(s.write_snapshot(offset, snapshot));
    MILLRACE_TRY(copy_first_snapshot(s, offset, snapshot));
    MILLRACE_TRY(s.markers.write_remote_epochs(s.home, s.epochs, offset));
    MILLRACE_TRY(s.write_epochs());
    MILLRACE_TRY(remove_oldest(s, s.segments.size(), RemovalReason::Upload));
    MILLRACE_TRY(s.segments.add(s, offset, now));
    s.log_end = s.batches_end = offset;
    s.sync.on_emptied(offset);
    s.log_start = s.epochs.earliest().value_or(EpochEntry{kNoLeaderEpoch, offset}).start_offset;
    s.note_starts();
    MILLRACE_TRY(s.mark_start(s.log_start));
    MILLRACE_TRY(s.rebuild_producers(offset, now, Log::State::LaterSnapshots::Remove));
    s.update_high_watermark(offset);
    MILLRACE_TRY_ASSIGN(const FlushWork work, s.plan_flush(false));
    MILLRACE_TRY(work.run());
    return s.flushed(work);
}

}  // namespace

std::set<std::string> topics_starting_remotely(env::FileSystem& files, const std::string& path) {
    const auto text =
        read_small_file(files, join_path(path, checkpoint_file_name(CheckpointKind::LogStart)));
    if (!text.ok() || !*text) return {};
    const auto starts = parse_checkpoint(**text, path);
    if (!starts.ok()) return {};
    std::set<std::string> topics;
    for (const auto& [partition, start] : *starts) {
        const auto entries = files.list(join_path(path, partition.to_string()));
        if (!entries.ok()) continue;
        for (const env::DirectoryEntry& entry : *entries) {
            const auto name = parse_segment_file_name(entry.name);
            if (!name || name->file != SegmentFile::Log || name->stage != FileStage::Live) continue;
            if (name->base > start) topics.insert(partition.topic);
            break;  // names are sorted
        }
    }
    return topics;
}

void Log::State::note_starts() {
    local_start = config->tiered ? std::max(log_start, segments.front()->base()) : log_start;
    note_tier_change();
    if (start_listener) start_listener();
}

void watch_log_start(Log& log, MoveFunction<void()> listener) {
    log.state().start_listener = std::move(listener);
}

Result<bool> Log::State::confirm_first_snapshot(bool has_copy) {
    const Offset base = segments.front()->base();
    std::optional<RemoteProducers> copy;
    if (has_copy) {
        MILLRACE_TRY_ASSIGN(copy, LogMarkers::read_remote_producers(home));
    }
    const std::string path =
        join_path(home.directory, segment_file_name(base, SegmentFile::Snapshot));
    MILLRACE_TRY_ASSIGN(const auto text, read_replaceable_file(*home.files, path));
    if (text && decode_producer_snapshot(ByteView(*text)).ok()) {
        if (copy != RemoteProducers{base, *text})
            MILLRACE_TRY(copy_first_snapshot(*this, base, ByteView(*text)));
        return true;
    }
    if (!has_copy && !met_transactions) {  // as in a restored log
        producers_gap.on_lost(Offset(0));
        MILLRACE_TRY(write_snapshot(base, encode_producer_snapshot(nullptr).view()));
        return true;
    }
    if (!copy || copy->base != base) return false;
    log_error(kTierChannel, "{} is missing or damaged; restoring it from its copy", path);
    MILLRACE_TRY(write_snapshot(base, ByteView(copy->snapshot)));
    return true;
}

Status Log::State::forget_remote_epochs() {
    epochs.clear();
    MILLRACE_TRY(write_epochs());
    return LogMarkers::remove_remote_epochs(home);
}

Offset Log::local_start_offset() const { return state_->local_start; }
uint32_t Log::generation() const { return state_->sync.generation(); }

std::optional<Offset> Log::held_from() const {
    if (state_->held_from == Offset(INT64_MAX)) return std::nullopt;
    return state_->held_from;
}

void Log::set_tier_listener(MoveFunction<void()> listener) {
    state_->tier_listener = std::move(listener);
}

Result<size_t> Log::delete_uploaded_segments(const LocalRetention& rules, MissingBytes* missing) {
    const CheckedChange checked(*state_);
    MILLRACE_TRY(state_->alive());
    MILLRACE_ASSERT(config().tiered, "only a tiered log starts below its first segment");
    Result<size_t> gone = apply_local_retention(*state_, rules, missing);
    if (missing != nullptr && missing->file != nullptr) return gone;
    return state_->settle(std::move(gone));
}

Result<std::vector<ClosedSegment>> Log::closed_segments(MissingBytes* missing) {
    MILLRACE_TRY(state_->alive());
    const LookUp look_up(state_->home, missing);
    return state_->settle_look_up(describe_all_closed(*state_), missing);
}

Result<SegmentSource> Log::open_segment(Offset base, WallMs now, MissingBytes* missing) {
    State& s = *state_;
    MILLRACE_TRY(s.alive());
    const size_t index = s.segment_index(base);
    if (s.segments[index]->base() != base || index + 1 == s.segments.size()) {
        return Status(Errc::InvalidInput,
                      fmt::format("no closed segment at offset {}", base.value));
    }
    if (const LogDamage& damage = s.known_damage();
        damage.suspects.contains(base) ||
        damage.missing.overlaps({base, s.end_of_segment(index)}) ||
        damage.unreplayed.overlaps({base, s.end_of_segment(index)})) {
        return Status(Errc::Corrupt, s.segments[index]->log_path() + " is damaged");
    }
    return s.settle_look_up(open_closed(s, index, now, missing), missing);
}

Result<std::vector<AbortedTransaction>> Log::aborted_transactions(Offset from, Offset upper,
                                                                  MissingBytes* missing) {
    MILLRACE_TRY(state_->alive());
    const LookUp look_up(state_->home, missing);
    return state_->settle_look_up(collect_local_aborted(*state_, from, upper), missing);
}

Status check_beginning(const LogBeginning& beginning) {
    MILLRACE_TRY(checked_epochs(beginning).status());
    if (beginning.producer_snapshot.empty()) return {};
    MILLRACE_TRY_ASSIGN(const auto producers,
                        decode_producer_snapshot(beginning.producer_snapshot.view()));
    for (const auto& [id, entry] : producers) {
        if (std::max(entry.last_offset(), entry.current_txn_first_offset) >= beginning.offset)
            return {Errc::Corrupt, "the producer snapshot is of a later offset"};
    }
    return {};
}

Status Log::begin_at(const LogBeginning& beginning, WallMs now) {
    const CheckedChange checked(*state_);
    MILLRACE_ASSERT(config().tiered, "only a tiered log starts below its first segment");
    MILLRACE_TRY(check_beginning(beginning));
    MILLRACE_TRY_ASSIGN(LeaderEpochs epochs, checked_epochs(beginning));
    const Buffer snapshot = beginning.producer_snapshot.empty() ? encode_producer_snapshot(nullptr)
                                                                : beginning.producer_snapshot;
    MILLRACE_TRY(state_->write_or_drop(now));
    Status status = begin_empty(*state_, beginning.offset, std::move(epochs), snapshot.view(),
                                !beginning.producer_snapshot.empty(), now);
    return status.ok() ? status : state_->fail(std::move(status));
}

Result<LogBeginning> Log::local_beginning(WallMs now) {
    State& s = *state_;
    MILLRACE_TRY(s.alive());
    MILLRACE_ASSERT(s.local_start > s.log_start, "some records are only in the store");
    MILLRACE_TRY_ASSIGN(Buffer snapshot, s.settle(snapshot_at(s, s.local_start, now)));
    return LogBeginning{s.log_start, s.local_start, s.epochs.entries(), std::move(snapshot)};
}

}  // namespace millrace::storage
