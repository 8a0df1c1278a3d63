// src/api/group_call.cc: a handler's request to the coordinator of a group.
#include "api/group_call.h"

#include "api/access.h"
#include "api/note_owners.h"

namespace millrace::api {

bool serves_consumer_groups(RequestContext& context) {
    return context.shard().coordinators().consumer_groups() &&
           context.shard().image().features.level("group.version") >= 1;
}

broker::GroupQuestion group_question(const RequestContext& context,
                                     coordinator::GroupRequest request) {
    broker::GroupQuestion question{
        {context.version, context.client_id(), "/" + context.connection->peer_host},
        std::move(request)};
    if (context.api_key == wire::ApiKey::ConsumerGroupHeartbeat) {
        question.caller.sees = topic_sight(context);
    } else if (context.api_key == wire::ApiKey::StreamsGroupHeartbeat) {
        question.caller.may_create = topic_creation_right(context);
    }
    return question;
}

void run_group(RequestContext& context, const std::string& group, coordinator::GroupRequest request,
               MoveFunction<void(coordinator::GroupResponse)> done) {
    note_coordinator(context, broker::CoordinatorKind::Group, group);
    broker::ask_group(context.shard(), group, group_question(context, std::move(request)),
                      std::move(done));
}

void report_step(broker::Shard& shard, const std::string& group, coordinator::GroupRequest outcome,
                 MoveFunction<void(ErrorCode)> done) {
    auto reported = [done = std::move(done)](const coordinator::GroupResponse& answer) mutable {
        done(static_cast<ErrorCode>(std::get<coordinator::StepResult>(answer).error_code));
    };
    broker::ask_group(shard, group, {{}, std::move(outcome)}, std::move(reported));
}

}  // namespace millrace::api
