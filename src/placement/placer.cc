// src/placement/placer.cc: new partitions in three steps: counts per broker, replica sets, leaders.
//
// A replica set is a flow from the source over a domain of each axis to the sink. The counts of P
// partitions are the cheapest such flow with P times the capacities, in which each further replica
// on a broker costs more. Any such flow is a sum of P sets with the best separation, so no
// assignment has more even counts.
#include "millrace/placement/placer.h"

#include <algorithm>
#include <array>
#include <map>
#include <queue>
#include <tuple>
#include <utility>

#include "millrace/base/assert.h"
#include "placement/small_flow.h"

namespace millrace::placement {
namespace {

constexpr size_t kNobody = SIZE_MAX;
constexpr int kChanceBits = 10;

/// A site that takes part, and what it gets.
struct Taker {
    Site* site = nullptr;
    std::array<size_t, 2> domain{};  // nodes of the flow
    int64_t topic_replicas = 0;      // of the topic's earlier partitions
    int64_t topic_leaders = 0;
    uint64_t chance = 0;
    int64_t replicas = 0;  // new ones
    int64_t leaders = 0;

    /// Of its next leadership after `given` new ones; the lower is given first.
    std::pair<int64_t, int64_t> leader_rank(int64_t given) const {
        return {topic_leaders + given, site->leaders + given};
    }
};

using TakerSet = std::vector<size_t>;

/// The takers by domain. Node 0 is the source; the domains of the first axis, those of the second
/// and the sink follow.
struct DomainGrid {
    struct Axis {
        size_t begin = 0, end = 0;  // nodes
        int64_t within =
            0;  // replicas of a partition that a domain takes without a loss of separation
        int64_t above = 0;  // and how many more it may take
    };
    struct Cell {
        std::array<size_t, 2> domain;
        TakerSet takers;
    };

    std::array<Axis, 2> axes;
    std::vector<Cell> cells;

    size_t sink() const { return axes[1].end; }
    /// Between a domain and the source or the sink.
    size_t add_end(SmallFlow& flow, size_t domain, int64_t room, Wide cost) const {
        return domain < axes[0].end ? flow.edge(0, domain, room, cost)
                                    : flow.edge(domain, sink(), room, cost);
    }
};

/// The most rounds in which every rack that has a broker left gets one more replica.
int64_t full_rounds(const DomainGrid& grid, int64_t factor) {
    int64_t rounds = 0;
    for (int64_t left = factor; rounds < factor; ++rounds) {
        left -= std::count_if(
            grid.cells.begin(), grid.cells.end(),
            [rounds](const DomainGrid::Cell& cell) { return std::ssize(cell.takers) > rounds; });
        if (left < 0) break;
    }
    return rounds;
}

/// Without two axes, the whole rack is the first axis, and the second has one domain.
DomainGrid make_grid(std::vector<Taker>& takers, bool two_axes, int64_t factor) {
    DomainGrid grid;
    size_t next_node = 1;
    for (size_t axis = 0; axis < 2; ++axis) {
        std::map<std::array<std::string_view, 2>, size_t> nodes;
        for (Taker& taker : takers) {
            std::array<std::string_view, 2> name;
            for (const auto& [key, value] : taker.site->labels) {
                // A site may list its labels in another order.
                if (two_axes ? key == takers.front().site->labels[axis].first : axis == 0)
                    name = {name[1], value};
            }
            taker.domain[axis] = nodes.try_emplace(name, next_node + nodes.size()).first->second;
        }
        const int64_t count = std::ssize(nodes);
        grid.axes[axis] = {next_node, next_node + nodes.size(), (factor + count - 1) / count,
                           factor};
        next_node += nodes.size();
    }
    std::map<std::array<size_t, 2>, TakerSet> cells;
    for (size_t t = 0; t < takers.size(); ++t)
        cells[takers[t].domain].push_back(t);
    for (auto& [domain, members] : cells)
        grid.cells.push_back({domain, std::move(members)});
    if (!two_axes) {
        // As in Kafka, four replicas on three racks are 2, 1, 1 and never 2, 2, 0.
        grid.axes[0].within = full_rounds(grid, factor);
        grid.axes[0].above = 1;
    }
    return grid;
}

/// The most even `leaders`, with at most `most(taker)` on each.
template <class Most>
void share_leaders(std::vector<Taker>& takers, int64_t partitions, Most most) {
    using Turn = std::tuple<std::pair<int64_t, int64_t>, uint64_t, size_t>;
    std::priority_queue<Turn, std::vector<Turn>, std::greater<>> turns;
    const auto queue = [&](size_t t) {
        const Taker& taker = takers[t];
        if (taker.site->fenced || taker.leaders >= most(taker)) return;
        turns.emplace(taker.leader_rank(taker.leaders), taker.chance, t);
    };
    for (size_t t = 0; t < takers.size(); ++t) {
        takers[t].leaders = 0;
        queue(t);
    }
    for (int64_t p = 0; p < partitions; ++p) {
        MILLRACE_ASSERT(!turns.empty(), "every partition has a replica that is not fenced");
        const size_t t = std::get<2>(turns.top());
        turns.pop();
        ++takers[t].leaders;
        queue(t);
    }
}

/// Step 1: the takers' `replicas`. Their `leaders` are a wish, which decides between equally even
/// counts.
class ReplicaCounts {
  public:
    enum class Fenced : uint8_t { ForSeparation, OnlyToFillUp };

