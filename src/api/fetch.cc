// src/api/fetch.cc: Fetch (1).
//
// Served: v4-18.
// Behavior: session, names, reads, then an answer or a long poll (KAFKA.md C.1-C.5). An incremental
// request reads only the partitions that its session has as ready (broker/fetch_sessions.h). Records
// are slices of segment files, never read here. Those below a tiered log's local start come from
// the tier service in a second step (broker/tier_reads.h).
// Version notes: v7 sessions (KIP-227), v11 the nearest replica (KIP-392), v12 divergence
// (KIP-595), v13 topic ids, v16 leader hints.
// Followers (replica id >= 0) read up to the log end, and their position counts for the ISR; the
// controller listener's Fetch is the quorum's own.
// Quotas (KAFKA.md A.4): a consumer who has to wait is answered without records, which are never read.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "api/access.h"
#include "api/leader_hint.h"
#include "api/lookup.h"
#include "api/note_owners.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"
#include "millrace/broker/fetch_sessions.h"
#include "millrace/broker/long_poll.h"
#include "millrace/broker/partition_request.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/tier_reads.h"
#include "millrace/env/clock.h"
#include "millrace/quorum/quorum_driver.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/latest_epoch_end.h"
#include "millrace/wire/witnessed_start.h"

namespace millrace::api {

namespace {

using Request = wire::FetchRequest;
using Response = wire::FetchResponse;
using replication::FetchAnswerFacts;
using replication::FetchContext;
using replication::FetchTarget;

constexpr int16_t kRacksFrom = 11;
constexpr int16_t kHintsFrom = 16;
/// The value of replica.selector.class that lets consumers read from followers.
constexpr std::string_view kRackAwareSelector =
    "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// One Fetch from its arrival to its answer; while it waits, the poll keeps it alive. Its parts
/// stand in the order of the session's targets.
struct FetchOperation final : broker::PartitionRequest<broker::ReadRecords>,
                              std::enable_shared_from_this<FetchOperation> {
    RequestContext context;
    Reply<Response> reply;
    FetchContext session;
    int64_t min_bytes = 0;
    Instant deadline;
    bool may_wait = false;
    bool asked_store = false;
    size_t early_parts = 0;       // when it looked last
    uint64_t follower_calls = 0;  // of the shard, when it looked last
    broker::LongPoll poll;

    ~FetchOperation() override { reply.abandon(); }  // only a node that goes away drops it
    void on_answered() override;
};
using OperationPtr = std::shared_ptr<FetchOperation>;

const metadata::TopicImage* topic_of(broker::Shard& shard, const FetchTarget& target) {
    return target.topic_id.is_zero() ? shard.image().topics.find(std::string_view(target.topic))
                                     : shard.image().topics.find(target.topic_id);
}

struct ReadSummary {
    int64_t bytes = 0;
    bool readable = false;  // some partition can give data now or later
    bool answer_now = false;
    bool remote = false;    // the records of some partition are in the store
    Instant end_unknown_until;  // of some partition
    size_t early_parts = 0;
};

/// Kafka's session knows its topics by name: it looks for the name of an id that is gone.
ErrorCode missing(broker::Shard& shard, const FetchTarget& target, bool topic_known, bool by_id) {
    if (topic_known || !by_id) return ErrorCode::UnknownTopicOrPartition;
    if (!target.known_name) return ErrorCode::UnknownTopicId;
    const metadata::TopicImage* successor =
        shard.image().topics.find(std::string_view(*target.known_name));
    return successor != nullptr && successor->partition(PartitionIndex(target.partition)) != nullptr
               ? ErrorCode::InconsistentTopicId
               : ErrorCode::UnknownTopicOrPartition;
}

bool is_incremental(const FetchContext& session) { return session.kind == FetchContext::Kind::Incremental; }

bool remembers(const FetchContext& session) {
    return session.kind == FetchContext::Kind::Full || is_incremental(session);
}

/// Of an id that nobody knows there is no name to ask for.
bool may_fetch(const FetchOperation& operation, const metadata::TopicImage* topic,
               const FetchTarget& target) {
    if (operation.context.access == nullptr) return true;
    if (operation.terms.replica.value >= 0) {
        return may_on_cluster(operation.context, Operation::ClusterAction);
    }
    if (topic == nullptr && !target.topic_id.is_zero()) return true;
    return operation.context.may(Operation::Read, ResourceType::Topic,
                                 topic != nullptr ? topic->name : target.topic);
}

/// The parts for all targets; those that the metadata does not know are answered here.
void make_parts(FetchOperation& operation) {
    broker::Shard& shard = operation.context.shard();
    operation.parts.clear();
    operation.parts.reserve(operation.session.targets.size());
    for (FetchTarget& target : operation.session.targets) {
        broker::ReadRecords::Part& part = operation.parts.emplace_back();
        const metadata::TopicImage* topic = topic_of(shard, target);
        part.partition = PartitionIndex(target.partition);
        if (!may_fetch(operation, topic, target)) {
            part.answered = true;
            part.read.error = ErrorCode::TopicAuthorizationFailed;
            part.read.aborted.emplace();
            continue;
        }
        if (topic == nullptr || topic->partition(part.partition) == nullptr) {
            part.answered = true;
            part.read.error =
                missing(shard, target, topic != nullptr, operation.context.version >= 13);
            if (part.read.error != ErrorCode::InconsistentTopicId) part.read.aborted.emplace();
            continue;
        }
        if (remembers(operation.session) && !target.topic_id.is_zero() && !target.known_name) {
            target.known_name = std::make_shared<const std::string>(topic->name);
        }
        if (is_incremental(operation.session)) part.slot = operation.session.slots[operation.parts.size() - 1];
        part.topic_id = topic->id;
        part.fetch_offset = target.fetch_offset;
        part.log_start = target.log_start_offset;
        part.max_bytes = target.max_bytes;
        part.current_leader_epoch = target.current_leader_epoch;
        part.last_fetched_epoch = target.last_fetched_epoch;
    }
}

/// Errors of step 3: they do not end the wait, and stand at the end of the answer.
bool unresolved(const broker::ReadRecords::Part& part) {
    return part.answered && part.read.error != ErrorCode::InconsistentTopicId &&
           part.read.error != ErrorCode::TopicAuthorizationFailed;
}

/// Each owner of partitions had the whole limit, and let its first batch pass whatever its size (KIP-74): what goes
/// beyond a limit, but for the first of all, waits for the next request. True when the answer is as full as it gets.
bool keep_within(int64_t max_bytes, std::vector<broker::ReadRecords::Part>& parts) {
    int64_t bytes = 0;
    bool is_full = false;
    for (broker::ReadRecords::Part& part : parts) {
        const auto more = static_cast<int64_t>(part.read.records.size());
        if (bytes > 0 && more > 0 && (more > part.max_bytes || bytes + more > max_bytes)) {
            part.read.records = {};
            is_full |= more <= part.max_bytes;
        } else {
            bytes += more;
        }
    }
    return is_full;
}

/// A follower names a leader epoch that this broker has yet to see. It would back off after the error, Kafka's for a
/// second. So its fetch waits for the image, and an incremental response leaves the partition out.
bool is_early(const broker::ReadRecords& terms, const broker::ReadRecords::Part& part) {
    return part.read.error == ErrorCode::UnknownLeaderEpoch && terms.replica.value >= 0 &&
           part.current_leader_epoch > part.mark.leader_epoch.value;
}

ReadSummary summarize(const broker::ReadRecords& terms, const std::vector<broker::ReadRecords::Part>& parts) {
    ReadSummary summary;
    for (const broker::ReadRecords::Part& part : parts) {
        if (unresolved(part)) continue;
        summary.readable = true;
        if (part.read.error != ErrorCode::None || part.nearer != kNoNode) [[unlikely]] {
            const bool early = is_early(terms, part);
            summary.early_parts += early ? 1 : 0;
            summary.answer_now |= !early;
        }
        if (part.read.extras) [[unlikely]] {
            summary.remote |= part.read.is_remote();
            summary.answer_now |= part.read.diverges() || part.read.is_remote();
        }
        summary.bytes += static_cast<int64_t>(part.read.records.size());
        summary.end_unknown_until =
            std::max(summary.end_unknown_until, part.read.end_unknown_until);
    }
    return summary;
}

[[gnu::cold, gnu::noinline]] void add_extra_facts(const broker::ReadExtras& extras, FetchAnswerFacts& facts) {
    facts.must_tell = extras.diverging.has_value();
    const wire::CapturedOffset& captured = extras.captured;
    if (captured.offset < 0) return;
    constexpr uint64_t kSpread = 0x9E3779B97F4A7C15;
    const uint64_t scope = (uint64_t{captured.table} << 32U) | static_cast<uint32_t>(captured.leader_epoch);
    const uint64_t mixed = ((scope + 1) * kSpread + static_cast<uint64_t>(captured.offset)) * kSpread;
    facts.log_start_offset = static_cast<int64_t>(static_cast<uint64_t>(facts.log_start_offset) ^ mixed);
}

template <class Data>
[[gnu::cold, gnu::noinline]] void add_extras(const broker::ReadExtras& extras, Data& data) {
    if (extras.captured.offset >= 0) data.unknown_tags.add(wire::encode_captured_offset(extras.captured));
    if (extras.witnessed_start != kNoOffset) data.unknown_tags.add(wire::encode_witnessed_start(extras.witnessed_start.value));
    if (!extras.diverging) return;
    if (extras.latest_epoch_end != kNoOffset) data.unknown_tags.add(wire::encode_latest_epoch_end(extras.latest_epoch_end.value));
    data.diverging_epoch.epoch = extras.diverging->epoch.value;
    data.diverging_epoch.end_offset = extras.diverging->end_offset.value;
}

FetchAnswerFacts facts_of(const broker::PartitionRead& read) {
    FetchAnswerFacts facts;
    facts.error = read.error;
    facts.high_watermark = read.high_watermark;
    facts.log_start_offset = read.log_start_offset;
    facts.has_records = !read.records.empty();
    if (read.extras) add_extra_facts(*read.extras, facts);
    return facts;
}

void add_partition(FetchOperation& operation, size_t index, Response& response) {
    const FetchTarget& target = operation.session.targets[index];
    broker::PartitionRead& read = operation.parts[index].read;
    const bool by_id = operation.context.version >= 13;
    const bool same_topic =
        !response.responses.empty() &&
        (by_id ? response.responses.back().topic_id == target.topic_id
               : response.responses.back().topic == target.topic);
    if (!same_topic) {
        auto& topic = response.responses.emplace_back();
        if (by_id) {
            topic.topic_id = target.topic_id;
        } else {
            topic.topic = target.topic;
        }
    }
    auto& data = response.responses.back().partitions.emplace_back();
    data.partition_index = target.partition;
    ErrorCode error = read.error;
    if (error == ErrorCode::KafkaStorageError && operation.context.version <= 5) {
        error = ErrorCode::NotLeaderOrFollower;
    }
    data.error_code = code(error);
    data.high_watermark = read.high_watermark;
    data.last_stable_offset = read.last_stable_offset;
    data.log_start_offset = read.log_start_offset;
    data.preferred_read_replica = operation.parts[index].nearer.value;
    data.records = std::move(read.records);
    data.aborted_transactions.reset();
    if (read.aborted) {
        data.aborted_transactions.emplace();
        for (const storage::AbortedTransaction& aborted : *read.aborted) {
            auto& entry = data.aborted_transactions->emplace_back();
            entry.producer_id = aborted.producer_id.value;
            entry.first_offset = aborted.first_offset.value;
        }
    }
    if (read.extras) add_extras(*read.extras, data);
    if (operation.context.version >= kHintsFrom &&
        (error == ErrorCode::NotLeaderOrFollower || error == ErrorCode::FencedLeaderEpoch)) {
        add_leader_hint(operation.context, topic_of(operation.context.shard(), target),
                        PartitionIndex(target.partition), data, response);
    }
}

void count_throttled(FetchOperation& operation) {
    int64_t bytes = 0;
    for (const broker::ReadRecords::Part& part : operation.parts) {
        if (part.throttled) bytes += static_cast<int64_t>(part.read.records.size());
    }
    broker::Shard& shard = operation.context.shard();
    shard.replication_quotas().leader.record(shard.env().clock.now(), bytes);
}

broker::QuotaClient client_of(const RequestContext& context) {
    return {context.connection->principal, context.client_id()};
}

/// Bytes of the answer, but for a few: the records and, as of version 13, the fields around them.
int64_t answer_bytes(const FetchOperation& operation) {
    constexpr int64_t kAnswerBytes = 34;
    constexpr int64_t kPartitionBytes = 40;
    int64_t bytes = kAnswerBytes;
    for (const broker::ReadRecords::Part& part : operation.parts) {
        const auto records = static_cast<int64_t>(part.read.records.size());
        if (records > 0) bytes += kPartitionBytes + records;
    }
    return bytes;
}

/// True when the consumer is over a quota: he has his answer, and his session stays as it was.
bool answered_throttled(FetchOperation& operation) {
    broker::Shard& shard = operation.context.shard();
    const Duration time_wait = operation.context.charge_time();
    const broker::ClientQuotas::FetchCharge charge = shard.client_quotas().charge_fetch(
        client_of(operation.context), answer_bytes(operation), time_wait.nanos > 0);
    operation.context.charge_wait(charge.wait);
    if (charge.sent && time_wait.nanos == 0) return false;
    Response response;
    response.session_id = shard.fetch_sessions().finish_throttled(operation.session);
    operation.reply.send(std::move(response));
    return true;
}

std::vector<FetchAnswerFacts> facts_of(const std::vector<broker::ReadRecords::Part>& parts) {
    std::vector<FetchAnswerFacts> facts;
    facts.reserve(parts.size());
    for (const broker::ReadRecords::Part& part : parts) {
        facts.push_back(facts_of(part.read));
        // Where to read instead is told in every answer, like a divergence.
        facts.back().must_tell |= part.nearer != kNoNode;
        facts.back().is_idle = part.is_idle;
    }
    return facts;
}

replication::FetchFinish finish_session(FetchOperation& operation) {
    if (operation.session.kind == FetchContext::Kind::Sessionless) return {};
    replication::FetchFinish finish =
        operation.context.shard().fetch_sessions().finish(operation.session, facts_of(operation.parts));
    for (size_t i = 0; operation.early_parts > 0 && i < finish.include.size(); ++i) {
        if (is_early(operation.terms, operation.parts[i])) finish.include[i] = false;
    }
    return finish;
}

void fetch_finish(FetchOperation& operation) {
    broker::Shard& shard = operation.context.shard();
    if (operation.terms.replica.value >= 0) count_throttled(operation);
    if (operation.context.charged && answered_throttled(operation)) return;
    const replication::FetchFinish finish = finish_session(operation);
    if (shard.shards().count() > 1) operation.context.slot.note_fetch_session(finish.session_id);
    Response response;
    response.error_code = code(finish.error);
    response.session_id = finish.session_id;
    if (finish.error == ErrorCode::None) {
        // What could be read comes first, the partitions nobody knows at the end.
        for (const bool late : {false, true}) {
            for (size_t i = 0; i < operation.parts.size(); ++i) {
                if (finish.includes(i) && unresolved(operation.parts[i]) == late) {
                    add_partition(operation, i, response);
                }
            }
        }
    }
    operation.reply.send(std::move(response));
}

/// A partition waits for a follower that does not fetch it yet: told what there is, the follower
/// comes back with the partitions it got meanwhile.
void note_call(FetchOperation& operation) {
    const uint64_t calls = operation.context.shard().follower_calls();
    const bool called = calls != std::exchange(operation.follower_calls, calls);
    if (called && !operation.terms.progress) operation.may_wait = false;
}

/// Asks for everything; on_answered() then answers, or waits when there is too little and time left.
void look(const OperationPtr& operation) {
    broker::Shard& shard = operation->context.shard();
    make_parts(*operation);
    if (is_incremental(operation->session)) shard.fetch_sessions().on_reading(operation->session, operation->parts);
    if (operation->terms.progress) note_owners(operation->context, operation->parts);
    if (operation->terms.replica.value >= 0) {
        note_call(*operation);
        operation->terms.will_wait = operation->may_wait || !operation->terms.progress;
        operation->terms.throttled_max = shard.replication_quotas().leader.allowance(shard.env().clock.now());
    }
    broker::ask_partitions<broker::ReadRecords>(shard, operation);
}

void look_again(const OperationPtr& operation) {
    if (is_incremental(operation->session)) operation->context.shard().fetch_sessions().look(operation->session);
    look(operation);
}

void park(FetchOperation& operation, int64_t bytes_wanted, Instant deadline) {
    broker::Shard& shard = operation.context.shard();
    operation.terms.progress = false;
    broker::LongPoll::Wish wish;
    wish.bytes = bytes_wanted;
    wish.deadline = deadline;
    wish.of_follower = operation.terms.replica.value >= 0;
    if (is_incremental(operation.session)) {
        shard.fetch_sessions().rest(operation.session, facts_of(operation.parts), wish);
        operation.parts.clear();  // the session watches them
    }
    for (broker::ReadRecords::Part& part : operation.parts) part.read = {};
    operation.poll.start(shard, operation.parts, wish, operation.shared_from_this(),
                         [&operation] { look_again(operation.shared_from_this()); });
}

/// Paced records do not wait for replica.fetch.min.bytes, which the pace may never allow at once.
bool has_paced_records(const FetchOperation& operation) {
    if (operation.terms.throttled_max == INT64_MAX) return false;
    return std::ranges::any_of(operation.parts, [](const broker::ReadRecords::Part& part) {
        return part.throttled && !part.read.records.empty();
    });
}

/// A fetch with a partition that the throttle holds looks again as soon as the throttle allows.
Instant look_again_at(FetchOperation& operation, Instant now) {
    const bool held = operation.terms.throttled_max == 0 &&
                      std::ranges::any_of(operation.parts, &broker::ReadRecords::Part::held);
    if (!held) return operation.deadline;
    return std::min(operation.deadline, operation.context.shard().replication_quotas().leader.allowed_at(now));
}

/// The store is waited for once, whatever min_bytes says, as in Kafka.
[[gnu::cold, gnu::noinline]] void fetch_remote(FetchOperation& operation) {
    operation.may_wait = false;
    operation.asked_store = true;
    broker::read_remote(operation.context.shard(), operation.shared_from_this(), operation.deadline);
}

void FetchOperation::on_answered() {
    broker::Shard& shard = context.shard();
    const bool is_full = shard.shards().count() > 1 && keep_within(terms.max_bytes, parts);
    const ReadSummary summary = summarize(terms, parts);
    // The epoch has come. Only a new request tells the leader where the follower is.
    if (summary.early_parts < std::exchange(early_parts, summary.early_parts)) may_wait = false;
    const bool called = terms.replica.value >= 0 && shard.follower_calls() != follower_calls;
    const Instant now = shard.env().clock.now();
    const bool in_time = may_wait && !called && now < deadline;
    if (!in_time || !(summary.readable || session.has_idle) || summary.answer_now || !context.connected()) {
        if (summary.remote && context.connected()) return fetch_remote(*this);
        if (asked_store) keep_within(terms.max_bytes, parts);
        fetch_finish(*this);
    } else if (now < summary.end_unknown_until) {
        // Who takes an empty answer for the end of the log would miss acknowledged records.
        park(*this, 1, std::min(deadline, summary.end_unknown_until));
    } else if (summary.bytes >= min_bytes || is_full || has_paced_records(*this)) {
        fetch_finish(*this);
    } else {
        park(*this, min_bytes - summary.bytes, look_again_at(*this, now));
    }
}

std::vector<FetchTarget> targets_of(Request& request, int16_t version) {
    std::vector<FetchTarget> targets;
    size_t count = 0;
    for (const auto& topic : request.topics) count += topic.partitions.size();
    targets.reserve(count);
    for (const auto& topic : request.topics) {
        for (const auto& partition : topic.partitions) {
            FetchTarget& target = targets.emplace_back();
            target.topic_id = topic.topic_id;
            if (version < 13) target.topic = topic.topic;
            target.partition = partition.partition;
            target.fetch_offset = partition.fetch_offset;
            target.log_start_offset = partition.log_start_offset;
            target.max_bytes = partition.partition_max_bytes;
            target.current_leader_epoch = partition.current_leader_epoch;
            target.last_fetched_epoch = partition.last_fetched_epoch;
        }
    }
    return targets;
}

std::vector<FetchTarget> forgotten_of(const Request& request) {
    std::vector<FetchTarget> forgotten;
    for (const auto& topic : request.forgotten_topics_data) {
        for (const int32_t index : topic.partitions) {
            FetchTarget& target = forgotten.emplace_back();
            target.topic_id = topic.topic_id;
            target.topic = topic.topic;
            target.partition = index;
        }
    }
    return forgotten;
}

/// A request that waits for its session.
struct Interrupted {
    RequestContext context;
    Request request;
    Reply<Response> reply;

