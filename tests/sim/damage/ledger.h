// tests/sim/damage/ledger.h: what was written to one partition, and what a log may therefore hold.
//
// One request is under way at a time, so at most one batch has no offset yet. The offsets between
// the batches are those of transaction markers.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/record/abort_filter.h"
#include "sim/coverage.h"
#include "sim/world.h"

namespace millrace::sim::damage {

class Ledger {
  public:
    /// The index of a transaction.
    using Transaction = size_t;
    static constexpr Transaction kNoTransaction = 0;

    struct Record {
        std::string key;
        std::optional<std::string> value;  // nothing: a tombstone
        WallMs time;
        Transaction transaction = kNoTransaction;
    };
    /// One walk over a log, by a consumer or through a replica's files.
    struct Reading {
        const char* invariant;
        std::string who;
        int64_t position = 0;
        /// The keys whose last committed record so far has a value, with its offset.
        std::map<std::string, int64_t> values{};
        /// A value that was read, although the tombstone that ends its key was not there.
        std::optional<int64_t> undeleted{};
    };

    Ledger(World& world, Coverage& coverage, std::string topic, bool compacted);

    Transaction begin_transaction();
    /// Before each attempt to write the transaction's marker.
    void on_marker_sent(Transaction transaction, bool commits);
    void on_marker_acked() { ++acked_markers_; }
    void on_batch_sent(std::vector<Record> records) { pending_ = std::move(records); }
    /// D1: a batch has one offset, right after what was written before.
    void on_batch_acked(int64_t base_offset);

    /// Everything below it is committed.
    int64_t end() const { return batches_end_ + acked_markers_; }
    /// The same for a read_committed consumer.
    int64_t stable_end() const;
    /// Checks the batches from the reading's position up to `limit`, and advances it. With
    /// `aborted`, they are the answer to a read_committed fetch (D5).
    void read(Reading& reading, ByteView batches, int64_t limit,
              record::AbortFilter* aborted = nullptr);
    /// The first record from `start` on that is not older than `time`.
    std::optional<int64_t> first_at(int64_t start, WallMs time) const;
    /// Nothing if the offset has no record.
    std::optional<WallMs> time_at(int64_t offset) const;
    [[noreturn]] void fail(const char* invariant, const std::string& what) const;

  private:
    enum class Outcome : uint8_t { Open, Committed, Aborted };

    Outcome outcome_of(const Record& record) const { return outcomes_[record.transaction]; }
    void place_pending(int64_t base_offset);
    bool is_overwritten(int64_t offset, const std::string& key) const;
    void skip_to(Reading& reading, int64_t offset);
    void check_isolation(const Reading& reading, int64_t offset, bool is_listed);
    void read_records(Reading& reading, const record::BatchView& batch,
                      std::optional<bool> is_listed);

    World& world_;
    Coverage& coverage_;
    std::string topic_;
    bool compacted_;
    std::map<int64_t, Record> records_;
    std::map<std::string, std::vector<int64_t>> offsets_of_key_;
    std::vector<Outcome> outcomes_{Outcome::Committed};
    std::map<Transaction, int64_t> open_from_;
    std::vector<Record> pending_;
    int64_t last_base_ = -1;
    int64_t batches_end_ = 0;
    int64_t acked_markers_ = 0;     // since the last batch
    int64_t unplaced_markers_ = 0;  // attempts that have not taken an offset, and still may
};

}  // namespace millrace::sim::damage
