// include/millrace/placement/load.h: the model of load that `--balance`, drains and the balancer
// share.
//
// An assignment is more even than another by these measures, in this order:
//   1. The sum of squares of the brokers' replica counts: first without internal topics, then in
//   total.
//   2. The same for each topic alone.
//   3. The deviation of the brokers' bytes and traffic from the average, plus a price for each byte
//   copied.
// No step lowers the separation of a planned set on any axis. Pure and deterministic.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <set>
#include <span>
#include <vector>

namespace millrace::placement {

/// By kind of load: kBytes, then kTraffic in bytes per second.
using Amounts = std::array<double, 2>;
inline constexpr size_t kBytes = 0;
inline constexpr size_t kTraffic = 1;

inline constexpr int64_t kUnlimitedBytes = std::numeric_limits<int64_t>::max();
inline constexpr int32_t kNoLabel = -1;

struct LoadBroker {
    bool target = false;              // only targets give and take replicas
    int64_t space = kUnlimitedBytes;  // for all the replicas that are new to it
    std::vector<int32_t> domains;     // one for each axis
    Amounts noise{};                  // how far its load may be from the long-term value
};

struct LoadPart {
    int32_t topic = 0;  // topics are numbered from 0
    bool movable = false;
    int64_t bytes = 0;  // of one replica
    int64_t traffic = 0;
    double swing = 0;  // by how much `bytes` drops at times
    bool internal = false;
    int32_t kept = -1;  // a broker whose replica may not move
};

/// Brokers are named by their position in `brokers`.
class LoadModel {
  public:
    std::vector<LoadBroker> brokers;

    /// Copies are counted from `now`. The search starts at `planned`.
    void add(const LoadPart& part, std::span<const int32_t> now, std::span<const int32_t> planned);
    size_t size() const { return parts_.size(); }
    const LoadPart& part(size_t at) const { return parts_[at].load; }
    std::span<const int32_t> now(size_t at) const {
        return {&sets_[parts_[at].first], parts_[at].now};
    }
    /// In no particular order.
    std::span<int32_t> planned(size_t at) {
        return {&sets_[parts_[at].first + parts_[at].now], parts_[at].planned};
    }
    std::span<const int32_t> planned(size_t at) const {
        return {&sets_[parts_[at].first + parts_[at].now], parts_[at].planned};
    }

  private:
    struct Entry {
        LoadPart load;
        size_t first = 0;
        uint16_t now = 0;
        uint16_t planned = 0;
    };

    std::vector<Entry> parts_;
    std::vector<int32_t> sets_;
};

/// The bytes that fit into directories with this much free space, in replicas of at most `largest`.
int64_t space_in_dirs(std::span<const int64_t> free, int64_t largest);

enum class Uneven : uint8_t { No, Counts, Topic, Bytes, Traffic };

struct LoadRules {
    /// A load starts a plan if it is further than this from the average. The plan goes on to half
    /// of it.
    int32_t tolerance_percent = 10;
    /// Smaller deviations start no plan.
    Amounts least_deviation{};
    /// Whether nothing is copied only for a topic whose counts differ within the tolerance, or by
    /// two at most.
    bool tolerate_topics = false;
    /// Whether only uneven replica counts start a plan.
    bool start_for_counts = false;
    /// Only chooses other brokers for the copies that are planned already.
    bool no_more_copies = false;
    int64_t bytes_max = kUnlimitedBytes;  // that the plan copies
    size_t moves_max = std::numeric_limits<size_t>::max();
    int64_t steps_max = 500'000'000;  // a step takes some nanoseconds
};

struct Levelled {
    bool changed = false;
    /// What started the plan, if the model came without planned moves.
    Uneven cause = Uneven::No;
    size_t part = 0;  // of the first step
    /// The brokers that had no space for a step towards evenness, and whether `bytes_max` prevented
    /// one.
    std::set<int32_t> lacked_space;
    bool lacked_budget = false;
};

/// Changes the planned sets until no step makes them more even, or a limit is reached.
Levelled level_load(LoadModel& model, const LoadRules& rules);

}  // namespace millrace::placement
