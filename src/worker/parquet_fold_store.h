// src/worker/parquet_fold_store.h: the files of one fold in the store: reading, and new ones.
//
// For parquet_*.cc only.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/table/fold.h"
#include "worker/parquet_marks.h"
#include "worker/parquet_output.h"

namespace millrace::worker {

class FoldStore {
  public:
    FoldStore(table::Io& io, Spool spool, std::string folder)
        : io_(io), spool_(std::move(spool)), folder_(std::move(folder)) {}

    const Spool& spool() const { return spool_; }
    std::string key_of(const std::string& path) const;
    /// A file that `may_be_missing` then has no rows.
    arrow::Result<BatchSource> read(const std::string& key, std::optional<int64_t> rows,
                                    std::shared_ptr<arrow::Schema> schema,
                                    bool may_be_missing = false);
    /// Under a new name, which follows `prefix`.
    arrow::Result<table::AddFile> put(std::string_view prefix, table::SpooledFile file);
    arrow::Status fail_as_damaged(const std::string& key, const std::string& why);
    /// Deletes what was put, and explains the failure.
    Status give_up(const arrow::Status& status);

  private:
    arrow::Status fail(Status failure);

    table::Io& io_;
    Spool spool_;
    std::string folder_;
    std::vector<std::string> stored_;
    Status failure_;
};

/// The files that replace some of the table's. Sizes are estimated from the number of rows.
class KeyedOutput {
  public:
    KeyedOutput(FoldStore& store, const table::FoldPlan& plan, int own_column,
                const MarkedFields& fields);

    /// The next rows replace this file, or none.
    void begin(const table::AddFile* file);
    /// Before the rows of a key, and after them or those of later keys.
    arrow::Status before(std::string_view key);
    arrow::Status after(std::string_view key);
    RowGatherer& gatherer() { return output_.gatherer(); }
    /// How many rows the open file takes before it is split. At least 1.
    int64_t room() const;
    /// The open file is so small that it should get the next file's rows too.
    bool wants_neighbour() const;
    arrow::Status end_file();

    std::vector<table::KeyedFile> files;
    int64_t rows = 0;

  private:
    void learn(int64_t bytes, int64_t count);

    FoldStore& store_;
    int64_t file_bytes_;
    bool joins_;
    columns::Evidence flaws_;  // of the open file
    RowOutput output_;
    int64_t row_bytes_;
    int64_t split_bytes_;
    std::string first_key_;
    std::string last_key_;
};

}  // namespace millrace::worker
