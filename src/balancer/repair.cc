// src/balancer/repair.cc: replaces failed replicas and separates replica sets.
//
// The planner proposes the sets. Where its set is not safe or has no space, single replicas are
// replaced instead, and else several at once.
#include <iterator>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "balancer/goals.h"
#include "balancer/planning.h"
#include "balancer/whole_sets.h"

namespace millrace::balancer {
namespace {

bool failed_there_before(const Layout& layout, const Part& part, size_t node) {
    return part.setback != nullptr && part.setback->targets.contains(layout.nodes[node].id);
}

/// The safe replacement of `to[slot]` that separates best. Next it prefers a broker where the
/// partition has not failed, one that has its data, and the one with the fewest replicas.
std::optional<size_t> best_replacement(Layout& layout, const Part& part, Set to, size_t slot,
                                       int32_t percent) {
    std::optional<size_t> best;
    std::tuple<int64_t, bool, bool, int64_t> least;
    for (const size_t n : layout.targets) {
        if (!layout.step()) return std::nullopt;
        if (has(to, n) || has(layout.set(part), n)) continue;
        int64_t crowding = 0;
        for (size_t other = 0; other < to.size(); ++other) {
            for (size_t axis = 0; other != slot && axis < layout.axes.size(); ++axis)
                crowding += layout.domain(to[other], axis) == layout.domain(n, axis) ? 1 : 0;
        }
        const Node& node = layout.nodes[n];
        const bool copies = !layout.has_copy(part, n);
        const std::tuple cost(crowding, failed_there_before(layout, part, n), copies,
                              part.internal ? node.replicas : node.user_replicas);
        if (best && cost >= least) continue;
        to[slot] = n;
        if (!layout.is_safe(part, to) || (copies && !layout.fits(n, part.size, percent))) continue;
        best = n;
        least = cost;
    }
    return best;
}

void replace_one_by_one(Layout& layout, Part& part, int32_t percent) {
    Set to(layout.set(part).begin(), layout.set(part).end());
    bool changed = false;
    for (size_t slot = 0; slot < to.size(); ++slot) {
        if (!layout.is_failed(part, to[slot])) continue;
        const auto found = best_replacement(layout, part, to, slot, percent);
        to[slot] = found.value_or(to[slot]);
        changed = changed || found.has_value();
    }
    if (changed) layout.move(part, to, percent);
}

void separate_by_one(Layout& layout, Part& part, int32_t percent) {
    const Set now(layout.set(part).begin(), layout.set(part).end());
    for (size_t slot = now.size(); slot-- > 0;) {  // the leader last
        const auto found = best_replacement(layout, part, now, slot, percent);
        if (!found) continue;
        const Set to = layout.replaced(part, now[slot], *found);
        if (layout.compare(now, to) == Separation::Higher && layout.move(part, to, percent)) return;
    }
}

/// The planner does not see the disks. It is asked again, without the brokers that lack `size`.
void separate_where_space_is(Layout& layout, const Proposal& proposal, int64_t size) {
    const int32_t percent = layout.settings.high_water_percent;
    std::vector<size_t> left;
    for (const auto& [at, to] : proposal.sets) {
        if (layout.parts[at].movable()) left.push_back(at);
    }
    Set full;
    std::copy_if(layout.targets.begin(), layout.targets.end(), std::back_inserter(full),
                 [&](size_t n) { return !layout.fits(n, size, percent); });
    for (const size_t n : full)
        layout.nodes[n].target = false;
    const Proposal second = propose(layout, left, Ask::Heal);
    for (const size_t n : full)
        layout.nodes[n].target = true;
    for (const auto& [at, to] : second.sets) {
        Part& part = layout.parts[at];
        if (to.size() == part.copies && layout.compare(layout.set(part), to) == Separation::Higher)
            layout.move(part, to, percent);
    }
}

/// The planner refuses everything if one partition has too few brokers.
bool has_enough_brokers(const Layout& layout, const Part& part) {
    size_t places = layout.targets.size();
    for (const size_t n : layout.set(part))
        places += layout.nodes[n].target || layout.nodes[n].lost ? 0 : 1;
    return places >= part.copies;
}

bool has_lost_replica(const Layout& layout, const Part& part) {
    const SetView set = layout.set(part);
    return std::any_of(set.begin(), set.end(), [&](size_t n) { return layout.nodes[n].lost; });
}

/// Partitions with more than their share of replicas in one domain. No other can be a violation.
std::vector<size_t> crowded_partitions(const Layout& layout) {
    std::vector<std::set<size_t>> domains(layout.axes.size());
    for (size_t n = 0; n < layout.nodes.size(); ++n) {
        for (size_t axis = 0; layout.nodes[n].up && axis < domains.size(); ++axis)
            domains[axis].insert(layout.domain(n, axis));
    }
    const auto is_crowded = [&](SetView set, size_t axis) {
        const size_t count = std::max<size_t>(domains[axis].size(), 1);
        return std::any_of(set.begin(), set.end(), [&](size_t one) {
            size_t together = 0;
            for (const size_t other : set)
                together += layout.domain(one, axis) == layout.domain(other, axis) ? 1 : 0;
            return together > (set.size() + count - 1) / count;
        });
    };
    std::vector<size_t> crowded;
    for (size_t at = 0; at < layout.parts.size(); ++at) {
        const Part& part = layout.parts[at];
        bool any = false;
        for (size_t axis = 0; axis < domains.size(); ++axis)
            any = any || is_crowded(layout.set(part), axis);
        if (any && !has_lost_replica(layout, part)) crowded.push_back(at);
    }
    return crowded;
}

using MovesByName = std::map<plans::TopicPartition, const plans::PlannedMove*>;

plans::TopicPartition name_of(const Part& part) { return {part.topic->name, part.source->index}; }

MovesByName by_name(const std::vector<plans::PlannedMove>& moves) {
    MovesByName found;
    for (const plans::PlannedMove& move : moves)
        found.emplace(move.partition, &move);
    return found;
}

/// Whether the running plan's move of the partition is as good as a fresh one.
bool does_as_well(const Layout& layout, const Part& part, const plans::PlannedMove& old,
                  const plans::PlannedMove& fresh, bool skipped) {
    if (skipped) return old.to == fresh.to;
    // Otherwise the partition has changed, and the plan will not start the move.
    std::vector<int32_t> target = part.source->replicas;
    std::erase_if(target, [&](int32_t id) { return has_id(part.source->removing, id); });
    const bool under_way = old.to == fresh.to && std::ranges::is_permutation(target, old.to);
    if (old.from != fresh.from && !under_way) return false;
    const auto unusable = [&](const plans::PlannedMove& move) {
        return std::count_if(move.to.begin(), move.to.end(), [&](int32_t id) {
            const std::optional<size_t> n = layout.find_node(id);
            return !n || !layout.nodes[*n].up ||
                   (has(part.stranded, *n) && !move.wanted_dirs().contains(id));
        });
    };
    return unusable(old) <= unusable(fresh);
}

/// One search for the places of all failed replicas.
class Replacement {
  public:
    Replacement(Layout& layout, const Input& input) : layout_(layout), input_(input) {
        if (input.users_plan) users_moves_ = by_name(*input.users_plan->moves);
    }

