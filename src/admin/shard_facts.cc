// src/admin/shard_facts.cc: what one shard tells for metrics, as values that may travel.
#include "admin/shard_facts.h"

#include "millrace/broker/log_dirs.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"

namespace millrace::admin {

ShardFacts facts_of(broker::Shard& shard) {
    ShardFacts facts;
    facts.partitions.reserve(shard.partition_count());
    shard.for_each_partition([&](broker::Partition& partition) {
        if (partition.offline()) return;
        facts.partitions.push_back({partition.name().topic, partition.name().partition.value, partition.is_leader(),
                                    partition.log().size_bytes(), partition.log().log_start_offset().value,
                                    partition.high_watermark().value, partition.follower_lag(), partition.traffic()});
        facts.parked_writes += partition.parked_writes();
        facts.parked_deletions += partition.parked_deletions();
    });
    facts.requests = shard.request_times().read();
    facts.unclean_elections = shard.unclean_elections();
    facts.parked_fetches = shard.parked_fetches().size();
    facts.messages_sent = shard.shards().messages_sent();
    facts.parts_at_home = shard.shards().part_counts().at_home;
    facts.parts_away = shard.shards().part_counts().away;
    facts.dedup = shard.dedup_windows().figures();
    for (const auto& dir : shard.log_dirs().dirs()) {
        if (dir->online) facts.journals[dir->path] = dir->store->journal_figures();
    }
    facts.shares = broker::share_figures(shard);
    facts.client_reports = shard.client_telemetry().reports(shard.env().clock.now());
    facts.telemetry = shard.client_telemetry().counts();
    return facts;
}

}  // namespace millrace::admin
