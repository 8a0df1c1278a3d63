// src/worker/parquet_fold.cc: walks the sorted changes, the deleted keys and the live files
// together.
#include "worker/parquet_fold.h"

#include <arrow/array/util.h>
#include <arrow/scalar.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "worker/parquet_arrow.h"
#include "worker/parquet_deleted_keys.h"

namespace millrace::worker {
namespace {

/// The version of rows that are in the table already.
constexpr int64_t kStoredVersion = -1;

/// The columns of the current rows come first in the sorted rows, then `op` and `version`.
struct FoldColumns {
    explicit FoldColumns(const columns::Schema& schema)
        : current(arrow_schema(schema)),
          op(current->num_fields()),
          version(op + 1),
          with_op(
              *current->AddField(op, arrow::field(std::string(columns::kOpColumn), arrow::utf8()))),
          sorted(*with_op->AddField(version, arrow::field("", arrow::int64()))),
          partition(named("kafka_partition")),
          timestamp(named("kafka_timestamp")),
          key_timestamp(named(std::string(columns::kKeyTimestampColumn))),
          by_key{named("kafka_key"), named("kafka_key_bytes")},
          by_change{by_key.key, by_key.other_key, version, named("kafka_offset")} {}
    int named(const std::string& name) const { return field_named(current->fields(), name); }

    std::shared_ptr<arrow::Schema> current;
    int op;
    int version;
    std::shared_ptr<arrow::Schema> with_op;
    std::shared_ptr<arrow::Schema> sorted;
    int partition;
    int timestamp;
    int key_timestamp;
    RowOrder by_key;
    RowOrder by_change;
};

/// What is known of one key.
struct KeyState {
    std::optional<table::KeyOwner> owner;
    MixedRow mixed;  // without a row: the key has none
};

class OneFold {
  public:
    OneFold(FoldStore& store, const table::FoldPlan& plan)
        : store_(store),
          plan_(plan),
          at_(plan.schema),
          marks_(plan.schema),
          widener_(plan.schema),
          changes_({}, {}),
          stored_({}, {}),
          deleted_(store, plan, clears_),
          out_(store, plan, at_.key_timestamp, marks_) {}

    arrow::Status run(table::Folded& folded) {
        ARROW_RETURN_NOT_OK(sort_changes());
        ARROW_RETURN_NOT_OK(deleted_.open());
        if (plan_.files.empty()) ARROW_RETURN_NOT_OK(merge(nullptr, nullptr));
        for (size_t i = 0; i < plan_.files.size(); ++i) {
            // Keys between two files go to the first of them.
            const std::string* const bound =
                i + 1 < plan_.files.size() ? &plan_.files[i + 1].first_key : nullptr;
            if (clears_.empty() && !plan_.files[i].is_due && !has_change_below(bound) &&
                !out_.wants_neighbour())
                continue;
            folded.replaced.push_back(i);
            ARROW_RETURN_NOT_OK(merge(&plan_.files[i], bound));
            if (!out_.wants_neighbour()) ARROW_RETURN_NOT_OK(out_.end_file());
        }
        ARROW_RETURN_NOT_OK(out_.end_file());
        folded.added = std::move(out_.files);
        folded.unavailable_values = unavailable_values_;
        folded.rows_written = out_.rows;
        return deleted_.finish(folded);
    }

  private:
    arrow::Result<BatchSource> read_widened(const std::string& key, std::optional<int64_t> rows,
                                            const std::shared_ptr<arrow::Schema>& schema) {
        ARROW_ASSIGN_OR_RAISE(BatchSource read, store_.read(key, rows, schema));
        return BatchSource([this, source = std::move(read)]() -> arrow::Result<BatchPointer> {
            ARROW_ASSIGN_OR_RAISE(BatchPointer batch, source());
            return widener_.fill(std::move(batch));
        });
    }

    arrow::Status sort_changes() {
        RowSorter sorter(at_.sorted, at_.by_change, store_.spool(), plan_.limits.run_bytes);
        for (const table::AddFile& file : plan_.loose)
            ARROW_RETURN_NOT_OK(add_file(
                sorter, {store_.key_of(file.path), table::record_count(file), kStoredVersion}));
        for (const table::ChangeFile& file : plan_.changes)
            ARROW_RETURN_NOT_OK(add_file(sorter, file));
        ARROW_ASSIGN_OR_RAISE(BatchSource sorted, sorter.sorted());
        changes_ = RowCursor(std::move(sorted), at_.by_change);
        return changes_.advance(0);
    }