    Unrepaired run() {
        find();
        std::vector<size_t> chosen;
        for (const size_t at : hit_) {
            const Part& part = layout_.parts[at];
            if (part.stranded.empty() && !part.changes_brokers() && part.setback == nullptr &&
                has_enough_brokers(layout_, part))
                chosen.push_back(at);
        }
        // The planner knows lost brokers, but not single failed replicas.
        const Proposal proposal = propose(layout_, chosen, Ask::Heal);
        // Another broker of a lost one's domain comes first, even if it is behind or nearly full.
        Set given_up;
        for (size_t n = 0; n < layout_.nodes.size(); ++n) {
            if (layout_.nodes[n].broker != nullptr &&
                std::exchange(layout_.nodes[n].given_up, false))
                given_up.push_back(n);
        }
        place_in_passes(proposal);
        for (const size_t n : given_up)
            layout_.nodes[n].given_up = true;
        if (!given_up.empty()) {
            layout_.reset_steps();
            place_in_passes(proposal);
        }
        place_on_emptied(layout_.settings.high_water_percent);
        for (const size_t at : hit_) {
            Part& part = layout_.parts[at];
            if (is_open(part) && !(is_better_undone(part) && layout_.move_back(part)))
                note_no_place(part);
        }
        return left_;
    }