    ReplicaCounts(std::vector<Taker>& takers, const DomainGrid& grid, int64_t partitions,
                  Fenced fenced)
        : takers_(takers),
          grid_(grid),
          partitions_(partitions),
          fenced_cost_(fenced == Fenced::ForSeparation ? Wide{1} << kFencedShift : kLoss * 8),
          flow_(grid.sink() + 1),
          prices_(takers.size()),
          steps_(grid.cells.size()) {
        for (const Taker& taker : takers) {
            fewest_leaders_ = std::min(fewest_leaders_, taker.site->leaders);
            if (taker.leaders > 0)
                leader_level_ = std::max(leader_level_, taker.topic_leaders + taker.leaders);
        }
        for (size_t t = 0; t < takers.size(); ++t)
            set_replicas(t, 0);
        add_ends(grid.axes[0], kLoss * 3);
        for (size_t c = 0; c < steps_.size(); ++c)
            steps_[c].add = flow_.edge(grid.cells[c].domain[0], grid.cells[c].domain[1], 0, 0);
        add_ends(grid.axes[1], kLoss * 2);
        for (size_t c = 0; c < steps_.size(); ++c) {
            steps_[c].remove = flow_.edge(grid.cells[c].domain[1], grid.cells[c].domain[0], 0, 0);
            offer(c);
        }
    }

    void count(int64_t factor) {
        for (int64_t left = partitions_ * factor; left > 0; --left) {
            const bool sent = flow_.send(0, grid_.sink(), 1).has_value();
            MILLRACE_ASSERT(sent, "as many brokers as replicas are there");
            for (size_t c = 0; c < steps_.size(); ++c) {
                const Step& step = steps_[c];
                const int64_t change = flow_.sent(step.add) - flow_.sent(step.remove);
                if (change == 0) continue;
                const size_t t = change > 0 ? step.cheapest : step.dearest;
                set_replicas(t, takers_[t].replicas + change);
                offer(c);
            }
        }
    }

  private:
    // The fields of a cost, the greatest first. Each has spare bits for the sum along a path.
    static constexpr Wide kLoss = Wide{1}
                                  << 110;  // of separation; a loss on the first axis costs more
    static constexpr int kFencedShift = 102;
    static constexpr int kTopicReplicasShift = 78;
    static constexpr int kTopicLeadersShift = 56;
    static constexpr int kAllReplicasShift = 34;
    static constexpr int kWishShift = 30;
    static constexpr int kAllLeadersShift = 12;
    static constexpr int64_t kCountMax = int64_t{1} << 20;
    static constexpr int64_t kLeadMax = int64_t{1} << 14;

