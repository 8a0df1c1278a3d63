// include/millrace/coordinator/group_request.h: what a group coordinator is asked, and its answers.
//
// Types of their own, so that a header can name them without the messages of all requests.
#pragma once

#include <variant>

#include "millrace/base/error_code.h"
#include "millrace/coordinator/group_steps.h"
#include "millrace/wire/gen/alter_share_group_offsets_request.h"
#include "millrace/wire/gen/alter_share_group_offsets_response.h"
#include "millrace/wire/gen/consumer_group_describe_request.h"
#include "millrace/wire/gen/consumer_group_describe_response.h"
#include "millrace/wire/gen/consumer_group_heartbeat_request.h"
#include "millrace/wire/gen/consumer_group_heartbeat_response.h"
#include "millrace/wire/gen/delete_groups_request.h"
#include "millrace/wire/gen/delete_groups_response.h"
#include "millrace/wire/gen/delete_share_group_offsets_request.h"
#include "millrace/wire/gen/delete_share_group_offsets_response.h"
#include "millrace/wire/gen/describe_groups_request.h"
#include "millrace/wire/gen/describe_groups_response.h"
#include "millrace/wire/gen/describe_share_group_offsets_request.h"
#include "millrace/wire/gen/describe_share_group_offsets_response.h"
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
#include "millrace/wire/gen/share_group_describe_request.h"
#include "millrace/wire/gen/share_group_describe_response.h"
#include "millrace/wire/gen/share_group_heartbeat_request.h"
#include "millrace/wire/gen/share_group_heartbeat_response.h"
#include "millrace/wire/gen/streams_group_describe_request.h"
#include "millrace/wire/gen/streams_group_describe_response.h"
#include "millrace/wire/gen/streams_group_heartbeat_request.h"
#include "millrace/wire/gen/streams_group_heartbeat_response.h"
#include "millrace/wire/gen/streams_group_topology_description_update_request.h"
#include "millrace/wire/gen/streams_group_topology_description_update_response.h"
#include "millrace/wire/gen/sync_group_request.h"
#include "millrace/wire/gen/sync_group_response.h"
#include "millrace/wire/gen/txn_offset_commit_request.h"
#include "millrace/wire/gen/txn_offset_commit_response.h"

namespace millrace::coordinator {

/// OffsetFetch always in the shape of v8+, with one entry in `groups`; DescribeGroups,
/// DeleteGroups and ConsumerGroupDescribe may name many groups, all of this partition; ListGroups
/// speaks of this partition only.
struct GroupRequest
    : std::variant<wire::JoinGroupRequest, wire::SyncGroupRequest, wire::HeartbeatRequest,
                   wire::LeaveGroupRequest, wire::OffsetCommitRequest, wire::TxnOffsetCommitRequest,
                   wire::OffsetFetchRequest, wire::OffsetDeleteRequest, wire::ListGroupsRequest,
                   wire::DescribeGroupsRequest, wire::DeleteGroupsRequest,
                   wire::ConsumerGroupHeartbeatRequest, wire::ConsumerGroupDescribeRequest,
                   wire::ShareGroupHeartbeatRequest, wire::ShareGroupDescribeRequest,
                   wire::DescribeShareGroupOffsetsRequest, wire::AlterShareGroupOffsetsRequest,
                   wire::DeleteShareGroupOffsetsRequest, wire::StreamsGroupHeartbeatRequest,
                   wire::StreamsGroupDescribeRequest,
                   wire::StreamsGroupTopologyDescriptionUpdateRequest, PrepareGroupDeletion,
                   ShareStateInitialized, ShareStateDeleted, InternalTopicsCreated> {
    using variant::variant;
};
/// The answer to end_transaction.
struct MarkerWritten {
    ErrorCode error = ErrorCode::None;
};
/// In the order of the requests. StepResult answers the last three.
struct GroupResponse
    : std::variant<wire::JoinGroupResponse, wire::SyncGroupResponse, wire::HeartbeatResponse,
                   wire::LeaveGroupResponse, wire::OffsetCommitResponse,
                   wire::TxnOffsetCommitResponse, wire::OffsetFetchResponse,
                   wire::OffsetDeleteResponse, wire::ListGroupsResponse,
                   wire::DescribeGroupsResponse, wire::DeleteGroupsResponse,
                   wire::ConsumerGroupHeartbeatResponse, wire::ConsumerGroupDescribeResponse,
                   ThenInitialize<wire::ShareGroupHeartbeatResponse>,
                   wire::ShareGroupDescribeResponse, wire::DescribeShareGroupOffsetsResponse,
                   ThenInitialize<wire::AlterShareGroupOffsetsResponse>,
                   ThenDelete<wire::DeleteShareGroupOffsetsResponse>,
                   ThenCreate<wire::StreamsGroupHeartbeatResponse>,
                   wire::StreamsGroupDescribeResponse,
                   wire::StreamsGroupTopologyDescriptionUpdateResponse, ThenDelete<StepResult>,
                   StepResult, MarkerWritten> {
    using variant::variant;
};

}  // namespace millrace::coordinator
