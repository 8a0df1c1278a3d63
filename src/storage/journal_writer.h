// src/storage/journal_writer.h: drives the journal of one shard in one log directory.
//
// An entry is a copy of the bytes that a log has written to its active segment since its last entry
// or flush. A log's entries in one segment are a *chain*. A *release* voids a chain.
//
// Owner: LogStore.
// Promises:
//   - A log gets an entry only while all else that it needs is synced: earlier bytes, names,
//   epochs.
//   - A chain is released, or passed by a checkpoint, only when its bytes are synced in the
//   segment.
//   - When release() returns, no replay will write to those segments.
//   - Every `done` is called once, and never inside add() or release().
#pragma once

#include <array>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/env/env.h"
#include "millrace/env/timer.h"
#include "millrace/storage/journal.h"
#include "storage/journal_files.h"
#include "storage/journal_ring.h"
#include "storage/log_state.h"

namespace millrace::storage {

class JournalWriter {
  public:
    /// The file is created when a log first could use it. `on_failure` may be called inside any
    /// call.
    JournalWriter(const env::Env& env, std::string directory, JournalOptions options,
                  MoveFunction<void(const Status&)> on_failure);

    /// Makes the log durable up to its written end. False: it has to flush, and `done` is
    /// untouched.
    bool add(Log::State& log, MoveFunction<void(Status)>& done);
    /// After each completed flush of a log.
    void on_flushed(Log::State& log);
    /// Before segments with a base below `below` are cut or replaced. May wait for the device.
    Status release(Log::State& log, Offset below);
    /// The log is about to be destroyed, and its folder to be renamed.
    void on_departure(Log::State& log);
    /// Before a folder gets this partition's name. May wait for the device.
    Status on_arrival(const TopicPartition& partition, const Uuid& topic_id);

    /// The directory has failed: nothing more is written.
    void abandon(const Status& reason);
    /// Takes no more entries, and calls `done` when no work is under way.
    void finish(MoveFunction<void(Status)> done);
    JournalFigures figures() const;

  private:
    struct Chain {
        Log::State* log = nullptr;  // null after its departure
        Uuid topic_id;
        Offset segment_base;
        int64_t last_sequence = 0;
        uint64_t unflushed_bytes = 0;  // of its entries
    };
    struct Waiter {
        int64_t sequence = 0;
        std::shared_ptr<Log::State*> log;
        Offset end;
        MoveFunction<void(Status)> done;
    };

    bool add_entry(Log::State& log);
    void note_entry(Log::State& log, size_t entry_bytes);
    void release_chain(ChainId id);
    Status confirm_releases();
    void create_file();
    void continue_creation();
    void on_created(Result<std::shared_ptr<env::File>> file);

    void post_work();
    void work();
    bool begin_write();
    void end_write();
    void answer_waiters();

    void begin_checkpoint();
    void flush_more();
    void on_checkpoint_step(uint64_t checkpoint, const Status& status);
    Status checkpoint_now();
    void forget_void_chains();
    Log::State* log_to_flush(ChainId id) const;
    void fail(const Status& status);

    env::Env env_;
    std::string directory_;
    JournalOptions options_;
    MoveFunction<void(const Status&)> on_failure_;
    JournalRing ring_;
    JournalHead head_;
    std::shared_ptr<env::File> file_;
    std::shared_ptr<JournalCreation> creation_;  // while a step of it runs
    Instant next_creation_{};
    Status failure_;

    Buffer open_group_;
    Buffer in_flight_;  // the bytes of write_
    std::shared_ptr<env::PendingWrite> write_;
    uint64_t writes_begun_ = 0;
    Instant group_began_ = Instant::never();  // never: write_ is of a head
    std::deque<Waiter> waiters_;
    size_t durable_waiters_ = 0;  // the first ones, which only have to be told

    std::map<ChainId, Chain> chains_;  // not released
    std::multimap<TopicPartition, ChainId> departed_;
    ChainId last_chain_ = 0;
    bool has_unsynced_departure_ = false;

    uint64_t checkpoints_begun_ = 0;
    std::vector<ChainId> to_flush_;
    size_t flushing_ = 0;
    uint64_t flushing_bytes_ = 0;  // since no flush was under way

    bool is_work_posted_ = false;
    bool is_finishing_ = false;
    MoveFunction<void(Status)> on_finished_;
    JournalFigures figures_;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::storage
