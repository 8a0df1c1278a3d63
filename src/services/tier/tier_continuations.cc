// src/services/tier/tier_continuations.cc: the driver of tiering/continuation.h.
#include "services/tier/tier_continuations.h"

#include <utility>

#include "millrace/env/clock.h"
#include "millrace/tiering/continuation.h"
#include "services/tier/tier_ask.h"

namespace millrace::services {

std::string TierContinuations::problem_of(const tiering::PartitionId& id) const {
    const auto found = attempts_.find(id);
    return found == attempts_.end() ? std::string() : found->second.problem;
}

void TierContinuations::on_replica(const TierReplica& replica) {
    const tiering::PartitionId id = replica.name.id();
    if (!replica.state.awaits_store || !replica.ready) return on_replica_gone(id);
    const LeaderEpoch epoch = replica.state.leader_epoch;
    if (const auto known = attempts_.find(id); known != attempts_.end()) {
        if (known->second.leader_epoch == epoch) return;
        attempts_.erase(known);
    }
    attempts_.try_emplace(id, epoch);
    find(id);
}

void TierContinuations::find(const tiering::PartitionId& id) {
    Attempt& attempt = attempts_.at(id);
    const tiering::Catalog& catalog = *context_.replica(id)->catalog;
    if (catalog.open_mark()) return retry(id, "a switch-off of tiering is not decided yet");
    const tiering::RemoteSegment* last =
        tiering::segment_to_continue(catalog, attempt.leader_epoch);
    if (last == nullptr) return begin(id, std::nullopt);
    if (last->missing) {
        return begin(id, tiering::continued_log(catalog, tiering::recorded_epochs(catalog, *last),
                                                last->end + 1));
    }
    reads_.find_replica_start({id.topic_id, id.index, last->end, tiering::last_epoch_of(*last), {}},
                              Reply<broker::ReplicaStart>([this, id, alive = attempt.alive.watch()](
                                                              broker::ReplicaStart found) {
                                  if (alive) on_found(id, std::move(found));
                              }));
}

void TierContinuations::on_found(const tiering::PartitionId& id, broker::ReplicaStart found) {
    if (found.error != ErrorCode::None) return retry(id, found.reason);
    const auto epochs = tiering::LeaderEpochs::from_text(found.epoch_checkpoint.text());
    if (!epochs.ok()) return retry(id, epochs.status().message());
    tiering::LogBeginning beginning =
        tiering::continued_log(*context_.replica(id)->catalog, epochs->entries(), found.end);
    beginning.producer_snapshot = std::move(found.producer_snapshot);
    begin(id, std::move(beginning));
}

void TierContinuations::begin(const tiering::PartitionId& id,
                              std::optional<tiering::LogBeginning> beginning) {
    Attempt& attempt = attempts_.at(id);
    if (beginning) {
        log_warn(kLeadingLog,
                 "{}: the leader's log is empty; it continues at offset {}, after the remote "
                 "segments",
                 context_.replica(id)->name.to_string(), beginning->offset.value);
    }
    broker::ContinueLogs::Part part;
    part.leader_epoch = attempt.leader_epoch;
    part.beginning = std::move(beginning);
    ask_tier_replica<broker::ContinueLogs>(context_.shard(), id, std::move(part),
                                           attempt.alive.watch(),
                                           [this, id](const broker::ContinueLogs::Part& answer) {
                                               if (answer.error != ErrorCode::None)
                                                   retry(id, error_code_name(answer.error));
                                           });
}

void TierContinuations::retry(const tiering::PartitionId& id, const std::string& problem) {
    Attempt& attempt = attempts_.at(id);
    const std::string text =
        "the leader's log is empty, and cannot continue after the remote segments: " + problem;
    if (std::exchange(attempt.problem, text).empty()) {
        log_warn(kLeadingLog, "{}: {}", context_.replica(id)->name.to_string(), text);
    }
    attempt.timer.arm_if_earlier(context_.shard().env().timers,
                                 context_.shard().env().clock.now() + kRetryDelay,
                                 [this, id] { find(id); });
}

}  // namespace millrace::services
