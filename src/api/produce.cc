// src/api/produce.cc: Produce (0).
//
// Served: v3-13 (v0-2 are advertised and closed: src/DIFFERENCES.md).
// Behavior: checks in the order of KAFKA.md B.1; each partition stands or falls alone; acks=0
// has no answer and closes the connection on any error; acks=-1 waits for the high watermark.
// Version notes: v8 record errors (KIP-467), v10 leader hints (KIP-951), v11 TRANSACTION_ABORTABLE,
// v12 adds partitions to the transaction by itself (KIP-890), v13 topic ids.
#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "api/leader_hint.h"
#include "api/lookup.h"
#include "api/note_owners.h"
#include "api/relayed.h"
#include "api/txn_verification.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"
#include "millrace/broker/conditional_append.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/partition_request.h"
#include "millrace/broker/relay.h"
#include "millrace/record/batch.h"
#include "millrace/record/batch_validate.h"
#include "millrace/wire/expected_offset.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::api {

namespace {

using Request = wire::ProduceRequest;
using Response = wire::ProduceResponse;
using PartitionAnswer = Response::PartitionProduceResponse;
using Part = broker::AppendRecords::Part;

constexpr int16_t kHintsFrom = 10;

/// A request between its parts, which stand in the order of the answer's partitions.
struct ProduceOperation final : broker::PartitionRequest<broker::AppendRecords> {
    RequestContext context;
    Response response;  // its topics; what became of their partitions comes from the parts
    Reply<Response> reply;