  private:
    void place_in_passes(const Proposal& proposal) {
        const int32_t mark = layout_.settings.high_water_percent;
        for (const int32_t percent : {mark, std::max(mark, kRepairFillPercent)}) {
            layout_.lacked_readiness.reset();
            place_all(proposal, percent);
            if (layout_.lacked_readiness) {
                layout_.takes_unready = true;
                place_all(proposal, percent);
                layout_.takes_unready = false;
            }
            if (!layout_.lacked_space) break;
        }
    }

    void note_no_place(const Part& part) {
        ++left_.no_place;
        const SetView set = layout_.set(part);
        const bool spare =
            std::ranges::any_of(layout_.targets, [&](size_t n) { return !has(set, n); });
        const bool unregistered = std::ranges::any_of(
            set, [this](size_t n) { return layout_.nodes[n].broker == nullptr; });
        if (!spare && unregistered) ++left_.too_few_brokers;
        if (!spare || layout_.lacked_space) return;
        for (const size_t n : set) {
            const Node& node = layout_.nodes[n];
            if (!node.lost || node.given_up) continue;
            const Duration left = time_to_give_up(input_, node.id);
            left_.domain_kept_for = std::min(left, left_.domain_kept_for.value_or(left));
        }
    }

    /// The last resort: the brokers that a user has emptied.
    void place_on_emptied(int32_t percent) {
        if (!layout_.open_emptied(true)) return;
        const bool lacked_space = layout_.lacked_space;
        place_all({}, percent);
        layout_.lacked_space = lacked_space;
        layout_.open_emptied(false);
    }

    Set failed_of(const Part& part) const {
        Set failed;
        for (const size_t n : layout_.set(part)) {
            if (layout_.is_failed(part, n)) failed.push_back(n);
        }
        return failed;
    }

    /// Whether one of these brokers has a failed replica.
    bool any_failed(const Part& part, const std::vector<int32_t>& ids) const {
        return std::any_of(ids.begin(), ids.end(), [&](int32_t id) {
            return has_id(part.source->replicas, id) &&
                   layout_.is_failed(part, layout_.node_of(id));
        });
    }

    /// For a partition without a place. The next plan repairs its former replicas.
    bool is_better_undone(const Part& part) const {
        return part.changes_brokers() &&
               (any_failed(part, part.source->adding) || layout_.has_unsafe_target(part));
    }

    /// The move of the user's plan, if it ends with working replicas and is not in trouble.
    const plans::PlannedMove* users_repair(const Part& part) const {
        if (users_moves_.empty()) return nullptr;
        const auto found = users_moves_.find(name_of(part));
        if (found == users_moves_.end() || input_.users_plan->troubled.contains(found->first))
            return nullptr;
        const plans::PlannedMove& move = *found->second;
        const bool works = std::all_of(move.to.begin(), move.to.end(), [&](int32_t id) {
            const std::optional<size_t> n = layout_.find_node(id);
            return n && layout_.nodes[*n].up &&
                   (!layout_.is_failed(part, *n) || move.wanted_dirs().contains(id));
        });
        const std::vector<int32_t>& replicas = part.source->replicas;
        const std::vector<int32_t>& expected = part.changes_brokers() ? move.to : move.from;
        const bool applies = std::all_of(replicas.begin(), replicas.end(), [&](int32_t id) {
            return has_id(expected, id) || has_id(part.source->removing, id);
        });
        return works && applies ? &move : nullptr;
    }

