// src/storage/record_cursor.h: the records of a replica in the order of their offsets, from batches
// that arrive in parts. Pure. The bytes may be damaged.
#pragma once

#include <optional>

#include "millrace/record/record_reader.h"

namespace millrace::storage {

class RecordCursor {
  public:
    struct Record {
        /// Opaque stands for the part of a batch that does not decode.
        enum class Kind : uint8_t { Value, Tombstone, Commit, Abort, Opaque };
        Offset offset;
        LeaderEpoch epoch;
        ProducerId transaction = kNoProducerId;
        Kind kind = Kind::Opaque;
        std::optional<ByteView> key{};  // see RecordReader::next_key()
    };
    enum class State : uint8_t { HasRecord, BetweenBatches, NeedsBatches, AtEnd, Unreadable };

    void restart(Offset start, Offset end);
    /// `batches` are a replica's answer for position().
    void feed(Buffer batches);
    /// Forgets the records below it.
    void skip_to(Offset offset);
    /// Moves to the next record unless it has one. Opens one batch at most, and adds its size.
    State advance(uint64_t& opened_bytes);
    /// Both REQUIRE State::HasRecord.
    const Record& record() const { return record_; }
    void pop() { has_record_ = false; }
    Offset position() const { return position_; }

  private:
    bool next_in_batch();
    State open_batch(uint64_t& opened_bytes);

    Offset position_{0};  // after the last record
    Offset end_{0};
    Buffer batches_;
    std::optional<record::BatchIterator> walk_;
    std::optional<record::BatchView> batch_;
    Buffer converted_;  // of an old message
    record::RecordReader reader_;
    Record record_;
    bool has_record_ = false;
    bool awaits_progress_ = false;  // no batch of `batches_` has reached `position_` yet
};

}  // namespace millrace::storage