    ~ProduceOperation() override { reply.abandon(); }  // only a node that goes away drops it
    void on_answered() override;
};
using ProduceOperationPtr = std::shared_ptr<ProduceOperation>;

void answer_part(ProduceOperation& operation, Part& part, PartitionAnswer& answer) {
    broker::ProduceOutcome& outcome = part.outcome;
    answer.index = part.partition.value;
    answer.error_code = code(outcome.error);
    answer.base_offset = outcome.base_offset;
    answer.log_append_time_ms = outcome.log_append_time_ms;
    answer.log_start_offset = outcome.log_start_offset;
    if (outcome.error == ErrorCode::None) return;
    answer.error_message = std::move(outcome.error_message);
    for (record::RecordError& error : outcome.record_errors) {
        auto& entry = answer.record_errors.emplace_back();
        entry.batch_index = error.batch_index;
        entry.batch_index_error_message = std::move(error.message);
    }
    if (outcome.error == ErrorCode::NotLeaderOrFollower &&
        operation.context.version >= kHintsFrom) {
        add_leader_hint(operation.context,
                        operation.context.shard().image().topics.find(part.topic_id),
                        part.partition, answer, operation.response);
    }
}

void ProduceOperation::on_answered() {
    if (terms.acks == 0) {
        const bool failed = std::any_of(parts.begin(), parts.end(), [](const Part& part) {
            return part.outcome.error != ErrorCode::None;
        });
        if (failed) {
            context.close_connection("Produce with acks=0 failed");
        } else {
            context.expect_no_answer();
        }
    }
    size_t next = 0;
    for (auto& topic : response.responses) {
        for (PartitionAnswer& answer : topic.partition_responses) {
            answer_part(*this, parts[next++], answer);
        }
    }
    reply.send(std::move(response));
}

void refuse(Part& part, ErrorCode error, std::optional<std::string> message = std::nullopt) {
    part.outcome.error = error;
    part.outcome.error_message = std::move(message);
    part.answered = true;
}

Buffer single_buffer(std::optional<BufferChain>& records) {
    if (!records || records->empty()) return {};
    // A decoded request's records are one slice of its frame.
    if (records->pieces().size() == 1 && !records->pieces().front().is_file()) {
        Buffer only = records->pieces().front().memory;
        records.reset();
        return only;
    }
    Result<Buffer> flat = records->flatten();
    records.reset();
    return flat.ok() ? std::move(*flat) : Buffer{};
}

/// Steps 2 to 5 for one partition, and what is refused for all of them.
ErrorCode check_part(const RequestContext& context, const metadata::TopicImage* topic,
                     PartitionIndex index, const record::ProduceShape& shape, int16_t acks) {
    if (topic == nullptr) {
        return context.version >= 13 ? ErrorCode::UnknownTopicId
                                     : ErrorCode::UnknownTopicOrPartition;
    }
    if (topic->partition(index) == nullptr) return ErrorCode::UnknownTopicOrPartition;
    if (shape.error != ErrorCode::None) return shape.error;
    if (acks < -1 || acks > 1) return ErrorCode::InvalidRequiredAcks;
    return is_internal_topic(topic->name) && context.client_id() != "__admin_client"
               ? ErrorCode::InvalidTopicException
               : ErrorCode::None;
}

/// What the shapes of all batches say together.
struct Shapes {
    std::optional<std::string> request_error;
    bool transactional = false;
};

/// Makes the answer's skeleton and the parts, and looks at each partition's first batch header.
Shapes split(ProduceOperation& operation, Request& request) {
    const RequestContext& context = operation.context;
    const metadata::Image& image = context.shard().image();
    Shapes all;
    size_t count = 0;
    for (const auto& topic : request.topic_data) count += topic.partition_data.size();
    operation.parts.reserve(count);
    operation.response.responses.reserve(request.topic_data.size());
    for (auto& topic : request.topic_data) {
        const metadata::TopicImage* known =
            context.version >= 13 ? image.topics.find(topic.topic_id)
                                  : image.topics.find(std::string_view(topic.name));
        auto& answers = operation.response.responses.emplace_back();
        answers.name = std::move(topic.name);
        answers.topic_id = topic.topic_id;
        answers.partition_responses = std::vector<PartitionAnswer>(topic.partition_data.size());
        for (auto& data : topic.partition_data) {
            Part& part = operation.parts.emplace_back();
            if (known != nullptr) part.topic_id = known->id;
            part.partition = PartitionIndex(data.index);
            part.batch = single_buffer(data.records);
            const record::ProduceShape shape =
                record::check_produce_shape(part.batch, context.version);
            all.transactional |= shape.is_transactional;
            if (shape.request_error && !all.request_error) all.request_error = shape.request_error;
            const ErrorCode error = check_part(context, known, part.partition, shape, request.acks);
            if (error != ErrorCode::None) {
                refuse(part, error);
            } else if (part.batch.size() != shape.batch_bytes) {
                part.batch = part.batch.slice(0, shape.batch_bytes);
            }
        }
    }
    return all;
}

/// Rules that look at all partitions together (B.1 steps 1 and 6).
void refuse_whole_request(const Request& request, const Shapes& shapes, std::vector<Part>& parts) {
    if (shapes.request_error) {
        for (Part& part : parts) refuse(part, ErrorCode::CorruptMessage, shapes.request_error);
    } else if (shapes.transactional && !request.transactional_id) {
        for (Part& part : parts) refuse(part, ErrorCode::TransactionalIdAuthorizationFailed);
    }
}

/// Step 9: what passed all checks goes to its partition.
void append_parts(const ProduceOperationPtr& operation) {
    note_owners(operation->context, operation->parts);
    broker::ask_partitions<broker::AppendRecords>(operation->context.shard(), operation);
    // Every batch has its offset, or is on the way that the next ones take; acks are awaited.
    if (operation->waits()) operation->context.allow_next();
}

/// False if the request has no condition (wire/expected_offset.h).
[[gnu::cold, gnu::noinline]] bool append_on_condition(const ProduceOperationPtr& operation,
                                                      const wire::UnknownTags& tags,
                                                      bool transactional) {
    const Result<std::optional<int64_t>> expected = wire::find_expected_offset(tags);
    if (expected.ok() && !*expected) return false;
    std::vector<Part>& parts = operation->parts;
    if (!expected.ok() || parts.size() != 1 || transactional) {
        for (Part& part : parts) {
            refuse(part, ErrorCode::InvalidRequest,
                   expected.ok() ? "An expected offset needs one partition and no transaction"
                                 : expected.status().message());
        }
    }
    if (parts.empty() || parts.front().answered) {
        operation->on_answered();
        return true;
    }
    Part asked;
    asked.topic_id = parts.front().topic_id;
    asked.partition = parts.front().partition;
    asked.batch = std::move(parts.front().batch);
    broker::append_if_at(operation->context.shard(), std::move(asked), operation->terms,
                         Offset(**expected), [operation](broker::ProduceOutcome outcome) {
                             operation->parts.front().outcome = std::move(outcome);
                             operation->on_answered();
                         });
    return true;
}

/// True if the request is relayed for a client that is above its quota, and was answered.
[[gnu::cold, gnu::noinline]] bool refuse_relayed(ProduceOperation& operation, const wire::UnknownTags& tags) {
    const RequestContext& context = operation.context;
    if (!context.shard().client_quotas().in_force()) return false;
    const std::optional<wire::RelayedFor> client = wire::find_relayed_for(tags);
    if (!client || !is_relayed(context)) return false;
    const Duration wait = broker::charge_relayed(context.shard(), *client, context.request_bytes);
    if (wait == Duration{}) return false;
    for (Part& part : operation.parts) refuse(part, ErrorCode::ThrottlingQuotaExceeded);
    operation.response.unknown_tags.add(
        wire::encode_relay_refusal(static_cast<int32_t>(std::min<int64_t>(wait.millis(), INT32_MAX))));
    operation.on_answered();
    return true;
}

// --- step 8: transactional batches pass the transaction's coordinator first (KIP-890)

/// The partitions that have no open transaction of this epoch give guards, then they are verified.
struct GuardOperation final : broker::PartitionRequest<broker::StartVerification> {
    ProduceOperationPtr produce;
    std::vector<size_t> places;  // of the parts in the Produce request
    broker::CoordinatorHost::Verification verification;
    TxnSupport support{};

