// src/storage/log_truncate.cc: truncation, log start, retention; rebuilding producer state.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/log.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/legacy_message.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"
#include "storage/producer_snapshot.h"
#include "storage/retention.h"
#include "storage/segment_digests.h"
#include "storage/segment_removal.h"

namespace millrace::storage {
namespace {

const LogChannel kChannel{"storage"};

}  // namespace

Result<bool> Log::State::truncate(Offset offset, WallMs now) {
    if (offset >= log_end) {
        // An epoch in which this replica led and wrote nothing stands behind the end.
        if (epochs.truncate_from_end(log_end)) MILLRACE_TRY(write_epochs());
        return false;
    }
    log_info(kChannel, "{}: truncating from {} to {}", partition.to_string(), log_end.value,
             offset.value);
    if (offset < segments.front()->base()) {
        // Starting at `offset` would drop the remote records before it, and their producers.
        MILLRACE_TRY(truncate_fully(config->tiered ? std::min(offset, log_start) : offset, now));
        return true;
    }
    MILLRACE_TRY_ASSIGN(const Offset end, segments.cut_at(*this, offset, now));
    MILLRACE_TRY_ASSIGN(const Offset last, active().read_next_offset());
    batches_end = std::min(last, end);
    log_end = end;
    log_start = std::min(log_start, log_end);
    note_starts();
    update_high_watermark(std::min(high_watermark, log_end));
    if (epochs.truncate_from_end(log_end)) MILLRACE_TRY(write_epochs());
    MILLRACE_TRY(remove_snapshots_if([this](Offset at) { return at > log_end; }));
    MILLRACE_TRY(rebuild_producers(log_end, now, LaterSnapshots::Remove));
    MILLRACE_TRY(end_deleted_transactions());
    MILLRACE_TRY(unmark_restored_producers());
    update_high_watermark(high_watermark);
    MILLRACE_TRY(store_digests(*this));
    MILLRACE_TRY(home.files->sync_directory(home.directory));
    MILLRACE_TRY(trim_damage());
    return true;
}

Status Log::State::truncate_fully(Offset offset, WallMs now) {
    log_info(kChannel, "{}: deleting all records; the log now starts at offset {}", partition.to_string(),
             offset.value);
    MILLRACE_TRY(segments.cut_all(*this, offset, now));
    MILLRACE_TRY(remove_snapshots_if([](Offset) { return true; }));
    producers.reset();
    producers_end = offset;
    producers_gap = {};
    producers_gap.on_lost(Offset(0));
    log_start = offset;
    note_starts();
    log_end = offset;
    batches_end = offset;
    high_watermark = offset;
    epochs.clear();
    MILLRACE_TRY(unmark_restored_producers());
    MILLRACE_TRY(mark_start(offset));
    MILLRACE_TRY(store_unconfirmed(markers.unconfirmed()));
    MILLRACE_TRY(write_epochs());
    markers.on_not_cleaned(Offset(0));
    MILLRACE_TRY(store_digests(*this));
    MILLRACE_TRY(home.files->sync_directory(home.directory));
    return trim_damage();
}

void Log::State::note_truncation(Offset end) {
    sync.on_bytes_changing();
    lowest_truncation = std::min(lowest_truncation.value_or(end), end);
    markers.on_bytes_changing(end);
    flush_awaited = false;
    note_tier_change();
}

Status Log::State::remove_later(std::vector<std::string> paths, bool at_once) {
    if (keeper != nullptr) {
        keeper->remove_later(std::move(paths), at_once ? 0 : config->file_delete_delay_ms);
        return {};
    }
    for (const std::string& path : paths) MILLRACE_TRY(home.files->remove(path));
    return {};
}

Status Log::State::remove_snapshots_if(MoveFunction<bool(Offset)> condition) {
    std::vector<Offset> kept;
    for (const Offset at : snapshots) {
        if (!condition(at)) {
            kept.push_back(at);
            continue;
        }
        const Status removed = home.files->remove(
            join_path(home.directory, segment_file_name(at, SegmentFile::Snapshot)));
        if (!removed.ok() && removed.errc() != Errc::NotFound) return removed;
        sync.on_snapshot_removed(at);
    }
    snapshots = std::move(kept);
    return {};
}

Status Log::State::replay_batch(const record::BatchView& batch,
                                std::optional<record::EndTxnMarker> marker, Segment* index_into) {
    if (batch.has_producer_id()) {
        const ProducerChange change = producer_state().check(
            {batch, marker, ProducerState::Source::Replication, false, {}, 0});
        producers->apply(change);
        if (index_into != nullptr && change.completes && change.completes->aborted) {
            const CompletedTransaction& done = *change.completes;
            MILLRACE_TRY(index_into->note_aborted({done.producer_id, done.first_offset,
                                                   done.last_offset,
                                                   producers->stable_offset_after(done)}));
        }
    }
    if (!record::is_legacy(batch)) replay_from(batch.base_offset());
    producers_end = batch.next_offset();
    return {};
}

Status Log::State::rebuild_producers(Offset end, WallMs now, LaterSnapshots later) {
    producers.reset();
    producers_end = std::min(segments.front()->base(), end);
    if (later == LaterSnapshots::Remove) {
        MILLRACE_TRY(remove_snapshots_if([end](Offset at) { return at > end; }));
    }
    // The newest snapshot that can be read; a bad one is removed and the one before it is used.
    const std::vector<Offset> candidates = snapshots;
    for (auto candidate = candidates.rbegin(); candidate != candidates.rend(); ++candidate) {
        const Offset at = *candidate;
        if (at > end) continue;
        if (at < producers_end) break;  // older than the first segment
        const std::string path =
            join_path(home.directory, segment_file_name(at, SegmentFile::Snapshot));
        MILLRACE_TRY_ASSIGN(const auto text, read_replaceable_file(*home.files, path));
        auto entries = decode_producer_snapshot(text ? ByteView(*text) : ByteView{});
        if (entries.ok()) {
            for (const auto& [id, entry] : *entries) {
                if (!ProducerState::expired(entry, now, config->producer_id_expiration_ms)) {
                    producer_state().restore(id, entry);
                }
            }
            producers_end = at;
            break;
        }
        log_warn(kChannel, "{}: {}", path, entries.status().message());
        MILLRACE_TRY(remove_snapshots_if([at](Offset bad) { return bad == at; }));
    }
    if (producers_end > Offset(0) && !std::ranges::binary_search(snapshots, producers_end)) producers_gap.on_lost(Offset(0));
    if (known_damage().missing.overlaps({producers_end, end})) MILLRACE_TRY(replay_later(producers_end));
    for (size_t i = segment_index(producers_end); i < segments.size() && producers_end < end; ++i) {
        Segment& segment = *segments[i];
        if (segment.size_bytes() == 0) continue;
        if (heals) {
            MILLRACE_TRY(replay_checked(i, end, false));
            continue;
        }
        MILLRACE_TRY_ASSIGN(const auto start, segment.find(producers_end));
        if (!start) continue;
        MILLRACE_TRY_ASSIGN(auto file, segment.log_file());
        BatchScanner scanner(*file, start->position, segment.size_bytes(),
                             BatchScanner::kRecoveryChunkBytes);
        while (true) {
            MILLRACE_TRY_ASSIGN(const bool more, scanner.next());
            if (!more || scanner.header().base_offset() >= end) break;
            std::optional<record::EndTxnMarker> marker;
            if (scanner.header().is_control()) {
                MILLRACE_TRY_ASSIGN(const ByteView bytes, scanner.bytes());
                if (!bytes.empty()) marker = record::read_end_txn_batch(record::BatchView(bytes));
            }
            MILLRACE_TRY(replay_batch(scanner.header(), marker, nullptr));
        }
    }
    replay_from(end);
    return {};
}

Status Log::State::mark_start(Offset offset, bool is_ordered) {
    // A log of one segment at offset 0 has no earlier one to lose. Its epochs are a witness of that
    // start, unless it begins with messages of an old format.
    const bool is_trivial =
        offset == Offset(0) && segments.size() < 2 && (log_end == offset || epochs.epoch_at(offset));
    if (!heals || is_trivial) return markers.set_start(home, sync, std::nullopt);
    const LeaderEpoch before = epochs.epoch_at(offset - 1).value_or(kNoLeaderEpoch);
    const bool has_epoch = before != kNoLeaderEpoch;
    return markers.set_start(home, sync, StartMark{offset, before, !has_epoch && lacks_epoch_at(offset), has_epoch && is_ordered});
}

bool Log::State::lacks_epoch_at(Offset offset) const {
    return offset < log_end && !epochs.epoch_at(offset) && !markers.was_copied_with_gaps();
}

Status Log::State::raise_log_start(Offset offset, bool is_ordered) {
    MILLRACE_ASSERT(offset >= log_start, "the log start moves forward");
    if (offset > log_start) MILLRACE_TRY(mark_start(offset, is_ordered));
    log_start = offset;
    note_starts();
    if (high_watermark < log_start) update_high_watermark(log_start);
    if (producers) producers->on_log_start(offset);
    MILLRACE_TRY(store_unconfirmed(markers.unconfirmed()));
    if (epochs.truncate_from_start(offset)) return write_epochs();
    return {};
}

Status Log::State::delete_oldest_segments(size_t count, WallMs now) {
    if (count == segments.size()) MILLRACE_TRY(roll_to(log_end, now));
    count = std::min(count, segments.size() - 1);  // an empty one stays
    const Offset first_kept = segments[count]->base();
    log_info(kChannel,
             "{}: deleting {} segments; log start offset is {}", partition.to_string(), count, first_kept.value);
    // First, or after a crash the old epochs would claim that these records are in the store, or lost.
    if (first_kept > log_start) MILLRACE_TRY(raise_log_start(first_kept));
    MILLRACE_TRY(remove_oldest(*this, count, RemovalReason::Retention));
    // Snapshots live as long as the segment that starts with them.
    MILLRACE_TRY(remove_snapshots_if([&](Offset at) { return at < first_kept; }));
    return trim_damage();
}

Result<size_t> Log::State::apply_retention(WallMs now, MissingBytes* missing, bool keep_active) {
    size_t gone = 0;
    int64_t excess = 0;
    for (int pass = 1; pass <= (config->cleanup_delete ? 3 : 1); ++pass) {
        if (pass == 2) {
            // Remote segments are older, and the leader expires them first.
            if (local_start > log_start && !config->remote_copy_disabled) break;
            for (const auto& segment : segments) {
                excess += static_cast<int64_t>(segment->size_bytes());
            }
            excess -= config->retention_bytes;
        }
        size_t chosen = 0;
        for (; chosen < segments.size(); ++chosen) {
            Segment& segment = *segments[chosen];
            SegmentFacts facts;
            facts.has_next = chosen + 1 < segments.size();
            if (keep_active && !facts.has_next) break;
            facts.end_offset = facts.has_next ? segments[chosen + 1]->base() : log_end;
            facts.size_bytes = segment.size_bytes();
            if (!may_delete(facts, std::min(high_watermark, written_end()))) break;
            if (pass > 1 && facts.end_offset > held_from) break;
            // Missing records may be younger than the others. They are no younger than the next segment's.
            if (pass == 3 && known_damage().missing.overlaps({segment.base(), facts.end_offset})) {
                if (!facts.has_next) break;
                const LookUp look_up(home, missing);
                MILLRACE_TRY_ASSIGN(const WallMs next, segments[chosen + 1]->largest_timestamp_or_modified());
                if (!exceeds_age(next, config->retention_ms, now)) break;
                if (segment.size_bytes() == 0) continue;
            }
            bool goes = false;
            if (pass == 1) goes = below_log_start(facts, log_start);
            if (pass == 2) goes = exceeds_size(facts, config->retention_bytes, excess);
            if (pass == 3) {
                const LookUp look_up(home, missing);
                MILLRACE_TRY_ASSIGN(const WallMs largest, segment.largest_timestamp_or_modified());
                goes = exceeds_age(largest, config->retention_ms, now);
                if (goes && heals && segment.size_bytes() > 0 && segment.times().last().timestamp > largest) {
                    suspect(chosen, "its time index has a later timestamp than its batches");
                    goes = false;
                }
            }
            if (!goes) break;
        }
        if (chosen == 0) continue;
        MILLRACE_TRY(delete_oldest_segments(chosen, now));
        gone += chosen;
    }
    return gone;
}

}  // namespace millrace::storage
