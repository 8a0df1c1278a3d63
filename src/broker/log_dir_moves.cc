// src/broker/log_dir_moves.cc: copies, flushes and changes over, one replica after the other.
#include "broker/log_dir_moves.h"

#include <algorithm>
#include <utility>

#include "broker/directory_reports.h"
#include "broker/follow_rules.h"
#include "millrace/base/log.h"
#include "millrace/control/controller_link.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "millrace/storage/earlier_producers.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/presumed_gaps.h"
#include "millrace/storage/record_removal.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {

using replication::FetchKey;

namespace {
constexpr LogChannel kLog{"move"};
/// Bytes read at a time (Kafka: replica.fetch.max.bytes).
constexpr size_t kChunkBytes = 1024 * 1024;
/// A throttle is looked at this often: its rate may be raised meanwhile. So is a full directory.
constexpr Duration kThrottleCheck = seconds(1);
/// Chunks of the last step; what is left then waits for the next event.
constexpr int kLastChunksMax = 16;

FetchKey key_of(const Partition& partition) {
    return {partition.topic_id(), partition.name().partition};
}

/// The partition's own log has the records that a future replica loses.
storage::Removal of_copy(WallMs now) { return {storage::RemovalReason::LocalCopy, now}; }

/// The high watermark, and what was deleted: the copy's first batch may begin before it.
Status take_marks(Partition& partition, storage::Log& future) {
    future.set_high_watermark(partition.high_watermark());
    const Offset start = std::min(partition.log().log_start_offset(), future.high_watermark());
    return start > future.log_start_offset() ? storage::remove_below(future, start, of_copy({})).status() : Status{};
}

}  // namespace

/// One read, shared with the background.
struct LogDirMoves::Chunk {
    FetchKey key;
    uint64_t id = 0;
    Offset from;
    BufferChain chain;
    Buffer bytes;
    Status status;
};

LogDirMoves::LogDirMoves(Shard& shard) : shard_(shard) {}

LogDirMoves::~LogDirMoves() {
    alive_.end();
    stop();
}

void LogDirMoves::stop() {
    shard_.env().timers.cancel(timer_);
    timer_ = env::kNoTimer;
    moves_.clear();
}

LogDirMoves::Move* LogDirMoves::find(const FetchKey& key, uint64_t id) {
    const auto at = moves_.find(key);
    return at != moves_.end() && at->second.id == id ? &at->second : nullptr;
}

bool LogDirMoves::moving(const Partition& partition) const {
    return moves_.contains(key_of(partition));
}

ErrorCode LogDirMoves::start(Partition& partition, LogDir& to) {
    const auto running = moves_.find(key_of(partition));
    if (running != moves_.end()) {
        if (running->second.to == &to) return ErrorCode::None;
        log_info(kLog, "{}: the move to log directory {} is cancelled", partition.name().to_string(),
                 running->second.to->path);
        const bool told = running->second.machine.told_controller();
        drop(running);
        if (told) shard_.directory_reports().tell(partition);
    }
    if (partition.directory_id() == to.id) return ErrorCode::None;
    // One of these may hold a copy already.
    if (shard_.log_dirs().any_offline()) return ErrorCode::KafkaStorageError;
    if (!shard_.log_dirs().has_files_for_log(to, storage::SpaceUse::Records)) return ErrorCode::KafkaStorageError;
    const Result<storage::Log*> future =
        to.store->create_future(partition.name(), partition.topic_id(), partition.settings().log,
                                shard_.env().clock.wall());
    if (!future.ok()) {
        if (future.status().errc() != Errc::NoSpace) fail(to, future.status());
        return ErrorCode::KafkaStorageError;
    }
    add(partition, to, **future);
    return ErrorCode::None;
}

void LogDirMoves::resume(Partition& partition, LogDir& to, storage::Log& future) {
    add(partition, to, future);
}

