// src/quorum/quorum_history.cc: the driver of raft/history.h. It keeps messages of another history
// from the quorum.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/quorum/history_codec.h"
#include "quorum/log_copies.h"
#include "quorum/quorum_driver_impl.h"

namespace millrace::quorum {
namespace {
constexpr Duration kProgressInterval = seconds(1);
constexpr Duration kNoticeInterval = milliseconds(500);
constexpr Duration kFirstVoteWait = milliseconds(300);
constexpr int64_t kOutrunElections = 5;
/// A follower hears from its leader twice a second. After a longer gap, another process may answer.
constexpr Duration kMatchLifetime = seconds(2);
constexpr const char* kUncheckedHistory =
    "the leader runs Apache Kafka or an older release, and its metadata log shares no batch with "
    "this node's. This node follows it without a check of its history";

const raft::FetchResponse* served_fetch(const Result<raft::PeerResponse>& response) {
    const auto* fetched = response.ok() ? std::get_if<raft::FetchResponse>(&*response) : nullptr;
    return fetched != nullptr && fetched->error == ErrorCode::None && !fetched->diverging_epoch
               ? fetched
               : nullptr;
}

std::string foreign_log_text() {
    return fmt::format(
        "the peer's metadata log has another history, so its messages are refused. Controllers "
        "have elected a leader without their logs, or with older copies. {}. {}",
        kRecoverAdvice, kRejoinAdvice);
}
}  // namespace

Status QuorumDriverImpl::check_refusal() const {
    const std::string directory = config_.metadata_log_dir + "/" + kClusterMetadataDirectory;
    MILLRACE_TRY_ASSIGN(const auto reason, read_refusal(env_.files, directory));
    if (!reason) return {};
    return {Errc::Corrupt, fmt::format("{}/{}: {}", directory, kRefusalFile, *reason)};
}

void QuorumDriverImpl::refuse_to_run(const std::string& reason) {
    const Status stored = store_refusal(env_.files, log_->directory(), reason);
    fail({Errc::Corrupt, stored.ok() ? reason : stored.message() + "; " + reason});
}

Status QuorumDriverImpl::open_history() {
    MILLRACE_TRY_ASSIGN(past_, load_history(env_.files, log_->directory()));
    // Apache Kafka and older releases do not store that time.
    const bool has_peers = std::max({config_.static_voters.size(), config_.bootstrap_servers.size(),
                                     start_.snapshot_voters.value_or(raft::VoterSet()).size()}) > 1;
    if (has_peers && log_->log_end_offset() > Offset(0))
        past_.last_contact = std::max(past_.last_contact, WallMs{1});
    start_.election_delay = raft::first_election_delay(past_.last_contact, env_.clock.wall());
    uncopied_end_ = log_->log_end_offset();
    // A crash or a repair may have shortened the log.
    const raft::EpochEndOffset end = log_->end_offset_for_epoch(past_.committed.epoch);
    if (end.epoch == past_.committed.epoch)
        start_.committed =
            std::max(start_.committed, std::min(past_.committed.end_offset, end.end_offset));
    past_.committed =
        std::max(past_.committed, {start_.snapshot_id.epoch, start_.snapshot_id.end_offset});
    for (const QuorumElection& election : elections_)
        past_.history.on_election(election.epoch, election.at);
    if (std::max(start_.committed, start_.snapshot_id.end_offset) > Offset(0)) find_origin();
    for (const raft::Voter& voter : past_.lost_voters.voters()) {
        if (const auto address = address_of(voter.endpoints)) untold_[*address] = false;
    }
    return {};
}

/// REQUIRES: offset 0 is committed.
void QuorumDriverImpl::find_origin() {
    if (past_.history.origin || log_->log_start_offset() > Offset(0)) return;
    // The scrubber finds a batch that cannot be read.
    const auto first = log_->read(Offset(0), log_->log_end_offset(), 1);
    if (first.ok()) past_.history.origin = raft::Origin{first->front().view.max_timestamp().value};
}

const raft::History& QuorumDriverImpl::history() {
    if (stopped_) return past_.history;
    past_.history.last_epoch = log_->last_epoch();
    // A node that cannot be elected with these records must not stop other candidates.
    const bool has_them =
        participation_ == raft::Participation::Full && past_.committed <= log_end();
    past_.history.committed = has_them ? past_.committed : raft::EpochEndOffset{};
    return past_.history;
}

void QuorumDriverImpl::on_delivered(const raft::SnapshotId& end) {
    find_origin();
    // A deposed leader may rightly lack a record that was committed in a later epoch than its own.
    if (end.epoch == quorum_->epoch())
        past_.committed = std::max(past_.committed, {end.epoch, end.end_offset});
    const Status stored = save_progress();
    if (stored.ok()) return;
    if (stored.errc() != Errc::NoSpace) return fail(stored);
    // A node must run on a full disk, because only then retention frees space. keep_replaced()
    // does not rely on the file.
    note_problem("the committed offset is not stored", stored.message());
}

Status QuorumDriverImpl::keep_copy(const std::string& who, const std::string& reason,
                                   std::optional<Offset> cut) {
    if (log_->log_end_offset() == Offset(0)) return {};
    MILLRACE_TRY_ASSIGN(const LogCopy copy, keep_log_copy(env_.files, *log_, cut));
    if (copy.is_whole) uncopied_end_ = Offset(0);
    note_problem(who, fmt::format("{}. {} node's metadata is kept in {}", reason,
                                  copy.is_whole ? "This" : "A part of this", copy.folder));
    return {};
}

/// The checks of a leader have limits: a power failure sets the committed offset back, and a
/// history has only the latest epochs.
Status QuorumDriverImpl::keep_replaced(const raft::QuorumOutput& out) {
    if (out.snapshot_chunk && out.snapshot_chunk->last)
        return keep_copy(kClusterMetadataDirectory, "the leader's snapshot replaces the log");
    if (!out.truncate || out.truncate->end_offset >= uncopied_end_) return {};
    return keep_copy(kClusterMetadataDirectory,
                     fmt::format("the leader lacks the records from offset {}, which this node "
                                 "had before its start",
                                 out.truncate->end_offset.value),
                     out.truncate->end_offset);
}

Status QuorumDriverImpl::save_progress() {
    MILLRACE_TRY_ASSIGN(unsynced_progress_, store_progress(env_.files, log_->directory(), past_));
    schedule_progress_sync();
    // A log that begins with a snapshot has no other record of its origin.
    if (past_.history.origin && !past_.has_origin_file && log_->log_start_offset() > Offset(0)) {
        MILLRACE_TRY(store_origin(env_.files, log_->directory(), past_));
        past_.has_origin_file = true;
    }
    return {};
}

void QuorumDriverImpl::schedule_progress_sync() {
    if (!unsynced_progress_ || !progress_due_) return;
    progress_timer_.arm_if_earlier(env_.timers, std::max(env_.clock.now(), *progress_due_), [this] {
        if (stopped_) return;
        progress_due_.reset();
        const auto file = std::exchange(unsynced_progress_, nullptr);
        file->sync_async([this, alive = alive_.watch(), file](const Status& synced) {
            if (!alive) return;
            if (!synced.ok()) return fail(synced);
            progress_due_ = env_.clock.now() + kProgressInterval;
            schedule_progress_sync();
        });
    });
}

Status QuorumDriverImpl::close_progress() {
    const auto file = std::exchange(unsynced_progress_, nullptr);
    return file && !stopped_ ? file->sync() : Status();
}

bool QuorumDriverImpl::is_foreign(const std::string& who, const raft::History& peer) {
    const raft::Kinship kinship = raft::compare_histories(history(), peer);
    if (kinship == raft::Kinship::Same) return false;
    if (kinship == raft::Kinship::Superseded) {
        refuse_to_run(fmt::format("{}{}, as {} reports. {}", kLeftOutIn,
                                  peer.origin.value_or(raft::Origin()).recovered_in.value, who,
                                  kRejoinAdvice));
    } else if (raft::compare_histories(peer, past_.history) == raft::Kinship::Superseded) {
        note_problem(who,
                     "the peer has the metadata from before the recovery of the quorum, and is "
                     "told to stop");
    } else {
        note_problem(who, foreign_log_text());
    }
    return true;
}

Status QuorumDriverImpl::check_history(const env::PeerAddress& from, const wire::UnknownTags& tags,
                                       const Result<raft::PeerResponse>& response) {
    const std::optional<raft::History> peer = find_history(tags);
    if (peer && is_foreign(fmt::format("{}:{}", from.host, from.port), *peer)) {
        if (foreign_.size() == kProblemsMax) foreign_.clear();
        foreign_.insert(from);
        return {Errc::Permission, "the peer has another history"};
    }
    if (response.ok()) {
        foreign_.erase(from);
        past_.last_contact = env_.clock.wall();
    }
    if (peer && response.ok() && peer->committed > log_end())
        outrun_ = {log_end(),
                   env_.clock.now() + config_.quorum.election_timeout * kOutrunElections};
    const raft::FetchResponse* fetched = served_fetch(response);
    if (!peer || fetched == nullptr) return {};
    if (!fetched->snapshot_id) {
        past_.history.adopt(*peer);
    } else if (peer->overwrites(past_.committed)) {
        refuse_to_run(fmt::format("{}:{}: {}", from.host, from.port, foreign_log_text()));
        return {Errc::Permission, "the peer has another history"};
    }
    return {};
}

/// A leader that accepts this log's end has its last batch. Every leader has the committed ones.
std::optional<StoredBatch> QuorumDriverImpl::last_shared_batch(const raft::FetchResponse& fetched) {
    const raft::EpochEndOffset end = fetched.snapshot_id ? past_.committed : log_end();
    // The scrubber finds a batch that cannot be read.
    const auto read = log_->read_batch_at(end.end_offset - 1);
    std::optional<StoredBatch> last = read.ok() ? *read : std::nullopt;
    if (last && last->view.leader_epoch() != end.epoch) last.reset();
    return last;
}

/// Apache Kafka and release 1.0.0 name no history, so this node reads one of its batches from such
/// a leader again.
bool QuorumDriverImpl::compares_last_batch(const env::PeerAddress& from, const Outgoing& outgoing,
                                           const Result<Buffer>& frame,
                                           const Result<raft::PeerResponse>& response) {
    const Instant now = env_.clock.now();
    if (matched_.leader == from)
        matched_ = frame.ok() && now < matched_.until
                       ? Matched{from, matched_.epoch, now + kMatchLifetime}
                       : Matched{};
    const raft::FetchResponse* fetched = served_fetch(response);
    if (fetched == nullptr || (matched_.leader == from && matched_.epoch == fetched->epoch))
        return false;
    // The quorum itself refuses an outdated response, and a snapshot that lacks committed records.
    const auto& asked = std::get<raft::FetchRequest>(outgoing.request);
    if (raft::EpochEndOffset{asked.last_fetched_epoch, asked.fetch_offset} != log_end() ||
        (fetched->snapshot_id && fetched->snapshot_id->end_offset < past_.committed.end_offset))
        return false;
    const std::string who = fmt::format("{}:{}{}", from.host, from.port,
                                        fetched->snapshot_id ? ", which offers a snapshot" : "");
    const std::optional<StoredBatch> last = last_shared_batch(*fetched);
    if (!last) {
        if (const Status kept = keep_copy(who, kUncheckedHistory); !kept.ok()) fail(kept);
        matched_ = {from, fetched->epoch, env_.clock.now() + kMatchLifetime};
        return stopped_;
    }
    // With its own epoch as the last one, the leader serves any offset that it still has.
    raft::FetchRequest request{
        {}, fetched->epoch, last->view.base_offset(), fetched->epoch, Offset(0), {}};
    request.bytes_max = static_cast<int32_t>(last->view.size_bytes());
    auto on_read = [this, alive = alive_.watch(), from, who, outgoing, held = *frame, request,
                    crc = last->view.crc()](const Result<Buffer>& reply) {
        if (!alive || stopped_) return;
        if (!reply.ok()) return on_answer(from, outgoing, reply.status());
        const auto decoded = decode_quorum_response(wire_, request, outgoing.version, *reply);
        const raft::FetchResponse* again = served_fetch(decoded);
        if (decoded.status().errc() == Errc::Corrupt || (again != nullptr && again->snapshot_id)) {
            if (const Status kept = keep_copy(who, kUncheckedHistory); !kept.ok())
                return fail(kept);
        } else if (again == nullptr || again->batches.empty()) {
            return on_answer(from, outgoing, Status(Errc::Busy, "the leader has changed"));
        } else if (record::BatchView(again->batches.front().bytes.view()).crc() != crc) {
            // Once that leader has deleted the batch, nothing would show the difference.
            return refuse_to_run(who + ": " + foreign_log_text());
        }
        matched_ = {from, request.current_leader_epoch, env_.clock.now() + kMatchLifetime};
        on_answer(from, outgoing, held);
    };
    env_.peers.send(
        from, encode_quorum_request(wire_, next_correlation_++, request, outgoing.version),
        config_.quorum.request_timeout,
        [this, alive = alive_.watch(), on_read = std::move(on_read)](Result<Buffer> reply) mutable {
            // A connection may fail inside an event of the quorum.
            if (alive)
                env_.timers.post(
                    [run = std::move(on_read), reply = std::move(reply)] { run(reply); });
        });
    return true;
}

/// Lost voters that return together are a majority, and may know no address of the new voters.
void QuorumDriverImpl::tell_lost_voters() {
    if (stopped_ || untold_.empty() || env_.clock.wall() > past_.tell_until) return;
    notice_timer_.arm(env_.timers, env_.clock.now() + kNoticeInterval,
                      [this] { tell_lost_voters(); });
    // Apart from the history, such a request changes nothing on any node.
    const raft::PeerRequest request =
        raft::FetchRequest{{}, LeaderEpoch(0), Offset(0), LeaderEpoch(0), Offset(0), {}};
    const int16_t version = versions_of(request).oldest;
    wire_.history = encode_history(history());
    for (const auto& [address, is_asked] : std::map(untold_)) {
        if (is_asked) continue;
        untold_[address] = true;
        env_.peers.send(address,
                        encode_quorum_request(wire_, next_correlation_++, request, version),
                        config_.quorum.request_timeout,
                        [this, alive = alive_.watch(), to = address, request,
                         version](const Result<Buffer>& frame) {
                            if (!alive) return;
                            wire::UnknownTags tags;
                            const bool is_served =
                                frame.ok() &&
                                decode_quorum_response(wire_, request, version, *frame, &tags).ok();
                            untold_[to] = false;
                            // An empty voter, or one that is installed again, may still begin
                            // another history.
                            const auto peer = find_history(tags);
                            if (peer ? peer->origin == past_.history.origin : is_served)
                                untold_.erase(to);
                        });
    }
}

/// In its first election, a voter also waits for those that it does not need. They may know of a
/// recovery.
bool QuorumDriverImpl::holds_vote(const Outgoing& request,
                                  const Result<raft::PeerResponse>& response) {
    if (first_votes_.erase(request.correlation) == 0) return false;
    if (first_votes_.empty()) release_votes();
    if (first_votes_.empty() || !response.ok() ||
        std::get<raft::VoteRequest>(request.request).pre_vote)
        return false;
    if (!std::get<raft::VoteResponse>(*response).vote_granted) return false;
    held_votes_.emplace(request.correlation, *response);
    const Duration wait =
        std::min(kFirstVoteWait, Duration{config_.quorum.election_timeout.nanos / 3});
    vote_timer_.arm_if_earlier(env_.timers, env_.clock.now() + wait, [this] { release_votes(); });
    return true;
}

void QuorumDriverImpl::discount_vote(raft::PeerResponse& response) const {
    auto* vote = std::get_if<raft::VoteResponse>(&response);
    if (vote != nullptr && env_.clock.now() < outrun_.until && log_end() == outrun_.log_end)
        vote->vote_granted = false;
}

void QuorumDriverImpl::release_votes() {
    vote_timer_.cancel();
    for (auto& held : std::exchange(held_votes_, {})) {
        event([&](Instant now, raft::QuorumOutput& out) {
            discount_vote(held.second);
            quorum_->on_response(now, held.first, std::move(held.second), out);
        });
    }
}

}  // namespace millrace::quorum