    arrow::Status add_file(RowSorter& sorter, const table::ChangeFile& file) {
        ARROW_ASSIGN_OR_RAISE(const BatchSource source,
                              read_widened(file.key, file.rows, at_.with_op));
        while (true) {
            ARROW_ASSIGN_OR_RAISE(const BatchPointer batch, source());
            if (batch == nullptr) return {};
            arrow::ArrayVector arrays = batch->columns();
            ARROW_ASSIGN_OR_RAISE(arrays.emplace_back(),
                                  arrow::MakeArrayFromScalar(arrow::Int64Scalar(file.version),
                                                             batch->num_rows(), arrow_pool()));
            BatchPointer rows =
                arrow::RecordBatch::Make(at_.sorted, batch->num_rows(), std::move(arrays));
            if (file.version != kStoredVersion) note_clears(RowChunk(rows, at_.by_change));
            ARROW_RETURN_NOT_OK(sorter.add(std::move(rows)));
        }
    }

    void note_clears(const RowChunk& chunk) {
        for (int64_t row = 0; row < chunk.rows(); ++row) {
            if (chunk.text(at_.op, row) != columns::kClearOp) continue;
            auto& last =
                clears_.try_emplace(partition_of(chunk, row), chunk.rank(row)).first->second;
            last = std::max(last, chunk.rank(row));
        }
    }

    int32_t partition_of(const RowChunk& chunk, int64_t row) const {
        return chunk.number<int32_t>(at_.partition, row, -1);
    }

    bool has_change_below(const std::string* bound) const {
        return changes_.at() && (bound == nullptr || changes_.at().key() < *bound);
    }

    /// The file's rows, and the changes below the bound.
    arrow::Status merge(const table::KeyedFile* file, const std::string* bound) {
        out_.begin(file == nullptr ? nullptr : &file->file);
        if (file != nullptr) {
            ARROW_ASSIGN_OR_RAISE(BatchSource rows,
                                  read_widened(store_.key_of(file->file.path),
                                               table::record_count(file->file), at_.current));
            stored_ = RowCursor(checked(std::move(rows), *file), at_.by_key);
            ARROW_RETURN_NOT_OK(stored_.advance(0));
        }
        while (has_change_below(bound)) {
            // It keeps the key's bytes alive.
            const RowRef first = changes_.at();
            ARROW_RETURN_NOT_OK(copy_stored(first.key()));
            ARROW_RETURN_NOT_OK(merge_key(first.key()));
        }
        return copy_stored(std::nullopt);
    }

    /// The merge relies on the order and the range of a file's keys.
    BatchSource checked(BatchSource rows, const table::KeyedFile& file) {
        return [this, source = std::move(rows), &file,
                last = file.first_key]() mutable -> arrow::Result<BatchPointer> {
            ARROW_ASSIGN_OR_RAISE(BatchPointer batch, source());
            if (batch == nullptr) return batch;
            const RowChunk chunk(batch, at_.by_key);
            std::string_view previous = last;
            bool ascends = true;
            for (int64_t row = 0; row < chunk.rows() && ascends; ++row) {
                const std::string_view key = chunk.key(row);
                ascends = std::exchange(previous, key) <= key;
            }
            if (!ascends || previous > file.last_key)
                return store_.fail_as_damaged(
                    store_.key_of(file.file.path),
                    "its keys are not sorted within the range of its tags");
            last = std::string(previous);
            return batch;
        };
    }

    /// The stored rows below the key, or all.
    arrow::Status copy_stored(std::optional<std::string_view> below) {
        while (stored_.at() && (!below || stored_.at().key() < *below)) {
            const RowChunk& chunk = *stored_.at().chunk;
            const int64_t row = stored_.at().row;
            if (clears_.contains(partition_of(chunk, row))) {
                ARROW_RETURN_NOT_OK(stored_.advance());
                continue;
            }
            ARROW_RETURN_NOT_OK(out_.before(chunk.key(row)));
            const int64_t limit = std::min(chunk.rows(), row + out_.room());
            int64_t end = row + 1;
            while (end < limit && (!below || chunk.key(end) < *below) &&
                   !clears_.contains(partition_of(chunk, end)))
                ++end;
            ARROW_RETURN_NOT_OK(out_.gatherer().append(stored_.at().chunk, row, end - row));
            ARROW_RETURN_NOT_OK(out_.gatherer().own_builder().AppendArraySlice(
                chunk.column(at_.key_timestamp), row, end - row));
            ARROW_RETURN_NOT_OK(out_.after(chunk.key(end - 1)));
            ARROW_RETURN_NOT_OK(stored_.advance(end - row));
        }
        return {};
    }

