// src/placement/load_state.h: the loads of a planned assignment, and what a change of it costs.
#pragma once

#include <algorithm>

#include "millrace/placement/load.h"
#include "millrace/placement/planner.h"

namespace millrace::placement {

/// One replica of a partition goes to another broker.
struct Swap {
    size_t part = 0;
    int32_t out = 0;
    int32_t in = 0;
};

/// By how much the measures of load.h rise. Sums of squares are halved.
struct Rise {
    int64_t users = 0;  // the counts without internal topics
    int64_t counts = 0;
    int64_t topics = 0;
    double loads = 0;

    void operator+=(const Rise& other) {
        users += other.users;
        counts += other.counts;
        topics += other.topics;
        loads += other.loads;
    }
    /// Both counts as one number that keeps their order.
    int64_t both_counts() const {
        return users * 4 * static_cast<int64_t>(kMaxPartitions) + counts;
    }
};

/// The fewest and the most replicas of a target.
struct CountRange {
    int64_t fewest = 0;
    int64_t most = 0;

    int64_t spread() const { return most - fewest; }
};

inline bool has_member(std::span<const int32_t> set, int32_t broker) {
    return std::find(set.begin(), set.end(), broker) != set.end();
}

class LoadState {
  public:
    LoadState(LoadModel& model, const LoadRules& rules);

    const std::vector<int32_t>& targets() const { return targets_; }
    bool is_target(int32_t broker) const {
        return model_.brokers[static_cast<size_t>(broker)].target;
    }
    size_t axes() const { return axes_; }
    int32_t domain(int32_t broker, size_t axis) const {
        return domains_[static_cast<size_t>(broker) * axes_ + axis];
    }
    int64_t count(int32_t broker) const { return at(broker).count; }
    int64_t user_count(int32_t broker) const { return at(broker).user_count; }
    /// REQUIRES: a target.
    CountRange count_range(int64_t (LoadState::*counted)(int32_t) const) const;
    /// The replicas of the partition's topic by broker. Null where the topic's spread does not
    /// count.
    const int32_t* topic_counts(size_t part) const;
    /// Whether the topic's counts on the two brokers differ by enough to pay for a copy.
    bool is_worth_a_copy(const Swap& swap) const;
    /// Whether that held for any two brokers at the start.
    bool topic_is_uneven(size_t part) const { return uneven_[topic_of(part)] != 0; }
    /// Whether one replica is a large share of a broker's average bytes.
    bool is_huge(size_t part) const;
    bool is_new(size_t part, int32_t broker) const { return !has_member(model_.now(part), broker); }
    int32_t copies_of(size_t part) const { return copies_[part]; }
    size_t moves() const { return moves_; }
    int64_t bytes_copied() const { return bytes_copied_; }
    bool is_overfull(int32_t broker) const;

    /// What a replica on that broker adds to Rise::loads, to the first order. It is never above the
    /// exact rise.
    double slope(size_t part, int32_t broker) const;
    /// The least slope of any broker that would have to copy the partition, as of the last
    /// survey().
    double least_slope(size_t part) const;
    /// The deviation part of Rise::loads, over all targets.
    double deviation() const;
    void survey();
    /// 1 or -1 if a load of the broker is above or below the tolerance by more than its noise.
    int side(int32_t broker, size_t kind) const;
    /// The load that these swaps would clearly even out, beyond its tolerance and noise. `loads` is
    /// their Rise.
    Uneven clear_gain(std::span<const Swap> swaps, double loads) const;

    /// Whether the set stays as separated with `out` replaced by `in`.
    bool keeps_domains(size_t part, int32_t out, int32_t in) const;
    /// Whether, on every axis and for every n, the n fullest domains hold no more replicas than
    /// before.
    bool keeps_domains(std::span<const int32_t> before, std::span<const int32_t> after) const;

    /// REQUIRES: both brokers are targets, and the planned set has `out` and not `in`.
    Rise apply(const Swap& swap);
    void undo(std::span<const Swap> swaps);

  private:
    static constexpr size_t kNoRow = std::numeric_limits<size_t>::max();

    struct Held {
        int64_t count = 0;
        int64_t user_count = 0;
        int64_t incoming = 0;  // bytes
        Amounts load{};
    };

    const Held& at(int32_t broker) const { return held_[static_cast<size_t>(broker)]; }
    size_t topic_of(size_t part) const { return static_cast<size_t>(model_.part(part).topic); }
    void count_topics();
    bool is_beyond_tolerance(int32_t more, int32_t fewer) const;
    double excess(double load, size_t kind) const;
    double penalty(const Amounts& load) const;
    double gradient(int32_t broker, size_t kind) const;
    double price(size_t part) const;
    double add(size_t part, int32_t broker, int32_t sign);

    LoadModel& model_;
    const LoadRules& rules_;
    const double tolerance_;
    const size_t axes_;
    std::vector<int32_t> targets_;
    std::vector<int32_t> domains_;
    std::vector<Held> held_;
    std::vector<int32_t> copies_;  // by partition: its new replicas
    size_t moves_ = 0;
    int64_t bytes_copied_ = 0;

    std::vector<size_t> row_of_;  // by topic: where its counts begin in rows_
    std::vector<int32_t> rows_;
    std::vector<uint8_t> uneven_;

    Amounts average_{};
    Amounts per_unit_{};  // makes a load a share of the average
    Amounts band_{};
    Amounts least_gradient_{};
};

}  // namespace millrace::placement