void LogDirMoves::add(Partition& partition, LogDir& to, storage::Log& future) {
    log_info(kLog, "{}: moving to log directory {}, starting at offset {}", partition.name().to_string(), to.path,
             future.log_end_offset().value);
    moves_.emplace(key_of(partition), Move{next_id_++, &to, &future, replication::DirectoryMove({})});
    schedule();
}

bool LogDirMoves::on_assigned_directory(const Partition& partition, const Uuid& directory) {
    const auto at = moves_.find(key_of(partition));
    if (at == moves_.end()) return false;
    const bool there = at->second.to->id == directory;
    at->second.machine.on_recorded(there);
    schedule();
    return there;
}

Status LogDirMoves::discard(const LogDir& dir, const storage::Log& future) {
    const TopicPartition name = future.partition();
    const NodeId self = shard_.config().node_id;
    const metadata::PartitionImage* state = shard_.image().topics.partition(future.topic_id(), name.partition);
    Partition* here = shard_.partition(future.topic_id(), name.partition);
    const bool has_original = here != nullptr && !here->offline() && !storage::damage_of(here->log()).needs_repair();
    const bool may_be_last = !has_original && future.size_bytes() > 0 && state != nullptr && state->has_replica(self) &&
                             std::ranges::all_of(state->isr, [self](NodeId id) { return id == self; });
    return storage::remove_future_log(*dir.store, name,
                                      may_be_last ? storage::RemovalReason::OneWitness : storage::RemovalReason::LocalCopy,
                                      shard_.env().clock.now());
}

void LogDirMoves::drop(Moves::iterator at) {
    const LogDir* to = at->second.to;
    const storage::Log* future = at->second.future;
    moves_.erase(at);
    if (!to->online) return;
    const Status status = discard(*to, *future);
    if (!status.ok()) fail(*to, status);
}

void LogDirMoves::restart(const Partition& partition) {
    const auto at = moves_.find(key_of(partition));
    if (at == moves_.end()) return;
    storage::Log& future = *at->second.future;
    const WallMs now = shard_.env().clock.wall();
    Status status = storage::remove_from(future, future.log_start_offset(), of_copy(now)).status();
    if (status.ok()) status = storage::restart_at(future, future.log_start_offset(), of_copy(now), &future);
    if (!status.ok()) fail(*at->second.to, status);
    schedule();
}

void LogDirMoves::forget(const Uuid& topic_id, PartitionIndex index) {
    const auto at = moves_.find({topic_id, index});
    if (at != moves_.end()) drop(at);
}

void LogDirMoves::on_directory_offline(const LogDir& dir) {
    std::erase_if(moves_, [&](const auto& entry) {
        const Partition* partition = shard_.partition(entry.first.topic_id, entry.first.partition);
        return entry.second.to == &dir || partition == nullptr || partition->offline();
    });
}

void LogDirMoves::fail(const LogDir& dir, const Status& status) {
    // After the present event: the directory's end takes moves away that are being looked at.
    shard_.env().timers.post([this, alive = alive_.watch(), path = dir.path, status] {
        if (alive) shard_.log_dirs().fail(path, status);
    });
}

void LogDirMoves::schedule() {
    if (std::exchange(scheduled_, true)) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (!alive) return;
        scheduled_ = false;
        pump();
    });
}

void LogDirMoves::pump() {
    const Instant now = shard_.env().clock.now();
    Instant wake = Instant::never();
    for (auto at = moves_.begin(); at != moves_.end() && !copying_;) {
        const auto here = at++;  // finishing takes it out
        const FetchKey key = here->first;
        const uint64_t id = here->second.id;
        if (advance(key, here->second)) break;
        if (const Move* move = find(key, id)) wake = std::min(wake, move->machine.wake_at());
    }
    if (std::exchange(without_room_, false)) wake = std::min(wake, now + kThrottleCheck);
    const Instant free_at = shard_.replication_quotas().log_dirs.free_at(now);
    if (free_at > now) wake = std::min(wake, std::min(free_at, now + kThrottleCheck));
    shard_.env().timers.cancel(timer_);
    timer_ = env::kNoTimer;
    if (copying_ || moves_.empty() || wake == Instant::never()) return;
    timer_ = shard_.env().timers.arm(wake, [this] {
        timer_ = env::kNoTimer;
        pump();
    });
}

