// src/worker/committed_records.cc: a consumer's rules for read_committed, in chunks of bounded
// size.
#include "worker/committed_records.h"

#include <algorithm>
#include <utility>

namespace millrace::worker {

CommittedRecords::CommittedRecords(Fetched fetched, table::Position from, int64_t to)
    : fetched_(std::move(fetched)),
      position_(from),
      to_(to),
      batches_(fetched_.batches.view()),
      aborts_(std::move(fetched_.aborted)) {}

Status CommittedRecords::read(RecordChunk& chunk) {
    kept_.clear();
    while (!done_ && !chunk.full()) {
        const Status status = open_ ? read_open(chunk) : open_next(chunk);
        if (status.ok()) continue;
        done_ = true;
        return status;
    }
    return {};
}

Status CommittedRecords::open_next(RecordChunk& chunk) {
    if (position_.offset >= to_ || !batches_.next()) {
        done_ = true;
        const record::WalkEnd end = batches_.end();
        if (end != record::WalkEnd::Corrupt && end != record::WalkEnd::Unknown) return {};
        return {Errc::Corrupt, "its header is damaged"};
    }
    const record::BatchView batch = batches_.batch();
    if (!batch.valid_crc()) return {Errc::Corrupt, "its checksum is wrong"};
    // The checksum does not cover the base offset.
    const int64_t base = batch.base_offset().value;
    if (base < 0 || base > INT64_MAX - INT32_MAX - 1 || batch.last_offset_delta() < 0) {
        return {Errc::Corrupt, "its offsets are impossible"};
    }
    // De-duplication also thins batches. One that the cleaner has taken a tombstone from is empty,
    // or has a delete horizon.
    const int64_t next = batch.next_offset().value;
    const bool is_cleaned = batch.record_count() == 0 ||
                            (batch.record_count() < next - base && batch.has_delete_horizon());
    if (!first_gap_ && (base > position_.offset || (is_cleaned && next > position_.offset)))
        first_gap_ = position_.offset;
    const bool has_rows =
        !aborts_.is_aborted(batch) && !batch.is_control() && batch.record_count() != 0;
    if (!has_rows || base >= to_ || batch.next_offset().value <= position_.offset) {
        chunk.bytes += batch.size_bytes();
        pass(batch);
        return {};
    }
    converted_ = batches_.is_legacy() ? Buffer::copy_of(batch.bytes()) : Buffer();
    open_ = converted_.empty() ? batch : record::BatchView(converted_.view());
    reader_.start_whole(*open_);
    return {};
}

Status CommittedRecords::read_open(RecordChunk& chunk) {
    const record::BatchView batch = *open_;
    const int32_t epoch = batch.leader_epoch().value;
    const bool has_append_time = batch.timestamp_type() == record::TimestampType::LogAppendTime;
    if (!converted_.empty()) kept_.push_back(converted_);
    record::RecordView view;
    while (reader_.next(view)) {
        if (view.offset_delta < 0 || view.offset_delta > batch.last_offset_delta()) {
            return {Errc::Corrupt, "a record's offset lies outside the batch"};
        }
        chunk.bytes += view.size_bytes;
        const int64_t offset = record::record_offset(batch, view).value;
        if (offset < position_.offset || offset >= to_) continue;
        reader_.keep(view, kept_);
        chunk.records.push_back({fetched_.partition, offset, record::record_timestamp(batch, view),
                                 view.key, view.value, view.headers(), has_append_time});
        chunk.last_record_bytes = view.size_bytes;
        position_ = {offset + 1, epoch};
        if (chunk.full()) return {};
    }
    MILLRACE_TRY(reader_.status());
    open_.reset();
    pass(batch);
    return {};
}

/// A batch beyond the range shows that compaction has removed the rest of the range.
void CommittedRecords::pass(const record::BatchView& batch) {
    const int64_t next = std::min(batch.next_offset().value, to_);
    if (next > position_.offset) position_ = {next, batch.leader_epoch().value};
}

}  // namespace millrace::worker
