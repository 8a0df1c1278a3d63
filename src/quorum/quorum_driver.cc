// src/quorum/quorum_driver.cc: carries the quorum's outputs out: disk, timer, listeners.
#include "quorum/quorum_driver_impl.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/env/clock.h"
#include "quorum/log_repair.h"
#include "quorum/quorum_state_file.h"

namespace millrace::quorum {

namespace {
const LogChannel kLog{"quorum"};
/// Batches scanned at once for control records at the start.
constexpr size_t kScanBytes = 4 * 1024 * 1024;
}  // namespace

Result<std::unique_ptr<QuorumDriver>> QuorumDriver::open(env::Env& env, QuorumDriverConfig config) {
    auto driver = std::make_unique<QuorumDriverImpl>(env, std::move(config));
    MILLRACE_TRY(driver->load());
    return std::unique_ptr<QuorumDriver>(std::move(driver));
}

QuorumDriverImpl::QuorumDriverImpl(env::Env& env, QuorumDriverConfig config)
    : env_(env),
      config_(std::move(config)),
      wire_{config_.cluster_id, config_.listener,
            fmt::format("raft-client-{}", config_.quorum.local.id.value),
            static_cast<int32_t>(config_.quorum.request_timeout.millis())} {}

QuorumDriverImpl::~QuorumDriverImpl() {
    QuorumDriverImpl::refuse_waiting();
    alive_.end();
    env_.timers.cancel(timer_);
    env_.timers.cancel(clean_timer_);
    env_.timers.cancel(farewell_timer_);
    scrub_timer_.cancel();
}

Status QuorumDriverImpl::load() {
    MILLRACE_TRY(check_refusal());
    MILLRACE_TRY_ASSIGN(
        log_, open_repaired_log(env_, config_, [this](Status cause) { fail(std::move(cause)); }));
    MILLRACE_TRY_ASSIGN(participation_, read_participation(env_.files, log_->directory()));
    start_.participation = participation_;
    start_.static_voters = config_.static_voters;
    auto election_state = read_quorum_state(env_.files, log_->directory());
    delivered_ = log_->log_start_offset();
    Offset scan_from = delivered_;
    if (const auto newest = log_->latest_snapshot(); newest.has_value()) {
        MILLRACE_TRY_ASSIGN(auto snapshot, log_->open_snapshot(*newest));
        start_.snapshot_id = *newest;
        start_.snapshot_kraft_version = snapshot.header.kraft_version;
        start_.snapshot_voters = std::move(snapshot.header.voters);
        scan_from = std::max(scan_from, newest->end_offset);
        delivered_ = scan_from;
        if (*newest != raft::kBootstrapSnapshotId) snapshot_to_load_ = newest;
    }
    Offset elected{0};
    while (scan_from < log_->log_end_offset()) {
        MILLRACE_TRY_ASSIGN(auto batches,
                            log_->read(scan_from, log_->log_end_offset(), kScanBytes));
        for (const StoredBatch& batch : batches) {
            scan_from = batch.view.next_offset();
            if (!batch.view.is_control()) {
                start_.committed = elected;  // a controller writes only once its election is committed
                continue;
            }
            raft::ReplicatedBatch control;
            control.base_offset = batch.view.base_offset();
            control.last_offset = batch.view.last_offset();
            control.epoch = batch.view.leader_epoch();
            MILLRACE_TRY_ASSIGN(control.control_records, decode_control_batch(batch.view));
            note_election(batch.view, control.control_records);
            for (const raft::ControlRecord& record : control.control_records) {
                if (std::holds_alternative<raft::LeaderChange>(record)) elected = scan_from;
            }
            start_.log_control_batches.push_back(std::move(control));
        }
    }
    MILLRACE_TRY(open_history());
    if (election_state.ok()) {
        start_.election_state = *std::move(election_state);
        // With a flipped bit in that epoch, or its own id as the leader, a broker would follow no
        // leader. It has promised nothing, so it asks again.
        if (!config_.quorum.can_become_voter && start_.election_state &&
            start_.election_state->voted.id == kNoNode &&
            (start_.election_state->epoch > log_->last_epoch() ||
             start_.election_state->leader_id == config_.quorum.local.id)) {
            start_.election_state = raft::ElectionState{kNoNode, log_->last_epoch(), {}};
        }
        voted_for_ = start_.election_state.has_value() ? start_.election_state->voted.id : kNoNode;
    } else {
        MILLRACE_TRY(check_spared_state(election_state.status()));
    }
    if (participation_ == raft::Participation::Full) {  // otherwise the log's voters may be outdated
        MILLRACE_TRY(check_former_voters());
        MILLRACE_TRY(check_sole_voter());
    }
    quorum_ = std::make_unique<raft::Quorum>(config_.quorum, *log_, Rng(env_.seed));
    return {};
}

/// quorum-state says for whom this node voted, or it might vote twice in one epoch. Where no other
/// node votes, or this one does not, nothing is lost with it: the log knows its epoch.
Status QuorumDriverImpl::check_spared_state(const Status& unreadable) const {
    if (unreadable.errc() != Errc::Corrupt) return unreadable;
    const auto votes_with_others = [this](const raft::VoterSet& set) {
        const auto& voters = set.voters();
        return voters.size() > 1 &&
               std::any_of(voters.begin(), voters.end(), [this](const raft::Voter& voter) {
                   return voter.key.id == config_.quorum.local.id;
               });
    };
    bool needed = votes_with_others(config_.static_voters) ||
                  (participation_ != raft::Participation::Full && config_.quorum.can_become_voter) ||
                  (start_.snapshot_voters && votes_with_others(*start_.snapshot_voters));
    for (const raft::ReplicatedBatch& batch : start_.log_control_batches) {
        for (const raft::ControlRecord& record : batch.control_records) {
            if (const auto* change = std::get_if<raft::VotersChange>(&record)) {
                needed = needed || votes_with_others(change->voters);
            } else if (const auto* leader = std::get_if<raft::LeaderChange>(&record)) {
                const auto& ids = leader->voters;
                const auto here = std::find(ids.begin(), ids.end(), config_.quorum.local.id);
                needed = needed || (ids.size() > 1 && here != ids.end());
            }
        }
    }
    if (needed) {
        return {Errc::Corrupt,
                fmt::format("{}: this file records the controller's vote. Wait until the other controllers have a "
                            "leader, then remove {}/quorum-state and restart this node",
                            unreadable.message(), log_->directory())};
    }
    log_warn(kLog, "{}; continuing without the file, because the quorum has no other voter",
             unreadable.message());
    return {};
}

/// A config that names only few of those who voted so far would let them lead beside the rest,
/// and what one side has committed is lost when the two meet.
Status QuorumDriverImpl::check_former_voters() const {
    if (config_.static_voters.empty() || !start_.election_state.has_value()) return {};
    const raft::LeaderChange* last = nullptr;
    for (const raft::ReplicatedBatch& batch : start_.log_control_batches) {
        for (const raft::ControlRecord& record : batch.control_records) {
            if (const auto* change = std::get_if<raft::LeaderChange>(&record)) last = change;
            // Voters in the log count, not those of the config.
            if (std::holds_alternative<raft::VotersChange>(record)) return {};
        }
    }
    if (last == nullptr || start_.snapshot_voters.has_value()) return {};
    std::string former;
    std::string named;
    size_t kept = 0;
    for (const NodeId id : last->voters) {
        former += fmt::format(" {}", id.value);
        for (const raft::Voter& voter : config_.static_voters.voters()) {
            if (voter.key.id == id) ++kept;
        }
    }
    for (const raft::Voter& voter : config_.static_voters.voters()) {
        named += fmt::format(" {}", voter.key.id.value);
    }
    const auto majority = [](size_t count) { return count / 2 + 1; };
    const size_t spare = last->voters.size() - majority(last->voters.size());
    if (std::min(spare, kept) < majority(config_.static_voters.voters().size())) return {};
    return {Errc::InvalidInput,
            fmt::format("controller.quorum.voters lists{}, but the previous voters are{}: the two sets could form "
                        "separate quorums. Configure the same voters on all nodes. If the other voters are permanently "
                        "lost, restore this setting and see: millrace quorum recover --help",
                        named, former)};
}

/// The log's only voter is this node with another directory: nobody else can ever lead, so the node
/// would wait for ever. Where the config names other controllers, they may know of newer voters.
Status QuorumDriverImpl::check_sole_voter() const {
    const raft::VoterSet* voters = start_.snapshot_voters ? &*start_.snapshot_voters : nullptr;
    for (const raft::ReplicatedBatch& batch : start_.log_control_batches) {
        for (const raft::ControlRecord& record : batch.control_records) {
            const auto* change = std::get_if<raft::VotersChange>(&record);
            if (change != nullptr) voters = &change->voters;
        }
    }
    const raft::ReplicaKey& local = config_.quorum.local;
    if (voters == nullptr || voters->voters().size() != 1 || !config_.quorum.can_become_voter) return {};
    const raft::Voter& voter = voters->voters().front();
    if (voter.key.id != local.id || voter.key == local) return {};
    const auto is_elsewhere = [&](const env::PeerAddress& server) {
        return std::none_of(voter.endpoints.begin(), voter.endpoints.end(), [&](const raft::Endpoint& endpoint) {
            return endpoint.host == server.host && endpoint.port == server.port;
        });
    };
    const auto& servers = config_.bootstrap_servers;
    const size_t named = servers.size() + config_.static_voters.voters().size();
    if (named == 0 || config_.static_voters.voters().size() > 1 ||
        std::any_of(servers.begin(), servers.end(), is_elsewhere)) {
        return {};
    }
    return {Errc::InvalidInput,
            fmt::format("the meta.properties for {0} has directory.id={1}, but the only voter is node {2} with "
                        "directory.id={3}, so no leader can be elected. Set directory.id={3} in that file",
                        log_->directory(), local.directory_id.to_string(), local.id.value,
                        voter.key.directory_id.to_string())};
}

void QuorumDriverImpl::add_listener(QuorumListener* listener) {
    MILLRACE_ASSERT(!started_, "listeners come before start");
    listeners_.push_back(listener);
}

void QuorumDriverImpl::start() {
    MILLRACE_ASSERT(!started_, "a driver starts once");
    started_ = true;
    last_snapshot_ = env_.clock.now();
    clean_timer_ = env_.timers.arm(env_.clock.now() + kCleanInterval, [this] { clean(); });
    event([this](Instant now, raft::QuorumOutput& out) {
        quorum_->on_start(now, std::move(start_), out);
    });
    schedule_delivery();
    report_loss();
    arm_scrub();
    tell_lost_voters();
}

void QuorumDriverImpl::report_loss() {
    if (participation_ == raft::Participation::Full || !config_.quorum.can_become_voter) return;
    log_warn(kLog, "this controller has lost metadata records; its log ends at offset {} in epoch {}. {}",
             log_->log_end_offset().value, log_->last_epoch().value,
             advice_after_loss(log_->directory(), participation_));
}

Status QuorumDriverImpl::end_loss() {
    MILLRACE_TRY(forget_loss(env_.files, log_->directory()));
    participation_ = raft::Participation::Full;
    log_info(kLog, "the metadata log is repaired: it has caught up with leader {} at offset {}",
             quorum_->leader_id().value, log_->log_end_offset().value);
    return {};
}

void QuorumDriverImpl::after_event() {
    // A file system without helper threads syncs on the spot; its result is the next event.
    if (synced_in_event_.has_value() && !stopped_) {
        on_synced(sync_generation_, *std::exchange(synced_in_event_, std::nullopt), Status());
    }
    if (!fetched_snapshot_.has_value() || stopped_) return;
    const raft::SnapshotId id = *std::exchange(fetched_snapshot_, std::nullopt);
    auto snapshot = log_->open_snapshot(id);
    if (!snapshot.ok()) return fail(snapshot.status());
    event([&](Instant now, raft::QuorumOutput& out) {
        quorum_->on_snapshot_loaded(now, id, snapshot->header.kraft_version,
                                    std::move(snapshot->header.voters), out);
    });
}

/// Top to bottom, as output.h says.
void QuorumDriverImpl::carry_out(raft::QuorumOutput& out) {
    if (out.persist_state.has_value()) {
        voted_for_ = out.persist_state->voted.id;
        std::string text = print_quorum_state(*out.persist_state, quorum_->kraft_version(), quorum_->voters());
        // A lost pre-vote changes nothing in the file, and its two syncs would block the shard.
        if (text != written_state_) {
            const Status status = write_quorum_state(env_.files, log_->directory(), text);
            if (!status.ok()) return fail(status);
            written_state_ = std::move(text);
        }
    }
    if (const Status status = change_log(out); !status.ok()) return fail(status);
    for (raft::PeerSend& request : out.send_now) send(std::move(request));
    // Sent when the event is over: an answer may make room for the next request of its connection.
    for (raft::PeerReply& reply : out.send_after_persist) ready_.push_back(std::move(reply));
    if (out.committed.has_value()) {
        committed_ = *out.committed;
        log_->set_high_watermark(committed_);
        note_commit();
    }
    for (const raft::RoleChange& change : out.role_changes) {
        log_info(kLog, "{} in epoch {}, leader {}", raft::role_name(change.role),
                 change.epoch.value, change.leader_id.value);
        role_changes_.push_back(change);
        timed_offset_ = kNoOffset;
        if (change.role == raft::QuorumRole::Follower) former_leader_ = change.leader_id;
        if (change.role == raft::QuorumRole::Unattached &&
            change.leader_id == config_.quorum.local.id) {
            note_problem(fmt::format("node {}", change.leader_id.value),
                         "other nodes report this node as the leader of this epoch, but it is not. If another process "
                         "uses this node.id, give it a unique one. If this node lost its disk, it rejoins in the next "
                         "epoch");
        }
    }
    if (out.committed.has_value() || !out.role_changes.empty()) schedule_delivery();
    if (out.is_foreign) return refuse_to_run(fmt::format("{}. {}. {}", *out.fatal, kRecoverAdvice, kRejoinAdvice));
    if (out.fatal.has_value()) return fail({Errc::Corrupt, *out.fatal});
    arm(out.wake_at);
}

/// Snapshot, truncation, appends: what changes the disk besides quorum-state.
Status QuorumDriverImpl::change_log(raft::QuorumOutput& out) {
    const WallMs wall = env_.clock.wall();
    MILLRACE_TRY(keep_replaced(out));
    if (out.drop_partial_snapshot) partial_snapshot_.reset();
    if (out.snapshot_chunk.has_value()) MILLRACE_TRY(store_snapshot(*out.snapshot_chunk));
    if (out.truncate.has_value()) {
        MILLRACE_TRY(log_->truncate(*out.truncate, wall));
        ++sync_generation_;
        MILLRACE_TRY(replan_after(*out.truncate));
        if (out.truncate->to_snapshot.has_value()) {
            fetched_snapshot_ = snapshot_to_load_ = out.truncate->to_snapshot;
            delivered_ = out.truncate->end_offset;
        }
    }
    for (const raft::AppendBatch& batch : out.append_records) {
        note_voters(batch);
        if (batch.replicated_bytes.empty() && batch.epoch > log_->last_epoch()) past_.history.on_election(batch.epoch, wall);
        MILLRACE_TRY(batch.replicated_bytes.empty()
                         ? log_->append(batch, wall)
                         : log_->append_replicated(batch.replicated_bytes, batch.epoch, wall));
    }
    if (!out.append_records.empty()) begin_sync();
    return out.loss_repaired ? end_loss() : Status();
}

/// With static voters nothing but the configs of all nodes makes them agree; a new leader says whom
/// it counts.
void QuorumDriverImpl::check_same_voters(const raft::LeaderChange& change) {
    if (quorum_->kraft_version() > 0 || config_.static_voters.empty()) return;
    std::string theirs;
    std::string ours;
    for (const NodeId id : change.voters) theirs += fmt::format(" {}", id.value);
    for (const raft::Voter& voter : config_.static_voters.voters()) {
        ours += fmt::format(" {}", voter.key.id.value);
    }
    if (ours == theirs) return;
    note_problem(fmt::format("leader {}", change.leader_id.value),
                 fmt::format("the leader has voters{}, but this node has voters{}. Set the same "
                             "controller.quorum.voters on all nodes, or records may be lost",
                             theirs, ours));
}

void QuorumDriverImpl::note_voters(const raft::AppendBatch& batch) {
    for (const raft::ControlRecord& record : batch.control_records) {
        if (const auto* leader = std::get_if<raft::LeaderChange>(&record)) {
            check_same_voters(*leader);
        }
        const auto* change = std::get_if<raft::VotersChange>(&record);
        if (change == nullptr) continue;
        std::string keys;
        for (const raft::Voter& voter : change->voters.voters()) {
            const raft::ReplicaKey& local = config_.quorum.local;
            if (voter.key.id == local.id && voter.key != local && !config_.quorum.auto_join) {
                note_problem(fmt::format("node {}", local.id.value),
                             "the voter with this node.id has a different directory id, so this node is only an "
                             "observer. If another process uses this node.id, give each a unique one. If the disk was "
                             "replaced, run millrace quorum remove-voter, then add-voter");
            }
            keys += (keys.empty() ? "" : ", ") + voter.key.to_string();
        }
        log_info(kLog, "voters as of offset {}: {}", batch.base_offset.value, keys);
    }
}

Status QuorumDriverImpl::store_snapshot(const raft::SnapshotChunk& chunk) {
    if (chunk.position == 0) {
        MILLRACE_TRY_ASSIGN(partial_snapshot_, log_->new_snapshot(chunk.id));
    }
    MILLRACE_ASSERT(partial_snapshot_ != nullptr, "a snapshot starts at its first byte");
    MILLRACE_TRY(partial_snapshot_->append(chunk.bytes));
    if (!chunk.last) return {};
    MILLRACE_TRY(partial_snapshot_->finish());
    partial_snapshot_.reset();
    return log_->refresh_snapshots();
}

void QuorumDriverImpl::begin_sync() {
    if (sync_running_) {
        sync_again_ = true;
        return;
    }
    sync_running_ = true;
    sync_again_ = false;
    const Offset end = log_->log_end_offset();
    log_->sync_async(
        [this, alive = alive_.watch(), generation = sync_generation_, end](const Status& status) {
            if (alive) on_synced(generation, end, status);
        });
}

void QuorumDriverImpl::on_synced(uint64_t generation, Offset end, const Status& status) {
    if (stopped_) return;
    sync_running_ = false;
    if (!status.ok()) return fail(status);
    if (in_event_) {
        synced_in_event_ = end;
        return;
    }
    // The log was cut meanwhile: what was synced is not what stands there now.
    if (generation != sync_generation_) return begin_sync();
    if (sync_again_) begin_sync();
    event([end, this](Instant now, raft::QuorumOutput& out) {
        quorum_->on_log_synced(now, end, out);
    });
}

void QuorumDriverImpl::arm(Instant wake_at) {
    env_.timers.cancel(timer_);
    timer_ = env::kNoTimer;
    if (wake_at == Instant::never()) return;
    timer_ = env_.timers.arm(wake_at, [this] {
        timer_ = env::kNoTimer;
        event([this](Instant now, raft::QuorumOutput& out) { quorum_->on_tick(now, out); });
    });
}

void QuorumDriverImpl::fail(Status cause) {
    if (stopped_) return;
    stopped_ = true;
    log_error(kLog, "the metadata log failed: {}", cause.to_string());
    env_.timers.cancel(timer_);
    env_.timers.cancel(clean_timer_);
    // From the event loop: the failure may have been found inside a listener's own call.
    env_.timers.post([this, alive = alive_.watch(), cause = std::move(cause)] {
        if (!alive) return;
        refuse_waiting();
        for (QuorumListener* listener : listeners_)
            listener->on_fatal(cause);
    });
}

raft::ProposeResult QuorumDriverImpl::propose(LeaderEpoch epoch, std::vector<Buffer> records) {
    raft::ProposeResult result{raft::ProposeError::NotLeader, kNoOffset};
    event([&](Instant now, raft::QuorumOutput& out) {
        result = quorum_->on_propose(now, epoch, std::move(records), out);
        // One at a time: the others take as long.
        if (result.error == raft::ProposeError::None && timed_offset_ == kNoOffset) {
            timed_offset_ = result.last_offset;
            timed_at_ = now;
        }
    });
    return result;
}

void QuorumDriverImpl::note_commit() {
    constexpr int64_t kMeanOf = 8;
    if (timed_offset_ == kNoOffset || committed_ <= timed_offset_) return;
    const Duration took = env_.clock.now() - timed_at_;
    commit_time_ = commit_time_ == Duration{}
                       ? took
                       : Duration{commit_time_.nanos + (took - commit_time_).nanos / kMeanOf};
    timed_offset_ = kNoOffset;
}

void QuorumDriverImpl::upgrade_kraft_version() {
    event([this](Instant now, raft::QuorumOutput& out) {
        quorum_->on_upgrade_kraft_version(now, out);
    });
}

void QuorumDriverImpl::resign(LeaderEpoch epoch) {
    event([&](Instant now, raft::QuorumOutput& out) { quorum_->on_resign(now, epoch, out); });
}

void QuorumDriverImpl::shutdown(MoveFunction<void(Status)> done) {
    on_closed_ = std::move(done);
    event([this](Instant now, raft::QuorumOutput& out) { quorum_->on_shutdown(now, out); });
    if (farewells_ == 0) return close_now();
    // A leader that goes asks the others to elect at once, and gives them a moment to hear it.
    farewell_timer_ = env_.timers.arm(env_.clock.now() + kFarewellTime, [this] {
        farewell_timer_ = env::kNoTimer;
        close_now();
    });
}

void QuorumDriverImpl::close_now() {
    if (!on_closed_) return;
    const Status saved = close_progress();
    stopped_ = true;
    refuse_waiting();
    env_.timers.cancel(timer_);
    env_.timers.cancel(clean_timer_);
    env_.timers.cancel(farewell_timer_);
    scrub_timer_.cancel();
    const Status closed = log_->close(env_.clock.wall());
    std::exchange(on_closed_, nullptr)(closed.ok() ? saved : closed);
}

QuorumStatus QuorumDriverImpl::status() const {
    QuorumStatus status;
    status.voter_set =
        started_ ? quorum_->voters() : start_.snapshot_voters.value_or(start_.static_voters);
    status.kraft_version =
        started_ ? quorum_->kraft_version() : start_.snapshot_kraft_version.value_or(int16_t{0});
    if (!started_) {
        if (!stopped_) status.log_end_offset = log_->log_end_offset();
        for (const raft::ReplicatedBatch& batch : start_.log_control_batches) {
            for (const raft::ControlRecord& record : batch.control_records) {
                if (const auto* change = std::get_if<raft::KRaftVersionChange>(&record)) {
                    status.kraft_version = change->kraft_version;
                } else if (const auto* voters = std::get_if<raft::VotersChange>(&record)) {
                    status.voter_set = voters->voters;
                }
            }
        }
        return status;
    }
    status.role = quorum_->role();
    const auto leader = address_of(quorum_->leader_endpoints());
    status.leader_id = leader && foreign_.contains(*leader) ? kNoNode : quorum_->leader_id();
    status.former_leader_id = former_leader_;
    status.epoch = quorum_->epoch();
    status.high_watermark = quorum_->high_watermark().value_or(kNoOffset);
    status.log_end_offset = stopped_ ? quorum_->next_offset() : log_->log_end_offset();
    status.voted_for = voted_for_;
    status.channel = channel_;
    status.commit_time = commit_time_;
    const Instant now = env_.clock.now();
    const WallMs wall = env_.clock.wall();
    auto wall_of = [&](const std::optional<Instant>& when) {
        return when.has_value() ? WallMs{wall.value - (now - *when).millis()} : kNoTimestamp;
    };
    auto rows = [&](bool voters) {
        std::vector<QuorumReplica> out;
        for (const raft::ReplicaProgress& row : quorum_->replicas(voters)) {
            const bool self = voters && row.key.id == config_.quorum.local.id;
            out.push_back({row.key, row.log_end_offset, self ? wall : wall_of(row.last_fetch),
                           self ? wall : wall_of(row.last_caught_up)});
        }
        return out;
    };
    status.voters = rows(true);
    status.observers = rows(false);
    return status;
}

Offset QuorumDriverImpl::log_start_offset() const { return log_->log_start_offset(); }

}  // namespace millrace::quorum
