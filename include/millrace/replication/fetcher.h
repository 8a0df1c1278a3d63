// include/millrace/replication/fetcher.h: what to ask one leader for next; a pure machine.
//
// What it is: the partitions that this broker follows at one other broker, their positions and
//   pauses, and the client side of an incremental fetch session (KIP-227).
// Owner: broker/fetch_driver; one per leader. Never sees records.
// Promises: at most one request of the session in flight, and one side request with other partitions; a
//   partition is asked for only at the position that its owner last told; after any failure of the
//   session the next request is a full one.
// Requires: every request ends with on_answered or on_failed; positions are told before either.
// Sources: kafka.server.AbstractFetcherThread, clients FetchSessionHandler; broker/KAFKA.md 3.5.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"

namespace millrace::replication {

struct FetchKey {
    Uuid topic_id;
    PartitionIndex partition;
    friend auto operator<=>(const FetchKey&, const FetchKey&) = default;
};

/// Where a followed log stands, as the leader is told.
struct FetchPosition {
    LeaderEpoch leader_epoch;
    Offset fetch_offset;
    LeaderEpoch last_fetched_epoch = kNoLeaderEpoch;
    Offset log_start;
    friend bool operator==(const FetchPosition&, const FetchPosition&) = default;
};

/// The next request: what is new or changed since the session's last one, and what left it.
struct FetchPlan {
    int32_t session_id = 0;
    int32_t session_epoch = 0;
    std::vector<std::pair<FetchKey, FetchPosition>> changed;
    std::vector<FetchKey> forgotten;
    /// When the first pause of a partition that is left out ends. The request waits no longer.
    Instant pause_ends = Instant::never();
};

class Fetcher {
  public:
    /// The longest wait of a side request at the leader, and of the session's requests meanwhile.
    static constexpr Duration kSideWait = milliseconds(5);
    /// A request that is younger is probably being answered, so no side request is worth it.
    static constexpr Duration kSideDelay = milliseconds(2);
    /// The first pause of a partition whose leader has older metadata; each further one is a quarter longer.
    static constexpr Duration kLagPauseFirst = milliseconds(2);

    struct Options {
        Duration back_off = seconds(1);  // replica.fetch.backoff.ms
        /// Of the first pause of a partition, and of all after a failure; each further one is twice
        /// as long, up to back_off. Mostly the leader is about to listen, and will in a moment.
        Duration back_off_first = milliseconds(20);
        Duration max_wait = milliseconds(500);  // replica.fetch.wait.max.ms
    };
    explicit Fetcher(Options options) : options_(options) {}

    /// Follows from here on at `position`; an earlier pause is over.
    void follow(const FetchKey& key, const FetchPosition& position);
    void unfollow(const FetchKey& key);
    bool follows(const FetchKey& key) const { return partitions_.contains(key); }
    bool empty() const { return partitions_.empty(); }
    size_t size() const { return partitions_.size(); }
    /// Of the request in flight; nothing when the partition is new or was moved since.
    std::optional<FetchPosition> asked_for(const FetchKey& key) const;

    /// The log moved on (append, cut, new start).
    void on_position(const FetchKey& key, const FetchPosition& position);
    /// This partition pauses; the others go on.
    void pause(Instant now, const FetchKey& key);
    /// The leader has yet to see the metadata that this broker has. Returns the length of the pause.
    Duration pause_for_leader(Instant now, const FetchKey& key);
    /// A throttle keeps this partition out of requests until then.
    void hold(const FetchKey& key, Instant until);
    /// This partition waits for new metadata (or its offsets): follow() takes it up again.
    void suspend(const FetchKey& key);

    /// The request to send now; nothing while one is in flight, all pause, or none is followed.
    /// `briefly`: a suspended partition is about to come back.
    std::optional<FetchPlan> next(Instant now, bool briefly = false);
    /// When next() may have something after it had nothing.
    Instant wake_at(Instant now) const;
    /// An answer came. False: the session is broken and nothing in the answer counts.
    bool on_answered(Instant now, ErrorCode error, int32_t session_id);
    /// No answer came: everything pauses, the session starts anew.
    void on_failed(Instant now);

    /// A long poll cannot be changed. A side request, without a session and on another connection, asks for
    /// partitions that it lacks and that are `urgent`, until the poll ends. Without a plan, `wake_at` is when to ask
    /// again.
    struct Side {
        std::optional<FetchPlan> plan;
        Instant wake_at = Instant::never();
    };
    Side next_side(Instant now, const std::function<bool(const FetchKey&)>& urgent);
    /// Like asked_for(), of the side request in flight.
    std::optional<FetchPosition> asked_aside(const FetchKey& key) const;
    /// After a failure, its partitions wait for the session's next request.
    void on_side_ended(bool answered);

  private:
    struct Pause {
        Duration length{};
        Instant end{};
        /// The next one: longer when the last has ended less than back_off ago.
        Instant begin(Instant now, const Options& options);
    };
    struct Entry {
        FetchPosition position;
        std::optional<FetchPosition> asked;  // as the leader's session knows it
        std::optional<FetchPosition> aside;  // in the side request in flight
        Instant paused_until{};
        Pause pause;
        bool suspended = false;
        bool moved = false;  // by follow() since the request in flight was made
    };

    bool may_ask(const Entry& entry, Instant now) const;
    void forget_session();

    Options options_;
    std::map<FetchKey, Entry> partitions_;
    /// Those whose entry may differ from the session; a request costs what changed, not all.
    std::set<FetchKey> touched_;
    std::set<FetchKey> gone_;    // in the session, no longer followed
    size_t asked_count_ = 0;     // entries in the session
    int32_t session_id_ = 0;
    int32_t session_epoch_ = 0;  // of the next request
    bool in_flight_ = false;
    Instant side_from_;          // side requests may begin in this span of the request in flight
    Instant side_until_;
    std::vector<FetchKey> side_;  // of the side request in flight
    Pause pause_;                // all of it, after a failure
};

}  // namespace millrace::replication