    struct Price {
        Wide next = 0, last = 0;  // of a taker's replicas
    };
    /// A cell's two edges: one replica more, and one fewer.
    struct Step {
        size_t add = 0, remove = 0;
        size_t cheapest = kNobody, dearest = kNobody;
    };

    void add_ends(const DomainGrid::Axis& axis, Wide loss) {
        for (size_t domain = axis.begin; domain < axis.end; ++domain) {
            grid_.add_end(flow_, domain, axis.within * partitions_, 0);
            grid_.add_end(flow_, domain, axis.above * partitions_, loss);
        }
    }

    /// Of one more replica after `given` new ones. It rises with `given`.
    Wide cost(const Taker& taker, int64_t given) const {
        const auto field = [given](int64_t before) { return std::min(before, kCountMax) + given; };
        return (taker.site->fenced ? fenced_cost_ : 0) +
               (Wide{field(taker.topic_replicas)} << kTopicReplicasShift) +
               (Wide{std::min(field(taker.topic_leaders), leader_level_)} << kTopicLeadersShift) +
               (Wide{field(taker.site->replicas)} << kAllReplicasShift) +
               (Wide{given < taker.leaders ? 0 : 1} << kWishShift) +
               (Wide{std::min(taker.site->leaders - fewest_leaders_ + given, kLeadMax)}
                << kAllLeadersShift) +
               taker.chance;
    }

    void set_replicas(size_t t, int64_t replicas) {
        takers_[t].replicas = replicas;
        prices_[t] = {cost(takers_[t], replicas),
                      replicas > 0 ? cost(takers_[t], replicas - 1) : 0};
    }

    void offer(size_t cell) {
        size_t cheapest = kNobody;
        size_t dearest = kNobody;
        for (const size_t t : grid_.cells[cell].takers) {
            const int64_t replicas = takers_[t].replicas;
            const Price& price = prices_[t];
            if (replicas < partitions_ &&
                (cheapest == kNobody || price.next < prices_[cheapest].next))
                cheapest = t;
            if (replicas > 0 && (dearest == kNobody || price.last > prices_[dearest].last))
                dearest = t;
        }
        Step& step = steps_[cell];
        step.cheapest = cheapest;
        step.dearest = dearest;
        flow_.refill(step.add, cheapest == kNobody ? 0 : 1,
                     cheapest == kNobody ? 0 : prices_[cheapest].next);
        flow_.refill(step.remove, dearest == kNobody ? 0 : 1,
                     dearest == kNobody ? 0 : -prices_[dearest].last);
    }

    std::vector<Taker>& takers_;
    const DomainGrid& grid_;
    const int64_t partitions_;
    const Wide fenced_cost_;
    int64_t leader_level_ =
        0;  // a broker that leads so many of the topic's partitions needs no further one
    int64_t fewest_leaders_ = INT64_MAX;
    SmallFlow flow_;
    std::vector<Price> prices_;  // by taker
    std::vector<Step> steps_;    // by cell
};

/// Step 2: splits the takers' `replicas` into sets, and gives each taker its `leaders` where it
/// can.
///
/// With k partitions left, a set takes a k-th of what is left on each broker and in each domain,
/// rounded up or down. Such a set exists for any broker that has a replica left, and the rest can
/// be split again.
class SetSplitter {
  public:
    SetSplitter(const std::vector<Taker>& takers, const DomainGrid& grid, int64_t factor, Rng& rng)
        : takers_(takers),
          grid_(grid),
          factor_(factor),
          rng_(rng),
          flow_(grid.sink() + 1),
          ends_(grid.sink()) {
        for (const Taker& taker : takers) {
            left_.push_back({taker.replicas, taker.leaders});
            for (const size_t domain : taker.domain)
                ends_[domain].left += taker.replicas;
        }
        add_ends(grid.axes[0]);
        for (const DomainGrid::Cell& cell : grid.cells) {
            Used used;
            std::copy_if(cell.takers.begin(), cell.takers.end(), std::back_inserter(used.takers),
                         [&takers](size_t t) { return takers[t].replicas > 0; });
            used.slots = std::min(used.takers.size(), static_cast<size_t>(factor));
            for (size_t i = 0; i < used.slots; ++i)
                slots_.push_back({flow_.edge(cell.domain[0], cell.domain[1], 0, 0)});
            if (used.slots > 0) cells_.push_back(std::move(used));
        }
        add_ends(grid.axes[1]);
    }

