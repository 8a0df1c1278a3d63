// include/millrace/share/deliveries.h: the records in flight of one share partition.
//
// A state machine without I/O; broker/share/share_partition drives it. After each event the driver
// looks at next_write(), dead_letters(), stored_revision() and wake_at(). README.md has the
// invariants.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/time.h"
#include "millrace/share/counts.h"
#include "millrace/share/log_batches.h"
#include "millrace/share/state.h"

namespace millrace::share {

/// Names a member while it has a share session on this broker. Never reused, and never 0.
using Holder = uint64_t;

/// A record batch is delivered whole, but exceeds Rules::locks_max by at most so many offsets.
inline constexpr int64_t kLocksOvershootMax = 10'000;

/// As in Kafka, finished records count as in flight until all earlier ones are finished. When that
/// has kept a partition full for so long, they no longer count: a hung member holds up no other.
inline constexpr Duration kOvertakeAfter = seconds(2);

/// The group's configs.
struct Rules {
    Duration lock = seconds(30);
    int16_t delivery_limit = 5;
    int32_t locks_max = 2000;
    bool may_renew = true;
    bool has_dead_letter_topic = false;
};

enum class AckType : int8_t { Gap = 0, Accept = 1, Release = 2, Reject = 3, Renew = 4 };

struct AckBatch {
    int64_t first = 0;
    int64_t last = 0;
    std::vector<int8_t> types;  // one for all offsets, or one for each
};
/// Whether the batches ascend and have the right number of known types.
bool are_well_formed(std::span<const AckBatch> batches, bool may_have_renewals);

struct AckOutcome {
    ErrorCode error = ErrorCode::None;
    const char* message = nullptr;
    uint64_t revision = 0;  // confirm once stored_revision() has reached it
};

struct AcquiredRange {
    int64_t first = 0;
    int64_t last = 0;
    int16_t deliveries = 0;
    friend bool operator==(const AcquiredRange&, const AcquiredRange&) = default;
};

/// What a ShareFetch may still take, from all its partitions.
struct Budget {
    int64_t records = 0;
    int64_t bytes = 0;
    int32_t batch_size = 0;    // an AcquiredRange of this length takes no further record batch
    bool exact = false;        // the acquire mode record_limit
    bool is_untouched = true;  // the first record batch is taken whatever its size

    bool is_spent() const { return records <= 0 || (bytes <= 0 && !is_untouched); }
    friend bool operator==(const Budget&, const Budget&) = default;
};

/// What one ShareFetch takes from one partition, in one or more calls of on_fetch().
struct Acquisition {
    std::vector<AcquiredRange> ranges;
    int64_t next = 0;       // the next call goes on from this offset
    int64_t first_new = 0;  // records from here on were not in flight, and begin a range
    bool is_complete = false;
    /// Set when the first record had failed often: how many more of those may follow.
    std::optional<int64_t> suspects_left;
};

struct DeadLetters {
    AcquiredRange range;
    bool rejected = false;  // otherwise they reached the delivery limit
};

class Deliveries {
  public:
    /// `rules` and `counts` outlive this object. REQUIRES: stored.start >= 0.
    /// `start_is_stored`: false if a later leader could choose a higher start. Nothing is then
    /// delivered before the first write has succeeded.
    Deliveries(const StoredState& stored, bool start_is_stored, const Rules& rules, Counts& counts);

    /// The first offset from `from` on that may be delivered, if the log has it.
    std::optional<int64_t> next_offset(int64_t from = 0) const;
    /// `batches` are consecutive batches of the log, from the first one that ends at or after
    /// next_offset(out.next). Returns those that the response needs.
    std::vector<LogBatch> on_fetch(Instant now, Holder holder, std::span<const LogBatch> batches,
                                   Budget& budget, Acquisition& out);
    /// The response was not sent, so these deliveries do not count.
    void on_undelivered(Holder holder, std::span<const AcquiredRange> ranges);
    /// All batches take effect, or none. REQUIRES: are_well_formed().
    AckOutcome on_acknowledge(Instant now, Holder holder, std::span<const AckBatch> batches);
    void on_session_end(Holder holder);
    /// True: offsets were skipped.
    bool on_log_start(int64_t offset, bool log_is_empty);
    void on_tick(Instant now);
    Instant wake_at() const { return std::min(next_expiry_, overtake_at_); }

    /// All changes that are not stored yet, up to revision(). The epochs are left to the caller.
    std::optional<StoredState> next_write() const;
    void on_stored(uint64_t revision);
    uint64_t revision() const { return revision_; }
    uint64_t stored_revision() const { return stored_revision_; }

    /// The first records that wait for the dead-letter topic.
    std::vector<DeadLetters> dead_letters(int64_t records_max) const;
    /// REQUIRES: parts of what dead_letters() has returned.
    void on_dead_letters_done(std::span<const DeadLetters> letters, bool written);

    int64_t start() const { return start_; }
    int64_t in_flight() const { return end_ - start_; }
    int64_t acquired() const { return count_of(RecordState::Acquired); }
    int64_t archiving() const { return count_of(RecordState::Archiving); }
    /// Whether the stored state says all that matters: no lock, write or dead letter is open.
    bool is_settled() const;

  private:
    /// Consecutive offsets in the same state.
    struct Run {
        int64_t last = 0;
        RecordState state = RecordState::Available;
        int16_t deliveries = 0;
        bool rejected = false;
        int64_t delivered_with = 0;  // the length of the range in which it was first delivered
        Holder holder = 0;
        Instant locked_until{};
        uint64_t revision = 0;  // of its last change that has to be stored
    };
    using Runs = std::map<int64_t, Run>;

    static int64_t length(const Runs::value_type& run) { return run.second.last - run.first + 1; }
    bool is_stored(const Run& run) const { return run.revision <= stored_revision_; }
    bool is_free(const Run& run) const {
        return run.state == RecordState::Available && is_stored(run);
    }
    bool is_finished(const Run& run) const;
    int64_t count_of(RecordState state) const;
    int64_t free_locks() const;
    Runs::iterator run_at(int64_t offset);
    Runs::iterator isolate(Runs::iterator run, int64_t first, int64_t last);
    template <class Wanted, class Change>
    void change_runs(int64_t first, int64_t last, Wanted wanted, Change change);
    void extend(int64_t last);
    bool skip(int64_t first, int64_t last);
    int64_t allowance(const Run& run, const Budget& budget, Acquisition& out) const;
    bool acquire(Instant now, Holder holder, int64_t last, Budget& budget, Acquisition& out);
    AckOutcome check(Holder holder, const AckBatch& batch);
    void apply(Instant now, int64_t first, int64_t last, AckType type);
    void decide(Run& run, RecordState state);
    void discard(Run& run);
    void release(Run& run);
    void advance();
    void check_invariants() const;

    const Rules& rules_;
    Counts& counts_;
    Runs runs_;  // cover [start_, end_) without holes
    int64_t start_;
    int64_t end_;
    int64_t skipped_end_ = 0;                 // no offset from here on was skipped
    Instant next_expiry_ = Instant::never();  // no lock ends earlier
    Instant overtake_at_ = Instant::never();
    bool overtakes_ = false;
    uint64_t revision_ = 0;
    uint64_t stored_revision_ = 0;
    bool start_is_stored_;
};

}  // namespace millrace::share