    /// A user who starts such a plan after the fault has chosen the targets and the throttle.
    bool is_left_to_user(const Part& part) const {
        if (users_repair(part) == nullptr) return false;
        const Duration age = input_.users_plan->age;
        const std::vector<int32_t>& replicas = part.source->replicas;
        return (part.stranded.empty() || part.stranded_for >= age) &&
               std::none_of(replicas.begin(), replicas.end(), [&](int32_t id) {
                   return layout_.nodes[layout_.node_of(id)].lost &&
                          input_.stability.down_for(id, input_.now) < age;
               });
    }

    /// The user's plan then finds its move done.
    void follow_user(Part& part, int32_t percent) {
        const plans::PlannedMove* move = users_repair(part);
        if (move == nullptr || move->keeps_brokers()) return;
        Set to;
        for (const int32_t id : move->to) {
            if (!has(to, layout_.node_of(id))) to.push_back(layout_.node_of(id));
        }
        layout_.move(part, to, percent);
    }

    bool rests(const Part& part, bool only_disks) {
        MaybeWait wait = only_disks ? wait_for_objection(input_, part) : std::nullopt;
        if (!wait) wait = wait_after_setback(input_, part, Goal::Repair);
        if (!wait) return false;
        const MaybeWait& first = left_.resting;
        if (!first || (wait->left && (!first->left || *wait->left < *first->left)))
            left_.resting = std::move(wait);
        return true;
    }

    void find() {
        const MovesByName running = input_.running ? by_name(input_.running->moves) : MovesByName();
        // The fewest in-sync replicas first. The rest decides what leaves a full directory.
        std::vector<std::tuple<size_t, bool, int64_t, size_t>> order;
        for (size_t at = 0; at < layout_.parts.size(); ++at) {
            const Part& part = layout_.parts[at];
            if (part.healthy && part.stranded.empty()) continue;
            const Partition& partition = *part.source;
            if (!any_failed(part, partition.replicas)) continue;
            const bool only_disks =
                std::none_of(partition.replicas.begin(), partition.replicas.end(),
                             [&](int32_t id) { return layout_.nodes[layout_.node_of(id)].lost; });
            if (!has_id(partition.replicas, partition.leader) ||
                !layout_.nodes[layout_.node_of(partition.leader)].up) {
                ++left_.no_leader;
            } else if (is_left_to_user(part)) {
                ++left_.in_users_plan;
            } else if (!rests(part, only_disks)) {
                order.emplace_back(partition.isr.size(), !running.contains(name_of(part)),
                                   part.stranded.empty() ? 0 : -part.size, at);
            }
        }
        std::sort(order.begin(), order.end());
        for (const auto& entry : order)
            hit_.push_back(std::get<3>(entry));
    }

    /// Whether a failed replica can stay: it is in a full directory, and gets space without a move.
    bool recovers(const Part& part, size_t node) {
        const Dir* dir = layout_.dir_of(part, node);
        if (layout_.nodes[node].lost || dir == nullptr || !dir->source->full) return false;
        if (has_id(part.source->changing_dirs, layout_.nodes[node].id)) return true;
        // Below the mark it lacks something else than bytes, such as inodes or a quota.
        return !part.internal && dir->space(layout_.settings.high_water_percent) < 0 &&
               dir->space(layout_.fill_percent()) + dir->leaving >= 0;
    }

    bool is_open(const Part& part) {
        if (part.moved) return false;
        if (part.changes_brokers()) return true;
        const Set failed = failed_of(part);
        return !std::all_of(failed.begin(), failed.end(),
                            [&](size_t n) { return recovers(part, n); });
    }

    void place(Part& part, const Set* proposed, int32_t percent) {
        follow_user(part, percent);
        if (part.moved) return;
        const Set failed = failed_of(part);
        // A reassignment that removes the failed replicas is a repair. The plan takes it over, so
        // that it gets the throttle of a repair.
        if (failed.empty()) {
            layout_.move(part, {layout_.set(part).begin(), layout_.set(part).end()}, percent);
        } else if (proposed != nullptr) {
            layout_.move(part, *proposed, percent);
        } else if (failed.size() == 1 && layout_.dir_of(part, failed.front()) != nullptr) {
            keep_on_broker(part, layout_.fill_percent());  // from a full directory, without network
        }
        if (!part.moved) replace_one_by_one(layout_, part, percent);
        // Apache Kafka and earlier releases refuse this for a failed directory.
        if (!part.moved && part.setback == nullptr) keep_on_broker(part, percent);
    }

