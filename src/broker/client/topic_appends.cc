// src/broker/client/topic_appends.cc: a batch goes to a partition of this broker, or into a
// Produce.
#include "broker/client/topic_appends.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

#include "broker/hosted_partition.h"
#include "millrace/broker/conditional_append.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/record/batch_builder.h"
#include "millrace/wire/expected_offset.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::broker {

namespace {

constexpr control::VersionSpan kProduceVersions{9, 13};
constexpr int16_t kAcksOfAll = -1;

Buffer batch_of_records(const std::vector<TopicRecord>& records, WallMs now) {
    record::BatchBuilder builder;
    builder.start({});
    for (const TopicRecord& one : records) {
        record::NewRecord entry;
        entry.timestamp = now;
        if (one.key) entry.key = ByteView(*one.key);
        if (one.value) entry.value = ByteView(*one.value);
        std::vector<record::RecordHeader> headers;
        headers.reserve(one.headers.size());
        for (const auto& [key, value] : one.headers)
            headers.push_back({key, ByteView(value)});
        entry.headers = headers.data();
        entry.header_count = headers.size();
        builder.append(entry);
    }
    return builder.finish();
}

Appended outcome_of_produce(const Result<wire::ProduceResponse>& response) {
    if (!response.ok()) {
        switch (response.status().errc()) {
            case Errc::Unsupported: return {ErrorCode::UnsupportedVersion};
            case Errc::TimedOut: return {ErrorCode::RequestTimedOut};
            default: return {ErrorCode::NetworkException};
        }
    }
    if (response->responses.size() != 1 || response->responses[0].partition_responses.size() != 1) {
        return {ErrorCode::UnknownServerError};
    }
    const auto& answer = response->responses[0].partition_responses[0];
    return {error_code_from(answer.error_code).value_or(ErrorCode::UnknownServerError),
            Offset(answer.base_offset)};
}

/// One append on the shard that owns its partition.
class OwnerAppend final : public PartitionRequest<AppendRecords> {
  public:
    explicit OwnerAppend(Reply<Appended> reply) : reply_(std::move(reply)) {}
    ~OwnerAppend() override { reply_.abandon(); }

    /// The epoch is checked here, because the image of the shard that asked may be another one.
    /// With kNoLeaderEpoch, any will do.
    static void start(Shard& owner, AppendRecords::Part part, LeaderEpoch epoch, Duration timeout,
                      Reply<Appended> reply) {
        const HostedPartition hosted = find_hosted(owner, part);
        if (hosted.error != ErrorCode::None) return reply.send({hosted.error});
        if (hosted.partition->check_epoch(epoch.value, true) != ErrorCode::None) {
            return reply.send({ErrorCode::NotLeaderOrFollower});
        }
        const auto request = std::make_shared<OwnerAppend>(std::move(reply));
        request->terms.acks = kAcksOfAll;
        request->terms.timeout = timeout;
        request->terms.leader_epoch = epoch.value;
        request->parts.push_back(std::move(part));
        ask_partitions<AppendRecords>(owner, request);
    }

  private:
    void on_answered() override {
        const ProduceOutcome& outcome = parts.front().outcome;
        reply_.send({outcome.error, Offset(outcome.base_offset)});
    }

    Reply<Appended> reply_;
};

}  // namespace

void TopicAppends::add(const TopicPartition& partition, const std::vector<TopicRecord>& records,
                       AppendOptions options, MoveFunction<void(Appended)> done) {
    MILLRACE_ASSERT(!records.empty(), "an append has a record");
    const env::Env& env = shard_.env();
    Buffer batch = batch_of_records(records, env.clock.wall());
    if (appends_.size() >= ClusterClient::kQueuedAppendsMax ||
        bytes_ + batch.size() > ClusterClient::kQueuedAppendBytesMax) {
        return env.timers.post([alive = alive_.watch(), then = std::move(done)]() mutable {
            if (alive) then({ErrorCode::ThrottlingQuotaExceeded});
        });
    }
    bytes_ += batch.size();
    const uint64_t id = next_id_++;
    Append append{partition,
                  std::move(batch),
                  options.as_leader_in,
                  options.expected_offset,
                  std::move(done),
                  env.clock.now() + options.timeout};
    append.deadline_timer.arm(env.timers, append.deadline,
                              [this, id] { finish(id, {ErrorCode::RequestTimedOut}); });
    appends_.emplace(id, std::move(append));
    std::set<uint64_t>& queue = queues_[partition];
    queue.insert(id);
    if (queue.size() == 1) attempt_at(id, env.clock.now());
}

void TopicAppends::stop() {
    alive_.end();
    queues_.clear();
    const auto dropped = std::exchange(appends_, {});
}

/// Never inside the current event: a partition or the shard's image may be changing.
void TopicAppends::attempt_at(uint64_t id, Instant when) {
    const env::Env& env = shard_.env();
    if (when > env.clock.now()) {
        appends_.at(id).attempt_timer.arm(env.timers, when, [this, id] { attempt(id); });
        return;
    }
    env.timers.post([this, alive = alive_.watch(), id] {
        if (alive && appends_.contains(id)) attempt(id);
    });
}

