// src/mirroring/record_cursor.h: the records of whole batches below an offset, one after the other.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "millrace/mirroring/batches.h"
#include "millrace/record/abort_filter.h"
#include "millrace/record/legacy_message.h"
#include "millrace/record/record_reader.h"

namespace millrace::mirroring {

class RecordCursor {
  public:
    RecordCursor(ByteView batches, Offset end, std::vector<record::AbortedFrom> aborted = {})
        : walk_(batches), end_(end), filter_(std::move(aborted)) {}

    /// Whether there is a record. The other methods describe it until pop().
    bool peek() {
        while (!has_record_) {
            if (!status_.ok() || !has_batch()) return false;
            if (!batch_) status_ = open();
            if (!status_.ok()) return false;
            has_record_ = left_ > 0 && reader_.next(record_);
            if (has_record_) continue;
            is_in_batch_ = false;
            if (left_ == 0) continue;
            status_ = reader_.status();
            if (status_.ok()) status_ = {Errc::Corrupt, "its record count is invalid"};
        }
        return offset() < end_;
    }
    void pop() {
        has_record_ = false;
        is_in_batch_ = --left_ > 0;
    }

    /// Passes the next batch of both without decompressing it, if it is the same and begins at
    /// `from` or later. Returns its number of records, or nothing.
    std::optional<int32_t> skip_same_batch(RecordCursor& other, Offset from) {
        if (!is_before_batch() || !other.is_before_batch() || is_aborted_ != other.is_aborted_)
            return std::nullopt;
        const record::BatchView ours = walk_.header();
        const record::BatchView theirs = other.walk_.header();
        const auto front = [](const record::BatchView& batch) {
            return batch.bytes().sub(record::kAttributesAt,
                                     record::kProducerIdAt - record::kAttributesAt);
        };
        if (ours.base_offset() != theirs.base_offset() || ours.base_offset() < from ||
            ours.next_offset() > end_ || !(front(ours) == front(theirs)) ||
            !(ours.bytes().from(record::kRecordCountAt) ==
              theirs.bytes().from(record::kRecordCountAt)) ||
            !walk_.valid_crc()) {
            return std::nullopt;
        }
        is_in_batch_ = other.is_in_batch_ = false;
        return ours.record_count();
    }

    const Status& status() const { return status_; }
    Offset offset() const { return record::record_offset(current(), record_); }
    WallMs timestamp() const { return record::record_timestamp(current(), record_); }
    const record::RecordView& record() const { return record_; }
    /// A consumer with read_committed gets it.
    bool is_visible() const { return !is_aborted_ && !current().is_control(); }
    bool equals(const RecordCursor& other) const {
        return timestamp() == other.timestamp() && record_.key == other.record_.key &&
               record_.value == other.record_.value &&
               record_.header_bytes == other.record_.header_bytes;
    }

  private:
    record::BatchView current() const { return record::BatchView(bytes_); }

    bool has_batch() {
        if (is_in_batch_) return true;
        if (has_ended_ || !walk_.next()) return false;
        const record::BatchView header = walk_.header();
        // A compressed message of format 0 or 1 shows only the offset of its last record.
        const bool is_wrapper = walk_.is_legacy() && header.is_compressed();
        has_ended_ = header.base_offset() < Offset(0) || header.base_offset() > kSourceOffsetMax ||
                     (is_wrapper ? walked_to_ : header.base_offset()) >= end_;
        if (has_ended_) return false;
        walked_to_ = header.next_offset();
        batch_.reset();
        is_aborted_ = filter_.is_aborted(header);
        return is_in_batch_ = true;
    }
    bool is_before_batch() { return status_.ok() && has_batch() && !batch_ && !walk_.is_legacy(); }

    Status open() {
        if (!walk_.valid_crc()) return {Errc::Corrupt, "it fails its checksum"};
        bytes_ = walk_.stored();
        if (walk_.is_legacy()) {
            MILLRACE_TRY_ASSIGN(converted_, record::as_batch(bytes_, kLegacyInflatedBytesMax));
            bytes_ = converted_.view();
        }
        reader_.start(batch_.emplace(bytes_));
        left_ = current().record_count();
        return {};
    }

    record::BatchIterator walk_;
    Offset end_;
    Offset walked_to_{0};
    record::AbortFilter filter_;
    Buffer converted_;
    ByteView bytes_;                          // of the open batch, in format 2
    std::optional<record::BatchView> batch_;  // nothing until the batch is opened
    record::RecordReader reader_;
    record::RecordView record_;
    Status status_;
    int32_t left_ = 0;  // records of the open batch, with the present one
    bool is_in_batch_ = false;
    bool has_record_ = false;
    bool has_ended_ = false;
    bool is_aborted_ = false;
};

}  // namespace millrace::mirroring
