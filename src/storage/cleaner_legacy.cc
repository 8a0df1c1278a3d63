// src/storage/cleaner_legacy.cc: what a message of format 0 or 1 becomes when it is cleaned.
//
// A batch of format 2. A tombstone of the old formats has no delete horizon: it goes by the time at
// which its segment was written last, or gets one here. Source: MemoryRecords.filterTo,
// Cleaner.shouldRetainRecord.
#include "storage/cleaner_filter.h"

#include <algorithm>
#include <limits>

namespace millrace::storage {

Result<CleanerFilter::Outcome> CleanerFilter::apply_legacy(ByteView message, bool keep_tombstones) {
    Outcome outcome;
    uint8_t bytes[record::kBatchHeaderBytes];
    record::as_batch_header(message, bytes);
    const record::BatchView header({bytes, sizeof bytes});
    txns_.on_data(header);
    MILLRACE_TRY_ASSIGN(const record::LegacyMessage opened, record::LegacyMessage::open(message));
    std::vector<record::LegacyRecord> kept;
    for (const record::LegacyRecord& record : opened.records()) {
        ++outcome.records_read;
        bool stays = record.offset > map_.latest_offset();
        if (!stays && !record.key) ++outcome.keyless_records;
        if (!stays && record.key) {
            const Offset latest = map_.get(records_.short_key(*record.key));
            stays = record.offset >= latest && (record.value || keep_tombstones);
        }
        if (stays) kept.push_back(record);
    }
    outcome.records_kept = kept.size();
    if (kept.empty()) {
        // The end of the range must stay known. Kafka gives up on the log here, for good: the old
        // formats knew no message without a record.
        if (header.next_offset() == rules_.range_end) make_empty(header, outcome);
        return outcome;
    }
    const Offset base = kept.front().offset;
    if (kept.back().offset - base > std::numeric_limits<int32_t>::max()) {
        return Status(Errc::Corrupt, "the offsets in a compressed legacy message are too far apart");
    }
    record::BatchOptions options;
    options.base_offset = base;
    options.compression = *header.compression();
    options.timestamp_type = header.timestamp_type();
    options.log_append_time = header.max_timestamp();
    const bool tombstones = std::any_of(kept.begin(), kept.end(),
                                        [](const auto& record) { return !record.value; });
    if (tombstones) options.delete_horizon = next_horizon();
    builder_.start(options);
    for (const record::LegacyRecord& record : kept) {
        builder_.append_at(static_cast<int32_t>(record.offset - base),
                           {record.timestamp, record.key, record.value});
    }
    outcome.rebuilt = builder_.finish();
    outcome.kept = outcome.rebuilt.view();
    return outcome;
}

}  // namespace millrace::storage
