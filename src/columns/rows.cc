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
#include "columns/row_keys.h"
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
constexpr std::string_view kNoObject = "the value is JSON, but not an object";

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
    explicit Impl(RowOptions options)
        : options_(std::move(options)),
          encodings_(options_.declared,
                     options_.mode == Mode::Append ? RowWriter::Application : RowWriter::Unknown,
                     options_.evidence, evidence),
          connect_encodings_(options_.declared, RowWriter::Connect, options_.evidence, evidence),
          has_source_(!options_.evidence.all_of(Sign::Fields).empty()) {
        options_.declared = declared_columns(std::move(options_.declared));
        MILLRACE_ASSERT(options_.format != Format::Registry || options_.decoder != nullptr,
                        "format registry needs a decoder");
        reset_batch(dead_letters, dead_letter_schema_);
    }

    void use_schema(const Schema& next) {
        MILLRACE_ASSERT(rows.rows == 0, "rows of the old schema must be written first");
        schema = next;
        reset_batch(rows, schema);
        value_columns_.emplace(schema, rows, Layout{options_.format, options_.mode});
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
    Evidence evidence;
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
            if (options_.format != Format::Raw) return add_upsert(records);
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
        if (json_.root().tag != Tag::Object) return reject(record, kNoObject);
        value_columns_->put(with_encodings(&json_.root(), record, encodings_), nullptr);
        return infers_columns(records) ? Stop::NeedsColumns : keep_row(record);
    }

    const Node* with_encodings(const Node* row, const Record& record,
                               DeclaredEncodings& encodings) {
        if (encodings.is_empty()) return row;
        encodings.set_time(record.timestamp.value);
        return json_.with_encodings(row, encodings);
    }

    std::optional<Stop> read_value(const Record& record) {
        return options_.format == Format::Json ? parse_value(record) : decode_value(record);
    }
    const Node& value_root() const {
        return options_.format == Format::Json ? json_.root() : value_.root();
    }

    void note_snapshot(std::string_view part, const Record& record) {
        forms_.note_snapshot(part, options_.has_one_partition ? &options_.evidence : nullptr,
                             record);
    }

    Stop add_upsert(std::span<const Record> records) {
        const Record& record = records.front();
        const bool is_json = options_.format == Format::Json;
        if (!record.key) return reject(record, key_fault(record));
        ChangeEvent event{kDeleteOp};
        bool is_of_connect = false;
        if (record.value) {
            if (const auto stop = read_value(record)) return *stop;
            const Node& root = value_root();
            // Avro writes every field of a record, so an empty object is the null of a union.
            if (is_json || !is_decoded_of_connect_ || root.size > 0)
                event = read_upsert(root, schema.is_decoding);
            if (event.after != nullptr && event.after->tag != Tag::Object)
                return reject(record, kNoObject);
            is_of_connect =
                event.after != nullptr &&
                (event.is_extracted || (is_json ? event.after != &root : is_decoded_of_connect_));
            has_source_ |= is_of_connect;
            if (event.is_extracted) note_snapshot(extracted_snapshot_part(*event.after), record);
        }
        const Node* key = nullptr;
        if (const auto stop = is_json ? std::nullopt : decode_key(record, key)) return *stop;
        Record row = record;
        if (schema.is_decoding) {
            row.key = keys_.of_upsert(record, key, event.after, has_source_);
        } else {
            keys_.note_undecoded(record, key);
        }
        if (const char* fault = key_fault(row)) return reject(record, fault);
        return add_change(records, row, event, key, is_of_connect);
    }

    Stop add_event(std::span<const Record> records) {
        const Record& record = records.front();
        const bool is_json = options_.format == Format::Json;
        ChangeEvent event{kDeleteOp};
        if (record.value) {
            if (const auto stop = read_value(record)) return *stop;
            const Node& envelope = is_json ? connect_payload(json_.root()) : value_.root();
            const auto read = read_change_event(envelope);
            if (!read.ok()) return reject(record, read.status().message());
            event = *read;
            note_snapshot(snapshot_part(envelope), record);
        }
        Record row = record;
        row.key.reset();
        const Node* key = nullptr;
        if (event.op != kClearOp) {
            if (const auto stop = is_json ? std::nullopt : decode_key(record, key)) return *stop;
            row.key = keys_.of_event(record, key);
            if (!row.key) {
                return reject(record,
                              "the record has no key that can be decoded; the source table needs a "
                              "primary key, and key.converter must write JSON or name a schema");
            }
            if (const char* fault = key_fault(row)) return reject(record, fault);
        } else if (!options_.has_one_partition) {
            return reject(record, "a truncation can be applied only in a topic with one partition");
        } else {
            evidence.note(Sign::Truncated, {}, record.timestamp.value);
        }
        return add_change(records, row, event, key, true);
    }

    /// `is_of_source`: the row has every column of a table in a database.
    Stop add_change(std::span<const Record> records, const Record& row, const ChangeEvent& event,
                    const Node* key, bool is_of_source) {
        const Record& record = records.front();
        const bool is_json = options_.format == Format::Json;
        const Node* after = event.after;
        if (after != nullptr && is_of_source) {
            if (is_json && lacks_connect_columns(record.value->text())) return Stop::NeedsColumns;
            if (!is_json && std::exchange(form_fields_, decoded_fields_) != decoded_fields_)
                forms_.use_fields(decoded_fields_ ? row_fields(*decoded_fields_)
                                                  : std::vector<Field>());
            forms_.note_row(*after, !is_json || json_.schema() != nullptr, record.timestamp.value);
        }
        if (after != nullptr && is_json)
            after = with_encodings(after, record, is_of_source ? connect_encodings_ : encodings_);
        op_ = event.op;
        value_columns_->put(after, key);
        // The source's rows may have lost their schema.
        if (is_of_source || has_source_)
            forms_.note_displaced(value_columns_->displaced(), record.timestamp.value);
        return is_json && infers_columns(records) ? Stop::NeedsColumns : keep_row(record, row);
    }

    std::vector<Field> row_fields(const std::vector<Field>& of_value) const {
        return options_.mode == Mode::Debezium ? fields_of_after(of_value) : of_value;
    }

    /// Events mostly repeat the schema of the one before, which is the text before the payload.
    bool lacks_connect_columns(std::string_view json) {
        const Node* const described = json_.schema();
        if (described == nullptr || (!checked_text_.empty() && json.starts_with(checked_text_)))
            return false;
        const std::vector<Field> fields = row_fields(connect_fields(*described));
        std::vector<Field> undeclared = fields;
        // A declared number takes a time of day as it is.
        std::erase_if(undeclared, [&](const Field& field) {
            return unit_digits(field.type.innermost().form) > 0 &&
                   std::ranges::count(options_.declared, field.source, &Field::source) > 0;
        });
        if (lacks(undeclared)) return true;
        forms_.use_fields(fields);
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
                   : lacks(row_fields(*fields))) {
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
        RecordDecoder::Decoded decoded = options_.decoder->decode(record, value_);
        if (value_.overflowed())
            return reject(record, "the decoded value is too large or too deep");
        if (is_unavailable(decoded.status)) return Stop::Unavailable;
        if (!decoded.status.ok()) return reject(record, decoded.status.message());
        if (!value_.complete() || value_.root().tag != Tag::Object)
            return reject(record, "the decoded value is not an object");
        if (lacks_columns_of(decoded.fields, checked_, false)) return Stop::NeedsColumns;
        decoded_fields_ = std::move(decoded.fields);
        is_decoded_of_connect_ = decoded.is_of_connect;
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
        if (const Widening* split = value_columns_->split();
            split != nullptr && options_.mode == Mode::Append)
            evidence.note(Sign::Split, split->prefix + split->narrow->name, record.timestamp.value);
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
    DeclaredEncodings encodings_;
    DeclaredEncodings connect_encodings_;
    bool has_source_;  // the topic has rows of Kafka Connect
    SourceForms forms_{evidence, options_.declared};
    RowKeys keys_{forms_};
    Schema dead_letter_schema_ = dead_letter_schema();
    std::optional<ValueColumns> value_columns_;
    JsonRecord json_;
    Value value_;
    Value key_;
    FieldList decoded_fields_;  // this and the next: of value_
    bool is_decoded_of_connect_ = false;
    FieldList form_fields_;     // those that forms_ has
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
const Evidence& RowBuilder::evidence() const { return impl_->evidence; }

}  // namespace millrace::columns
