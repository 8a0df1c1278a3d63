// tests/unit/plans/random_plans_test.cc: seeded plans under crashes, lost messages, old views and
// competing drivers; and the advised throttle under load.
#include <gtest/gtest.h>

#include <cstdlib>

#include "fake_cluster.h"
#include "millrace/placement/snapshot.h"

namespace millrace::plans::fake {
namespace {

constexpr int32_t kRandomBrokers = 6;

/// MILLRACE_PLAN_SEEDS sets another number.
uint64_t seed_count(uint64_t usual) {
    const char* text = std::getenv("MILLRACE_PLAN_SEEDS");
    return text == nullptr ? usual : std::strtoull(text, nullptr, 10);
}

Ids random_replicas(Rng& rng, size_t count) {
    Ids ids;
    while (ids.size() < count) {
        const auto id = static_cast<int32_t>(rng.between(1, kRandomBrokers));
        if (!among(ids, id)) ids.push_back(id);
    }
    return ids;
}

void add_random_moves(World& world, Rng& rng) {
    for (auto i = static_cast<int32_t>(rng.between(1, 7)); i > 0; --i) {
        const Ids from = random_replicas(rng, 1 + rng.below(3));
        const bool local = rng.chance(1, 8);
        const size_t factor = rng.chance(1, 6) ? 1 + rng.below(3) : from.size();
        const Ids to = local ? from : random_replicas(rng, factor);
        PlannedMove& move =
            world.add({i % 2 == 0 ? "a" : "b", i}, from, to, 0, rng.between(0, 2'000'000));
        if (!local && !rng.chance(1, 8)) continue;
        move.log_dirs.assign(to.size(), "any");
        move.log_dirs.back() = "/b";
    }
    split_waves(world.plan.moves, static_cast<int32_t>(rng.between(1, 3)));
}

/// A partition and configs that no plan may change.
struct Bystanders {
    explicit Bystanders(World& world) : cluster(world.cluster) {
        cluster.create({"a", 99}, {1, 2}, 1);
        cluster.topic_configs[{"a", kLeaderListKey}] = "99:1";
        cluster.broker_configs[{"2", kLeaderRateKey}] = "7000000";
        topics = cluster.topic_configs;
        brokers = cluster.broker_configs;
    }
    void expect_unchanged() const {
        EXPECT_EQ(cluster.partitions.at({"a", 99}).replicas, (Ids{1, 2}));
        EXPECT_TRUE(cluster.topic_configs == topics && cluster.broker_configs == brokers)
            << cluster.trace;
        EXPECT_TRUE(cluster.stored().throttles.empty());
    }

