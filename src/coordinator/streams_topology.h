// src/coordinator/streams_topology.h: a streams group's topology, and its partition counts.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/group_rules.h"
#include "coordinator/streams_tasks.h"
#include "millrace/wire/gen/streams_group_heartbeat_request.h"
#include "millrace/wire/gen/streams_group_topology_value.h"

namespace millrace::coordinator {

enum class StreamsStatus : int8_t {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
    MissingClientTags = 6,
};

using Subtopology = wire::StreamsGroupTopologyValue::Subtopology;
using InternalTopic = wire::StreamsGroupTopologyValue::TopicInfo;

struct Topology {
    explicit Topology(const wire::StreamsGroupTopologyValue& value);

    int32_t epoch = 0;
    std::map<std::string, Subtopology> subtopologies;  // by id
    /// The subtopology that reads each source or repartition topic.
    std::map<std::string, std::string> readers;
    friend bool operator==(const Topology&, const Topology&) = default;
};
using TopologyPtr = std::shared_ptr<const Topology>;

wire::StreamsGroupTopologyValue topology_value(
    const wire::StreamsGroupHeartbeatRequest::Topology& sent);

struct SubtopologyTasks {
    int32_t count = 0;
    bool stateful = false;
};
using TaskCounts = std::map<std::string, SubtopologyTasks>;
bool is_task_of(const TaskCounts& counts, const TaskId& task);

/// A topology, applied to the topics of one image.
struct ConfiguredTopology {
    TopologyPtr topology;
    int64_t metadata_hash = 0;
    Refusal invalid;                      // heartbeats fail with it
    std::optional<StreamsStatus> status;  // why the group must wait
    std::string status_detail;
    std::map<std::string, int32_t> partitions;            // by topic
    std::map<std::string, const InternalTopic*> missing;  // points into `topology`
    TaskCounts tasks;                                     // empty unless ready

    bool ready() const { return !invalid.refused() && !status; }
};

ConfiguredTopology configure_topology(TopologyPtr topology, const metadata::Image& image);
/// The source and repartition source topics.
std::set<std::string> input_topics(const Subtopology& subtopology);
/// For a status: the first few items, and the number of the others.
std::string summarize(const std::set<std::string>& items);

}  // namespace millrace::coordinator
