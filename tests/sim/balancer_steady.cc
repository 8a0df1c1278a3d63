// tests/sim/balancer_steady.cc: a settled cluster makes no move while its load stays the same.
#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "sim/balancer_run.h"

namespace millrace::sim {

namespace {

/// At the default delay the balancer averages traffic over half an hour.
constexpr Duration kSteadyWarmUp = seconds(2 * 3600);
constexpr Duration kSteadyReactionMax = seconds(3600);

/// The partitions of the broker that is the preferred leader of most.
std::vector<int32_t> busiest_share(const metadata::TopicImage& topic) {
    std::map<NodeId, std::vector<int32_t>> led;
    for (const auto& [index, partition] : topic.partitions)
        led[partition->replicas.front()].push_back(index.value);
    const auto count = [](const auto& entry) { return entry.second.size(); };
    return std::ranges::max_element(led, {}, count)->second;
}

}  // namespace

void BalancerRun::stay_steady() {
    SteadyLoad& load = steady_load_.emplace(world_, cluster_, kReplicas);
    while (join()) {}
    world_.run_for(kSteadyWarmUp);
    settle();

    judge_.hold("the cluster has settled and its load is steady");
    const uint64_t bytes = load.acked_bytes();
    const uint64_t failures = load.failures();
    world_.run_for(steady_);
    world_.check(load.failures() == failures && load.acked_bytes() > bytes, "steady",
                 fmt::format("{} batches failed without a fault", load.failures() - failures));
    world_.say(
        fmt::format("watch: no move while {} bytes were written", load.acked_bytes() - bytes));
    judge_.release();

    // A balancer that has stopped measuring makes no move either.
    const uint64_t changes = coverage_.of(Covered::Leadership);
    const metadata::ImagePtr image = watch_.newest_image();
    for (const int32_t partition : busiest_share(*image->topics.find(SteadyLoad::kTopic)))
        load.heat(partition);
    if (poll(kSteadyReactionMax, [&] { return coverage_.of(Covered::Leadership) > changes; }))
        return;
    world_.fail(kExitLiveness, "B6",
                "one broker has most of the traffic, and no leader changes: " + status().reason);
}

}  // namespace millrace::sim