    /// Leader first, and fenced brokers last: clients try the replicas in order.
    std::vector<TakerSet> split(int64_t partitions) {
        std::vector<TakerSet> sets;
        for (int64_t left = partitions; left > 0; --left) {
            size_t leader = next_leader();
            TakerSet set = next_set(left, leader);
            for (size_t i = set.size(); i > 1; --i)
                std::swap(set[i - 1], set[rng_.below(i)]);
            std::stable_partition(set.begin(), set.end(),
                                  [this](size_t t) { return !takers_[t].site->fenced; });
            if (leader == kNobody) leader = set.front();
            const auto place = std::find(set.begin(), set.end(), leader);
            MILLRACE_ASSERT(place != set.end(), "a broker with a replica left is in some set");
            std::iter_swap(set.begin(), place);
            --left_[leader].leaders;
            for (const size_t t : set) {
                --left_[t].replicas;
                for (const size_t domain : takers_[t].domain)
                    --ends_[domain].left;
            }
            sets.push_back(std::move(set));
        }
        return sets;
    }

  private:
    static constexpr Wide kNeeded = -(Wide{1} << 96);
    static constexpr Wide kAsLeader = -(Wide{1} << 72);

    struct Left {
        int64_t replicas = 0, leaders = 0;
    };
    /// A domain's edges: its share rounded down, and one more.
    struct End {
        size_t needed = 0, optional = 0;
        int64_t left = 0;
    };
    /// A cell with replicas. Only its cheapest takers get an edge.
    struct Used {
        TakerSet takers;
        size_t slots = 0;
    };
    struct Slot {
        size_t edge = 0;
        size_t taker = kNobody;
    };

    void add_ends(const DomainGrid::Axis& axis) {
        for (size_t domain = axis.begin; domain < axis.end; ++domain) {
            if (ends_[domain].left == 0) continue;
            ends_[domain].needed = grid_.add_end(flow_, domain, 0, 0);
            ends_[domain].optional = grid_.add_end(flow_, domain, 0, 0);
            used_domains_.push_back(domain);
        }
    }

    size_t next_leader() const {
        size_t best = kNobody;
        for (size_t t = 0; t < left_.size(); ++t) {
            const Left& left = left_[t];
            if (left.leaders <= 0 || left.replicas == 0) continue;
            if (best == kNobody || std::pair(left.leaders, -left.replicas) >
                                       std::pair(left_[best].leaders, -left_[best].replicas)) {
                best = t;
            }
        }
        return best;
    }

    /// Followers are the brokers with the most replicas that they do not need as leaders.
    Wide cost(size_t t, int64_t partitions, size_t leader) {
        const Left& left = left_[t];
        if (left.replicas == partitions) return kNeeded;
        if (t == leader) return kAsLeader;
        const int64_t spare = left.replicas - std::max<int64_t>(left.leaders, 0);
        return Wide{rng_.below(uint64_t{1} << kChanceBits)} - (spare * (int64_t{1} << kChanceBits));
    }

