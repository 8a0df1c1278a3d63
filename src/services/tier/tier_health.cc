// src/services/tier/tier_health.cc: verdicts from catalogs and from failed reads.
#include "services/tier/tier_health.h"

#include <fmt/core.h>

#include <utility>

#include "millrace/env/clock.h"
#include "millrace/tiering/expiry.h"
#include "millrace/tiering/presence.h"
#include "services/tier/tier_continuations.h"
#include "services/tier/tier_leading.h"

namespace millrace::services {

void TierHealth::on_read_failed(const tiering::PartitionId& id, Offset offset,
                                std::string problem) {
    failures_.erase(id);
    if (problem.empty() || context_.replica(id) == nullptr) return;
    failures_[id] = {offset, std::move(problem),
                     context_.shard().env().clock.now() + kFailureLasts};
}

void TierHealth::on_replica_gone(const tiering::PartitionId& id) {
    failures_.erase(id);
    verdicts_.erase(id);
}

std::vector<broker::UnreadablePartition> TierHealth::unreadable() {
    std::vector<broker::UnreadablePartition> all;
    for (const auto& [id, replica] : context_.replicas()) {
        std::string problem = problem_of(replica);
        if (!problem.empty()) all.push_back({replica.state.name, std::move(problem)});
    }
    return all;
}

std::string TierHealth::problem_of(const TierReplica& replica) {
    const tiering::PartitionId id = replica.name.id();
    const broker::ReplicaState& state = replica.state;
    if (state.awaits_store) return continuations_.problem_of(id);
    if (leads_tiered(replica) && replica.ready) {
        const WallMs now = context_.shard().env().clock.wall();
        if (const auto first = tiering::first_disowned(leader_view(replica, state), now)) {
            return fmt::format(
                "the store has records from offset {0} on, but the log starts at {1} for no known "
                "reason. If they are to be deleted: millrace topic trim {2} --partition {3} "
                "--before {1}",
                first->value, state.log_start.value, replica.name.topic, id.index.value);
        }
    }
    if (!state.is_leader || state.log_start >= state.local_start) return {};
    if (!replica.ready) {
        verdicts_.erase(id);
        const std::string reason = context_.why_not_ready(replica);
        return "the remote segments are not known yet" + (reason.empty() ? "" : ": " + reason);
    }
    if (const std::string& problem = problem_in_catalog(replica); !problem.empty()) return problem;
    const auto found = failures_.find(id);
    if (found == failures_.end()) return {};
    const Failure& failure = found->second;
    if (failure.offset < state.log_start || context_.shard().env().clock.now() >= failure.until)
        return {};
    return fmt::format("a read at offset {} failed: {}", failure.offset.value, failure.problem);
}

const std::string& TierHealth::problem_in_catalog(const TierReplica& replica) {
    const broker::ReplicaState& state = replica.state;
    const auto [place, is_new] = verdicts_.try_emplace(replica.name.id());
    Verdict& verdict = place->second;
    std::tuple basis(replica.catalog->revision(), state.log_start, state.local_start, state.epochs);
    if (!is_new && verdict.basis == basis) return verdict.problem;
    verdict = {std::move(basis), {}};
    if (const auto found =
            tiering::first_unreadable(leader_view(replica, state), replica.mounted)) {
        verdict.problem = fmt::format(
            "{} offsets {} to {}",
            found->has_segment ? "the store lacks intact objects of" : "no remote segment has",
            found->range.from.value, found->range.until.value - 1);
    }
    return verdict.problem;
}

}  // namespace millrace::services
