// tests/sim/tables/model.cc: rows as text, and reading a model topic into such files.
#include "sim/tables/model.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "millrace/columns/statistics.h"

namespace millrace::sim::tables {
namespace {

class TextFile final : public FileSource {
  public:
    explicit TextFile(std::string text) : text_(std::move(text)) {}
    Result<size_t> read_at(uint64_t offset, MutableByteView out) override {
        const size_t size = std::min<size_t>(out.size, text_.size() - offset);
        std::memcpy(out.data, text_.data() + offset, size);
        return size;
    }
    int descriptor() const override { return -1; }

  private:
    std::string text_;
};

table::SpooledFile spool_rows(const std::vector<Row>& rows) {
    const std::string text = encode_rows(rows);
    return {{std::make_shared<TextFile>(text), 0, text.size()}, stats_of(rows)};
}

}  // namespace

std::string encode_rows(const std::vector<Row>& rows) {
    std::string text;
    for (const Row& row : rows) {
        text += fmt::format("{} {} {} {} {}\n", row.id, row.timestamp, row.column, row.field_id,
                            row.type);
    }
    return text;
}

std::vector<Row> decode_rows(const std::string& text) {
    const char* at = text.c_str();
    const auto number = [&at] {
        char* end = nullptr;
        const int64_t value = std::strtoll(at, &end, 10);
        at = end + 1;
        return value;
    };
    std::vector<Row> rows;
    while (at < text.c_str() + text.size()) {
        rows.push_back({number(), number(), static_cast<int>(number()), static_cast<int>(number()),
                        static_cast<int>(number())});
    }
    return rows;
}

std::string stats_of(const std::vector<Row>& rows) {
    columns::Statistics statistics(columns::initial_schema(columns::Format::Raw));
    statistics.rows = rows.size();
    for (columns::Bounds& bounds : statistics.bounds) {
        for (const Row& row : rows) {
            bounds.observe(bounds.kind == columns::Kind::Timestamp ? row.timestamp * 1000 : row.id);
        }
    }
    return statistics.to_json();
}

const columns::Field* find_column(const columns::Schema& schema, int column) {
    const auto found =
        std::ranges::find(schema.fields, fmt::format("c{}", column), &columns::Field::source);
    return found == schema.fields.end() ? nullptr : &*found;
}

table::TableSettings table_settings() {
    return {"orders",
            {"cluster", "orders", "json"},
            Uuid{7, 7},
            columns::initial_schema(columns::Format::Json),
            columns::dead_letter_schema()};
}

std::vector<table::LedPartition> led_partitions(const LedLogs& logs) {
    std::vector<table::LedPartition> led;
    for (const auto& [partition, log] : logs) {
        led.push_back({partition, log->epoch, log->start, std::ssize(log->records), 0});
    }
    return led;
}

const PartitionLog* ModelSource::log_of(int32_t partition, int32_t leader_epoch) const {
    const auto found = logs_.find(partition);
    const bool led = found != logs_.end() && found->second->epoch == leader_epoch;
    return led ? found->second.get() : nullptr;
}

Result<int64_t> ModelSource::end_of_epoch(const table::LedPartition& partition, int32_t epoch) {
    if (!wait()) return {Errc::Cancelled, "killed"};
    const PartitionLog* log = log_of(partition.partition, partition.leader_epoch);
    if (log == nullptr || epoch > log->epoch) return -1;
    if (epochs_never_end) return INT64_MAX;
    return std::ranges::upper_bound(log->records, epoch, {}, &Record::epoch) - log->records.begin();
}

Status ModelSource::begin(const std::vector<table::Range>& ranges) {
    ranges_ = ranges;
    reached_.clear();
    dead_letters_.clear();
    records_ = 0;
    return {};
}

Result<table::Piece> ModelSource::read(const columns::Schema& schema) {
    if (!wait()) return {Errc::Cancelled, "killed"};
    table::Piece piece;
    std::vector<Row> rows;
    while (!ranges_.empty() && records_ < turn_records && rows.size() < file_rows) {
        table::Range& range = ranges_.back();
        const PartitionLog* log = log_of(range.partition, range.leader_epoch);
        if (log == nullptr || range.from < log->start || range.from == range.to) {
            ranges_.pop_back();
            continue;
        }
        const Record& record = log->records[static_cast<size_t>(range.from)];
        Row row{record.id, record.timestamp.value};
        if (record.kind == Record::Kind::Row && record.column > 0) {
            const columns::Field* field = find_column(schema, record.column);
            if (field == nullptr) {
                piece.wanted.push_back(columns::Field::wanted(fmt::format("c{}", record.column),
                                                              columns::Type::of(record.type)));
                break;
            }
            row.column = record.column;
            row.field_id = field->id;
            row.type = static_cast<int>(field->type.kind);
        }
        if (record.kind == Record::Kind::DeadLetter) {
            dead_letters_.push_back(row);
        } else if (record.kind == Record::Kind::Row || reads_aborted) {
            rows.push_back(row);
        }
        reached_[range.partition] = {++range.from, record.epoch};
        ++records_;
    }
    if (!rows.empty()) piece.rows = spool_rows(rows);
    piece.more = records_ == turn_records;
    ended = piece.last = ranges_.empty() || piece.more;
    if (!piece.last) return piece;
    if (!dead_letters_.empty()) piece.dead_letters = spool_rows(dead_letters_);
    piece.reached = reached_;
    return piece;
}

}  // namespace millrace::sim::tables
