// src/worker/parquet_fold_store.cc: downloads and uploads, and where one file ends and the next
// begins.
#include "worker/parquet_fold_store.h"

#include <algorithm>

#include "millrace/base/encoding.h"
#include "worker/parquet_arrow.h"

namespace millrace::worker {
namespace {

constexpr int kFoldUploadAttemptsMax = 3;
/// Until a file shows the real size.
constexpr int64_t kAssumedRowBytes = 50;
/// A smaller file consists mostly of its footer.
constexpr int64_t kTellingFileBytes = int64_t{256} << 10;

}  // namespace

std::string FoldStore::key_of(const std::string& path) const {
    return folder_ + "/" + percent_decoded(path);
}

arrow::Status FoldStore::fail(Status failure) {
    failure_ = std::move(failure);
    return to_arrow(failure_);
}

arrow::Status FoldStore::fail_as_damaged(const std::string& key, const std::string& why) {
    return fail(table::failure(Errc::Corrupt, key + " cannot be folded: " + why,
                               "restore the file, or set table.name to build a new table"));
}

arrow::Result<BatchSource> FoldStore::read(const std::string& key, std::optional<int64_t> rows,
                                           std::shared_ptr<arrow::Schema> schema,
                                           bool may_be_missing) {
    const auto file = spool_.make_file();
    ARROW_RETURN_NOT_OK(to_arrow(file.status()));
    env::ObjectRequest request = env::ObjectRequest::get(key);
    request.sink = *file;
    const env::ObjectResponse response = io_.store(request);
    if (response.outcome == env::ObjectOutcome::NotFound) {
        if (may_be_missing) return BatchSource();
        return fail_as_damaged(key, "it is missing");
    }
    if (!response.ok()) return fail(table::failure(response));
    const auto source = std::make_shared<SourceRows>(std::move(schema));
    if (const auto opened = without_exceptions([&] { return source->open(*file, rows); });
        !opened.ok())
        return fail_as_damaged(key, opened.message());
    return BatchSource([this, source, key]() -> arrow::Result<BatchPointer> {
        auto batch = without_exceptions([&] { return source->next(); });
        if (!batch.ok()) return fail_as_damaged(key, batch.status().message());
        return batch;
    });
}

arrow::Result<table::AddFile> FoldStore::put(std::string_view prefix, table::SpooledFile file) {
    const std::string path = std::string(prefix) + table::new_file_name(io_.rng());
    stored_.push_back(key_of(path));
    for (int attempt = 1;; ++attempt) {
        const env::ObjectResponse response =
            io_.store(env::ObjectRequest::put_file(stored_.back(), file.bytes));
        if (response.ok()) break;
        if (response.outcome != env::ObjectOutcome::Unclear || attempt == kFoldUploadAttemptsMax)
            return fail(table::failure(response));
    }
    return table::AddFile{path, static_cast<int64_t>(file.bytes.size), io_.wall(), true,
                          std::move(file.stats)};
}

Status FoldStore::give_up(const arrow::Status& status) {
    // No commit has named them. The keeper deletes those that stay.
    for (const std::string& key : stored_) {
        if (!io_.store(env::ObjectRequest::remove(key)).ok()) break;
    }
    if (!failure_.ok()) return failure_;
    const Status cause = from_arrow(status, "fold the changes");
    return status.IsIOError() ? spool_.explained(cause) : cause;
}

KeyedOutput::KeyedOutput(FoldStore& store, const table::FoldPlan& plan, int own_column,
                         const MarkedFields& fields)
    : store_(store),
      file_bytes_(plan.limits.file_bytes),
      joins_(plan.joins),
      output_(plan.schema, store.spool(), own_column),
      row_bytes_(kAssumedRowBytes),
      split_bytes_(file_bytes_) {
    output_.on_batch = [this, &fields](const arrow::RecordBatch& batch) {
        fields.find_flaws(batch, flaws_);
    };
}

void KeyedOutput::learn(int64_t bytes, int64_t count) {
    if (bytes >= kTellingFileBytes && count > 0) row_bytes_ = bytes / count + 1;
}

/// A file that will be split gets parts of the usual size. Any other may grow to twice that, so
/// that a few new rows do not leave a small rest.
void KeyedOutput::begin(const table::AddFile* file) {
    const int64_t count = file == nullptr ? 0 : table::record_count(*file).value_or(0);
    if (file != nullptr) learn(file->size, count);
    const bool splits = file == nullptr || count > file_bytes_ * 3 / 2 / row_bytes_;
    split_bytes_ = splits ? file_bytes_ : 2 * file_bytes_;
}

int64_t KeyedOutput::room() const {
    return std::max<int64_t>(1, split_bytes_ / row_bytes_ - output_.rows());
}

bool KeyedOutput::wants_neighbour() const {
    return output_.rows() > 0 && output_.rows() < file_bytes_ * (joins_ ? 3 : 1) / 4 / row_bytes_ &&
           !output_.is_at_size_limit();
}

arrow::Status KeyedOutput::before(std::string_view key) {
    const bool is_full = output_.rows() >= split_bytes_ / row_bytes_ || output_.is_at_size_limit();
    if (is_full && output_.rows() > 0 && key != last_key_) {
        ARROW_RETURN_NOT_OK(end_file());
        split_bytes_ = file_bytes_;
    }
    if (output_.rows() == 0) first_key_ = key;
    return {};
}

arrow::Status KeyedOutput::after(std::string_view key) {
    last_key_ = key;
    return output_.write_if_full();
}

arrow::Status KeyedOutput::end_file() {
    const int64_t count = output_.rows();
    if (count == 0) return {};
    ARROW_ASSIGN_OR_RAISE(table::SpooledFile spooled, output_.finish());
    ARROW_ASSIGN_OR_RAISE(table::AddFile file, store_.put({}, std::move(spooled)));
    learn(file.size, count);
    rows += count;
    table::tag_flaws(file, std::exchange(flaws_, {}));
    files.push_back({std::move(file), first_key_, last_key_});
    return {};
}

}  // namespace millrace::worker
