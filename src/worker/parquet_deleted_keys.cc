// src/worker/parquet_deleted_keys.cc: the columns of that file, and which entries stay.
#include "worker/parquet_deleted_keys.h"

#include <arrow/util/byte_size.h>

#include "millrace/columns/rows.h"
#include "worker/parquet_arrow.h"

namespace millrace::worker {
namespace {

constexpr int kDeletedKey = 0;
constexpr int kDeletedPartition = 1;
constexpr int kDeletedTimestamp = 2;
constexpr int kDeletedFolded = 3;

columns::Schema deleted_keys_schema() {
    using columns::Kind;
    columns::Schema schema;
    for (const auto& [name, kind] :
         {std::pair("key", Kind::Binary), std::pair("partition", Kind::Integer),
          std::pair("timestamp_us", Kind::Long), std::pair("folded_ms", Kind::Long)}) {
        schema.fields.push_back({name, name, columns::Type::of(kind), ++schema.last_id, {}});
    }
    return schema;
}

table::KeyOwner owner_of_deleted(const RowRef& entry) {
    return {entry.chunk->number<int32_t>(kDeletedPartition, entry.row, -1),
            entry.chunk->number<int64_t>(kDeletedTimestamp, entry.row, table::kNoKeyTimestamp)};
}

int64_t folded_ms_of(const RowRef& entry) {
    return entry.chunk->number<int64_t>(kDeletedFolded, entry.row, 0);
}

}  // namespace

DeletedKeys::DeletedKeys(FoldStore& store, const table::FoldPlan& plan, const Clears& clears)
    : store_(store),
      plan_(plan),
      clears_(clears),
      schema_(deleted_keys_schema()),
      old_({}, {}),
      keys_(arrow_pool()),
      partitions_(arrow_pool()),
      timestamps_(arrow_pool()),
      times_(arrow_pool()) {}

/// Without the file only a key that has moved between partitions can be wrong, so the fold goes on.
arrow::Status DeletedKeys::open() {
    if (plan_.deleted.empty()) return {};
    ARROW_ASSIGN_OR_RAISE(BatchSource entries, store_.read(store_.key_of(plan_.deleted), {},
                                                           arrow_schema(schema_), true));
    has_changed_ = !entries;
    old_ = RowCursor(std::move(entries), {kDeletedKey});
    return old_.advance(0);
}

bool DeletedKeys::counts(const RowRef& entry) const {
    return folded_ms_of(entry) >= plan_.now.value - plan_.limits.deleted_ms &&
           !clears_.contains(owner_of_deleted(entry).partition);
}

arrow::Status DeletedKeys::pass(std::optional<std::string_view> key) {
    while (old_.at() && (!key || old_.at().key() < *key)) {
        const RowRef& entry = old_.at();
        if (counts(entry)) {
            ARROW_RETURN_NOT_OK(append(entry.key(), owner_of_deleted(entry), folded_ms_of(entry)));
        } else {
            has_changed_ = true;
        }
        ARROW_RETURN_NOT_OK(old_.advance());
    }
    return {};
}

arrow::Result<std::optional<table::KeyOwner>> DeletedKeys::take(std::string_view key) {
    std::optional<table::KeyOwner> owner;
    ARROW_RETURN_NOT_OK(pass(key));
    if (!old_.at() || old_.at().key() != key) return owner;
    if (counts(old_.at())) owner = owner_of_deleted(old_.at());
    has_changed_ = true;
    ARROW_RETURN_NOT_OK(old_.advance());
    return owner;
}

arrow::Status DeletedKeys::put(std::string_view key, const table::KeyOwner& owner) {
    has_changed_ = true;
    return append(key, owner, plan_.now.value);
}

arrow::Status DeletedKeys::append(std::string_view key, const table::KeyOwner& owner,
                                  int64_t folded_ms) {
    ARROW_RETURN_NOT_OK(keys_.Append(key));
    ARROW_RETURN_NOT_OK(partitions_.Append(owner.partition));
    ARROW_RETURN_NOT_OK(timestamps_.Append(owner.timestamp));
    ARROW_RETURN_NOT_OK(times_.Append(folded_ms));
    return keys_.length() < int64_t{columns::kBatchRowsMax} ? arrow::Status::OK() : write();
}

arrow::Status DeletedKeys::write() {
    const int64_t rows = keys_.length();
    if (rows == 0) return {};
    if (!writer_) {
        auto file = store_.spool().make_file();
        ARROW_RETURN_NOT_OK(to_arrow(file.status()));
        file_ = *std::move(file);
        auto writer = ParquetWriter::create(schema_, file_);
        ARROW_RETURN_NOT_OK(to_arrow(writer.status()));
        writer_ = *std::move(writer);
    }
    arrow::ArrayVector arrays;
    for (arrow::ArrayBuilder* builder :
         std::initializer_list<arrow::ArrayBuilder*>{&keys_, &partitions_, &timestamps_, &times_}) {
        ARROW_ASSIGN_OR_RAISE(arrays.emplace_back(), builder->Finish());
    }
    const BatchPointer batch =
        arrow::RecordBatch::Make(arrow_schema(schema_), rows, std::move(arrays));
    return to_arrow(
        writer_->write_arrow(*batch, static_cast<uint64_t>(arrow::util::TotalBufferSize(*batch))));
}

arrow::Status DeletedKeys::finish(table::Folded& folded) {
    ARROW_RETURN_NOT_OK(pass(std::nullopt));
    folded.deleted = has_changed_ ? std::string() : plan_.deleted;
    if (has_changed_) ARROW_RETURN_NOT_OK(write());
    if (!has_changed_ || !writer_) return {};
    const Result<WrittenParquet> written = writer_->finish();
    ARROW_RETURN_NOT_OK(to_arrow(written.status()));
    ARROW_ASSIGN_OR_RAISE(const table::AddFile file,
                          store_.put(table::kDeletedKeysFolder, {{file_, 0, written->bytes}, {}}));
    folded.deleted = file.path;
    folded.deleted_bytes = file.size;
    return {};
}

}  // namespace millrace::worker