bool LogDirMoves::advance(const FetchKey& key, Move& move) {
    Partition* partition = shard_.partition(key.topic_id, key.partition);
    const Instant now = shard_.env().clock.now();
    const bool throttled = shard_.replication_quotas().log_dirs.exceeded(now);
    if (partition == nullptr || partition->offline() || !move.to->online || throttled) return false;
    if (!has_room(*move.to, 0)) {
        without_room_ = true;
        return false;
    }
    if (!align(*partition, move)) return false;
    switch (move.machine.next(now, behind(*partition, move))) {
        case replication::DirectoryMove::Step::Wait: return false;
        case replication::DirectoryMove::Step::Copy: copy(key, *partition, move); return copying_;
        case replication::DirectoryMove::Step::Flush: flush(key, move); return false;
        case replication::DirectoryMove::Step::Assign: assign(key, move); return false;
        case replication::DirectoryMove::Step::Finish: {
            const Offset copied = move.future->log_end_offset();
            if (finish(key, *partition, move)) return false;
            if (move.future->log_end_offset() > copied) {
                schedule();
            } else {
                without_room_ = true;  // although the file system says that it has some: a quota
            }
            return false;
        }
    }
    return false;
}

bool LogDirMoves::has_room(const LogDir& to, size_t bytes) {
    return shard_.log_dirs().room_for(to.id, storage::SpaceUse::Records, bytes) !=
           storage::Room::None;
}

int64_t LogDirMoves::behind(Partition& partition, const Move& move) const {
    storage::Log& log = partition.log();
    const Offset at = move.future->log_end_offset();
    if (at >= log.written_end_offset()) return 0;
    storage::MissingBytes missing;  // then it is far behind, or soon will be there
    const Result<storage::OffsetPosition> from = log.position_of(at, &missing);
    const storage::OffsetPosition end = log.end_position();
    if (!from.ok() || from->segment_base != end.segment_base) return INT64_MAX;
    return static_cast<int64_t>(end.position - from->position);
}

/// The copy follows cuts and deletions of the log; false: its directory refused.
bool LogDirMoves::align(Partition& partition, Move& move) {
    storage::Log& log = partition.log();
    storage::Log& future = *move.future;
    const WallMs now = shard_.env().clock.wall();
    future.set_config(partition.settings().log);
    // A truncation has kept what it had to. A start may find the log shorter because of a loss.
    const storage::Removal of_cut = std::exchange(move.was_aligned, true)
        ? of_copy(now) : storage::Removal{storage::RemovalReason::OneWitness, now, move.to->space.spare_bytes()};
    Status status;
    if (const LeaderEpoch epoch = future.latest_epoch(); epoch != kNoLeaderEpoch) {
        const storage::EpochEnd theirs = log.end_offset_for_copy(epoch);
        if (theirs.epoch != epoch || theirs.end_offset < future.log_end_offset()) {
            const storage::EpochEnd ours = future.end_offset_for(theirs.epoch);
            const Offset cut = replication::divergence_cut({theirs.epoch, theirs.end_offset},
                                                           {ours.epoch, ours.end_offset},
                                                           future.log_end_offset());
            status = storage::remove_from(future, std::max(cut, future.log_start_offset()), of_cut).status();
        }
    } else if (future.log_end_offset() > log.log_end_offset()) {
        status = storage::remove_from(future, log.log_end_offset(), of_cut).status();
    }
    const bool has_remote = log.local_start_offset() > log.log_start_offset();
    if (status.ok() && has_remote && future.log_end_offset() < log.local_start_offset()) {
        const Result<storage::LogBeginning> beginning = log.local_beginning(now);
        if (!beginning.ok()) {
            fail(*shard_.log_dirs().find(partition.directory_id()), beginning.status());
            return false;
        }
        status = storage::restart_at(future, *beginning, of_copy(now));
        if (status.ok()) status = storage::inherit_lost_producers(future, log);
        if (!status.ok() && !future.failed()) {
            log_error(kLog, "{}: cannot copy the log: {}", partition.name().to_string(), status.message());
            drop_later(key_of(partition), move.id);
            return false;
        }
    } else if (status.ok() && future.log_end_offset() < log.log_start_offset()) {
        status = storage::restart_at(future, log.log_start_offset(), of_copy(now), &log);
        if (status.ok()) status = storage::inherit_lost_producers(future, log);
    } else if (status.ok() && ends_unconfirmed({future.latest_epoch(), future.high_watermark(), future.log_end_offset()},
                                               log.latest_epoch(), log.log_start_offset())) {
        status = storage::remove_all(future, of_copy(now));
    }
    if (status.ok()) status = take_marks(partition, future);
    if (!status.ok()) fail(*move.to, status);
    return status.ok();
}

