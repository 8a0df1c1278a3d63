// src/storage/earlier_producers.cc: producer state from one log to another.
#include "millrace/storage/earlier_producers.h"

#include "millrace/record/batch_iterator.h"
#include "storage/log_state.h"
#include "storage/producer_snapshot.h"

namespace millrace::storage {

Buffer producers_below(const Log& log, Offset offset) {
    ProducerState earlier;
    if (!log.state().producers) return encode_producer_snapshot(nullptr);
    for (const auto& [id, known] : log.state().producers->producers()) {
        ProducerEntry entry = known;
        while (entry.batch_count > 0 && entry.last_offset() >= offset)
            --entry.batch_count;
        // Its later batches open the transaction again.
        entry.current_txn_first_offset = kNoOffset;
        if (entry.batch_count > 0) earlier.restore(id, entry);
    }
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

bool lacks_earlier_producers(const Log& log) {
    const Log::State& s = log.state();
    return s.log_end > Offset(0) && s.snapshots.empty() && !s.producers && log.size_bytes() == 0;
}

Status adopt_producers(Log& log, ByteView snapshot) {
    const CheckedChange checked(log.state());
    Log::State& s = log.state();
    MILLRACE_TRY(s.alive());
    const auto entries = decode_producer_snapshot(snapshot);
    if (!entries.ok() || entries->empty() || s.producers || log.size_bytes() > 0) return {};
    for (const auto& [id, entry] : *entries) {
        if (entry.last_offset() < s.log_end && !entry.has_transaction())
            s.producer_state().restore(id, entry);
    }
    Status status = s.take_snapshot();
    if (status.ok()) status = s.sync_last_snapshot();
    return status.ok() ? status : s.fail(std::move(status));
}

}  // namespace millrace::storage
