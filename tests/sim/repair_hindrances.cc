// tests/sim/repair_hindrances.cc: what users and other tools do to a damaged cluster.
#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "millrace/wire/gen/alter_partition_reassignments_response.h"
#include "sim/repair_run.h"

namespace millrace::sim {

namespace {

using metadata::ConfigResource;

constexpr int64_t kCrawlRate = 100;  // bytes per second
constexpr uint64_t kCrawlBytesMin = 30'000;
constexpr Duration kSubmitPatience = seconds(3);
constexpr const char* kOutdatedTopic = "ballast-outdated";

}  // namespace

std::vector<RepairRun::Placed> RepairRun::resting_partitions() {
    std::vector<Placed> resting;
    const metadata::ImagePtr image = watch_.newest_image();
    for (const auto& [index, partition] : image->topics.find(Ballast::kTopic)->partitions) {
        if (partition->is_reassigning() || !partition->has_leader()) continue;
        const plans::TopicPartition name{Ballast::kTopic, index.value};
        resting.push_back({name, broker_ids(partition->replicas),
                           disks_.bytes_of(partition->leader.value, name.to_string())});
    }
    std::ranges::stable_sort(resting, std::greater(), &Placed::bytes);
    return resting;
}

RepairRun::Brokers RepairRun::sound_brokers() {
    Brokers brokers = shuffled(judge_.active());
    std::erase_if(brokers, [this](int32_t id) { return disks_.touches(id); });
    return brokers;
}

RepairRun::Brokers RepairRun::unusable_brokers() {
    Brokers brokers = lost_;
    for (const int32_t id : judge_.active()) {
        if (disks_.touches(id)) brokers.push_back(id);
    }
    return shuffled(brokers);
}

RepairRun::Brokers RepairRun::with_one_of(const Brokers& replicas, const Brokers& brokers) {
    for (const int32_t in : brokers) {
        if (std::ranges::count(replicas, in) > 0) continue;
        for (const int32_t out : shuffled(replicas)) {
            Brokers to = replicas;
            std::ranges::replace(to, out, in);
            if (domains_.keeps(replicas, to)) return to;
        }
    }
    return {};
}

/// As kafka-reassign-partitions.sh does: without a plan, a throttle or a condition.
bool RepairRun::reassign(const plans::TopicPartition& name, const Brokers& to) {
    if (to.empty()) return false;
    world_.say(fmt::format("tool: moves {} to {}", name.to_string(), fmt::join(to, ",")));
    wire::AlterPartitionReassignmentsRequest request;
    request.timeout_ms = 3000;
    auto& topic = request.topics.emplace_back();
    topic.name = name.topic;
    auto& partition = topic.partitions.emplace_back();
    partition.partition_index = name.partition;
    partition.replicas = to;
    judge_.on_tool_move(name, to);
    progress_.on_tool_move(name);
    const auto response = operator_.call_now<wire::AlterPartitionReassignmentsResponse>(request, 0);
    return response && response->error_code == 0 &&
           response->responses.at(0).partitions.at(0).error_code == 0;
}

/// A run has one plan of a user. It is given up if the cluster does not take it soon.
bool RepairRun::start_user_plan(std::vector<plans::PlannedMove> moves, int64_t throttle) {
    if (judge_.active().size() < kReplicas) return false;
    plans_.create_topic(kReplicas);
    const plans::StoredPlan plan = draft_user_plan(std::move(moves), throttle);
    user_plan_ = plan.id;
    const auto is_stored = [&] {
        return (plans_.refresh() && plans_.book().find(plan.id) != nullptr) || plans_.store(plan);
    };
    if (!poll(kSubmitPatience, is_stored)) return false;
    const plans::StoredPlan stored = *plans_.book().find(plan.id);
    return poll(kSubmitPatience, [&] { return plans_.submit(stored) == ErrorCode::None; });
}

void RepairRun::end_user_plan() {
    if (user_plan_.empty()) return;
    wait_until("taking over the user's plan", [this] {
        if (!plans_.refresh()) return false;
        const plans::StoredPlan* plan = plans_.book().find(user_plan_);
        if (plan == nullptr || plans::is_over(plan->phase)) return true;
        if (!plans_.take_over(user_plan_, false)) return false;
        cancel_as_command(user_plan_);
        return true;
    });
}

/// As after a reassignment whose throttle nobody removed.
bool RepairRun::leave_throttle() {
    if (!throttles_left_.empty()) return false;
    const auto set = [this](ConfigResource type, const std::string& resource, const char* suffix,
                            const std::string& value) {
        for (const std::string side : {"leader", "follower"}) {
            const std::string key = side + ".replication.throttled." + suffix;
            throttles_left_.emplace(type, resource, key);
            alter_config(type, resource, key, value);
        }
    };
    const std::string rate = std::to_string(kCrawlRate);
    const bool cluster_wide = rng_.chance(1, 4);
    if (cluster_wide) set(ConfigResource::Broker, "", "rate", rate);
    for (const int32_t broker : cluster_wide ? Brokers{} : judge_.active())
        set(ConfigResource::Broker, std::to_string(broker), "rate", rate);
    progress_.on_rates();
    if (rng_.chance(2, 3)) return true;
    set(ConfigResource::Topic, Ballast::kTopic, "replicas", "*");
    progress_.on_limited(Ballast::kTopic);
    return true;
}

/// A user's plan whose throttle lets it run for longer than the run.
bool RepairRun::crawl() {
    if (!user_plan_.empty()) return false;
    std::vector<plans::PlannedMove> moves;
    for (const Placed& one : resting_partitions()) {
        const Brokers to = with_one_of(one.replicas, sound_brokers());
        if (to.empty() || one.bytes < kCrawlBytesMin || moves.size() == 2) continue;
        moves.push_back({one.name, one.replicas, to, {}, static_cast<int64_t>(one.bytes)});
    }
    return !moves.empty() && start_user_plan(std::move(moves), kCrawlRate);
}

/// A user's plan whose first wave has a damaged target.
bool RepairRun::stall_plan() {
    if (!user_plan_.empty()) return false;
    std::vector<plans::PlannedMove> moves;
    for (const Placed& one : resting_partitions()) {
        const Brokers to =
            with_one_of(one.replicas, moves.empty() ? unusable_brokers() : sound_brokers());
        if (to.empty() || moves.size() == 2) continue;
        moves.push_back({one.name,
                         one.replicas,
                         to,
                         {},
                         static_cast<int64_t>(one.bytes),
                         static_cast<int32_t>(moves.size())});
    }
    return !moves.empty() && start_user_plan(std::move(moves), rng_.chance(1, 2) ? 0 : 50'000);
}

bool RepairRun::move_to_damage() {
    const std::vector<Placed> resting = resting_partitions();
    if (resting.empty()) return false;
    const Placed& one = resting[rng_.below(resting.size())];
    return reassign(one.name, with_one_of(one.replicas, unusable_brokers()));
}

bool RepairRun::move_by_tool() {
    const std::vector<Placed> resting = resting_partitions();
    if (resting.empty()) return false;
    const Placed& one = resting[rng_.below(resting.size())];
    return reassign(one.name, with_one_of(one.replicas, sound_brokers()));
}

/// The second wave of a user's plan raises a replication factor, which the balancer never does.
/// Before that, or at about that time, the topic is created again or another tool moves it.
bool RepairRun::outdate_plan() {
    const Brokers sound = sound_brokers();
    const std::vector<Placed> resting = resting_partitions();
    if (!user_plan_.empty() || sound.size() < kReplicas || resting.empty()) return false;
    const Placed& slow = resting.front();
    const Brokers slow_to = with_one_of(slow.replicas, sound);
    const Brokers from{sound[0], sound[1]};
    const plans::TopicPartition name{kOutdatedTopic, 0};
    if (slow_to.empty() || !ballast_.create(name.topic, 1, 2, from)) return false;
    const auto bytes = static_cast<int64_t>(std::max(slow.bytes, kCrawlBytesMin));
    if (!start_user_plan({{slow.name, slow.replicas, slow_to, {}, bytes, 0},
                          {name, from, {sound[0], sound[1], sound[2]}, {}, 0, 1}},
                         bytes / 2)) {
        return false;
    }
    world_.run_for(world_.random_delay(seconds(2)));
    const Brokers other{sound[0], sound.back()};
    const uint64_t kind = rng_.below(3);
    if (kind == 0) return reassign(name, other);
    return ballast_.remove(name.topic) &&
           ballast_.create(name.topic, 1, 2, kind == 1 ? from : other);
}

bool RepairRun::skew() {
    create_skewed_topic();
    return true;
}

}  // namespace millrace::sim
