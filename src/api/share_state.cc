// src/api/share_state.cc: the share coordinator's APIs (83 to 87), which brokers call.
//
// Each partition is answered by itself. All five need CLUSTER_ACTION on the cluster.
#include <algorithm>
#include <utility>

#include "api/access.h"
#include "api/served_apis.h"
#include "millrace/base/droppable_reply.h"
#include "millrace/broker/share_persister.h"
#include "millrace/broker/share_state_requests.h"
#include "millrace/wire/gen/read_share_group_state_request.h"
#include "millrace/wire/gen/read_share_group_state_response.h"
#include "millrace/wire/gen/write_share_group_state_request.h"
#include "millrace/wire/gen/write_share_group_state_response.h"

namespace millrace::api {

namespace {

/// Each partition's call has a copy of the group id. This limits their sum.
constexpr size_t kStateKeyBytesMax = size_t{32} << 20;

template <class Request, class Response>
void serve_share_state(const RequestContext& context, share::StateOperation operation,
                       const Request& request, Reply<Response> reply) {
    const bool allowed = may_on_cluster(context, Operation::ClusterAction);
    const auto is_empty = [](const auto& topic) { return topic.partitions.empty(); };
    if (allowed && (request.group_id.empty() || std::ranges::any_of(request.topics, is_empty))) {
        return reply.send({});
    }
    size_t key_bytes = 0;
    for (const auto& topic : request.topics) {
        key_bytes += topic.partitions.size() * request.group_id.size();
    }
    if (key_bytes > kStateKeyBytesMax) {
        context.close_connection("the request names too many partitions for so long a group id");
        return reply.send({});
    }
    broker::for_each_state_call<Response>(
        operation, request,
        [&](share::StateCall call, broker::StateDone done) {
            if (!allowed) return done({ErrorCode::ClusterAuthorizationFailed});
            broker::ask_share_coordinator(context.shard(), std::move(call), std::move(done));
        },
        DroppableReply(std::move(reply)));
}

}  // namespace

// The handler checks the ACL, because a refusal has the shape of any other result.
// NOLINTBEGIN(performance-unnecessary-value-param): served_apis.h declares the handlers.
#define MILLRACE_SHARE_STATE_API(name, operation)                                                \
    bool admit(const RequestContext&, wire::name##Request&, Reply<wire::name##Response>&) {      \
        return true;                                                                             \
    }                                                                                            \
    void handle(RequestContext&& context, wire::name##Request request,                           \
                Reply<wire::name##Response> reply) {                                             \
        serve_share_state(context, share::StateOperation::operation, request, std::move(reply)); \
    }
MILLRACE_SHARE_STATE_API(InitializeShareGroupState, Initialize)
MILLRACE_SHARE_STATE_API(ReadShareGroupState, Read)
MILLRACE_SHARE_STATE_API(WriteShareGroupState, Write)
MILLRACE_SHARE_STATE_API(DeleteShareGroupState, Delete)
MILLRACE_SHARE_STATE_API(ReadShareGroupStateSummary, Summarize)
#undef MILLRACE_SHARE_STATE_API
// NOLINTEND(performance-unnecessary-value-param)

}  // namespace millrace::api