void LogDirMoves::copy(const FetchKey& key, Partition& partition, Move& move) {
    storage::ReadInput input;
    input.start_offset = move.future->log_end_offset();
    input.max_bytes = kChunkBytes;
    input.upper_bound = partition.log().log_end_offset();
    input.min_one_message = input.verify = true;
    input.may_wait = loads_ >= partition.log().loads_max();
    Result<storage::ReadOutcome> read = partition.log().read(input);
    if (!read.ok()) {
        if (const LogDir* from = shard_.log_dirs().find(partition.directory_id())) {
            fail(*from, read.status());
        }
        return;
    }
    if (storage::damage_of(partition.log()).needs_repair()) read->error = ErrorCode::CorruptMessage;
    if (read->error != ErrorCode::None) {
        log_error(kLog, "{}: cannot read the log at offset {}: {}",
                  partition.name().to_string(), input.start_offset.value,
                  error_code_name(read->error));
        return drop_later(key, move.id);
    }
    if (read->missing.file != nullptr) return load(key, move.id, read->missing);
    loads_ = 0;
    auto chunk = std::make_shared<Chunk>();
    chunk->key = key;
    chunk->id = move.id;
    chunk->from = input.start_offset;
    chunk->chain = std::move(read->records);
    copying_ = true;
    shard_.env().background.run(
        [chunk] {
            Result<Buffer> bytes = chunk->chain.flatten();
            chunk->status = bytes.status();
            if (bytes.ok()) chunk->bytes = *std::move(bytes);
        },
        [this, alive = alive_.watch(), chunk] {
            if (alive) on_chunk(chunk);
        });
}

/// What the look-up needs comes from the device; then the copy goes on.
void LogDirMoves::load(const FetchKey& key, uint64_t id, const storage::MissingBytes& missing) {
    ++loads_;
    copying_ = true;
    missing.file->load_async(missing.offset, missing.size,
                             [this, alive = alive_.watch(), key, id](const Status& loaded) {
        if (!alive) return;
        copying_ = false;
        schedule();
        Move* move = find(key, id);
        Partition* partition = shard_.partition(key.topic_id, key.partition);
        if (move == nullptr || partition == nullptr) return;
        move->machine.on_copied();
        const LogDir* from = shard_.log_dirs().find(partition->directory_id());
        if (!loaded.ok() && from != nullptr && !storage::note_failed_read(partition->log(), loaded)) fail(*from, loaded);
    });
}

