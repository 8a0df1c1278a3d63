// src/api/share_steps.cc: from a group coordinator to the share persister, and back.
#include "api/share_steps.h"

#include "millrace/base/log.h"
#include "millrace/broker/share_persister.h"

namespace millrace::api {

namespace {

constexpr LogChannel kLog{"coordinator"};

template <class Response>
ShareStepErrors failed_partitions(const Response& response) {
    ShareStepErrors errors;
    for (const auto& topic : response.results) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code == 0) continue;
            errors[{topic.topic_id, partition.partition}] =
                static_cast<ErrorCode>(partition.error_code);
        }
    }
    return errors;
}

void delete_group_records(broker::Shard& shard, const std::string& group,
                          MoveFunction<void(ErrorCode)> done) {
    wire::DeleteGroupsRequest request;
    request.groups_names = {group};
    auto deleted = [done = std::move(done)](const coordinator::GroupResponse& answer) mutable {
        const auto& result = std::get<wire::DeleteGroupsResponse>(answer).results.front();
        done(static_cast<ErrorCode>(result.error_code));
    };
    broker::ask_group(shard, group, {{}, std::move(request)}, std::move(deleted));
}

}  // namespace

void initialize_share_partitions(broker::Shard& shard,
                                 const wire::InitializeShareGroupStateRequest& step,
                                 MoveFunction<void(const ShareStepErrors&, ErrorCode)> done) {
    if (step.topics.empty()) return done({}, ErrorCode::None);
    auto report = [&shard, step, done = std::move(done)](
                      const wire::InitializeShareGroupStateResponse& response) mutable {
        const ShareStepErrors errors = failed_partitions(response);
        if (!errors.empty()) {
            log_warn(kLog, "failed to initialize {} partitions of share group {}: {}",
                     errors.size(), step.group_id, error_code_name(errors.begin()->second));
        }
        report_step(
            shard, step.group_id, coordinator::ShareStateInitialized{step, errors.empty()},
            [errors, done = std::move(done)](ErrorCode error) mutable { done(errors, error); });
    };
    broker::initialize_share_state(shard, step, std::move(report));
}

void delete_share_partitions(broker::Shard& shard, const wire::DeleteShareGroupStateRequest& step,
                             MoveFunction<void(const std::map<Uuid, ErrorCode>&)> done) {
    if (step.topics.empty()) return done({});
    auto deleted =
        [done = std::move(done)](const wire::DeleteShareGroupStateResponse& response) mutable {
            std::map<Uuid, ErrorCode> errors;
            for (const auto& [partition, error] : failed_partitions(response))
                errors.emplace(partition.first, error);
            done(errors);
        };
    broker::delete_share_state(shard, step, std::move(deleted));
}

void delete_group(RequestContext& context, const std::string& group,
                  MoveFunction<void(ErrorCode)> done) {
    auto prepared = [&shard = context.shard(), group,
                     done = std::move(done)](const coordinator::GroupResponse& answer) mutable {
        const auto& [result, step] =
            std::get<coordinator::ThenDelete<coordinator::StepResult>>(answer);
        if (result.error_code != 0) return done(static_cast<ErrorCode>(result.error_code));
        delete_share_partitions(
            shard, step, [&shard, group, done = std::move(done)](const auto& errors) mutable {
                if (!errors.empty()) return done(errors.begin()->second);
                delete_group_records(shard, group, std::move(done));
            });
    };
    run_group(context, group, coordinator::PrepareGroupDeletion{group}, std::move(prepared));
}

}  // namespace millrace::api
