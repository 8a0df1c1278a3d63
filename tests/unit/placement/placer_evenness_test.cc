// tests/unit/placement/placer_evenness_test.cc: new topics are even, on every shape of domains.
//
// Small cases are compared with an exhaustive search, and large ones with bounds.
#include <gtest/gtest.h>

#include <numeric>
#include <set>

#include "millrace/placement/placer.h"
#include "unit/placement/shapes.h"

namespace millrace::placement {
namespace {
namespace evenness {

using Counts = std::vector<int64_t>;  // by broker id

constexpr int kShapes = 12;

/// The shapes of rack_of, then no racks, uneven racks, two zones, a rack each, and mixed forms.
std::string rack_in(Rng& rng, int shape, int broker) {
    switch (shape) {
        case 7: return "";
        case 8: return "rack" + std::to_string(rng.below(4));
        case 9: return broker % 2 == 0 ? "a" : "b";
        case 10: return "rack" + std::to_string(broker);
        case 11: return broker == 0 ? "" : test::rack_of(rng, rng.chance(1, 2) ? 3 : 4, broker);
        default: return test::rack_of(rng, shape, broker);
    }
}

struct Case {
    std::vector<std::string> racks;
    std::vector<Site> sites;
    int32_t factor = 0;
    ReplicaLists best_sets;  // sorted
};

/// Racks take turns: no rack with a broker to spare is two replicas behind another.
bool takes_turns(const std::vector<std::string>& racks, const std::vector<int32_t>& set) {
    std::map<std::string, int> sizes;
    std::map<std::string, int> used;
    int most = 0;
    for (const std::string& rack : racks)
        ++sizes[rack];
    for (const int32_t id : set)
        most = std::max(most, ++used[racks[static_cast<size_t>(id)]]);
    return std::all_of(sizes.begin(), sizes.end(), [&](const auto& rack) {
        return used[rack.first] == rack.second || used[rack.first] + 1 >= most;
    });
}

ReplicaLists separated_sets(const Case& c, int32_t unfenced) {
    if (have_two_axes(c.sites)) {
        Snapshot snapshot = test::cluster(c.racks, {});
        for (size_t b = 0; b < c.sites.size() && unfenced >= c.factor; ++b) {
            if (c.sites[b].fenced) snapshot.brokers[b].state = BrokerState::Down;
        }
        return test::Family(snapshot, Partition{}, static_cast<size_t>(c.factor)).sets;
    }
    ReplicaLists sets;
    std::vector<char> chosen(c.sites.size());
    std::fill_n(chosen.begin(), c.factor, 1);
    for (bool more = true; more; more = std::prev_permutation(chosen.begin(), chosen.end())) {
        std::vector<int32_t> set;
        for (size_t b = 0; b < chosen.size(); ++b) {
            if (chosen[b] != 0) set.push_back(static_cast<int32_t>(b));
        }
        if (takes_turns(c.racks, set)) sets.push_back(set);
    }
    return sets;
}

Case random_case(Rng& rng, int brokers_max) {
    Case c;
    const auto brokers = static_cast<int32_t>(rng.between(2, brokers_max));
    const auto shape = static_cast<int>(rng.below(kShapes));
    const bool some_fenced = rng.chance(1, 3);
    const bool other_topics = rng.chance(2, 3);
    int32_t unfenced = 0;
    for (int32_t id = 0; id < brokers; ++id) {
        c.racks.push_back(rack_in(rng, shape, id));
        const bool fenced = id > 0 && some_fenced && rng.chance(1, 4);
        const int64_t replicas = other_topics ? rng.between(0, 4) : 0;
        c.sites.push_back(
            {id, labels_of_rack(c.racks.back()), fenced, replicas, rng.between(0, replicas)});
        unfenced += fenced ? 0 : 1;
    }
    c.factor = static_cast<int32_t>(rng.between(1, std::min(brokers, 4)));
    const auto fenced_in = [&c](const std::vector<int32_t>& set) {
        return std::count_if(set.begin(), set.end(),
                             [&c](int32_t id) { return c.sites[static_cast<size_t>(id)].fenced; });
    };
    c.best_sets = separated_sets(c, unfenced);
    int64_t least = c.factor;
    for (const auto& set : c.best_sets)
        least = std::min(least, fenced_in(set));
    if (least == c.factor) return random_case(rng, brokers_max);  // ASetAlwaysHasALeader
    std::erase_if(c.best_sets, [&](const auto& set) { return fenced_in(set) > least; });
    std::sort(c.best_sets.begin(), c.best_sets.end());
    return c;
}

struct Load {
    Counts replicas, leaders;