    TakerSet next_set(int64_t partitions, size_t leader) {
        for (const size_t domain : used_domains_) {
            const End& end = ends_[domain];
            flow_.refill(end.needed, end.left / partitions, kNeeded);
            flow_.refill(end.optional, end.left % partitions == 0 ? 0 : 1, 0);
        }
        auto slot = slots_.begin();
        for (const Used& cell : cells_) {
            offers_.clear();
            for (const size_t t : cell.takers) {
                if (left_[t].replicas > 0) offers_.emplace_back(cost(t, partitions, leader), t);
            }
            const size_t filled = std::min(cell.slots, offers_.size());
            std::partial_sort(offers_.begin(), offers_.begin() + static_cast<ptrdiff_t>(filled),
                              offers_.end());
            for (size_t i = 0; i < cell.slots; ++i, ++slot) {
                slot->taker = i < filled ? offers_[i].second : kNobody;
                flow_.refill(slot->edge, i < filled ? 1 : 0, i < filled ? offers_[i].first : 0);
            }
        }
        const bool sent = flow_.send(0, grid_.sink(), factor_).has_value();
        MILLRACE_ASSERT(sent, "the counts are a sum of sets");
        TakerSet set;
        set.reserve(static_cast<size_t>(factor_));
        for (const Slot& each : slots_) {
            if (flow_.sent(each.edge) != 0) set.push_back(each.taker);
        }
        return set;
    }

