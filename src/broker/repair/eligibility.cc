// src/broker/repair/eligibility.cc: what a replica tells the controller about its log.
#include "broker/repair/eligibility.h"

#include <algorithm>

#include "millrace/broker/log_dirs.h"
#include "millrace/broker/log_health.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/storage/earlier_producers.h"
#include "millrace/storage/presumed_gaps.h"
#include "millrace/storage/synced_acks.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {

metadata::LogEnd end_of(const storage::Log& log) {
    metadata::LogEnd end;
    end.topic_id = log.topic_id();
    end.partition = log.partition().partition;
    end.start = log.log_start_offset();
    end.high_watermark = log.high_watermark();
    end.end = log.log_end_offset();
    for (const storage::EpochEntry& entry : log.leader_epochs().entries()) {
        if (entry.start_offset >= end.end) break;
        // An epoch that only a doubted last batch has may be a flipped bit, and must win no
        // election.
        const storage::OffsetRange rest{entry.start_offset, end.end};
        if (end.last_epoch != kNoLeaderEpoch &&
            storage::damage_of(log).doubted.next(rest.begin) == rest &&
            !storage::has_several_batches(log, rest))
            break;
        if (end.last_epoch != kNoLeaderEpoch && entry.start_offset > end.high_watermark) {
            if (end.earlier_epochs.size() == metadata::kReportedEpochsMax)
                end.earlier_epochs.erase(end.earlier_epochs.begin());
            end.earlier_epochs.emplace_back(end.last_epoch, end.last_epoch_start);
        }
        end.last_epoch = entry.epoch;
        end.last_epoch_start = entry.start_offset;
    }
    end.lost_records = storage::damage_of(log).lost_end;
    end.was_synced = storage::has_synced_acks(log);
    // Only a follower gets lost producers back, so an equal log that has them should lead.
    end.damaged = storage::damage_of(log).needs_repair() || storage::lacks_earlier_producers(log);
    // As the leader it would delete records on the word of one file, so it is the last choice.
    if (storage::unconfirmed_of(log).start != kNoOffset) end.damaged = end.lost_records = true;
    return end;
}

bool gives_way(const storage::LogDamage& damage, const metadata::ClusterImage& cluster,
               const metadata::PartitionImage& state, NodeId self) {
    if (damage.lost_end) return true;
    const auto is_successor = [&](NodeId id) {
        return id != self && metadata::can_lead(cluster, state, id);
    };
    return damage.needs_repair() && std::ranges::any_of(state.isr, is_successor);
}

Status settle_lost_end(storage::Log& log, const metadata::PartitionImage& state, NodeId self,
                       std::optional<LeaderEpoch> followed_in, WallMs now) {
    const storage::LogDamage& known = storage::damage_of(log);
    if (!known.lost_end && known.committed_end == kNoOffset) return {};
    const bool alone = state.replicas.size() == 1;
    // It has joined the ISR and taken over in one change, as at the end of a reassignment. An
    // election by log ends has an epoch without a leader before it.
    const bool takes_over =
        !known.lost_end && followed_in && followed_in->value + 1 == state.leader_epoch.value;
    // An unclean election is the order to go on without the records.
    if (state.leader == self && !takes_over &&
        (alone || state.recovery == metadata::LeaderRecoveryState::Recovered)) {
        MILLRACE_TRY(storage::reserve_lost_offsets(log, now));
    }
    storage::LogDamage damage = storage::damage_of(log);
    // Its registration has removed it from every ISR that has a leader.
    const bool in_sync = state.has_leader() && state.in_isr(self);
    if (in_sync) damage.committed_end = kNoOffset;
    if (in_sync || alone || !metadata::is_relied_on(state, self)) damage.lost_end = false;
    return storage::store_damage(log, damage);
}

Status settle_log_start(storage::Log& log, const metadata::PartitionImage& state, NodeId self,
                        WallMs now) {
    if (state.leader == self) return storage::take_unconfirmed_start(log, now);
    // The leader may have admitted it before answering its first fetch, but not with a lower start.
    const bool in_sync = state.has_leader() && state.in_isr(self);
    return in_sync ? storage::compare_unconfirmed_start(log, log.log_start_offset()) : Status{};
}

LogEnds log_ends_to_report(Shard& shard) {
    LogEnds ends;
    const NodeId self = shard.config().node_id;
    for (const auto& [id, topic] : shard.image().topics.by_id) {
        for (const auto& [index, state] : topic->partitions) {
            const bool relied_on = metadata::is_relied_on(*state, self);
            if (!state->has_replica(self) || (state->replicas.size() == 1 && relied_on) ||
                shard.shards().owner(id, index) != shard.shards().here()) {
                continue;
            }
            const bool asked = !state->has_leader() && !state->in_isr(self) &&
                               std::ranges::count(state->elr, self) == 0;
            Partition* partition = shard.partition(id, index);
            // A log that waits for its creation is empty, unless it is in an offline directory.
            if (asked && partition == nullptr && !shard.log_dirs().any_offline())
                ends.push_back({id, index, state->leader_epoch});
            if (partition == nullptr || partition->offline()) continue;
            const storage::LogDamage& damage = storage::damage_of(partition->log());
            if (asked || damage.lost_end) {
                ends.emplace_back(end_of(partition->log())).leader_epoch =
                    partition->leader_epoch();
            } else if (damage.needs_repair()) {
                ends.emplace_back(metadata::LogEnd{id, index, kNoLeaderEpoch}).damaged = true;
            }
        }
    }
    return ends;
}

}  // namespace millrace::broker
