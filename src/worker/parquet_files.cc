// src/worker/parquet_files.cc: reads Parquet of any writer into a given schema, with Apache Arrow.
#include "worker/parquet_files.h"

#include <arrow/array.h>
#include <arrow/array/builder_binary.h>
#include <arrow/array/builder_nested.h>
#include <arrow/array/builder_primitive.h>
#include <arrow/array/concatenate.h>
#include <arrow/chunked_array.h>
#include <arrow/compute/cast.h>
#include <arrow/io/memory.h>
#include <arrow/record_batch.h>
#include <arrow/util/byte_size.h>
#include <parquet/arrow/reader.h>
#include <parquet/arrow/writer.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <exception>
#include <set>
#include <utility>
#include <vector>

#include "millrace/base/text.h"
#include "millrace/columns/rows.h"
#include "millrace/columns/statistics.h"
#include "millrace/transport/object_client.h"
#include "worker/job_slots.h"
#include "worker/parquet_arrow.h"
#include "worker/parquet_writer.h"

namespace millrace::worker {
namespace {

using ArrayPointer = std::shared_ptr<arrow::Array>;
using DataPointer = std::shared_ptr<arrow::ArrayData>;
using TypePointer = std::shared_ptr<arrow::DataType>;
using ParquetReader = std::unique_ptr<parquet::arrow::FileReader>;

constexpr int64_t kCheckpointBatchRows = 1024;
constexpr int64_t kCheckpointGroupRows = 50'000;
constexpr size_t kCheckpointTextBytesMax = size_t{1} << 30;
constexpr uint64_t kSmallMergeBytes = uint64_t{256} << 10;
constexpr int64_t kSmallFooterBytes = int64_t{128} << 10;
constexpr int64_t kFooterBytesMax = int64_t{8} << 20;
constexpr int64_t kColumnBufferBytes = int64_t{64} << 10;

/// Arrow's own allocator would keep what a merge has freed.
arrow::MemoryPool* arrow_pool() { return arrow::system_memory_pool(); }

/// Parquet's classes throw where Arrow's return a status.
template <class Work>
auto without_exceptions(const Work& work) -> decltype(work()) {
    try {
        return work();
    } catch (const std::exception& error) {
        return arrow::Status::Invalid(error.what());
    }
}

/// Reads page by page, on the calling thread.
arrow::Result<ParquetReader> open_parquet(std::shared_ptr<arrow::io::RandomAccessFile> file) {
    parquet::ReaderProperties pages(arrow_pool());
    pages.enable_buffered_stream();
    pages.set_buffer_size(kColumnBufferBytes);
    pages.set_page_checksum_verification(true);
    parquet::ArrowReaderProperties arrays(false);
    arrays.set_pre_buffer(false);
    arrays.set_batch_size(kCheckpointBatchRows);
    arrays.set_coerce_int96_timestamp_unit(arrow::TimeUnit::MICRO);  // Spark's
    parquet::arrow::FileReaderBuilder builder;
    ARROW_RETURN_NOT_OK(builder.Open(std::move(file), pages));
    return builder.memory_pool(arrow_pool())->properties(arrays)->Build();
}

bool is_view_type(const arrow::DataType& type) {
    return arrow::is_binary_view_like(type.id()) || arrow::is_list_view(type.id()) ||
           std::ranges::any_of(type.fields(),
                               [](const auto& field) { return is_view_type(*field->type()); });
}

/// `tail` is the end of a file.
arrow::Result<bool> names_views(std::string tail) {
    const auto bytes = arrow::Buffer::FromString(std::move(tail));
    ARROW_ASSIGN_OR_RAISE(const ParquetReader reader,
                          open_parquet(std::make_shared<arrow::io::BufferReader>(bytes)));
    std::shared_ptr<arrow::Schema> schema;
    ARROW_RETURN_NOT_OK(reader->GetSchema(&schema));
    return is_view_type(*arrow::struct_(schema->fields()));
}

arrow::Result<DataPointer> cast_to(const DataPointer& data, const TypePointer& type) {
    if (data->type->Equals(*type)) return data;
    auto options = arrow::compute::CastOptions::Safe();
    options.allow_time_truncate = true;  // Delta's times have microseconds
    ARROW_ASSIGN_OR_RAISE(const ArrayPointer cast,
                          arrow::compute::Cast(*arrow::MakeArray(data), type, options));
    return cast->data();
}

/// Delta matches columns by name, whatever the case. -1: there is none.
int field_named(const arrow::FieldVector& fields, const std::string& name) {
    const auto found = std::find_if(fields.begin(), fields.end(), [&](const auto& field) {
        return same_but_case(field->name(), name);
    });
    return found == fields.end() ? -1 : static_cast<int>(found - fields.begin());
}

arrow::Result<DataPointer> only_nulls(const TypePointer& type, int64_t length) {
    ARROW_ASSIGN_OR_RAISE(const ArrayPointer nulls,
                          arrow::MakeArrayOfNull(type, length, arrow_pool()));
    return nulls->data();
}

/// The same values with exactly this type. Members that the file does not have yet are null.
arrow::Result<DataPointer> conform(DataPointer data, const TypePointer& type) {
    if (data->type->id() == arrow::Type::NA) return only_nulls(type, data->length);
    if (type->num_fields() == 0) return cast_to(data, type);
    if (data->type->id() == arrow::Type::LARGE_LIST) {
        ARROW_ASSIGN_OR_RAISE(data, cast_to(data, arrow::list(data->type->field(0))));
    }
    if (data->type->id() != type->id()) {
        return arrow::Status::TypeError("it has ", data->type->name(), " for ", type->name());
    }
    DataPointer result = data->Copy();
    result->type = type;
    result->child_data.clear();
    if (type->id() != arrow::Type::STRUCT) {
        DataPointer items = data->child_data[0];
        if (type->id() == arrow::Type::MAP) {  // writers name the key and the value as they like
            items = items->Copy();
            items->type = arrow::struct_(
                {items->type->field(0)->WithName("key"), items->type->field(1)->WithName("value")});
        }
        ARROW_ASSIGN_OR_RAISE(items, conform(items, type->field(0)->type()));
        result->child_data.push_back(std::move(items));
        return result;
    }
    for (const auto& field : type->fields()) {
        const int index = field_named(data->type->fields(), field->name());
        ARROW_ASSIGN_OR_RAISE(
            DataPointer member,
            index < 0 ? only_nulls(field->type(), data->offset + data->length)
                      : conform(data->child_data[static_cast<size_t>(index)], field->type()));
        result->child_data.push_back(std::move(member));
    }
    return result;
}

// Checkpoints

/// What is read also has stats_parsed: writers may store that instead of the text.
TypePointer checkpoint_type(bool to_read) {
    using arrow::field;
    const TypePointer& text = arrow::utf8();
    const TypePointer& number = arrow::int64();
    const TypePointer map = arrow::map(text, text);
    arrow::FieldVector add = {field("path", text),
                              field("partitionValues", map),
                              field("size", number),
                              field("modificationTime", number),
                              field("dataChange", arrow::boolean()),
                              field("stats", text)};
    if (to_read) {
        add.push_back(field("stats_parsed", arrow::struct_({field("numRecords", number)})));
        add.push_back(field("deletionVector", arrow::struct_({field("storageType", text)})));
    }
    const TypePointer texts = arrow::list(field("element", text));
    return arrow::struct_({
        field("protocol",
              arrow::struct_({field("minReaderVersion", arrow::int32()),
                              field("minWriterVersion", arrow::int32()),
                              field("readerFeatures", texts), field("writerFeatures", texts)})),
        field("metaData",
              arrow::struct_({field("id", text), field("name", text), field("description", text),
                              field("format", arrow::struct_({field("provider", text),
                                                              field("options", map)})),
                              field("schemaString", text), field("partitionColumns", texts),
                              field("configuration", map), field("createdTime", number)})),
        field("txn", arrow::struct_({field("appId", text), field("version", number),
                                     field("lastUpdated", number)})),
        field("add", arrow::struct_(add)),
        field("remove", arrow::struct_({field("path", text), field("deletionTimestamp", number),
                                        field("dataChange", arrow::boolean())})),
    });
}

/// REQUIRES: the array's type is a part of checkpoint_type().
boost::json::value cell_json(const arrow::Array& array, int64_t row) {
    if (array.IsNull(row)) return nullptr;
    switch (array.type_id()) {
        case arrow::Type::BOOL: return static_cast<const arrow::BooleanArray&>(array).Value(row);
        case arrow::Type::INT32: return static_cast<const arrow::Int32Array&>(array).Value(row);
        case arrow::Type::INT64: return static_cast<const arrow::Int64Array&>(array).Value(row);
        case arrow::Type::STRING: {
            const auto text = static_cast<const arrow::StringArray&>(array).GetView(row);
            return boost::json::string(text.data(), text.size());
        }
        case arrow::Type::LIST: {
            const auto& list = static_cast<const arrow::ListArray&>(array);
            boost::json::array items;
            for (int64_t i = list.value_offset(row); i < list.value_offset(row + 1); ++i)
                items.push_back(cell_json(*list.values(), i));
            return items;
        }
        case arrow::Type::MAP: {
            const auto& map = static_cast<const arrow::MapArray&>(array);
            const auto& keys = static_cast<const arrow::StringArray&>(*map.keys());
            boost::json::object members;
            for (int64_t i = map.value_offset(row); i < map.value_offset(row + 1); ++i)
                members[keys.GetString(i)] = cell_json(*map.items(), i);
            return members;
        }
        default: break;
    }
    const auto& fields = static_cast<const arrow::StructArray&>(array);
    boost::json::object members;
    for (int i = 0; i < fields.num_fields(); ++i) {
        if (fields.field(i)->IsNull(row)) continue;
        members[fields.type()->field(i)->name()] = cell_json(*fields.field(i), row);
    }
    const boost::json::value* parsed = members.if_contains("stats_parsed");
    if (parsed != nullptr && !parsed->get_object().empty() && !members.contains("stats")) {
        const std::string stats = boost::json::serialize(*parsed);
        members["stats"] = stats;
    }
    return members;
}

/// A value of another type throws.
arrow::Status append_json(arrow::ArrayBuilder& to, const arrow::DataType& type,
                          const boost::json::value& json) {
    if (json.is_null()) return to.AppendNull();
    switch (type.id()) {
        case arrow::Type::BOOL:
            return static_cast<arrow::BooleanBuilder&>(to).Append(json.as_bool());
        case arrow::Type::INT32:
            return static_cast<arrow::Int32Builder&>(to).Append(json.to_number<int32_t>());
        case arrow::Type::INT64:
            return static_cast<arrow::Int64Builder&>(to).Append(json.as_int64());
        case arrow::Type::STRING:
            return static_cast<arrow::StringBuilder&>(to).Append(
                std::string_view(json.as_string().data(), json.as_string().size()));
        case arrow::Type::LIST: {
            auto& list = static_cast<arrow::ListBuilder&>(to);
            ARROW_RETURN_NOT_OK(list.Append());
            for (const boost::json::value& item : json.as_array())
                ARROW_RETURN_NOT_OK(append_json(*list.value_builder(), *arrow::utf8(), item));
            return {};
        }
        case arrow::Type::MAP: {
            auto& map = static_cast<arrow::MapBuilder&>(to);
            ARROW_RETURN_NOT_OK(map.Append());
            for (const auto& member : json.as_object()) {
                const boost::json::value key(member.key());
                ARROW_RETURN_NOT_OK(append_json(*map.key_builder(), *arrow::utf8(), key));
                ARROW_RETURN_NOT_OK(
                    append_json(*map.item_builder(), *arrow::utf8(), member.value()));
            }
            return {};
        }
        default: break;
    }
    ARROW_RETURN_NOT_OK(static_cast<arrow::StructBuilder&>(to).Append());
    for (int i = 0; i < type.num_fields(); ++i) {
        const boost::json::value* member = json.as_object().if_contains(type.field(i)->name());
        ARROW_RETURN_NOT_OK(member == nullptr
                                ? to.child(i)->AppendNull()
                                : append_json(*to.child(i), *type.field(i)->type(), *member));
    }
    return {};
}

/// Whether a leaf column of a file belongs to a member of `type`.
bool is_wanted(const arrow::DataType& type, const std::vector<std::string>& path, size_t level) {
    if (type.id() != arrow::Type::STRUCT) return true;
    const int index = level < path.size() ? field_named(type.fields(), path[level]) : -1;
    return index >= 0 && is_wanted(*type.field(index)->type(), path, level + 1);
}

arrow::Result<std::string> checkpoint_lines(std::string_view parquet) {
    const auto bytes = std::make_shared<arrow::Buffer>(parquet);
    ARROW_ASSIGN_OR_RAISE(const ParquetReader reader,
                          open_parquet(std::make_shared<arrow::io::BufferReader>(bytes)));
    const TypePointer type = checkpoint_type(true);
    const parquet::SchemaDescriptor& stored = *reader->parquet_reader()->metadata()->schema();
    std::vector<int> leaves;
    for (int i = 0; i < stored.num_columns(); ++i) {
        if (is_wanted(*type, stored.Column(i)->path()->ToDotVector(), 0)) leaves.push_back(i);
    }
    if (leaves.empty()) return arrow::Status::Invalid("it has no column of Delta's actions");
    std::string lines;
    for (int group = 0; group < reader->num_row_groups(); ++group) {
        ARROW_ASSIGN_OR_RAISE(const auto batches, reader->GetRecordBatchReader({group}, leaves));
        while (true) {
            ARROW_ASSIGN_OR_RAISE(const auto batch, batches->Next());
            if (batch == nullptr) break;
            ARROW_ASSIGN_OR_RAISE(const auto found, batch->ToStructArray());
            ARROW_RETURN_NOT_OK(found->ValidateFull());
            ARROW_ASSIGN_OR_RAISE(const DataPointer data, conform(found->data(), type));
            const ArrayPointer rows = arrow::MakeArray(data);
            for (int64_t row = 0; row < rows->length(); ++row) {
                const boost::json::value action = cell_json(*rows, row);
                if (action.get_object().empty()) continue;
                lines += boost::json::serialize(action);
                lines += '\n';
                if (lines.size() > kCheckpointTextBytesMax) {
                    return arrow::Status::Invalid("its actions take more than 1 GiB");
                }
            }
        }
    }
    return lines;
}

arrow::Result<std::string> checkpoint_bytes(std::string_view lines) {
    const TypePointer type = checkpoint_type(false);
    ARROW_ASSIGN_OR_RAISE(const auto out,
                          arrow::io::BufferOutputStream::Create(kColumnBufferBytes, arrow_pool()));
    // Snappy is what Spark writes, so every reader of Delta has it.
    const auto properties = parquet::WriterProperties::Builder()
                                .memory_pool(arrow_pool())
                                ->compression(arrow::Compression::SNAPPY)
                                ->disable_dictionary()
                                ->max_row_group_length(kCheckpointGroupRows)
                                ->build();
    ARROW_ASSIGN_OR_RAISE(const auto writer,
                          parquet::arrow::FileWriter::Open(*arrow::schema(type->fields()),
                                                           arrow_pool(), out, properties));
    ARROW_ASSIGN_OR_RAISE(const auto builder, arrow::MakeBuilder(type, arrow_pool()));
    while (!lines.empty()) {
        const std::string_view line = lines.substr(0, lines.find('\n'));
        lines.remove_prefix(std::min(lines.size(), line.size() + 1));
        const boost::json::value action = boost::json::parse({line.data(), line.size()});
        ARROW_RETURN_NOT_OK(append_json(*builder, *type, action));
        if (builder->length() < kCheckpointBatchRows && !lines.empty()) continue;
        ARROW_ASSIGN_OR_RAISE(const ArrayPointer rows, builder->Finish());
        ARROW_ASSIGN_OR_RAISE(const auto batch, arrow::RecordBatch::FromStructArray(rows));
        ARROW_RETURN_NOT_OK(writer->WriteRecordBatch(*batch));
    }
    ARROW_RETURN_NOT_OK(writer->Close());
    ARROW_ASSIGN_OR_RAISE(const auto bytes, out->Finish());
    return bytes->ToString();
}

// Merges

class SpoolInput final : public arrow::io::RandomAccessFile {
  public:
    explicit SpoolInput(std::shared_ptr<transport::SpoolFile> file) : file_(std::move(file)) {}

