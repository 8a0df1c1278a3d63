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

}  // namespace

Buffer producers_below(const Log& log, Offset offset) {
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
    if (earlier.producers().empty() && lacks_earlier_producers(log)) return {};
    return encode_producer_snapshot(&earlier);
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
    producers_gap.begin = std::min(producers_gap.begin, offsets.begin);
    producers_gap.end = std::max(producers_gap.end, offsets.end);
}

Status Log::State::adopt_producers(Offset below, ByteView snapshot) {
    const auto entries = decode_producer_snapshot(snapshot);
    below = std::min(below, local_start);
    if (!entries.ok() || producers_gap.begin >= below) return {};
    if (!entries->empty()) merge_producers(producer_state(), *entries, below);
    producers_gap.begin = below < local_start ? below : kOffsetMax;
    const Offset first = segments.front()->base();
    // The entries do not tell which transactions are open after remote segments.
    const bool writes_first =
        first > Offset(0) && first <= log_start && !std::ranges::binary_search(snapshots, first);
    if (writes_first && log_end == first && snapshots.empty()) {
        // Most new replicas come here, and one without producers need not wait for the device.
        MILLRACE_TRY(take_snapshot());
        return entries->empty() ? Status{} : sync_last_snapshot();
    }
    const auto complete = [&](Offset at, ProducerState& state) {
        return merge_producers(state, *entries, std::min(at, below));
    };
    if (!entries->empty()) MILLRACE_TRY(change_snapshots(*this, complete));
    if (!writes_first) return {};
    // Last, because a start asks again while it is missing.
    ProducerState earliest;
    complete(first, earliest);
    return write_snapshot(first, encode_producer_snapshot(&earliest).view());
}

Status Log::State::end_deleted_transactions() {
    if (!producers || producers_gap.begin >= log_start) return {};
    // Such a transaction has no record left to hide, and would hold the last stable offset.
    SnapshotEntries deleted;
    for (const auto& [id, entry] : producers->producers()) {
        if (entry.has_transaction() && entry.last_offset() < std::min(log_start, producers_gap.end))
            deleted.emplace_back(id, entry);
    }
    if (!end_transactions(*producers, deleted)) return {};
    return change_snapshots(
        *this, [&](Offset, ProducerState& state) { return end_transactions(state, deleted); });
}

bool lacks_earlier_producers(const Log& log) {
    return log.state().producers_gap.begin < log.state().local_start;
}

Status adopt_producers(Log& log, Offset below, ByteView snapshot) {
    const CheckedChange checked(log.state());
    Log::State& s = log.state();
    MILLRACE_TRY(s.alive());
    Status status = s.adopt_producers(below, snapshot);
    return status.ok() ? status : s.fail(std::move(status));
}

Status restart_with_producers(Log& log, Offset offset, const Log& source, WallMs now) {
    const Buffer producers = producers_below(source, offset);
    const Offset gap = source.state().producers_gap.begin;
    MILLRACE_TRY(log.truncate_fully_and_start_at(offset, now));
    MILLRACE_TRY(adopt_producers(log, offset, producers.view()));
    if (gap < offset) log.state().producers_gap.begin = gap;
    return {};
}

}  // namespace millrace::storage
