// src/coordinator/soft_state.h: what share and streams groups keep in memory only.
//
// A new coordinator starts without it, and heartbeats fill it again.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "coordinator/group_state.h"
#include "coordinator/streams_tasks.h"

namespace millrace::coordinator {

struct ConfiguredTopology;

struct ShareSoftState {
    struct Attempt {
        int32_t epoch = 0;
        Instant deadline;
    };
    /// Nothing has happened that could need a new epoch or an initialization.
    bool settled = false;
    std::map<PartitionKey, Attempt> attempts;  // initializations under way
    std::map<Uuid, Instant> deletions;         // under way, with their deadlines
};

/// What a member of a streams group has reported of its state stores.
struct TaskReport {
    struct Warmup {
        int64_t lowest_lag = INT64_MAX;
        Instant lowered_at;
    };
    TaskOffsets offsets;
    TaskOffsets end_offsets;
    std::map<TaskId, Warmup> warmups;
};
using TaskReports = std::map<std::string, TaskReport>;  // by member

struct StreamsSoftState {
    struct Creation {
        Instant retry_at;
        std::string error;  // of the last attempt
    };
    std::shared_ptr<const ConfiguredTopology> configured;
    bool topics_changed = false;                // since `configured` was computed
    std::map<std::string, Creation> creations;  // of missing internal topics
    TaskReports reports;
    std::optional<std::string> shutdown_requester;
    int32_t endpoint_epoch = 0;

    std::optional<Buffer> description;  // an encoded TopologyDescription
    Instant description_ask_at{};
    Duration description_backoff{};
};

}  // namespace millrace::coordinator
