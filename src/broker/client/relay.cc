// src/broker/client/relay.cc: each call asks partitions of this broker, or sends Kafka's request to
// their leader.
#include "millrace/broker/relay.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "broker/client/append_lanes.h"
#include "broker/client/leader_reads.h"
#include "millrace/broker/partition_request.h"
#include "millrace/broker/shard.h"
#include "millrace/metadata/pipeline_features.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::broker {
namespace {

constexpr const char* kRelayName = kRelayNameEnd.data() + 1;
constexpr control::VersionSpan kRelayProduceVersions{9, 13};
constexpr control::VersionSpan kRelayOffsetVersions{5, 7};
constexpr Duration kRelayOffsetTimeout = seconds(5);
/// The leader gives up so much earlier: a response keeps the connection, and a timeout here resets
/// it.
constexpr Duration kRelayResponseTime = seconds(12);
constexpr Duration kRelayFirstWait = milliseconds(10);

/// Calls back after the current event, because a partition answers in the middle of its own work.
template <class Kind>
class RelayedRequest final : public PartitionRequest<Kind>,
                             public std::enable_shared_from_this<RelayedRequest<Kind>> {
  public:
    using Answered = MoveFunction<void(std::vector<typename Kind::Part>&)>;
    RelayedRequest(Shard& shard, Lifetime::Watch alive, Answered done)
        : shard_(shard), alive_(std::move(alive)), done_(std::move(done)) {}

  private:
    void on_answered() override {
        if (!alive_) return;
        shard_.env().timers.post([self = this->shared_from_this()] {
            if (self->alive_) std::exchange(self->done_, nullptr)(self->parts);
        });
    }

    Shard& shard_;
    Lifetime::Watch alive_;
    Answered done_;
};

/// The offsets of one topic, which several leaders fill in.
struct OffsetSearch {
    std::vector<int32_t> partitions;
    MoveFunction<void(Relay::Offsets)> done;
    std::vector<int64_t> offsets = std::vector<int64_t>(partitions.size());
    size_t found = 0;
    size_t leaders = 0;  // that have not answered

    void take(int32_t partition, bool ok, int64_t offset) {
        const auto at = std::ranges::lower_bound(partitions, partition);
        if (!ok || at == partitions.end() || *at != partition) return;
        offsets[static_cast<size_t>(at - partitions.begin())] = offset;
        ++found;
    }
    void count_leader() {
        if (--leaders == 0)
            done(found == partitions.size() ? Relay::Offsets(std::move(offsets)) : std::nullopt);
    }
};

Relay::Written written_in(const Result<Buffer>& frame, int16_t version) {
    const auto response = decode_response<wire::ProduceResponse>(frame, version);
    if (!response.ok()) {
        const Status& why = response.status();
        if (why.errc() == Errc::Unsupported) return {ErrorCode::UnsupportedVersion};
        const bool was_sent = version != 0 && why.message() != env::kConnectionRefused;
        if (!was_sent) return {ErrorCode::LeaderNotAvailable};
        return {why.errc() == Errc::TimedOut ? ErrorCode::RequestTimedOut
                                             : ErrorCode::NetworkException};
    }
    if (const auto wait_ms = wire::find_relay_refusal(response->unknown_tags)) {
        return {.error = ErrorCode::ThrottlingQuotaExceeded, .quota_wait = milliseconds(*wait_ms)};
    }
    if (response->responses.empty() || response->responses[0].partition_responses.empty())
        return {};
    const auto& answer = response->responses[0].partition_responses[0];
    return {error_code_from(answer.error_code).value_or(ErrorCode::UnknownServerError),
            answer.base_offset, answer.error_message};
}

}  // namespace

Duration charge_relayed(Shard& shard, const wire::RelayedFor& client, int64_t bytes) {
    ClientQuotas& quotas = shard.client_quotas();
    if (!quotas.in_force()) return {};
    const QuotaClient who{client.principal, kRelayedClientId};
    const Duration wait = client.refuses_above_quota ? quotas.charge_produce(who, 0) : Duration{};
    if (wait == Duration{}) quotas.charge_produce(who, bytes);
    return wait;
}

