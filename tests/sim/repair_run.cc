// tests/sim/repair_run.cc: the rounds, the damage, and the end of a run.
#include "sim/repair_run.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "millrace/broker/log_dirs.h"
#include "millrace/broker/shard.h"

namespace millrace::sim {

namespace {

constexpr int kEventDrawsMax = 10;
constexpr size_t kDamagedBrokersMax = 2;
constexpr Duration kCheckEvery = milliseconds(500);
/// The producer has written to each partition, so a damaged replica has left the ISR.
constexpr Duration kQuietFor = seconds(4);
constexpr Duration kRoundMax = seconds(600);
constexpr size_t kSmallBatchBytes = 8 << 10;
constexpr int64_t kSmallBatchesMax = 12;
constexpr size_t kLargeBatchBytes = 1'000'000;
constexpr int64_t kLargeExcessBytes = 19'000'000;  // of one broker over the average
constexpr const char* kLargeTopic = "ballast-large";

}  // namespace

RepairRun::RepairRun(uint64_t seed, int shards, const PlantedFault* fault)
    : BalancerRun(seed, shards, fault, Kind::Repair),
      disks_(world_, cluster_),
      ballast_(world_, cluster_, coverage_,
               [this](int broker) { return disks_.touches(broker) || judge_.is_excused(broker); }),
      progress_(world_, domains_, orders_, judge_, disks_, coverage_) {
    judge_.on_bad_disk = [this](const plans::TopicPartition& name, int32_t broker) {
        return disks_.state_of_replica(broker, name.to_string()) != DiskFaults::State::Sound;
    };
}

void RepairRun::on_image(const metadata::ImagePtr& image) {
    BalancerRun::on_image(image);
    ballast_.on_image(image);
}

void RepairRun::operate() {
    while (join()) {}
    load_ballast();
    start_clients();
    ballast_.start();
    for (int64_t left = rng_.between(1, 2); left > 0; --left)
        run_round();
    finish();
}

void RepairRun::load_ballast() {
    const int16_t factor = rng_.chance(1, 4) ? 2 : kReplicas;
    wait_until("creating the ballast",
               [&] { return ballast_.create(Ballast::kTopic, brokers_, factor); });
    world_.run_for(kCheckEvery);
    for (int32_t index = 0; index < brokers_; ++index)
        ballast_.load({Ballast::kTopic, index}, rng_.between(0, kSmallBatchesMax),
                      kSmallBatchBytes);
    wait_until("loading the ballast", [this] { return !ballast_.is_loading(); });
}

bool RepairRun::is_wanted(const Event& event) const {
    return next_episode_ != nullptr && std::string_view(next_episode_) == event.name;
}

void RepairRun::run_one_of(std::span<const Event> events) {
    for (int i = 0; i < kEventDrawsMax; ++i) {
        const auto wanted =
            std::ranges::find_if(events, [this](const Event& one) { return is_wanted(one); });
        const Event& event = wanted != events.end() ? *wanted : events[rng_.below(events.size())];
        if (wanted != events.end()) next_episode_ = nullptr;
        world_.say(std::string("event: ") + event.name);
        if (!(this->*event.run)()) continue;
        world_.title += std::string(" ") + event.name;
        coverage_.add(event.counter);
        return world_.run_for(world_.random_delay(seconds(rng_.chance(1, 4) ? 4 : 1)));
    }
}

void RepairRun::run_round() {
    static constexpr Event kDamage[] = {
        {&RepairRun::lose_for_good, Covered::BrokerStaysLost, "lost"},
        {&RepairRun::lose_for_good, Covered::BrokerStaysLost, "lost"},
        {&RepairRun::fail_directory, Covered::DirectoryStaysFailed, "failed"},
        {&RepairRun::fail_directory, Covered::DirectoryStaysFailed, "failed"},
        {&RepairRun::fill_disk, Covered::DiskStaysFull, "full"},
        {&RepairRun::fill_disk, Covered::DiskStaysFull, "full"},
        {&RepairRun::crowd_disk, Covered::DiskCrowded, "crowded"},
        {&RepairRun::damage_target, Covered::TargetDamaged, "target-damaged"},
    };
    static constexpr Event kHindrances[] = {
        {&RepairRun::leave_throttle, Covered::ThrottleLeft, "throttle-left"},
        {&RepairRun::crawl, Covered::PlanCrawls, "crawl"},
        {&RepairRun::stall_plan, Covered::PlanStalls, "stall"},
        {&RepairRun::move_to_damage, Covered::MoveToDamage, "move-to-damage"},
        {&RepairRun::outdate_plan, Covered::PlanOutdated, "outdated"},
        {&RepairRun::move_by_tool, Covered::ToolMove, "tool"},
        {&RepairRun::skew, Covered::Skewed, "skew"},
    };
    static constexpr Event kWaits[] = {
        {&RepairRun::roll, Covered::DamagedRoll, "roll"},
        {&RepairRun::maintenance, Covered::DamagedMaintenance, "maintenance"},
        {&RepairRun::outage, Covered::DamagedOutage, "outage"},
    };
    static constexpr Event kLoad[] = {{&RepairRun::load_one_broker, Covered::Loaded, "load"}};
    for (int64_t left = rng_.between(0, 2); left > 0; --left)
        run_one_of(kHindrances);
    for (int64_t left = rng_.chance(1, 3) ? 2 : 1; left > 0; --left)
        run_one_of(kDamage);
    for (int64_t left = rng_.between(0, 2); left > 0; --left)
        run_one_of(kHindrances);
    if (rng_.chance(1, 5)) run_one_of(kWaits);
    await_progress();
    if (loaded_ || !(rng_.chance(1, 10) || is_wanted(kLoad[0]))) return;
    run_one_of(kLoad);
    if (loaded_) await_progress();
}

void RepairRun::await_progress() {
    progress_.restart();
    const Instant deadline = world_.now() + kRoundMax;
    int64_t tool_moves = rng_.chance(1, 3) ? rng_.between(1, 6) : 0;
    for (Instant until = world_.now() + kQuietFor; world_.now() < until;) {
        world_.run_for(kCheckEvery);
        if (tool_moves > 0 && rng_.chance(1, 3) && move_by_tool()) --tool_moves;
        const std::string work = progress_.check(*watch_.newest_image());
        if (work.empty()) continue;
        status();  // for the trace
        until = world_.now() + kQuietFor;
        if (until > deadline) world_.fail(kExitLiveness, "B6", "the work never ends: " + work);
    }
    world_.say("watch: no work is left");
}

int RepairRun::draw_victim() {
    if (disks_.brokers_touched() + lost_.size() >= kDamagedBrokersMax) return 0;
    const int broker = rng_.chance(1, 4) ? plan_leader() : draw_broker();
    return disks_.touches(broker) || cluster_.absent.contains(broker) ? 0 : broker;
}

bool RepairRun::lose_for_good() {
    const int broker = draw_victim();
    if (broker == 0 || !may_lose(broker)) return false;
    lose(broker);
    return true;
}

bool RepairRun::fail_directory() {
    const int broker = draw_victim();
    if (broker == 0) return false;
    judge_.on_damaged(broker);
    disks_.fail_second_directory(broker);
    return true;
}

bool RepairRun::fill_disk() {
    const int broker = draw_victim();
    if (broker == 0) return false;
    judge_.on_damaged(broker);
    const std::vector<std::string>& directories = cluster_.node(broker).log_dirs();
    const uint64_t kind = rng_.below(4);
    if (kind < 2) disks_.fill_device(broker);
    if (kind == 2) disks_.fill(broker, directories[rng_.below(directories.size())]);
    for (size_t i = 0; kind == 3 && i < directories.size(); ++i)
        disks_.tighten(broker, directories[i], 95);
    return true;
}

/// Above the high-water mark, but still taking records.
bool RepairRun::crowd_disk() {
    const int broker = draw_victim();
    if (broker == 0 || orders_.mode != BalancerOrders::Mode::Continuous) return false;
    judge_.on_damaged(broker);
    const bool all = rng_.chance(1, 2);
    for (const std::string& directory : cluster_.node(broker).log_dirs()) {
        disks_.tighten(broker, directory, 87);
        if (!all) break;
    }
    return true;
}

/// A broker is damaged at the moment when the cluster begins to copy a replica to it.
bool RepairRun::damage_target() {
    if (disks_.brokers_touched() + lost_.size() >= kDamagedBrokersMax) return false;
    if (disks_.brokers_touched() + lost_.size() == 0 && !(orders_.separates() && skew()))
        return false;
    int broker = 0;
    const auto copies = [&] {
        if (judge_.last_target().second == world_.now()) broker = judge_.last_target().first;
        return broker != 0;
    };
    if (!world_.run_until(copies, orders_.lost_after() * 2) || disks_.touches(broker)) return false;
    const uint64_t kind = rng_.below(3);
    if (kind == 0 && may_lose(broker)) {
        lose(broker);
        return true;
    }
    judge_.on_damaged(broker);
    if (kind == 1) disks_.fail_second_directory(broker);
    if (kind != 1) disks_.fill_device(broker);
    return true;
}

/// Replica counts stay even, and bytes do not. The balancer ignores less than 16 MiB.
bool RepairRun::load_one_broker() {
    const Brokers sound = sound_brokers();
    if (loaded_ || orders_.mode != BalancerOrders::Mode::Continuous || sound.size() < kReplicas)
        return false;
    const int32_t brokers = static_cast<int32_t>(judge_.active().size());
    const int16_t factor = rng_.chance(1, 4) ? 2 : 1;
    if (!ballast_.create(kLargeTopic, brokers * 2 / factor, factor)) return false;
    loaded_ = true;
    // Otherwise the goal `replicas` would even out the bytes along with the counts.
    Instant busy = world_.now();
    poll(seconds(20), [&] {
        if (judge_.runs_plan()) busy = world_.now();
        return world_.now() > busy + seconds(2);
    });
    const metadata::ImagePtr image = watch_.newest_image();
    std::vector<int32_t> held;
    for (const auto& [index, partition] : image->topics.find(kLargeTopic)->partitions) {
        if (partition->has_replica(NodeId(sound.front()))) held.push_back(index.value);
    }
    if (held.empty()) return false;
    const int64_t bytes = kLargeExcessBytes * brokers / (brokers - factor);
    for (const int32_t index : held) {
        ballast_.load({kLargeTopic, index},
                      bytes / std::ssize(held) / static_cast<int64_t>(kLargeBatchBytes) + 1,
                      kLargeBatchBytes);
    }
    wait_until("loading one broker", [this] { return !ballast_.is_loading(); });
    return true;
}

void RepairRun::mend() {
    disks_.mend();
    Brokers down = std::exchange(lost_, {});
    for (const int32_t broker : down)
        cut_off(broker, false);
    for (int broker = 1; broker <= brokers_; ++broker) {
        if (!disks_.touches(broker) || std::ranges::count(down, broker) > 0) continue;
        const std::string& second = cluster_.node(broker).log_dirs().at(1);
        if (disks_.state(broker, second) != DiskFaults::State::Failed &&
            !cluster_.node(broker).node().shard().log_dirs().any_offline()) {
            continue;
        }
        take_down(broker, false);
        down.push_back(broker);
    }
    bring_back(down);
}

void RepairRun::count_plans() {
    for (const auto& [id, plan] : plans_.book().plans()) {
        if (plan.phase != plans::PlanPhase::Done) continue;
        if (plan.reason.starts_with("disk")) coverage_.add(Covered::DiskPlan);
        if (plan.reason.starts_with("bytes")) coverage_.add(Covered::BytesPlan);
    }
}

/// With the faults gone, the cluster has every acknowledged record, and no throttle of a plan.
void RepairRun::finish() {
    ballast_.stop();
    set_config("balancer.paused", "true");
    judge_.hold("the balancer is paused");
    mend();
    for (const auto& [type, resource, key] : throttles_left_)
        alter_config(type, resource, key, std::nullopt);
    end_user_plan();
    // A plan puts back the values that it has found.
    wait_until("the end of all plans",
               [this] { return grants_in(*watch_.newest_image()).empty(); });
    for (const auto& [type, resource, key] : throttles_left_)
        alter_config(type, resource, key, std::nullopt);
    if (!poll(seconds(60), [this] { return judge_.activity().empty(); }))
        world_.fail(kExitLiveness, "P4", "a minute after the faults: " + judge_.activity());
    crowd_.drain(no_groups_);
    verify();
    count_plans();
}

RunReport run_repair_seed(uint64_t seed, bool trace, const std::string& commit, int shards,
                          const PlantedFault* fault) {
    return RepairRun(seed, shards, fault)
        .run(trace, fmt::format("repair seed={} commit={}", seed, commit));
}

}  // namespace millrace::sim