    arrow::Status Close() override { return {}; }
    bool closed() const override { return false; }
    arrow::Result<int64_t> GetSize() override { return static_cast<int64_t>(file_->size()); }
    arrow::Result<int64_t> Tell() const override { return position_; }
    arrow::Status Seek(int64_t position) override {
        position_ = position;
        return {};
    }
    arrow::Result<int64_t> Read(int64_t count, void* out) override {
        const auto read = file_->read_at(static_cast<uint64_t>(position_),
                                         {static_cast<uint8_t*>(out), static_cast<size_t>(count)});
        if (!read.ok()) return arrow::Status::IOError(read.status().message());
        position_ += static_cast<int64_t>(*read);
        return static_cast<int64_t>(*read);
    }
    arrow::Result<std::shared_ptr<arrow::Buffer>> Read(int64_t count) override {
        count = std::min(count, static_cast<int64_t>(file_->size()));
        ARROW_ASSIGN_OR_RAISE(auto bytes, arrow::AllocateResizableBuffer(count, arrow_pool()));
        ARROW_ASSIGN_OR_RAISE(count, Read(count, bytes->mutable_data()));
        ARROW_RETURN_NOT_OK(bytes->Resize(count));
        return std::shared_ptr<arrow::Buffer>(std::move(bytes));
    }

