// src/storage/earlier_producers.cc: producer state from one log to another.
#include "millrace/storage/earlier_producers.h"

#include "millrace/record/batch_iterator.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"
#include "storage/producer_snapshot.h"

namespace millrace::storage {
namespace {

using SnapshotEntries = std::vector<std::pair<ProducerId, ProducerEntry>>;

/// Takes the entries below an offset that are later than the state's own. True: there were some.
bool merge_producers(ProducerState& state, const SnapshotEntries& entries, Offset below) {
    const auto age = [](const ProducerEntry& one) {
        return std::pair(one.epoch, one.last_offset());
    };
    bool changed = false;
    for (auto [id, entry] : entries) {
        const ProducerEntry* own = state.find(id);
        if (entry.last_offset() >= below || (own != nullptr && age(*own) >= age(entry))) continue;
        // Only this log's batches open a transaction, because it may never get another's marker.
        entry.current_txn_first_offset = own != nullptr ? own->current_txn_first_offset : kNoOffset;
        state.restore(id, entry);
        changed = true;
    }
    return changed;
}

/// Ends the entries' transactions, where the state has them open. True: there were some.
bool end_transactions(ProducerState& state, const SnapshotEntries& entries) {
    bool changed = false;
    for (const auto& [id, ended] : entries) {
        const ProducerEntry* own = state.find(id);
        if (own == nullptr || own->current_txn_first_offset != ended.current_txn_first_offset)
            continue;
        ProducerEntry entry = *own;
        entry.current_txn_first_offset = kNoOffset;
        state.restore(id, entry);
        changed = true;
    }
    return changed;
}

/// A recovery or a truncation may begin with any snapshot. `change` says whether it did anything.
Status change_snapshots(Log::State& log, MoveFunction<bool(Offset, ProducerState&)> change) {
    for (const Offset at : std::vector(log.snapshots)) {
        MILLRACE_TRY_ASSIGN(const auto text, log.read_snapshot(at));
        const auto stored = decode_producer_snapshot(text ? ByteView(*text) : ByteView());
        if (!stored.ok()) continue;
        ProducerState state;
        for (const auto& [id, entry] : *stored)
            state.restore(id, entry);
        if (change(at, state))
            MILLRACE_TRY(log.write_snapshot(at, encode_producer_snapshot(&state).view()));
    }
    return {};
}

Status store_adopted(Log::State& log, const SnapshotEntries& entries, Offset below) {
    const Offset first = log.segments.front()->base();
    // The entries do not tell which transactions are open after remote segments.
    const bool writes_first = first > Offset(0) && first <= log.log_start &&
                              !std::ranges::binary_search(log.snapshots, first);
    if (writes_first && log.log_end == first && log.snapshots.empty()) {
        // Most new replicas come here, and one without producers need not wait for the device.
        MILLRACE_TRY(log.take_snapshot());
        return entries.empty() ? Status{} : log.sync_last_snapshot();
    }
    const auto complete = [&](Offset at, ProducerState& state) {
        return merge_producers(state, entries, std::min(at, below));
    };
    if (!entries.empty()) MILLRACE_TRY(change_snapshots(log, complete));
    if (!writes_first) return {};
    // Last, because a start asks again while it is missing.
    ProducerState earliest;
    complete(first, earliest);
    return log.write_snapshot(first, encode_producer_snapshot(&earliest).view());
}

Status change_producers(Log& log, MoveFunction<Status(Log::State&)> change) {
    Log::State& s = log.state();
    const CheckedChange checked(s);
    MILLRACE_TRY(s.alive());
    Status status = change(s);
    return status.ok() ? status : s.fail(std::move(status));
}

}  // namespace

EarlierProducers producers_below(const Log& log, Offset offset) {
    ProducerState earlier;
    const ProducerState none;
    const ProducerState& all = log.state().producers ? *log.state().producers : none;
    for (const auto& [id, known] : all.producers()) {
        ProducerEntry entry = known;
        while (entry.batch_count > 0 && entry.last_offset() >= offset)
            --entry.batch_count;
        // Its later batches open the transaction again.
        entry.current_txn_first_offset = kNoOffset;
        if (entry.batch_count > 0) earlier.restore(id, entry);
    }
    const bool is_complete = log.state().producers_gap.begin() >= offset;
    if (earlier.producers().empty() && !is_complete) return {};
    return {std::string(encode_producer_snapshot(&earlier).text()), is_complete};
}

Result<Buffer> replay_producers(ByteView snapshot, ByteView batches) {
    ProducerState state;
    if (!snapshot.empty()) {
        MILLRACE_TRY_ASSIGN(const auto entries, decode_producer_snapshot(snapshot));
        for (const auto& [id, entry] : entries)
            state.restore(id, entry);
    }
    for (record::BatchIterator walk(batches); walk.next();) {
        if (walk.is_legacy() || !walk.header().has_producer_id()) continue;
        const record::BatchView batch = walk.batch();
        const auto marker = batch.is_control() ? record::read_end_txn_batch(batch) : std::nullopt;
        state.apply(state.check({batch, marker, ProducerState::Source::Replication, false, {}, 0}));
    }
    return encode_producer_snapshot(&state);
}

Result<std::optional<std::string>> Log::State::read_snapshot(Offset at) const {
    return read_replaceable_file(
        *home.files, join_path(home.directory, segment_file_name(at, SegmentFile::Snapshot)));
}

void Log::State::note_unreplayed(OffsetRange offsets) {
    // The cleaner keeps each producer's last batch.
    if (may_be_compacted() && !known_damage().missing.overlaps(offsets)) return;
    producers_gap.on_unreplayed(offsets);
}

Status Log::State::mark_lost_producers() {
    if (!heals || producers_gap.begin() >= markers.producers_lost_from()) return {};
    return markers.set_producers_lost_from(home, sync, producers_gap.begin());
}

Status Log::State::unmark_restored_producers() {
    if (producers_gap.begin() >= log_end) producers_gap = {};
    if (producers_gap.begin() <= markers.producers_lost_from()) return {};
    return markers.set_producers_lost_from(home, sync, producers_gap.begin());
}

Status Log::State::adopt_producers(Offset below, ByteView snapshot, bool is_complete) {
    const auto entries = decode_producer_snapshot(snapshot);
    below = std::min(below, local_start);
    if (!entries.ok() || producers_gap.begin() >= below) return {};
    if (!entries->empty()) merge_producers(producer_state(), *entries, below);
    if (is_complete) {
        // Retention may delete missing offsets before their repair has replayed them.
        const auto pending = known_damage().unreplayed.next(kOffsetMax - 1);
        const Offset next = pending ? std::max(pending->begin, below) : kOffsetMax;
        producers_gap.on_restored(below < local_start ? below : next);
    }
    MILLRACE_TRY(store_adopted(*this, *entries, below));
    return unmark_restored_producers();
}

Status Log::State::end_deleted_transactions() {
    if (!producers || producers_gap.begin() >= log_start) return {};
    // Such a transaction has no record left to hide, and would hold the last stable offset.
    SnapshotEntries deleted;
    for (const auto& [id, entry] : producers->producers()) {
        if (entry.has_transaction() &&
            entry.last_offset() < std::min(log_start, producers_gap.unreplayed_end()))
            deleted.emplace_back(id, entry);
    }
    if (!end_transactions(*producers, deleted)) return {};
    return change_snapshots(
        *this, [&](Offset, ProducerState& state) { return end_transactions(state, deleted); });
}

bool lacks_earlier_producers(const Log& log) {
    return log.state().producers_gap.begin() < log.state().local_start;
}

Status adopt_producers(Log& log, Offset below, const EarlierProducers& earlier) {
    return change_producers(log, [&](Log::State& s) {
        return s.adopt_producers(below, ByteView(earlier.snapshot), earlier.is_complete);
    });
}

Status inherit_lost_producers(Log& log, const Log& source) {
    const Offset lost_from = source.state().producers_gap.begin();
    if (lost_from >= log.log_end_offset() && !lacks_earlier_producers(log)) return {};
    return change_producers(log, [&](Log::State& s) {
        s.producers_gap.on_lost(lost_from);
        // A future log does not heal, so its snapshots have left no mark.
        return s.markers.set_producers_lost_from(s.home, s.sync, s.producers_gap.begin());
    });
}

Status expire_lost_producers(Log& log, WallMs now) {
    // The replay after a repair needs the gap to end deleted transactions, which do not expire.
    if (log.state().producers_gap.begin() == kOffsetMax || damage_of(log).impairs()) return {};
    return change_producers(log, [now](Log::State& s) {
        s.producers_gap.on_expiry_check(now, s.config->producer_id_expiration_ms);
        return s.unmark_restored_producers();
    });
}

}  // namespace millrace::storage
