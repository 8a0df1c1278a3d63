// tests/sim/share/stage.cc: lookups of leaders, and waiting.
#include "sim/share/stage.h"

#include "millrace/broker/partition.h"

namespace millrace::sim::share {

Stage::Stage(World& of, const ClusterOptions& options, const ClusterFaults& faults, uint64_t seed)
    : world(of),
      cluster(world, options, seed),
      model(world),
      nodes(world, cluster),
      nemesis(world, cluster, nodes, model, faults) {}

const metadata::TopicImage* Stage::topic(std::string_view name) {
    return nodes.newest_image()->topics.find(name);
}

int32_t Stage::partition_count(std::string_view name) {
    const metadata::TopicImage* image = topic(name);
    return image == nullptr ? 0 : static_cast<int32_t>(image->partitions.size());
}

Process* Stage::leader_of(std::string_view name, int32_t partition) {
    const auto* image = nodes.newest_image()->topics.partition(name, PartitionIndex(partition));
    return image != nullptr && image->has_leader() ? &cluster.node(image->leader.value) : nullptr;
}

Term Stage::term(Process& process, std::string_view name, int32_t partition) {
    if (!is_running(process) || topic(name) == nullptr) return {};
    const broker::Partition* replica =
        process.partition(topic(name)->id, PartitionIndex(partition));
    if (replica == nullptr) return {};
    return {process.incarnation(), replica->leader_epoch().value,
            replica->is_leader() && !replica->offline()};
}

bool Stage::is_newest(const Term& term, std::string_view name, int32_t partition) {
    const auto* image = nodes.newest_image()->topics.partition(name, PartitionIndex(partition));
    return term.leads && term.leader_epoch == image->leader_epoch.value;
}

bool Stage::leads_alone(Process& process, std::string_view name, int32_t partition) {
    for (Process* other : cluster.all_servers()) {
        if (other != &process && term(*other, name, partition).leads) return false;
    }
    return is_newest(term(process, name, partition), name, partition);
}

void Stage::wait(const char* invariant, const std::function<std::string()>& why_not) {
    constexpr Duration kWaitMax = seconds(60);
    const Instant deadline = world.now() + kWaitMax;
    for (std::string why = why_not(); !why.empty(); why = why_not()) {
        if (world.now() > deadline) world.fail(kExitLiveness, invariant, why);
        world.run_for(milliseconds(200));
    }
}

void Stage::expect_retriable(const Client& client, int16_t error) {
    const auto code = static_cast<ErrorCode>(error);
    world.check(code == ErrorCode::NotCoordinator || code == ErrorCode::CoordinatorNotAvailable ||
                    code == ErrorCode::CoordinatorLoadInProgress,
                "I26", client.name() + " got " + error_code_name(code));
}

}  // namespace millrace::sim::share