  private:
    std::shared_ptr<transport::SpoolFile> file_;
    int64_t position_ = 0;
};

/// A data file's rows in the table's schema, in batches of about columns::kBatchBytesMax.
class SourceRows {
  public:
    explicit SourceRows(std::shared_ptr<arrow::Schema> schema) : schema_(std::move(schema)) {}

    arrow::Status open(std::shared_ptr<transport::SpoolFile> file, std::optional<int64_t> rows) {
        ARROW_ASSIGN_OR_RAISE(reader_, open_parquet(std::make_shared<SpoolInput>(std::move(file))));
        left_ = reader_->parquet_reader()->metadata()->num_rows();
        if (left_ < 0 || left_ != rows.value_or(left_)) {
            return arrow::Status::Invalid("it has ", left_, " rows, unlike its entry in the log");
        }
        std::shared_ptr<arrow::Schema> stored;
        ARROW_RETURN_NOT_OK(reader_->GetSchema(&stored));
        for (const auto& field : schema_->fields()) {
            const int index = field_named(stored->fields(), field->name());
            columns_.emplace_back();
            if (index >= 0) ARROW_RETURN_NOT_OK(reader_->GetColumn(index, &columns_.back()));
        }
        return {};
    }

    /// Null at the end.
    arrow::Result<std::shared_ptr<arrow::RecordBatch>> next() {
        if (left_ == 0) return nullptr;
        // Values may be far larger than those before. A row group's size is bounded.
        const auto metadata = reader_->parquet_reader()->metadata();
        while (left_in_group_ <= 0) {
            if (next_group_ == metadata->num_row_groups()) {
                return arrow::Status::Invalid("its row groups end early");
            }
            left_in_group_ = metadata->RowGroup(next_group_++)->num_rows();
        }
        const int64_t rows = std::min({left_, left_in_group_, batch_rows_});
        left_in_group_ -= rows;
        std::vector<DataPointer> arrays;
        for (const auto& column : columns_) {
            const TypePointer& type = schema_->field(static_cast<int>(arrays.size()))->type();
            ARROW_ASSIGN_OR_RAISE(DataPointer array, column == nullptr ? only_nulls(type, rows)
                                                                       : read(*column, type, rows));
            arrays.push_back(std::move(array));
        }
        left_ -= rows;
        auto batch = arrow::RecordBatch::Make(schema_, rows, std::move(arrays));
        ARROW_RETURN_NOT_OK(batch->Validate());
        // A dictionary hides how large the values are, so the batches start small and adapt.
        const int64_t row_bytes = arrow::util::TotalBufferSize(*batch) / rows + 1;
        batch_rows_ = std::clamp<int64_t>(int64_t{columns::kBatchBytesMax} / row_bytes, 1,
                                          std::min<int64_t>(rows * 4, columns::kBatchRowsMax));
        return batch;
    }