struct Relay::Impl {
    explicit Impl(Shard& home)
        : shard(home),
          cluster(home, env::PeerPurpose::HttpReads, kRelayName),
          reads(home, cluster, kRelayName,
                {env::PeerPurpose::HttpPolls, kReadBytesMax, kRelayFirstWait, false, true}),
          committed_reads(
              home, cluster, kRelayName,
              {env::PeerPurpose::HttpCommittedPolls, kReadBytesMax, kRelayFirstWait, true, true}) {
        for (uint8_t lane = 0; lane < AppendLanes::kLanes; ++lane) {
            appends.emplace_back(
                home.env(), fmt::format("broker-{}-{}", home.config().node_id.value, kRelayName),
                [&home, lane](NodeId node) {
                    auto target = BrokerCalls::locate(home, node, env::PeerPurpose::HttpAppends);
                    if (target) target->address.lane = lane;
                    return target;
                });
        }
    }

    template <class Answer>
    void answer_later(MoveFunction<void(Answer)> done, Answer answer) {
        shard.env().timers.post(
            [watch = alive.watch(), then = std::move(done), value = std::move(answer)]() mutable {
                if (watch) then(std::move(value));
            });
    }
    /// The error is None if the route has a leader.
    ErrorCode find_leader(const TopicPartition& partition, const Uuid& topic_id,
                          LeaderRoute& route) const {
        route = find_route(shard.image(), partition);
        if (route.topic_id != topic_id) return ErrorCode::UnknownTopicOrPartition;
        return route.leader == kNoNode ? ErrorCode::LeaderNotAvailable : ErrorCode::None;
    }
    void append_here(const Write& write, MoveFunction<void(Written)> done);
    void produce(const Write& write, NodeId leader, MoveFunction<void(Written)> done);
    void find_here(const Uuid& topic_id, const std::vector<int32_t>& partitions, int64_t time,
                   bool committed, const std::shared_ptr<OffsetSearch>& search);

    Shard& shard;
    std::deque<BrokerCalls> appends;  // by lane
    std::map<NodeId, AppendLanes> lanes;
    ClusterClient cluster;
    LeaderReads reads;
    LeaderReads committed_reads;
    Lifetime alive;
};

void Relay::Impl::append_here(const Write& write, MoveFunction<void(Written)> done) {
    const Duration wait =
        charge_relayed(shard, write.client, static_cast<int64_t>(write.batch.size()));
    if (wait != Duration{}) {
        return answer_later(
            std::move(done),
            Written{ErrorCode::ThrottlingQuotaExceeded, -1, {}, shard.config().node_id, wait});
    }
    if (write.batch.empty()) return answer_later(std::move(done), Written{});
    const auto request = std::make_shared<RelayedRequest<AppendRecords>>(
        shard, alive.watch(),
        [then = std::move(done)](std::vector<AppendRecords::Part>& parts) mutable {
            ProduceOutcome& outcome = parts.front().outcome;
            then({outcome.error, outcome.base_offset, std::move(outcome.error_message)});
        });
    request->terms.acks = write.acks;
    request->terms.timeout = write.timeout;
    AppendRecords::Part& part = request->parts.emplace_back();
    part.topic_id = write.topic_id;
    part.partition = write.partition.partition;
    part.batch = Buffer::copy_of(write.batch.view());  // the log edits it
    ask_partitions<AppendRecords>(shard, request);
}

void Relay::Impl::produce(const Write& write, NodeId leader, MoveFunction<void(Written)> done) {
    wire::ProduceRequest request;
    request.acks = write.acks;
    request.timeout_ms = static_cast<int32_t>(write.timeout.millis());
    request.unknown_tags.add(wire::encode_relayed_for(write.client));
    if (!write.batch.empty()) {
        auto& topic = request.topic_data.emplace_back();
        topic.name = write.partition.topic;
        topic.topic_id = write.topic_id;
        auto& data = topic.partition_data.emplace_back();
        data.index = write.partition.partition.value;
        data.records = BufferChain(write.batch);
    }
    const AppendLanes::Ticket ticket =
        lanes[leader].begin({write.topic_id, write.partition.partition.value});
    appends[ticket.lane].send(
        leader, EncodedRequest::of(std::move(request)),
        {kRelayProduceVersions, write.timeout + kRelayResponseTime},
        [this, ticket, leader, has_batch = !write.batch.empty(), then = std::move(done)](
            const Result<Buffer>& frame, int16_t version) mutable {
            lanes[leader].end(ticket);
            Written written = written_in(frame, version);
            if (has_batch && written.error == ErrorCode::None && written.base_offset < 0) {
                written.error = ErrorCode::UnknownServerError;
            }
            written.leader = leader;
            then(std::move(written));
        });
}

