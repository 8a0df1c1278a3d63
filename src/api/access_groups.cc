// src/api/access_groups.cc: rights on groups, and on the topics whose offsets they keep.
#include <optional>
#include <string>

#include "api/access.h"
#include "api/access_described.h"
#include "api/lookup.h"
#include "api/served_apis.h"
#include "millrace/wire/gen/consumer_group_describe_request.h"
#include "millrace/wire/gen/consumer_group_describe_response.h"
#include "millrace/wire/gen/consumer_group_heartbeat_request.h"
#include "millrace/wire/gen/consumer_group_heartbeat_response.h"
#include "millrace/wire/gen/delete_groups_request.h"
#include "millrace/wire/gen/delete_groups_response.h"
#include "millrace/wire/gen/describe_groups_request.h"
#include "millrace/wire/gen/describe_groups_response.h"
#include "millrace/wire/gen/find_coordinator_request.h"
#include "millrace/wire/gen/find_coordinator_response.h"
#include "millrace/wire/gen/heartbeat_request.h"
#include "millrace/wire/gen/heartbeat_response.h"
#include "millrace/wire/gen/join_group_request.h"
#include "millrace/wire/gen/join_group_response.h"
#include "millrace/wire/gen/leave_group_request.h"
#include "millrace/wire/gen/leave_group_response.h"
#include "millrace/wire/gen/list_groups_request.h"
#include "millrace/wire/gen/list_groups_response.h"
#include "millrace/wire/gen/offset_commit_request.h"
#include "millrace/wire/gen/offset_commit_response.h"
#include "millrace/wire/gen/offset_delete_request.h"
#include "millrace/wire/gen/offset_delete_response.h"
#include "millrace/wire/gen/offset_fetch_request.h"
#include "millrace/wire/gen/offset_fetch_response.h"
#include "millrace/wire/gen/sync_group_request.h"
#include "millrace/wire/gen/sync_group_response.h"

