// src/storage/journal_ring.h: groups, space and checkpoints of one journal, as a pure machine.
//
// Entries gather in the open group while another write is in flight. A checkpoint has the logs
// flushed, writes the new tail to both heads, and only then frees the space before it.
//
// Owner: journal_writer.
// Promises:
//   - One write is in flight, of a group or of a head.
//   - No write touches a group at or after the tail of either head.
//   - An entry that was taken finds space, so nothing that was promised waits for a checkpoint.
//   - A release is in two groups that follow each other, so one damaged group cannot lose it.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "millrace/base/time.h"
#include "storage/journal_format.h"

namespace millrace::storage {

struct JournalWrite {
    bool is_head = false;
    uint64_t position = 0;
    int64_t sequence = 0;           // of the group, or the head's tail
    size_t append_bytes = 0;        // the entries of the open group
    std::vector<ChainId> releases;  // they follow those
};

class JournalRing {
  public:
    static constexpr uint64_t kFileBytesMin = uint64_t{64} << 10U;
    /// Damage to the last group looks like a torn write, so an empty one follows after this time.
    static constexpr Duration kIdleGroupDelay = milliseconds(100);

    /// REQUIRES: whole blocks, at least kFileBytesMin.
    JournalRing(uint64_t file_bytes, Duration checkpoint_interval);

    size_t group_bytes_max() const { return group_bytes_max_; }
    uint64_t used_bytes() const { return head_ - tail_.position; }
    size_t open_bytes() const { return open_bytes_; }
    int64_t open_sequence() const { return open_sequence_; }
    /// Groups below it are durable.
    int64_t durable_sequence() const { return completed_.sequence; }
    /// Groups below it are void.
    int64_t tail_sequence() const { return tail_.sequence; }
    bool has_unconfirmed_releases() const { return !releases_.empty(); }
    bool is_in_checkpoint() const { return checkpoint_.has_value(); }
    /// For next_write and is_checkpoint_due.
    Instant wake_at() const;

    bool takes(size_t entry_bytes) const;
    /// REQUIRES: takes().
    void on_entry(Instant now, size_t entry_bytes);
    void on_release(ChainId chain) { releases_.push_back(chain); }

    /// Nothing while a write is in flight, or none is due, or it has to wait for a checkpoint.
    std::optional<JournalWrite> next_write(Instant now);
    void on_written(Instant now);

    bool is_checkpoint_due(Instant now) const;
    /// The driver then flushes every log that has entries. It may replace one that has not come to
    /// on_checkpoint_flushed.
    void on_checkpoint_began(Instant now);
    void on_checkpoint_flushed();

  private:
    /// Where a group begins. Positions count on through the laps.
    struct Mark {
        uint64_t position = 0;
        int64_t sequence = 0;
    };
    struct Checkpoint {
        Mark tail;
        bool is_flushed = false;
        size_t heads_written = 0;
    };
    struct InFlight {
        bool is_head = false;
        bool has_appends = false;
        size_t releases = 0;
    };

    uint64_t start_of(uint64_t group_bytes) const;
    bool fits(uint64_t group_bytes, uint64_t spare_bytes) const;
    std::optional<JournalWrite> next_group(Instant now);
    bool may_begin_checkpoint() const;

    uint64_t file_bytes_;
    uint64_t capacity_;
    size_t group_bytes_max_;
    Duration checkpoint_interval_;
    Mark tail_;
    Mark completed_;
    uint64_t head_ = 0;
    int64_t open_sequence_ = 0;
    size_t open_bytes_ = 0;
    std::deque<ChainId> releases_;  // not confirmed, oldest first
    size_t releases_written_ = 0;   // the first of them are in the last group
    std::optional<InFlight> in_flight_;
    std::optional<Checkpoint> checkpoint_;
    Instant checkpoint_at_ = Instant::never();
    Instant idle_group_at_ = Instant::never();
};

}  // namespace millrace::storage
