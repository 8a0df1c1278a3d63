// src/api/txn_admin.cc: DescribeTransactions (65), ListTransactions (66).
//
// Served: DescribeTransactions v0, ListTransactions v0-2.
// Behavior: coordinator/KAFKA.md 6.12; committed state of the coordinators on this node.
// Version notes: ListTransactions v1 duration filter, v2 pattern of ids (RE2, KIP-1152).
// Rights: access_transactions.cc.
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "api/access.h"
#include "api/lookup.h"
#include "millrace/api/request_context.h"
#include "millrace/base/re2_pattern.h"
#include "millrace/base/reply.h"
#include "millrace/broker/coordinator_requests.h"
#include "millrace/env/clock.h"
#include "millrace/wire/gen/describe_transactions_request.h"
#include "millrace/wire/gen/describe_transactions_response.h"
#include "millrace/wire/gen/list_transactions_request.h"
#include "millrace/wire/gen/list_transactions_response.h"

namespace millrace::api {

namespace {

using coordinator::TxnState;
using DescribeResponse = wire::DescribeTransactionsResponse;
using ListRequest = wire::ListTransactionsRequest;
using ListResponse = wire::ListTransactionsResponse;

DescribeResponse::TransactionState state_of(const broker::TransactionView& view) {
    DescribeResponse::TransactionState out;
    out.transactional_id = view.transactional_id;
    out.error_code = code(view.error);
    if (view.error != ErrorCode::None) return out;
    const coordinator::Transaction& txn = *view.transaction;
    out.transaction_state = coordinator::txn_state_name(txn.state);
    out.transaction_timeout_ms = txn.timeout_ms;
    out.transaction_start_time_ms = txn.start.value;  // of the last one when none is open
    out.producer_id = txn.producer_id.value;
    out.producer_epoch = txn.producer_epoch.value;
    for (const TopicPartition& partition : view.partitions) {
        if (out.topics.empty() || out.topics.back().topic != partition.topic) {
            out.topics.emplace_back().topic = partition.topic;
        }
        out.topics.back().partitions.push_back(partition.partition.value);
    }
    return out;
}

/// A response on its way; only a node that goes away drops it.
template <class Response>
struct Answer {
    Response response;
    Reply<Response> reply;
    size_t missing = 1;
    ~Answer() { reply.abandon(); }
    void finish() {
        if (--missing == 0) reply.send(std::move(response));
    }
};

struct Filters {
    std::set<TxnState> states;
    bool any_state = true;
    std::set<int64_t> producer_ids;
    int64_t duration_ms = -1;
    std::optional<Re2Pattern> pattern;
    std::function<bool(std::string_view)> sees;  // empty: every id
    int64_t now_ms = 0;

    bool pass(const std::string& id, const coordinator::Transaction& txn) const {
        if (!any_state && !states.contains(txn.state)) return false;
        if (!producer_ids.empty() && !producer_ids.contains(txn.producer_id.value)) return false;
        if (duration_ms >= 0 && now_ms - txn.start.value <= duration_ms) return false;
        if (sees && !sees(id)) return false;
        return !pattern || pattern->matches(id);
    }
};

}  // namespace

void handle(RequestContext&& context, wire::DescribeTransactionsRequest request,
            Reply<DescribeResponse> reply) {
    auto all = std::make_shared<Answer<DescribeResponse>>();
    all->reply = std::move(reply);
    all->missing = request.transactional_ids.size() + 1;
    all->response.transaction_states.resize(request.transactional_ids.size());
    for (size_t i = 0; i < request.transactional_ids.size(); ++i) {
        const std::string& id = request.transactional_ids[i];
        if (id.empty()) {
            all->response.transaction_states[i].error_code = code(ErrorCode::InvalidRequest);
            all->finish();
            continue;
        }
        broker::describe_transaction(context.shard(), id,
                                     [all, i](const broker::TransactionView& view) {
                                         all->response.transaction_states[i] = state_of(view);
                                         all->finish();
                                     });
    }
    all->finish();
}

void handle(RequestContext&& context, ListRequest request, Reply<ListResponse> reply) {
    auto answer = std::make_shared<Answer<ListResponse>>();
    answer->reply = std::move(reply);
    ListResponse& response = answer->response;
    const auto filters = std::make_shared<Filters>();
    filters->any_state = request.state_filters.empty();
    for (std::string& name : request.state_filters) {
        if (const auto state = coordinator::txn_state_from_name(name)) {
            filters->states.insert(*state);
        } else {
            response.unknown_state_filters.push_back(std::move(name));
        }
    }
    filters->producer_ids.insert(request.producer_id_filters.begin(), request.producer_id_filters.end());
    filters->sees = sight_of(context, ResourceType::TransactionalId);
    filters->duration_ms = request.duration_filter;
    filters->now_ms = context.shard().env().clock.wall().value;
    if (request.transactional_id_pattern && !request.transactional_id_pattern->empty()) {
        const Result<Re2Pattern> pattern = Re2Pattern::compile(*request.transactional_id_pattern);
        if (pattern.ok()) {
            filters->pattern = *pattern;
        } else {
            response.error_code = code(ErrorCode::InvalidRegularExpression);
            return answer->finish();
        }
    }
    broker::list_transactions(
        context.shard(),
        [filters](const std::string& id, const coordinator::Transaction& txn) {
            return filters->pass(id, txn);
        },
        [answer](const broker::TransactionList& list) {
            if (list.error != ErrorCode::None) {
                answer->response = {};
                answer->response.error_code = code(list.error);
                return answer->finish();
            }
            for (const broker::TransactionView& view : list.transactions) {
                auto& out = answer->response.transaction_states.emplace_back();
                out.transactional_id = view.transactional_id;
                out.producer_id = view.transaction->producer_id.value;
                out.transaction_state = coordinator::txn_state_name(view.transaction->state);
            }
            answer->finish();
        });
}

}  // namespace millrace::api