    Cluster& cluster;
    ConfigValues topics, brokers;
};

/// Twenty seconds of faults. Afterwards all brokers are up and one driver has the plan.
void disturb(World& world, Rng& rng, bool with_rivals) {
    const Faults faults{rng.below(20), rng.below(40), rng.below(90)};
    world.start().faults = faults;
    for (int i = 0; i < 200 && !is_over(world.cluster.stored().phase); ++i) {
        world.tick();
        if (world.cluster.stored().phase != PlanPhase::Running) break;
        const uint64_t event = rng.below(200);
        if (event < 6) {
            if (!with_rivals || event < 3) world.drivers.clear();
            world
                .start(
                    "node" + std::to_string(rng.below(3)) + (with_rivals ? std::to_string(i) : ""),
                    Claim::TakeOver)
                .faults = faults;
        } else if (event < 9) {
            const auto id = static_cast<int32_t>(rng.between(1, kRandomBrokers));
            world.cluster.set_up(id, !world.cluster.brokers.at(id).up);
        } else if (event < 11) {
            const int64_t rate = rng.between(0, 3) * 400'000;
            world.cluster.change([rate](StoredPlan& plan) { plan.throttle = rate; });
        } else if (event < 12) {
            world.cluster.topic_writable = !world.cluster.topic_writable;
        } else if (event < 13) {
            world.cluster.controller_up = !world.cluster.controller_up;
        }
    }
    world.cluster.topic_writable = world.cluster.controller_up = true;
    for (int32_t id = 1; id <= kRandomBrokers; ++id)
        world.cluster.set_up(id, true);
}

/// Resumes a plan that has skipped partitions, and removes what brokers that were down have kept.
void finish(World& world) {
    ASSERT_TRUE(world.ends(200));
    if (!is_over(world.cluster.stored().phase)) {
        world.start("last", Claim::Resume);
        ASSERT_TRUE(world.ends(200));
    }
    world.start("sweeper").executor.sweep();
    ASSERT_TRUE(world.ends());
}

TEST(RandomPlans, EndCompleteAndCleanThroughEveryFault) {
    for (uint64_t seed = 1; seed <= seed_count(50) && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Rng rng(seed);
        World world(kRandomBrokers);
        world.seed = seed;
        add_random_moves(world, rng);
        world.plan.throttle = rng.between(0, 3) * 400'000;
        const Bystanders bystanders(world);
        const bool with_rivals = seed % 2 == 0;
        world.cluster.on_set = [&](int8_t type, const std::string& name, const std::string& key) {
            const auto matches = [&](const OwnThrottle& note) {
                return note.type == type && note.name == name && note.key == key;
            };
            EXPECT_TRUE(with_rivals ||
                        std::ranges::any_of(world.cluster.stored().throttles, matches))
                << name << " " << key << " is set without a note";
        };
        disturb(world, rng, with_rivals);
        finish(world);
        EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done) << world.cluster.stored().note;
        for (const PlannedMove& move : world.plan.moves) {
            const Partition& partition = world.at(move.partition);
            EXPECT_EQ(partition.replicas, move.to);
            if (!move.keeps_brokers()) continue;
            for (const auto& [broker, path] : move.wanted_dirs())
                EXPECT_EQ(partition.logs.at(broker).dir, path);
        }
        bystanders.expect_unchanged();

        // A reader that starts after compaction sees the same state.
        std::map<std::string, std::optional<std::string>> compacted;
        for (const auto& [key, value] : world.cluster.log)
            compacted[key] = value;
        PlanBook book;
        for (const auto& [key, value] : compacted)
            book.take(key, value);
        EXPECT_EQ(state_json(*book.find("r-1")), state_json(world.cluster.stored()));
    }
}

TEST(RandomPlans, ACancelAtAnyMomentLeavesEachPartitionBeforeOrAfterItsMove) {
    for (uint64_t seed = 1; seed <= seed_count(50) && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Rng rng(seed);
        World world(kRandomBrokers);
        world.seed = seed;
        add_random_moves(world, rng);
        world.plan.throttle = rng.between(1, 3) * 200'000;
        const Bystanders bystanders(world);
        const Faults faults{rng.below(20), rng.below(60), rng.below(90)};
        world.start().faults = faults;
        for (uint64_t ticks = rng.below(50); ticks > 0; --ticks)
            world.tick();
        if (is_over(world.cluster.stored().phase)) continue;
        world.cancel(true).faults = faults;
        ASSERT_TRUE(world.ends());
        EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Cancelled);
        EXPECT_FALSE(world.cluster.any_reassigning());
        for (const PlannedMove& move : world.plan.moves) {
            const Ids& replicas = world.at(move.partition).replicas;
            EXPECT_TRUE(replicas == move.from || replicas == move.to) << move.partition.to_string();
        }
        bystanders.expect_unchanged();
    }
}

/// Others re-create topics and reassign partitions, and some partitions cannot be copied.
class Intruders {
  public:
    Intruders(World& world, Rng& rng) : world_(world), rng_(rng) {
        for (const PlannedMove& move : world.plan.moves) {
            if (!rng.chance(1, 5)) continue;
            Partition& partition = world.cluster.partitions.at(move.partition);
            (rng.chance(1, 2) ? partition.store_hangs : partition.unfetched) = true;
            stuck.insert(move.partition);
        }
    }