  private:
    static arrow::Result<DataPointer> read(parquet::arrow::ColumnReader& column,
                                           const TypePointer& type, int64_t rows) {
        std::shared_ptr<arrow::ChunkedArray> chunks;
        ARROW_RETURN_NOT_OK(column.NextBatch(rows, &chunks));
        if (chunks == nullptr || chunks->length() != rows) {
            return arrow::Status::Invalid("a column ends early");
        }
        if (chunks->num_chunks() == 1) return conform(chunks->chunk(0)->data(), type);
        ARROW_ASSIGN_OR_RAISE(const ArrayPointer whole,
                              arrow::Concatenate(chunks->chunks(), arrow_pool()));
        return conform(whole->data(), type);
    }

    std::shared_ptr<arrow::Schema> schema_;
    ParquetReader reader_;
    std::vector<std::unique_ptr<parquet::arrow::ColumnReader>> columns_;  // null: not in the file
    int64_t left_ = 0;
    int64_t left_in_group_ = 0;
    int next_group_ = 0;
    int64_t batch_rows_ = 4;
};

template <class Number>
void observe_numbers(const arrow::ArrayData& data, columns::Bounds& bounds) {
    const auto* numbers = data.GetValues<Number>(1);
    for (int64_t i = 0; i < data.length; ++i) {
        if (data.IsValid(i)) bounds.observe(numbers[i]);
    }
}

void observe_batch(const arrow::RecordBatch& batch, columns::Statistics& statistics) {
    statistics.rows += static_cast<uint64_t>(batch.num_rows());
    for (columns::Bounds& bounds : statistics.bounds) {
        const DataPointer data = batch.column_data(static_cast<int>(bounds.column));
        bounds.nulls += static_cast<uint64_t>(data->GetNullCount());
        if (bounds.kind == columns::Kind::String) {
            const arrow::StringArray strings(data);
            for (int64_t i = 0; i < strings.length(); ++i) {
                if (strings.IsValid(i)) bounds.observe_text(strings.GetView(i));
            }
            continue;
        }
        switch (data->type->byte_width()) {
            case 1: observe_numbers<int8_t>(*data, bounds); break;
            case 2: observe_numbers<int16_t>(*data, bounds); break;
            case 4: observe_numbers<int32_t>(*data, bounds); break;
            default: observe_numbers<int64_t>(*data, bounds); break;
        }
    }
}

/// The records that a merge has written.
class SeenRecords {
  public:
    static constexpr size_t kRecordsMax = 3'000'000;  // about 190 MiB

