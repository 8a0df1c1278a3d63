// src/broker/tiered_starts.cc: asks the leader and the store, then begins the follower's log.
#include "broker/tiered_starts.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "broker/client/broker_calls.h"
#include "broker/peer_versions.h"
#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_for_leader_epoch_request.h"
#include "millrace/wire/gen/offset_for_leader_epoch_response.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kStartLog{"replica"};
constexpr int64_t kAskLogStart = -2;
constexpr int64_t kAskLocalStart = -4;
constexpr int64_t kAskTieredEnd = -5;
constexpr int16_t kTieredEndFromVersion = 9;
constexpr int16_t kEpochEndVersion = 4;
/// For the upload of one segment that the store has lost.
constexpr Duration kUploadPatience = seconds(60);
constexpr Backoff kStartPause{milliseconds(20), seconds(1)};
/// After so long a start is reported, and copies the whole log if the leader still has it.
constexpr Duration kStartPatience = seconds(10);
/// Longer than a start takes while the leader and the store respond.
constexpr Duration kStartExpected = seconds(2);

bool knows_tiered_end(const Shard& shard) {
    return list_offsets_version(shard.image().features.metadata_version()) >= kTieredEndFromVersion;
}

/// A leader rebuilds the window of message ids from local segments, so those are all copied.
bool skips_uploaded(Shard& shard, Partition& partition) {
    const storage::Log& log = partition.log();
    return log.log_start_offset() == log.log_end_offset() &&
           partition.settings().topic.dedup_header.empty() &&
           shard.dynamic_settings().follower_fetch_last_tiered_offset_enable.value_or(true);
}
}  // namespace

TieredStarts::TieredStarts(Shard& shard,
                           std::function<void(const replication::FetchKey&, bool)> on_done)
    : shard_(shard), on_done_(std::move(on_done)) {}

bool TieredStarts::asks_first(Shard& shard, Partition& partition) {
    const metadata::PartitionImage* state =
        shard.image().topics.partition(partition.topic_id(), partition.name().partition);
    return state != nullptr && !state->in_isr(shard.config().node_id) &&
           skips_uploaded(shard, partition);
}

void TieredStarts::add(Partition& partition) {
    const replication::FetchKey key{partition.topic_id(), partition.name().partition};
    forget(key);
    starts_[key].since = last_added_ = shard_.env().clock.now();
    queued_.push_back(key);
    run_queued();
}

void TieredStarts::forget(const replication::FetchKey& key) {
    const auto start = starts_.extract(key);
    if (start.empty()) return;
    if (start.mapped().attempt == 0) return;
    --running_;
    run_queued();
}

bool TieredStarts::ends_soon() const {
    return !starts_.empty() && shard_.env().clock.now() - last_added_ < kStartExpected;
}

TieredStarts::Start* TieredStarts::find(const Ticket& ticket) {
    const auto at = starts_.find(ticket.key);
    return at != starts_.end() && at->second.attempt == ticket.attempt ? &at->second : nullptr;
}

void TieredStarts::run_queued() {
    if (queued_.empty() || std::exchange(posted_, true)) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (!alive) return;
        posted_ = false;
        while (running_ < kRunningMax && !queued_.empty()) {
            const replication::FetchKey key = queued_.front();
            queued_.pop_front();
            Start* const start = find({key, 0});
            Partition* const partition = shard_.partition(key.topic_id, key.partition);
            if (start == nullptr || start->timer.is_armed() || partition == nullptr) continue;
            start->attempt = next_attempt_++;
            start->machine.emplace(replication::TieredStart::Options{
                partition->log().log_end_offset(),
                knows_tiered_end(shard_) &&
                    (start->met_dead_branch || skips_uploaded(shard_, *partition)),
                start->warned});
            ++running_;
            advance({key, start->attempt});
        }
    });
}

