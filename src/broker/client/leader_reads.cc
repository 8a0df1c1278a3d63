// src/broker/client/leader_reads.cc: ReadRecords and FindOffsets here, Fetch and ListOffsets
// elsewhere.
#include "broker/client/leader_reads.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "millrace/broker/long_poll.h"
#include "millrace/broker/partition_request.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/tier_reads.h"
#include "millrace/env/clock.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"

namespace millrace::broker {

namespace {

constexpr control::VersionSpan kFollowFetchVersions{13, 17};  // with topic ids
constexpr control::VersionSpan kFindEdgeVersions{5, 7};       // with OFFSET_NOT_AVAILABLE
constexpr int32_t kFollowFetchBytesMax = 8 << 20;
constexpr Duration kReadTimeout = seconds(10);
constexpr Duration kRemoteWaitMax = milliseconds(500);
/// Records and leader changes end the wait. So long it may outlive its follower.
constexpr Duration kLocalWaitMax = seconds(60);

/// Calls `done` after the current event, if the reads are not stopped by then.
template <class Answer>
MoveFunction<void(Answer)> deferred_answer(Shard& shard, const Lifetime::Watch& alive,
                                           MoveFunction<void(Answer)> done) {
    return [&shard, alive, then = std::move(done)](Answer answer) mutable {
        if (!alive) return;
        shard.env().timers.post(
            [alive, last = std::move(then), value = std::move(answer)]() mutable {
                if (alive) last(std::move(value));
            });
    };
}

class LocalRead final : public PartitionRequest<ReadRecords>,
                        public std::enable_shared_from_this<LocalRead> {
  public:
    LocalRead(Shard& shard, Lifetime::Watch alive, LeaderRead wanted,
              const LeaderReadOptions& options, MoveFunction<void(LeaderRecords)> done)
        : shard_(shard),
          alive_(std::move(alive)),
          wanted_(std::move(wanted)),
          leaves_files_(options.leaves_files),
          done_(std::move(done)) {
        terms.max_bytes = options.bytes_max;
        terms.read_committed = options.read_committed;
        terms.leader_only = true;
    }

    void ask() {
        if (!alive_) return;
        parts.clear();
        Part& part = parts.emplace_back();
        part.topic_id = wanted_.route.topic_id;
        part.partition = wanted_.partition.partition;
        part.fetch_offset = wanted_.from.value;
        part.max_bytes = static_cast<int32_t>(terms.max_bytes);
        part.current_leader_epoch = wanted_.route.epoch.value;
        part.last_fetched_epoch = wanted_.last_epoch.value;
        ask_partitions<ReadRecords>(shard_, shared_from_this());
    }

  private:
    void on_answered() override {
        if (!alive_) return;
        PartitionRead& read = parts.front().read;
        if (read.is_remote()) {
            wanted_.may_wait = false;
            return read_remote(shard_, shared_from_this(), Instant::never());
        }
        const bool nothing =
            read.error == ErrorCode::None && !read.diverges() && read.records.empty();
        if (nothing && std::exchange(wanted_.may_wait, false)) {
            return poll_.start(shard_, parts, {1, shard_.env().clock.now() + kLocalWaitMax},
                               shared_from_this(), [this] { ask(); });
        }
        LeaderRecords found{read.error,
                            read.diverges(),
                            Offset(read.high_watermark),
                            {},
                            Offset(read.last_stable_offset)};
        if (read.aborted) {
            for (const auto& one : *read.aborted)
                found.aborted.push_back({one.producer_id, one.first_offset.value});
        }
        if (leaves_files_) {
            found.unread = std::move(read.records);
            return done_(std::move(found));
        }
        Result<Buffer> batches = read.records.flatten();
        if (!batches.ok()) return done_({ErrorCode::KafkaStorageError});
        found.batches = *std::move(batches);
        done_(std::move(found));
    }

    Shard& shard_;
    Lifetime::Watch alive_;
    LeaderRead wanted_;
    const bool leaves_files_;
    MoveFunction<void(LeaderRecords)> done_;
    LongPoll poll_;
};

class LocalLookup final : public PartitionRequest<FindOffsets> {
  public:
    explicit LocalLookup(MoveFunction<void(LeaderOffset)> done) : done_(std::move(done)) {}

  private:
    void on_answered() override {
        done_({parts.front().found.error, Offset(parts.front().found.offset)});
    }

