// src/worker/table_work.h: one table in this process: its turns, its keeper and its status.
//
// The scheduler holds its lock for every call except run(). While a job runs, only that thread
// touches the table and the keeper. A fold runs beside them, and touches only the Fold.
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/columns/rows.h"
#include "millrace/env/object_store.h"
#include "millrace/objects/store_url.h"
#include "millrace/table/fold.h"
#include "millrace/table/keeper.h"
#include "millrace/table/table.h"
#include "millrace/worker_link/table_messages.h"
#include "worker/job_slots.h"
#include "worker/partition_watch.h"
#include "worker/spool.h"

namespace millrace::worker {

Instant steady_now();
WallMs wall_now();

/// What all tables share. It does not change.
struct Lake {
    worker_link::WorkerSetup setup;
    objects::StoreUrl url;
    env::ObjectStore& store;
};

enum class JobKind : uint8_t { Turn, Keep, Fold };

struct Job {
    JobKind kind = JobKind::Turn;
    worker_link::TableAssignment assignment;
    std::vector<table::LedPartition> led;
    table::KeeperSettings keeper_settings;
    table::FoldSettings fold_settings;

    // Of a turn that has run:
    columns::RowCounts counts;
    int64_t bytes = 0;
    std::optional<table::Paused> read_problem;
};

class TableWork {
  public:
    TableWork(const Lake& lake, const worker_link::TableAssignment& assignment);

    /// Whether this is the same table. Another one needs a new object.
    bool continues(const worker_link::TableAssignment& assignment) const;
    void assign(const worker_link::TableAssignment& assignment);
    const worker_link::TableAssignment& assignment() const { return assignment_; }
    void observe(const std::vector<table::LedPartition>& seen);
    /// A running job ends soon.
    void cancel() { cancelled_ = true; }

    /// Never while a job runs. Not before the last job of this kind ended, so that a table with a
    /// backlog lets others go first.
    Instant due(JobKind kind);
    Job begin(JobKind kind);
    void run(Job& job, JobSlots& slots, Rng& rng);
    void end(const Job& job);

    /// Nothing unless it differs from the last one.
    std::optional<worker_link::TableStatus> changed_status();

  private:
    std::vector<table::LedPartition> led() const;
    table::KeeperSettings keeper_settings() const;
    table::FoldSettings fold_settings() const;
    Spool spool(const Job& job) const;
    void run_fold(const Job& job, Rng& rng);
    void end_fold();
    void show_keeper_problem();
    void end_turn(const Job& job, const table::Progress& progress);
    void show_columns();
    void show_differences(const std::optional<table::Differences>& found);
    void show_pause();

    const Lake& lake_;
    table::Table table_;
    table::Keeper keeper_;
    std::optional<table::Fold> fold_;  // of a keyed table
    std::atomic<bool> cancelled_ = false;

    worker_link::TableAssignment assignment_;
    std::map<int32_t, PartitionWatch> partitions_;
    bool running_ = false;
    bool folding_ = false;
    bool has_expired_rejected_ = false;
    table::FoldProgress folded_;                   // after the last fold
    std::optional<table::Paused> keeper_problem_;  // after the last round
    std::array<Instant, 3> ended_{};               // by JobKind
    int32_t shown_last_id_ = 0;
    int64_t bytes_per_offset_ = 0;  // in the last turn
    std::optional<table::Paused> config_problem_;
    std::optional<table::Paused> table_problem_;
    std::optional<table::Paused> read_problem_;
    worker_link::TableStatus status_;
    worker_link::TableStatus reported_;
};

}  // namespace millrace::worker
