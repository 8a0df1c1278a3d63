// src/coordinator/group_errors.cc: one error for a whole request, in the shape of each response.
#include <algorithm>

#include "coordinator/group_context.h"

namespace millrace::coordinator {

namespace {

template <class Response>
Response with_code(ErrorCode error) {
    Response response;
    response.error_code = code(error);
    return response;
}

GroupResponse refuse(const wire::JoinGroupRequest& r, int16_t version, ErrorCode error) {
    return join_refused(version, r.member_id, error);
}
GroupResponse refuse(const wire::SyncGroupRequest&, int16_t, ErrorCode error) {
    return sync_refused(error);
}
GroupResponse refuse(const wire::HeartbeatRequest&, int16_t, ErrorCode error) {
    // Members survive the loading of their group.
    const bool loading = error == ErrorCode::CoordinatorLoadInProgress;
    return with_code<wire::HeartbeatResponse>(loading ? ErrorCode::None : error);
}
GroupResponse refuse(const wire::LeaveGroupRequest&, int16_t, ErrorCode error) {
    return with_code<wire::LeaveGroupResponse>(error);
}
GroupResponse refuse(const wire::OffsetCommitRequest& r, int16_t, ErrorCode error) {
    return every_partition<wire::OffsetCommitResponse>(r, error);
}
GroupResponse refuse(const wire::TxnOffsetCommitRequest& r, int16_t version, ErrorCode error) {
    constexpr int16_t kLoadInProgressFrom = 2;
    const bool old = version < kLoadInProgressFrom && error == ErrorCode::CoordinatorLoadInProgress;
    return every_partition<wire::TxnOffsetCommitResponse>(
        r, old ? ErrorCode::CoordinatorNotAvailable : error);
}
GroupResponse refuse(const wire::OffsetFetchRequest& r, int16_t, ErrorCode error) {
    wire::OffsetFetchResponse response;
    for (const auto& group : r.groups) {
        auto& answer = response.groups.emplace_back();
        answer.group_id = group.group_id;
        answer.error_code = code(error);
    }
    return response;
}
GroupResponse refuse(const wire::OffsetDeleteRequest&, int16_t, ErrorCode error) {
    return with_code<wire::OffsetDeleteResponse>(error);
}
GroupResponse refuse(const wire::ListGroupsRequest&, int16_t, ErrorCode error) {
    return with_code<wire::ListGroupsResponse>(error);
}
GroupResponse refuse(const wire::DescribeGroupsRequest& r, int16_t, ErrorCode error) {
    wire::DescribeGroupsResponse response;
    for (const std::string& group : r.groups) {
        auto& answer = response.groups.emplace_back();
        answer.group_id = group;
        answer.error_code = code(error);
    }
    return response;
}
GroupResponse refuse(const wire::DeleteGroupsRequest& r, int16_t, ErrorCode error) {
    wire::DeleteGroupsResponse response;
    for (const std::string& group : r.groups_names) {
        auto& result = response.results.emplace_back();
        result.group_id = group;
        result.error_code = code(error);
    }
    return response;
}
GroupResponse refuse(const wire::ConsumerGroupHeartbeatRequest&, int16_t, ErrorCode error) {
    return with_code<wire::ConsumerGroupHeartbeatResponse>(error);
}
template <class Response>
Response refuse_groups(const std::vector<std::string>& groups, ErrorCode error) {
    Response response;
    for (const std::string& group : groups) {
        auto& answer = response.groups.emplace_back();
        answer.group_id = group;
        answer.error_code = code(error);
    }
    return response;
}
GroupResponse refuse(const wire::ConsumerGroupDescribeRequest& r, int16_t, ErrorCode error) {
    return refuse_groups<wire::ConsumerGroupDescribeResponse>(r.group_ids, error);
}
GroupResponse refuse(const wire::ShareGroupDescribeRequest& r, int16_t, ErrorCode error) {
    return refuse_groups<wire::ShareGroupDescribeResponse>(r.group_ids, error);
}
GroupResponse refuse(const wire::StreamsGroupDescribeRequest& r, int16_t, ErrorCode error) {
    return refuse_groups<wire::StreamsGroupDescribeResponse>(r.group_ids, error);
}
GroupResponse refuse(const wire::DescribeShareGroupOffsetsRequest& r, int16_t, ErrorCode error) {
    std::vector<std::string> groups;
    for (const auto& group : r.groups) groups.push_back(group.group_id);
    return refuse_groups<wire::DescribeShareGroupOffsetsResponse>(groups, error);
}
GroupResponse refuse(const wire::ShareGroupHeartbeatRequest&, int16_t, ErrorCode error) {
    return failure_as<ThenInitialize<wire::ShareGroupHeartbeatResponse>>(error);
}
GroupResponse refuse(const wire::AlterShareGroupOffsetsRequest&, int16_t, ErrorCode error) {
    return failure_as<ThenInitialize<wire::AlterShareGroupOffsetsResponse>>(error);
}
GroupResponse refuse(const wire::DeleteShareGroupOffsetsRequest&, int16_t, ErrorCode error) {
    return failure_as<ThenDelete<wire::DeleteShareGroupOffsetsResponse>>(error);
}
GroupResponse refuse(const PrepareGroupDeletion&, int16_t, ErrorCode error) {
    return failure_as<ThenDelete<StepResult>>(error);
}
GroupResponse refuse(const ShareStateInitialized&, int16_t, ErrorCode error) {
    return failure_as<StepResult>(error);
}
GroupResponse refuse(const ShareStateDeleted&, int16_t, ErrorCode error) {
    return failure_as<StepResult>(error);
}
GroupResponse refuse(const wire::StreamsGroupHeartbeatRequest&, int16_t, ErrorCode error) {
    return failure_as<ThenCreate<wire::StreamsGroupHeartbeatResponse>>(error);
}
GroupResponse refuse(const wire::StreamsGroupTopologyDescriptionUpdateRequest&, int16_t,
                     ErrorCode error) {
    return failure_as<wire::StreamsGroupTopologyDescriptionUpdateResponse>(error);
}
GroupResponse refuse(const InternalTopicsCreated&, int16_t, ErrorCode error) {
    return failure_as<StepResult>(error);
}

bool is_fatal_for_member(int16_t error) {
    return error == code(ErrorCode::FencedInstanceId) ||
           error == code(ErrorCode::UnreleasedInstanceId) ||
           error == code(ErrorCode::GroupMaxSizeReached) ||
           error == code(ErrorCode::InconsistentGroupProtocol) ||
           error == code(ErrorCode::GroupIdNotFound);
}
/// A member that gets one of the additional codes from a heartbeat only joins again.
bool is_fatal_for_commit(int16_t error) {
    return is_fatal_for_member(error) || error == code(ErrorCode::UnknownMemberId) ||
           error == code(ErrorCode::IllegalGeneration) ||
           error == code(ErrorCode::StaleMemberEpoch);
}

template <class Response>
bool is_final(const Response& response) {
    if constexpr (std::is_same_v<Response, wire::DeleteGroupsResponse> ||
                  std::is_same_v<Response, wire::OffsetDeleteResponse>) {
        return true;
    } else if constexpr (std::is_same_v<Response, wire::OffsetCommitResponse> ||
                         std::is_same_v<Response, wire::TxnOffsetCommitResponse>) {
        // An error of the group is given to every partition.
        return std::any_of(response.topics.begin(), response.topics.end(), [](const auto& topic) {
            return !topic.partitions.empty() && is_fatal_for_commit(topic.partitions[0].error_code);
        });
    } else if constexpr (requires { response.step; }) {
        const int16_t error = response.response.error_code;
        return is_fatal_for_member(error) || error == code(ErrorCode::NonEmptyGroup);
    } else if constexpr (requires { response.error_code; }) {
        return is_fatal_for_member(response.error_code);
    } else {
        return false;
    }
}

}  // namespace

bool is_final_refusal(const GroupResponse& response) {
    return std::visit([](const auto& typed) { return is_final(typed); }, response);
}

GroupResponse group_error(const GroupRequest& request, int16_t version, ErrorCode error) {
    return std::visit([&](const auto& r) { return refuse(r, version, error); }, request);
}

}  // namespace millrace::coordinator