    const std::vector<Taker>& takers_;
    const DomainGrid& grid_;
    const int64_t factor_;
    Rng& rng_;
    SmallFlow flow_;
    std::vector<Left> left_;  // by taker
    std::vector<End> ends_;   // by node
    std::vector<size_t> used_domains_;
    std::vector<Used> cells_;
    std::vector<Slot> slots_;  // in the order of cells_
    std::vector<std::pair<Wide, size_t>> offers_;
};

/// Passes one leadership along a chain of partitions to a broker with a lower rank. False if there
/// is no such chain.
bool pass_one_leadership(std::vector<Taker>& takers, std::vector<TakerSet>& sets) {
    std::vector<std::vector<size_t>> led(takers.size());
    for (size_t p = 0; p < sets.size(); ++p)
        led[sets[p].front()].push_back(p);
    std::vector<std::pair<std::pair<int64_t, int64_t>, size_t>> givers;
    for (size_t t = 0; t < takers.size(); ++t) {
        if (takers[t].leaders > 0)
            givers.emplace_back(takers[t].leader_rank(takers[t].leaders - 1), t);
    }
    std::sort(givers.rbegin(), givers.rend());
    // What a higher giver has reached in vain is of no use to a lower one.
    std::vector<bool> reached(takers.size());
    std::vector<size_t> gets(takers.size());  // the partition by which a taker was reached
    for (const auto& [rank, giver] : givers) {
        if (reached[giver]) continue;
        reached[giver] = true;
        std::vector<size_t> queue{giver};
        for (size_t head = 0; head < queue.size(); ++head) {
            size_t at = queue[head];
            if (takers[at].leader_rank(takers[at].leaders) < rank) {
                ++takers[at].leaders;
                --takers[giver].leaders;
                while (at != giver) {
                    TakerSet& set = sets[gets[at]];
                    const auto place = std::find(set.begin(), set.end(), at);
                    std::iter_swap(set.begin(), place);
                    at = *place;
                }
                return true;
            }
            for (const size_t p : led[at]) {
                for (const size_t t : sets[p]) {
                    if (reached[t] || takers[t].site->fenced) continue;
                    reached[t] = true;
                    gets[t] = p;
                    queue.push_back(t);
                }
            }
        }
    }
    return false;
}

/// Step 3, for the takers whose replicas were used up before they had their `leaders`.
void even_out_leaders(std::vector<Taker>& takers, std::vector<TakerSet>& sets) {
    constexpr int kChainsMax = 1'000;
    std::vector<int64_t> led(takers.size());
    for (const TakerSet& set : sets)
        ++led[set.front()];
    bool as_shared = true;
    for (size_t t = 0; t < takers.size(); ++t)
        as_shared &= std::exchange(takers[t].leaders, led[t]) == led[t];
    if (as_shared) return;
    for (int chains = 0; chains < kChainsMax; ++chains) {
        if (!pass_one_leadership(takers, sets)) return;
    }
}

std::vector<Taker> takers_of(std::vector<Site>& sites, bool with_fenced,
                             const ReplicaLists& earlier, Rng& rng) {
    std::map<int32_t, std::pair<int64_t, int64_t>> held;  // replicas and leaders, by id
    for (const std::vector<int32_t>& ids : earlier) {
        for (const int32_t id : ids)
            ++held[id].first;
        if (!ids.empty()) ++held[ids.front()].second;
    }
    std::vector<Taker> takers;
    takers.reserve(sites.size());
    for (Site& site : sites) {
        if (site.fenced && !with_fenced) continue;
        Taker& taker = takers.emplace_back();
        taker.site = &site;
        taker.chance = rng.below(uint64_t{1} << kChanceBits);
        if (const auto found = held.find(site.id); found != held.end())
            std::tie(taker.topic_replicas, taker.topic_leaders) = found->second;
    }
    return takers;
}

}  // namespace

bool have_two_axes(const std::vector<Site>& sites) {
    for (const Site& site : sites) {
        if (site.labels.size() != 2) return false;
        for (const Label& label : site.labels) {
            const auto& first = sites.front().labels;
            const bool known = std::any_of(first.begin(), first.end(),
                                           [&](const Label& f) { return f.first == label.first; });
            if (!known) return false;
        }
    }
    return !sites.empty();
}

uint64_t placement_seed(std::string_view topic, int32_t first) {
    uint64_t hash = 0xcbf29ce484222325ULL;  // FNV-1a
    for (const char c : topic)
        hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3ULL;
    return hash ^ (static_cast<uint64_t>(first) << 32);
}

ReplicaLists place_new(std::vector<Site>& sites, int32_t partitions, int32_t replication_factor,
                       Rng& rng, const ReplicaLists& earlier) {
    const int64_t unfenced =
        std::count_if(sites.begin(), sites.end(), [](const Site& site) { return !site.fenced; });
    MILLRACE_ASSERT(replication_factor >= 1 && replication_factor <= std::ssize(sites),
                    "as many sites as replicas");
    MILLRACE_ASSERT(unfenced > 0, "a site can lead");
    const bool two_axes = have_two_axes(sites);
    std::vector<Taker> takers =
        takers_of(sites, !two_axes || unfenced < replication_factor, earlier, rng);
    const DomainGrid grid = make_grid(takers, two_axes, replication_factor);

    share_leaders(takers, partitions, [partitions](const Taker&) { return partitions; });
    ReplicaCounts(takers, grid, partitions, ReplicaCounts::Fenced::ForSeparation)
        .count(replication_factor);
    if (std::none_of(takers.begin(), takers.end(),
                     [](const Taker& t) { return t.replicas > 0 && !t.site->fenced; }))
        ReplicaCounts(takers, grid, partitions, ReplicaCounts::Fenced::OnlyToFillUp)
            .count(replication_factor);
    share_leaders(takers, partitions, [](const Taker& taker) { return taker.replicas; });
    std::vector<TakerSet> sets =
        SetSplitter(takers, grid, replication_factor, rng).split(partitions);
    even_out_leaders(takers, sets);

    ReplicaLists placed(sets.size());
    for (size_t p = 0; p < sets.size(); ++p) {
        placed[p].reserve(sets[p].size());
        for (const size_t t : sets[p]) {
            placed[p].push_back(takers[t].site->id);
            ++takers[t].site->replicas;
        }
        ++takers[sets[p].front()].site->leaders;
    }
    return placed;
}

}  // namespace millrace::placement