void LogDirMoves::on_chunk(const std::shared_ptr<Chunk>& chunk) {
    copying_ = false;
    schedule();
    Move* move = find(chunk->key, chunk->id);
    Partition* partition = shard_.partition(chunk->key.topic_id, chunk->key.partition);
    if (move == nullptr || partition == nullptr) return;
    move->machine.on_copied();
    if (!chunk->status.ok()) {
        // A cut under the reader's hands shows as an early end: the next look aligns the copy.
        const LogDir* from = shard_.log_dirs().find(partition->directory_id());
        if (chunk->status.errc() == Errc::Corrupt || storage::note_failed_read(partition->log(), chunk->status)) return;
        if (from != nullptr) fail(*from, chunk->status);
        return;
    }
    if (chunk->from != move->future->log_end_offset()) return;
    static_cast<void>(append(*move, *partition, chunk->bytes, true));
    if (!move->future->failed() && move->future->deferred_bytes() > 0) write(chunk->key, *move);
}

/// The copy's device is behind: the chunk goes into its file beside the shard.
void LogDirMoves::write(const FetchKey& key, Move& move) {
    copying_ = true;
    move.future->write_out_async([this, alive = alive_.watch(), key, id = move.id](Status status) {
        if (!alive) return;
        copying_ = false;
        schedule();
        const Move* written = find(key, id);
        if (written == nullptr) return;
        if (status.ok() && written->future->is_out_of_space()) {
            status = written->future->write_out_or_drop(shard_.env().clock.wall());
            shard_.log_dirs().measure(*written->to);
        }
        if (!status.ok()) fail(*written->to, status);
    });
}

/// False: nothing was taken.
bool LogDirMoves::append(Move& move, const Partition& partition, const Buffer& bytes, bool may_defer) {
    const Instant now = shard_.env().clock.now();
    shard_.replication_quotas().log_dirs.record(now, static_cast<int64_t>(bytes.size()));
    if (!has_room(*move.to, bytes.size())) return false;
    if (const auto base = begins_within(bytes, move.future->log_start_offset(),
                                        move.future->log_end_offset())) {
        const Status status =
            storage::restart_at(*move.future, *base, of_copy(shard_.env().clock.wall()), move.future);
        if (!status.ok()) {
            fail(*move.to, status);
            return false;
        }
    }
    const WallMs wall = shard_.env().clock.wall();
    const auto done = may_defer && move.future->write_may_wait()
                          ? move.future->defer_as_follower(bytes, kNoLeaderEpoch, wall)
                          : move.future->append_as_follower(bytes, kNoLeaderEpoch, wall);
    if (!done.ok()) {
        fail(*move.to, done.status());
        return false;
    }
    if (done->error == ErrorCode::KafkaStorageError) {
        shard_.log_dirs().measure(*move.to);
        return false;
    }
    if (done->error != ErrorCode::None) {
        log_error(kLog, "{}: cannot copy the log at offset {}: {}",
                  partition.name().to_string(), move.future->log_end_offset().value, done->reason);
        drop_later({partition.topic_id(), partition.name().partition}, move.id);
        return false;
    }
    return done->bytes > 0;
}

/// A log with bytes that no follower would take stays where it is.
void LogDirMoves::drop_later(const FetchKey& key, uint64_t id) {
    shard_.env().timers.post([this, alive = alive_.watch(), key, id] {
        if (!alive || find(key, id) == nullptr) return;
        const bool told = find(key, id)->machine.told_controller();
        drop(moves_.find(key));
        Partition* partition = shard_.partition(key.topic_id, key.partition);
        if (told && partition != nullptr) shard_.directory_reports().tell(*partition);
    });
}

void LogDirMoves::flush(const FetchKey& key, Move& move) {
    move.future->flush_async(
        [this, alive = alive_.watch(), key, id = move.id](const Status& status) {
            if (!alive) return;
            Move* flushed = find(key, id);
            if (flushed == nullptr) return;
            if (!status.ok()) return fail(*flushed->to, status);
            flushed->machine.on_flushed();
            schedule();
        });
}

