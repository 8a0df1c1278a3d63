// src/broker/share/share_state_client.cc: finds share coordinators, gathers calls and repeats them.
#include "broker/share/share_state_client.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

#include "broker/share/share_host.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/share_persister.h"
#include "millrace/env/clock.h"
#include "millrace/wire/gen/read_share_group_state_request.h"
#include "millrace/wire/gen/read_share_group_state_response.h"
#include "millrace/wire/gen/write_share_group_state_request.h"
#include "millrace/wire/gen/write_share_group_state_response.h"

namespace millrace::broker {

namespace {

/// Longer than the default of share.coordinator.write.timeout.ms: a response keeps the connection,
/// and a timeout resets it.
constexpr Duration kStateRequestTimeout = seconds(7);

template <class Response, class Request>
void ask_share_coordinators(Shard& here, share::StateOperation operation, const Request& request,
                            MoveFunction<void(Response)> done) {
    for_each_state_call<Response>(
        operation, request,
        [&here](share::StateCall what, StateDone then) {
            here.shares().states().call(std::move(what), kSharePersisterTimeout, std::move(then));
        },
        [&here, then = std::move(done)](Response response) mutable {
            // A request without partitions is complete at once.
            here.env().timers.post(
                [alive = here.shares().watch(), all = std::move(response),
                 later = here.shards().await<Response>(std::move(then))]() mutable {
                    if (alive) later(std::move(all));
                });
        });
}

}  // namespace

void ask_share_coordinator(Shard& here, share::StateCall call, StateDone done) {
    std::string text = call.key.coordinator_key();
    const ShardId owner = here.coordinators().shard_of(CoordinatorKind::Share, text);
    here.shards().ask<share::StateResult>(
        owner,
        [key = std::move(text), what = std::move(call)](Shard& there,
                                                        Reply<share::StateResult> reply) {
            there.coordinators().run_share(key, what, std::move(reply));
        },
        std::move(done));
}

void initialize_share_state(Shard& here, const wire::InitializeShareGroupStateRequest& request,
                            MoveFunction<void(wire::InitializeShareGroupStateResponse)> done) {
    ask_share_coordinators(here, share::StateOperation::Initialize, request, std::move(done));
}

void delete_share_state(Shard& here, const wire::DeleteShareGroupStateRequest& request,
                        MoveFunction<void(wire::DeleteShareGroupStateResponse)> done) {
    ask_share_coordinators(here, share::StateOperation::Delete, request, std::move(done));
}

void summarize_share_state(Shard& here, const wire::ReadShareGroupStateSummaryRequest& request,
                           MoveFunction<void(wire::ReadShareGroupStateSummaryResponse)> done) {
    ask_share_coordinators(here, share::StateOperation::Summarize, request, std::move(done));
}

bool is_passing_state_error(ErrorCode error) {
    // The coordinator's image may not have the topic yet.
    return error == ErrorCode::CoordinatorNotAvailable || error == ErrorCode::NotCoordinator ||
           error == ErrorCode::CoordinatorLoadInProgress ||
           error == ErrorCode::UnknownTopicOrPartition;
}

ShareStateClient::ShareStateClient(Shard& shard)
    : shard_(shard), cluster_(shard, env::PeerPurpose::ShareState, "share-state") {}

void ShareStateClient::call(share::StateCall what, Duration patience, StateDone done) {
    const Place open = open_.insert(
        open_.end(), {std::move(what), std::move(done), shard_.env().clock.now() + patience});
    const bool is_full = open_bytes_ > kOpenBytesMax;
    if (is_full) std::string().swap(open->what.key.group);  // frees it
    open_bytes_ += open->bytes();
    if (!is_full) return attempt(open);
    open->retry_until = {};
    post_result(open, {ErrorCode::CoordinatorNotAvailable, "Too many calls are in progress."});
}

void ShareStateClient::attempt(Place open) {
    const std::string key = open->what.key.coordinator_key();
    CoordinatorHost::Found found = shard_.coordinators().find(CoordinatorKind::Share, key);
    if (found.error != ErrorCode::None) {
        share::StateResult result{found.error};
        if (!found.why.empty()) result.message = std::move(found.why);
        return post_result(open, std::move(result));
    }
    if (found.node == shard_.config().node_id) {
        return ask_share_coordinator(
            shard_, open->what, [this, alive = alive_.watch(), open](share::StateResult result) {
                if (alive) post_result(open, std::move(result));
            });
    }
    open->coordinator = cluster_.coordinator_partition(CoordinatorKind::Share, key);
    queued_.push_back(open);
    if (queued_.size() > 1) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (alive) send_queued();
    });
}