    MoveFunction<void(LeaderOffset)> done_;
};

ErrorCode known_error(int16_t number) {
    return error_code_from(number).value_or(ErrorCode::UnknownServerError);
}

LeaderOffset offset_in(const Result<wire::ListOffsetsResponse>& response) {
    if (!response.ok()) return {ErrorCode::NetworkException};
    if (response->topics.size() != 1 || response->topics[0].partitions.size() != 1) {
        return {ErrorCode::UnknownServerError};
    }
    const auto& answer = response->topics[0].partitions[0];
    return {known_error(answer.error_code), Offset(answer.offset)};
}

using FetchedPartition = std::pair<Uuid, int32_t>;

FetchedPartition fetched_partition(const LeaderRead& wanted) {
    return {wanted.route.topic_id, wanted.partition.partition.value};
}

void add_to_fetch(const LeaderRead& wanted, const LeaderReadOptions& options,
                  wire::FetchRequest& request) {
    request.isolation_level = options.read_committed ? 1 : 0;
    if (request.topics.empty() || request.topics.back().topic_id != wanted.route.topic_id) {
        request.topics.emplace_back().topic_id = wanted.route.topic_id;
    }
    auto& entry = request.topics.back().partitions.emplace_back();
    entry.partition = wanted.partition.partition.value;
    entry.current_leader_epoch = wanted.route.epoch.value;
    entry.fetch_offset = wanted.from.value;
    entry.last_fetched_epoch = wanted.last_epoch.value;
    entry.partition_max_bytes = options.bytes_max;
    if (!wanted.may_wait) request.max_wait_ms = 0;
}

std::map<FetchedPartition, LeaderRecords> records_in(const Result<wire::FetchResponse>& response) {
    std::map<FetchedPartition, LeaderRecords> found;
    if (!response.ok()) return found;
    for (const auto& topic : response->responses) {
        for (const auto& answer : topic.partitions) {
            Result<Buffer> batches = answer.records ? answer.records->flatten() : Buffer();
            if (!batches.ok()) continue;
            LeaderRecords& records = found[{topic.topic_id, answer.partition_index}];
            records = {known_error(answer.error_code), answer.diverging_epoch.end_offset >= 0,
                       Offset(answer.high_watermark), *std::move(batches),
                       Offset(answer.last_stable_offset)};
            if (!answer.aborted_transactions) continue;
            for (const auto& one : *answer.aborted_transactions) {
                records.aborted.push_back({ProducerId(one.producer_id), one.first_offset});
            }
        }
    }
    return found;
}

}  // namespace

void read_led_partition(Shard& shard, const Lifetime::Watch& alive, LeaderRead wanted,
                        const LeaderReadOptions& options, MoveFunction<void(LeaderRecords)> done) {
    std::make_shared<LocalRead>(shard, alive, std::move(wanted), options,
                                deferred_answer(shard, alive, std::move(done)))
        ->ask();
}

LeaderReads::LeaderReads(Shard& shard, ClusterClient& cluster, const char* name,
                         LeaderReadOptions options)
    : shard_(shard), cluster_(cluster), options_(options), fetches_(shard, options.purpose, name) {}

void LeaderReads::stop() {
    alive_.end();
    fetches_.stop();
    links_.clear();
}

void LeaderReads::read(LeaderRead wanted, MoveFunction<void(LeaderRecords)> done) {
    const NodeId leader = wanted.route.leader;
    if (leader == shard_.config().node_id) {
        return read_led_partition(shard_, watch(), std::move(wanted), options_, std::move(done));
    }
    const auto [link, is_new] = links_.try_emplace(leader);
    if (link->second.long_poll && !wanted.may_wait) return read_at_once(wanted, std::move(done));
    link->second.waiting.push_back({std::move(wanted), std::move(done)});
    if (!is_new) return;
    link->second.wait = options_.first_wait;
    fetch_later(leader);
}

/// On the connection of ordinary requests, so that a new follower does not wait for the others.
void LeaderReads::read_at_once(const LeaderRead& wanted, MoveFunction<void(LeaderRecords)> done) {
    wire::FetchRequest request;
    request.max_bytes = options_.bytes_max;
    add_to_fetch(wanted, options_, request);
    auto leads = [this, partition = wanted.partition, leader = wanted.route.leader] {
        return cluster_.leader_of(partition) == leader;
    };
    cluster_.call<wire::FetchResponse>(
        wanted.route.leader, std::move(request),
        {kFollowFetchVersions, kReadTimeout, std::move(leads)},
        [key = fetched_partition(wanted),
         then = std::move(done)](const Result<wire::FetchResponse>& response) mutable {
            const LeaderRecords none{ErrorCode::NetworkException};
            then(std::move(records_in(response).try_emplace(key, none).first->second));
        });
}

void LeaderReads::find(const TopicPartition& partition, const LeaderRoute& route, Edge edge,
                       MoveFunction<void(LeaderOffset)> done) {
    if (route.leader == shard_.config().node_id) {
        const auto lookup =
            std::make_shared<LocalLookup>(deferred_answer(shard_, watch(), std::move(done)));
        FindOffsets::Part& part = lookup->parts.emplace_back();
        part.topic_id = route.topic_id;
        part.partition = partition.partition;
        part.timestamp = static_cast<int64_t>(edge);
        part.current_leader_epoch = route.epoch.value;
        return ask_partitions<FindOffsets>(shard_, lookup);
    }
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    auto& topic = request.topics.emplace_back();
    topic.name = partition.topic;
    auto& entry = topic.partitions.emplace_back();
    entry.partition_index = partition.partition.value;
    entry.current_leader_epoch = route.epoch.value;
    entry.timestamp = static_cast<int64_t>(edge);
    auto leads = [this, partition, leader = route.leader] {
        return cluster_.leader_of(partition) == leader;
    };
    cluster_.call<wire::ListOffsetsResponse>(
        route.leader, std::move(request), {kFindEdgeVersions, kReadTimeout, std::move(leads)},
        [then = std::move(done)](const Result<wire::ListOffsetsResponse>& response) mutable {
            then(offset_in(response));
        });
}

/// After the current event, so that its reads share the request.
void LeaderReads::fetch_later(NodeId leader) {
    shard_.env().timers.post([this, alive = watch(), leader] {
        if (alive) fetch(leader);
    });
}

void LeaderReads::fetch(NodeId leader) {
    Link& link = links_.at(leader);
    if (link.waiting.empty()) {
        links_.erase(leader);
        return;
    }
    wire::FetchRequest request;
    request.max_wait_ms = static_cast<int32_t>(link.wait.millis());
    link.wait = std::min(link.wait + link.wait, kRemoteWaitMax);
    request.min_bytes = 1;
    request.max_bytes = kFollowFetchBytesMax;
    std::set<FetchedPartition> named;  // a Fetch names a partition once
    for (Pending& pending : std::exchange(link.waiting, {})) {
        const bool fits = named.insert(fetched_partition(pending.wanted)).second;
        if (fits) add_to_fetch(pending.wanted, options_, request);
        (fits ? link.sent : link.waiting).push_back(std::move(pending));
    }
    link.long_poll = request.max_wait_ms > 0;
    fetches_.send(
        leader, EncodedRequest::of(std::move(request)),
        {kFollowFetchVersions, kReadTimeout, [this, leader] { return still_leads(leader); }},
        [this, leader](const Result<Buffer>& frame, int16_t version) {
            on_fetched(leader, decode_response<wire::FetchResponse>(frame, version));
        });
}

bool LeaderReads::still_leads(NodeId leader) const {
    const auto leads = [&](const Pending& pending) {
        return cluster_.leader_of(pending.wanted.partition) == leader;
    };
    const Link& link = links_.at(leader);
    return std::all_of(link.sent.begin(), link.sent.end(), leads) &&
           std::all_of(link.waiting.begin(), link.waiting.end(), leads);
}

void LeaderReads::on_fetched(NodeId leader, const Result<wire::FetchResponse>& response) {
    std::map<FetchedPartition, LeaderRecords> found = records_in(response);
    links_.at(leader).long_poll = false;
    std::vector<Pending> sent = std::exchange(links_.at(leader).sent, {});
    const auto answer_to = [&](const Pending& pending) -> LeaderRecords& {
        const LeaderRecords none{ErrorCode::NetworkException};
        return found.try_emplace(fetched_partition(pending.wanted), none).first->second;
    };
    // Reads that got no records come first in the next Fetch, whose size is limited.
    std::stable_partition(sent.begin(), sent.end(), [&](const Pending& pending) {
        return answer_to(pending).batches.empty();
    });
    if (!sent.empty() && !answer_to(sent.back()).batches.empty())
        links_.at(leader).wait = options_.first_wait;
    const Lifetime::Watch alive = watch();
    for (Pending& pending : sent) {
        pending.done(std::move(answer_to(pending)));
        if (!alive) return;
    }
    fetch_later(leader);
}

}  // namespace millrace::broker