    /// The runs of rows that are new. A row without an offset is another writer's, and always new.
    arrow::Result<arrow::RecordBatchVector> unseen_in(const arrow::RecordBatch& batch) {
        const arrow::Int32Array partitions(batch.GetColumnByName("kafka_partition")->data());
        const arrow::Int64Array offsets(batch.GetColumnByName("kafka_offset")->data());
        const arrow::TimestampArray times(batch.GetColumnByName("kafka_timestamp")->data());
        const auto is_new = [&](int64_t row) {
            if (offsets.IsNull(row) || partitions.IsNull(row)) return true;
            const int64_t time = times.IsNull(row) ? -1 : times.Value(row);
            return seen_.insert({partitions.Value(row), offsets.Value(row), time}).second;
        };
        arrow::RecordBatchVector runs;
        for (int64_t row = 0, first = 0; row <= batch.num_rows(); ++row) {
            if (row < batch.num_rows() && is_new(row)) continue;
            if (row > first) runs.push_back(batch.Slice(first, row - first));
            first = row + 1;
        }
        if (seen_.size() <= kRecordsMax) return runs;
        return arrow::Status::CapacityError("it has too many rows to find the repeated ones");
    }

  private:
    std::set<std::array<int64_t, 3>> seen_;
};

class SpooledMerges final : public table::KeeperFiles {
  public:
    SpooledMerges(env::ObjectStore& store, std::string directory, JobSlot& slot)
        : store_(store), directory_(std::move(directory)), slot_(slot) {}

