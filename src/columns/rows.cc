// src/columns/rows.cc: decides what becomes of each record, and writes the fixed columns.
#include "millrace/columns/rows.h"

#include <functional>
#include <set>
#include <utility>

#include "columns/change_events.h"
#include "columns/column_edits.h"
#include "columns/field_ids.h"
#include "columns/inference.h"
#include "columns/json_records.h"
#include "columns/scalars.h"
#include "columns/value_columns.h"
#include "millrace/base/utf8.h"
#include "millrace/columns/value.h"

namespace millrace::columns {
namespace {

constexpr int32_t kHeaderKeyId = 8;
constexpr int32_t kHeaderValueId = 9;
constexpr size_t kFixedBytesPerRow = 36;
constexpr size_t kCheckedSchemasMax = 1024;
constexpr size_t kErrorBytesMax = 1024;

using FieldList = std::shared_ptr<const std::vector<Field>>;
using Bytes = std::optional<std::string_view>;

Bytes bytes_of(const std::optional<ByteView>& view) { return view ? Bytes(view->text()) : Bytes(); }

bool is_text(std::string_view bytes) { return is_ascii(bytes) || is_utf8(bytes); }

/// This and the next return the bytes that they appended.
size_t push_optional(Column& column, const Type& type, Bytes bytes) {
    if (bytes)
        push_bytes(column, *bytes);
    else
        push_null(column, type);
    return bytes ? bytes->size() : 0;
}

size_t push_headers(Column& list, const Type& type, record::HeaderIterator headers) {
    Column& entry = list.children[0];
    const std::vector<Field>& members = type.children[0].type.children;
    size_t bytes = 0;
    std::string repaired;
    record::HeaderView header;
    for (size_t count = 0; count < kHeadersMax && headers.next(header); ++count) {
        if (!is_text(header.key)) header.key = repaired = utf8_repaired(header.key);
        for (size_t i = 0; i < members.size(); ++i) {
            Bytes content;
            if (members[i].id == kHeaderKeyId) content = header.key;
            if (members[i].id == kHeaderValueId) content = bytes_of(header.value);
            bytes += sizeof(int32_t) + push_optional(entry.children[i], members[i].type, content);
        }
        end_value(entry);
    }
    end_entries(list);
    return bytes;
}

/// Writes the fixed columns, and a null into each column that has no value for this row yet.
void end_row(Batch& batch, const Schema& schema, const Record& record, Bytes value_or_extra,
             Bytes error_or_op = {}) {
    const Bytes key = bytes_of(record.key);
    const bool text_key = key && is_text(*key);
    const int64_t millis = record.timestamp.value;
    size_t bytes = kFixedBytesPerRow;
    const size_t row = batch.rows;
    Column* next = batch.columns.data();
    for (const Field& field : schema.fields) {
        Column& column = *next++;
        if (column.length > row) continue;
        const Type& type = field.type;
        switch (field.id) {
            case kPartitionId: push_number(column, record.partition); break;
            case kOffsetId: push_number(column, record.offset); break;
            case kTimestampId:
                if (millis >= 0 && millis <= kLastMicros / 1000)
                    push_number<int64_t>(column, millis * 1000);
                else
                    push_null(column, type);
                break;
            case kKeyId: bytes += push_optional(column, type, text_key ? key : Bytes()); break;
            case kKeyBytesId: bytes += push_optional(column, type, text_key ? Bytes() : key); break;
            case kHeadersId: bytes += push_headers(column, type, record.headers); break;
            case kValueOrExtraId: bytes += push_optional(column, type, value_or_extra); break;
            default:  // kErrorId, kOpId, or a column of another writer
                static_assert(kErrorId == kOpId);
                bytes += sizeof(int64_t) +
                         push_optional(column, type, field.id == kOpId ? error_or_op : Bytes());
        }
    }
    batch.bytes += bytes;
    ++batch.rows;
}

bool has_too_many_headers(record::HeaderIterator headers) {
    size_t count = 0;
    for (record::HeaderView header; count <= kHeadersMax && headers.next(header);)
        ++count;
    return count > kHeadersMax;
}

bool is_full(const Batch& batch) {
    return batch.rows >= kBatchRowsMax || batch.bytes >= kBatchBytesMax;
}

}  // namespace

class RowBuilder::Impl {
  public:
    explicit Impl(RowOptions options) : options_(std::move(options)) {
        MILLRACE_ASSERT(options_.format != Format::Registry || options_.decoder != nullptr,
                        "format registry needs a decoder");
        reset_batch(dead_letters, dead_letter_schema_);
    }

