// tests/unit/coordinator/share_streams_requests.h: transcript commands of share and streams groups.
//
// All take g=GROUP. A task is "0_1"; a partition with its offset is "foo:0:42".
//   share id= epoch= [topics=]     share-describe     share-offsets     share-alter at=foo:0:42
//   share-unset topics=     prepare-delete     deleted topic=7
//   initialized topic=7 of=0,1 epoch= [failed=1]     created topic= [error=]
//   streams id= epoch= [inst= process= host= seen=ENDPOINT_EPOCH active= standby= warmup=
//           offsets=1_0:5 ends=1_0:9 shutdown=1 source=in topology=EPOCH creates=TOPICS]
//   streams-describe     description id= [topology= nodes=]
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "millrace/coordinator/group_request.h"
#include "unit/coordinator/group_machine.h"
#include "unit/coordinator/group_world.h"

namespace millrace::coordinator {

inline wire::StreamsGroupHeartbeatRequest streams_heartbeat_of(const Words& words) {
    wire::StreamsGroupHeartbeatRequest r;
    const auto epoch = static_cast<int32_t>(words.number("epoch", 0));
    if (epoch == 0) {
        r = streams_join(words.text("process", words.text("id")));
        r.topology->epoch = static_cast<int32_t>(words.number("topology", 0));
        r.topology->subtopologies[0].source_topics = {words.text("source", "in")};
    }
    r.member_id = words.text("id");
    r.member_epoch = epoch;
    r.instance_id = words.maybe("inst");
    r.shutdown_application = words.has("shutdown");
    r.endpoint_information_epoch = static_cast<int32_t>(words.number("seen", 0));
    if (words.has("host")) r.user_endpoint.emplace().host = words.text("host");
    for (const auto& [key, list] :
         {std::pair("active", &r.active_tasks), std::pair("standby", &r.standby_tasks),
          std::pair("warmup", &r.warmup_tasks)}) {
        if (words.has("active") || words.has(key)) list->emplace();
        for (const std::string& task : words.list(key)) {
            auto& entry = (*list)->emplace_back();
            entry.subtopology_id = task.substr(0, 1);
            entry.partitions = {std::stoi(task.substr(2))};
        }
    }
    for (const auto& [key, list] :
         {std::pair("offsets", &r.task_offsets), std::pair("ends", &r.task_end_offsets)}) {
        if (words.has(key)) list->emplace();
        for (const std::string& task : words.list(key)) {
            auto& entry = (*list)->emplace_back();
            entry.subtopology_id = task.substr(0, 1);
            entry.partition = std::stoi(task.substr(2));
            entry.offset = std::stoll(task.substr(task.find(':') + 1));
        }
    }
    r.group_id = words.text("g");
    return r;
}

inline std::optional<GroupRequest> streams_request_of(const Words& words) {
    if (words.verb() == "streams") return streams_heartbeat_of(words);
    if (words.verb() == "created")
        return InternalTopicsCreated{words.text("g"), {{words.text("topic"), words.text("error")}}};
    if (words.verb() == "streams-describe") {
        wire::StreamsGroupDescribeRequest r;
        r.group_ids = {words.text("g")};
        r.include_topology_description = true;
        return r;
    }
    if (words.verb() != "description") return std::nullopt;
    wire::StreamsGroupTopologyDescriptionUpdateRequest r;
    r.group_id = words.text("g");
    r.member_id = words.text("id");
    r.topology_epoch = static_cast<int32_t>(words.number("topology", 0));
    auto& nodes = r.topology_description.subtopologies.emplace_back().nodes;
    nodes.emplace_back().name = "source";
    for (int64_t i = 1; i < words.number("nodes", 1); ++i)
        nodes.emplace_back().name.assign(10'000, 'n');
    return r;
}

inline std::optional<GroupRequest> share_step_of(const Words& words) {
    if (words.verb() == "prepare-delete") return PrepareGroupDeletion{words.text("g")};
    if (words.verb() != "deleted" && words.verb() != "initialized") return std::nullopt;
    const Uuid id{0, static_cast<uint64_t>(words.number("topic", 0))};
    if (words.verb() == "deleted") return ShareStateDeleted{words.text("g"), {id}};
    ShareStateInitialized r{{}, !words.has("failed")};
    r.step.group_id = words.text("g");
    r.step.topics.emplace_back().topic_id = id;
    for (const std::string& index : words.list("of")) {
        auto& partition = r.step.topics[0].partitions.emplace_back();
        partition.partition = std::stoi(index);
        partition.state_epoch = static_cast<int32_t>(words.number("epoch", 0));
    }
    return r;
}

inline std::optional<GroupRequest> share_request_of(const Words& words) {
    if (words.verb() == "share") {
        wire::ShareGroupHeartbeatRequest r;
        r.group_id = words.text("g");
        r.member_id = words.text("id");
        r.member_epoch = static_cast<int32_t>(words.number("epoch", 0));
        if (words.has("topics")) r.subscribed_topic_names = words.list("topics");
        return r;
    }
    if (words.verb() == "share-describe") {
        wire::ShareGroupDescribeRequest r;
        r.group_ids = {words.text("g")};
        return r;
    }
    if (words.verb() == "share-offsets") {
        wire::DescribeShareGroupOffsetsRequest r;
        r.groups.emplace_back().group_id = words.text("g");
        return r;
    }
    if (words.verb() == "share-alter") {
        wire::AlterShareGroupOffsetsRequest r;
        r.group_id = words.text("g");
        for (const std::string& entry : words.list("at")) {
            auto& topic = r.topics.emplace_back();
            topic.topic_name = entry.substr(0, entry.find(':'));
            auto& partition = topic.partitions.emplace_back();
            partition.partition_index = std::stoi(entry.substr(entry.find(':') + 1));
            partition.start_offset = std::stoll(entry.substr(entry.rfind(':') + 1));
        }
        return r;
    }
    if (words.verb() != "share-unset") return share_step_of(words);
    wire::DeleteShareGroupOffsetsRequest r;
    r.group_id = words.text("g");
    for (const std::string& name : words.list("topics"))
        r.topics.emplace_back().topic_name = name;
    return r;
}

}  // namespace millrace::coordinator
