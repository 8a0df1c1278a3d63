// src/api/topics.cc: CreateTopics (19), DeleteTopics (20), CreatePartitions (37), ElectLeaders (43).
//
// Served: CreateTopics v2-7, DeleteTopics v1-6, CreatePartitions v0-3, ElectLeaders v0-2.
// Behavior: rules that look at the request alone are applied here, all others by the active
// controller (metadata/controller, KAFKA.md E.1 and E.2).
// Version notes: DeleteTopics v6 takes names or ids (KIP-516).
// The quota on changes is the controller's too (metadata/mutation_quota.h).
#include <utility>

#include "api/access.h"
#include "api/controller_call.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"
#include "millrace/config/store_urls.h"
#include "millrace/env/clock.h"
#include "millrace/wire/gen/create_partitions_request.h"
#include "millrace/wire/gen/create_partitions_response.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/delete_topics_request.h"
#include "millrace/wire/gen/delete_topics_response.h"
#include "millrace/wire/gen/elect_leaders_request.h"
#include "millrace/wire/gen/elect_leaders_response.h"

namespace millrace::api {

namespace {

std::string mount_url_fault(const wire::CreateTopicsRequest::CreatableTopic& topic) {
    for (const auto& config : topic.configs) {
        if (config.name != "remote.mount.url") continue;
        std::string fault = config::store_url_fault(config.name, config.value.value_or(""));
        if (!fault.empty()) return fault;
    }
    return {};
}

/// The URL can never be altered, so a credential in it must not reach the metadata log.
void refuse_bad_mount_urls(wire::CreateTopicsRequest& request, Reply<wire::CreateTopicsResponse>& reply) {
    auto refused = take_out(request.topics, [](const auto& topic) { return !mount_url_fault(topic).empty(); });
    if (refused.empty()) return;
    amend(reply, [topics = std::move(refused)](wire::CreateTopicsResponse& response) {
        for (const auto& topic : topics) {
            auto& answer = response.topics.emplace_back();
            answer.name = topic.name;
            answer.error_code = static_cast<int16_t>(ErrorCode::InvalidConfig);
            answer.error_message = mount_url_fault(topic);
        }
    });
}

}  // namespace

void handle(RequestContext&& context, wire::CreateTopicsRequest request,
            Reply<wire::CreateTopicsResponse> reply) {
    // The deadline counts from the arrival: without time nothing is created.
    if (request.timeout_ms <= 0) {
        wire::CreateTopicsResponse response;
        for (auto& topic : request.topics) {
            auto& answer = response.topics.emplace_back();
            answer.name = std::move(topic.name);
            answer.error_code = static_cast<int16_t>(ErrorCode::RequestTimedOut);
            answer.error_message.reset();
            answer.configs.emplace();
        }
        return reply.send(std::move(response));
    }
    refuse_bad_mount_urls(request, reply);
    call_controller(context.shard(), std::move(request), requester_of(context), std::move(reply));
}

void handle(RequestContext&& context, wire::DeleteTopicsRequest request,
            Reply<wire::DeleteTopicsResponse> reply) {
    // One shape for the controller: up to v5 topics come as names only.
    for (std::string& name : request.topic_names) {
        request.topics.emplace_back().name = std::move(name);
    }
    request.topic_names.clear();
    if (!context.shard().config().delete_topic_enable) {
        wire::DeleteTopicsResponse response;
        const ErrorCode error = context.version >= 3 ? ErrorCode::TopicDeletionDisabled
                                                     : ErrorCode::InvalidRequest;
        for (auto& topic : request.topics) {
            auto& answer = response.responses.emplace_back();
            answer.name = std::move(topic.name);
            answer.topic_id = topic.topic_id;
            answer.error_code = static_cast<int16_t>(error);
        }
        return reply.send(std::move(response));
    }
    call_controller(context.shard(), std::move(request), requester_of(context), std::move(reply));
}

void handle(RequestContext&& context, wire::CreatePartitionsRequest request,
            Reply<wire::CreatePartitionsResponse> reply) {
    call_controller(context.shard(), std::move(request), requester_of(context), std::move(reply));
}

void handle(RequestContext&& context, wire::ElectLeadersRequest request,
            Reply<wire::ElectLeadersResponse> reply) {
    call_controller(context.shard(), std::move(request), requester_of(context), std::move(reply));
}

}  // namespace millrace::api
