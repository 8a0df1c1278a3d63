// src/worker/committed_records.cc: a consumer's rules for read_committed, in chunks of bounded
// size.
#include "worker/committed_records.h"

#include <algorithm>
#include <utility>

#include "millrace/record/control_record.h"

namespace millrace::worker {

CommittedRecords::CommittedRecords(Fetched fetched, table::Position from, int64_t to)
    : fetched_(std::move(fetched)), position_(from), to_(to), batches_(fetched_.batches.view()) {
    std::ranges::sort(fetched_.aborted);
}

Status CommittedRecords::read(RecordChunk& chunk) {
    while (held_.size() > (is_open_ ? 1U : 0U))
        held_.pop_front();
    copies_.clear();
    while (!done_ && !chunk.full()) {
        const Status status = is_open_ ? read_open(chunk) : open_next(chunk);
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
    record::BatchView batch = batches_.batch();
    if (!batch.valid_crc()) return {Errc::Corrupt, "its checksum is wrong"};
    // The checksum does not cover the base offset.
    const int64_t base = batch.base_offset().value;
    if (base < 0 || base > INT64_MAX - INT32_MAX - 1 || batch.last_offset_delta() < 0) {
        return {Errc::Corrupt, "its offsets are impossible"};
    }
    const bool has_rows = !is_aborted(batch) && !batch.is_control() && batch.record_count() != 0;
    if (!has_rows || base >= to_ || batch.next_offset().value <= position_.offset) {
        chunk.bytes += batch.size_bytes();
        pass(batch);
        return {};
    }
    Buffer converted;
    if (batches_.is_legacy()) {
        converted = Buffer::copy_of(batch.bytes());
        batch = record::BatchView(converted.view());
    }
    Result<record::BatchRecords> records = record::BatchRecords::open(batch, kWholeBatchBytesMax);
    if (records.ok()) {
        held_.push_back({batch, std::move(*records), std::move(converted)});
    } else if (records.status().errc() == Errc::LimitExceeded) {
        held_.push_back({batch, std::nullopt, std::move(converted)});
        if (!stream_) stream_ = std::make_unique<record::RecordReader>();
        stream_->start(batch);
    } else {
        return records.status();
    }
    is_open_ = true;
    return {};
}

Status CommittedRecords::read_open(RecordChunk& chunk) {
    OpenBatch& open = held_.back();
    const int32_t epoch = open.batch.leader_epoch().value;
    record::RecordView view;
    while (open.records ? open.records->next(view) : stream_->next(view)) {
        if (view.offset_delta < 0 || view.offset_delta > open.batch.last_offset_delta()) {
            return {Errc::Corrupt, "a record's offset lies outside the batch"};
        }
        chunk.bytes += view.size_bytes;
        const int64_t offset = record::record_offset(open.batch, view).value;
        if (offset < position_.offset || offset >= to_) continue;
        if (!open.records) keep_copy(view);
        chunk.records.push_back({fetched_.partition, offset,
                                 record::record_timestamp(open.batch, view), view.key, view.value,
                                 view.headers()});
        position_ = {offset + 1, epoch};
        if (chunk.full()) return {};
    }
    MILLRACE_TRY(end_status(open));
    is_open_ = false;
    pass(open.batch);
    return {};
}

void CommittedRecords::keep_copy(record::RecordView& view) {
    const auto copy = [this](ByteView bytes) {
        return bytes.empty() ? bytes : copies_.emplace_back(Buffer::copy_of(bytes)).view();
    };
    if (view.key) view.key = copy(*view.key);
    if (view.value) view.value = copy(*view.value);
    view.header_bytes = copy(view.header_bytes);
}

Status CommittedRecords::end_status(const OpenBatch& open) const {
    using End = record::RecordReader::End;
    if (open.records ? open.records->end_reason() == record::RecordsEnd::Complete
                     : stream_->end() == End::Complete) {
        return {};
    }
    if (!open.records && stream_->end() == End::TooLarge) {
        return {Errc::LimitExceeded,
                "a record decompresses to more than 128 MiB, or the batch to more than 1 GiB"};
    }
    return {Errc::Corrupt, "a record is malformed"};
}

/// Must see every batch, in order.
bool CommittedRecords::is_aborted(const record::BatchView& batch) {
    const std::vector<Fetched::Aborted>& aborted = fetched_.aborted;
    while (aborted_seen_ < aborted.size() &&
           aborted[aborted_seen_].first_offset <= batch.last_offset().value) {
        aborting_.insert(aborted[aborted_seen_++].producer_id);
    }
    if (!batch.is_control()) {
        return batch.is_transactional() && aborting_.contains(batch.producer_id().value);
    }
    const std::optional<record::EndTxnMarker> marker = record::read_end_txn_batch(batch);
    if (marker && !marker->commit) aborting_.erase(batch.producer_id().value);
    return false;
}

/// A batch beyond the range shows that compaction has removed the rest of the range.
void CommittedRecords::pass(const record::BatchView& batch) {
    const int64_t next = std::min(batch.next_offset().value, to_);
    if (next > position_.offset) position_ = {next, batch.leader_epoch().value};
}

}  // namespace millrace::worker