    void act() {
        Cluster& cluster = world_.cluster;
        const PlannedMove& move = world_.plan.moves[rng_.below(world_.plan.moves.size())];
        if (rng_.chance(1, 4)) {
            // Often with the replicas that the plan expects, so that only the id differs.
            const Ids replicas = rng_.chance(1, 2) ? move.from : random_replicas(rng_, 3);
            cluster.recreate(move.partition, replicas);
            recreated.insert(move.partition.topic);
            for (const auto& [name, partition] : cluster.partitions) {
                if (name.topic == move.partition.topic) theirs[name] = replicas;
            }
            return;
        }
        // No plan has this broker, so no plan can take the result for its own.
        Ids target = random_replicas(rng_, rng_.below(3));
        target.push_back(kRandomBrokers + 1);
        const Partition& now = world_.at(move.partition);
        if (except(now.isr, now.adding).empty()) return;
        cluster.reassign(move.partition, target);
        theirs[move.partition] = target;
    }

    std::set<TopicPartition> stuck;
    std::set<std::string> recreated;
    std::map<TopicPartition, Ids> theirs;  // the last assignment that they asked for

  private:
    World& world_;
    Rng& rng_;
};

TEST(RandomPlans, RespectWhatOthersChangeAndMoveTheRestWhileSomeMovesStall) {
    int64_t skipped = 0;
    int64_t stalled = 0;
    for (uint64_t seed = 1; seed <= seed_count(60) && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Rng rng(seed);
        World world(kRandomBrokers + 1);
        world.seed = seed;
        add_random_moves(world, rng);
        world.plan.throttle = rng.between(0, 2) * 2'000'000;
        // Without the controller's check, only a current view protects the others.
        world.cluster.checks_expectations = seed % 3 != 0;
        const Faults faults = world.cluster.checks_expectations
                                  ? Faults{rng.below(20), rng.below(60), rng.below(90)}
                                  : Faults{rng.below(20), 0, 0};
        Intruders intruders(world, rng);
        const auto respected = [&] {
            return std::ranges::all_of(intruders.theirs, [&](const auto& one) {
                const Partition& now = world.at(one.first);
                return except(now.replicas, now.removing) == one.second;
            });
        };
        world.start().faults = faults;
        for (int i = 0; i < 60; ++i) {
            if (rng.chance(1, 25)) intruders.act();
            if (rng.chance(1, 40) && world.cluster.stored().phase == PlanPhase::Running) {
                world.drivers.clear();
                world.start("node" + std::to_string(i), Claim::TakeOver).faults = faults;
            }
            world.tick();
            ASSERT_TRUE(respected()) << world.cluster.trace;
        }
        // The stalls last.
        const auto others_arrived = [&] {
            return std::ranges::all_of(world.plan.moves, [&](const PlannedMove& move) {
                return intruders.stuck.contains(move.partition) ||
                       intruders.theirs.contains(move.partition) ||
                       world.at(move.partition).replicas == move.to;
            });
        };
        EXPECT_TRUE(world.until(others_arrived, 300)) << world.cluster.trace;
        stalled += world.cluster.stored().stalled.count;
        if (seed % 4 == 0 && !is_over(world.cluster.stored().phase)) {
            world.cancel(true).faults = faults;
        } else {
            for (auto& [name, partition] : world.cluster.partitions)
                partition.store_hangs = partition.unfetched = false;
            finish(world);
        }
        ASSERT_TRUE(world.ends(200));
        EXPECT_TRUE(respected()) << world.cluster.trace;
        EXPECT_TRUE(world.cluster.topic_configs.empty()) << world.cluster.trace;
        const StoredPlan& plan = world.cluster.stored();
        skipped += plan.skipped.count;
        for (const PlannedMove& move : world.plan.moves) {
            const Partition& now = world.at(move.partition);
            if (intruders.recreated.contains(move.partition.topic)) {
                EXPECT_TRUE(now.preferred_dirs.empty());
            } else if (!intruders.theirs.contains(move.partition) && seed % 4 != 0) {
                EXPECT_EQ(now.replicas, move.to);
            }
        }
    }
    EXPECT_GT(skipped, 0);
    EXPECT_GT(stalled, 0);
}