    void use_schema(const Schema& next) {
        MILLRACE_ASSERT(rows.rows == 0, "rows of the old schema must be written first");
        schema = next;
        reset_batch(rows, schema);
        value_columns_.emplace(schema, rows, options_.format);
        declared_checked_ = false;
        has_leaves_left_ = leaves_left(schema) > 0;
        checked_.clear();
        checked_keys_.clear();
        checked_text_.clear();
    }

    Added add(std::span<const Record> records) {
        if (!records.empty() && !declared_checked_) {
            if (lacks(options_.declared)) return {0, Stop::NeedsColumns};
            declared_checked_ = true;
        }
        may_infer_ = has_leaves_left_;
        for (size_t i = 0; i < records.size(); ++i) {
            if (is_full(rows) || is_full(dead_letters)) return {i, Stop::Full};
            if (const Stop stop = add_first(records.subspan(i)); stop != Stop::Done)
                return {i, stop};
        }
        return {records.size(), Stop::Done};
    }

    void add_clear(const Record& record) {
        ++counts.rows;
        end_row(rows, schema, record, {}, kClearOp);
    }

    void clear() {
        reset_batch(rows, schema);
        reset_batch(dead_letters, dead_letter_schema_);
    }

    Schema schema;
    Batch rows;
    Batch dead_letters;
    RowCounts counts;
    std::vector<Field> wanted;
    Status failure;

  private:
    /// Whether committing these fields would change the schema. They are then `wanted`.
    bool lacks(const std::vector<Field>& fields) {
        if (fields.empty()) return false;
        Schema trial = schema;
        if (!add_columns(trial, fields)) return false;
        wanted = fields;
        return true;
    }

    Stop add_first(std::span<const Record> records) {
        const Record& record = records.front();
        if (has_too_many_headers(record.headers)) {
            static_assert(kHeadersMax == 1'048'576, "in the message");
            return reject(record, "the record has more than 1048576 headers; these are the first");
        }
        if (options_.mode == Mode::Debezium) return add_event(records);
        if (options_.mode == Mode::Upsert) {
            if (const char* fault = key_fault(record)) return reject(record, fault);
            op_ = record.value ? kUpsertOp : kDeleteOp;
        }
        if (options_.format == Format::Raw) {
            ++counts.rows;
            end_row(rows, schema, record, bytes_of(record.value), op_);
            return Stop::Done;
        }
        if (options_.format == Format::Registry) return add_decoded(record);
        if (record.value) return add_json(records);
        value_columns_->put(nullptr, nullptr);
        return keep_row(record);
    }

    static const char* key_fault(const Record& record) {
        static_assert(kKeyBytesMax == 1024, "in the message");
        if (!record.key) return "the record has no key";
        return record.key->size > kKeyBytesMax ? "the key has more than 1024 bytes" : nullptr;
    }

    /// This and the other optional results: nothing means that the record goes on.
    std::optional<Stop> parse_value(const Record& record) {
        const Status parsed = json_.parse(record.value->text());
        if (parsed.ok()) return std::nullopt;
        const bool limit = parsed.errc() == Errc::LimitExceeded;
        return reject(record,
                      (limit ? "the value has " : "the value is not JSON: ") + parsed.message());
    }

    /// Of the row that was just put. One inference sees all records at hand.
    bool infers_columns(std::span<const Record> records) {
        if (!value_columns_->wants_columns() || !std::exchange(may_infer_, false) ||
            !lacks(infer_columns(schema, options_.declared, records, options_.mode))) {
            return false;
        }
        value_columns_->undo();
        return true;
    }

