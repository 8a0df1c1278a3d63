// tools/cli/security/missing_acl.cc: the operation that each request needs, and the command that
// grants it.
#include "cli/security/missing_acl.h"
#include "cli/advice.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <string_view>

#include "cli/security/acl_rules.h"
#include "cli/text/shown_text.h"
#include "millrace/base/error_code.h"

namespace millrace::cli {
namespace {

using security::Operation;
using security::ResourceType;

struct DeniedType {
    ErrorCode error;
    ResourceType type;
    const char* noun;  // in a sentence
    const char* word;  // in `acl add`
};
constexpr DeniedType kDeniedTypes[] = {
    {ErrorCode::TopicAuthorizationFailed, ResourceType::Topic, "topic", "topic"},
    {ErrorCode::GroupAuthorizationFailed, ResourceType::Group, "group", "group"},
    {ErrorCode::ClusterAuthorizationFailed, ResourceType::Cluster, "the cluster", "cluster"},
    {ErrorCode::TransactionalIdAuthorizationFailed, ResourceType::TransactionalId,
     "transactional id", "transactional-id"},
};

struct AclNeed {
    std::string_view needed_by;
    Operation operation;
    std::optional<ResourceType> only_on{};
};

/// The first matching row applies.
constexpr AclNeed kAclNeedsOfRequests[] = {
    {"AddRaftVoterRequest", Operation::Alter},
    {"AlterClientQuotasRequest", Operation::AlterConfigs},
    {"AlterPartitionReassignmentsRequest", Operation::Alter},
    {"AlterReplicaLogDirsRequest", Operation::Alter},
    {"AlterShareGroupOffsetsRequest", Operation::Read},
    {"AlterUserScramCredentialsRequest", Operation::Alter},
    {"ConsumerGroupDescribeRequest", Operation::Describe},
    {"ConsumerGroupHeartbeatRequest", Operation::Describe, ResourceType::Topic},
    {"ConsumerGroupHeartbeatRequest", Operation::Read},
    {"CreateAclsRequest", Operation::Alter},
    {"CreatePartitionsRequest", Operation::Alter},
    {"CreateTopicsRequest", Operation::Create},
    {"DeleteAclsRequest", Operation::Alter},
    {"DeleteGroupsRequest", Operation::Delete},
    {"DeleteRecordsRequest", Operation::Delete},
    {"DeleteShareGroupOffsetsRequest", Operation::Read, ResourceType::Topic},
    {"DeleteShareGroupOffsetsRequest", Operation::Delete},
    {"DeleteTopicsRequest", Operation::Delete},
    {"DescribeAclsRequest", Operation::Describe},
    {"DescribeClientQuotasRequest", Operation::DescribeConfigs},
    {"DescribeClusterRequest", Operation::Alter},  // only controller listeners deny it
    {"DescribeConfigsRequest", Operation::DescribeConfigs},
    {"DescribeGroupsRequest", Operation::Describe},
    {"DescribeLogDirsRequest", Operation::Describe},
    {"DescribeProducersRequest", Operation::Read},
    {"DescribeQuorumRequest", Operation::Describe},
    {"DescribeShareGroupOffsetsRequest", Operation::Describe},
    {"DescribeTopicPartitionsRequest", Operation::Describe},
    {"DescribeTransactionsRequest", Operation::Describe},
    {"DescribeUserScramCredentialsRequest", Operation::Describe},
    {"ElectLeadersRequest", Operation::Alter},
    {"FetchRequest", Operation::Read},
    {"FindCoordinatorRequest", Operation::Describe},
    {"HeartbeatRequest", Operation::Read},
    {"IncrementalAlterConfigsRequest", Operation::AlterConfigs},
    {"InitProducerIdRequest", Operation::IdempotentWrite, ResourceType::Cluster},
    {"InitProducerIdRequest", Operation::Write},
    {"JoinGroupRequest", Operation::Read},
    {"LeaveGroupRequest", Operation::Read},
    {"ListConfigResourcesRequest", Operation::DescribeConfigs},
    {"ListOffsetsRequest", Operation::Describe},
    {"ListPartitionReassignmentsRequest", Operation::Describe},
    {"MetadataRequest", Operation::Describe},
    {"OffsetCommitRequest", Operation::Read},
    {"OffsetDeleteRequest", Operation::Read, ResourceType::Topic},
    {"OffsetDeleteRequest", Operation::Delete},
    {"OffsetFetchRequest", Operation::Describe},
    {"ProduceRequest", Operation::Write},
    {"RemoveRaftVoterRequest", Operation::Alter},
    {"ShareAcknowledgeRequest", Operation::Read},
    {"ShareFetchRequest", Operation::Read},
    {"ShareGroupDescribeRequest", Operation::Describe},
    {"ShareGroupHeartbeatRequest", Operation::Describe, ResourceType::Topic},
    {"ShareGroupHeartbeatRequest", Operation::Read},
    {"StreamsGroupDescribeRequest", Operation::Describe},
    {"SyncGroupRequest", Operation::Read},
    {"UnregisterBrokerRequest", Operation::Alter},
    {"UpdateFeaturesRequest", Operation::Alter},
    {"WriteTxnMarkersRequest", Operation::Alter},
    // Service calls.
    {"balancer.forget", Operation::AlterConfigs},
    {"balancer.status", Operation::Describe},
};

/// These commands fail at DESCRIBE first and need another operation next. That operation implies
/// DESCRIBE, so one ACL is enough.
constexpr AclNeed kAclNeedsOfCommands[] = {
    {"millrace consume", Operation::Read, ResourceType::Topic},
    {"millrace consume", Operation::Read, ResourceType::Group},
    {"millrace produce", Operation::Write, ResourceType::Topic},
    {"millrace topic add-partitions", Operation::Alter, ResourceType::Topic},
    {"millrace topic delete", Operation::Delete, ResourceType::Topic},
    {"millrace topic trim", Operation::Delete, ResourceType::Topic},
    {"millrace group delete", Operation::Delete, ResourceType::Group},
    {"millrace txn abort", Operation::Write, ResourceType::TransactionalId},
};

template <size_t Count>
std::optional<Operation> operation_needed(const AclNeed (&needs)[Count], std::string_view by,
                                          ResourceType type) {
    for (const AclNeed& need : needs) {
        if (need.needed_by == by && need.only_on.value_or(type) == type) return need.operation;
    }
    return std::nullopt;
}

struct DeniedResources {
    std::string in_sentence;  // "topics a, b"
    std::string arguments;    // "topic:a topic:b"
    bool are_known = true;
};

DeniedResources denied_resources(const DeniedType& kind, const Denial& newest,
                                 const std::vector<Denial>& denials) {
    if (kind.type == ResourceType::Cluster) return {kind.noun, kind.word, true};
    std::string names;
    std::string arguments;
    size_t count = 0;
    bool needs_literal = false;
    for (const Denial& denial : denials) {
        if (denial.request != newest.request || denial.error_code != newest.error_code) continue;
        if (denial.resource.empty()) continue;
        names += (count == 0 ? "" : ", ") + shown_id(denial.resource);
        arguments +=
            (count == 0 ? "" : " ") + shell_word(fmt::format("{}:{}", kind.word, denial.resource));
        needs_literal = needs_literal || denial.resource.ends_with('*');
        ++count;
    }
    if (count == 0) {
        return {fmt::format("a {} that the broker does not name", kind.noun),
                fmt::format("{}:NAME", kind.word), false};
    }
    if (needs_literal) arguments += " --literal";
    return {fmt::format("{}{} {}", kind.noun, count == 1 ? "" : "s", names), arguments, true};
}

std::string grant_advice(const ClientPrincipal& principal, Operation operation,
                         const DeniedResources& resources) {
    const bool is_known = !principal.name.empty();
    std::string text =
        fmt::format("{} lacks {} on {}. ", is_known ? printable(principal.name) : "The client",
                    security::operation_name(operation), resources.in_sentence);
    if (!is_known) {
        text += "Only the broker knows the client's principal; use it in place of USER. ";
    } else if (principal.from_certificate) {
        text += "If ssl.principal.mapping.rules maps this subject to another name, use that name. ";
    }
    return text + fmt::format("Grant it{}: millrace acl add {} {} {}",
                              resources.are_known ? "" : " (replace NAME)",
                              is_known ? shell_word(principal.name) : "USER",
                              operation_text(operation), resources.arguments);
}

}  // namespace

std::string missing_acl_fix(int16_t error_code, const std::string& command,
                            const ClientPrincipal& principal, const std::vector<Denial>& denials) {
    const auto newest = std::find_if(denials.rbegin(), denials.rend(), [&](const Denial& denial) {
        return denial.error_code == error_code;
    });
    if (newest == denials.rend()) return "";
    for (const DeniedType& kind : kDeniedTypes) {
        if (wire_error(kind.error) != error_code) continue;
        const std::optional<Operation> denied =
            operation_needed(kAclNeedsOfRequests, newest->request, kind.type);
        if (!denied) return "";
        Operation operation = *denied;
        if (operation == Operation::Describe) {
            operation = operation_needed(kAclNeedsOfCommands, command, kind.type)
                            .value_or(Operation::Describe);
        }
        return grant_advice(principal, operation, denied_resources(kind, *newest, denials));
    }
    return "";
}

}  // namespace millrace::cli