size_t domains_of(const Cluster& cluster, const Ids& ids, size_t axis) {
    std::set<std::string> domains;
    for (const int32_t id : ids)
        domains.insert(placement::labels_of_rack(cluster.brokers.at(id).rack)[axis].second);
    return domains.size();
}

TEST(RandomPlans, TheBalancerNeverLowersTheIsrSizeOrTheSeparation) {
    int64_t moved = 0;
    int64_t skipped = 0;
    for (uint64_t seed = 1; seed <= seed_count(30) && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Rng rng(seed);
        World world(kRandomBrokers);
        world.seed = seed;
        for (auto& [id, broker] : world.cluster.brokers)
            broker.rack = "FD" + std::to_string(id % 3) + "UD" + std::to_string(rng.below(4));
        add_random_moves(world, rng);
        world.plan.origin = PlanOrigin::Balancer;
        world.plan.throttle = 400'000;
        world.cluster.on_change = [&](const TopicPartition&, const Partition& before,
                                      const Partition& after) {
            const Ids original = except(before.replicas, before.adding);
            EXPECT_GE(after.isr.size(), except(before.isr, before.adding).size());
            for (const size_t axis : {0U, 1U}) {
                EXPECT_GE(domains_of(world.cluster, after.replicas, axis),
                          domains_of(world.cluster, original, axis));
            }
            moved += after.replicas != original;
        };
        const Faults faults{rng.below(20), rng.below(40), rng.below(90)};
        world.start().faults = faults;
        world.pass(rng.between(0, 5));
        world.drivers.clear();
        Driver& next = world.start("node", Claim::TakeOver);
        next.faults = faults;
        world.pass(rng.between(0, 5));
        if (seed % 3 == 0) next.executor.stop(PlanPhase::Cancelled, "a user's plan begins", false);
        ASSERT_TRUE(world.ends(200));
        EXPECT_TRUE(is_over(world.cluster.stored().phase));
        skipped += world.cluster.stored().skipped.count;
    }
    EXPECT_GT(moved, 0);
    EXPECT_GT(skipped, 0);
}

/// Whether the plan finishes under load with the throttle that `choose` takes from the advice.
bool finishes_under_load(uint64_t seed, int64_t (*choose)(const RateFloor&)) {
    Rng rng(seed);
    World world(kRandomBrokers);
    add_random_moves(world, rng);
    world.cluster.counts_like_kafka = seed % 2 == 0;
    std::map<TopicPartition, int64_t> measured;
    for (auto& [name, partition] : world.cluster.partitions) {
        partition.write_rate = rng.between(10, 100) * 10'000;
        partition.leader = partition.replicas[rng.below(partition.replicas.size())];
        measured[name] = partition.write_rate * rng.between(75, 100) / 100;
    }
    world.plan.throttle = choose(rate_floor(world.plan.moves, measured));
    world.start();
    return world.ends(150) && world.cluster.stored().phase == PlanPhase::Done;
}

TEST(RandomPlans, TheAdvisedThrottleFinishesUnderLoad) {
    for (uint64_t seed = 1; seed <= seed_count(30); ++seed) {
        EXPECT_TRUE(finishes_under_load(seed, [](const RateFloor& floor) { return floor.enough; }))
            << "seed " << seed;
    }
    // The model can fail: half as much again as the write rate is not always enough.
    const auto too_little = [](const RateFloor& floor) { return floor.bytes_per_second * 3 / 2; };
    bool all = true;
    for (uint64_t seed = 1; seed <= 40 && all; ++seed)
        all = finishes_under_load(seed, too_little);
    EXPECT_FALSE(all);
}

}  // namespace
}  // namespace millrace::plans::fake