    Stop add_json(std::span<const Record> records) {
        const Record& record = records.front();
        if (const auto stop = parse_value(record)) return *stop;
        if (json_.root().tag != Tag::Object)
            return reject(record, "the value is JSON, but not an object");
        value_columns_->put(&json_.root(), nullptr);
        return infers_columns(records) ? Stop::NeedsColumns : keep_row(record);
    }

    Stop add_event(std::span<const Record> records) {
        const Record& record = records.front();
        const bool is_json = options_.format == Format::Json;
        ChangeEvent event{kDeleteOp};
        if (record.value) {
            if (const auto stop = is_json ? parse_value(record) : decode_value(record))
                return *stop;
            const auto read =
                read_change_event(is_json ? connect_payload(json_.root()) : value_.root());
            if (!read.ok()) return reject(record, read.status().message());
            event = *read;
        }
        op_ = event.op;
        Record row = record;
        row.key.reset();
        const Node* key = nullptr;
        if (event.op != kClearOp) {
            if (const auto stop = is_json ? std::nullopt : decode_key(record, key)) return *stop;
            if (!write_event_key(record, key))
                return reject(record, "the record has no key that can be decoded");
            row.key = ByteView(key_text_);
            if (const char* fault = key_fault(row)) return reject(record, fault);
        } else if (!options_.has_one_partition) {
            return reject(record, "a truncation can be applied only in a topic with one partition");
        }
        if (is_json && event.after != nullptr && lacks_connect_columns(record.value->text()))
            return Stop::NeedsColumns;
        value_columns_->put(event.after, key);
        return is_json && infers_columns(records) ? Stop::NeedsColumns : keep_row(record, row);
    }

    /// A key without a schema id must be JSON.
    bool write_event_key(const Record& record, const Node* decoded) {
        if (decoded == nullptr && record.key &&
            key_.parse_json(record.key->text(), JsonDialect::Produced).ok())
            decoded = &connect_payload(key_.root());
        if (decoded == nullptr || decoded->tag == Tag::Null) return false;
        key_text_.clear();
        append_change_key(key_text_, *decoded);
        return true;
    }

    /// Events mostly repeat the schema of the one before, which is the text before the payload.
    bool lacks_connect_columns(std::string_view json) {
        const Node* const described = json_.schema();
        if (described == nullptr || (!checked_text_.empty() && json.starts_with(checked_text_)))
            return false;
        if (lacks(fields_of_after(connect_fields(*described)))) return true;
        const char* const payload = described->next()->data;  // a name with escapes is a copy
        const bool is_inside = std::less<>()(json.data(), payload) &&
                               std::less<>()(payload, json.data() + json.size());
        checked_text_.assign(json.data(), is_inside ? payload : json.data());
        return false;
    }

    /// `checked` has the lists for which the schema lacks nothing.
    bool lacks_columns_of(const FieldList& fields, std::set<FieldList>& checked, bool of_key) {
        if (!fields || checked.contains(fields)) return false;
        if (of_key ? lacks({Field::wanted(std::string(kKeySource), Type::struct_of(*fields))})
            : options_.mode == Mode::Debezium ? lacks(fields_of_after(*fields))
                                              : lacks(*fields)) {
            return true;
        }
        if (checked.size() == kCheckedSchemasMax) checked.clear();
        checked.insert(fields);
        return false;
    }

    bool is_unavailable(const Status& status) {
        if (status.ok() || status.errc() == Errc::Corrupt) return false;
        failure = status;
        return true;
    }

    std::optional<Stop> decode_value(const Record& record) {
        value_.clear();
        const RecordDecoder::Decoded decoded = options_.decoder->decode(record, value_);
        if (value_.overflowed())
            return reject(record, "the decoded value is too large or too deep");
        if (is_unavailable(decoded.status)) return Stop::Unavailable;
        if (!decoded.status.ok()) return reject(record, decoded.status.message());
        if (!value_.complete() || value_.root().tag != Tag::Object)
            return reject(record, "the decoded value is not an object");
        if (lacks_columns_of(decoded.fields, checked_, false)) return Stop::NeedsColumns;
        return std::nullopt;
    }

