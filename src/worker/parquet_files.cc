// src/worker/parquet_files.cc: reads Parquet of any writer into a given schema, with Apache Arrow.
#include "worker/parquet_files.h"

#include <arrow/array.h>
#include <arrow/array/builder_binary.h>
#include <arrow/array/builder_nested.h>
#include <arrow/array/builder_primitive.h>
#include <arrow/io/memory.h>
#include <arrow/record_batch.h>
#include <arrow/util/byte_size.h>
#include <parquet/arrow/reader.h>
#include <parquet/arrow/writer.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <set>
#include <utility>
#include <vector>

#include "millrace/columns/statistics.h"
#include "millrace/transport/object_client.h"
#include "worker/job_slots.h"
#include "worker/parquet_arrow.h"
#include "worker/parquet_rows.h"
#include "worker/parquet_widening.h"
#include "worker/parquet_writer.h"

namespace millrace::worker {
namespace {

constexpr int64_t kCheckpointBatchRows = 1024;
constexpr int64_t kCheckpointGroupRows = 50'000;
constexpr size_t kCheckpointTextBytesMax = size_t{1} << 30;
constexpr uint64_t kSmallMergeBytes = uint64_t{256} << 10;
constexpr int64_t kSmallFooterBytes = int64_t{128} << 10;
constexpr int64_t kFooterBytesMax = int64_t{8} << 20;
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
                              field("stats", text),
                              field("tags", map)};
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
        const ColumnWidener widener(schema);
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
                auto batch = without_exceptions([&] { return rows.next(); });
                if (batch.ok()) batch = widener.fill(*batch);
                if (!batch.ok()) return damaged(batch.status().message());
                if (*batch == nullptr) break;
                widener.find_split(**batch, merged.evidence);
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
