// src/worker/parquet_groups.cc: sorts rows by a further column, whose bytes stand for their group.
#include "worker/parquet_groups.h"

#include <arrow/array/builder_binary.h>
#include <arrow/array/builder_primitive.h>
#include <arrow/compute/api_vector.h>
#include <arrow/compute/exec.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "millrace/table/fold.h"
#include "worker/parquet_arrow.h"
#include "worker/parquet_output.h"

namespace millrace::worker {
namespace {

/// Further groups are not counted, and share files.
constexpr size_t kCountedGroupsMax = 50'000;
/// Bounds cannot tell longer strings apart.
constexpr size_t kGroupTextBytesMax = 4 * columns::kBoundCharactersMax;

class SortingGroupedWriter final : public GroupedWriter {
  public:
    SortingGroupedWriter(const columns::Schema& schema, columns::Grouping grouping, int column,
                         const Spool& spool)
        : schema_(grouping.bounded(schema)),
          grouping_(std::move(grouping)),
          column_(column),
          spool_(spool),
          fields_(arrow_schema(schema)),
          order_{fields_->num_fields()},
          sorted_fields_(*fields_->AddField(order_.key, arrow::field("", arrow::binary()))),
          sorter_(sorted_fields_, order_, spool, table::FoldLimits().run_bytes) {}

    Status write(const columns::Batch& batch) override {
        return from_arrow(without_exceptions([&] { return add(batch); }),
                          "sort rows by table.partition.by");
    }

    Result<std::vector<table::SpooledFile>> finish() override {
        std::vector<table::SpooledFile> files;
        MILLRACE_TRY(from_arrow(without_exceptions([&] { return write_files(files); }),
                                "write the files of table.partition.by"));
        return files;
    }

  private:
    int64_t number_at(const RowChunk& chunk, int64_t row) const {
        switch (chunk.column(column_).type->byte_width()) {
            case 1: return chunk.number<int8_t>(column_, row, 0);
            case 2: return chunk.number<int16_t>(column_, row, 0);
            case 4: return chunk.number<int32_t>(column_, row, 0);
            default: return chunk.number<int64_t>(column_, row, 0);
        }
    }

    /// The bytes sort as the values do. They are empty for a null.
    void name_group(const RowChunk& chunk, int64_t row, std::string& group) const {
        group.clear();
        if (!chunk.has(column_, row)) return;
        const columns::Kind kind = schema_.fields[static_cast<size_t>(column_)].type.kind;
        if (kind == columns::Kind::String) {
            group.append("=").append(chunk.text(column_, row).substr(0, kGroupTextBytesMax));
            return;
        }
        const uint64_t number =
            static_cast<uint64_t>(grouping_.group_of(kind, number_at(chunk, row))) ^
            (uint64_t{1} << 63);
        for (int shift = 56; shift >= 0; shift -= 8)
            group += static_cast<char>(number >> shift);
    }

    /// The copy of the batch has the rows of a group together, so that they move together later.
    arrow::Status add(const columns::Batch& batch) {
        const BatchPointer borrowed = borrow_batch(batch, fields_);
        const RowChunk chunk(borrowed, {});
        std::map<std::string, std::vector<int64_t>> rows_of;
        std::string name;
        for (int64_t row = 0; row < chunk.rows(); ++row) {
            name_group(chunk, row, name);
            rows_of[name].push_back(row);
        }
        arrow::BinaryBuilder groups(arrow_pool());
        arrow::Int64Builder order(arrow_pool());
        for (const auto& [group, rows] : rows_of) {
            if (counts_.size() < kCountedGroupsMax || counts_.contains(group))
                counts_[group] += std::ssize(rows);
            ARROW_RETURN_NOT_OK(order.AppendValues(rows));
            for (size_t i = 0; i < rows.size(); ++i)
                ARROW_RETURN_NOT_OK(groups.Append(group));
        }
        ARROW_ASSIGN_OR_RAISE(const ArrayPointer indexes, order.Finish());
        arrow::compute::ExecContext context(arrow_pool());
        arrow::ArrayVector copies;
        for (const ArrayPointer& array : borrowed->columns()) {
            ARROW_ASSIGN_OR_RAISE(
                copies.emplace_back(),
                arrow::compute::Take(*array, *indexes, arrow::compute::TakeOptions::Defaults(),
                                     &context));
        }
        ARROW_ASSIGN_OR_RAISE(copies.emplace_back(), groups.Finish());
        return sorter_.add(
            arrow::RecordBatch::Make(sorted_fields_, chunk.rows(), std::move(copies)));
    }

    std::set<std::string> largest_groups() const {
        std::vector<std::pair<int64_t, std::string_view>> all;
        all.reserve(counts_.size());
        for (const auto& [group, count] : counts_)
            all.emplace_back(count, group);
        std::ranges::sort(all, std::greater<>());
        std::set<std::string> largest;
        for (size_t i = 0; i < std::min(all.size(), kOwnGroupsMax); ++i)
            largest.emplace(all[i].second);
        return largest;
    }

    arrow::Status write_files(std::vector<table::SpooledFile>& files) {
        const auto end_file = [&files](RowOutput& output) -> arrow::Status {
            if (output.rows() == 0) return {};
            ARROW_ASSIGN_OR_RAISE(files.emplace_back(), output.finish());
            return {};
        };
        const std::set<std::string> largest = largest_groups();
        ARROW_ASSIGN_OR_RAISE(BatchSource sorted, sorter_.sorted());
        RowCursor rows(std::move(sorted), order_);
        ARROW_RETURN_NOT_OK(rows.advance(0));
        RowOutput own(schema_, spool_);
        RowOutput shared(schema_, spool_);
        while (rows.at()) {
            const std::string group(rows.at().key());
            RowOutput& output = largest.contains(group) ? own : shared;
            while (rows.at() && rows.at().key() == group) {
                ARROW_RETURN_NOT_OK(output.gatherer().append(rows.at().chunk, rows.at().row));
                ARROW_RETURN_NOT_OK(output.write_if_full());
                if (output.is_at_size_limit()) ARROW_RETURN_NOT_OK(end_file(output));
                ARROW_RETURN_NOT_OK(rows.advance());
            }
            ARROW_RETURN_NOT_OK(end_file(own));
        }
        return end_file(shared);
    }

    columns::Schema schema_;
    columns::Grouping grouping_;
    int column_;
    Spool spool_;
    std::shared_ptr<arrow::Schema> fields_;
    RowOrder order_;
    std::shared_ptr<arrow::Schema> sorted_fields_;
    RowSorter sorter_;
    std::map<std::string, int64_t> counts_;
};

}  // namespace

std::unique_ptr<GroupedWriter> GroupedWriter::create(const columns::Schema& schema,
                                                     const columns::Grouping& grouping,
                                                     const Spool& spool) {
    const columns::Field* const field = grouping.field_in(schema);
    if (field == nullptr || !grouping.suits(field->type.kind)) return nullptr;
    return std::make_unique<SortingGroupedWriter>(
        schema, grouping, static_cast<int>(field - schema.fields.data()), spool);
}

}  // namespace millrace::worker
