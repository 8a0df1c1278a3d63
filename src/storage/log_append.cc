// src/storage/log_append.cc: appends as leader and follower, rolling, epochs, snapshots.
//
// Order of a leader's append (api/KAFKA.md B.2, rows 11-19): size, roll, producer state, one
// write, index, producer state taken over. A batch refused by producer state may leave an empty
// new segment.
#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "millrace/record/batch_iterator.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"
#include "storage/retried_batch.h"
#include "storage/producer_snapshot.h"
#include "storage/segment_digests.h"

namespace millrace::storage {
namespace {

// Of a write on the shard, which small appends share.
constexpr size_t kDeferredMax = 32;
constexpr size_t kSharedWriteBytesMax = 512U << 10;
/// Of a write beside it, and how many times as much may be appended by those who do not ask first.
constexpr size_t kUnwrittenBytesMax = 4U << 20;
constexpr size_t kWaitedForTimes = 4;

std::optional<record::EndTxnMarker> marker_of(const record::BatchView& batch) {
    if (!batch.is_control() || !batch.has_producer_id()) return std::nullopt;
    return record::read_end_txn_batch(batch);
}

}  // namespace

ProducerState& Log::State::producer_state() {
    if (!producers) producers = std::make_unique<ProducerState>();
    return *producers;
}

Result<AppendOutcome> Log::State::append_as_leader(AppendInput& input) {
    const record::BatchView batch(input.batch.view());
    MILLRACE_ASSERT(static_cast<int64_t>(batch.size_bytes()) ==
                        int64_t{batch.length()} + int64_t{record::kLogOverheadBytes},
                    "exactly one batch");
    MILLRACE_ASSERT(batch.last_offset_delta() >= 0, "a batch has offsets");
    if (const auto latest = epochs.latest(); latest && input.leader_epoch != kNoLeaderEpoch) {
        MILLRACE_ASSERT(input.leader_epoch >= latest->epoch, "leader epochs do not fall");
    }
    AppendOutcome outcome;
    if (markers.damage() != nullptr && lacks_producers()) [[unlikely]] {
        outcome.error = ErrorCode::NotEnoughReplicas;  // a retry could be stored twice
        return outcome;
    }
    // The quorum's batches have a bound of their own; a large one gets a segment for itself.
    if (input.origin != AppendOrigin::RaftLeader &&
        batch.size_bytes() > static_cast<uint64_t>(config->segment_bytes)) {
        outcome.error = ErrorCode::RecordListTooLarge;
        return outcome;
    }
    const MutableByteView bytes{input.batch.mutable_data(), input.batch.size()};
    record::stamp_base_offset(bytes, log_end);
    record::stamp_leader_epoch(bytes, input.leader_epoch);
    MILLRACE_TRY(assign_epoch(input.leader_epoch, log_end));
    MILLRACE_TRY_ASSIGN(const bool full, active().should_roll(batch, {}, input.now, *config));
    const UnwrittenBatches& unwritten = home.unwritten;
    const bool defers = input.may_defer && active().may_defer();
    if (!unwritten.empty()) {
        const bool many = unwritten.count() >= kDeferredMax && !write_may_wait();
        if (full || !defers || many || unwritten.bytes() >= kUnwrittenBytesMax * kWaitedForTimes) {
            MILLRACE_TRY(write_deferred());
        }
        if (out_of_space) {
            outcome.error = ErrorCode::KafkaStorageError;
            return outcome;
        }
    }
    if (full) MILLRACE_TRY(roll_to(base_for(batch), input.now));

    outcome.log_start_offset = log_start;
    std::optional<ProducerChange> change;
    if (batch.has_producer_id() && input.origin != AppendOrigin::RaftLeader) {
        const auto source = input.origin == AppendOrigin::Client ? ProducerState::Source::Client
                                                                 : ProducerState::Source::Coordinator;
        change = producer_state().check({batch, marker_of(batch), source,
                                         config->transaction_verification, input.guard,
                                         input.transaction_version});
        if (change->error != ErrorCode::None) [[unlikely]] {
            if (change->error == ErrorCode::OutOfOrderSequenceNumber) {
                MILLRACE_TRY_ASSIGN(change->duplicate, find_retried_batch(*this, batch));
            }
            if (!change->duplicate) {
                outcome.error = change->error;
                return outcome;
            }
        }
        if (change->duplicate) {
            outcome.duplicate = true;
            outcome.base_offset = change->duplicate->first_offset();
            outcome.last_offset = change->duplicate->last_offset;
            outcome.log_append_time = change->duplicate->timestamp;
            return outcome;
        }
    }
    outcome.base_offset = log_end;
    outcome.last_offset = batch.last_offset();
    if (batch.timestamp_type() == record::TimestampType::LogAppendTime) {
        outcome.log_append_time = batch.max_timestamp();
    }
    const uint64_t position = active().size_bytes();
    if (defers) {
        active().defer(std::move(input.batch), log_end);  // keeps the bytes that `batch` views
    } else {
        MILLRACE_TRY_ASSIGN(const bool room, active().write(input.batch.view()));
        if (!room) {
            // The log is as it was: the epoch was assigned, and a new segment may have begun.
            outcome.error = ErrorCode::KafkaStorageError;
            outcome.base_offset = outcome.last_offset = kNoOffset;
            outcome.log_append_time = kNoTimestamp;
            return outcome;
        }
    }
    MILLRACE_TRY(finish_batch(batch, position, change ? &*change : nullptr));
    MILLRACE_ASSERT(log_end == outcome.last_offset + 1, "the end follows the last batch");
    return outcome;
}

Status Log::State::finish_batch(const record::BatchView& batch, uint64_t position,
                                const ProducerChange* change) {
    MILLRACE_ASSERT(batch.base_offset() >= log_end, "batch offsets strictly increase");
    MILLRACE_TRY(active().note_batch(batch, position, *config));
    if (change != nullptr) {
        producers->apply(*change);
        met_transactions = met_transactions || change->is_transactional;
        if (change->completes && change->completes->aborted) {
            const CompletedTransaction& done = *change->completes;
            if (!active().txns().exists()) sync.on_name_changed();
            MILLRACE_TRY(active().note_aborted({done.producer_id, done.first_offset,
                                                done.last_offset,
                                                producers->stable_offset_after(done)}));
        }
    }
    log_end = batch.next_offset();
    batches_end = producers_end = log_end;
    return {};
}

Status Log::State::write_deferred() {
    if (home.unwritten.is_being_written()) MILLRACE_TRY(finish_write());
    if (home.unwritten.empty() || out_of_space) return {};
    MILLRACE_TRY_ASSIGN(const auto file, active().log_file_to_write());
    if (Status written = home.unwritten.write(*file); !written.ok()) return note_space(std::move(written));
    return {};
}

Status Log::State::note_space(Status written) {
    out_of_space = written.errc() == Errc::NoSpace;
    if (out_of_space) return {};
    return written;
}

/// Also when the device has caught up since much was deferred: on the shard it would take from the reserve.
bool Log::State::write_may_wait() {
    return home.unwritten.is_being_written() || out_of_space || home.unwritten.bytes() > kSharedWriteBytesMax ||
           active().write_may_wait();
}

Status Log::State::finish_write() {
    // The file may have been synced, and closed, while the bytes were on their way.
    MILLRACE_TRY(active().log_file_to_write().status());
    return note_space(home.unwritten.finish_write());
}

Status Log::State::write_or_drop(WallMs now) {
    MILLRACE_TRY(alive());
    Status status = write_deferred();
    if (status.ok() && std::exchange(out_of_space, false)) status = truncate(written_end(), now).status();
    return status.ok() ? status : fail(std::move(status));
}

Status Log::write_out_or_drop(WallMs now) {
    const CheckedChange checked(*state_);
    return state_->write_or_drop(now);
}

bool Log::is_out_of_space() const { return state_->out_of_space; }
bool Log::write_may_wait() const { return state_->write_may_wait(); }
bool Log::is_writing() const { return state_->home.unwritten.is_being_written(); }

bool Log::append_would_wait(const record::BatchView& batch, WallMs now) const {
    State& s = *state_;
    if (s.home.unwritten.empty() || s.out_of_space) return false;
    if (is_writing()) return true;
    if (!s.write_may_wait()) return false;
    if (s.home.unwritten.bytes() >= kUnwrittenBytesMax) return true;
    const Result<bool> rolls = s.active().is_full_for(batch, {}, now, *s.config);
    return rolls.ok() && *rolls;  // a failure is the append's
}

std::span<const Buffer> Log::deferred_batches() const { return state_->home.unwritten.parts(); }

void Log::write_out_async(MoveFunction<void(Status)> done) {
    State& s = *state_;
    if (s.failed) return done(s.dead());
    const auto file = s.active().log_file_to_write();
    if (!file.ok()) return done(s.fail(file.status()));
    auto written = [token = s.share_token(), write = ++s.writes_begun, done = std::move(done)]() mutable {
        State* state = *token;
        if (state == nullptr) return done({Errc::Cancelled, "the log is closed"});
        // Somebody may have waited for it, and begun the next.
        if (state->failed || write != state->writes_begun || !state->home.unwritten.is_being_written()) {
            return done(state->alive());
        }
        Status status = state->finish_write();
        done(status.ok() ? std::move(status) : state->fail(std::move(status)));
    };
    s.home.unwritten.begin_write(**file, s.log_end, std::move(written));
}

Result<bool> Log::State::write_run(ByteView run, const Buffer* to_defer) {
    if (run.empty()) return true;
    uint64_t position = active().size_bytes();
    if (to_defer != nullptr && active().may_defer()) {
        active().defer(to_defer->slice(static_cast<size_t>(run.data - to_defer->data()), run.size), log_end);
    } else {
        MILLRACE_TRY_ASSIGN(const bool room, active().write(run));
        if (!room) return false;
    }
    record::BatchIterator walk(run);
    while (walk.next()) {
        const record::BatchView batch = walk.header();
        std::optional<ProducerChange> change;
        if (batch.has_producer_id()) {
            change = producer_state().check({batch, marker_of(batch),
                                             ProducerState::Source::Replication, false, {}, 0});
            MILLRACE_ASSERT(change->error == ErrorCode::None, "replication is never refused");
        }
        MILLRACE_TRY(finish_batch(batch, position, change ? &*change : nullptr));
        position += walk.stored().size;
    }
    return true;
}

Result<FollowerAppendOutcome> Log::State::append_verbatim(ByteView bytes, LeaderEpoch leader_epoch,
                                                          WallMs now, const Buffer* to_defer) {
    FollowerAppendOutcome outcome;
    outcome.end_offset = log_end;
    Offset expected = log_end;
    size_t run_start = 0;
    size_t run_end = 0;
    Segment::Pending run;
    uint32_t run_batches = 0;
    const auto refuse = [&](ErrorCode error, std::string reason) {
        outcome.error = error;
        outcome.reason = std::move(reason);
    };
    const auto refuse_run = [&]() -> Result<FollowerAppendOutcome> {
        refuse(ErrorCode::KafkaStorageError, "no space left on the device");
        outcome.batches -= run_batches;
        if (outcome.batches == 0) outcome.first_offset = kNoOffset;
        outcome.bytes = run_start;
        outcome.end_offset = log_end;
        // The next fetch must not name epochs of batches that are not here.
        MILLRACE_TRY(truncate(log_end, now).status());
        return outcome;
    };
    record::BatchIterator walk(bytes);
    while (walk.next()) {
        // An old message counts by its last offset, as in Kafka: where it begins, only its contents
        // say.
        const record::BatchView batch = walk.header();
        if (leader_epoch != kNoLeaderEpoch && batch.leader_epoch() > leader_epoch) break;
        if (batch.base_offset() < expected || batch.base_offset().value > kBaseOffsetMax ||
            batch.last_offset_delta() < 0) {
            refuse(ErrorCode::OffsetOutOfRange,
                   fmt::format("batch at offset {} does not follow log end {}",
                               batch.base_offset().value, expected.value));
            break;
        }
        if (!walk.valid_crc()) {
            refuse(ErrorCode::CorruptMessage, fmt::format("batch at offset {} fails its checksum",
                                                          batch.base_offset().value));
            break;
        }
        if (run_start == run_end) run.first_timestamp = batch.max_timestamp();
        run.bytes = run_end - run_start;
        MILLRACE_TRY_ASSIGN(const bool full, active().should_roll(batch, run, now, *config));
        // A segment ends when it is written; the rest is fetched again.
        if (full && to_defer != nullptr && run_end > run_start) break;
        if (full) {
            MILLRACE_TRY_ASSIGN(const bool room,
                                write_run(bytes.sub(run_start, run_end - run_start), nullptr));
            if (!room) return refuse_run();
            run_start = run_end;
            run_batches = 0;
            run.first_timestamp = batch.max_timestamp();
            MILLRACE_TRY(roll_to(base_for(batch), now));
        }
        if (batch.base_offset() > expected) MILLRACE_TRY(note_epoch_after_gap(batch.leader_epoch(), batch.base_offset()));
        MILLRACE_TRY(assign_epoch(batch.leader_epoch(), batch.base_offset()));
        run_end = walk.valid_bytes();
        expected = batch.next_offset();
        if (outcome.batches++ == 0) outcome.first_offset = batch.base_offset();
        ++run_batches;
    }
    if (walk.end() == record::WalkEnd::Corrupt && outcome.error == ErrorCode::None) {
        refuse(ErrorCode::CorruptMessage,
               fmt::format("no batch at byte {} of the fetched bytes", walk.valid_bytes()));
    }
    MILLRACE_TRY_ASSIGN(const bool room, write_run(bytes.sub(run_start, run_end - run_start), to_defer));
    if (!room) return refuse_run();
    outcome.bytes = run_end;
    outcome.end_offset = log_end;
    MILLRACE_ASSERT(log_end == expected, "the end follows the last batch");
    return outcome;
}

Status Log::State::assign_epoch(LeaderEpoch epoch, Offset start) {
    if (!epochs.assign(epoch, start) && !epochs_unwritten) return {};
    return write_epochs();
}

Status Log::State::write_epochs() {
    // Not synced here: batches above the recovery point carry their epoch, and the recovery point
    // moves only after this file is synced with them.
    epochs_unwritten = false;
    sync.on_epochs_written();
    const std::string text = epochs.to_text();
    MILLRACE_TRY(replace_file(*home.files, home.directory, kLeaderEpochFile, ByteView(text),
                              Durability::Buffered));
    return mark_tier(first_base(), &text);
}

int64_t Log::State::draw_jitter() {
    const int64_t bound = std::min(config->segment_jitter_ms, config->segment_ms);
    return bound <= 0 ? 0 : static_cast<int64_t>(rng.below(static_cast<uint64_t>(bound)));
}

Offset Log::State::base_for(const record::BatchView& batch) const {
    // Unlike Kafka's, a new segment begins where the last batch ended even when the offsets have a
    // gap there: a gap between segments then always means lost bytes to recovery.
    const bool far =
        batch.last_offset() - batches_end > int64_t{std::numeric_limits<int32_t>::max()};
    return far ? batch.base_offset() : batches_end;
}

Status Log::State::roll_to(Offset base, WallMs now) {
    MILLRACE_ASSERT(base >= batches_end, "a roll goes forward");
    // An empty active segment serves its own base as well as a new one would.
    if (active().base() == base) return {};
    MILLRACE_TRY(active().seal(*config));
    active().synced = false;
    MILLRACE_TRY(base > batches_end ? markers.give_up_gaps(home, base) : markers.begin_gaps(home));
    MILLRACE_TRY(segments.add(*this, base, now));
    log_end = std::max(log_end, base);
    producers_end = base;
    MILLRACE_TRY(take_snapshot());
    MILLRACE_TRY(store_digests(*this));
    flush_in_background();
    note_tier_change();
    return {};
}

Status Log::State::write_snapshot(Offset at, ByteView bytes) {
    MILLRACE_TRY(mark_lost_producers());
    MILLRACE_TRY(replace_file(*home.files, home.directory,
                              segment_file_name(at, SegmentFile::Snapshot), bytes,
                              Durability::Synced));
    const auto place = std::lower_bound(snapshots.begin(), snapshots.end(), at);
    if (place == snapshots.end() || *place != at) snapshots.insert(place, at);
    return {};
}

Status Log::State::take_snapshot() {
    if (producers_end <= std::max(last_snapshot(), Offset(0))) return {};
    MILLRACE_TRY(mark_lost_producers());
    const Buffer bytes = encode_producer_snapshot(producers.get());
    const std::string path =
        join_path(home.directory, segment_file_name(producers_end, SegmentFile::Snapshot));
    MILLRACE_TRY_ASSIGN(auto file, home.files->open(path, env::OpenMode::CreateOrOpen));
    MILLRACE_TRY(file->truncate(0));
    MILLRACE_TRY(file->write_at(0, bytes.view()));
    std::erase(snapshots, producers_end);
    snapshots.push_back(producers_end);
    sync.on_snapshot_written(producers_end);
    return {};
}

}  // namespace millrace::storage