    void on_answered() override;
};

TopicPartition name_of(const ProduceOperation& operation, const Part& part) {
    const metadata::TopicImage* topic =
        operation.context.shard().image().topics.find(part.topic_id);
    return {topic == nullptr ? "" : topic->name, part.partition};
}

void on_verified(const ProduceOperationPtr& operation,
                 const std::vector<std::pair<size_t, TopicPartition>>& asked,
                 const broker::CoordinatorHost::Verified& verified, TxnSupport support) {
    for (const auto& [place, name] : asked) {
        Part& part = operation->parts[place];
        const ErrorCode error = verification_error(verified, name, support);
        if (error == ErrorCode::None) continue;
        if (error == ErrorCode::NotEnoughReplicas) {
            refuse(part, error,
                   std::string("Unable to verify the partition has been added to the transaction. "
                               "Underlying error: ") + error_code_name(verified.error));
        } else if (error == ErrorCode::InvalidTxnState) {
            refuse(part, error, "Partition was not added to the transaction");
        } else {
            refuse(part, error);
        }
    }
    append_parts(operation);
}

void GuardOperation::on_answered() {
    std::vector<std::pair<size_t, TopicPartition>> asked;
    for (size_t i = 0; i < parts.size(); ++i) {
        broker::AppendRecords::Part& part = produce->parts[places[i]];
        part.guard = parts[i].guard;
        if (parts[i].error != ErrorCode::None) {
            refuse(part, parts[i].error);
        } else if (part.guard.id != 0) {
            asked.emplace_back(places[i], name_of(*produce, part));
            verification.partitions.insert(asked.back().second);
        }
    }
    if (asked.empty()) return append_parts(produce);
    produce->context.shard().coordinators().verify(
        std::move(verification),
        [operation = produce, asked = std::move(asked),
         how = support](const broker::CoordinatorHost::Verified& verified) {
            on_verified(operation, asked, verified, how);
        });
}

/// The places of the transactional parts. A request of several producers is refused as a whole.
std::vector<size_t> transactional_parts(std::vector<Part>& parts) {
    std::vector<size_t> places;
    bool mixed = false;
    for (size_t i = 0; i < parts.size(); ++i) {
        if (parts[i].answered) continue;
        const record::BatchView batch(parts[i].batch.view());
        if (!batch.is_transactional()) continue;
        places.push_back(i);
        const record::BatchView first(parts[places.front()].batch.view());
        mixed |= batch.producer_id() != first.producer_id() ||
                 batch.producer_epoch() != first.producer_epoch();
    }
    if (!mixed) return places;
    for (Part& part : parts) {
        if (part.answered) continue;
        refuse(part, ErrorCode::InvalidProducerIdMapping,
               "Transactional records contained more than one producer ID");
    }
    return {};
}

void verify_and_append(const ProduceOperationPtr& operation, std::string transactional_id) {
    broker::Shard& shard = operation->context.shard();
    const TxnSupport support = txn_support(operation->context.version, 11);
    std::vector<size_t> places = transactional_parts(operation->parts);
    const bool verify = shard.dynamic_settings().transaction_partition_verification_enable ||
                        support == TxnSupport::Add;
    if (places.empty() || !verify) return append_parts(operation);
    auto guards = std::make_shared<GuardOperation>();
    for (const size_t place : places) {
        const Part& part = operation->parts[place];
        const record::BatchView batch(part.batch.view());
        auto& asked = guards->parts.emplace_back();
        asked.topic_id = part.topic_id;
        asked.partition = part.partition;
        asked.producer_id = batch.producer_id();
        asked.producer_epoch = batch.producer_epoch();
        asked.base_sequence = batch.base_sequence();
        guards->verification.producer = {asked.producer_id, asked.producer_epoch};
    }
    guards->terms.supports_epoch_bump = support == TxnSupport::Add;
    guards->produce = operation;
    guards->places = std::move(places);
    guards->verification.transactional_id = std::move(transactional_id);
    guards->verification.add = support == TxnSupport::Add;
    guards->support = support;
    broker::ask_partitions<broker::StartVerification>(shard, guards);
}

/// Moves what later entries of a topic hold into its first one, in their order.
void merge_topics(std::vector<Request::TopicProduceData>& topics) {
    std::map<std::pair<std::string_view, Uuid>, size_t> first;
    std::vector<bool> merged(topics.size());
    for (size_t i = 0; i < topics.size(); ++i) {
        const auto [at, added] = first.try_emplace({topics[i].name, topics[i].topic_id}, i);
        merged[i] = !added;
        if (added) continue;
        for (auto& data : topics[i].partition_data) {
            topics[at->second].partition_data.push_back(std::move(data));
        }
    }
    first.clear();  // its keys point into the topics
    size_t kept = 0;
    for (size_t i = 0; i < topics.size(); ++i) {
        if (merged[i]) continue;
        if (kept != i) topics[kept] = std::move(topics[i]);
        ++kept;
    }
    topics.resize(kept);
}

/// Kafka collects a request into maps: of a partition named twice only the last copy counts, and
/// it is answered once.
void merge_repeated(Request& request) {
    auto& topics = request.topic_data;
    if (topics.size() > 1) merge_topics(topics);
    for (size_t i = 0; i < topics.size(); ++i) {
        auto& parts = topics[i].partition_data;
        if (parts.size() < 2) continue;
        std::map<int32_t, size_t> last;
        for (size_t k = 0; k < parts.size(); ++k) last[parts[k].index] = k;
        if (last.size() == parts.size()) continue;
        std::vector<Request::PartitionProduceData> kept;
        kept.reserve(last.size());
        for (size_t k = 0; k < parts.size(); ++k) {
            if (last.at(parts[k].index) == k) kept.push_back(std::move(parts[k]));
        }
        parts = std::move(kept);
    }
}

}  // namespace

void handle(RequestContext&& context, Request request, Reply<Response> reply) {
    merge_repeated(request);
    if (request.acks == 0) context.exempt_from_quotas();  // its bytes are charged already
    auto operation = std::make_shared<ProduceOperation>();
    operation->context = std::move(context);
    operation->reply = std::move(reply);
    operation->terms.acks = request.acks;
    operation->terms.timeout = milliseconds(std::max(0, request.timeout_ms));
    const Shapes shapes = split(*operation, request);
    refuse_whole_request(request, shapes, operation->parts);
    if (!request.unknown_tags.empty()) [[unlikely]] {
        if (refuse_relayed(*operation, request.unknown_tags)) return;
        if (append_on_condition(operation, request.unknown_tags, shapes.transactional)) return;
    }
    if (!shapes.transactional || !request.transactional_id) return append_parts(operation);
    verify_and_append(operation, *std::move(request.transactional_id));
}

}  // namespace millrace::api
