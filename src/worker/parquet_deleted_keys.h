// src/worker/parquet_deleted_keys.h: rewrites the sorted file of deleted keys while a fold passes
// them.
//
// A delete can be captured before an older value of its key from another partition.
// For parquet_*.cc only.
#pragma once

#include <arrow/array/builder_binary.h>
#include <arrow/array/builder_primitive.h>

#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "millrace/table/key_rule.h"
#include "worker/parquet_fold_store.h"

namespace millrace::worker {

/// By partition: the version and offset of its last `clear` row.
using Clears = std::map<int32_t, std::pair<int64_t, int64_t>>;

/// The calls come in the order of the keys.
class DeletedKeys {
  public:
    DeletedKeys(FoldStore& store, const table::FoldPlan& plan, const Clears& clears);

    arrow::Status open();
    /// The key's entry, if it has one. It stays only if put() follows.
    arrow::Result<std::optional<table::KeyOwner>> take(std::string_view key);
    arrow::Status put(std::string_view key, const table::KeyOwner& owner);
    arrow::Status finish(table::Folded& folded);

  private:
    bool counts(const RowRef& entry) const;
    /// Keeps the entries below the key, or all.
    arrow::Status pass(std::optional<std::string_view> key);
    arrow::Status append(std::string_view key, const table::KeyOwner& owner, int64_t folded_ms);
    arrow::Status write();

    FoldStore& store_;
    const table::FoldPlan& plan_;
    const Clears& clears_;
    columns::Schema schema_;
    RowCursor old_;
    arrow::BinaryBuilder keys_;
    arrow::Int32Builder partitions_;
    arrow::Int64Builder timestamps_;
    arrow::Int64Builder times_;
    std::shared_ptr<transport::SpoolFile> file_;
    std::unique_ptr<ParquetWriter> writer_;
    bool has_changed_ = false;
};

}  // namespace millrace::worker