    void add(const std::vector<int32_t>& set, int32_t leader) {
        for (const int32_t id : set)
            ++replicas[static_cast<size_t>(id)];
        ++leaders[static_cast<size_t>(leader)];
    }
    friend bool operator<(const Load& a, const Load& b) {
        return std::tie(a.replicas, a.leaders) < std::tie(b.replicas, b.leaders);
    }
};

Load load_of(size_t brokers, const ReplicaLists& partitions) {
    Load load{Counts(brokers), Counts(brokers)};
    for (const auto& set : partitions)
        load.add(set, set.front());
    return load;
}

/// Least for the most even counts. `others` adds the counts of the other topics.
int64_t squares(const Counts& counts, const Case& c, int64_t Site::*others = nullptr) {
    int64_t sum = 0;
    for (size_t b = 0; b < counts.size(); ++b) {
        const int64_t count = counts[b] + (others == nullptr ? 0 : c.sites[b].*others);
        sum += count * count;
    }
    return sum;
}

int64_t range_of(const Counts& counts) {
    const auto [low, high] = std::minmax_element(counts.begin(), counts.end());
    return *high - *low;
}

/// Every load that `partitions` more partitions can make.
std::set<Load> reachable(const Case& c, const Load& start, int32_t partitions) {
    std::set<Load> loads{start};
    for (int32_t p = 0; p < partitions; ++p) {
        for (const Load& load : std::exchange(loads, {})) {
            for (const auto& set : c.best_sets) {
                for (const int32_t leader : set) {
                    if (c.sites[static_cast<size_t>(leader)].fenced) continue;
                    Load next = load;
                    next.add(set, leader);
                    loads.insert(std::move(next));
                }
            }
        }
    }
    return loads;
}

/// Also checks each partition's separation and leader. Returns the earlier and the new partitions.
ReplicaLists place(const Case& c, int32_t partitions, Rng& rng, ReplicaLists earlier = {}) {
    std::vector<Site> sites = c.sites;
    const Load before = load_of(sites.size(), earlier);
    for (size_t b = 0; b < sites.size(); ++b) {
        sites[b].replicas += before.replicas[b];
        sites[b].leaders += before.leaders[b];
    }
    const ReplicaLists placed = place_new(sites, partitions, c.factor, rng, earlier);
    EXPECT_EQ(std::ssize(placed), partitions);
    for (std::vector<int32_t> set : placed) {
        EXPECT_FALSE(sites[static_cast<size_t>(set.front())].fenced);
        earlier.push_back(set);
        std::sort(set.begin(), set.end());
        EXPECT_TRUE(std::binary_search(c.best_sets.begin(), c.best_sets.end(), set));
    }
    return earlier;
}

template <class Measure>
auto least_of(const std::set<Load>& loads, Measure measure) {
    auto least = measure(*loads.begin());
    for (const Load& load : loads)
        least = std::min(least, measure(load));
    return least;
}

TEST(PlacerEvenness, ASmallTopicIsAsEvenAsAnyAssignment) {
    int misses = 0;
    for (uint64_t seed = 1; seed <= 1500; ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        const Case c = random_case(rng, 6);
        const auto partitions =
            static_cast<int32_t>(rng.between(1, c.best_sets.size() > 9 ? 3 : 5));
        const Load placed = load_of(c.sites.size(), place(c, partitions, rng));
        const auto measure = [&c](const Load& load) {
            return std::tuple(squares(load.replicas, c), squares(load.leaders, c),
                              squares(load.replicas, c, &Site::replicas),
                              squares(load.leaders, c, &Site::leaders));
        };
        const auto loads = reachable(c, load_of(c.sites.size(), {}), partitions);
        const auto [replicas, leaders, all_replicas, all_leaders] = least_of(loads, measure);
        // The last goal is not exact. A miss is one leadership on a slightly busier broker.
        const int64_t excess = std::get<3>(measure(placed)) - all_leaders;
        EXPECT_EQ(measure(placed),
                  std::tuple(replicas, leaders, all_replicas, all_leaders + excess));
        EXPECT_LE(excess, 4);
        misses += excess > 0 ? 1 : 0;
    }
    EXPECT_LE(misses, 15);
}

/// The earlier partitions are anywhere, as after an explicit assignment or with fewer brokers.
TEST(PlacerEvenness, AddedPartitionsEvenOutTheirTopic) {
    for (uint64_t seed = 1; seed <= 1000; ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        const Case c = random_case(rng, 6);
        std::vector<int32_t> ids(c.sites.size());
        std::iota(ids.begin(), ids.end(), 0);
        ReplicaLists earlier(rng.below(6));
        for (auto& set : earlier)
            set = test::sample(rng, ids, static_cast<size_t>(c.factor));
        const auto partitions = static_cast<int32_t>(rng.between(1, 3));
        const Load placed = load_of(ids.size(), place(c, partitions, rng, earlier));
        const auto measure = [&c](const Load& load) {
            return std::pair(squares(load.replicas, c), squares(load.leaders, c));
        };
        const auto loads = reachable(c, load_of(ids.size(), earlier), partitions);
        EXPECT_EQ(measure(placed), least_of(loads, measure));
    }
}

TEST(PlacerEvenness, ALargeTopicMeetsTheBounds) {
    for (uint64_t seed = 1; seed <= 1000; ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        const Case c = random_case(rng, 14);
        const ReplicaLists placed = place(c, static_cast<int32_t>(rng.between(1, 200)), rng);
        const Load load = load_of(c.sites.size(), placed);
        // No partition has another set that would make the replicas more even.
        for (const auto& set : std::set(placed.begin(), placed.end())) {
            Counts rest = load.replicas;
            for (const int32_t id : set)
                --rest[static_cast<size_t>(id)];
            const auto beside = [&rest](const std::vector<int32_t>& ids) {
                int64_t sum = 0;
                for (const int32_t id : ids)
                    sum += rest[static_cast<size_t>(id)];
                return sum;
            };
            for (const auto& other : c.best_sets)
                ASSERT_GE(beside(other), beside(set));
        }
        // A broker is two leaders behind another only if it leads all its replicas.
        const int64_t most = *std::max_element(load.leaders.begin(), load.leaders.end());
        for (size_t b = 0; b < c.sites.size(); ++b) {
            if (c.sites[b].fenced) continue;
            EXPECT_GE(load.leaders[b], std::min(most - 1, load.replicas[b])) << "broker " << b;
        }
    }
}

std::vector<std::vector<Site>> regular_clusters() {
    std::vector<std::vector<Site>> clusters;
    for (const auto& [shape, brokers] : std::vector<std::pair<int, int32_t>>{{7, 3},
                                                                             {7, 7},
                                                                             {9, 4},
                                                                             {9, 10},
                                                                             {3, 6},
                                                                             {3, 30},
                                                                             {10, 5},
                                                                             {1, 9},
                                                                             {1, 18},
                                                                             {0, 15},
                                                                             {6, 12}}) {
        Rng rng(1);
        std::vector<Site>& sites = clusters.emplace_back();
        for (int32_t id = 0; id < brokers; ++id)
            sites.push_back({id, labels_of_rack(rack_in(rng, shape, id)), false, 0, 0});
    }
    return clusters;
}

TEST(PlacerEvenness, RegularClustersStayEvenOverManyTopics) {
    for (std::vector<Site>& sites : regular_clusters()) {
        Rng rng(sites.size());
        ReplicaLists all;
        int64_t widest = 0;
        for (int topic = 0; topic < 300; ++topic) {
            SCOPED_TRACE(testing::Message() << sites.size() << " brokers, topic " << topic);
            const auto partitions = static_cast<int32_t>(rng.chance(1, 2) ? 1 : rng.between(2, 50));
            const auto factor = static_cast<int32_t>(rng.between(1, 3));
            const ReplicaLists placed = place_new(sites, partitions, factor, rng);
            const Load load = load_of(sites.size(), placed);
            ASSERT_LE(range_of(load.replicas), 1);
            ASSERT_LE(range_of(load.leaders), 1);
            all.insert(all.end(), placed.begin(), placed.end());
            const Load total = load_of(sites.size(), all);
            ASSERT_LE(range_of(total.replicas), 2);
            widest = std::max(widest, range_of(total.leaders));
        }
        // The replicas come first, and a topic with one replica has no choice of leaders.
        EXPECT_LE(widest, 3) << sites.size() << " brokers";
    }
}

TEST(PlacerEvenness, ATopicThatGrowsInStepsStaysEven) {
    for (std::vector<Site>& sites : regular_clusters()) {
        Rng rng(sites.size());
        ReplicaLists topic;
        int64_t widest = 0;
        for (int step = 0; step < 100; ++step) {
            SCOPED_TRACE(testing::Message() << sites.size() << " brokers, step " << step);
            const auto added =
                place_new(sites, static_cast<int32_t>(rng.between(1, 4)), 3, rng, topic);
            topic.insert(topic.end(), added.begin(), added.end());
            const Load load = load_of(sites.size(), topic);
            // Earlier partitions stay, so two axes can force a second replica.
            ASSERT_LE(range_of(load.replicas), have_two_axes(sites) ? 2 : 1);
            widest = std::max(widest, range_of(load.leaders));
        }
        EXPECT_LE(widest, 3) << sites.size() << " brokers";
    }
}

/// A broker's leaderships go to its second replicas when it fails.
TEST(PlacerEvenness, ABrokersLeadershipsFailOverToManyOthers) {
    std::vector<Site> sites;
    for (int32_t id = 0; id < 12; ++id)
        sites.push_back({id, labels_of_rack("zone" + std::to_string(id % 3)), false, 0, 0});
    Rng rng(1);
    std::map<int32_t, std::map<int32_t, int>> successors;
    for (const auto& set : place_new(sites, 1200, 3, rng))
        ++successors[set[0]][set[1]];
    for (const auto& [leader, counts] : successors) {
        EXPECT_EQ(counts.size(), 8U) << leader;
        for (const auto& [successor, count] : counts)
            EXPECT_LE(count, 30) << leader << " to " << successor;
    }
}

TEST(PlacerEvenness, ASetAlwaysHasALeader) {
    std::vector<Site> sites = {{0, labels_of_rack("FD0UD0"), false, 0, 0},
                               {1, labels_of_rack("FD0UD1"), true, 0, 0},
                               {2, labels_of_rack("FD1UD0"), true, 0, 0}};
    Rng rng(1);
    for (const auto& set : place_new(sites, 4, 2, rng))
        EXPECT_EQ(set, (std::vector<int32_t>{0, 2}));
}

}  // namespace evenness
}  // namespace
}  // namespace millrace::placement
