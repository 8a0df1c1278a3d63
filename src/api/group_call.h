// src/api/group_call.h: from a handler to the group's coordinator, and many groups to one answer.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/lookup.h"
#include "millrace/api/request_context.h"
#include "millrace/base/droppable_reply.h"
#include "millrace/base/reply.h"
#include "millrace/broker/coordinator_requests.h"
#include "millrace/coordinator/group_request.h"

namespace millrace::api {

/// Whether the feature group.version and group.coordinator.rebalance.protocols let consumer groups be.
bool serves_consumer_groups(RequestContext& context);

/// `request` with who asks.
broker::GroupQuestion group_question(const RequestContext& context,
                                     coordinator::GroupRequest request);

/// Asks the coordinator of `group`. When there is none here the answer is the error in the
/// response's own shape. `done` is dropped, not called, by a node that goes away.
void run_group(RequestContext& context, const std::string& group, coordinator::GroupRequest request,
               MoveFunction<void(coordinator::GroupResponse)> done);

/// Tells the group's coordinator the outcome of a step (coordinator/group_steps.h).
void report_step(broker::Shard& shard, const std::string& group, coordinator::GroupRequest outcome,
                 MoveFunction<void(ErrorCode)> done);

/// Like run_group, for requests about one group whose answer is sent as it comes.
template <class Response>
void forward_to_group(RequestContext& context, const std::string& group,
                      coordinator::GroupRequest request, Reply<Response> reply) {
    run_group(context, group, std::move(request),
              [held = DroppableReply(std::move(reply))](coordinator::GroupResponse answer) mutable {
                  held(std::get<Response>(std::move(answer)));
              });
}

/// Collects the answers to several questions, in the order of the questions, then finishes.
template <class Part, class Response>
struct Gather {
    std::vector<Part> parts;
    size_t missing = 0;
    Reply<Response> reply;
    MoveFunction<Response(std::vector<Part>)> finish;

    ~Gather() { reply.abandon(); }
    void put(size_t place, Part part) {
        parts[place] = std::move(part);
        if (--missing == 0) reply.send(finish(std::move(parts)));
    }
};
/// With nothing to ask the answer is finished at once.
template <class Part, class Response>
std::shared_ptr<Gather<Part, Response>> gather(size_t count, Reply<Response> reply,
                                               MoveFunction<Response(std::vector<Part>)> finish) {
    auto result = std::make_shared<Gather<Part, Response>>();
    result->parts.resize(count);
    result->missing = count;
    result->reply = std::move(reply);
    result->finish = std::move(finish);
    if (count == 0) result->reply.send(result->finish({}));
    return result;
}

}  // namespace millrace::api
