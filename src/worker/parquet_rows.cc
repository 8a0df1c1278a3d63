// src/worker/parquet_rows.cc: reads a file column by column, and gives the values the table's
// types.
#include "worker/parquet_rows.h"

#include <arrow/array/concatenate.h>
#include <arrow/chunked_array.h>
#include <arrow/compute/cast.h>
#include <arrow/util/byte_size.h>

#include <algorithm>

#include "millrace/base/text.h"
#include "millrace/columns/rows.h"

namespace millrace::worker {
namespace {

constexpr int64_t kReaderBatchRows = 1024;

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

arrow::Result<DataPointer> cast_to(const DataPointer& data, const TypePointer& type) {
    if (data->type->Equals(*type)) return data;
    auto options = arrow::compute::CastOptions::Safe();
    options.allow_time_truncate = true;  // Delta's times have microseconds
    ARROW_ASSIGN_OR_RAISE(const ArrayPointer cast,
                          arrow::compute::Cast(*arrow::MakeArray(data), type, options));
    return cast->data();
}

arrow::Result<DataPointer> only_nulls(const TypePointer& type, int64_t length) {
    ARROW_ASSIGN_OR_RAISE(const ArrayPointer nulls,
                          arrow::MakeArrayOfNull(type, length, arrow_pool()));
    return nulls->data();
}

arrow::Result<DataPointer> read_column(parquet::arrow::ColumnReader& column,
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

template <class Number>
void observe_numbers(const arrow::ArrayData& data, columns::Bounds& bounds) {
    const auto* numbers = data.GetValues<Number>(1);
    for (int64_t i = 0; i < data.length; ++i) {
        if (data.IsValid(i)) bounds.observe(numbers[i]);
    }
}

}  // namespace

std::shared_ptr<arrow::io::RandomAccessFile> spool_input(
    std::shared_ptr<transport::SpoolFile> file) {
    return std::make_shared<SpoolInput>(std::move(file));
}

arrow::Result<ParquetReader> open_parquet(std::shared_ptr<arrow::io::RandomAccessFile> file) {
    parquet::ReaderProperties pages(arrow_pool());
    pages.enable_buffered_stream();
    pages.set_buffer_size(kColumnBufferBytes);
    pages.set_page_checksum_verification(true);
    parquet::ArrowReaderProperties arrays(false);
    arrays.set_pre_buffer(false);
    arrays.set_batch_size(kReaderBatchRows);
    arrays.set_coerce_int96_timestamp_unit(arrow::TimeUnit::MICRO);  // Spark's
    parquet::arrow::FileReaderBuilder builder;
    ARROW_RETURN_NOT_OK(builder.Open(std::move(file), pages));
    return builder.memory_pool(arrow_pool())->properties(arrays)->Build();
}

int field_named(const arrow::FieldVector& fields, const std::string& name) {
    const auto found = std::find_if(fields.begin(), fields.end(), [&](const auto& field) {
        return same_but_case(field->name(), name);
    });
    return found == fields.end() ? -1 : static_cast<int>(found - fields.begin());
}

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

arrow::Status SourceRows::open(std::shared_ptr<transport::SpoolFile> file,
                               std::optional<int64_t> rows) {
    ARROW_ASSIGN_OR_RAISE(reader_, open_parquet(spool_input(std::move(file))));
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

arrow::Result<BatchPointer> SourceRows::next() {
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
        ARROW_ASSIGN_OR_RAISE(DataPointer array, column == nullptr
                                                     ? only_nulls(type, rows)
                                                     : read_column(*column, type, rows));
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

}  // namespace millrace::worker