void TieredStarts::advance(const Ticket& ticket) {
    using Step = replication::TieredStart::Step;
    Start& start = *find(ticket);
    Partition* const partition = shard_.partition(ticket.key.topic_id, ticket.key.partition);
    if (partition == nullptr || !partition->followed_leader() || !partition->is_tiered()) {
        return finish(ticket, false);
    }
    switch (start.machine->step()) {
        case Step::AskLogStart: return ask_offset(ticket, *partition, kAskLogStart);
        case Step::AskLocalStart: return ask_offset(ticket, *partition, kAskLocalStart);
        case Step::AskTieredEnd: return ask_offset(ticket, *partition, kAskTieredEnd);
        case Step::AskEpochEnd: return ask_epoch_end(ticket, *partition, start.machine->epoch());
        case Step::FindSegment: return find_segment(ticket, *start.machine);
        case Step::Begin: return begin(ticket, *partition, start);
        case Step::Fetch: return finish(ticket, false);
        case Step::Fail: return retry(ticket, "no remote segment matches the leader's log");
    }
}

/// `take` gives the machine the answer for the one partition, if it has no error.
template <class Response, class Request, class Take>
void TieredStarts::ask_leader(const Ticket& ticket, const Partition& partition,
                              const Request& request, int16_t version, Take take) {
    const auto leader = BrokerCalls::locate(shard_, partition.followed_leader().value_or(kNoNode),
                                            env::PeerPurpose::ReplicaOffsets);
    if (!leader) return retry(ticket, "the leader has no inter-broker listener");
    const quorum::PeerCallHead head{
        version, next_correlation_++,
        fmt::format("broker-{}-fetcher-{}", shard_.config().node_id.value,
                    shard_.shards().here().value)};
    quorum::call_peer<Response>(
        shard_.env().peers, leader->address, head, request,
        milliseconds(shard_.config().replica_socket_timeout_ms),
        [this, alive = alive_.watch(), ticket, take](const Result<Response>& response) {
            if (!alive || find(ticket) == nullptr) return;
            if (!response.ok()) return retry(ticket, response.status().message());
            if (response->topics.size() != 1 || response->topics[0].partitions.size() != 1) {
                return retry(ticket, "the leader's response is incomplete");
            }
            const auto& answer = response->topics[0].partitions[0];
            if (const auto error = static_cast<ErrorCode>(answer.error_code);
                error != ErrorCode::None) {
                return retry(ticket, fmt::format("the leader returned {}", error_code_name(error)));
            }
            take(*find(ticket)->machine, answer);
            advance(ticket);
        });
}

void TieredStarts::ask_offset(const Ticket& ticket, const Partition& partition, int64_t timestamp) {
    wire::ListOffsetsRequest request;
    request.replica_id = shard_.config().node_id.value;
    request.timeout_ms = shard_.config().request_timeout_ms;
    auto& topic = request.topics.emplace_back();
    topic.name = partition.name().topic;
    auto& asked = topic.partitions.emplace_back();
    asked.partition_index = ticket.key.partition.value;
    asked.current_leader_epoch = partition.leader_epoch().value;
    asked.timestamp = timestamp;
    ask_leader<wire::ListOffsetsResponse>(
        ticket, partition, request,
        list_offsets_version(shard_.image().features.metadata_version()),
        [](replication::TieredStart& machine, const auto& answer) {
            machine.on_offset(Offset(answer.offset), LeaderEpoch(answer.leader_epoch));
        });
}

void TieredStarts::ask_epoch_end(const Ticket& ticket, const Partition& partition,
                                 LeaderEpoch epoch) {
    wire::OffsetForLeaderEpochRequest request;
    request.replica_id = shard_.config().node_id.value;
    auto& topic = request.topics.emplace_back();
    topic.topic = partition.name().topic;
    auto& asked = topic.partitions.emplace_back();
    asked.partition = ticket.key.partition.value;
    asked.current_leader_epoch = partition.leader_epoch().value;
    asked.leader_epoch = epoch.value;
    ask_leader<wire::OffsetForLeaderEpochResponse>(
        ticket, partition, request, kEpochEndVersion,
        [](replication::TieredStart& machine, const auto& answer) {
            machine.on_epoch_end({LeaderEpoch(answer.leader_epoch), Offset(answer.end_offset)});
        });
}

