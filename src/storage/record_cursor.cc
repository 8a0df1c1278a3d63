// src/storage/record_cursor.cc: checks each batch, and says what its records are to a reader.
#include "storage/record_cursor.h"

#include <algorithm>

#include "millrace/record/control_record.h"
#include "millrace/record/legacy_message.h"

namespace millrace::storage {
namespace {

/// An old message is decompressed as a whole.
constexpr uint64_t kCursorLegacyBytesMax = 64U << 20;

using CursorKind = RecordCursor::Record::Kind;

/// Nothing for a control record that ends no transaction.
std::optional<CursorKind> cursor_kind(const record::BatchView& batch,
                                      const record::RecordView& view) {
    if (!batch.is_control()) return view.value ? CursorKind::Value : CursorKind::Tombstone;
    const std::optional<record::EndTxnMarker> marker = record::read_end_txn_batch(batch);
    if (!marker) return std::nullopt;
    return marker->commit ? CursorKind::Commit : CursorKind::Abort;
}

}  // namespace

void RecordCursor::restart(Offset start, Offset end) {
    position_ = start;
    end_ = end;
    batch_.reset();
    walk_.reset();
    batches_ = {};
    has_record_ = awaits_progress_ = false;
}

void RecordCursor::feed(Buffer batches) {
    MILLRACE_ASSERT(!has_record_ && !batch_, "the earlier batches are read");
    batches_ = std::move(batches);
    walk_.emplace(batches_.view());
    awaits_progress_ = true;
}

void RecordCursor::skip_to(Offset offset) {
    if (offset > position_) awaits_progress_ = false;
    position_ = std::max(position_, offset);
    has_record_ = has_record_ && record_.offset >= offset;
}

RecordCursor::State RecordCursor::advance(uint64_t& opened_bytes) {
    if (has_record_ || next_in_batch()) return State::HasRecord;
    return position_ >= end_ ? State::AtEnd : open_batch(opened_bytes);
}

bool RecordCursor::next_in_batch() {
    while (batch_ && !has_record_ && position_ < end_) {
        const record::BatchView batch = *batch_;
        const Offset batch_end = walk_->header().next_offset();
        const Offset wanted = position_;
        record_ = {batch_end - 1, batch.leader_epoch(),
                   batch.is_transactional() ? batch.producer_id() : kNoProducerId};
        std::optional<CursorKind> kind;
        if (record::RecordView view; reader_.next_key(view)) {
            record_.offset = std::min(record::record_offset(batch, view), batch_end - 1);
            record_.key = view.key;
            kind = cursor_kind(batch, view);
        } else {
            if (!reader_.status().ok()) kind = CursorKind::Opaque;
            batch_.reset();
        }
        position_ = std::max(position_, record_.offset + 1);
        has_record_ = kind && record_.offset >= wanted && record_.offset < end_;
        record_.kind = kind.value_or(CursorKind::Opaque);
    }
    return has_record_;
}

RecordCursor::State RecordCursor::open_batch(uint64_t& opened_bytes) {
    if (!walk_ || !walk_->next()) {
        walk_.reset();
        // Asking again would give the same bytes.
        return awaits_progress_ ? State::Unreadable : State::NeedsBatches;
    }
    const record::BatchView header = walk_->header();
    const Offset base = header.base_offset();
    if (base.value < 0 || base.value > INT64_MAX / 2 || header.last_offset_delta() < 0 ||
        !walk_->valid_crc())
        return State::Unreadable;
    opened_bytes += walk_->stored().size;
    if (header.next_offset() <= position_) return State::BetweenBatches;
    awaits_progress_ = false;
    converted_ = {};
    if (walk_->is_legacy()) {
        Result<Buffer> converted = record::as_batch(walk_->stored(), kCursorLegacyBytesMax);
        if (!converted.ok()) return State::Unreadable;
        converted_ = *std::move(converted);
    }
    batch_.emplace(walk_->is_legacy() ? converted_.view() : walk_->stored());
    reader_.start(*batch_);
    return State::BetweenBatches;
}

}  // namespace millrace::storage