template <class Request, class Response>
void ShareStateClient::send(NodeId node, const std::vector<Place>& calls) {
    Request request;
    request.group_id = calls.front()->what.key.group;
    for (const Place& open : calls) {
        const share::PartitionId& id = open->what.key.partition;
        if (request.topics.empty() || request.topics.back().topic_id != id.topic_id) {
            request.topics.emplace_back().topic_id = id.topic_id;
        }
        auto& asked = request.topics.back().partitions.emplace_back();
        asked.partition = id.index.value;
        share::state_into(asked, open->what.state);
    }
    auto still_leads = [this, node, partition = calls.front()->coordinator] {
        return cluster_.leader_of(partition) == node;
    };
    cluster_.call<Response>(
        node, std::move(request),
        {{Request::kMinVersion, Request::kMaxVersion},
         kStateRequestTimeout,
         std::move(still_leads)},
        [this, calls](const Result<Response>& response) {
            std::map<share::PartitionId, share::StateResult> results;
            for (size_t i = 0; response.ok() && i < response->results.size(); ++i) {
                const auto& topic = response->results[i];
                for (const auto& answer : topic.partitions) {
                    results[{topic.topic_id, PartitionIndex(answer.partition)}] = {
                        error_code_from(answer.error_code).value_or(ErrorCode::UnknownServerError),
                        answer.error_message, share::state_from(answer)};
                }
            }
            for (const Place& open : calls) {
                const auto found = results.find(open->what.key.partition);
                on_result(open, found != results.end()
                                    ? std::move(found->second)
                                    : share::StateResult{ErrorCode::CoordinatorNotAvailable});
            }
        });
}

void ShareStateClient::send_queued() {
    using enum share::StateOperation;
    // A request names a partition once, so a second call for it goes into a second request.
    using Target = std::tuple<NodeId, share::StateOperation, std::string_view, size_t>;
    std::map<Target, std::vector<Place>> requests;
    std::vector<Place> queued = std::exchange(queued_, {});
    std::ranges::stable_sort(queued, [](Place a, Place b) { return a->what.key < b->what.key; });
    for (size_t i = 0, repeats = 0; i < queued.size(); ++i) {
        const share::StateCall& what = queued[i]->what;
        repeats = i > 0 && queued[i - 1]->what.key == what.key ? repeats + 1 : 0;
        const NodeId node = cluster_.leader_of(queued[i]->coordinator);
        requests[{node, what.operation, what.key.group, repeats}].push_back(queued[i]);
    }
    for (const auto& [target, calls] : requests) {
        const NodeId node = std::get<NodeId>(target);
        switch (std::get<share::StateOperation>(target)) {
            case Initialize:
                send<wire::InitializeShareGroupStateRequest,
                     wire::InitializeShareGroupStateResponse>(node, calls);
                break;
            case Read:
                send<wire::ReadShareGroupStateRequest, wire::ReadShareGroupStateResponse>(node,
                                                                                          calls);
                break;
            case Write:
                send<wire::WriteShareGroupStateRequest, wire::WriteShareGroupStateResponse>(node,
                                                                                            calls);
                break;
            case Delete:
                send<wire::DeleteShareGroupStateRequest, wire::DeleteShareGroupStateResponse>(
                    node, calls);
                break;
            case Summarize:
                send<wire::ReadShareGroupStateSummaryRequest,
                     wire::ReadShareGroupStateSummaryResponse>(node, calls);
        }
    }
}

void ShareStateClient::post_result(Place open, share::StateResult result) {
    shard_.env().timers.post(
        [this, alive = alive_.watch(), open, outcome = std::move(result)]() mutable {
            if (alive) on_result(open, std::move(outcome));
        });
}

void ShareStateClient::on_result(Place open, share::StateResult result) {
    if (is_passing_state_error(result.error)) {
        const share::PartitionId& id = open->what.key.partition;
        const bool is_gone = result.error == ErrorCode::UnknownTopicOrPartition &&
                             shard_.image().topics.partition(id.topic_id, id.index) == nullptr;
        const Instant retry_at = shard_.env().clock.now() + open->delay.take();
        if (!is_gone && retry_at < open->retry_until) {
            shard_.env().timers.arm(retry_at, [this, alive = alive_.watch(), open] {
                if (alive) attempt(open);
            });
            return;
        }
    }
    StateDone done = std::move(open->done);
    open_bytes_ -= open->bytes();
    open_.erase(open);
    done(std::move(result));
}

}  // namespace millrace::broker