    void keep_on_broker(Part& part, int32_t percent) {
        for (const size_t n : part.stranded)
            layout_.move_between_dirs(part, n, percent);
    }

    void place_all(const Proposal& proposal, int32_t percent) {
        layout_.lacked_space = false;
        for (const size_t at : hit_) {
            const auto set = proposal.sets.find(at);
            if (is_open(layout_.parts[at]))
                place(layout_.parts[at], set == proposal.sets.end() ? nullptr : &set->second,
                      percent);
        }
        // This search also asks brokers for space whose domains do not suit.
        const bool lacked_space = layout_.lacked_space;
        SetSearch search(layout_, &Node::user_replicas, percent);
        for (const size_t at : hit_) {
            Part& part = layout_.parts[at];
            if (is_open(part) && has_enough_brokers(layout_, part))
                search.move_off(part, failed_of(part));
            if (is_open(part)) keep_on_broker(part, percent);
        }
        layout_.lacked_space = lacked_space;
    }

    Layout& layout_;
    const Input& input_;
    MovesByName users_moves_;
    std::vector<size_t> hit_;
    Unrepaired left_;
};

}  // namespace

Unrepaired replace_failed(Layout& layout, const Input& input) {
    return Replacement(layout, input).run();
}

std::vector<plans::PlannedMove> by_urgency(const Layout& layout) {
    std::map<plans::TopicPartition, size_t> in_sync;
    for (const Part& part : layout.parts) {
        if (part.moved) in_sync[name_of(part)] = part.source->isr.size();
    }
    std::vector<plans::PlannedMove> moves = layout.moves();
    std::stable_sort(moves.begin(), moves.end(), [&](const auto& a, const auto& b) {
        return in_sync.at(a.partition) < in_sync.at(b.partition);
    });
    return moves;
}

bool outdoes(const Layout& layout, const RunningPlan& running) {
    if (running.refills) return true;
    const MovesByName old_moves = by_name(running.moves);
    const MovesByName new_moves = by_name(layout.moves());
    std::optional<size_t> uncovered;  // the smallest ISR of such a partition
    size_t covered = 0;               // the largest
    for (const Part& part : layout.parts) {
        if (!part.moved) continue;
        const plans::TopicPartition name = name_of(part);
        const auto old = old_moves.find(name);
        const size_t in_sync = part.source->isr.size();
        if (old != old_moves.end() && does_as_well(layout, part, *old->second, *new_moves.at(name),
                                                   running.skipped.contains(name)))
            covered = std::max(covered, in_sync);
        else
            uncovered = std::min(in_sync, uncovered.value_or(in_sync));
    }
    // A full plan is followed by another one anyway.
    return uncovered && (running.moves.size() < kMovesMax || *uncovered < covered);
}

int64_t separate(Layout& layout) {
    const Proposal proposal = propose(layout, crowded_partitions(layout), Ask::Heal);
    const int32_t percent = layout.settings.high_water_percent;
    for (const auto& [at, to] : proposal.sets) {
        Part& part = layout.parts[at];
        if (!part.movable()) continue;
        if (!layout.move(part, to, percent)) separate_by_one(layout, part, percent);
    }
    if (!layout.lacked_space) return proposal.violations;
    separate_where_space_is(layout, proposal, 0);
    // A broker below the mark may still lack the space for a replica.
    int64_t largest = 0;
    for (const auto& [at, to] : proposal.sets) {
        if (layout.parts[at].movable()) largest = std::max(largest, layout.parts[at].size);
    }
    if (largest > 0) separate_where_space_is(layout, proposal, largest);
    return proposal.violations;
}

}  // namespace millrace::balancer