void LogDirMoves::assign(const FetchKey& key, Move& move) {
    shard_.directory_reports().assign(
        key.topic_id, key.partition, move.to->id,
        [this, alive = alive_.watch(), key, id = move.id](ErrorCode error) {
            if (!alive) return;
            Move* asked = find(key, id);
            if (asked == nullptr) return;
            if (error != ErrorCode::None) {
                log_info(kLog, "{}: assigning the new log directory failed on the controller with {}",
                         asked->future->partition().to_string(), error_code_name(error));
            }
            asked->machine.on_assigned(shard_.env().clock.now(), error == ErrorCode::None);
            schedule();
        });
}

/// Within one event: nothing comes between the last byte and the change.
Status LogDirMoves::copy_rest(Partition& partition, Move& move) {
    storage::Log& log = partition.log();
    for (int i = 0; i < kLastChunksMax; ++i) {
        if (move.future->log_end_offset() >= log.written_end_offset()) break;
        storage::ReadInput input;
        input.start_offset = move.future->log_end_offset();
        input.max_bytes = kChunkBytes;
        input.upper_bound = log.log_end_offset();
        input.min_one_message = true;
        MILLRACE_TRY_ASSIGN(const storage::ReadOutcome read, log.read(input));
        MILLRACE_TRY_ASSIGN(const Buffer bytes, read.records.flatten());
        if (!append(move, partition, bytes, false)) break;
    }
    // What waits for a slow or full device is taken from memory: that may be why the log leaves.
    if (move.future->log_end_offset() != log.written_end_offset()) return {};
    for (const Buffer& batches : log.deferred_batches()) {
        if (!append(move, partition, batches, false)) break;
    }
    return {};
}

bool LogDirMoves::finish(const FetchKey& key, Partition& partition, Move& move) {
    storage::Log& log = partition.log();
    LogDir* from = shard_.log_dirs().find(partition.directory_id());
    if (const Status status = copy_rest(partition, move); !status.ok()) {
        fail(*from, status);
        return true;
    }
    if (move.future->log_end_offset() != log.log_end_offset()) {
        // The copy must not stay ahead of the log's file: the next try begins there.
        const Offset written = std::max(log.written_end_offset(), move.future->log_start_offset());
        if (move.future->log_end_offset() <= written) return false;
        const Status cut = storage::remove_from(*move.future, written, of_copy(shard_.env().clock.wall())).status();
        if (!cut.ok()) fail(*move.to, cut);
        return !cut.ok();
    }
    // What acknowledgements promised about the device holds for the new one, too.
    const bool promised = std::min(log.config().flush_messages, log.config().flush_ms) < storage::LogConfig::kForever;
    Status status = take_marks(partition, *move.future);
    if (status.ok()) status = storage::store_unconfirmed(*move.future, storage::unconfirmed_of(log));
    if (status.ok()) status = storage::inherit_comparison(*move.future, log);
    if (status.ok()) status = storage::inherit_lost_producers(*move.future, log);
    if (status.ok() && promised) status = move.future->flush_blocking();
    // An epoch without records of its own is in no batch.
    const auto epoch = log.leader_epochs().latest();
    if (status.ok() && epoch && epoch->epoch > move.future->latest_epoch()) {
        status = move.future->assign_leader_epoch(epoch->epoch, epoch->start_offset);
    }
    LogDir* to = move.to;
    const TopicPartition name = partition.name();
    moves_.erase(key);
    Result<storage::Log*> promoted = status.ok() ? to->store->promote_future(name) : status;
    if (!promoted.ok()) {
        fail(*to, promoted.status());
        return true;
    }
    partition.switch_log(**promoted, to->id);
    log_info(kLog, "{}: moved to log directory {}", name.to_string(), to->path);
    const Duration delay = milliseconds(partition.settings().topic.file_delete_delay_ms);
    if (Status removed = storage::remove_log(*from->store, name, storage::RemovalReason::LocalCopy,
                                             shard_.env().clock.now() + delay);
        !removed.ok()) {
        fail(*from, removed);
    }
    shard_.log_dirs().remove_lines(name);
    return true;
}

}  // namespace millrace::broker
