// src/balancer/replicas.cc: evens out the number of replicas.
//
// Searches that know only the counts give a start. The model of load then decides which replicas
// move.
#include <array>

#include "balancer/evening.h"
#include "balancer/goals.h"
#include "balancer/hash.h"
#include "balancer/whole_sets.h"

namespace millrace::balancer {
namespace {

/// The planner finds the least spread, but its time grows with partitions and brokers.
constexpr size_t kPlannedPartsMax = 1'000;
constexpr size_t kPlannedBrokersMax = 16;

/// The spread and the sum of squares: of user topics, then of all. Every plan lowers it, so the
/// plans end.
using Unevenness = std::array<int64_t, 4>;

class ReplicaEvener {
  public:
    ReplicaEvener(Layout& layout, Fruitless& fruitless) : layout_(layout), fruitless_(fruitless) {}

    void run() {
        if (layout_.targets.empty()) return;
        const Unevenness before = unevenness_after({});
        if (is_even(before)) return;
        std::vector<size_t> chosen = plannable();
        const bool small =
            chosen.size() <= kPlannedPartsMax && layout_.targets.size() <= kPlannedBrokersMax;
        Proposal best;
        if (small)
            best = unless_fruitless(chosen, [&] { return propose(layout_, chosen, Ask::Even); });
        best = evened(best);
        // Single moves copy the least if they suffice. If not, whole sets would undo some of them.
        if (const Unevenness left = unevenness_after(best);
            !small && !is_even(left) && best.sets.size() < kMovesMax) {
            const bool users = left[0] > 1;
            std::erase_if(chosen, [&](size_t at) { return layout_.parts[at].internal == users; });
            const Proposal sets = unless_fruitless(chosen, [&] {
                return propose_whole_sets(layout_, chosen,
                                          users ? &Node::user_replicas : &Node::replicas);
            });
            if (!sets.sets.empty() && (best.sets.empty() || unevenness_after(sets)[0] < left[0]))
                best = evened(sets);
        }
        if (unevenness_after(best) < before) plan_evened(layout_, best);
    }

  private:
    static bool is_even(const Unevenness& uneven) { return uneven[0] <= 1 && uneven[2] <= 1; }
    Proposal evened(const Proposal& start) {
        return even_from(layout_, fitting(start), StartFor::Counts).proposal;
    }

    /// Without those on cordoned brokers: the planner would move replicas off them to even others.
    std::vector<size_t> plannable() const {
        std::vector<size_t> chosen;
        for (size_t at = 0; at < layout_.parts.size(); ++at) {
            const auto is_target = [this](size_t n) { return layout_.nodes[n].target; };
            if (layout_.parts[at].evens() &&
                std::ranges::all_of(layout_.set(layout_.parts[at]), is_target))
                chosen.push_back(at);
        }
        return chosen;
    }

    /// `layout` has not moved the proposal's partitions.
    template <class Sets>
    static Unevenness unevenness_after(const Layout& layout, const Sets& sets) {
        Unevenness uneven{};
        for (const bool users : {true, false}) {
            std::vector<int64_t> counts;
            counts.reserve(layout.nodes.size());
            for (const Node& node : layout.nodes)
                counts.push_back(users ? node.user_replicas : node.replicas);
            for (const auto& [at, to] : sets) {
                if (users && layout.parts[at].internal) continue;
                for (const size_t n : layout.set(layout.parts[at]))
                    --counts[n];
                for (const size_t n : to)
                    ++counts[n];
            }
            const auto [low, high] =
                std::ranges::minmax(layout.targets, {}, [&](size_t n) { return counts[n]; });
            uneven[users ? 0 : 2] = counts[high] - counts[low];
            for (const size_t n : layout.targets)
                uneven[users ? 1 : 3] += counts[n] * counts[n];
        }
        return uneven;
    }
    Unevenness unevenness_after(const Proposal& proposal) const {
        return unevenness_after(layout_, proposal.sets);
    }

    uint64_t question_key(const std::vector<size_t>& chosen) const {
        Hash hash;
        const auto add = [&hash](auto value) { hash.number(static_cast<int32_t>(value)); };
        for (const size_t n : layout_.targets) {
            add(n);
            add(layout_.nodes[n].replicas);
            add(layout_.nodes[n].user_replicas);
            for (size_t axis = 0; axis < layout_.axes.size(); ++axis)
                add(layout_.domain(n, axis));
        }
        for (const size_t at : chosen) {
            add(at);
            Set set(layout_.set(layout_.parts[at]).begin(), layout_.set(layout_.parts[at]).end());
            std::sort(set.begin(), set.end());
            std::for_each(set.begin(), set.end(), add);
        }
        return hash.value();
    }

    /// The result of the search if it evens the counts, or else no sets.
    template <class Search>
    Proposal unless_fruitless(const std::vector<size_t>& chosen, const Search& search) {
        const uint64_t key = question_key(chosen);
        if (key == fruitless_.key) return {};
        Proposal proposal = search();
        if (unevenness_after(proposal) < unevenness_after({})) return proposal;
        // Disk space and the daily limit are not part of the key.
        if (!layout_.lacked_space && !layout_.lacked_budget) fruitless_.key = key;
        return {};
    }

    /// The proposal if all its moves are safe and fit. Else those that do, and that even the counts
    /// alone.
    Proposal fitting(const Proposal& proposal) {
        if (proposal.sets.empty()) return {};
        Layout whole = layout_;
        const auto moves = [](Layout& trial, const auto& entry) {
            return trial.move(trial.parts[entry.first], entry.second, trial.fill_percent());
        };
        if (std::ranges::all_of(proposal.sets,
                                [&](const auto& entry) { return moves(whole, entry); }))
            return proposal;
        layout_.lacked_budget = whole.lacked_budget;
        layout_.lacked_space = whole.lacked_space;
        Layout trial = layout_;
        Proposal some;
        for (const auto& entry : proposal.sets) {
            const std::span one(&entry, 1);
            if (unevenness_after(trial, one) < unevenness_after(trial, one.first(0)) &&
                moves(trial, entry))
                some.sets.insert(entry);
        }
        return some;
    }

    Layout& layout_;
    Fruitless& fruitless_;
};

}  // namespace

int64_t replica_spread(const Layout& layout, int64_t Node::*count) {
    if (layout.targets.empty()) return 0;
    const auto [low, high] = std::minmax_element(
        layout.targets.begin(), layout.targets.end(),
        [&](size_t a, size_t b) { return layout.nodes[a].*count < layout.nodes[b].*count; });
    return layout.nodes[*high].*count - layout.nodes[*low].*count;
}

void even_replicas(Layout& layout, Fruitless& fruitless) { ReplicaEvener(layout, fruitless).run(); }

}  // namespace millrace::balancer
