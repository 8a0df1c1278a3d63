// include/millrace/plans/requests.h: what the executor asks its driver to do.
#pragma once

#include <variant>

#include "millrace/base/time.h"
#include "millrace/plans/plan_state.h"
#include "millrace/wire/gen/alter_partition_reassignments_request.h"
#include "millrace/wire/gen/alter_partition_reassignments_response.h"
#include "millrace/wire/gen/alter_replica_log_dirs_request.h"
#include "millrace/wire/gen/alter_replica_log_dirs_response.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "millrace/wire/gen/describe_log_dirs_request.h"
#include "millrace/wire/gen/describe_log_dirs_response.h"
#include "millrace/wire/gen/elect_leaders_request.h"
#include "millrace/wire/gen/elect_leaders_response.h"
#include "millrace/wire/gen/incremental_alter_configs_request.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"
#include "millrace/wire/gen/list_partition_reassignments_request.h"
#include "millrace/wire/gen/list_partition_reassignments_response.h"

namespace millrace::plans {

/// A request and the place for its response. The driver leaves `response` empty when none came.
template <class RequestType, class ResponseType>
struct Exchange {
    using Request = RequestType;
    using Response = ResponseType;
    int32_t broker = -1;  // -1: the controller
    Request request;
    std::optional<Response> response;
};

// To the controller.
using Reassign =
    Exchange<wire::AlterPartitionReassignmentsRequest, wire::AlterPartitionReassignmentsResponse>;
using ListMoves =
    Exchange<wire::ListPartitionReassignmentsRequest, wire::ListPartitionReassignmentsResponse>;
using Elect = Exchange<wire::ElectLeadersRequest, wire::ElectLeadersResponse>;
/// `broker` is set for a broker's own configs. A node sends these to the controller too.
using AlterConfigs =
    Exchange<wire::IncrementalAlterConfigsRequest, wire::IncrementalAlterConfigsResponse>;
// To `broker`. The driver waits for at most kBrokerTimeout.
using DescribeDirs = Exchange<wire::DescribeLogDirsRequest, wire::DescribeLogDirsResponse>;
using MoveDirs = Exchange<wire::AlterReplicaLogDirsRequest, wire::AlterReplicaLogDirsResponse>;
/// Carries a service call that only reads (wire/service_call.h).
using AskService = Exchange<wire::DescribeClusterRequest, wire::DescribeClusterResponse>;
inline constexpr Duration kBrokerTimeout = seconds(2);

using Call =
    std::variant<Reassign, ListMoves, Elect, AlterConfigs, DescribeDirs, MoveDirs, AskService>;
using Calls = std::vector<Call>;

/// Has records or calls, never both.
struct Output {
    Records records;                 // append them in this order, with acks=all
    Calls calls;                     // independent of each other
    std::vector<std::string> lines;  // for the user or the log
    Instant wake;                    // the time of the next step; it may have passed
};

/// A Kafka error that ends the work.
struct Refusal {
    int16_t error_code = 0;
    std::string message;  // the broker's, or empty
};

/// Whether the same request may succeed in a moment.
bool is_transient(int16_t error_code);

}  // namespace millrace::plans
