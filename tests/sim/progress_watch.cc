// tests/sim/progress_watch.cc: the work that is possible, and its deadlines.
#include "sim/progress_watch.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/plan_client.h"
#include "sim/plan_watch.h"

namespace millrace::sim {

namespace {

using DiskState = DiskFaults::State;

/// All are counted from the end of the delay.
constexpr Duration kRepairBeginsWithin = seconds(10);
constexpr Duration kRepairedWithin = seconds(40);
constexpr Duration kSeparatedWithin = seconds(60);
/// After a disk plan the balancer waits 90 s for the deletion of the moved files.
constexpr Duration kEvenedWithin = seconds(150);
/// The default high-water mark, and a margin for what the balancer counts differently.
constexpr double kCrowdedPercent = 85.5;
/// The manual tolerates 10% and 16 MiB.
constexpr int64_t kUnevenBytesMin = 17 << 20;
constexpr int64_t kUnevenPercentMin = 12;

bool is_among(const Domains::Brokers& brokers, int32_t id) {
    return std::ranges::count(brokers, id) > 0;
}

int64_t count_among(const Domains::Brokers& set, const Domains::Brokers& brokers) {
    return std::ranges::count_if(set, [&](int32_t id) { return is_among(brokers, id); });
}

bool runs_user_plan(const metadata::Image& image) {
    return std::ranges::any_of(grants_in(image), [](const plans::PlanGrant& grant) {
        return grant.origin == plans::PlanOrigin::User;
    });
}

}  // namespace

ProgressWatch::ProgressWatch(World& world, const Domains& domains, const BalancerOrders& orders,
                             const BalancerWatch& judge, const DiskFaults& disks,
                             Coverage& coverage)
    : world_(world),
      domains_(domains),
      orders_(orders),
      judge_(judge),
      disks_(disks),
      coverage_(coverage) {}

void ProgressWatch::on_tool_move(const plans::TopicPartition& name) {
    std::erase_if(due_since_, [&](const auto& due) { return due.first.first == name.to_string(); });
}

ProgressWatch::Copies ProgressWatch::copies_of(const plans::TopicPartition& name,
                                               const metadata::PartitionImage& partition) const {
    Copies copies{name, judge_.origin_of(name, partition), target_replicas(partition), {},
                  {},   partition.is_reassigning()};
    for (const NodeId id : partition.replicas) {
        const DiskState disk = disks_.state_of_replica(id.value, name.to_string());
        const bool in_sync = partition.in_isr(id);
        if (!is_among(active_, id.value) || disk == DiskState::Failed ||
            (disk == DiskState::Full && !in_sync)) {
            copies.broken.push_back(id.value);
        } else if (in_sync) {
            copies.intact.push_back(id.value);
        }
    }
    return copies;
}

std::optional<ProgressWatch::Brokers> ProgressWatch::find_set(
    const Copies& copies, const std::function<bool(const Brokers&)>& suits) const {
    Brokers brokers = copies.origin;
    for (const int32_t id : targets_) {
        if (!is_among(brokers, id) && !is_among(copies.broken, id)) brokers.push_back(id);
    }
    for (uint32_t chosen = 0; chosen < 1U << brokers.size(); ++chosen) {
        Brokers set;
        for (size_t i = 0; i < brokers.size(); ++i) {
            if ((chosen >> i & 1U) != 0) set.push_back(brokers[i]);
        }
        if (set.size() == copies.origin.size() && suits(set)) return set;
    }
    return std::nullopt;
}

void ProgressWatch::find_repair(const Copies& copies, std::vector<Work>& work) const {
    if (copies.broken.empty() || copies.intact.empty()) return;
    const bool never_ends = copies.moving && count_among(copies.target, copies.broken) > 0;
    const bool is_whole = copies.intact.size() >= copies.origin.size();
    if (!never_ends && is_whole) return;
    if (!never_ends && copies.moving && copies.name.topic == limited_) return;
    // Without the balancer's modes, a replica is replaced even if its domain is gone.
    Brokers kept = copies.origin;
    if (!orders_.separates())
        std::erase_if(kept, [&](int32_t id) { return is_among(copies.broken, id); });
    // A partition that has all its copies must keep them. Otherwise one more copy is progress, also
    // in a sound directory of the broken replica's own broker.
    const int64_t allowed =
        is_whole ? 0 : std::max<int64_t>(count_among(copies.origin, copies.broken) - 1, 0);
    Brokers must_leave = copies.broken;
    if (!is_whole) std::erase_if(must_leave, [this](int32_t id) { return is_among(targets_, id); });
    const auto better = find_set(copies, [&](const Brokers& set) {
        return count_among(set, must_leave) <= allowed && domains_.keeps(kept, set);
    });
    if (!better) return;
    work.push_back({"R1", Covered::RepairDue, copies.name.to_string(),
                    fmt::format("is on {} (target {}, intact {}, broken {}), and could be on {}",
                                fmt::join(copies.origin, ","), fmt::join(copies.target, ","),
                                fmt::join(copies.intact, ","), fmt::join(copies.broken, ","),
                                fmt::join(*better, ",")),
                    orders_.lost_after() + kRepairedWithin});
}

/// The goals after repair leave alone what is damaged, moving, or where an operator wants it.
bool ProgressWatch::is_free(const Copies& copies) const {
    return copies.is_healthy() && !judge_.was_moved_back(copies.name);
}

void ProgressWatch::find_separation(const Copies& copies, std::vector<Work>& work) const {
    if (!is_free(copies)) return;
    const auto better =
        find_set(copies, [&](const Brokers& set) { return domains_.improves(copies.origin, set); });
    if (!better) return;
    work.push_back({"R2", Covered::SeparationDue, copies.name.to_string(),
                    fmt::format("is on {}, and would be in more domains on {}",
                                fmt::join(copies.origin, ","), fmt::join(*better, ",")),
                    orders_.delay + kSeparatedWithin});
}

void ProgressWatch::find_disk_relief(const Copies& copies, std::vector<Work>& work) const {
    if (!is_free(copies)) return;
    const std::string folder = copies.name.to_string();
    for (const int32_t broker : copies.origin) {
        const auto directory =
            disks_.touches(broker) ? disks_.directory_of(broker, folder) : std::nullopt;
        if (!directory || disks_.bytes_of(broker, folder) == 0) continue;
        const double used = disks_.lasting_percent(broker, *directory);
        const auto leaves = [&](const Brokers& set) {
            return !is_among(set, broker) && domains_.keeps(copies.origin, set);
        };
        if (used < kCrowdedPercent) continue;
        if (!disks_.has_sound_directory(broker) && !find_set(copies, leaves)) continue;
        work.push_back({"R3", Covered::DiskDue, folder,
                        fmt::format("could leave {} of broker {}, which is {:.0f}% full",
                                    *directory, broker, used),
                        orders_.delay + kEvenedWithin});
        return;
    }
}

/// A large and a small partition of one topic could change places, which keeps all counts.
void ProgressWatch::find_exchange(const std::vector<Copies>& all, std::vector<Work>& work) const {
    if (targets_.empty()) return;
    std::map<int32_t, int64_t> load;
    std::map<plans::TopicPartition, int64_t> sizes;
    for (const Copies& copies : all) {
        if (copies.intact.empty()) continue;
        const auto size =
            static_cast<int64_t>(disks_.bytes_of(copies.intact.front(), copies.name.to_string()));
        sizes[copies.name] = size;
        for (const int32_t id : copies.target)
            load[id] += size;
    }
    int64_t average = 0;
    for (const int32_t id : targets_)
        average += load[id] / std::ssize(targets_);
    const int32_t fullest = std::ranges::max(targets_, {}, [&](int32_t id) { return load[id]; });
    const int64_t excess = load[fullest] - average;
    if (excess < kUnevenBytesMin || excess * 100 < average * kUnevenPercentMin) return;
    const auto may_go = [&](const Copies& copies, int32_t from, int32_t to) {
        Brokers set = copies.origin;
        std::ranges::replace(set, from, to);
        return is_free(copies) && is_among(copies.origin, from) && !is_among(copies.origin, to) &&
               domains_.keeps(copies.origin, set);
    };
    for (const Copies& large : all) {
        for (const Copies& small : all) {
            const int64_t gain = sizes[large.name] - sizes[small.name];
            if (large.name.topic != small.name.topic || gain * 4 < excess) continue;
            for (const int32_t other : targets_) {
                if (gain * 3 > (load[fullest] - load[other]) * 2 || load[other] > average) continue;
                if (!may_go(large, fullest, other) || !may_go(small, other, fullest)) continue;
                work.push_back({"R4", Covered::BytesDue, "the cluster",
                                fmt::format("has {} bytes on broker {} and {} on broker {}, and {} "
                                            "could change places with {}",
                                            load[fullest], fullest, load[other], other,
                                            large.name.to_string(), small.name.to_string()),
                                orders_.delay + kEvenedWithin});
                return;
            }
        }
    }
}

void ProgressWatch::check_deadline(const Work& work, Instant since) const {
    const Duration age = world_.now() - since;
    const bool never_begun = work.covered == Covered::RepairDue &&
                             age > orders_.lost_after() + kRepairBeginsWithin &&
                             judge_.last_repair() + orders_.lost_after() < since;
    if (age <= work.within && !never_begun) return;
    world_.fail(kExitLiveness, work.invariant,
                fmt::format("{}after {} s {} {}", never_begun ? "no repair has begun: " : "",
                            age.millis() / 1000, work.subject, work.text));
}

std::string ProgressWatch::check(const metadata::Image& image) {
    targets_ = active_ = judge_.active();
    std::erase_if(targets_, [this](int32_t id) { return !disks_.has_sound_directory(id); });
    std::vector<Copies> all;
    for (const auto& [id, topic] : image.topics.by_id) {
        for (const auto& [index, partition] : topic->partitions)
            all.push_back(copies_of({topic->name, index.value}, *partition));
    }
    // Only a repair runs beside another plan that takes long.
    const bool crawls =
        has_rates_ && judge_.runs_plan() && std::ranges::any_of(all, &Copies::moving);
    const bool separates = orders_.separates() && !runs_user_plan(image) && !crawls;
    const bool evens = separates && orders_.mode == BalancerOrders::Mode::Continuous;
    // Then no broker is responsible. The manual lists this among the balancer's limits.
    const auto* plans = image.topics.partition(placement::kPlansTopic, PartitionIndex(0));
    if (plans != nullptr && !plans->has_leader()) all.clear();
    std::vector<Work> work;
    for (const Copies& copies : all) {
        find_repair(copies, work);
        if (separates) find_separation(copies, work);
        if (evens) find_disk_relief(copies, work);
    }
    if (evens) find_exchange(all, work);

    auto earlier = std::exchange(due_since_, {});
    for (const Work& one : work) {
        const auto [due, is_new] = earlier.try_emplace({one.subject, one.invariant}, world_.now());
        due_since_.insert(*due);
        if (is_new) {
            world_.say(fmt::format("watch: {}: {} {}", one.invariant, one.subject, one.text));
            coverage_.add(one.covered);
        }
        check_deadline(one, due->second);
    }
    return work.empty() ? "" : work.front().subject + " " + work.front().text;
}

}  // namespace millrace::sim
