// src/coordinator/streams_describe.cc: descriptions of streams groups, endpoints and topologies.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "coordinator/streams_commands.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::coordinator {

namespace {

using Response = wire::StreamsGroupDescribeResponse;

constexpr int16_t kDescriptionsFrom = 1;  // of the heartbeat and of StreamsGroupDescribe
constexpr size_t kDescriptionBytesMax = size_t{1} << 20;
constexpr size_t kAllDescriptionsBytesMax = size_t{4} << 20;  // in one coordinator
constexpr Duration kDescriptionBackoffMin = seconds(30);
constexpr Duration kDescriptionBackoffMax = seconds(3600);
enum class DescriptionStatus : int8_t { NotStored = 1, Error = 2, Available = 3 };

template <class Pair>
std::vector<Response::KeyValue> describe_pairs(const std::vector<Pair>& pairs) {
    std::vector<Response::KeyValue> result;
    for (const Pair& pair : pairs) {
        auto& entry = result.emplace_back();
        entry.key = pair.key;
        entry.value = pair.value;
    }
    return result;
}

std::vector<Response::TopicInfo> describe_topics(const std::vector<InternalTopic>& topics,
                                                 const ConfiguredTopology* decided) {
    std::map<std::string, const InternalTopic*> sorted;
    for (const InternalTopic& topic : topics)
        sorted[topic.name] = &topic;
    std::vector<Response::TopicInfo> result;
    for (const auto& [name, topic] : sorted) {
        auto& entry = result.emplace_back();
        entry.name = name;
        entry.partitions = decided == nullptr ? topic->partitions : decided->partitions.at(name);
        entry.replication_factor = topic->replication_factor;
        entry.topic_configs = describe_pairs(topic->topic_configs);
    }
    return result;
}

Response::Topology describe_topology(const StreamsGroup& group, const metadata::Image& image) {
    const ConfiguredTopology configured = configure_topology(group.topology, image);
    const ConfiguredTopology* decided =
        group.validated() && configured.ready() ? &configured : nullptr;
    Response::Topology result;
    result.epoch = group.topology->epoch;
    auto& list = result.subtopologies.emplace();
    for (const auto& [id, part] : group.topology->subtopologies) {
        auto& entry = list.emplace_back();
        entry.subtopology_id = id;
        entry.source_topics = part.source_topics;
        entry.repartition_sink_topics = part.repartition_sink_topics;
        std::ranges::sort(entry.source_topics);
        std::ranges::sort(entry.repartition_sink_topics);
        entry.repartition_source_topics = describe_topics(part.repartition_source_topics, decided);
        entry.state_changelog_topics = describe_topics(part.state_changelog_topics, decided);
    }
    return result;
}

std::vector<Response::TaskOffset> describe_offsets(const TaskOffsets& offsets) {
    std::vector<Response::TaskOffset> result;
    for (const auto& [task, offset] : offsets) {
        auto& entry = result.emplace_back();
        entry.subtopology_id = task.subtopology;
        entry.partition = task.partition;
        entry.offset = offset;
    }
    return result;
}

Response::Assignment describe_tasks(const Tasks& tasks) {
    Response::Assignment result;
    list_tasks(tasks, result.active_tasks, result.standby_tasks, result.warmup_tasks);
    return result;
}

Response::Member describe_member(const StreamsGroup& group, const std::string& id,
                                 const TaskReports& reports) {
    const auto& [stored, current] = *group.member(id);
    Response::Member entry;
    entry.member_id = id;
    entry.member_epoch = current.epoch;
    entry.instance_id = stored.instance_id;
    entry.rack_id = stored.rack_id;
    entry.client_id = stored.client_id;
    entry.client_host = stored.client_host;
    entry.topology_epoch = stored.topology_epoch;
    entry.process_id = stored.process_id;
    if (stored.user_endpoint) {
        auto& endpoint = entry.user_endpoint.emplace();
        endpoint.host = stored.user_endpoint->host;
        endpoint.port = stored.user_endpoint->port;
    }
    entry.client_tags = describe_pairs(stored.client_tags);
    if (const auto report = reports.find(id); report != reports.end()) {
        entry.task_offsets = describe_offsets(report->second.offsets);
        entry.task_end_offsets = describe_offsets(report->second.end_offsets);
    }
    entry.assignment = describe_tasks(current.assigned);
    entry.target_assignment = describe_tasks(group.target_of(id));
    return entry;
}

/// The update request and the describe response encode a description alike.
DescriptionStatus add_description(const StreamsSoftState& soft, Response::DescribedGroup& into) {
    if (!soft.description) return DescriptionStatus::NotStored;
    wire::Reader reader(soft.description->view());
    Response::TopologyDescription description;
    if (!description.decode(reader, kDescriptionsFrom)) return DescriptionStatus::Error;
    into.topology_description = std::move(description);
    return DescriptionStatus::Available;
}

void describe_group(const GroupContext& context, const StreamsGroup& group, bool with_description,
                    Response::DescribedGroup& into) {
    const StreamsSoftState none;
    const auto found = context.streams_groups.find(into.group_id);
    const StreamsSoftState& soft = found == context.streams_groups.end() ? none : found->second;
    into.group_state = group.state_name();
    into.group_epoch = group.metadata.epoch;
    into.assignment_epoch = group.target_epoch;
    into.assignor_name = "sticky";
    if (group.topology) into.topology = describe_topology(group, *context.image);
    for (const auto& [id, member] : group.members)
        into.members.push_back(describe_member(group, id, soft.reports));
    if (with_description)
        into.topology_description_status = static_cast<int8_t>(add_description(soft, into));
}

/// The input partitions of the active tasks, or of the others.
std::vector<wire::StreamsGroupHeartbeatResponse::TopicPartition> input_partitions(
    const Topology& topology, const metadata::Image& image, const Tasks& tasks, bool active) {
    std::map<std::string, std::vector<int32_t>> by_subtopology;
    for (const auto& [task, role] : tasks) {
        if ((role == TaskRole::Active) == active)
            by_subtopology[task.subtopology].push_back(task.partition);
    }
    std::vector<wire::StreamsGroupHeartbeatResponse::TopicPartition> result;
    for (auto& [id, indexes] : by_subtopology) {
        const auto part = topology.subtopologies.find(id);
        if (part == topology.subtopologies.end()) continue;
        for (const std::string_view name : input_topics(part->second)) {
            const auto* topic = image.topics.find(name);
            if (topic == nullptr) continue;
            const auto end =
                std::ranges::lower_bound(indexes, static_cast<int32_t>(topic->partitions.size()));
            if (end == indexes.begin()) continue;
            auto& entry = result.emplace_back();
            entry.topic = name;
            entry.partitions.assign(indexes.begin(), end);
        }
    }
    return result;
}

Refusal try_to_store(GroupContext& context,
                     const wire::StreamsGroupTopologyDescriptionUpdateRequest& request) {
    if (!context.settings->streams.stores_descriptions) return {ErrorCode::UnsupportedVersion};
    if (is_blank(request.member_id)) return invalid_request("MemberId can't be empty.");
    if (is_blank(request.group_id)) return invalid_request("GroupId can't be empty.");
    const Group* known = context.state().find(request.group_id, GroupType::Streams);
    if (known == nullptr)
        return group_not_found(context.state(), request.group_id, GroupType::Streams);
    const StreamsGroup& group = *known->streams;
    if (!group.members.contains(request.member_id))
        return unknown_member(request.group_id, request.member_id);
    if (!group.topology || group.topology->epoch != request.topology_epoch) {
        return invalid_request("TopologyEpoch is not the topology epoch of the group.");
    }
    wire::Writer writer;
    request.topology_description.encode(writer, 0);
    const Buffer bytes = writer.finish_flat();
    size_t total = bytes.size();
    for (const auto& [id, soft] : context.streams_groups) {
        if (soft.description && id != request.group_id) total += soft.description->size();
    }
    if (bytes.size() > kDescriptionBytesMax || total > kAllDescriptionsBytesMax) {
        return {ErrorCode::StreamsTopologyDescriptionUpdateFailed,
                fmt::format("The description has {} bytes. A coordinator stores at most {} bytes "
                            "for one group and {} for all.",
                            bytes.size(), kDescriptionBytesMax, kAllDescriptionsBytesMax)};
    }
    context.streams_groups[request.group_id].description = Buffer::copy_of(bytes.view());
    return {};
}

}  // namespace

