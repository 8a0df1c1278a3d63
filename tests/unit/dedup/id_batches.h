// tests/unit/dedup/id_batches.h: batches of records with message ids, and what they hold.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "millrace/record/batch_builder.h"

namespace millrace::dedup {

inline constexpr const char* kTestHeader = "message-id";

/// A record for each id, with the id as its value. An empty id gives a record without the header.
inline Buffer batch_with_ids(const std::vector<std::string>& ids, WallMs time,
                             const record::BatchOptions& options = {}, bool keyed = true) {
    record::BatchBuilder builder;
    builder.start(options);
    for (const std::string& id : ids) {
        const record::RecordHeader header{kTestHeader, ByteView(id)};
        record::NewRecord record{time, std::nullopt, ByteView(id), &header, id.empty() ? 0U : 1U};
        if (keyed) record.key = ByteView(std::string_view("key"));
        builder.append(record);
    }
    return builder.finish();
}

inline std::vector<std::string> numbered_ids(int from, int count) {
    std::vector<std::string> ids(static_cast<size_t>(count));
    for (std::string& id : ids) {
        id = std::to_string(from++);
    }
    return ids;
}

using ValuesByOffset = std::map<int64_t, std::string>;

inline ValuesByOffset values_in(ByteView batches) {
    ValuesByOffset values;
    for (record::BatchIterator walk(batches); walk.next();) {
        const record::BatchView batch = walk.batch();
        EXPECT_TRUE(batch.valid_crc());
        Result<record::BatchRecords> records =
            record::BatchRecords::open(batch, record::kInflatedBytesMax);
        for (record::RecordView record; records->next(record);) {
            values[record::record_offset(batch, record).value] = record.value->text();
        }
        EXPECT_EQ(records->end_reason(), record::RecordsEnd::Complete);
    }
    return values;
}

}  // namespace millrace::dedup
