// src/admin/shard_facts.h: what one shard tells for metrics, as values that may travel.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "millrace/broker/dedup_windows.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/request_times.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/share_figures.h"
#include "millrace/storage/journal.h"
#include "millrace/telemetry/client_telemetry.h"

namespace millrace::admin {

struct PartitionFacts {
    std::string topic;
    int32_t index = 0;
    bool leads = false;
    uint64_t log_bytes = 0;
    int64_t log_start = 0;
    int64_t high_watermark = 0;
    int64_t follower_lag = 0;
    broker::PartitionTraffic traffic;
};

struct ShardFacts {
    std::vector<PartitionFacts> partitions;
    std::vector<broker::RequestTimes::Kind> requests;
    uint64_t unclean_elections = 0;
    uint64_t parked_fetches = 0;
    uint64_t parked_writes = 0;
    uint64_t parked_deletions = 0;
    uint64_t messages_sent = 0;  // to other shards
    uint64_t parts_at_home = 0;
    uint64_t parts_away = 0;
    broker::DedupFiguresByTopic dedup;
    std::map<std::string, storage::JournalFigures> journals;  // by log directory
    broker::ShareFigures shares;
    telemetry::TelemetryCounts telemetry;
    std::vector<std::shared_ptr<const telemetry::ClientReport>> client_reports;
};

/// On the shard's own thread.
ShardFacts facts_of(broker::Shard& shard);

}  // namespace millrace::admin