void Relay::Impl::find_here(const Uuid& topic_id, const std::vector<int32_t>& partitions,
                            int64_t time, bool committed,
                            const std::shared_ptr<OffsetSearch>& search) {
    const auto request = std::make_shared<RelayedRequest<FindOffsets>>(
        shard, alive.watch(), [search](const std::vector<FindOffsets::Part>& parts) {
            for (const FindOffsets::Part& part : parts) {
                search->take(part.partition.value, part.found.error == ErrorCode::None,
                             part.found.offset);
            }
            search->count_leader();
        });
    request->terms.read_committed = committed;
    request->terms.timeout = kRelayOffsetTimeout;
    for (const int32_t partition : partitions) {
        FindOffsets::Part& part = request->parts.emplace_back();
        part.topic_id = topic_id;
        part.partition = PartitionIndex(partition);
        part.timestamp = time;
    }
    ask_partitions<FindOffsets>(shard, request);
}

Relay::Relay(Shard& shard) : impl_(std::make_unique<Impl>(shard)) {}
Relay::~Relay() = default;

bool Relay::can_relay(const metadata::TopicImage& topic) const {
    Shard& shard = impl_->shard;
    if (!shard.client_quotas().in_force()) return true;
    for (int32_t index = 0; const auto* partition = topic.partition(PartitionIndex(index));
         ++index) {
        const metadata::BrokerImage* leader = shard.image().cluster.broker(partition->leader);
        if (leader != nullptr && !leader->features.contains(metadata::kRelayFeature)) return false;
    }
    return true;
}

void Relay::append(const Write& write, MoveFunction<void(Written)> done) {
    LeaderRoute route;
    const ErrorCode error = impl_->find_leader(write.partition, write.topic_id, route);
    if (error != ErrorCode::None) return impl_->answer_later(std::move(done), Written{error});
    if (route.leader == impl_->shard.config().node_id)
        return impl_->append_here(write, std::move(done));
    impl_->produce(write, route.leader, std::move(done));
}

void Relay::find_offsets(const metadata::TopicImage& topic, const std::vector<int32_t>& partitions,
                         int64_t time, bool committed, MoveFunction<void(Offsets)> done) {
    std::map<NodeId, std::vector<int32_t>> by_leader;
    for (const int32_t index : partitions)
        by_leader[topic.partition(PartitionIndex(index))->leader].push_back(index);
    if (by_leader.empty() || by_leader.contains(kNoNode))
        return impl_->answer_later(std::move(done), Offsets());
    const auto search = std::make_shared<OffsetSearch>(OffsetSearch{partitions, std::move(done)});
    search->leaders = by_leader.size();
    for (const auto& [leader, led] : by_leader) {
        if (leader == impl_->shard.config().node_id) {
            impl_->find_here(topic.id, led, time, committed, search);
            continue;
        }
        wire::ListOffsetsRequest request;
        request.replica_id = -1;
        request.isolation_level = committed ? 1 : 0;
        auto& asked = request.topics.emplace_back();
        asked.name = topic.name;
        for (const int32_t index : led) {
            auto& entry = asked.partitions.emplace_back();
            entry.partition_index = index;
            entry.timestamp = time;
        }
        impl_->cluster.call<wire::ListOffsetsResponse>(
            leader, std::move(request), {kRelayOffsetVersions, kRelayOffsetTimeout},
            [search](const Result<wire::ListOffsetsResponse>& response) {
                if (response.ok() && !response->topics.empty()) {
                    for (const auto& answer : response->topics[0].partitions) {
                        search->take(answer.partition_index, answer.error_code == 0, answer.offset);
                    }
                }
                search->count_leader();
            });
    }
}

void Relay::read(const Read& wanted, MoveFunction<void(Records)> done) {
    LeaderRoute route;
    const ErrorCode error = impl_->find_leader(wanted.partition, wanted.topic_id, route);
    if (error != ErrorCode::None) return impl_->answer_later(std::move(done), Records{error});
    (wanted.committed ? impl_->committed_reads : impl_->reads)
        .read(
            {wanted.partition, route, Offset(wanted.from), kNoLeaderEpoch, wanted.may_wait},
            [committed = wanted.committed, then = std::move(done)](LeaderRecords read) mutable {
                then({read.error, (committed ? read.last_stable_offset : read.high_watermark).value,
                      read.batches.empty() ? std::move(read.unread) : BufferChain(read.batches),
                      std::move(read.aborted)});
            });
}

}  // namespace millrace::broker
