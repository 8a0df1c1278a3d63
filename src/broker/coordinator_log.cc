// src/broker/coordinator_log.cc: how a coordinator's batches get into its partition's log and back.
#include "broker/coordinator_log.h"

#include <algorithm>
#include <utility>

#include "millrace/broker/coordinator_host.h"
#include "millrace/env/disk.h"
#include "millrace/record/control_record.h"
#include "millrace/storage/log_damage.h"

namespace millrace::broker {

Buffer encode_coordinator_batch(const coordinator::CoordinatorBatch& batch, int32_t base_sequence,
                                record::BatchBuilder& builder,
                                record::CompressionType compression) {
    record::BatchOptions options;
    options.compression = compression;
    options.base_sequence = base_sequence;
    options.producer_id = batch.producer.id;
    options.producer_epoch = batch.producer.epoch;
    options.is_transactional = batch.producer.transactional();
    builder.start(options);
    for (const coordinator::CoordinatorRecord& record : batch.records) {
        record::NewRecord entry;
        entry.timestamp = batch.timestamp;
        entry.key = record.key.view();
        if (record.value) entry.value = record.value->view();
        builder.append(entry);
    }
    return builder.finish();
}

CoordinatorAppend append_coordinator_batch(Partition& partition,
                                           const coordinator::CoordinatorBatch& batch,
                                           storage::VerificationGuard guard,
                                           record::BatchBuilder& builder,
                                           record::CompressionType compression) {
    // As Kafka's coordinators stamp them; nothing reads it.
    const bool groups = partition.name().topic != kTransactionsTopic;
    const int32_t base_sequence = groups ? 0 : record::kNoSequence;
    ProduceOutcome outcome;
    if (batch.marker) {
        outcome = partition.append_marker({batch.marker->producer.id, batch.marker->producer.epoch,
                                           batch.marker->commit, batch.marker->coordinator_epoch,
                                           batch.marker->transaction_version});
    } else {
        outcome = partition.append_internal(encode_coordinator_batch(batch, base_sequence, builder, compression), guard);
    }
    return {outcome.error, Offset(outcome.base_offset)};
}

Result<LogSlice> read_slice(storage::Log& log, Offset from, size_t bytes_max) {
    storage::ReadInput input;
    input.start_offset = from;
    input.max_bytes = bytes_max;
    input.upper_bound = log.log_end_offset();
    input.min_one_message = input.verify = true;
    MILLRACE_TRY_ASSIGN(storage::ReadOutcome read, log.read(input));
    if (read.error != ErrorCode::None) {
        return Status(Errc::NotFound, std::string("offset ") + std::to_string(from.value) + ": " +
                                          error_code_name(read.error));
    }
    LogSlice slice;
    Result<Buffer> bytes = read.records.flatten();
    if (!bytes.ok()) storage::note_failed_read(log, bytes.status());
    MILLRACE_TRY_ASSIGN(slice.bytes, std::move(bytes));
    slice.next = from;
    record::BatchIterator walk(slice.bytes);
    while (walk.next())
        slice.next = walk.header().next_offset();
    if (walk.end() == record::WalkEnd::Corrupt) {
        return Status(Errc::Corrupt, "no batch at offset " + std::to_string(slice.next.value));
    }
    return slice;
}

Status decode_batch(const record::BatchView& view, DecodedBatch& out) {
    const std::string at = "batch at offset " + std::to_string(view.base_offset().value);
    if (!view.valid_crc()) return Status(Errc::Corrupt, at + " fails its checksum");
    coordinator::LoadedBatch& loaded = out.loaded;
    loaded = {};
    loaded.base_offset = view.base_offset();
    loaded.last_offset = view.last_offset();
    if (view.is_transactional()) loaded.producer = {view.producer_id(), view.producer_epoch()};
    if (view.is_control()) {
        if (const auto marker = record::read_end_txn_batch(view)) {
            loaded.marker =
                coordinator::Marker{loaded.producer, marker->commit, marker->coordinator_epoch};
        }
        return {};
    }
    out.records.start_whole(view);
    loaded.last_offset = loaded.base_offset - 1;
    return decode_more(view, out);
}

Status decode_more(const record::BatchView& view, DecodedBatch& out) {
    coordinator::LoadedBatch& loaded = out.loaded;
    loaded.base_offset = loaded.last_offset + 1;
    loaded.records.clear();
    out.kept.clear();
    size_t bytes = 0;
    for (record::RecordView record; out.records.next(record);) {
        out.records.keep(record, out.kept);
        loaded.records.push_back({record::record_offset(view, record), record.key, record.value});
        loaded.last_offset = std::min(loaded.last_offset + 1, view.last_offset());
        bytes += sizeof(coordinator::LoadedRecord) + record.size_bytes;
        out.has_more = bytes > record::RecordReader::kWholeBatchBytesMax;
        if (out.has_more) return {};
    }
    loaded.last_offset = view.last_offset();
    out.has_more = false;
    const Status end = out.records.status();
    if (end.ok()) return {};
    return Status(end.errc(), "batch at offset " + std::to_string(view.base_offset().value) +
                                  " cannot be read: " + end.message());
}

}  // namespace millrace::broker