    ~Interrupted() { reply.abandon(); }  // only a node that goes away drops it
};

void fetch(RequestContext&& context, Request request, Reply<Response> reply) {
    broker::Shard& shard = context.shard();
    const Instant now = shard.env().clock.now();
    const int16_t version = context.version;
    auto operation = std::make_shared<FetchOperation>();
    broker::ReadRecords& terms = operation->terms;
    terms.replica = NodeId(version >= 15 ? request.replica_state.replica_id : request.replica_id);
    const bool of_follower = terms.replica.value >= 0;
    if (of_follower) context.exempt_from_quotas();
    if (of_follower) {
        terms.replica_epoch = BrokerEpoch(version >= 15 ? request.replica_state.replica_epoch : -1);
        const metadata::BrokerImage* broker = shard.image().cluster.broker(terms.replica);
        terms.replica_eligible =
            broker != nullptr && broker->active() &&
            (terms.replica_epoch.value < 0 || terms.replica_epoch == broker->epoch);
    }
    if (!of_follower && version >= kRacksFrom && !request.rack_id.empty() &&
        shard.config().text("replica.selector.class") == kRackAwareSelector) {
        terms.rack = std::move(request.rack_id);
        terms.listener = context.connection->listener;
    }
    terms.read_committed = request.isolation_level == 1;
    terms.leader_only = version < kRacksFrom;
    terms.max_bytes = std::min(request.max_bytes, shard.config().fetch_max_bytes);
    if (context.charged) {
        terms.max_bytes = std::min<int64_t>(
            terms.max_bytes, shard.client_quotas().fetch_bytes_max(client_of(context)));
    }
    operation->min_bytes = std::min<int64_t>(request.min_bytes, terms.max_bytes);
    terms.subscriber.min_bytes = static_cast<int32_t>(operation->min_bytes);
    operation->session = shard.fetch_sessions().open({version, request.session_id, request.session_epoch, of_follower},
                                                     targets_of(request, version), forgotten_of(request), terms,
                                                     {context.access, context.connection});
    if (operation->session.kind == FetchContext::Kind::Error) {
        Response response;
        response.error_code = code(operation->session.error);
        return reply.send(std::move(response));
    }
    operation->context = std::move(context);
    operation->reply = std::move(reply);
    operation->may_wait = request.max_wait_ms > 0;
    operation->deadline = now + milliseconds(std::max(0, request.max_wait_ms));
    const bool ends_at_once = !operation->may_wait || operation->min_bytes <= 0;
    if (!ends_at_once || !operation->session.has_idle || shard.shards().count() == 1) return look(operation);
    shard.fetch_sessions().catch_up(operation->session, [operation] { look_again(operation); });
}

/// A client that connects anew may go on with its session, which is where its last connection was.
void fetch_session_of(broker::Shard& shard, int32_t session_id, std::shared_ptr<Interrupted> request) {
    using Session = std::unique_ptr<replication::FetchSession>;
    shard.shards().call_all<Session>(
        [session_id](broker::Shard& other) { return other.fetch_sessions().take(session_id); },
        [&shard, request = std::move(request)](std::vector<Session> found) {
            for (Session& session : found) {
                if (session) shard.fetch_sessions().adopt(std::move(session));
            }
            fetch(std::move(request->context), std::move(request->request), std::move(request->reply));
        });
}

}  // namespace

void handle(RequestContext&& context, Request request, Reply<Response> reply) {
    broker::Shard& shard = context.shard();
    if (context.connection->kind == ListenerKind::Controller) {
        return shard.quorum->fetch({context.version, context.connection->listener, context.connection->peer()},
                                   std::move(request), std::move(reply));
    }
    const int32_t session_id = request.session_id;
    if (session_id <= 0 || shard.shards().count() == 1 || shard.fetch_sessions().has(session_id)) {
        return fetch(std::move(context), std::move(request), std::move(reply));
    }
    auto interrupted = std::make_shared<Interrupted>();
    interrupted->context = std::move(context);
    interrupted->request = std::move(request);
    interrupted->reply = std::move(reply);
    fetch_session_of(shard, session_id, std::move(interrupted));
}

}  // namespace millrace::api
