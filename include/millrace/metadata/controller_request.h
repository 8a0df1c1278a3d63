// include/millrace/metadata/controller_request.h: what the controller is asked, and what it
// answers.
//
// Types of their own, so that a header can name them without the messages of all commands.
#pragma once

#include <cstdint>
#include <variant>

#include "millrace/base/error_code.h"
#include "millrace/wire/gen/allocate_producer_ids_request.h"
#include "millrace/wire/gen/allocate_producer_ids_response.h"
#include "millrace/wire/gen/alter_client_quotas_request.h"
#include "millrace/wire/gen/alter_client_quotas_response.h"
#include "millrace/wire/gen/alter_configs_request.h"
#include "millrace/wire/gen/alter_configs_response.h"
#include "millrace/wire/gen/alter_partition_reassignments_request.h"
#include "millrace/wire/gen/alter_partition_reassignments_response.h"
#include "millrace/wire/gen/alter_partition_request.h"
#include "millrace/wire/gen/alter_partition_response.h"
#include "millrace/wire/gen/alter_user_scram_credentials_request.h"
#include "millrace/wire/gen/alter_user_scram_credentials_response.h"
#include "millrace/wire/gen/assign_replicas_to_dirs_request.h"
#include "millrace/wire/gen/assign_replicas_to_dirs_response.h"
#include "millrace/wire/gen/broker_heartbeat_request.h"
#include "millrace/wire/gen/broker_heartbeat_response.h"
#include "millrace/wire/gen/broker_registration_request.h"
#include "millrace/wire/gen/broker_registration_response.h"
#include "millrace/wire/gen/controller_registration_request.h"
#include "millrace/wire/gen/controller_registration_response.h"
#include "millrace/wire/gen/create_acls_request.h"
#include "millrace/wire/gen/create_acls_response.h"
#include "millrace/wire/gen/create_delegation_token_request.h"
#include "millrace/wire/gen/create_delegation_token_response.h"
#include "millrace/wire/gen/create_partitions_request.h"
#include "millrace/wire/gen/create_partitions_response.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/delete_acls_request.h"
#include "millrace/wire/gen/delete_acls_response.h"
#include "millrace/wire/gen/delete_topics_request.h"
#include "millrace/wire/gen/delete_topics_response.h"
#include "millrace/wire/gen/elect_leaders_request.h"
#include "millrace/wire/gen/elect_leaders_response.h"
#include "millrace/wire/gen/expire_delegation_token_request.h"
#include "millrace/wire/gen/expire_delegation_token_response.h"
#include "millrace/wire/gen/incremental_alter_configs_request.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"
#include "millrace/wire/gen/list_partition_reassignments_request.h"
#include "millrace/wire/gen/list_partition_reassignments_response.h"
#include "millrace/wire/gen/renew_delegation_token_request.h"
#include "millrace/wire/gen/renew_delegation_token_response.h"
#include "millrace/wire/gen/unregister_broker_request.h"
#include "millrace/wire/gen/unregister_broker_response.h"
#include "millrace/wire/gen/unregister_controller_request.h"
#include "millrace/wire/gen/unregister_controller_response.h"
#include "millrace/wire/gen/update_features_request.h"
#include "millrace/wire/gen/update_features_response.h"

namespace millrace::metadata {

/// The request as decoded from the wire (after permission checks, which the library api makes).
struct ControllerRequest
    : std::variant<
          wire::CreateTopicsRequest, wire::DeleteTopicsRequest, wire::CreatePartitionsRequest,
          wire::AlterConfigsRequest, wire::IncrementalAlterConfigsRequest,
          wire::ElectLeadersRequest, wire::AlterPartitionReassignmentsRequest,
          wire::ListPartitionReassignmentsRequest, wire::AlterClientQuotasRequest,
          wire::AlterUserScramCredentialsRequest, wire::CreateAclsRequest, wire::DeleteAclsRequest,
          wire::CreateDelegationTokenRequest, wire::RenewDelegationTokenRequest,
          wire::ExpireDelegationTokenRequest, wire::AlterPartitionRequest,
          wire::UpdateFeaturesRequest, wire::BrokerRegistrationRequest,
          wire::BrokerHeartbeatRequest, wire::UnregisterBrokerRequest,
          wire::AllocateProducerIdsRequest, wire::ControllerRegistrationRequest,
          wire::AssignReplicasToDirsRequest, wire::UnregisterControllerRequest> {
    using variant::variant;
};
/// Same index as its request.
struct ControllerResponse
    : std::variant<wire::CreateTopicsResponse, wire::DeleteTopicsResponse,
                   wire::CreatePartitionsResponse, wire::AlterConfigsResponse,
                   wire::IncrementalAlterConfigsResponse, wire::ElectLeadersResponse,
                   wire::AlterPartitionReassignmentsResponse,
                   wire::ListPartitionReassignmentsResponse, wire::AlterClientQuotasResponse,
                   wire::AlterUserScramCredentialsResponse, wire::CreateAclsResponse,
                   wire::DeleteAclsResponse, wire::CreateDelegationTokenResponse,
                   wire::RenewDelegationTokenResponse, wire::ExpireDelegationTokenResponse,
                   wire::AlterPartitionResponse, wire::UpdateFeaturesResponse,
                   wire::BrokerRegistrationResponse, wire::BrokerHeartbeatResponse,
                   wire::UnregisterBrokerResponse, wire::AllocateProducerIdsResponse,
                   wire::ControllerRegistrationResponse, wire::AssignReplicasToDirsResponse,
                   wire::UnregisterControllerResponse> {
    using variant::variant;
};
struct ControllerReply {
    uint64_t id;  // the RequestId of its command
    ControllerResponse response;
};

/// NOT_CONTROLLER for the whole request, in the shape that its API has: for drivers that must answer
/// without running the command.
ControllerResponse not_controller_reply(const ControllerRequest& request);
/// The same for any error, with its standard text.
ControllerResponse refused_reply(const ControllerRequest& request, ErrorCode error);

}  // namespace millrace::metadata