void TieredStarts::find_segment(const Ticket& ticket, const replication::TieredStart& machine) {
    ReplicaStartQuery query{
        ticket.key.topic_id, ticket.key.partition, machine.offset(), machine.epoch(), {}};
    const storage::Log& log = shard_.partition(query.topic_id, query.partition)->log();
    query.own_begin = std::max(log.local_start_offset(), machine.log_start());
    query.own_end = log.log_end_offset();  // the leader has found no divergence
    query.own_epochs = log.leader_epochs().entries();
    for (const auto& [epoch, end] : machine.rejected())
        query.rejected.push_back({epoch, end});
    shard_.shards().ask<ReplicaStart>(
        kControlShard,
        [query = std::move(query)](Shard& control, Reply<ReplicaStart> reply) {
            if (control.tier != nullptr) {
                return control.tier->find_replica_start(query, std::move(reply));
            }
            ReplicaStart none;
            none.error = ErrorCode::ReplicaNotAvailable;
            none.reason = "tiered storage is not running";
            reply.send(std::move(none));
        },
        [this, alive = alive_.watch(), ticket](ReplicaStart found) {
            if (alive && find(ticket) != nullptr) on_segment(ticket, std::move(found));
        });
}

void TieredStarts::on_segment(const Ticket& ticket, ReplicaStart found) {
    if (found.error != ErrorCode::None) return retry(ticket, found.reason);
    auto epochs = storage::LeaderEpochs::from_text(found.epoch_checkpoint.view().text());
    if (!epochs.ok()) return retry(ticket, epochs.status().message());
    Start& start = *find(ticket);
    if (std::exchange(start.unstored, found.unstored) != found.unstored)
        start.unstored_since = shard_.env().clock.now();
    start.beginning = {start.machine->log_start(), found.end, epochs->entries(),
                       std::move(found.producer_snapshot)};
    start.machine->on_segment(
        {epochs->epoch_at(found.end - 1).value_or(kNoLeaderEpoch), found.end});
    advance(ticket);
}

void TieredStarts::begin(const Ticket& ticket, Partition& partition, Start& start) {
    if (partition.is_writing()) return retry(ticket, "the log is being written");
    if (start.beginning.offset <= partition.log().log_end_offset()) return finish(ticket, true);
    if (start.unstored != kNoOffset &&
        shard_.env().clock.now() - start.unstored_since < kUploadPatience) {
        partition.offer_all_to_store();
        if (find(ticket) != nullptr) retry(ticket, "the store lacks some of its records");
        return;
    }
    const storage::LogBeginning beginning = std::move(start.beginning);
    const ErrorCode error = partition.skip_to(beginning, start.unstored);
    if (find(ticket) == nullptr) return;  // its directory failed
    if (error != ErrorCode::None) return retry(ticket, "the remote segment's indexes are unusable");
    finish(ticket, true);
}

void TieredStarts::finish(const Ticket& ticket, bool moved) {
    forget(ticket.key);
    on_done_(ticket.key, moved);
}

void TieredStarts::retry(const Ticket& ticket, const std::string& reason) {
    Start& start = *find(ticket);
    const Instant now = shard_.env().clock.now();
    const Partition* partition = shard_.partition(ticket.key.topic_id, ticket.key.partition);
    if (partition != nullptr && now - start.since >= kStartPatience &&
        !std::exchange(start.warned, true)) {
        log_warn(kStartLog, "{}: this replica cannot start after the remote segments yet: {}",
                 partition->name().to_string(), reason);
    }
    start.met_dead_branch = start.met_dead_branch || !start.machine->rejected().empty();
    start.attempt = 0;
    start.beginning = {};
    start.timer.arm(shard_.env().timers, now + kStartPause.after(++start.failures),
                    [this, key = ticket.key] {
                        queued_.push_back(key);
                        run_queued();
                    });
    --running_;
    run_queued();
}

}  // namespace millrace::broker
