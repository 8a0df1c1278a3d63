// src/balancer/layout.h: the cluster in dense arrays, and the moves of one decision.
//
// Every move goes through Layout::move, which refuses what is not safe. A partition moves at most
// once in a plan.
#pragma once

#include <algorithm>
#include <limits>
#include <map>
#include <span>
#include <utility>

#include "millrace/balancer/balancer.h"
#include "millrace/plans/cluster_view.h"

namespace millrace::balancer {

/// Brokers by their position in Layout::nodes.
using Set = std::vector<size_t>;
using SetView = std::span<const size_t>;

inline bool has(SetView set, size_t node) {
    return std::find(set.begin(), set.end(), node) != set.end();
}

inline bool has_id(const std::vector<int32_t>& ids, int32_t id) {
    return std::find(ids.begin(), ids.end(), id) != ids.end();
}

struct Dir {
    const Directory* source = nullptr;
    int64_t used = 0;     // with the planned copies
    int64_t leaving = 0;  // planned removals; their space is free only after the plan
    int64_t reserve = 0;  // by which its use is expected to rise again

    /// The bytes that fit below this share of the capacity. Negative above it.
    int64_t space(int32_t percent) const;
    /// The bytes that moves may add.
    int64_t usable(int32_t percent) const { return space(percent) - reserve; }
};

struct Node {
    int32_t id = 0;
    const Broker* broker = nullptr;  // null: not registered
    bool up = false;
    bool target = false;   // may get replicas and leaders
    bool emptied = false;  // by a user's plan; otherwise it would be a target
    bool lost = false;     // its replicas are to be replaced
    bool used = false;     // it has a replica, perhaps one that a reassignment removes
    /// It has been lost for so long that its replicas may go to fewer domains.
    bool given_up = false;
    /// It has not reported its disks, or it is catching up. Only a repair gives it a new replica.
    bool unready = false;
    int64_t lagging = 0;  // replicas that are out of sync, although their disks work
    std::vector<Dir> dirs;
    std::vector<size_t> parts;  // before the moves
    bool parts_by_size = false;

    // With the planned moves.
    int64_t replicas = 0;
    int64_t user_replicas = 0;  // without internal topics
    double bytes = 0;
};

struct Part {
    const Topic* topic = nullptr;
    const Partition* source = nullptr;
    size_t first = 0;  // of its replicas in Layout::sets_
    size_t copies = 0;
    int64_t size = 0;
    bool internal = false;
    bool healthy =
        false;            // it has a leader, a full ISR on brokers that are up, and no reassignment
    bool pinned = false;  // by the memory
    bool placed = false;  // by a user's plan
    bool excluded = false;
    bool moved = false;
    const Setback* setback = nullptr;
    Set stranded;  // brokers whose replica has been in a failed or full directory for too long
    Duration stranded_for;  // the shortest of those times

    // From Averages.
    bool measured = false;
    double traffic = 0;
    double traffic_error = 0;  // the standard error of `traffic`
    double size_swing = 0;     // how much retention or compaction removes at once

    /// Whether it may move to even out the cluster.
    bool free() const { return healthy && !pinned && !excluded && !moved; }
    /// The same for leaders, replicas and bytes, which are less urgent than a full disk.
    bool evens() const { return free() && !placed; }
    /// Whether it may move for separation or for a full disk. Replicas may be out of sync.
    bool movable() const {
        return source->leader >= 0 && !source->reassigning && !pinned && !moved;
    }
    bool changes_brokers() const { return !source->adding.empty() || !source->removing.empty(); }
};

enum class Separation : uint8_t { Lower, Same, Higher };

class Layout {
  public:
    /// The domain of every broker without a label on that axis.
    static constexpr size_t kNoDomain = 0;

    /// `input` outlives the layout. Partitions with an invalid replica list are left out.
    explicit Layout(const Input& input);

    const Settings& settings;
    std::vector<Node> nodes;  // by id
    std::vector<Part> parts;  // in the order of the input
    Set targets;
    std::vector<std::string> axes;
    /// A broker that is up and lacks a label that others have.
    std::optional<int32_t> unlabelled;

    /// The bytes that further moves may copy.
    int64_t budget = std::numeric_limits<int64_t>::max();
    /// Whether a safe move was refused for the budget, or for disk space.
    bool lacked_budget = false;
    bool lacked_space = false;
    /// A broker that was refused a replica because it is unready.
    std::optional<size_t> lacked_readiness;
    bool takes_unready = false;

    /// REQUIRES: the broker is registered or has a replica.
    size_t node_of(int32_t id) const;
    std::optional<size_t> find_node(int32_t id) const {
        const size_t n = node_of(id);
        return n < nodes.size() && nodes[n].id == id ? std::optional(n) : std::nullopt;
    }
    size_t domain(size_t node, size_t axis) const { return domains_[node * axes.size() + axis]; }
    /// Brokers that have the same domains on all axes are in one cell.
    size_t cell(size_t node) const { return cell_of_[node]; }
    size_t cell_count() const { return cell_count_; }
    /// With the planned move. Of a partition that is being reassigned, it is the target.
    SetView set(const Part& part) const { return {sets_.data() + part.first, part.copies}; }
    /// Whether a repair replaces the replica on that broker.
    bool is_failed(const Part& part, size_t node) const {
        return nodes[node].lost || has(part.stranded, node);
    }
    /// Before the moves. A reassignment may be adding or removing that replica.
    bool has_copy(const Part& part, size_t node) const {
        return has_id(part.source->replicas, nodes[node].id);
    }
    Set replaced(const Part& part, size_t out, size_t in) const;
    /// These brokers as the partition's next set. Replicas that stay keep their positions.
    Set in_order(const Part& part, SetView members) const;
    /// The directory of the partition's replica on that broker, before the moves; null if unknown.
    Dir* dir_of(const Part& part, size_t node);
    /// Disk use to which evening out may fill a directory. It is below the high-water mark.
    int32_t fill_percent() const;
    /// Makes the emptied brokers targets, or no longer. False if there are none.
    bool open_emptied(bool open);
    /// Keeps the space free that retention has freed for a short time. Otherwise a directory would
    /// be filled at its low point and relieved at its high point, again and again.
    void reserve_for_swings();

