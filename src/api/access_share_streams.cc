// src/api/access_share_streams.cc: ACLs of the group coordinator's share and streams requests.
#include <algorithm>
#include <utility>
#include <vector>

#include "api/access_described.h"
#include "api/group_checks.h"
#include "millrace/coordinator/group_request.h"

namespace millrace::api {

namespace {

using DescribeOffsets = wire::DescribeShareGroupOffsetsResponse;

bool is_hidden(const RequestContext& context, std::string_view topic) {
    return !context.may_see(Operation::Describe, ResourceType::Topic, topic);
}

template <class Response, class Names>
bool need_topics(const RequestContext& context, Reply<Response>& reply, const Names& names) {
    return std::ranges::all_of(names, [&](std::string_view name) {
        return need(context, reply, Operation::Describe, ResourceType::Topic, name);
    });
}

/// Leaves only the id and the error.
template <class Group>
void hide_group(Group& group) {
    Group hidden;
    hidden.group_id = group.group_id;
    hidden.error_code = code(ErrorCode::TopicAuthorizationFailed);
    hidden.error_message = "The group uses a topic that the client may not describe.";
    group = std::move(hidden);
}

template <class Topic>
std::vector<Topic> take_denied(const RequestContext& context, Operation operation,
                               std::vector<Topic>& topics) {
    return take_out(topics, [&](const Topic& topic) {
        return !context.may(operation, ResourceType::Topic, topic.topic_name);
    });
}

template <class Topic>
void add_denied_offsets(const std::vector<Topic>& topics,
                        DescribeOffsets::DescribeShareGroupOffsetsResponseGroup& group) {
    for (const Topic& topic : topics) {
        auto& result = group.topics.emplace_back();
        result.topic_name = topic.topic_name;
        for (const int32_t index : topic.partitions) {
            auto& partition = result.partitions.emplace_back();
            partition.partition_index = index;
            partition.start_offset = -1;
            set_error(partition, ErrorCode::TopicAuthorizationFailed);
        }
    }
}

}  // namespace

bool admit(const RequestContext& context, wire::ShareGroupHeartbeatRequest& request,
           Reply<wire::ShareGroupHeartbeatResponse>& reply) {
    if (!serves_share_groups(context)) return true;
    if (!need(context, reply, Operation::Read, ResourceType::Group, request.group_id)) return false;
    if (!is_share_member_id(request.member_id) || !request.subscribed_topic_names) return true;
    return need_topics(context, reply, *request.subscribed_topic_names);
}

bool admit(const RequestContext& context, wire::ShareGroupDescribeRequest& request,
           Reply<wire::ShareGroupDescribeResponse>& reply) {
    if (!serves_share_groups(context)) return true;
    amend(reply, [context](wire::ShareGroupDescribeResponse& response) {
        const auto has_hidden = [&](const auto& member) {
            return std::ranges::any_of(member.assignment.topic_partitions, [&](const auto& topic) {
                return is_hidden(context, topic.topic_name);
            });
        };
        for (auto& group : response.groups) {
            if (std::ranges::any_of(group.members, has_hidden)) hide_group(group);
        }
    });
    return check_described(context, request.group_ids, reply);
}

bool admit(const RequestContext& context, wire::DescribeShareGroupOffsetsRequest& request,
           Reply<DescribeOffsets>& reply) {
    if (!serves_share_groups(context)) return true;
    auto refused = take_out(request.groups, [&](const auto& group) {
        return !context.may(Operation::Describe, ResourceType::Group, group.group_id);
    });
    decltype(request.groups) taken(request.groups.size());
    for (size_t i = 0; i < taken.size(); ++i) {
        auto& topics = request.groups[i].topics;
        if (topics) taken[i].topics = take_denied(context, Operation::Describe, *topics);
    }
    amend(reply, [context, refused = std::move(refused),
                  taken = std::move(taken)](DescribeOffsets& response) {
        MILLRACE_ASSERT(response.groups.size() == taken.size(),
                        "each group is answered in its place");
        for (size_t i = 0; i < taken.size(); ++i) {
            auto& group = response.groups[i];
            std::erase_if(group.topics,
                          [&](const auto& topic) { return is_hidden(context, topic.topic_name); });
            if (group.error_code == 0) add_denied_offsets(*taken[i].topics, group);
        }
        for (const auto& wanted : refused) {
            auto& group = response.groups.emplace_back();
            group.group_id = wanted.group_id;
            set_error(group, ErrorCode::GroupAuthorizationFailed);
        }
    });
    return true;
}

bool admit(const RequestContext& context, wire::AlterShareGroupOffsetsRequest& request,
           Reply<wire::AlterShareGroupOffsetsResponse>& reply) {
    if (!serves_share_groups(context)) return true;
    if (!need(context, reply, Operation::Read, ResourceType::Group, request.group_id)) return false;
    amend(reply, [taken = take_denied(context, Operation::Read, request.topics)](auto& response) {
        if (response.error_code != 0) return;
        for (const auto& topic : taken) {
            auto& result = response.responses.emplace_back();
            result.topic_name = topic.topic_name;
            for (const auto& wanted : topic.partitions) {
                auto& partition = result.partitions.emplace_back();
                partition.partition_index = wanted.partition_index;
                set_error(partition, ErrorCode::TopicAuthorizationFailed);
            }
        }
    });
    return true;
}

bool admit(const RequestContext& context, wire::DeleteShareGroupOffsetsRequest& request,
           Reply<wire::DeleteShareGroupOffsetsResponse>& reply) {
    if (!serves_share_groups(context)) return true;
    if (!need(context, reply, Operation::Delete, ResourceType::Group, request.group_id))
        return false;
    amend(reply, [taken = take_denied(context, Operation::Read, request.topics)](auto& response) {
        if (response.error_code != 0) return;
        for (const auto& topic : taken) {
            auto& result = response.responses.emplace_back();
            result.topic_name = topic.topic_name;
            set_error(result, ErrorCode::TopicAuthorizationFailed);
        }
    });
    return true;
}

bool admit(const RequestContext& context, wire::StreamsGroupHeartbeatRequest& request,
           Reply<wire::StreamsGroupHeartbeatResponse>& reply) {
    if (!serves_streams_groups(context)) return true;
    if (!need(context, reply, Operation::Read, ResourceType::Group, request.group_id)) return false;
    if (!request.topology || topology_name_fault(request)) return true;
    return need_topics(context, reply, topology_topics(request.topology->subtopologies));
}

bool admit(const RequestContext& context, wire::StreamsGroupDescribeRequest& request,
           Reply<wire::StreamsGroupDescribeResponse>& reply) {
    if (!serves_streams_groups(context)) return true;
    amend(reply, [context](wire::StreamsGroupDescribeResponse& response) {
        const auto hidden = [&](std::string_view name) { return is_hidden(context, name); };
        for (auto& group : response.groups) {
            if (!group.topology || !group.topology->subtopologies) continue;
            if (std::ranges::any_of(topology_topics(*group.topology->subtopologies), hidden))
                hide_group(group);
        }
    });
    return check_described(context, request.group_ids, reply);
}

bool admit(const RequestContext& context,
           wire::StreamsGroupTopologyDescriptionUpdateRequest& request,
           Reply<wire::StreamsGroupTopologyDescriptionUpdateResponse>& reply) {
    return !serves_streams_groups(context) ||
           need(context, reply, Operation::Read, ResourceType::Group, request.group_id);
}

}  // namespace millrace::api
