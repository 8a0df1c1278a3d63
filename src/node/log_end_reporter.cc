// src/node/log_end_reporter.cc: when the shards are asked for their log ends.
#include "node/log_end_reporter.h"

#include <algorithm>

#include "millrace/broker/log_health.h"
#include "millrace/broker/shards.h"

namespace millrace::node {

void LogEndReporter::start() {
    started_ = true;
    broker::start_kept_checks(shard_, [this, alive = alive_.watch()] {
        if (alive) on_news_(false);
    });
    gather();
}

void LogEndReporter::on_image(const metadata::Changes& changes) {
    if (!started_ || changes.empty()) return;
    broker::update_kept_checks(shard_, changes);
    for (const auto& [topic, indexes] : changes.partitions) {
        for (const PartitionIndex index : indexes) {
            const metadata::PartitionImage* state = shard_.image().topics.partition(topic, index);
            if (state != nullptr && !state->has_leader() &&
                state->has_replica(shard_.config().node_id))
                return gather();
        }
    }
}

void LogEndReporter::on_heartbeat() {
    const bool has_damage = started_ && !broker::log_health(shard_).damaged.empty();
    if ((has_damage || !report_.empty()) && !gathering_) gather();
}

void LogEndReporter::gather() {
    again_ = std::exchange(gathering_, true);
    if (again_) return;
    shard_.shards().call_all<broker::LogEnds>(
        [](broker::Shard& shard) { return broker::log_ends_to_report(shard); },
        [this, alive = alive_.watch()](const std::vector<broker::LogEnds>& of_shards) {
            if (!alive) return;
            gathering_ = false;
            std::vector<metadata::LogEnd> all;
            for (const broker::LogEnds& some : of_shards) {
                all.insert(all.end(), some.begin(), some.end());
            }
            // The others have their turn when these have leaders.
            std::ranges::stable_partition(all, &metadata::LogEnd::lost_records);
            all.resize(std::min(all.size(), metadata::kReportedLogsMax));
            const bool is_news = is_first_ || (all != report_ && !all.empty());
            report_ = std::move(all);
            if (is_news) on_news_(std::exchange(is_first_, false));
            if (again_) gather();
        });
}

}  // namespace millrace::node