namespace millrace::api {

using Context = RequestContext;

namespace {

constexpr int16_t kGroupDenied = static_cast<int16_t>(ErrorCode::GroupAuthorizationFailed);
constexpr int16_t kTopicDenied = static_cast<int16_t>(ErrorCode::TopicAuthorizationFailed);

bool may_on_group(const Context& context, Operation operation, std::string_view group) {
    return context.may(operation, ResourceType::Group, group);
}

/// Whether the topic is known and must not be used so: of an id that nobody knows the handler tells.
template <class Topic>
bool is_denied(const Context& context, const Topic& topic, Operation operation, bool silently) {
    std::string_view name = topic.name;
    if (!topic.topic_id.is_zero()) {
        const auto* known = context.shard().image().topics.find(topic.topic_id);
        if (known == nullptr) return false;
        name = known->name;
    }
    return !(silently ? context.may_see(operation, ResourceType::Topic, name)
                      : context.may(operation, ResourceType::Topic, name));
}

/// A group's answers for the topics that its asker may not describe.
template <class Answer, class Topics>
void refuse_offsets(Answer& answer, const Topics& topics) {
    for (const auto& topic : topics) {
        auto& result = answer.topics.emplace_back();
        result.name = topic.name;
        if constexpr (requires { result.topic_id = topic.topic_id; }) result.topic_id = topic.topic_id;
        for (const int32_t index : topic.partition_indexes) {
            auto& entry = result.partitions.emplace_back();
            entry.partition_index = index;
            entry.committed_offset = -1;
            entry.metadata = "";
            entry.error_code = kTopicDenied;
        }
    }
}

}  // namespace

bool admit(const Context& context, wire::JoinGroupRequest& request,
           Reply<wire::JoinGroupResponse>& reply) {
    if (may_on_group(context, Operation::Read, request.group_id)) return true;
    constexpr int16_t kNullProtocolFrom = 7;
    wire::JoinGroupResponse response;
    response.error_code = kGroupDenied;
    if (context.version >= kNullProtocolFrom) response.protocol_name.reset();
    reply.send(std::move(response));
    return false;
}

bool admit(const Context& context, wire::HeartbeatRequest& request,
           Reply<wire::HeartbeatResponse>& reply) {
    return need(context, reply, Operation::Read, ResourceType::Group, request.group_id);
}

bool admit(const Context& context, wire::LeaveGroupRequest& request,
           Reply<wire::LeaveGroupResponse>& reply) {
    return need(context, reply, Operation::Read, ResourceType::Group, request.group_id);
}

bool admit(const Context& context, wire::SyncGroupRequest& request,
           Reply<wire::SyncGroupResponse>& reply) {
    constexpr int16_t kProtocolFrom = 5;
    // That is said first.
    if (context.version >= kProtocolFrom && (!request.protocol_type || !request.protocol_name)) {
        return true;
    }
    return need(context, reply, Operation::Read, ResourceType::Group, request.group_id);
}

bool admit(const Context& context, wire::OffsetCommitRequest& request,
           Reply<wire::OffsetCommitResponse>& reply) {
    const bool group_denied = !may_on_group(context, Operation::Read, request.group_id);
    wire::OffsetCommitResponse refused;
    for (const auto& topic : take_out(request.topics, [&](const auto& wanted) {
             return group_denied || is_denied(context, wanted, Operation::Read, false);
         })) {
        auto& result = refused.topics.emplace_back();
        result.name = topic.name;
        result.topic_id = topic.topic_id;
        for (const auto& partition : topic.partitions) {
            auto& entry = result.partitions.emplace_back();
            entry.partition_index = partition.partition_index;
            entry.error_code = group_denied ? kGroupDenied : kTopicDenied;
        }
    }
    if (group_denied || (!refused.topics.empty() && request.topics.empty())) {
        reply.send(std::move(refused));
        return false;
    }
    if (refused.topics.empty()) return true;
    amend(reply, [refused = std::move(refused)](wire::OffsetCommitResponse& response) mutable {
        for (auto& topic : refused.topics) response.topics.push_back(std::move(topic));
    });
    return true;
}

namespace {

/// Up to v7 the request is of one group, which stands in its own fields.
bool check_one_group(const Context& context, wire::OffsetFetchRequest& request,
                     Reply<wire::OffsetFetchResponse>& reply) {
    constexpr int16_t kTopErrorFrom = 2;
    if (!may_on_group(context, Operation::Describe, request.group_id)) {
        wire::OffsetFetchResponse response;
        response.error_code = kGroupDenied;
        if (context.version < kTopErrorFrom && request.topics) {
            refuse_offsets(response, *request.topics);
            for (auto& topic : response.topics) {
                for (auto& partition : topic.partitions) partition.error_code = kGroupDenied;
            }
        }
        reply.send(std::move(response));
        return false;
    }
    const auto denied_name = [context](const auto& topic) {
        return !context.may(Operation::Describe, ResourceType::Topic, topic.name);
    };
    const bool everything = !request.topics;
    wire::OffsetFetchResponse refused;
    if (!everything) refuse_offsets(refused, take_out(*request.topics, denied_name));
    amend(reply, [context, everything, refused = std::move(refused)](
                     wire::OffsetFetchResponse& response) mutable {
        if (everything) {
            std::erase_if(response.topics, [&](const auto& topic) {
                return !context.may_see(Operation::Describe, ResourceType::Topic, topic.name);
            });
        }
        for (auto& topic : refused.topics) response.topics.push_back(std::move(topic));
    });
    return true;
}

}  // namespace

bool admit(const Context& context, wire::OffsetFetchRequest& request,
           Reply<wire::OffsetFetchResponse>& reply) {
    constexpr int16_t kGroupsFrom = 8;
    if (context.version < kGroupsFrom) return check_one_group(context, request, reply);
    wire::OffsetFetchResponse refused;
    for (const auto& group : take_out(request.groups, [&](const auto& wanted) {
             return !may_on_group(context, Operation::Describe, wanted.group_id);
         })) {
        auto& answer = refused.groups.emplace_back();
        answer.group_id = group.group_id;
        answer.error_code = kGroupDenied;
    }
    if (request.groups.empty() && !refused.groups.empty()) {
        reply.send(std::move(refused));
        return false;
    }
    // The topics of each group that is left: asked for and denied, or everything there is.
    std::vector<wire::OffsetFetchResponse::OffsetFetchResponseGroup> extras;
    std::vector<bool> everything;
    for (auto& group : request.groups) {
        auto& extra = extras.emplace_back();
        everything.push_back(!group.topics.has_value());
        if (!group.topics) continue;
        refuse_offsets(extra, take_out(*group.topics, [&](const auto& topic) {
                           return is_denied(context, topic, Operation::Describe, false);
                       }));
    }
    amend(reply, [context, extras = std::move(extras), everything = std::move(everything),
                  refused = std::move(refused)](wire::OffsetFetchResponse& response) mutable {
        MILLRACE_ASSERT(response.groups.size() == extras.size(), "each group is answered in its place");
        for (size_t i = 0; i < extras.size(); ++i) {
            auto& group = response.groups[i];
            if (everything[i]) {
                std::erase_if(group.topics, [&](const auto& topic) {
                    return is_denied(context, topic, Operation::Describe, true);
                });
            }
            if (group.error_code != 0) continue;
            for (auto& topic : extras[i].topics) group.topics.push_back(std::move(topic));
        }
        for (auto& group : refused.groups) response.groups.push_back(std::move(group));
    });
    return true;
}

namespace {

enum class CoordinatorKey : int8_t { Group = 0, Transaction = 1, Share = 2 };

/// The code for a key whose coordinator the sender may not know; None: it may.
ErrorCode denied_key(const Context& context, int8_t type, std::string_view key) {
    if (type == static_cast<int8_t>(CoordinatorKey::Group)) {
        return may_on_group(context, Operation::Describe, key) ? ErrorCode::None
                                                               : ErrorCode::GroupAuthorizationFailed;
    }
    if (type != static_cast<int8_t>(CoordinatorKey::Transaction)) return ErrorCode::None;
    return context.may(Operation::Describe, ResourceType::TransactionalId, key)
               ? ErrorCode::None
               : ErrorCode::TransactionalIdAuthorizationFailed;
}

template <class Answer>
void refuse_coordinator(Answer& answer, ErrorCode error) {
    answer.error_code = code(error);
    answer.error_message.reset();
    answer.node_id = -1;
    answer.port = -1;
}

}  // namespace

bool admit(const Context& context, wire::FindCoordinatorRequest& request,
           Reply<wire::FindCoordinatorResponse>& reply) {
    constexpr int16_t kKeysFrom = 4;
    const bool share_denied = request.key_type == static_cast<int8_t>(CoordinatorKey::Share) &&
                              !may_on_cluster(context, Operation::ClusterAction);
    wire::FindCoordinatorResponse refused;
    if (context.version < kKeysFrom) {
        const ErrorCode error = denied_key(context, request.key_type, request.key);
        if (error == ErrorCode::None) return true;
        refuse_coordinator(refused, error);
        reply.send(std::move(refused));
        return false;
    }
    for (const std::string& key : take_out(request.coordinator_keys, [&](const std::string& wanted) {
             return share_denied || denied_key(context, request.key_type, wanted) != ErrorCode::None;
         })) {
        auto& answer = refused.coordinators.emplace_back();
        answer.key = key;
        refuse_coordinator(answer, share_denied ? ErrorCode::ClusterAuthorizationFailed
                                   : request.key_type == static_cast<int8_t>(CoordinatorKey::Group)
                                       ? ErrorCode::GroupAuthorizationFailed
                                       : ErrorCode::TransactionalIdAuthorizationFailed);
    }
    if (refused.coordinators.empty()) return true;
    if (request.coordinator_keys.empty()) {
        reply.send(std::move(refused));
        return false;
    }
    amend(reply, [refused = std::move(refused)](wire::FindCoordinatorResponse& response) mutable {
        for (auto& answer : refused.coordinators) response.coordinators.push_back(std::move(answer));
    });
    return true;
}

bool admit(const Context& context, wire::DescribeGroupsRequest& request,
           Reply<wire::DescribeGroupsResponse>& reply) {
    return check_described(context, request.groups, reply);
}

/// A group that is assigned a topic which must not be described is not shown.
bool admit(const Context& context, wire::ConsumerGroupDescribeRequest& request,
           Reply<wire::ConsumerGroupDescribeResponse>& reply) {
    amend(reply, [context](wire::ConsumerGroupDescribeResponse& response) {
        const auto hidden = [&](const auto& assignment) {
            return std::any_of(assignment.topic_partitions.begin(), assignment.topic_partitions.end(),
                               [&](const auto& topic) {
                                   return !context.may_see(Operation::Describe, ResourceType::Topic,
                                                           topic.topic_name);
                               });
        };
        for (auto& group : response.groups) {
            const bool hides = std::any_of(
                group.members.begin(), group.members.end(), [&](const auto& member) {
                    return hidden(member.assignment) || hidden(member.target_assignment);
                });
            if (!hides) continue;
            group.error_code = kTopicDenied;
            group.error_message =
                "The group has described topic(s) that the client is not authorized to describe.";
            group.members.clear();
        }
    });
    return check_described(context, request.group_ids, reply);
}

bool admit(const Context& context, wire::ListGroupsRequest&, Reply<wire::ListGroupsResponse>& reply) {
    if (context.may_see(Operation::Describe, ResourceType::Cluster, security::kClusterResource)) {
        return true;
    }
    amend(reply, [context](wire::ListGroupsResponse& response) {
        std::erase_if(response.groups, [&](const auto& group) {
            return !context.may_see(Operation::Describe, ResourceType::Group, group.group_id);
        });
    });
    return true;
}

bool admit(const Context& context, wire::DeleteGroupsRequest& request,
           Reply<wire::DeleteGroupsResponse>& reply) {
    wire::DeleteGroupsResponse refused;
    for (const std::string& group : take_out(request.groups_names, [&](const std::string& wanted) {
             return !may_on_group(context, Operation::Delete, wanted);
         })) {
        auto& result = refused.results.emplace_back();
        result.group_id = group;
        result.error_code = kGroupDenied;
    }
    if (refused.results.empty()) return true;
    if (request.groups_names.empty()) {
        reply.send(std::move(refused));
        return false;
    }
    amend(reply, [refused = std::move(refused)](wire::DeleteGroupsResponse& response) mutable {
        for (auto& result : refused.results) response.results.push_back(std::move(result));
    });
    return true;
}

bool admit(const Context& context, wire::OffsetDeleteRequest& request,
           Reply<wire::OffsetDeleteResponse>& reply) {
    if (!need(context, reply, Operation::Delete, ResourceType::Group, request.group_id)) return false;
    wire::OffsetDeleteResponse refused;
    for (const auto& topic : take_out(request.topics, [&](const auto& wanted) {
             return !context.may(Operation::Read, ResourceType::Topic, wanted.name);
         })) {
        auto& result = refused.topics.emplace_back();
        result.name = topic.name;
        for (const auto& partition : topic.partitions) {
            auto& entry = result.partitions.emplace_back();
            entry.partition_index = partition.partition_index;
            entry.error_code = kTopicDenied;
        }
    }
    if (refused.topics.empty()) return true;
    amend(reply, [refused = std::move(refused)](wire::OffsetDeleteResponse& response) mutable {
        if (response.error_code != 0) return;
        for (auto& topic : refused.topics) response.topics.push_back(std::move(topic));
    });
    return true;
}

bool admit(const Context& context, wire::ConsumerGroupHeartbeatRequest& request,
           Reply<wire::ConsumerGroupHeartbeatResponse>& reply) {
    if (!need(context, reply, Operation::Read, ResourceType::Group, request.group_id)) return false;
    if (!request.subscribed_topic_names) return true;
    for (const std::string& topic : *request.subscribed_topic_names) {
        if (!need(context, reply, Operation::Describe, ResourceType::Topic, topic)) return false;
    }
    return true;
}

}  // namespace millrace::api
