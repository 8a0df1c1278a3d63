// src/worker/parquet_writer.cc: hands column buffers to Apache Arrow's Parquet writer, uncopied.
#include "worker/parquet_writer.h"

#include <arrow/array/data.h>
#include <arrow/buffer.h>
#include <arrow/io/interfaces.h>
#include <arrow/memory_pool.h>
#include <arrow/record_batch.h>
#include <arrow/type.h>
#include <arrow/util/key_value_metadata.h>
#include <parquet/arrow/schema.h>
#include <parquet/arrow/writer.h>
#include <parquet/properties.h>

#include <algorithm>
#include <exception>
#include <utility>
#include <vector>

#include "millrace/columns/statistics.h"
#include "worker/parquet_arrow.h"

namespace millrace::worker {
namespace {

/// Each column of an open row group holds a dictionary and a page. They share these amounts.
constexpr int64_t kAllDictionariesBytes = int64_t{4} << 20;
constexpr int64_t kAllPagesBytes = int64_t{16} << 20;
constexpr int64_t kOnePageBytesMin = int64_t{4} << 10;
constexpr int64_t kOnePageBytesMax = int64_t{1} << 20;

class ParquetFileSink final : public ::arrow::io::OutputStream {
  public:
    explicit ParquetFileSink(std::shared_ptr<env::ObjectSink> file) : file_(std::move(file)) {}

    ::arrow::Status Write(const void* data, int64_t count) override {
        const ByteView bytes(static_cast<const uint8_t*>(data), static_cast<size_t>(count));
        if (failure_.ok()) failure_ = file_->write_at(size_, bytes);
        if (!failure_.ok()) return ::arrow::Status::IOError(failure_.message());
        size_ += bytes.size;
        return ::arrow::Status::OK();
    }
    ::arrow::Status Close() override {
        closed_ = true;
        return ::arrow::Status::OK();
    }
    ::arrow::Result<int64_t> Tell() const override { return static_cast<int64_t>(size_); }
    bool closed() const override { return closed_; }

    uint64_t size() const { return size_; }
    const millrace::Status& failure() const { return failure_; }

