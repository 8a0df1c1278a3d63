// include/millrace/dedup/message_ids.h: the message ids in record batches.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/dedup/window.h"
#include "millrace/record/record_reader.h"

namespace millrace::dedup {

struct RecordId {
    Id id;
    int32_t index = 0;  // of the record in its batch
    bool has_key = false;
};

struct RecordsRead {
    /// INVALID_RECORD, MESSAGE_TOO_LARGE: only the ids before the fault were read.
    ErrorCode error = ErrorCode::None;
    /// All records were read, and have the offsets and timestamps that the batch's header claims.
    bool as_in_header = false;
    size_t largest_bytes = 0;
};

/// Appends to `out` the id of each record that has one: the value of its last header named
/// `header`, unless that is null or empty. Transactional batches have none.
RecordsRead read_ids(const record::BatchView& batch, std::string_view header, uint64_t seed,
                     record::RecordReader& reader, std::vector<RecordId>& out);

/// What consecutive batches of a log hold.
struct StoredIds {
    std::vector<Id> ids;                      // the oldest first
    WallMs largest_timestamp = kNoTimestamp;  // of the batches with ids
    Offset first = kNoOffset;                 // base offset of the first batch
    Offset next = kNoOffset;                  // after the last whole batch
    uint64_t unreadable = 0;                  // batches
};

/// Adds the whole batches of `bytes` to `stored`.
void read_stored_ids(ByteView bytes, std::string_view header, uint64_t seed, StoredIds& stored);

}  // namespace millrace::dedup