void TopicAppends::attempt(uint64_t id) {
    const Append& append = appends_.at(id);
    if (shard_.env().clock.now() >= append.deadline) {
        return finish(id, {ErrorCode::RequestTimedOut});
    }
    const LeaderRoute route = find_route(shard_.image(), append.partition);
    const bool leads = route.leader == shard_.config().node_id;
    if (append.as_leader_in && (!leads || route.epoch != *append.as_leader_in)) {
        return finish(id, {ErrorCode::NotLeaderOrFollower});
    }
    if (leads) return append_here(id, route);
    if (route.leader != kNoNode) return produce(id, route);
    on_outcome(id, {route.partition_exists() ? ErrorCode::LeaderNotAvailable
                                             : ErrorCode::UnknownTopicOrPartition});
}

void TopicAppends::append_here(uint64_t id, const LeaderRoute& route) {
    const Append& append = appends_.at(id);
    AppendRecords::Part part;
    part.topic_id = route.topic_id;
    part.partition = append.partition.partition;
    part.batch = Buffer::copy_of(append.batch.view());  // the log edits it
    Shards& shards = shard_.shards();
    const ShardId owner = shards.owner(part.topic_id, part.partition);
    const Duration timeout = append.deadline - shard_.env().clock.now();
    auto done = [this, alive = alive_.watch(), id](Appended outcome) {
        if (!alive) return;
        // A partition of this shard answers in the middle of its own work.
        shard_.env().timers.post([this, alive, id, outcome] {
            if (alive) on_outcome(id, outcome);
        });
    };
    if (append.expected_offset) {
        return append_if_at(shard_, std::move(part), {kAcksOfAll, timeout}, *append.expected_offset,
                            [done](const ProduceOutcome& outcome) {
                                done({outcome.error, Offset(outcome.base_offset)});
                            });
    }
    auto work = [asked = std::move(part), epoch = append.as_leader_in.value_or(kNoLeaderEpoch),
                 timeout](Shard& there, Reply<Appended> reply) mutable {
        OwnerAppend::start(there, std::move(asked), epoch, timeout, std::move(reply));
    };
    shards.ask<Appended>(owner, std::move(work), std::move(done));
}

void TopicAppends::produce(uint64_t id, const LeaderRoute& route) {
    const Append& append = appends_.at(id);
    const Duration timeout = append.deadline - shard_.env().clock.now();
    wire::ProduceRequest request;
    request.acks = kAcksOfAll;
    // The leader gives up first: a response keeps the connection, a timeout here resets it.
    request.timeout_ms = static_cast<int32_t>(
        std::min<int64_t>(timeout.millis() / 10 * 9, std::numeric_limits<int32_t>::max()));
    if (append.expected_offset) {
        request.unknown_tags.add(wire::encode_expected_offset(append.expected_offset->value));
    }
    auto& topic = request.topic_data.emplace_back();
    topic.name = append.partition.topic;
    topic.topic_id = route.topic_id;
    auto& data = topic.partition_data.emplace_back();
    data.index = append.partition.partition.value;
    data.records = BufferChain(append.batch);
    auto still_leads = [this, leader = route.leader, partition = append.partition] {
        return cluster_.leader_of(partition) == leader;
    };
    cluster_.call<wire::ProduceResponse>(
        route.leader, std::move(request), {kProduceVersions, timeout, std::move(still_leads)},
        [this, alive = alive_.watch(), id](const Result<wire::ProduceResponse>& response) {
            if (alive) on_outcome(id, outcome_of_produce(response));
        });
}

void TopicAppends::on_outcome(uint64_t id, Appended outcome) {
    const auto found = appends_.find(id);
    if (found == appends_.end()) return;  // it timed out
    Append& append = found->second;
    const Instant retry_at = shard_.env().clock.now() + append.delay.take();
    // After REQUEST_TIMED_OUT the leader has the records, and little time is left.
    const bool may_retry = error_code_retriable(outcome.error) &&
                           outcome.error != ErrorCode::RequestTimedOut && !append.as_leader_in;
    if (may_retry && retry_at + kAttemptTimeMin <= append.deadline) return attempt_at(id, retry_at);
    finish(id, outcome);
}

void TopicAppends::finish(uint64_t id, Appended outcome) {
    Append append = std::move(appends_.extract(id).mapped());
    const env::Env& env = shard_.env();
    append.deadline_timer.cancel();
    append.attempt_timer.cancel();
    bytes_ -= append.batch.size();
    std::set<uint64_t>& queue = queues_.at(append.partition);
    const bool was_first = *queue.begin() == id;
    queue.erase(id);
    if (queue.empty()) {
        queues_.erase(append.partition);
    } else if (was_first) {
        attempt_at(*queue.begin(), env.clock.now());
    }
    if (outcome.error != ErrorCode::None) outcome.base_offset = kNoOffset;
    append.done(outcome);
}

}  // namespace millrace::broker
