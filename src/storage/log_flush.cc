// src/storage/log_flush.cc: making a log durable: flush, the flush after a roll, clean close.
//
// The recovery point moves to a flush's target only when everything the log needs below it is
// synced: data and indexes of sealed segments, data of the active one, producer snapshots, leader
// epochs, partition.metadata, and the folders that name them.
#include <memory>
#include <utility>

#include "storage/file_names.h"
#include "storage/journal_writer.h"
#include "storage/log_state.h"
#include "storage/read_errors.h"
#include "storage/segment_digests.h"

namespace millrace::storage {

Status FlushWork::run() const {
    for (const auto& file : open_files) MILLRACE_TRY(file->sync());
    for (const std::string& path : paths) {
        Result<std::shared_ptr<env::File>> file = files->open(path, env::OpenMode::ReadWrite);
        if (!file.ok()) {
            if (file.status().errc() == Errc::NotFound) continue;  // retention was faster
            return file.status();
        }
        MILLRACE_TRY((*file)->sync());
    }
    for (const std::string& directory : directories) {
        const Status synced = files->sync_directory(directory);
        if (!synced.ok() && synced.errc() != Errc::NotFound) return synced;
    }
    return {};
}

std::shared_ptr<Log::State*> Log::State::share_token() {
    if (!token) token = std::make_shared<State*>(this);
    return token;
}

Result<FlushWork> Log::State::plan_flush(bool closing) {
    FlushWork work;
    work.files = home.files;
    work.flush = sync.plan_flush(written_place());
    size_t first = segments.size() - 1;
    while (first > 0 && !segments[first - 1]->synced) --first;
    for (size_t i = first; i < segments.size(); ++i) {
        Segment& segment = *segments[i];
        const bool sealed = i + 1 < segments.size();
        if (sealed || closing || sync.recovery_point() < work.flush.target.offset) {
            MILLRACE_TRY_ASSIGN(auto file, segment.log_file());
            work.open_files.push_back(std::move(file));
            // Recovery rebuilds it only above the recovery point.
            MILLRACE_TRY(segment.txns().handle().check());
            if (segment.txns().exists()) work.paths.push_back(segment.txns().handle().path());
        }
        if (!sealed && !closing) continue;
        MILLRACE_TRY(segment.offsets().file().handle().check());
        MILLRACE_TRY(segment.times().file().handle().check());
        // An empty index that comes back with its preallocated zeros is found and rebuilt.
        if (segment.offsets().file().count() > 0) {
            work.paths.push_back(segment.offsets().file().handle().path());
        }
        if (segment.times().file().count() > 0) {
            work.paths.push_back(segment.times().file().handle().path());
        }
        if (sealed) work.sealed.push_back(segment.base());
    }
    const SyncState::Due& due = sync.due();
    for (const Offset at : due.snapshots) {
        work.paths.push_back(
            join_path(home.directory, segment_file_name(at, SegmentFile::Snapshot)));
    }
    if (due.epochs) work.paths.push_back(join_path(home.directory, kLeaderEpochFile));
    if (due.topic_id) work.paths.push_back(join_path(home.directory, kPartitionMetadataFile));
    if (due.digests) work.paths.push_back(join_path(home.directory, marker_name(Marker::Digests)));
    if (due.directory) work.directories.push_back(home.directory);
    if (due.folder_name) {
        work.directories.push_back(home.directory.substr(0, home.directory.rfind('/')));
    }
    return work;
}

Status Log::State::flushed(const FlushWork& work) {
    const CheckedChange checked(*this);
    if (!sync.counts(work.flush)) return {};  // truncated meanwhile: what was synced is gone
    for (const Offset base : work.sealed) {
        const size_t index = segment_index(base);
        if (segments[index]->base() == base && index + 1 < segments.size()) {
            segments[index]->note_synced();
        }
    }
    MILLRACE_ASSERT(work.flush.target.offset <= log_end, "without truncation the log only grows");
    if (work.flush.target.offset == log_end) active().note_log_synced();
    sync.on_flush_ended(work.flush, active().base());
    if (std::exchange(flush_awaited, false)) note_tier_change();
    if (sync.journal_chain() != 0) journal->on_flushed(*this);
    return sync.has_passed_lowered_point() ? LogMarkers::forget_lowered_point(home, sync) : Status{};
}

Status Log::State::write_again(Offset offset) {
    std::vector<uint8_t> chunk;
    for (size_t i = segment_index(offset); offset < log_end && i < segments.size(); ++i) {
        Segment& segment = *segments[i];
        const auto place = segment.find(offset);
        if (place.status().errc() != Errc::Corrupt) MILLRACE_TRY(place.status());
        if (!place.ok() || !*place) continue;
        MILLRACE_TRY_ASSIGN(const auto file, segment.log_file());
        for (uint64_t at = (*place)->position; at < segment.size_bytes(); at += chunk.size()) {
            chunk.resize(std::min<uint64_t>(BatchScanner::kRecoveryChunkBytes, segment.size_bytes() - at));
            MILLRACE_TRY_ASSIGN(const size_t got, read_stored(*file, at, {chunk.data(), chunk.size()}));
            MILLRACE_TRY(file->write_at(at, {chunk.data(), got}));
        }
    }
    return {};
}

Status Log::State::sync_last_snapshot() const {
    if (sync.due().snapshots.empty()) return {};
    FlushWork work;
    work.files = home.files;
    work.paths.push_back(join_path(home.directory, segment_file_name(last_snapshot(), SegmentFile::Snapshot)));
    work.directories.push_back(home.directory);
    return work.run();
}

void Log::make_durable(MoveFunction<void(Status)> done) {
    State& s = *state_;
    if (s.failed || s.journal == nullptr || !s.journal->add(s, done)) s.flush_async(std::move(done));
}

void Log::flush_async(MoveFunction<void(Status)> done) { state_->flush_async(std::move(done)); }

void Log::State::flush_async(MoveFunction<void(Status)> done) {
    State& s = *this;
    if (s.failed) return done(s.dead());
    Result<FlushWork> plan = s.plan_flush(false);
    if (!plan.ok()) return done(s.fail(plan.status()));
    auto work = std::make_shared<FlushWork>(std::move(plan).value());
    auto finish = [work, token = s.share_token(), done = std::move(done)](Status status) mutable {
        State* state = *token;
        if (state == nullptr) return done({Errc::Cancelled, "the log is closed"});
        if (status.ok()) status = state->flushed(*work);
        done(status.ok() ? std::move(status) : state->fail(std::move(status)));
    };
    if (work->open_files.empty() && work->paths.empty() && work->directories.empty()) {
        return finish({});
    }
    if (work->single_file()) return work->open_files.front()->sync_async(std::move(finish));
    if (s.background == nullptr) return finish(work->run());
    auto outcome = std::make_shared<Status>();
    s.background->run([work, outcome] { *outcome = work->run(); },
                      [outcome, finish = std::move(finish)]() mutable {
                          finish(std::move(*outcome));
                      });
}

void Log::State::flush_in_background() {
    if (background == nullptr || keeper == nullptr) return;
    Result<FlushWork> plan = plan_flush(false);
    if (!plan.ok()) return keeper->on_failure(fail(plan.status()));
    auto work = std::make_shared<FlushWork>(std::move(plan).value());
    auto outcome = std::make_shared<Status>();
    background->run([work, outcome] { *outcome = work->run(); },
                    [work, outcome, shared = share_token()] {
                        State* state = *shared;
                        if (state == nullptr) return;
                        Status status = outcome->ok() ? state->flushed(*work) : *outcome;
                        if (status.ok()) return;
                        state->keeper->on_failure(state->fail(std::move(status)));
                    });
}

Status Log::flush_blocking() {
    State& s = *state_;
    MILLRACE_TRY(s.ready());
    return s.flush_now();
}

Status Log::State::flush_now() {
    MILLRACE_TRY(alive());
    Result<FlushWork> work = plan_flush(false);
    Status status = work.ok() ? work->run() : work.status();
    if (status.ok()) status = flushed(*work);
    return status.ok() ? status : fail(std::move(status));
}

WriteState Log::write_state(WallMs now) const {
    const State& s = *state_;
    const int64_t unflushed = s.written_end() - s.sync.durable_end();
    const bool due = unflushed >= s.config->flush_messages ||
                     (s.config->flush_ms < LogConfig::kForever &&
                      now.value - s.last_flush.value >= s.config->flush_ms);
    return {s.log_end, s.written_end(), s.sync.durable_end(), s.home.unwritten.bytes(),
            s.home.unwritten.is_being_written(), due && unflushed > 0};
}

void Log::restart_flush_interval(WallMs now) { state_->last_flush = now; }

Result<std::optional<FlushWork>> Log::State::begin_close(WallMs now) {
    if (damaged) return std::optional<FlushWork>{};
    MILLRACE_TRY(write_or_drop(now));
    check_invariants();
    MILLRACE_TRY(store_digests(*this));
    last_flush = now;
    const bool never_used = sync.due().folder_name && log_end == Offset(0);
    // Where none of the snapshots could be read, a clean start would take the log for one from before
    // they existed, and forget its producers.
    const bool has_snapshot = segments.size() == 1 || !snapshots.empty();
    const bool untouched = sync.recovery_point() == log_end && has_snapshot &&
                           !active().offsets().file().preallocated() &&
                           !active().times().file().preallocated() &&
                           (never_used || !sync.due().directory);
    if (untouched) return std::optional<FlushWork>{};
    // A partition that never got data: losing its folder in a crash loses nothing, and a node may
    // have thousands of them.
    if (never_used) {
        MILLRACE_TRY(active().seal(*config));
        return std::optional<FlushWork>{};
    }
    MILLRACE_TRY(take_snapshot());
    MILLRACE_TRY(active().seal(*config));
    active().synced = false;
    MILLRACE_TRY_ASSIGN(FlushWork work, plan_flush(true));
    return std::optional(std::move(work));
}

Status Log::State::end_close(const std::optional<FlushWork>& work, Status synced) {
    if (synced.ok() && work) synced = flushed(*work);
    if (!synced.ok()) return fail(std::move(synced));
    for (const auto& segment : segments) segment->close_files();
    return {};
}

Status Log::close(WallMs now) {
    State& s = *state_;
    const Result<std::optional<FlushWork>> work = s.begin_close(now);
    if (!work.ok()) return s.fail(work.status());
    return s.end_close(*work, *work ? (*work)->run() : Status{});
}

}  // namespace millrace::storage