    arrow::Status merge_key(std::string_view key) {
        KeyState state;
        ARROW_ASSIGN_OR_RAISE(state.owner, deleted_.take(key));
        const auto is_at_key = [key](const RowCursor& rows) {
            return rows.at() && rows.at().key() == key;
        };
        while (is_at_key(changes_) &&
               changes_.at().chunk->rank(changes_.at().row).first == kStoredVersion) {
            ARROW_RETURN_NOT_OK(take_stored(state, changes_.at()));
            ARROW_RETURN_NOT_OK(changes_.advance());
        }
        while (is_at_key(stored_)) {
            ARROW_RETURN_NOT_OK(take_stored(state, stored_.at()));
            ARROW_RETURN_NOT_OK(stored_.advance());
        }
        while (is_at_key(changes_)) {
            take_change(state, changes_.at());
            ARROW_RETURN_NOT_OK(changes_.advance());
        }
        if (state.mixed.row) return write(state);
        return state.owner ? deleted_.put(key, *state.owner) : arrow::Status::OK();
    }

    /// A row without a key is another writer's, and stays. So does a row that came back after its
    /// key was deleted.
    arrow::Status take_stored(KeyState& state, const RowRef& row) {
        const table::KeyOwner owner{
            partition_of(*row.chunk, row.row),
            row.chunk->number<int64_t>(at_.key_timestamp, row.row, table::kNoKeyTimestamp)};
        if (clears_.contains(owner.partition)) return {};
        if (!row.chunk->has_key(row.row)) return write({owner, {row}});
        if (!state.mixed.row) state.owner.reset();
        if (table::applies(state.owner, owner)) state.mixed = {row};
        return {};
    }

    void take_change(KeyState& state, const RowRef& row) {
        const RowChunk& chunk = *row.chunk;
        const table::KeyOwner owner{
            partition_of(chunk, row.row),
            chunk.number<int64_t>(at_.timestamp, row.row, table::kNoKeyTimestamp)};
        const auto clear = clears_.find(owner.partition);
        if (!chunk.has_key(row.row) ||
            (clear != clears_.end() && chunk.rank(row.row) < clear->second))
            return;
        if (!table::applies(state.owner, owner)) return;
        const bool deletes = chunk.text(at_.op, row.row) == columns::kDeleteOp;
        state.mixed = deletes ? MixedRow() : marks_.merged(state.mixed, row, unavailable_values_);
    }

    arrow::Status write(const KeyState& state) {
        ARROW_RETURN_NOT_OK(out_.before(state.mixed.row.key()));
        ARROW_RETURN_NOT_OK(out_.gatherer().append_mixed(state.mixed));
        auto& timestamps = static_cast<arrow::TimestampBuilder&>(out_.gatherer().own_builder());
        const int64_t highest = state.owner.value_or(table::KeyOwner()).timestamp;
        ARROW_RETURN_NOT_OK(highest == table::kNoKeyTimestamp ? timestamps.AppendNull()
                                                              : timestamps.Append(highest));
        return out_.after(state.mixed.row.key());
    }

    FoldStore& store_;
    const table::FoldPlan& plan_;
    FoldColumns at_;
    MarkedFields marks_;
    ColumnWidener widener_;
    Clears clears_;
    RowCursor changes_;
    RowCursor stored_;  // of the file that is being replaced
    DeletedKeys deleted_;
    KeyedOutput out_;
    int64_t unavailable_values_ = 0;
};

class SpooledFolds final : public table::FoldFiles {
  public:
    SpooledFolds(table::Io& io, Spool spool) : io_(io), spool_(std::move(spool)) {}

    Result<table::Folded> fold(const table::FoldPlan& plan) override {
        FoldStore store(io_, spool_, plan.folder);
        table::Folded folded;
        const arrow::Status status =
            without_exceptions([&] { return OneFold(store, plan).run(folded); });
        if (!status.ok()) return store.give_up(status);
        return folded;
    }

  private:
    table::Io& io_;
    Spool spool_;
};

}  // namespace

std::unique_ptr<table::FoldFiles> make_fold_files(table::Io& io, Spool spool) {
    return std::make_unique<SpooledFolds>(io, std::move(spool));
}

}  // namespace millrace::worker