  private:
    std::shared_ptr<env::ObjectSink> file_;
    uint64_t size_ = 0;
    millrace::Status failure_;
    bool closed_ = false;
};

std::shared_ptr<::arrow::DataType> to_arrow_type(const columns::Type& type);

std::shared_ptr<::arrow::Field> to_arrow_field(const columns::Field& field, bool nullable = true) {
    return ::arrow::field(
        field.name, to_arrow_type(field.type), nullable,
        ::arrow::key_value_metadata({"PARQUET:field_id"}, {std::to_string(field.id)}));
}

::arrow::FieldVector to_arrow_fields(const std::vector<columns::Field>& fields) {
    ::arrow::FieldVector converted;
    converted.reserve(fields.size());
    for (const columns::Field& field : fields)
        converted.push_back(to_arrow_field(field));
    return converted;
}

std::shared_ptr<::arrow::DataType> to_arrow_type(const columns::Type& type) {
    using columns::Kind;
    switch (type.kind) {
        case Kind::Boolean: return ::arrow::boolean();
        case Kind::Byte: return ::arrow::int8();
        case Kind::Short: return ::arrow::int16();
        case Kind::Integer: return ::arrow::int32();
        case Kind::Long: return ::arrow::int64();
        case Kind::Float: return ::arrow::float32();
        case Kind::Double: return ::arrow::float64();
        case Kind::Decimal: return ::arrow::decimal128(type.precision, type.scale);
        case Kind::String: return ::arrow::utf8();
        case Kind::Binary: return ::arrow::binary();
        case Kind::Date: return ::arrow::date32();
        case Kind::Timestamp: return ::arrow::timestamp(::arrow::TimeUnit::MICRO, "UTC");
        case Kind::Struct: return ::arrow::struct_(to_arrow_fields(type.children));
        case Kind::Array: return ::arrow::list(to_arrow_field(type.children[0]));
        case Kind::Map: break;
    }
    return std::make_shared<::arrow::MapType>(to_arrow_field(type.children[0], false),
                                              to_arrow_field(type.children[1]));
}

std::shared_ptr<::arrow::Buffer> borrow_buffer(const columns::ColumnBuffer& buffer) {
    alignas(16) static constexpr uint8_t kNothing[16] = {};
    return std::make_shared<::arrow::Buffer>(buffer.size() > 0 ? buffer.data() : kNothing,
                                             static_cast<int64_t>(buffer.size()));
}

std::shared_ptr<::arrow::ArrayData> borrow_column(const columns::Column& column,
                                                  const std::shared_ptr<::arrow::DataType>& type) {
    const bool map = type->id() == ::arrow::Type::MAP;
    const std::shared_ptr<::arrow::DataType>& parent = map ? type->field(0)->type() : type;
    ::arrow::ArrayDataVector children;
    children.reserve(column.children.size());
    for (size_t i = 0; i < column.children.size(); ++i)
        children.push_back(
            borrow_column(column.children[i], parent->field(static_cast<int>(i))->type()));
    if (map) {
        const int64_t entries = children[0]->length;
        children = {::arrow::ArrayData::Make(parent, entries, {nullptr}, children, 0)};
    }
    ::arrow::BufferVector buffers{borrow_buffer(column.validity)};
    if (column.offsets.size() > 0) buffers.push_back(borrow_buffer(column.offsets));
    if (column.children.empty()) buffers.push_back(borrow_buffer(column.values));
    auto data = ::arrow::ArrayData::Make(type, static_cast<int64_t>(column.length),
                                         std::move(buffers), std::move(children));
    if (data->GetNullCount() == 0) data->buffers[0] = nullptr;
    return data;
}

int64_t count_arrow_leaves(const ::arrow::FieldVector& fields) {
    int64_t count = 0;
    for (const auto& field : fields)
        count += std::max<int64_t>(1, count_arrow_leaves(field->type()->fields()));
    return count;
}

/// Parquet's bounds leave NaN out, so readers would skip rows that have it.
::arrow::Status omit_bounds_of_floats(const ::arrow::Schema& schema,
                                      ::parquet::WriterProperties::Builder& properties) {
    std::shared_ptr<::parquet::SchemaDescriptor> leaves;
    ARROW_RETURN_NOT_OK(::parquet::arrow::ToParquetSchema(&schema, *properties.build(), &leaves));
    for (int i = 0; i < leaves->num_columns(); ++i) {
        const ::parquet::Type::type type = leaves->Column(i)->physical_type();
        if (type == ::parquet::Type::FLOAT || type == ::parquet::Type::DOUBLE)
            properties.disable_statistics(leaves->Column(i)->path());
    }
    return ::arrow::Status::OK();
}

Result<std::unique_ptr<::parquet::arrow::FileWriter>> open_on_sink(
    const ::arrow::Schema& schema, std::shared_ptr<ParquetFileSink> sink, ::arrow::MemoryPool* pool,
    bool for_large_rows) {
    const int64_t leaves = std::max<int64_t>(1, count_arrow_leaves(schema.fields()));
    ::parquet::WriterProperties::Builder properties;
    properties.memory_pool(pool)
        ->compression(::parquet::Compression::ZSTD)
        ->compression_level(1)
        ->data_page_version(::parquet::ParquetDataPageVersion::V1)
        ->max_row_group_length(kRowGroupRowsMax)
        ->dictionary_pagesize_limit(
            std::clamp(kAllDictionariesBytes / leaves, kOnePageBytesMin, kOnePageBytesMax))
        ->data_pagesize(std::clamp(kAllPagesBytes / leaves, kOnePageBytesMin, kOnePageBytesMax))
        ->disable_dictionary("kafka_offset")
        ->enable_store_decimal_as_integer();  // as Iceberg's specification asks
    MILLRACE_TRY(from_arrow(omit_bounds_of_floats(schema, properties), "begin a Parquet file"));
    if (for_large_rows) properties.disable_dictionary()->disable_statistics();
    auto writer = ::parquet::arrow::FileWriter::Open(
        schema, pool, std::move(sink), properties.build(),
        ::parquet::ArrowWriterProperties::Builder().enable_compliant_nested_types()->build());
    if (!writer.ok()) return from_arrow(writer.status(), "begin a Parquet file");
    // Without this key, Spark 3 does not know the calendar and refuses times before 1582.
    const auto calendar = ::arrow::key_value_metadata({"org.apache.spark.version"}, {"3.5.0"});
    MILLRACE_TRY(from_arrow((*writer)->AddKeyValueMetadata(calendar), "begin a Parquet file"));
    return std::move(writer).ValueUnsafe();
}

class ArrowParquetWriter final : public ParquetWriter {
  public:
    ArrowParquetWriter(const columns::Schema& schema, std::shared_ptr<env::ObjectSink> file)
        : schema_(arrow_schema(schema)),
          statistics_(schema),
          sink_(std::make_shared<ParquetFileSink>(std::move(file))) {}

