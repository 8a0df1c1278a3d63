// src/worker/topic_source.h: turns the records of one turn into spooled Parquet files.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "millrace/columns/rows.h"
#include "millrace/table/table.h"
#include "millrace/transport/object_client.h"
#include "millrace/worker_link/table_messages.h"
#include "worker/job_slots.h"
#include "worker/parquet_groups.h"
#include "worker/parquet_writer.h"
#include "worker/turn_reader.h"

namespace millrace::worker {

/// Made for one turn, so that a table holds no memory between its turns.
class TopicSource final : public table::Source {
  public:
    /// The references outlive it. Once `cancelled` is set, reading fails.
    TopicSource(JobSlot& slot, const worker_link::TableAssignment& assignment,
                columns::RowOptions options, Spool spool, const std::atomic<bool>& cancelled);

    Result<int64_t> end_of_epoch(const table::LedPartition& partition, int32_t epoch) override;
    void recall(const columns::Evidence& evidence) override { options_.evidence = evidence; }
    Status begin(const std::vector<table::Range>& ranges) override;
    Result<table::Piece> read(const columns::Schema& schema) override;

    struct Totals {
        columns::RowCounts counts;
        int64_t bytes = 0;
        std::optional<table::Paused> problem;  // TurnReader's
    };
    /// Frees the turn's memory and its slot. It may be called again.
    Totals end();

  private:
    /// A file that is begun with its first row.
    struct OpenFile {
        std::shared_ptr<transport::SpoolFile> spool;
        std::unique_ptr<ParquetWriter> writer;
    };

    /// Nothing: the piece goes on.
    std::optional<Result<table::Piece>> add_pending();
    Status write(OpenFile& file, const columns::Schema& schema, const columns::Batch& batch);
    Status write_data();
    Status write_rows();
    Result<std::optional<table::SpooledFile>> finish(OpenFile& file) const;
    Result<table::Piece> end_piece();
    Result<table::Piece> end_turn(bool more);

    JobSlot& slot_;
    const worker_link::TableAssignment& assignment_;
    columns::RowOptions options_;
    Spool spool_;
    columns::Grouping grouping_;
    const std::atomic<bool>& cancelled_;
    const columns::Schema dead_letter_schema_ = columns::dead_letter_schema();

    std::unique_ptr<columns::RecordDecoder> decoder_;
    std::unique_ptr<TurnReader> reader_;
    std::unique_ptr<columns::RowBuilder> rows_;
    std::span<const columns::Record> pending_;  // of the reader's chunk
    OpenFile data_;
    std::unique_ptr<GroupedWriter> groups_;
    OpenFile dead_letters_;
    std::vector<table::Range> clearing_;  // whose `clear` rows are not added yet
    int pieces_ = 0;
    bool has_large_record_ = false;  // the rows at hand are one such record
    std::chrono::steady_clock::time_point began_;
    Totals totals_;
};

}  // namespace millrace::worker
