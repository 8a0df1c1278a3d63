// src/api/access_transactions.cc: rights on transactional ids, and on what their transactions touch.
#include <string>

#include "api/access.h"
#include "api/lookup.h"
#include "api/served_apis.h"
#include "millrace/wire/gen/add_offsets_to_txn_request.h"
#include "millrace/wire/gen/add_offsets_to_txn_response.h"
#include "millrace/wire/gen/add_partitions_to_txn_request.h"
#include "millrace/wire/gen/add_partitions_to_txn_response.h"
#include "millrace/wire/gen/describe_transactions_request.h"
#include "millrace/wire/gen/describe_transactions_response.h"
#include "millrace/wire/gen/end_txn_request.h"
#include "millrace/wire/gen/end_txn_response.h"
#include "millrace/wire/gen/init_producer_id_request.h"
#include "millrace/wire/gen/init_producer_id_response.h"
#include "millrace/wire/gen/list_transactions_request.h"
#include "millrace/wire/gen/list_transactions_response.h"
#include "millrace/wire/gen/txn_offset_commit_request.h"
#include "millrace/wire/gen/txn_offset_commit_response.h"
#include "millrace/wire/gen/write_txn_markers_request.h"
#include "millrace/wire/gen/write_txn_markers_response.h"

namespace millrace::api {

using Context = RequestContext;

bool admit(const Context& context, wire::InitProducerIdRequest& request,
           Reply<wire::InitProducerIdResponse>& reply) {
    if (request.transactional_id) {
        const std::string& id = *request.transactional_id;
        return need(context, reply, Operation::Write, ResourceType::TransactionalId, id) &&
               (!request.enable2_pc || need(context, reply, Operation::TwoPhaseCommit,
                                            ResourceType::TransactionalId, id));
    }
    // Who may write anything may do so idempotently.
    return context.may_see(Operation::IdempotentWrite, ResourceType::Cluster,
                           security::kClusterResource) ||
           context.may_on_any(Operation::Write, ResourceType::Topic) ||
           need_on_cluster(context, reply, Operation::IdempotentWrite);
}

namespace {

using AddRequest = wire::AddPartitionsToTxnRequest;
using AddResponse = wire::AddPartitionsToTxnResponse;

/// One partition that is refused keeps the others out, too.
template <class ErrorOf>
AddResponse refuse_added(const AddRequest& request, ErrorOf error_of) {
    AddResponse response;
    for (const auto& topic : request.v3_and_below_topics) {
        auto& result = response.results_by_topic_v3_and_below.emplace_back();
        result.name = topic.name;
        for (const int32_t index : topic.partitions) {
            auto& partition = result.results_by_partition.emplace_back();
            partition.partition_index = index;
            partition.partition_error_code = code(error_of(topic.name));
        }
    }
    return response;
}

}  // namespace

bool admit(const Context& context, AddRequest& request, Reply<AddResponse>& reply) {
    constexpr int16_t kOfBrokersFrom = 4;
    if (context.version >= kOfBrokersFrom) {
        return need_on_cluster(context, reply, Operation::ClusterAction);
    }
    if (!context.may(Operation::Write, ResourceType::TransactionalId,
                     request.v3_and_below_transactional_id)) {
        reply.send(refuse_added(request, [](const std::string&) {
            return ErrorCode::TransactionalIdAuthorizationFailed;
        }));
        return false;
    }
    const auto denied_topic = [&](const std::string& name) {
        return is_internal_topic(name) || !context.may_see(Operation::Write, ResourceType::Topic, name);
    };
    bool any_denied = false;
    for (const auto& topic : request.v3_and_below_topics) {
        any_denied = any_denied || is_internal_topic(topic.name) ||
                     !context.may(Operation::Write, ResourceType::Topic, topic.name);
    }
    if (!any_denied) return true;
    reply.send(refuse_added(request, [&](const std::string& name) {
        return denied_topic(name) ? ErrorCode::TopicAuthorizationFailed
                                  : ErrorCode::OperationNotAttempted;
    }));
    return false;
}

bool admit(const Context& context, wire::AddOffsetsToTxnRequest& request,
           Reply<wire::AddOffsetsToTxnResponse>& reply) {
    return need(context, reply, Operation::Write, ResourceType::TransactionalId,
                request.transactional_id) &&
           need(context, reply, Operation::Read, ResourceType::Group, request.group_id);
}

bool admit(const Context& context, wire::EndTxnRequest& request, Reply<wire::EndTxnResponse>& reply) {
    return need(context, reply, Operation::Write, ResourceType::TransactionalId,
                request.transactional_id);
}

bool admit(const Context& context, wire::WriteTxnMarkersRequest& request,
           Reply<wire::WriteTxnMarkersResponse>& reply) {
    if (context.may_see(Operation::Alter, ResourceType::Cluster, security::kClusterResource) ||
        may_on_cluster(context, Operation::ClusterAction)) {
        return true;
    }
    wire::WriteTxnMarkersResponse response;
    for (const auto& marker : request.markers) {
        auto& result = response.markers.emplace_back();
        result.producer_id = marker.producer_id;
        for (const auto& topic : marker.topics) {
            auto& answered = result.topics.emplace_back();
            answered.name = topic.name;
            for (const int32_t index : topic.partition_indexes) {
                auto& partition = answered.partitions.emplace_back();
                partition.partition_index = index;
                partition.error_code = code(ErrorCode::ClusterAuthorizationFailed);
            }
        }
    }
    reply.send(std::move(response));
    return false;
}

bool admit(const Context& context, wire::TxnOffsetCommitRequest& request,
           Reply<wire::TxnOffsetCommitResponse>& reply) {
    ErrorCode whole = ErrorCode::None;
    if (!context.may(Operation::Write, ResourceType::TransactionalId, request.transactional_id)) {
        whole = ErrorCode::TransactionalIdAuthorizationFailed;
    } else if (!context.may(Operation::Read, ResourceType::Group, request.group_id)) {
        whole = ErrorCode::GroupAuthorizationFailed;
    }
    const auto denied_topic = [&](const auto& topic) {
        if (whole != ErrorCode::None) return true;
        std::string_view name = topic.name;
        if (!topic.topic_id.is_zero()) {
            const auto* known = context.shard().image().topics.find(topic.topic_id);
            if (known == nullptr) return false;  // that is said first
            name = known->name;
        }
        return !context.may(Operation::Read, ResourceType::Topic, name);
    };
    wire::TxnOffsetCommitResponse refused;
    for (const auto& topic : take_out(request.topics, denied_topic)) {
        auto& result = refused.topics.emplace_back();
        result.name = topic.name;
        result.topic_id = topic.topic_id;
        for (const auto& partition : topic.partitions) {
            auto& entry = result.partitions.emplace_back();
            entry.partition_index = partition.partition_index;
            entry.error_code =
                code(whole != ErrorCode::None ? whole : ErrorCode::TopicAuthorizationFailed);
        }
    }
    if (whole != ErrorCode::None || (!refused.topics.empty() && request.topics.empty())) {
        reply.send(std::move(refused));
        return false;
    }
    if (refused.topics.empty()) return true;
    amend(reply, [refused = std::move(refused)](wire::TxnOffsetCommitResponse& response) mutable {
        for (auto& topic : refused.topics) response.topics.push_back(std::move(topic));
    });
    return true;
}

bool admit(const Context& context, wire::DescribeTransactionsRequest& request,
           Reply<wire::DescribeTransactionsResponse>& reply) {
    wire::DescribeTransactionsResponse refused;
    for (const std::string& id : take_out(request.transactional_ids, [&](const std::string& wanted) {
             return !context.may(Operation::Describe, ResourceType::TransactionalId, wanted);
         })) {
        auto& state = refused.transaction_states.emplace_back();
        state.transactional_id = id;
        state.error_code = code(ErrorCode::TransactionalIdAuthorizationFailed);
    }
    amend(reply, [context, refused = std::move(refused)](
                     wire::DescribeTransactionsResponse& response) mutable {
        for (auto& state : response.transaction_states) {
            std::erase_if(state.topics, [&](const auto& topic) {
                return !context.may_see(Operation::Describe, ResourceType::Topic, topic.topic);
            });
        }
        for (auto& state : refused.transaction_states) {
            response.transaction_states.push_back(std::move(state));
        }
    });
    return true;
}

/// The handler leaves out what may not be described, before the client's pattern runs on it.
bool admit(const Context&, wire::ListTransactionsRequest&, Reply<wire::ListTransactionsResponse>&) {
    return true;
}

}  // namespace millrace::api