    Status start(bool for_large_rows) {
        auto opened = open_on_sink(*schema_, sink_, &pool_, for_large_rows);
        if (!opened) return sink_->failure().ok() ? opened.status() : sink_->failure();
        writer_ = std::move(*opened);
        return {};
    }

    Status write(const columns::Batch& batch) override {
        if (batch.rows == 0) return {};
        statistics_.add(batch);
        return write_arrow(*borrow_batch(batch, schema_), batch.bytes);
    }

    Status write_arrow(const ::arrow::RecordBatch& batch, uint64_t value_bytes) override {
        if (batch.num_rows() == 0) return {};
        if (group_value_bytes_ >= kRowGroupValueBytesMax || held() >= kRowGroupHeldBytesMax ||
            group_rows_ + batch.num_rows() > kRowGroupRowsMax) {
            MILLRACE_TRY(guarded([&] { return writer_->NewBufferedRowGroup(); }));
            group_value_bytes_ = 0;
            group_rows_ = 0;
        }
        group_value_bytes_ += value_bytes;
        group_rows_ += batch.num_rows();
        return guarded([&] { return writer_->WriteRecordBatch(batch); });
    }

    Status end_large_row() override {
        statistics_.has_large_rows = true;
        group_value_bytes_ = kRowGroupValueBytesMax;
        return {};
    }

    uint64_t bytes() const override { return sink_->size() + held() / 2; }  // buffers double
    uint64_t rows() const override { return statistics_.rows; }

    Result<WrittenParquet> finish() override {
        MILLRACE_TRY(guarded([&] { return writer_->Close(); }));
        return WrittenParquet{sink_->size(), statistics_.rows, statistics_.to_json()};
    }

  private:
    uint64_t held() const { return static_cast<uint64_t>(pool_.bytes_allocated()); }

    /// Parquet reports some failures by exceptions. The file's own failure keeps its code.
    template <class Call>
    Status guarded(const Call& call) {
        ::arrow::Status status;
        try {
            status = call();
        } catch (const std::exception& error) {
            status = ::arrow::Status::IOError(error.what());
        }
        MILLRACE_TRY(sink_->failure());
        return from_arrow(status, "write a Parquet file");
    }

    std::shared_ptr<::arrow::Schema> schema_;
    columns::Statistics statistics_;
    ::arrow::ProxyMemoryPool pool_{::arrow::system_memory_pool()};
    std::shared_ptr<ParquetFileSink> sink_;
    std::unique_ptr<::parquet::arrow::FileWriter> writer_;
    uint64_t group_value_bytes_ = 0;
    int64_t group_rows_ = 0;
};

}  // namespace

std::shared_ptr<::arrow::Schema> arrow_schema(const columns::Schema& schema) {
    return ::arrow::schema(to_arrow_fields(schema.fields));
}

std::shared_ptr<::arrow::RecordBatch> borrow_batch(const columns::Batch& batch,
                                                   const std::shared_ptr<::arrow::Schema>& schema) {
    ::arrow::ArrayDataVector arrays;
    arrays.reserve(batch.columns.size());
    for (size_t i = 0; i < batch.columns.size(); ++i)
        arrays.push_back(
            borrow_column(batch.columns[i], schema->field(static_cast<int>(i))->type()));
    return ::arrow::RecordBatch::Make(schema, static_cast<int64_t>(batch.rows), std::move(arrays));
}

std::shared_ptr<::arrow::io::OutputStream> spool_output(std::shared_ptr<env::ObjectSink> file) {
    return std::make_shared<ParquetFileSink>(std::move(file));
}

Status from_arrow(const ::arrow::Status& status, const char* doing) {
    if (status.ok()) return {};
    const bool limit = status.IsOutOfMemory() || status.IsCapacityError();
    return {limit                ? Errc::LimitExceeded
            : status.IsIOError() ? Errc::IoError
                                 : Errc::Corrupt,
            std::string(doing) + ": " + status.message()};
}

Result<std::unique_ptr<ParquetWriter>> ParquetWriter::create(const columns::Schema& schema,
                                                             std::shared_ptr<env::ObjectSink> file,
                                                             bool for_large_rows) {
    auto writer = std::make_unique<ArrowParquetWriter>(schema, std::move(file));
    MILLRACE_TRY(writer->start(for_large_rows));
    return std::unique_ptr<ParquetWriter>(std::move(writer));
}

}  // namespace millrace::worker
