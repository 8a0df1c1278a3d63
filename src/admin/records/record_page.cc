// src/admin/records/record_page.cc: copies records out of their batches, within a page's size.
#include "admin/records/record_page.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/record/record_reader.h"

namespace millrace::admin {
namespace {

/// What a record costs beyond its bytes: its entry, and the fixed part of its JSON.
constexpr size_t kPageRecordBytes = 256;
constexpr size_t kSmallReadBytes = 16U << 10;
constexpr int64_t kSmallReadRecords = 64;

void add_to_page(RecordPage& page, int64_t offset, WallMs timestamp, record::RecordView view) {
    if (view.key) view.key = page.keep(view.key->text());
    if (view.value) view.value = page.keep(view.value->text());
    view.header_bytes = view.header_count == 0 ? ByteView() : page.keep(view.header_bytes.text());
    page.records.push_back({offset, timestamp.value, view});
}

}  // namespace

void fill_page(RecordPage& page, ByteView batches, std::vector<record::AbortedFrom> aborted) {
    page.next = page.from;
    record::AbortFilter filter(std::move(aborted));
    record::RecordReader records(record::kInflatedBytesMax);
    size_t bytes = 0;
    size_t skipped = 0;
    for (record::BatchIterator walk(batches); walk.next();) {
        const bool is_aborted = filter.is_aborted(walk.header());
        const record::BatchView batch = walk.batch();
        if (batch.last_offset().value < page.next) continue;
        const auto fail = [&](const std::string& problem, std::string fix) {
            page.failure = {1,
                            fmt::format("{}: the batch at offset {} {}", page.partition.to_string(),
                                        batch.base_offset().value, problem),
                            std::move(fix)};
        };
        if (!batch.valid_crc()) {
            return fail("has a wrong checksum",
                        "Check the partition's files on its leader: millrace log verify DIRECTORY");
        }
        if (!batch.is_control() && !is_aborted) {
            records.start(batch);
            for (record::RecordView view; records.next(view);) {
                const int64_t offset = record::record_offset(batch, view).value;
                (offset < page.next ? skipped : bytes) += view.size_bytes + kPageRecordBytes;
                if (offset < page.next) continue;
                add_to_page(page, offset, record::record_timestamp(batch, view), view);
                page.next = offset + 1;
                if (bytes >= std::clamp(skipped / 2, kPageBytes, kLargePageBytes)) return;
            }
            if (const Status end = records.status(); !end.ok()) {
                return fail(
                    "cannot be read: " + end.message(),
                    fmt::format("Continue after it, at offset {}.", batch.next_offset().value));
            }
        }
        page.next = batch.next_offset().value;
    }
}

bool is_small_read(ByteView batches) {
    if (batches.size > kSmallReadBytes) return false;
    int64_t count = 0;
    record::RecordReader records;
    size_t bytes = 0;
    for (record::BatchIterator walk(batches); walk.next();) {
        const record::BatchView batch = walk.batch();
        count += std::max(batch.record_count(), 1);
        if (count > kSmallReadRecords) return false;
        if (!records.start_whole(batch, kSmallReadBytes)) return false;
        for (record::RecordView view; records.next(view);)
            bytes += view.size_bytes;
        if (bytes > kSmallReadBytes) return false;
    }
    return true;
}

size_t memory_of(const RecordPage& page) {
    size_t bytes = 4 * kPageRecordBytes;
    for (const PageRecord& record : page.records)
        bytes += kPageRecordBytes + record.json.size();
    for (const std::string& text : page.viewed)
        bytes += text.size();
    return bytes;
}

}  // namespace millrace::admin
