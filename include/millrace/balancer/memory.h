// include/millrace/balancer/memory.h: what the balancer has learned from earlier plans.
//
// It outlives the responsible broker: store encode() whenever learn() or forget_holds() returns
// true. Stored text is not trusted. Forged text can only delay plans or lift a hold.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "millrace/balancer/cluster.h"
#include "millrace/balancer/goal.h"
#include "millrace/plans/plan_state.h"

namespace millrace::balancer {

/// The reason of a drain's plan begins with this. Its cordon keeps the broker empty, so it needs no
/// hold.
inline constexpr std::string_view kDrainReason = "drain of broker ";

/// What a user did to or with a plan, and what the balancer therefore leaves alone.
struct Hold {
    /// Placed and Emptied are of a user's complete plan. They stop no goal.
    enum class Cause : uint8_t { Paused, Cancelled, Undone, Placed, Emptied };

    std::string plan;
    Cause cause = Cause::Paused;
    Goal goal = Goal::None;  // None: it is the user's own plan
    int64_t since_ms = 0;
    uint64_t members = 0;           // a hash of the ids of the registered brokers at that time
    std::set<int32_t> spared;       // lost brokers that are not replaced
    std::set<uint64_t> partitions;  // hashes; only a repair moves these
    std::set<int32_t>
        emptied;  // brokers that get replicas only from a repair without another place

    /// Whether it only keeps evening out from the user's result. Its partitions may move for other
    /// goals.
    bool keeps_result() const { return cause >= Cause::Placed; }

    /// "plan r-1 was undone by a user"
    std::string text() const;
    bool operator==(const Hold&) const = default;
};

class Memory {
  public:
    static constexpr int32_t kVersion = 1;
    static constexpr size_t kBytesMax = size_t{512} << 10;  // of encode()
    static constexpr int64_t kDayMs = 86'400'000;
    /// A hold stops its goal and all evening out for this long, or until the brokers change.
    /// A plan of the balancer that a user paused does so until it is resumed or cancelled.
    static constexpr int64_t kGoalHoldMs = kDayMs;
    /// The partitions of a hold stay in place for this long.
    static constexpr int64_t kPartitionHoldMs = 7 * kDayMs;

    /// Nothing for damaged text or another version. Start with an empty Memory then: learn()
    /// recovers what the stored plans still show.
    static std::optional<Memory> decode(std::string_view text);
    std::string encode() const;

    /// Takes in all stored plans. Call it when a plan appears or changes its phase, and before each
    /// decision. It reads the moves only of plans that changed. True if encode() has changed.
    /// `is_empty` says whether a broker has no replica of a user topic. It is asked when a user's
    /// plan is done.
    bool learn(const std::map<std::string, plans::StoredPlan>& plans,
               const std::vector<Broker>& brokers, WallMs now,
               const std::function<bool(int32_t)>& is_empty = {});
    /// For `millrace balancer resume --forget`. True if encode() has changed.
    bool forget_holds();

    /// Oldest first.
    const std::vector<Hold>& holds() const { return holds_; }
    /// The hold that stops this goal, or null. A repair is stopped by broker: see sparing().
    const Hold* holding(Goal goal, const std::vector<Broker>& brokers, WallMs now) const;
    const Hold* sparing(int32_t broker) const;
    /// The hold of a repair that was to move this partition off a failed or full disk, or null.
    const Hold* sparing(std::string_view topic, int32_t partition, WallMs now) const;
    /// Whether a hold names the partition, or somebody has put its replicas back by other means.
    bool pins(std::string_view topic, const Partition& partition) const;
    /// Whether a user's plan has placed the partition. That ends after kPartitionHoldMs, or when
    /// the brokers change.
    bool is_placed(std::string_view topic, int32_t partition) const;
    /// Whether a user's plan has emptied the broker. That ends when another one gives it a replica.
    bool is_emptied(int32_t broker) const;
    /// The bytes of the plans that evened out the cluster in the last 24 hours, by whole hours.
    int64_t bytes_today(WallMs now) const;

    /// When plans last changed their phase; 0 for never.
    struct Times {
        int64_t user_ms = 0;     // a user's plan
        int64_t disk_ms = 0;     // a plan with the goal Disk
        int64_t failure_ms = 0;  // a plan of the balancer that failed or skipped partitions
        int64_t failures = 0;    // such plans since the last complete one
        bool operator==(const Times&) const = default;
    };
    const Times& times() const { return times_; }

    bool operator==(const Memory&) const = default;

  private:
    // Limits that keep encode() below kBytesMax. The oldest entries are dropped.
    static constexpr size_t kHoldsMax = 32;
    static constexpr size_t kSparedMax = 64;  // of one hold
    static constexpr size_t kHeldPartitionsMax = 12'000;
    static constexpr size_t kMovedMax = 5'000;
    static constexpr size_t kSeenMax = 1'000;
    static constexpr size_t kHoursMax = 25;
    static constexpr size_t kPlanIdMax = 64;

    struct Moved {
        uint32_t from = 0;  // a hash of the replicas before the move
        int64_t at_ms = 0;
        bool operator==(const Moved&) const = default;
    };
    class Learner;
    class Reader;

    void check_invariants() const;

    std::vector<Hold> holds_;
    std::map<uint64_t, Moved> moved_;    // by the hash of the partition
    std::map<uint64_t, uint8_t> seen_;   // by the hash of the plan id: its state when last read
    std::map<int64_t, int64_t> copied_;  // bytes by hour since 1970
    Times times_;
};

}  // namespace millrace::balancer
