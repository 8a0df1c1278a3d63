// src/raft/machine_follower.cc: fetching from a leader: append, truncate, or take a snapshot.
#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/raft/fetch_check.h"
#include "raft/machine.h"

namespace millrace::raft {

namespace {
/// The first loss may be a connection's own end; the second is a new one refused.
constexpr int kLeaderLostCount = 2;
constexpr Duration kFetchMaxWait = milliseconds(500);  // KafkaRaftClient.MAX_FETCH_WAIT_MS
/// Parts of silence_timeout: between the voters' turns to stand, and between two inquiries.
constexpr int64_t kTurnsPerSilence = 8;
constexpr int64_t kInquiriesPerSilence = 16;
/// The pause after damage on the leader. A voter still fetches often enough to count as alive.
constexpr Duration kDamagePauseMax = milliseconds(500);
constexpr int64_t kDamagePausesPerFetchTimeout = 4;
}  // namespace

/// Who may know the leader: the bootstrap servers and the voters last heard of. Kafka asks the
/// bootstrap servers alone where there are any; a node whose list names nobody but itself, and which
/// leads no more, would ask in vain for ever.
std::vector<NodeId> QuorumMachine::discovery_targets() const {
    std::vector<NodeId> targets = other_voters();
    for (uint32_t i = 0; i < config_.bootstrap_server_count; ++i) {
        targets.push_back(NodeId(-2 - static_cast<int32_t>(i)));
    }
    return targets;
}

void QuorumMachine::send_fetch(Instant now, QuorumOutput& out) {
    auto* follower = std::get_if<StateFollower>(&state_);
    // A fetch from before a lost pre-vote may still be unanswered.
    if (follower != nullptr && links_.has_fetch_in_flight() && !follower->fetching_snapshot) {
        follower->silence.start(now + kFetchMaxWait, stretched(config_.silence_timeout));
    }
    // One fetch in total; its position must be that of a log which is written and, for a node that
    // may vote, durable, because asking for an offset claims everything below it.
    if (links_.has_fetch_in_flight() || log_changed_ || awaiting_sync_ || shutting_down_) return;
    if (follower != nullptr && links_.is_changing_voters(follower->leader_id)) return;
    if (follower != nullptr && links_.is_ready(follower->leader_id, now) &&
        (is_voter() || has_lost_records() || now < follower->fetch_deadline)) {
        follower->is_leader_new = false;
        if (follower->fetching_snapshot.has_value()) {
            FetchSnapshotRequest request{config_.local, epoch_, *follower->fetching_snapshot,
                                         follower->snapshot_position,
                                         config_.fetch_snapshot_bytes_max};
            send(now, follower->leader_id, follower->leader_endpoints, RequestKind::FetchSnapshot,
                 request, out);
        } else {
            send(now, follower->leader_id, follower->leader_endpoints, RequestKind::Fetch,
                 make_fetch(), out);
            follower->silence.start(now + kFetchMaxWait, stretched(config_.silence_timeout));
        }
        return;
    }
    // The request that found a new leader often still occupies its link. Another target could be
    // the former leader, which would hold the only fetch.
    if (follower != nullptr && follower->is_leader_new && now < follower->fetch_deadline) return;
    std::vector<NodeId> ready = discovery_targets();
    std::erase_if(ready, [&](NodeId id) { return !links_.is_ready(id, now); });
    if (ready.empty()) return;
    const NodeId target = ready[rng_.below(ready.size())];
    send(now, target, endpoints_of(target), RequestKind::Fetch, make_fetch(), out);
}

FetchRequest QuorumMachine::make_fetch() const {
    FetchRequest request;
    request.replica = config_.local;
    request.current_leader_epoch = epoch_;
    request.fetch_offset = log_.log_end_offset();
    request.last_fetched_epoch = log_.last_epoch();
    request.high_watermark = high_watermark_.value_or(kNoOffset);
    request.max_wait = has_lost_records() ? Duration{} : kFetchMaxWait;
    request.bytes_max = config_.fetch_bytes_max;
    return request;
}

void QuorumMachine::response(Instant now, uint64_t correlation, PeerResponse response,
                             QuorumOutput& out) {
    const auto request = links_.finish(correlation);
    if (!request.has_value()) return;
    if (request->kind != RequestKind::Versions) links_.note_served(request->destination);
    if (auto* follower = std::get_if<StateFollower>(&state_);
        follower != nullptr && follower->leader_id == request->destination) {
        follower->silence.stop();
    }
    if (request->is_inquiry) return on_inquiry_response(now, *request, response, out);
    const bool is_vote =
        request->kind == RequestKind::Vote || request->kind == RequestKind::PreVote;
    const bool is_epoch = request->kind == RequestKind::BeginQuorumEpoch ||
                          request->kind == RequestKind::EndQuorumEpoch;
    if (auto* vote = std::get_if<VoteResponse>(&response); vote != nullptr && is_vote) {
        on_vote_response(now, *request, *vote, out);
    } else if (auto* epoch = std::get_if<EpochResponse>(&response); epoch != nullptr && is_epoch) {
        on_epoch_response(now, *request, *epoch, out);
    } else if (auto* fetch = std::get_if<FetchResponse>(&response);
               fetch != nullptr && request->kind == RequestKind::Fetch) {
        on_fetch_response(now, *request, std::move(*fetch), out);
    } else if (auto* snapshot = std::get_if<FetchSnapshotResponse>(&response);
               snapshot != nullptr && request->kind == RequestKind::FetchSnapshot) {
        on_fetch_snapshot_response(now, *request, std::move(*snapshot), out);
    } else if (auto* change = std::get_if<VoterChangeResponse>(&response);
               change != nullptr && request->kind >= RequestKind::AddVoter) {
        on_voter_change_response(now, *request, *change, out);
    } else if (auto* versions = std::get_if<VersionsResponse>(&response);
               versions != nullptr && request->kind == RequestKind::Versions) {
        on_versions_response(now, request->destination, *versions, out);
    } else {
        MILLRACE_UNREACHABLE("the driver answers a request with its own kind of response");
    }
}

/// A process that dies resets its connections, and the next one is refused: nothing is gained by
/// waiting for the fetch timeout, which is there for silence. Whoever still hears the leader refuses
/// the pre-vote, so a broken link alone moves nothing (Kafka waits the whole timeout).
void QuorumMachine::note_leader_lost(Instant now, StateFollower& follower) {
    if (++follower.leader_lost_count < kLeaderLostCount || !may_stand()) return;
    const int64_t spread = config_.election_timeout.nanos / 4;
    const Instant soon = now + Duration{spread > 0 ? rng_.between(0, spread) : 0};
    follower.fetch_deadline = std::min(follower.fetch_deadline, soon);
}

/// A leader that hangs keeps its connections open. A voter then asks for pre-votes before the fetch
/// timeout, which every voter that still hears the leader refuses. The unanswered fetch stays in
/// flight, because the leader may only be slow.
void QuorumMachine::check_silence(Instant now, StateFollower& follower) {
    follower.silence.check(now);
    if (!follower.silence.is_silent() || !may_stand()) return;
    // All voters notice at about the same time. They take turns, or they would split the vote.
    const std::vector<NodeId> others = other_voters();
    const int64_t turn = std::count_if(others.begin(), others.end(), [&](NodeId id) {
        return id != follower.leader_id && id < config_.local.id;
    });
    const Duration wait{config_.silence_timeout.nanos / kTurnsPerSilence * turn};
    follower.fetch_deadline = std::min(follower.fetch_deadline, now + wait);
}

bool QuorumMachine::seeks_leader() const {
    if (config_.silence_timeout <= Duration{} || shutting_down_) return false;
    const auto* follower = std::get_if<StateFollower>(&state_);
    if (follower == nullptr) return role() == QuorumRole::Unattached && !may_stand();
    return (follower->silence.is_silent() || follower->leader_lost_count >= kLeaderLostCount) &&
           !may_stand();
}

/// Nobody tells an observer of a new leader, and its broker's session runs meanwhile. Its one fetch
/// may wait seconds for a node that hangs or is down, so it asks all other voters as well.
void QuorumMachine::send_inquiries(Instant now, QuorumOutput& out) {
    if (!seeks_leader() || log_changed_ || awaiting_sync_) return;
    FetchRequest request = make_fetch();
    request.max_wait = Duration{};
    for (const NodeId id : other_voters()) {
        if (id == leader_id() || !links_.is_ready(id, now)) continue;
        out.send_now.push_back({links_.start_inquiry(id, epoch_), id, endpoints_of(id), request});
    }
}

void QuorumMachine::on_inquiry_response(Instant now, const PeerLinks::InFlight& request,
                                        const PeerResponse& response, QuorumOutput& out) {
    const LeaderEpoch before = epoch_;
    if (const auto* fetch = std::get_if<FetchResponse>(&response)) {
        accept_response(now, request, fetch->error, fetch->epoch, fetch->leader_id,
                        fetch->leader_endpoints, out);
    }
    if (epoch_ != before || request.destination == leader_id()) return;
    const Duration pause{config_.silence_timeout.nanos / kInquiriesPerSilence};
    links_.back_off(request.destination, now + std::max(pause, config_.retry_backoff));
}

void QuorumMachine::request_failed(Instant now, uint64_t correlation, RequestFailure why,
                                   QuorumOutput& out) {
    const auto request = links_.finish(correlation);
    if (!request.has_value()) return;
    if (why == RequestFailure::Refused) {
        links_.back_off_refused(request->destination, now, config_.retry_backoff);
    } else {
        links_.back_off(request->destination, now + config_.retry_backoff);
    }
    // A voter of Kafka before 4.0 knows no pre-vote: stand at once, as Kafka does (KIP-996).
    const bool unsupported_version = why == RequestFailure::Unsupported;
    if (unsupported_version && request->kind == RequestKind::PreVote && request->epoch == epoch_ &&
        role() == QuorumRole::Prospective) {
        to_candidate(now, out);
    }
    if (request->kind == RequestKind::Versions) {
        on_versions_response(now, request->destination,
                             {ErrorCode::NetworkException, std::nullopt}, out);
    }
    if (auto* follower = std::get_if<StateFollower>(&state_);
        follower != nullptr && follower->leader_id == request->destination &&
        why == RequestFailure::Disconnected) {
        note_leader_lost(now, *follower);
    }
    // A follower whose leader does not answer asks around, for leadership may have moved.
    if (role() == QuorumRole::Follower) send_fetch(now, out);
}

bool QuorumMachine::accept_response(Instant now, const PeerLinks::InFlight& request,
                                    ErrorCode error, LeaderEpoch epoch, NodeId leader_id,
                                    const Endpoints& endpoints, QuorumOutput& out) {
    const auto back_off = [&] {
        links_.back_off(request.destination, now + config_.retry_backoff);
        return false;
    };
    // Kafka stops; who answers so may be a stranger at a wrong address, and the driver says it.
    if (error == ErrorCode::InvalidRequest) return back_off();
    if (epoch < epoch_ || error == ErrorCode::UnknownLeaderEpoch) return back_off();
    // A stranger's number must not become this node's: its peers would call it invalid for ever.
    if (epoch.value > kEpochMax) return back_off();
    if (!learn(now, epoch, leader_id, endpoints, out)) return false;
    if (error != ErrorCode::None) return back_off();
    return request.epoch == epoch_ && epoch == epoch_;
}

void QuorumMachine::on_fetch_response(Instant now, const PeerLinks::InFlight& request,
                                      FetchResponse response, QuorumOutput& out) {
    if (!accept_response(now, request, response.error, response.epoch, response.leader_id,
                         response.leader_endpoints, out)) {
        if (response.error == ErrorCode::KafkaStorageError) pause_fetching(now);
        return;
    }
    auto* follower = std::get_if<StateFollower>(&state_);
    if (follower == nullptr) return;
    if (response.diverging_epoch.has_value()) {
        const EpochEndOffset& diverging = *response.diverging_epoch;
        if (diverging.end_offset < Offset(0) || diverging.epoch.value < 0) {
            links_.back_off(request.destination, now + config_.retry_backoff);
            return;
        }
        on_diverging(diverging, out);
    } else if (response.snapshot_id.has_value()) {
        const SnapshotId id = *response.snapshot_id;
        if (id.end_offset < Offset(0) || id.epoch.value < 0) {
            links_.back_off(request.destination, now + config_.retry_backoff);
            return;
        }
        if (refuses_end(id.end_offset, out)) return;
        follower->fetching_snapshot = id;
        follower->snapshot_position = 0;
        follower->saw_log_end = false;
    } else if (find_misplaced_batch(response.batches, {log_.last_epoch(), log_.log_end_offset()}, epoch_)) {
        // None is taken: the wrong one may be an earlier batch that begins an epoch.
        follower->saw_log_end = false;
        pause_fetching(now);
    } else {
        check_loss_repaired(*follower, response, out);
        append_fetched(std::move(response.batches), out);
        if (failed_) return;
        follow_high_watermark(response.high_watermark, out);
    }
    if (failed_) return;
    follower->fetch_deadline = now + fetch_timeout();
    follower->has_fetched_from_leader = true;
    follower->leader_lost_count = 0;
    follower->silence.stop();
}

/// All targets wait, because a bootstrap server may be the leader under another id.
void QuorumMachine::pause_fetching(Instant now) {
    const Duration share{config_.fetch_timeout.nanos / kDamagePausesPerFetchTimeout};
    const Instant until = now + std::max(std::min(share, kDamagePauseMax), config_.retry_backoff);
    for (const NodeId id : discovery_targets()) links_.back_off(id, until);
    if (leader_id() != kNoNode) links_.back_off(leader_id(), until);
}

/// The leader's epoch is not below any in which this node acknowledged records, so its log has all
/// of them that can still count. Its high watermark is not enough: a lost acknowledgement may yet
/// move it. Only an empty response shows the log end. The next response must confirm it, because a
/// leader also sends no records if it resigned or deleted them while it read.
void QuorumMachine::check_loss_repaired(StateFollower& follower, const FetchResponse& response,
                                        QuorumOutput& out) {
    if (!has_lost_records()) return;
    if (follower.saw_log_end) {
        participation_ = Participation::Full;
        out.loss_repaired = true;
    }
    follower.saw_log_end = response.batches.empty() && response.high_watermark <= log_.log_end_offset();
}

bool QuorumMachine::refuses_end(Offset end, QuorumOutput& out) {
    // After a start the watermark is unknown, yet a snapshot holds only what was committed.
    const Offset in_snapshot = log_.latest_snapshot().value_or(SnapshotId{}).end_offset;
    if (end >= std::max({committed_, committed_before_start_, in_snapshot})) return false;
    fail(out, "the leader requested truncation to offset " + std::to_string(end.value) +
                  ", which is below the committed offset");
    out.is_foreign = true;
    return true;
}

void QuorumMachine::on_diverging(const EpochEndOffset& diverging, QuorumOutput& out) {
    const Offset end = log_.log_end_offset();
    Offset cut;
    if (diverging.epoch.value == 0) {
        cut = std::min(diverging.end_offset, end);
    } else {
        const EpochEndOffset local = log_.end_offset_for_epoch(diverging.epoch);
        cut = local.epoch == diverging.epoch ? std::min(local.end_offset, diverging.end_offset)
                                             : local.end_offset;
    }
    if (refuses_end(cut, out)) return;
    out.truncate = Truncation{cut, std::nullopt};
    history_.truncate_new(cut);
    replicated_end_ = cut;
    awaiting_sync_ = false;
    log_changed_ = true;
}

void QuorumMachine::append_fetched(std::vector<ReplicatedBatch> batches, QuorumOutput& out) {
    Offset next = log_.log_end_offset();
    bool appended = false;
    for (ReplicatedBatch& batch : batches) {
        history_.add(batch.base_offset, batch.control_records);
        AppendBatch append;
        append.base_offset = batch.base_offset;
        append.last_offset = batch.last_offset;
        append.epoch = batch.epoch;
        append.control_records = std::move(batch.control_records);
        append.replicated_bytes = std::move(batch.bytes);
        out.append_records.push_back(std::move(append));
        next = batch.last_offset + 1;
        appended = true;
    }
    if (!appended) return;
    replicated_end_ = next;
    log_changed_ = true;
    awaiting_sync_ = config_.can_become_voter;
}

void QuorumMachine::follow_high_watermark(Offset leader_high_watermark, QuorumOutput& out) {
    if (leader_high_watermark < Offset(0)) return;  // the leader does not know it yet
    const Offset mark = std::min(leader_high_watermark, replicated_end_);
    if (high_watermark_.has_value() && mark < *high_watermark_) {
        return fail(out, "the leader's high watermark decreased to " + std::to_string(mark.value));
    }
    high_watermark_ = mark;
    epochs_without_commit_ = 0;
    if (mark > committed_) {
        committed_ = mark;
        out.committed = mark;
    }
}

void QuorumMachine::on_fetch_snapshot_response(Instant now, const PeerLinks::InFlight& request,
                                               FetchSnapshotResponse response, QuorumOutput& out) {
    auto* before = std::get_if<StateFollower>(&state_);
    // The driver reports a chunk that fails its checks so. A snapshot written again may be shorter.
    const bool is_damaged = response.error == ErrorCode::CorruptMessage;
    if (response.error == ErrorCode::SnapshotNotFound || is_damaged ||
        response.error == ErrorCode::PositionOutOfRange ||
        response.snapshot_id.end_offset < Offset(0) || response.snapshot_id.epoch.value < 0) {
        // It was cleaned away meanwhile, or cannot be read: ask the log again, not at once.
        links_.back_off(request.destination, now + config_.retry_backoff);
        if (is_damaged) pause_fetching(now);
        if (before != nullptr && response.epoch == epoch_) {
            before->fetching_snapshot.reset();
            before->fetch_deadline = now + fetch_timeout();
            out.drop_partial_snapshot = true;
        }
        return;
    }
    if (!accept_response(now, request, response.error, response.epoch, response.leader_id,
                         response.leader_endpoints, out)) {
        return;
    }
    auto* follower = std::get_if<StateFollower>(&state_);
    if (follower == nullptr || !follower->fetching_snapshot.has_value()) return;
    const SnapshotId id = *follower->fetching_snapshot;
    if (response.snapshot_id != id || response.position != follower->snapshot_position) {
        return fail(out, "the leader returned a different snapshot chunk than the one requested");
    }
    const auto size = static_cast<int64_t>(response.bytes.size());
    const bool last = response.position + size >= response.size_bytes;
    out.snapshot_chunk = SnapshotChunk{id, response.position, std::move(response.bytes), last};
    follower->snapshot_position += size;
    follower->fetch_deadline = now + fetch_timeout();
    log_changed_ = true;
    if (!last) return;
    out.truncate = Truncation{id.end_offset, id};
    follower->fetching_snapshot.reset();
    replicated_end_ = id.end_offset;
    awaiting_sync_ = false;
    history_.clear();  // on_snapshot_loaded brings the snapshot's own voters
    high_watermark_ = id.end_offset;
    if (id.end_offset > committed_) {
        committed_ = id.end_offset;
        out.committed = id.end_offset;
    }
}

void QuorumMachine::snapshot_loaded(const SnapshotId& id, std::optional<int16_t> kraft_version,
                                    std::optional<VoterSet> voters) {
    history_.load_snapshot(id.end_offset - 1, kraft_version, std::move(voters));
}

}  // namespace millrace::raft
