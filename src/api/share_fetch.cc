// src/api/share_fetch.cc: ShareFetch (78) and ShareAcknowledge (79).
//
// Behavior: the session, then the acknowledgements, then the fetch. No records are locked while the
// acknowledgements wait for a share coordinator. As in Kafka, membership of the group is not
// checked. Version notes: v2 renewal (KIP-1222) and the acquire mode (KIP-1206). ACLs: READ on the
// group, and on each topic at every request.
#include <algorithm>
#include <map>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "api/access.h"
#include "api/group_checks.h"
#include "api/leader_hint.h"
#include "api/note_owners.h"
#include "api/served_apis.h"
#include "millrace/base/droppable_reply.h"
#include "millrace/broker/share_requests.h"
#include "millrace/env/clock.h"
#include "millrace/wire/gen/share_acknowledge_request.h"
#include "millrace/wire/gen/share_acknowledge_response.h"
#include "millrace/wire/gen/share_fetch_request.h"
#include "millrace/wire/gen/share_fetch_response.h"

namespace millrace::api {

namespace {

/// A client that gets SHARE_SESSION_LIMIT_REACHED asks again at once, so the response is delayed.
constexpr Duration kSessionLimitDelayMax = seconds(5);

struct SharePartitionAnswer {
    broker::SharedRecords fetched;
    ErrorCode ack_error = ErrorCode::None;
    const char* ack_message = nullptr;
};

std::optional<std::string> share_error_text(ErrorCode error, const char* message = nullptr) {
    if (error == ErrorCode::None) return std::nullopt;
    return message != nullptr ? message : error_code_message(error);
}

ErrorCode share_partition_error(const RequestContext& context, const share::PartitionId& id) {
    const metadata::TopicImage* topic = context.shard().image().topics.find(id.topic_id);
    if (topic == nullptr) return ErrorCode::UnknownTopicId;
    if (!context.may(Operation::Read, ResourceType::Topic, topic->name)) {
        return ErrorCode::TopicAuthorizationFailed;
    }
    return topic->partition(id.index) == nullptr ? ErrorCode::UnknownTopicOrPartition
                                                 : ErrorCode::None;
}

/// One request from its arrival to its response. Its parts are the acknowledgements.
template <class Request, class Response>
class ShareOperation final
    : public broker::PartitionRequest<broker::AcknowledgeRecords>,
      public std::enable_shared_from_this<ShareOperation<Request, Response>> {
    static constexpr bool kFetches = std::is_same_v<Request, wire::ShareFetchRequest>;

  public:
    ShareOperation(RequestContext context, Request request, Reply<Response> reply)
        : context_(std::move(context)), request_(std::move(request)), reply_(std::move(reply)) {}

    void start() {
        if (const ErrorCode error = check(); error != ErrorCode::None) return refuse(error);
        share::SessionRequest step{*std::move(request_.group_id), *std::move(request_.member_id),
                                   request_.share_session_epoch, context_.connection->id};
        if constexpr (kFetches) {
            for (const auto& topic : request_.topics) {
                for (const auto& asked : topic.partitions) {
                    step.added.push_back({topic.topic_id, PartitionIndex(asked.partition_index)});
                }
            }
            for (const auto& topic : request_.forgotten_topics_data) {
                for (const int32_t index : topic.partitions) {
                    step.forgotten.push_back({topic.topic_id, PartitionIndex(index)});
                }
            }
        }
        if (opens()) context_.slot.note_share_session(context_.shard());
        broker::step_share_session(
            context_.shard(), std::move(step), [this] { return context_.connected(); },
            [self = this->shared_from_this()](broker::ShareSession session) {
                self->on_session(std::move(session));
            });
    }

  private:
    bool opens() const { return request_.share_session_epoch == share::kOpeningEpoch; }

    /// In Kafka's order.
    ErrorCode check() const {
        if (!broker::serves_share_groups(context_.shard())) return ErrorCode::UnsupportedVersion;
        if (!request_.group_id) return ErrorCode::InvalidRequest;
        if (!context_.may(Operation::Read, ResourceType::Group, *request_.group_id)) {
            return ErrorCode::GroupAuthorizationFailed;
        }
        if (!is_share_member_id(request_.member_id.value_or(""))) return ErrorCode::InvalidRequest;
        size_t named = 0;
        if constexpr (kFetches) {
            const bool wants_records = request_.max_bytes != 0 || request_.min_bytes != 0 ||
                                       request_.max_records != 0 || request_.max_wait_ms != 0;
            if (request_.is_renew_ack && wants_records) return ErrorCode::InvalidRequest;
            for (const auto& topic : request_.forgotten_topics_data)
                named += topic.partitions.size();
        } else if (opens()) {
            return ErrorCode::InvalidShareSessionEpoch;
        }
        for (const auto& topic : request_.topics) {
            named += topic.partitions.size();
            for (const auto& asked : topic.partitions) {
                if (opens() && !asked.acknowledgement_batches.empty())
                    return ErrorCode::InvalidRequest;
            }
        }
        return named > 2 * share::kSessionPartitionsMax ? ErrorCode::InvalidRequest
                                                        : ErrorCode::None;
    }

    void refuse(ErrorCode error) {
        Response response;
        response.error_code = code(error);
        reply_(std::move(response));
    }

    void refuse_later(ErrorCode error, Duration delay) {
        broker::Shard& shard = context_.shard();
        wait_ = std::make_shared<broker::FetchWait>(shard.env().timers, 1,
                                                    [this, error] { refuse(error); });
        wait_->reserve(1);
        wait_->watch(shard.parked_fetches());
        wait_->arm(shard.env().clock.now() + delay, this->shared_from_this());
    }

    void on_session(broker::ShareSession session) {
        const ErrorCode error = session.view.error;
        if constexpr (kFetches) {
            if (error == ErrorCode::ShareSessionLimitReached && request_.max_wait_ms > 0) {
                return refuse_later(
                    error, std::min(milliseconds(request_.max_wait_ms), kSessionLimitDelayMax));
            }
        }
        if (error != ErrorCode::None) return refuse(error);
        session_ = std::move(session);
        terms.holder = session_.view.holder;
        for (auto& topic : request_.topics) {
            for (auto& asked : topic.partitions) {
                if (asked.acknowledgement_batches.empty()) continue;
                Part& part = parts.emplace_back();
                part.topic_id = topic.topic_id;
                part.partition = PartitionIndex(asked.partition_index);
                for (auto& batch : asked.acknowledgement_batches) {
                    part.batches.push_back({batch.first_offset, batch.last_offset,
                                            std::move(batch.acknowledge_types)});
                }
                part.error = share_partition_error(context_, {part.topic_id, part.partition});
                if (part.error != ErrorCode::UnknownTopicId &&
                    !share::are_well_formed(part.batches, request_.is_renew_ack)) {
                    part.error = ErrorCode::InvalidRequest;
                }
                if (!answers_.try_emplace({part.topic_id, part.partition}).second) {
                    part.error = ErrorCode::InvalidRequest;  // it is named twice
                }
                part.answered = part.error != ErrorCode::None;
            }
        }
        note_owners(context_, parts);
        broker::ask_partitions<broker::AcknowledgeRecords>(context_.shard(),
                                                           this->shared_from_this());
        context_.allow_next();
    }

    void on_answered() override {
        for (const Part& part : parts) {
            SharePartitionAnswer& answer = answers_[{part.topic_id, part.partition}];
            answer.ack_error = part.error;
            answer.ack_message = part.message;
        }
        if (request_.share_session_epoch == share::kClosingEpoch) {
            broker::end_share_session(context_.shard(), terms.holder);
        } else if constexpr (kFetches) {
            if (!request_.is_renew_ack && context_.connected()) return acquire();
        }
        respond();
    }

    broker::QuotaClient client() const {
        return {context_.connection->principal, context_.client_id()};
    }

    void acquire() {
        broker::Shard& shard = context_.shard();
        int32_t bytes = std::min(request_.max_bytes, shard.config().fetch_max_bytes);
        if (context_.charged)
            bytes = std::min(bytes, shard.client_quotas().fetch_bytes_max(client()));
        broker::ShareFetch wanted;
        wanted.holder = terms.holder;
        wanted.budget = {request_.max_records, bytes, request_.batch_size,
                         request_.share_acquire_mode == 1};
        wanted.min_bytes = std::min(request_.min_bytes, bytes);
        // Java's consumer asks for no records when it only sends acknowledgements.
        if (request_.max_records > 0) {
            wanted.deadline = context_.received + milliseconds(std::max(request_.max_wait_ms, 0));
        }
        // Each request begins with a random partition, so that none starves.
        const std::vector<share::PartitionId>& all = *session_.view.partitions;
        const auto first = static_cast<size_t>(opens() ? 0 : shard.rng().next());
        wanted.partitions = session_.view.partitions;
        if (!all.empty()) wanted.first = all[first % all.size()];
        const broker::ShareCheck check{
            [this](const share::PartitionId& id) { return share_partition_error(context_, id); },
            {context_.access, context_.connection}};
        broker::acquire_records(
            shard, wanted, check,
            [self = this->shared_from_this()](std::vector<broker::SharedRecords> found) {
                self->on_acquired(std::move(found));
            });
    }

    bool is_over_quota(size_t bytes) {
        if (!context_.charged) return false;
        const bool waits = context_.charge_time().nanos > 0;
        const broker::ClientQuotas::FetchCharge charge =
            context_.shard().client_quotas().charge_fetch(client(), static_cast<int64_t>(bytes),
                                                          waits);
        context_.charge_wait(charge.wait);
        return waits || !charge.sent;
    }

    void on_acquired(std::vector<broker::SharedRecords> found) {
        size_t bytes = 0;
        for (const broker::SharedRecords& some : found)
            bytes += some.records.size();
        if (!context_.connected() || is_over_quota(bytes)) {
            broker::return_records(context_.shard(), terms.holder, found);
            return respond();
        }
        if (opens() && bytes == 0) {
            for (const share::PartitionId& id : *session_.view.partitions)
                answers_.try_emplace(id);
        }
        for (broker::SharedRecords& some : found) {
            broker::SharedRecords& fetched = answers_[some.partition].fetched;
            if (fetched.ranges.empty()) fetched = std::move(some);
        }
        respond();
    }

    void respond() {
        Response response;
        response.acquisition_lock_timeout_ms = static_cast<int32_t>(session_.lock.millis());
        for (auto& [id, answer] : answers_) {
            if (response.responses.empty() || response.responses.back().topic_id != id.topic_id) {
                response.responses.emplace_back().topic_id = id.topic_id;
            }
            auto& data = response.responses.back().partitions.emplace_back();
            data.partition_index = id.index.value;
            const ErrorCode error = kFetches ? answer.fetched.error : answer.ack_error;
            data.error_code = code(error);
            data.error_message = share_error_text(error, kFetches ? nullptr : answer.ack_message);
            if constexpr (kFetches) {
                data.acknowledge_error_code = code(answer.ack_error);
                data.acknowledge_error_message =
                    share_error_text(answer.ack_error, answer.ack_message);
                data.records = std::move(answer.fetched.records);
                for (const share::AcquiredRange& range : answer.fetched.ranges) {
                    auto& acquired = data.acquired_records.emplace_back();
                    acquired.first_offset = range.first;
                    acquired.last_offset = range.last;
                    acquired.delivery_count = range.deliveries;
                }
            }
            if (error != ErrorCode::NotLeaderOrFollower) continue;
            data.current_leader.leader_id = data.current_leader.leader_epoch = -1;
            add_leader_hint(context_, context_.shard().image().topics.find(id.topic_id), id.index,
                            data, response);
        }
        reply_(std::move(response));
    }

    RequestContext context_;
    Request request_;
    DroppableReply<Response> reply_;
    broker::ShareSession session_;
    std::map<share::PartitionId, SharePartitionAnswer> answers_;
    std::shared_ptr<broker::FetchWait> wait_;
};

template <class Request, class Response>
void start_share_operation(RequestContext context, Request request, Reply<Response> reply) {
    std::make_shared<ShareOperation<Request, Response>>(std::move(context), std::move(request),
                                                        std::move(reply))
        ->start();
}

}  // namespace

// The handlers check the ACLs, because a session has partitions that the request does not name.
bool admit(const RequestContext&, wire::ShareFetchRequest&, Reply<wire::ShareFetchResponse>&) {
    return true;
}
bool admit(const RequestContext&, wire::ShareAcknowledgeRequest&,
           Reply<wire::ShareAcknowledgeResponse>&) {
    return true;
}

void handle(RequestContext&& context, wire::ShareFetchRequest request,
            Reply<wire::ShareFetchResponse> reply) {
    start_share_operation(std::move(context), std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::ShareAcknowledgeRequest request,
            Reply<wire::ShareAcknowledgeResponse> reply) {
    start_share_operation(std::move(context), std::move(request), std::move(reply));
}

}  // namespace millrace::api