void run_command(const GroupCommand& command, const wire::StreamsGroupDescribeRequest& request) {
    const GroupState& state = command.context.core.committed();
    Response response;
    for (const std::string& id : request.group_ids) {
        auto& entry = response.groups.emplace_back();
        entry.group_id = id;
        if (id.empty()) {
            entry.error_code = code(ErrorCode::InvalidGroupId);
        } else if (const Group* known = state.find(id, GroupType::Streams)) {
            describe_group(command.context, *known->streams, request.include_topology_description,
                           entry);
        } else {
            group_not_found(state, id, GroupType::Streams).put_into(entry);
        }
    }
    command.respond_now(std::move(response));
}

std::vector<wire::StreamsGroupHeartbeatResponse::EndpointToPartitions> partitions_by_endpoint(
    const StreamsGroup& group, const metadata::Image& image) {
    std::vector<wire::StreamsGroupHeartbeatResponse::EndpointToPartitions> result;
    for (const auto& [id, member] : group.members) {
        const auto& endpoint = member->metadata.user_endpoint;
        if (!endpoint) continue;
        auto& entry = result.emplace_back();
        entry.user_endpoint.host = endpoint->host;
        entry.user_endpoint.port = endpoint->port;
        const Tasks& tasks = member->current.assigned;
        entry.active_partitions = input_partitions(*group.topology, image, tasks, true);
        entry.standby_partitions = input_partitions(*group.topology, image, tasks, false);
    }
    return result;
}

bool ask_for_description(const GroupCommand& command, StreamsSoftState& soft) {
    if (!command.context.settings->streams.stores_descriptions || soft.description) return false;
    if (command.caller.version < kDescriptionsFrom || command.tick.now < soft.description_ask_at)
        return false;
    soft.description_backoff = std::clamp(soft.description_backoff + soft.description_backoff,
                                          kDescriptionBackoffMin, kDescriptionBackoffMax);
    soft.description_ask_at = command.tick.now + soft.description_backoff;
    return true;
}

void run_command(const GroupCommand& command,
                 const wire::StreamsGroupTopologyDescriptionUpdateRequest& request) {
    wire::StreamsGroupTopologyDescriptionUpdateResponse response;
    const Refusal wrong = try_to_store(command.context, request);
    if (wrong.refused()) wrong.put_into(response);
    command.respond({}, std::move(response));
}

}  // namespace millrace::coordinator
