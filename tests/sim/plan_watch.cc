// tests/sim/plan_watch.cc: grants, forbidden moves and arrivals.
#include "sim/plan_watch.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/plan_client.h"

namespace millrace::sim {

namespace {

constexpr std::string_view kGrantConfig = "plan.authorization";

const metadata::PartitionImage* moved_by(const plans::PlannedMove& move,
                                         const metadata::Image& image) {
    return image.topics.partition(move.partition.topic, PartitionIndex(move.partition.partition));
}

/// A deleted partition has nothing left to do.
bool has_arrived(const plans::PlannedMove& move, const metadata::Image& image) {
    const metadata::PartitionImage* partition = moved_by(move, image);
    return partition == nullptr ||
           (!partition->is_reassigning() && broker_ids(partition->replicas) == move.to);
}

}  // namespace

std::vector<plans::PlanGrant> grants_in(const metadata::Image& image) {
    std::vector<plans::PlanGrant> grants;
    const metadata::ConfigMap& configs = image.configs.broker("");
    const auto found = configs.find(kGrantConfig);
    if (found == configs.end()) return grants;
    for (const auto& [origin, grant] : plans::read_grants(found->second))
        grants.push_back(grant);
    return grants;
}

std::string plan_configs_in(const metadata::Image& image) {
    std::string text;
    for (const auto& [target, configs] : image.configs.by_target) {
        for (const auto& [key, value] : *configs) {
            const bool throttle = key.find("replication.throttled") != std::string::npos ||
                                  key == "replica.alter.log.dirs.io.max.bytes.per.second";
            // Two plans that each subtract their entries may leave an empty list, the default.
            if ((!throttle && key != kGrantConfig) || value.empty()) continue;
            text += fmt::format("{}{} {}={}", text.empty() ? "" : "; ", target.name, key, value);
        }
    }
    return text;
}

void PlanWatch::on_drafted(const plans::StoredPlan& plan, const metadata::Image& image) {
    not_arrived_[plan.id] = plan.moves;
    on_image(image);
}

void PlanWatch::on_image(const metadata::Image& image) {
    for (auto& [id, moves] : not_arrived_) {
        std::erase_if(moves, [&](const auto& move) { return has_arrived(move, image); });
    }
    for (const plans::PlanGrant& grant : grants_in(image)) {
        if (grant.origin != plans::PlanOrigin::User || submitted_.contains(grant.plan)) continue;
        world_.fail(kExitSafety, "P1", grant.plan + " has a grant and was never submitted");
    }
    for (const plans::PlannedMove& move : forbidden_) {
        const metadata::PartitionImage* partition = moved_by(move, image);
        if (partition == nullptr || target_replicas(*partition) != move.to) continue;
        world_.fail(kExitSafety, "P1",
                    fmt::format("{} moves to {}, which nobody submitted",
                                move.partition.to_string(), fmt::join(move.to, ",")));
    }
}

void PlanWatch::check_done(const plans::StoredPlan& plan) const {
    const auto found = not_arrived_.find(plan.id);
    if (found == not_arrived_.end() || found->second.empty()) return;
    const plans::PlannedMove& move = found->second.front();
    world_.fail(kExitSafety, "P2",
                fmt::format("{} is done, but {} was never on {}", plan.id,
                            move.partition.to_string(), fmt::join(move.to, ",")));
}

}  // namespace millrace::sim
