// src/admin/records/record_batches.cc: partitions records as Java's producer does, and cuts batches
// by size.
#include "admin/records/record_batches.h"

#include <algorithm>
#include <map>
#include <utility>

#include "admin/api_json.h"
#include "millrace/base/murmur2.h"
#include "millrace/base/text.h"
#include "millrace/base/varint.h"
#include "millrace/record/record_reader.h"

namespace millrace::admin {
namespace {

size_t record_bytes_at_most(const record::NewRecord& record) {
    size_t bytes = 5 * kVarintBytesMax + 1 + kVarlongBytesMax +
                   record.key.value_or(ByteView()).size + record.value.value_or(ByteView()).size;
    for (size_t i = 0; i < record.header_count; ++i) {
        const record::RecordHeader& header = record.headers[i];
        bytes += 2 * kVarintBytesMax + header.key.size() + header.value.value_or(ByteView()).size;
    }
    return bytes;
}

class BatchCutter {
  public:
    explicit BatchCutter(const BatchRules& rules) : rules_(rules) { skip_offline(); }

    void add(const record::NewRecord& record) {
        const size_t bytes = record_bytes_at_most(record);
        if (bytes_ > 0 && bytes_ + bytes > rules_.bytes_max) flush();
        const auto [entry, is_new] = builders_.try_emplace(partition_of(record));
        if (is_new) entry->second.start({});
        entry->second.append(record);
        bytes_ += bytes;
    }
    std::vector<PartitionBatch> finish() {
        flush();
        return std::move(batches_);
    }

  private:
    int32_t partition_of(const record::NewRecord& record) const {
        if (rules_.partition) return *rules_.partition;
        if (!record.key) return turn_;
        return static_cast<int32_t>(murmur2(record.key->text()) & 0x7fffffffU) %
               rules_.partition_count;
    }
    void flush() {
        for (auto& [partition, builder] : builders_) {
            const int32_t records = builder.record_count();
            batches_.push_back({partition, records, compressed(builder.finish())});
        }
        builders_.clear();
        bytes_ = 0;
        turn_ = (turn_ + 1) % rules_.partition_count;
        skip_offline();
    }
    /// One at a time, because a codec has more memory than a small batch.
    Buffer compressed(Buffer plain) {
        if (rules_.compression == record::CompressionType::None) return plain;
        record::BatchOptions options;
        options.compression = rules_.compression;
        compressor_.start(options);
        const record::BatchView batch(plain.view());
        record::RecordReader records;
        records.start(batch);
        for (record::RecordView view; records.next(view);) {
            compressor_.append_copy(view.offset_delta, record::record_timestamp(batch, view), view);
        }
        return compressor_.finish();
    }
    void skip_offline() {
        for (size_t tries = 0;
             tries < rules_.offline.size() && std::ranges::binary_search(rules_.offline, turn_);
             ++tries) {
            turn_ = (turn_ + 1) % rules_.partition_count;
        }
    }

    const BatchRules& rules_;
    std::map<int32_t, record::BatchBuilder> builders_;
    record::BatchBuilder compressor_;
    std::vector<PartitionBatch> batches_;
    size_t bytes_ = 0;  // at most, of all builders
    int32_t turn_ = 0;  // takes the records without a key
};

}  // namespace

std::optional<std::vector<PartitionBatch>> batches_of_body(const std::string& body,
                                                           const BatchRules& rules,
                                                           const RecordForms& forms) {
    const Result<std::string> lines = records_of_body(body);
    if (!lines.ok()) return std::nullopt;
    std::string_view rest = *lines;
    if (constexpr std::string_view kMark = "\xEF\xBB\xBF"; rest.starts_with(kMark))
        rest.remove_prefix(kMark.size());
    BatchCutter cutter(rules);
    while (!rest.empty()) {
        const std::string_view line = take_until(rest, '\n');
        if (trimmed(line).empty()) continue;
        if (!forms.read_line(line, rules.now,
                             [&cutter](const record::NewRecord& record) { cutter.add(record); })) {
            return std::nullopt;
        }
    }
    return cutter.finish();
}

}  // namespace millrace::admin