    Result<std::string> write_checkpoint(std::string_view lines) override {
        return slot_.with([&](NodeClient&) { return worker::write_checkpoint(lines); });
    }

    table::Merged merge(const std::vector<table::MergeSource>& sources,
                        const columns::Schema& schema, const std::string& target) override {
        table::Merged merged;
        merged.status = rewrite(sources, schema, target, merged);
        slot_.give_back();
        return merged;
    }

    Result<bool> has_view_types(const std::string& key, int64_t size) override {
        for (const int64_t bytes : {kSmallFooterBytes, kFooterBytesMax}) {
            env::ObjectRequest request = env::ObjectRequest::get(key);
            request.offset = static_cast<uint64_t>(std::max(size, bytes) - bytes);
            request.length = static_cast<uint64_t>(bytes);
            env::ObjectResponse tail = store_.perform(request);
            if (tail.outcome == env::ObjectOutcome::NotFound) return false;
            if (!tail.ok()) return table::failure(tail);
            const auto found =
                without_exceptions([&] { return names_views(std::move(tail.bytes)); });
            if (found.ok() || size <= bytes) return found.ValueOr(false);
        }
        return false;
    }

  private:
    Status rewrite(const std::vector<table::MergeSource>& sources, const columns::Schema& schema,
                   const std::string& target, table::Merged& merged) {
        const auto fields = arrow_schema(schema);
        MILLRACE_TRY_ASSIGN(const auto out, transport::make_spool_file(directory_));
        std::unique_ptr<ParquetWriter> writer;
        columns::Statistics statistics(schema);
        SeenRecords seen;
        uint64_t value_bytes = 0;
        for (size_t i = 0; i < sources.size(); ++i) {
            const auto damaged = [&](const std::string& why) {
                merged.bad_source = i;
                return Status(Errc::Corrupt, why);
            };
            // With few rows in memory, it leaves its slot to others while it waits for the store.
            if (value_bytes <= kSmallMergeBytes) slot_.give_back();
            MILLRACE_TRY_ASSIGN(const auto in, transport::make_spool_file(directory_));
            env::ObjectRequest request = env::ObjectRequest::get(sources[i].key);
            request.sink = in;
            const env::ObjectResponse response = store_.perform(request);
            if (response.outcome == env::ObjectOutcome::NotFound) return damaged("it is missing");
            if (!response.ok()) return table::failure(response);
            slot_.take();
            if (!writer) {
                MILLRACE_TRY_ASSIGN(writer, ParquetWriter::create(schema, out));
            }
            SourceRows rows(fields);
            const auto opened = without_exceptions([&] { return rows.open(in, sources[i].rows); });
            if (!opened.ok()) return damaged(opened.message());
            while (true) {
                const auto batch = without_exceptions([&] { return rows.next(); });
                if (!batch.ok()) return damaged(batch.status().message());
                if (*batch == nullptr) break;
                auto bytes = static_cast<uint64_t>(arrow::util::TotalBufferSize(**batch));
                value_bytes += bytes;
                const auto runs = sources[i].may_repeat ? seen.unseen_in(**batch)
                                                        : arrow::RecordBatchVector{*batch};
                if (!runs.ok()) return damaged(runs.status().message());
                for (const auto& run : *runs) {
                    observe_batch(*run, statistics);
                    MILLRACE_TRY(writer->write_arrow(*run, std::exchange(bytes, 0)));
                }
            }
        }
        MILLRACE_ASSERT(writer != nullptr, "a merge has a source");
        MILLRACE_TRY(writer->finish().status());
        writer.reset();
        slot_.give_back();
        merged.size = static_cast<int64_t>(out->size());
        merged.stats = statistics.to_json();
        const auto put =
            store_.perform(env::ObjectRequest::put_file(target, {out, 0, out->size()}));
        return put.ok() ? Status() : table::failure(put);
    }

    env::ObjectStore& store_;
    std::string directory_;
    JobSlot& slot_;
};

}  // namespace

Result<std::string> read_checkpoint(std::string_view parquet) {
    auto lines = without_exceptions([&] { return checkpoint_lines(parquet); });
    if (!lines.ok()) return {Errc::Corrupt, lines.status().message()};
    return lines.MoveValueUnsafe();
}

Result<std::string> write_checkpoint(std::string_view lines) {
    auto bytes = without_exceptions([&] { return checkpoint_bytes(lines); });
    if (!bytes.ok()) return from_arrow(bytes.status(), "writing a checkpoint");
    return bytes.MoveValueUnsafe();
}

std::unique_ptr<table::KeeperFiles> make_keeper_files(env::ObjectStore& store,
                                                      std::string spool_directory, JobSlot& slot) {
    return std::make_unique<SpooledMerges>(store, std::move(spool_directory), slot);
}

}  // namespace millrace::worker
