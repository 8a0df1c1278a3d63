// src/quorum/quorum_damage.cc: damage that a running node finds, in its own files or a leader's.
//
// The listeners hold in memory everything that was delivered. A new snapshot from them replaces
// damaged files below that offset. It covers only committed records, so the log end, the last epoch
// and therefore the node's votes stay as they were.
#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "millrace/base/log.h"
#include "millrace/env/background.h"
#include "millrace/quorum/scrubbed_driver.h"
#include "millrace/raft/fetch_check.h"
#include "quorum/log_check.h"
#include "quorum/quorum_driver_impl.h"

namespace millrace::quorum {

namespace {

constexpr LogChannel kDamageLog{"quorum"};
/// A larger snapshot is checked in the background before it is served.
constexpr int64_t kInlineCheckBytesMax = int64_t{1024} * 1024;

/// Other failures, such as too many open files, say nothing about the file.
bool is_damage(const Status& status) {
    return status.errc() == Errc::Corrupt || status.errc() == Errc::NotFound ||
           status.errc() == Errc::IoError;
}

}  // namespace

Result<std::unique_ptr<QuorumDriver>> open_scrubbed_driver(env::Env& env, QuorumDriverConfig config,
                                                           Duration scrub_interval) {
    auto driver = std::make_unique<QuorumDriverImpl>(env, std::move(config));
    MILLRACE_TRY(driver->load());
    driver->set_scrub_interval(scrub_interval);
    return std::unique_ptr<QuorumDriver>(std::move(driver));
}

void QuorumDriverImpl::on_read_failed(Offset offset, const Status& cause) {
    if (stopped_) return;
    // Memory has no copy of what was not delivered. The next start fetches it from the quorum.
    if (cause.errc() != Errc::Corrupt || offset >= delivered_) return fail(cause);
    if (mend_.needs_roll(offset)) {
        log_error(kDamageLog, "{}; a snapshot from memory replaces this part of the metadata log",
                  cause.message());
        if (const Status status = close_damaged_segment(); !status.ok()) return fail(status);
    }
    if (offset >= log_->log_start_offset()) mend_.on_damage(offset + 1);
    schedule_delivery();
}

Status QuorumDriverImpl::close_damaged_segment() {
    MILLRACE_TRY(log_->roll(env_.clock.wall()));
    mend_.on_rolled(log_->log_end_offset());
    return {};
}

Status QuorumDriverImpl::replan_after(const raft::Truncation& truncation) {
    if (truncation.to_snapshot.has_value()) {
        mend_ = {};
        damaged_snapshots_.clear();
    }
    // The damaged segment may be the active one again.
    return mend_.awaits_segment() ? close_damaged_segment() : Status();
}

bool QuorumDriverImpl::is_damaged(const raft::SnapshotId& id) const {
    return std::ranges::find(damaged_snapshots_, id) != damaged_snapshots_.end();
}

void QuorumDriverImpl::on_snapshot_checked(const raft::SnapshotId& id, const Status& status) {
    if (status.ok() || stopped_ || is_damaged(id) || !log_->snapshot_size_bytes(id)) return;
    if (!is_damage(status)) return note_problem("snapshot", status.message());
    log_error(kDamageLog, "{}; a snapshot from memory replaces this file", status.message());
    damaged_snapshots_.push_back(id);
    mend_.on_damage(std::max(id.end_offset, Offset(1)));
    schedule_delivery();
}

Status QuorumDriverImpl::on_snapshot_finished(const raft::SnapshotId& id) {
    MILLRACE_TRY(log_->refresh_snapshots());
    if (stopped_ || !mend_.is_active()) return {};
    schedule_delivery();  // asks for another snapshot if this one is not enough
    if (!mend_.on_snapshot_written(id.end_offset)) return {};
    if (Status status = log_->drop_damaged_before(id, env_.clock.wall()); !status.ok()) {
        fail(status);
        return status;
    }
    quorum_->on_log_start_moved(log_->log_start_offset());
    std::erase_if(damaged_snapshots_,
                  [&](const raft::SnapshotId& old) { return old.end_offset <= id.end_offset; });
    ++mends_;
    if (!mend_.is_active()) {
        log_info(kDamageLog,
                 "the metadata log is mended: it continues after a snapshot at offset {}",
                 id.end_offset.value);
    }
    return {};
}

/// Each transfer begins with a check of the whole file. Requests that arrive meanwhile share it.
bool QuorumDriverImpl::defer_for_check(raft::PeerReply& reply) {
    auto* answer = std::get_if<raft::FetchSnapshotResponse>(&reply.response);
    if (answer == nullptr || stopped_) return false;
    const raft::SnapshotId id = answer->snapshot_id;
    const std::optional<int64_t> size = log_->snapshot_size_bytes(id);
    const bool begins = answer->error == ErrorCode::None
                            ? answer->position == 0
                            : answer->error == ErrorCode::PositionOutOfRange && size == 0;
    if (!begins || !size.has_value() || is_damaged(id)) return false;
    if (*size <= kInlineCheckBytesMax) {
        const Status status = check_snapshot(env_.files, log_->snapshot_path(id));
        on_snapshot_checked(id, status);
        if (!status.ok()) answer->error = ErrorCode::SnapshotNotFound;
        return false;
    }
    std::vector<raft::PeerReply>& queue = awaiting_check_[{id.end_offset, id.epoch}];
    queue.push_back(std::move(reply));
    if (queue.size() > 1) return true;
    auto status = std::make_shared<Status>();
    env_.background.run([&files = env_.files, path = log_->snapshot_path(id),
                         status] { *status = check_snapshot(files, path); },
                        [this, alive = alive_.watch(), id, status] {
                            if (alive && !stopped_) answer_checked(id, *status);
                        });
    return true;
}

void QuorumDriverImpl::answer_checked(const raft::SnapshotId& id, const Status& status) {
    on_snapshot_checked(id, status);
    auto queue = awaiting_check_.extract({id.end_offset, id.epoch});
    for (raft::PeerReply& reply : queue.mapped()) {
        if (!status.ok())
            std::get<raft::FetchSnapshotResponse>(reply.response).error =
                ErrorCode::SnapshotNotFound;
        ready_.push_back(std::move(reply));
    }
    answer_ready();
}

void QuorumDriverImpl::check_fetched(const std::string& peer, const raft::PeerRequest& request,
                                     raft::PeerResponse& response) {
    constexpr const char* kAdvice =
        "The leader's copy is damaged. If this continues, restart the "
        "leader, so that another controller takes over";
    const auto* asked = std::get_if<raft::FetchRequest>(&request);
    if (const auto* fetch = std::get_if<raft::FetchResponse>(&response); fetch && asked) {
        // The quorum refuses these batches by the same rule.
        const auto problem = raft::find_misplaced_batch(
            fetch->batches, {asked->last_fetched_epoch, asked->fetch_offset}, fetch->epoch);
        if (problem) note_problem(peer, fmt::format("records refused: {}. {}", *problem, kAdvice));
        return;
    }
    auto* chunk = std::get_if<raft::FetchSnapshotResponse>(&response);
    if (chunk == nullptr || chunk->error != ErrorCode::None || chunk->epoch < quorum_->epoch())
        return;
    if (chunk->position == 0) verifier_ = {};
    if (chunk->position != verifier_.position()) {
        chunk->error = ErrorCode::SnapshotNotFound;  // the transfer begins again
        return;
    }
    const bool is_last =
        chunk->position + static_cast<int64_t>(chunk->bytes.size()) >= chunk->size_bytes;
    const Status status = verifier_.add(chunk->bytes.view(), is_last);
    if (is_last || !status.ok()) verifier_ = {};
    if (status.ok()) return;
    note_problem(peer, fmt::format("snapshot at offset {} refused: {}. {}",
                                   chunk->snapshot_id.end_offset.value, status.message(), kAdvice));
    chunk->error = ErrorCode::CorruptMessage;
}

/// What one pass knew when it began, and what it found.
struct QuorumDriverImpl::Scrub {
    Offset log_start;
    Offset delivered;
    uint64_t truncations = 0;
    uint64_t mends = 0;
    std::optional<raft::SnapshotId> snapshot;
    Status snapshot_status;
    Result<LogCheck> log = LogCheck();
};

void QuorumDriverImpl::arm_scrub() {
    if (scrub_interval_ <= Duration{} || stopped_) return;
    scrub_timer_.arm(env_.timers, env_.clock.now() + scrub_interval_, [this] { scrub(); });
}

void QuorumDriverImpl::scrub() {
    if (stopped_) return;
    auto pass = std::make_shared<Scrub>();
    pass->log_start = log_->log_start_offset();
    pass->delivered = delivered_;
    pass->truncations = sync_generation_;
    pass->mends = mends_;
    pass->snapshot = log_->latest_snapshot();
    env_.background.run(
        [&files = env_.files, directory = log_->directory(), epoch = quorum_->epoch(), pass,
         path = pass->snapshot ? log_->snapshot_path(*pass->snapshot) : std::string()] {
            pass->log = check_log(files, directory, epoch);
            if (pass->snapshot) pass->snapshot_status = check_snapshot(files, path);
        },
        [this, alive = alive_.watch(), pass] {
            if (!alive || stopped_) return;
            on_scrubbed(*pass);
            arm_scrub();
        });
}

/// The files changed while they were read. Only delivered records stood still, and only if nothing
/// was deleted. The others are checked when they are delivered.
void QuorumDriverImpl::on_scrubbed(const Scrub& pass) {
    if (pass.truncations != sync_generation_ || pass.mends != mends_ ||
        pass.log_start != log_->log_start_offset()) {
        return;
    }
    if (pass.snapshot) on_snapshot_checked(*pass.snapshot, pass.snapshot_status);
    const auto found = [&](Offset offset, const std::string& text) {
        if (offset < pass.delivered) on_read_failed(offset, {Errc::Corrupt, text});
    };
    if (!pass.log.ok()) {
        const Status& status = pass.log.status();
        return is_damage(status) ? found(pass.log_start, status.message())
                                 : note_problem("scrubber", status.message());
    }
    if (pass.log->segments.empty() || pass.log->segments.front().base > pass.log_start)
        return found(pass.log_start, log_->directory() + ": the first segment is missing");
    if (const auto& fault = pass.log->fault) found(fault->place.offset, fault->text);
}

}  // namespace millrace::quorum
