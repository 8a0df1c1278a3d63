// tests/unit/coordinator/share_streams_print.h: share and streams messages as one line of text.
#pragma once

#include <string>

#include "millrace/coordinator/group_request.h"
#include "millrace/wire/gen/share_group_current_member_assignment_value.h"
#include "millrace/wire/gen/share_group_member_metadata_value.h"
#include "millrace/wire/gen/share_group_metadata_value.h"
#include "millrace/wire/gen/share_group_state_partition_metadata_value.h"
#include "millrace/wire/gen/streams_group_current_member_assignment_value.h"
#include "millrace/wire/gen/streams_group_member_metadata_value.h"
#include "millrace/wire/gen/streams_group_metadata_value.h"
#include "millrace/wire/gen/streams_group_target_assignment_member_value.h"
#include "millrace/wire/gen/streams_group_topology_value.h"
#include "unit/coordinator/group_print.h"

namespace millrace::coordinator {

/// "0_1 1_1", with "@epoch" where the list has epochs.
template <class Entries>
std::string tasks_text(const Entries& entries) {
    std::string text;
    for (const auto& entry : entries) {
        for (size_t i = 0; i < entry.partitions.size(); ++i) {
            text += fmt::format("{}{}_{}", text.empty() ? "" : " ", entry.subtopology_id,
                                entry.partitions[i]);
            if constexpr (requires { entry.assignment_epochs; }) {
                if (!entry.assignment_epochs->empty())
                    text += fmt::format("@{}", entry.assignment_epochs->at(i));
            }
        }
    }
    return text;
}
template <class Entries>
std::string roles_text(const Entries& active, const Entries& standby, const Entries& warmup) {
    return fmt::format("[{}|{}|{}]", tasks_text(active), tasks_text(standby), tasks_text(warmup));
}
template <class Lists>
std::string roles_text(const Lists& lists) {
    return roles_text(lists.active_tasks, lists.standby_tasks, lists.warmup_tasks);
}

inline std::string share_value_text(int16_t type, const Buffer& bytes) {
    if (type == 10) {
        std::string text = "topics";
        const auto v = decode_value<wire::ShareGroupMemberMetadataValue>(bytes);
        for (const auto& name : v.subscribed_topic_names)
            text += " " + name;
        return text;
    }
    if (type == 11) {
        const auto v = decode_value<wire::ShareGroupMetadataValue>(bytes);
        return fmt::format("epoch {}{}", v.epoch, v.metadata_hash == 0 ? " hash 0" : "");
    }
    if (type == 14) {
        const auto v = decode_value<wire::ShareGroupCurrentMemberAssignmentValue>(bytes);
        return fmt::format("epoch {} previous {} {}", v.member_epoch, v.previous_member_epoch,
                           partitions_text(v.assigned_partitions));
    }
    const auto v = decode_value<wire::ShareGroupStatePartitionMetadataValue>(bytes);
    std::string text =
        fmt::format("initializing {} initialized {}", partitions_text(v.initializing_topics),
                    partitions_text(v.initialized_topics));
    for (const auto& topic : v.deleting_topics)
        text += " deleting " + topic.topic_name;
    return text;
}

inline std::string streams_value_text(int16_t type, const Buffer& bytes) {
    if (type == 17) {
        const auto v = decode_value<wire::StreamsGroupMetadataValue>(bytes);
        std::string text =
            fmt::format("epoch {}{} validated {}", v.epoch, v.metadata_hash == 0 ? " hash 0" : "",
                        v.validated_topology_epoch);
        for (const auto& config : *v.last_assignment_configs)
            text += fmt::format(" {}={}", config.key, config.value);
        return text;
    }
    if (type == 19) {
        const auto v = decode_value<wire::StreamsGroupMemberMetadataValue>(bytes);
        return fmt::format("process {} instance {}", v.process_id, v.instance_id.value_or("-"));
    }
    if (type == 21)
        return roles_text(decode_value<wire::StreamsGroupTargetAssignmentMemberValue>(bytes));
    if (type == 22) {
        const auto v = decode_value<wire::StreamsGroupCurrentMemberAssignmentValue>(bytes);
        return fmt::format(
            "epoch {} previous {} state {} {} revoking {}", v.member_epoch, v.previous_member_epoch,
            v.state, roles_text(v),
            roles_text(v.active_tasks_pending_revocation, v.standby_tasks_pending_revocation,
                       v.warmup_tasks_pending_revocation));
    }
    const auto v = decode_value<wire::StreamsGroupTopologyValue>(bytes);
    return fmt::format("epoch {} subtopologies {}", v.epoch, v.subtopologies.size());
}

/// For a group of any type. Types 12, 13 and 20 have the layouts of 6 and 7.
inline std::string any_value_text(int16_t type, const Buffer& bytes) {
    if (type == 12 || type == 20) return value_text(6, bytes);
    if (type == 13) return value_text(7, bytes);
    if (type >= 10 && type <= 15) return share_value_text(type, bytes);
    return type >= 17 ? streams_value_text(type, bytes) : value_text(type, bytes);
}

inline std::string text_of(const StepResult& r) { return error_text(r.error_code); }
inline std::string text_of(const wire::StreamsGroupTopologyDescriptionUpdateResponse& r) {
    return error_text(r.error_code);
}
inline std::string text_of(const wire::ShareGroupHeartbeatResponse& r) {
    if (r.error_code != 0) return error_text(r.error_code);
    return fmt::format("ok epoch {} interval {} assignment {}", r.member_epoch,
                       r.heartbeat_interval_ms,
                       r.assignment ? partitions_text(r.assignment->topic_partitions) : "null");
}
template <class Described>
std::string described_text(const Described& g) {
    if (g.error_code != 0) return error_text(g.error_code);
    return fmt::format("{} {}/{}", g.group_state, g.group_epoch, g.assignment_epoch);
}
inline std::string text_of(const wire::ShareGroupDescribeResponse& r) {
    std::string text = described_text(r.groups.at(0));
    for (const auto& m : r.groups[0].members)
        text += " " + m.member_id + partitions_text(m.assignment.topic_partitions);
    return text;
}
template <class Topics>
std::string results_text(int16_t error, const Topics& topics) {
    std::string text = error_text(error);
    for (const auto& topic : topics) {
        for (const auto& p : topic.partitions)
            text += fmt::format(" {}-{}={}", topic.topic_name, p.partition_index,
                                error_text(p.error_code));
    }
    return text;
}
inline std::string text_of(const wire::DescribeShareGroupOffsetsResponse& r) {
    return results_text(r.groups.at(0).error_code, r.groups.at(0).topics);
}
inline std::string text_of(const wire::AlterShareGroupOffsetsResponse& r) {
    return results_text(r.error_code, r.responses);
}
inline std::string text_of(const wire::DeleteShareGroupOffsetsResponse& r) {
    std::string text = error_text(r.error_code);
    for (const auto& topic : r.responses)
        text += fmt::format(" {}={}", topic.topic_name, error_text(topic.error_code));
    return text;
}
inline std::string text_of(const wire::StreamsGroupHeartbeatResponse& r) {
    if (r.error_code != 0) return error_text(r.error_code);
    std::string text = fmt::format(
        "ok epoch {} tasks {}", r.member_epoch,
        r.active_tasks ? roles_text(*r.active_tasks, *r.standby_tasks, *r.warmup_tasks) : "null");
    if (r.topology_description_required) text += " description required";
    if (r.partitions_by_user_endpoint) {
        text += fmt::format(" endpoints {}", r.endpoint_information_epoch);
        for (const auto& entry : *r.partitions_by_user_endpoint) {
            text += " " + entry.user_endpoint.host;
            for (const auto& topic : entry.active_partitions) {
                for (const int32_t index : topic.partitions)
                    text += fmt::format(",{}-{}", topic.topic, index);
            }
        }
    }
    for (const auto& status : *r.status)
        text += fmt::format("\n   status {}: {}", status.status_code, status.status_detail);
    return text;
}
inline std::string text_of(const wire::StreamsGroupDescribeResponse& r) {
    const auto& g = r.groups.at(0);
    std::string text = described_text(g);
    if (g.error_code != 0) return text;
    for (const auto& part : *g.topology->subtopologies) {
        for (const auto* list : {&part.repartition_source_topics, &part.state_changelog_topics}) {
            for (const auto& topic : *list)
                text += fmt::format(" {}:{}", topic.name, topic.partitions);
        }
    }
    for (const auto& m : g.members)
        text += fmt::format(" {}{}->{}", m.member_id, roles_text(m.assignment),
                            roles_text(m.target_assignment));
    text += fmt::format(" description {}", g.topology_description_status);
    if (g.topology_description)
        text += " " + g.topology_description->subtopologies.at(0).nodes.at(0).name;
    return text;
}

inline std::string step_text(
    const wire::InitializeShareGroupStateRequest::InitializeStateData& topic) {
    std::string text = "initialize";
    for (const auto& p : topic.partitions)
        text += fmt::format(" {}:{}(epoch {} at {})", topic.topic_id.low, p.partition,
                            p.state_epoch, p.start_offset);
    return text;
}
inline std::string step_text(const wire::DeleteShareGroupStateRequest::DeleteStateData& topic) {
    return fmt::format("delete {} partitions of {}", topic.partitions.size(), topic.topic_id.low);
}
inline std::string step_text(const wire::CreateTopicsRequest::CreatableTopic& topic) {
    return fmt::format("create {} partitions {} replicas {}", topic.name, topic.num_partitions,
                       topic.replication_factor);
}
template <class Response, class Step>
std::string text_of(const WithStep<Response, Step>& outcome) {
    std::string text = text_of(outcome.response);
    for (const auto& topic : outcome.step.topics)
        text += "\n   then " + step_text(topic);
    return text;
}

}  // namespace millrace::coordinator
