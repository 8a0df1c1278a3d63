// src/services/tier/tier_reuse.cc: the logs that lead without a listing of the store.
#include "services/tier/tier_reuse.h"

#include <algorithm>

#include "millrace/broker/log_health.h"
#include "millrace/env/clock.h"
#include "millrace/tiering/continuation.h"

namespace millrace::services {

bool has_only_catalog(broker::Shard& shard, const tiering::PartitionId& id) {
    const auto* topic = shard.image().topics.find(tiering::kMetadataTopic);
    if (topic == nullptr || topic->partitions.empty()) return false;
    const auto* state = topic->partition(
        tiering::metadata_partition_of(id, static_cast<int32_t>(topic->partitions.size())));
    return state != nullptr && state->replicas.size() == 1 &&
           state->has_replica(shard.config().node_id);
}

void TierReuse::on_replica(const TierReplica& replica) {
    const tiering::PartitionId id = replica.name.id();
    const broker::ReplicaState& state = replica.state;
    if (!leads_tiered(replica) || !seen_.insert(id).second) return;
    if (state.unlisted_from) {
        unlisted_[id] = {*state.unlisted_from, true};
        return;
    }
    if (state.leader_epoch <= LeaderEpoch(0) || !has_only_catalog(context_.shard(), id)) return;
    const bool has_epoch = !state.epochs.empty() && state.epochs.back().epoch == state.leader_epoch;
    unlisted_[id] = {has_epoch ? state.epochs.back().start_offset : state.log_end};
    store_later();
}

void TierReuse::on_replica_gone(const tiering::PartitionId& id) {
    seen_.erase(id);
    unlisted_.erase(id);
}

void TierReuse::on_wait_ended(const TierReplica& replica, bool is_listed) {
    // That listing has looked only beyond the log's present end.
    const tiering::PartitionId id = replica.name.id();
    if (replica.state.unlisted_from && !seen_.contains(id)) return;
    seen_.insert(id);
    if (is_listed) return;
    unlisted_.try_emplace(id, Unlisted{replica.state.log_end});
    store(id);
}

void TierReuse::on_segment(const TierReplica& replica, const tiering::RemoteSegment& segment) {
    const auto unlisted = unlisted_.find(replica.name.id());
    if (unlisted == unlisted_.end() || segment.end < unlisted->second.from ||
        tiering::is_own_upload(*replica.catalog, replica.lineage(), segment))
        return;
    const Offset first = std::max(segment.start, unlisted->second.from);
    log_error(
        kLeadingLog,
        "{}: the store has earlier records at offsets {}-{}, which this log lacks and uses again",
        replica.name.to_string(), first.value, segment.end.value);
    broker::report_lacking(context_.shard(), replica.state.name, {first.value, segment.end.value});
}

void TierReuse::on_listing_ended(const tiering::PartitionId& id, bool is_complete) {
    if (!needs_listing(id)) return;
    if (!is_complete) return store(id);
    if (unlisted_.extract(id).mapped().is_stored)
        broker::note_unlisted(context_.shard(), context_.replica(id)->state.name, std::nullopt);
    timer_.cancel();
    if (!unlisted_.empty()) store_later();
}

void TierReuse::store(const tiering::PartitionId& id) {
    Unlisted& unlisted = unlisted_.at(id);
    if (!std::exchange(unlisted.is_stored, true))
        broker::note_unlisted(context_.shard(), context_.replica(id)->state.name, unlisted.from);
}

void TierReuse::store_later() {
    const env::Env& env = context_.shard().env();
    timer_.arm_if_earlier(env.timers, env.clock.now() + kStoreDelay, [this] {
        for (const auto& entry : unlisted_)
            store(entry.first);
    });
}

}  // namespace millrace::services