    /// Lower if, on any axis and for any n, the n fullest domains hold more of the replicas, or
    /// fewer replicas are in a known domain.
    Separation compare(SetView before, SetView after) const;
    /// Whether neither the replicas nor the ISR become fewer or less separated.
    bool is_safe(const Part& part, SetView to) const;
    /// is_safe() for a healthy partition and one replaced replica, but much faster.
    bool may_replace(const Part& part, size_t out, size_t in) const;
    /// Whether a copy fits the budget and a directory of that broker.
    bool fits(size_t node, int64_t size, int32_t percent);

    /// Plans the move if it is safe and its copies fit.
    bool move(Part& part, const Set& to, int32_t percent);
    /// Plans a move to another directory of the same broker, if the replica fits there. A replica
    /// in a failed directory is copied from its leader.
    bool move_between_dirs(Part& part, size_t node, int32_t percent);
    /// Whether the target of the partition's reassignment is less safe than its former replicas.
    bool has_unsafe_target(const Part& part) const { return !may_take_place(part, set(part)); }
    /// Plans the way back to the replicas before a reassignment, or else to those in the ISR.
    bool move_back(Part& part);
    const std::vector<plans::PlannedMove>& moves() const { return moves_; }
    int64_t bytes_copied() const { return bytes_copied_; }
    /// Counts a step of a search. False once the plan is full or the searches took too long.
    bool step() { return moves_.size() < kMovesMax && ++steps_ < kStepsMax; }
    /// Gives the next goal its own limit of steps.
    void reset_steps() { steps_ = 0; }

    /// Of the accepted partitions on that broker, the one whose size is nearest to `size`. It
    /// looks at `tries` partitions at most.
    template <class Accept>
    Part* nearest(size_t node, double size, const Accept& accept,
                  size_t tries = std::numeric_limits<size_t>::max());

  private:
    static constexpr int64_t kStepsMax = 20'000'000;

    void load_brokers(const Cluster& cluster);
    void load_domains();
    void load_topic(const Topic& topic, const Input& input);
    void load_replicas(Part& part);
    bool keeps_domains(SetView now, size_t out, size_t in) const;
    /// Whether the executor lets this set take the place of the partition's reassignment.
    bool may_take_place(const Part& part, SetView to) const;
    static Dir* emptiest_dir(Node& node, int32_t percent);
    void count(const Part& part, int64_t sign);
    plans::PlannedMove& add_move(Part& part, SetView to);
    void change_set(Part& part, SetView to);
    void copy_to(Dir* dir, int64_t size);

    std::vector<int32_t> ids_;
    std::vector<size_t> domains_;
    std::vector<size_t> cell_of_;
    size_t cell_count_ = 0;
    std::vector<size_t> sets_;
    mutable plans::ClusterView view_;  // for may_take_place()
    std::vector<plans::PlannedMove> moves_;
    int64_t bytes_copied_ = 0;
    int64_t steps_ = 0;
};

inline bool Layout::may_replace(const Part& part, size_t out, size_t in) const {
    return !has(set(part), in) && keeps_domains(set(part), out, in);
}

inline bool Layout::keeps_domains(SetView now, size_t out, size_t in) const {
    for (size_t axis = 0; axis < axes.size(); ++axis) {
        if (domain(in, axis) == kNoDomain && domain(out, axis) != kNoDomain) return false;
        int32_t crowding = 0;
        for (const size_t other : now) {
            if (other == out) continue;
            crowding += domain(other, axis) == domain(in, axis) ? 1 : 0;
            crowding -= domain(other, axis) == domain(out, axis) ? 1 : 0;
        }
        if (crowding > 0) return false;
    }
    return true;
}

template <class Accept>
Part* Layout::nearest(size_t node, double size, const Accept& accept, size_t tries) {
    std::vector<size_t>& list = nodes[node].parts;
    const auto size_of = [this](size_t at) { return static_cast<double>(parts[at].size); };
    if (!std::exchange(nodes[node].parts_by_size, true)) {
        std::stable_sort(list.begin(), list.end(),
                         [this](size_t a, size_t b) { return parts[a].size < parts[b].size; });
    }
    auto above = std::partition_point(list.begin(), list.end(),
                                      [&](size_t at) { return size_of(at) < size; });
    auto below = above;
    for (; tries > 0 && (below != list.begin() || above != list.end()) && step(); --tries) {
        const bool upward =
            below == list.begin() ||
            (above != list.end() && size_of(*above) - size < size - size_of(*(below - 1)));
        Part& part = parts[upward ? *above++ : *--below];
        if (accept(part)) return &part;
    }
    return nullptr;
}

}  // namespace millrace::balancer