    /// `key` stays null unless the key has a schema.
    std::optional<Stop> decode_key(const Record& record, const Node*& key) {
        if (!record.key) return std::nullopt;
        key_.clear();
        const RecordDecoder::Decoded decoded = options_.decoder->decode_key(record, key_);
        if (is_unavailable(decoded.status)) return Stop::Unavailable;
        if (!decoded.status.ok() || !key_.complete()) return std::nullopt;
        key = &key_.root();
        if (lacks_columns_of(decoded.fields, checked_keys_, true)) return Stop::NeedsColumns;
        return std::nullopt;
    }

    Stop add_decoded(const Record& record) {
        if (const auto stop = record.value ? decode_value(record) : std::nullopt) return *stop;
        const Node* key = nullptr;
        if (const auto stop = decode_key(record, key)) return *stop;
        value_columns_->put(record.value ? &value_.root() : nullptr, key);
        return keep_row(record);
    }

    Stop keep_row(const Record& record) { return keep_row(record, record); }

    /// `row` is the record with the key that the table gets.
    Stop keep_row(const Record& record, const Record& row) {
        const std::string& extra = value_columns_->extra();
        if (extra.size() > kExtraBytesMax) {
            value_columns_->undo();
            return reject(record, "the values that fit no column are too large as JSON");
        }
        rows.bytes += value_columns_->bytes();
        end_row(rows, schema, row, extra.empty() ? Bytes() : Bytes(extra), op_);
        ++counts.rows;
        if (!value_columns_->misfit_paths().empty()) ++counts.misfit_rows;
        for (const std::string& path : value_columns_->misfit_paths())
            if (counts.misfits.size() < kMisfitPathsMax || counts.misfits.contains(path))
                ++counts.misfits[path];
        return Stop::Done;
    }

    Stop reject(const Record& record, std::string_view error) {
        std::deque<Rejection>& latest = counts.latest_rejections;
        if (latest.size() == kLatestRejectionsMax) latest.pop_front();
        latest.push_back(
            {record.partition, record.offset, utf8_repaired(error.substr(0, kErrorBytesMax))});
        ++counts.dead_letters;
        end_row(dead_letters, dead_letter_schema_, record, bytes_of(record.value),
                latest.back().error);
        return Stop::Done;
    }

    RowOptions options_;
    Schema dead_letter_schema_ = dead_letter_schema();
    std::optional<ValueColumns> value_columns_;
    JsonRecord json_;
    Value value_;
    Value key_;
    std::string key_text_;
    Bytes op_;                  // of the current record, in a keyed mode
    std::string checked_text_;  // the beginning of JSON values whose columns the schema has
    bool declared_checked_ = false;
    bool has_leaves_left_ = false;
    bool may_infer_ = false;
    std::set<FieldList> checked_;  // both only looked up, never walked
    std::set<FieldList> checked_keys_;
};

RowBuilder::RowBuilder(RowOptions options, const Schema& schema)
    : impl_(std::make_unique<Impl>(std::move(options))) {
    impl_->use_schema(schema);
}

RowBuilder::~RowBuilder() = default;

Added RowBuilder::add(std::span<const Record> records) { return impl_->add(records); }
void RowBuilder::add_clear(int32_t partition, int64_t offset, WallMs now) {
    impl_->add_clear({partition, offset, now, {}, {}, {}});
}
const std::vector<Field>& RowBuilder::wanted() const { return impl_->wanted; }
const Status& RowBuilder::failure() const { return impl_->failure; }
void RowBuilder::use_schema(const Schema& schema) { impl_->use_schema(schema); }
const Schema& RowBuilder::schema() const { return impl_->schema; }
const Batch& RowBuilder::rows() const { return impl_->rows; }
const Batch& RowBuilder::dead_letters() const { return impl_->dead_letters; }
void RowBuilder::clear() { impl_->clear(); }
const RowCounts& RowBuilder::counts() const { return impl_->counts; }

}  // namespace millrace::columns
