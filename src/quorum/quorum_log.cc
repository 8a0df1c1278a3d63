// src/quorum/quorum_log.cc: the metadata log and its snapshots over the storage floor.
#include "quorum/quorum_log.h"

#include <fmt/core.h>

#include <utility>

#include "millrace/base/log.h"
#include "millrace/env/clock.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/storage/record_removal.h"
#include "quorum/log_check.h"

namespace millrace::quorum {

namespace {

const LogChannel kLog{"quorum"};
/// One record may be as large as a whole batch may be, plus its overhead.
constexpr int64_t kMetadataMessageBytesMax = 64 * 1024 * 1024;
/// A broker's mark of what is synced follows the log at this distance.
constexpr Duration kMarkInterval = seconds(1);

storage::MetadataSnapshotId to_storage(const raft::SnapshotId& id) {
    return {id.end_offset, id.epoch};
}
raft::SnapshotId to_raft(const storage::MetadataSnapshotId& id) {
    return {id.end_offset, id.epoch};
}

std::shared_ptr<const storage::LogConfig> log_config(const QuorumDriverConfig& config) {
    auto settings = std::make_shared<storage::LogConfig>();
    settings->segment_bytes = config.segment_bytes;
    settings->segment_ms = config.segment_ms;
    settings->max_message_bytes = kMetadataMessageBytesMax;
    // Nothing goes by time or size: a prefix goes when a snapshot covers it (clean).
    settings->retention_ms = -1;
    settings->retention_bytes = -1;
    return settings;
}

}  // namespace

QuorumLog::QuorumLog(env::Env& env, const QuorumDriverConfig& config)
    : env_(env),
      config_(config),
      directory_(config.metadata_log_dir + "/" + kClusterMetadataDirectory) {}

Result<std::unique_ptr<QuorumLog>> QuorumLog::open(env::Env& env, const QuorumDriverConfig& config,
                                                   MoveFunction<void(Status)> on_failure) {
    std::unique_ptr<QuorumLog> log(new QuorumLog(env, config));
    MILLRACE_TRY(log->load(std::move(on_failure)));
    return log;
}

Status QuorumLog::load(MoveFunction<void(Status)> on_failure) {
    MILLRACE_TRY(env_.files.make_directories(directory_));
    MILLRACE_TRY(refresh_snapshots());
    MILLRACE_TRY_ASSIGN(mark_, read_synced_mark(env_.files, directory_));
    MILLRACE_TRY(load_log(std::move(on_failure)));
    MILLRACE_TRY(put_unreadable_aside());
    if (log_->topic_id().is_zero()) MILLRACE_TRY(log_->set_topic_id(kMetadataTopicId));

    MILLRACE_TRY(
        storage::remove_stale_metadata_snapshots(env_.files, directory_, log_->log_start_offset()));
    MILLRACE_TRY(refresh_snapshots());
    const Offset start = log_->log_start_offset();
    if (start > Offset(0) && (snapshots_.empty() || snapshots_.back().id.end_offset < start)) {
        return {Errc::Corrupt,
                fmt::format("{}: the log starts at offset {} and no snapshot covers the earlier offsets",
                            directory_, start.value)};
    }
    MILLRACE_TRY(skip_to_newest_snapshot());
    // A killed process may have left bytes in the page cache only. The next fetch of a follower
    // says that it has them, and the leader counts on it.
    MILLRACE_TRY(log_->flush_blocking());
    return write_mark(mark_at(log_->log_end_offset()), MarkDurability::Synced);
}

Status QuorumLog::load_log(MoveFunction<void(Status)> on_failure) {
    storage::LogStore::Options options;
    options.path = config_.metadata_log_dir;
    options.default_config = log_config(config_);
    options.on_failure = std::move(on_failure);
    store_ = std::make_unique<storage::LogStore>(env_, std::move(options));
    // Recovery point 0 and not clean: the metadata log is always read and checked from its start,
    // as Kafka does. What the mark covers was acknowledged: damage there is no torn tail, and what
    // lies behind it may be the only copy of committed records. Nothing follows from the end of a
    // segment, as a roll does not wait for its sync, nor from a snapshot: it covers what a majority
    // has, maybe without this node. Only where Kafka wrote the directory there is no better guess.
    storage::LogLoadJob::Input input;
    input.directory = directory_;
    input.partition = {"__cluster_metadata", PartitionIndex(0)};
    input.config = log_config(config_);
    if (!mark_.has_value() && !snapshots_.empty()) {
        input.durable_below = snapshots_.back().id.end_offset;
    }
    if (mark_.has_value() && *mark_ != kNoSyncedMark) input.synced = mark_;
    input.now = env_.clock.wall();
    input.seed = env_.seed;
    auto job = store_->make_load_job(std::move(input));
    job->run();
    const std::optional<storage::Corruption>& damage = job->report().corruption;
    if (!job->status().ok() && damage.has_value() && damage->offset != kNoOffset &&
        mark_.has_value()) {
        return synced_records_error(directory_, job->status().message(), damage->offset);
    }
    MILLRACE_TRY_ASSIGN(log_, store_->adopt(std::move(job)));
    return {};
}

Status QuorumLog::put_unreadable_aside() {
    while (!snapshots_.empty()) {
        const storage::MetadataSnapshotId id = snapshots_.back().id;
        const std::string path = directory_ + "/" + storage::metadata_snapshot_file_name(id);
        const Status status = check_snapshot(env_.files, path);
        if (status.errc() != Errc::Corrupt) return status;
        const size_t older = snapshots_.size() - 1;
        const Offset start = log_->log_start_offset();
        // The one at offset 0 holds the first voters; the first leader wrote them into the log.
        const bool dispensable =
            log_end_offset() > Offset(0) && log_end_offset() >= id.end_offset &&
            (start == Offset(0) || (older > 0 && snapshots_[older - 1].id.end_offset >= start));
        if (!dispensable) {
            return {Errc::Corrupt,
                    fmt::format("{}; this node has no other copy of the snapshot's contents. Restore the file from a "
                                "backup or from another controller, or follow the procedure for a lost disk",
                                status.message())};
        }
        log_warn(kLog, "{}; the log still contains the snapshot's records, so the snapshot is renamed to {}.unreadable",
                 status.message(), path);
        MILLRACE_TRY(env_.files.rename(path, path + ".unreadable"));
        snapshots_.pop_back();
    }
    return {};
}

Status QuorumLog::skip_to_newest_snapshot() {
    if (snapshots_.empty()) return {};
    const storage::MetadataSnapshotId newest = snapshots_.back().id;
    const bool ahead = newest.epoch > last_epoch() ||
                       (newest.epoch == last_epoch() && newest.end_offset > log_end_offset());
    if (!ahead) return {};
    log_info(kLog, "the log ends at offset {}; continuing after snapshot {}", log_end_offset().value,
             newest.to_string());
    MILLRACE_TRY(lower_mark(Offset(0)));
    return storage::restart_at(*log_, newest.end_offset, {storage::RemovalReason::Compaction, env_.clock.wall()});
}

storage::EpochEnd QuorumLog::mark_at(Offset end) const {
    const std::optional<LeaderEpoch> epoch = log_->leader_epochs().epoch_at(end - 1);
    return epoch.has_value() ? storage::EpochEnd{*epoch, end} : kNoSyncedMark;
}

Status QuorumLog::write_mark(const storage::EpochEnd& mark, MarkDurability durability) {
    mark_due_ = env_.clock.now() + kMarkInterval;
    // A killed process may have left the same value in the page cache only.
    if (mark_ == mark && durability == MarkDurability::Buffered) return {};
    if (!mark_.has_value()) {
        // A write to a part of an unreadable block does not make it readable.
        const Status removed = env_.files.remove(synced_mark_path(directory_));
        if (removed.errc() != Errc::NotFound) MILLRACE_TRY(removed);
    }
    MILLRACE_TRY(write_synced_mark(env_.files, directory_, mark, durability));
    mark_ = mark;
    return {};
}

Status QuorumLog::lower_mark(Offset end) {
    if (mark_.has_value() && end < mark_->end_offset) {
        MILLRACE_TRY(write_mark(mark_at(end), MarkDurability::Synced));
    }
    mark_due_ = Instant{};  // with the next sync
    return {};
}

void QuorumLog::sync_async(MoveFunction<void(Status)> done) {
    log_->flush_async([this, done = std::move(done)](Status status) mutable {
        // Cancelled when the log is gone, and `this` with it.
        if (!status.ok() || log_ == nullptr) return done(std::move(status));
        const bool acknowledges = config_.quorum.can_become_voter;
        if (acknowledges || env_.clock.now() >= mark_due_) {
            status = write_mark(mark_at(log_->recovery_point()), MarkDurability::Buffered);
        }
        if (!status.ok() || !acknowledges) return done(std::move(status));
        // Damage above the mark counts as a torn tail, after which this node would still vote.
        // Beside the log's sync, the mark could outlive a power failure without its records.
        sync_synced_mark(env_.files, directory_, std::move(done));
    });
}

LeaderEpoch QuorumLog::last_epoch() const {
    const LeaderEpoch epoch = log_->latest_epoch();
    if (epoch.value >= 0) return epoch;
    return snapshots_.empty() ? LeaderEpoch(0) : snapshots_.back().id.epoch;
}

raft::EpochEndOffset QuorumLog::end_offset_for_epoch(LeaderEpoch epoch) const {
    const storage::EpochEnd end = log_->end_offset_for(epoch);
    if (end.epoch.value >= 0) return {end.epoch, end.end_offset};
    // Behind a snapshot and without batches of its own: what the snapshot stands for.
    if (!snapshots_.empty() && snapshots_.front().id.epoch == epoch) {
        return {epoch, snapshots_.front().id.end_offset};
    }
    return {LeaderEpoch(0), Offset(0)};
}

std::optional<raft::SnapshotId> QuorumLog::latest_snapshot() const {
    if (snapshots_.empty()) return std::nullopt;
    return to_raft(snapshots_.back().id);
}

std::optional<raft::SnapshotId> QuorumLog::earliest_snapshot() const {
    if (snapshots_.empty()) return std::nullopt;
    return to_raft(snapshots_.front().id);
}

std::optional<int64_t> QuorumLog::snapshot_size_bytes(const raft::SnapshotId& id) const {
    for (const storage::MetadataSnapshotInfo& info : snapshots_) {
        if (info.id == to_storage(id)) return static_cast<int64_t>(info.size_bytes);
    }
    return std::nullopt;
}

/// What was set aside for it is used up, too: the quorum counts on this batch.
Status QuorumLog::no_space() const {
    return {Errc::NoSpace, directory_ + ": not enough free space to append to the metadata log"};
}

Status QuorumLog::append(const raft::AppendBatch& batch, WallMs now) {
    storage::AppendInput input;
    input.batch = encode_quorum_batch(batch, now);
    input.leader_epoch = batch.epoch;
    input.origin = storage::AppendOrigin::RaftLeader;
    input.now = now;
    MILLRACE_TRY_ASSIGN(const storage::AppendOutcome outcome, log_->append(std::move(input)));
    if (outcome.error == ErrorCode::KafkaStorageError) return no_space();
    if (outcome.error != ErrorCode::None || outcome.base_offset != batch.base_offset) {
        return {Errc::Corrupt,
                fmt::format("{}: a batch for offset {} was appended at offset {} (error {})", directory_,
                            batch.base_offset.value, outcome.base_offset.value,
                            static_cast<int>(outcome.error))};
    }
    return {};
}

Status QuorumLog::append_replicated(ByteView batches, LeaderEpoch epoch, WallMs now) {
    MILLRACE_TRY_ASSIGN(const storage::FollowerAppendOutcome outcome,
                        log_->append_as_follower(batches, epoch, now));
    if (outcome.error == ErrorCode::KafkaStorageError) return no_space();
    if (outcome.error != ErrorCode::None || outcome.bytes != batches.size) {
        return {Errc::Corrupt, fmt::format("{}: cannot append a batch from the leader: {}", directory_,
                                           outcome.reason)};
    }
    return {};
}

Status QuorumLog::truncate(const raft::Truncation& truncation, WallMs now) {
    MILLRACE_TRY(lower_mark(truncation.to_snapshot.has_value() ? Offset(0) : truncation.end_offset));
    if (truncation.to_snapshot.has_value()) {
        log_info(kLog, "the metadata log continues after snapshot {}",
                 to_storage(*truncation.to_snapshot).to_string());
        return storage::restart_at(*log_, truncation.end_offset, {storage::RemovalReason::Compaction, now});
    }
    log_info(kLog, "truncating the metadata log to offset {}, where it diverges from the leader's",
             truncation.end_offset.value);
    MILLRACE_TRY(storage::remove_from(*log_, truncation.end_offset, {storage::RemovalReason::Uncommitted, now}).status());
    return lower_mark(log_end_offset());  // an offset inside a batch takes all of it
}

Result<std::vector<StoredBatch>> QuorumLog::read(Offset from, Offset end, size_t bytes_max) {
    std::vector<StoredBatch> batches;
    storage::ReadInput input;
    input.start_offset = from;
    input.max_bytes = bytes_max;
    input.upper_bound = end;
    input.min_one_message = true;
    MILLRACE_TRY_ASSIGN(storage::ReadOutcome outcome, log_->read(input));
    if (outcome.error != ErrorCode::None) {
        return {Errc::Corrupt, fmt::format("{}: offset {} cannot be read", directory_, from.value)};
    }
    MILLRACE_TRY_ASSIGN(const Buffer bytes, as_damage(outcome.records.flatten(), directory_));
    record::BatchIterator walk(bytes.view());
    while (walk.next()) {
        const record::BatchView view = walk.batch();
        Offset base = batches.empty() ? from : batches.back().view.next_offset();
        if (base >= end) break;
        const bool is_intact = !walk.is_legacy() && view.valid_crc();
        if (is_intact && batches.empty() && view.base_offset() < from && view.base_offset() >= log_start_offset()) {
            if (view.last_offset() < from) continue;
            // `from` is inside the batch, unless another batch holds the offset that it claims.
            input.start_offset = view.base_offset();
            input.max_bytes = 1;
            MILLRACE_TRY_ASSIGN(storage::ReadOutcome holder, log_->read(input));
            MILLRACE_TRY_ASSIGN(const Buffer held, as_damage(holder.records.flatten(), directory_));
            if (held.text().starts_with(bytes.text().substr(walk.start(), view.size_bytes()))) base = view.base_offset();
        }
        if (const char* fault = is_intact ? fault_of(view, base) : "a bad checksum") {
            if (!batches.empty()) break;
            return {Errc::Corrupt, fmt::format("{}: the batch at offset {} has {}", directory_, base.value, fault)};
        }
        batches.push_back({view, bytes.slice(walk.start(), view.size_bytes())});
    }
    if (batches.empty()) {
        return {Errc::Corrupt, fmt::format("{}: no batch at offset {}", directory_, from.value)};
    }
    return batches;
}

/// No checksum covers these fields. The epochs in memory date from the appends, or from the start's check.
const char* QuorumLog::fault_of(const record::BatchView& batch, Offset base) const {
    if (batch.base_offset() != base) return "a wrong offset";
    const std::optional<LeaderEpoch> epoch = log_->leader_epochs().epoch_at(base);
    return epoch.has_value() && *epoch != batch.leader_epoch() ? "a wrong leader epoch" : nullptr;
}

Result<std::optional<StoredBatch>> QuorumLog::read_batch_at(Offset offset) {
    if (offset < log_start_offset() || offset >= log_end_offset()) {
        return std::optional<StoredBatch>();
    }
    MILLRACE_TRY_ASSIGN(auto batches, read(offset, offset + 1, 1));
    return std::optional<StoredBatch>(std::move(batches.front()));
}

Result<QuorumLog::OpenSnapshot> QuorumLog::open_snapshot(const raft::SnapshotId& id) {
    OpenSnapshot opened;
    const std::string path =
        directory_ + "/" + storage::metadata_snapshot_file_name(to_storage(id));
    MILLRACE_TRY_ASSIGN(opened.reader, storage::MetadataSnapshotReader::open(env_.files, path));
    MILLRACE_TRY_ASSIGN(const std::optional<Buffer> first, as_damage(opened.reader->next(), path));
    if (!first.has_value()) return {Errc::Corrupt, path + " is empty"};
    auto header = decode_snapshot_header(record::BatchView(first->view()));
    if (!header.ok()) return {header.status().errc(), path + ": " + header.status().message()};
    opened.header = *std::move(header);
    return opened;
}

Result<std::unique_ptr<storage::MetadataSnapshotWriter>> QuorumLog::new_snapshot(
    const raft::SnapshotId& id) {
    // Damage below a snapshot is no torn tail where the log was synced, and the mark may be old.
    MILLRACE_TRY(write_mark(mark_at(log_->recovery_point()), MarkDurability::Buffered));
    return storage::MetadataSnapshotWriter::create(env_.files, directory_, to_storage(id),
                                                   next_unique_++);
}

Result<Buffer> QuorumLog::read_snapshot(const raft::SnapshotId& id, int64_t position,
                                        int32_t bytes) {
    const std::string path =
        directory_ + "/" + storage::metadata_snapshot_file_name(to_storage(id));
    MILLRACE_TRY_ASSIGN(const auto file, env_.files.open(path, env::OpenMode::ReadOnly));
    Buffer part = Buffer::allocate(static_cast<size_t>(bytes));
    MILLRACE_TRY_ASSIGN(const size_t got, file->read_at(static_cast<uint64_t>(position),
                                                        {part.mutable_data(), part.size()}));
    if (got != part.size()) return {Errc::Corrupt, path + " is shorter than expected"};
    return part;
}

storage::MissingBytes QuorumLog::missing_of_snapshot(const raft::SnapshotId& id, int64_t position,
                                                     int32_t bytes) {
    const auto file = env_.files.open(directory_ + "/" + storage::metadata_snapshot_file_name(to_storage(id)),
                                      env::OpenMode::ReadOnly);
    const auto from = static_cast<uint64_t>(position);
    const auto size = static_cast<size_t>(bytes);
    if (!file.ok() || (*file)->in_memory(from, size)) return {};
    return {*file, from, size};
}

Status QuorumLog::refresh_snapshots() {
    MILLRACE_TRY_ASSIGN(snapshots_, storage::list_metadata_snapshots(env_.files, directory_));
    return {};
}

Status QuorumLog::drop_before(const raft::SnapshotId& id, WallMs now) {
    // It holds only what was committed, also where no leader has said so since the start.
    if (log_->high_watermark() < id.end_offset) log_->set_high_watermark(id.end_offset);
    MILLRACE_TRY_ASSIGN(const ErrorCode error,
                        storage::remove_below(*log_, id.end_offset, {storage::RemovalReason::Compaction, now}));
    if (error != ErrorCode::None) {
        return {Errc::Corrupt, fmt::format("{}: snapshot {} is ahead of the committed offset",
                                           directory_, to_storage(id).to_string())};
    }
    MILLRACE_TRY_ASSIGN(const size_t segments, log_->delete_old_segments(now));
    while (!snapshots_.empty() && snapshots_.front().id < to_storage(id)) {
        const storage::MetadataSnapshotId old = snapshots_.front().id;
        MILLRACE_TRY(storage::remove_metadata_snapshot(env_.files, directory_, old));
        log_info(kLog, "removed snapshot {}", old.to_string());
        snapshots_.erase(snapshots_.begin());
    }
    log_info(kLog, "the metadata log starts at {}; {} segments removed", id.end_offset.value,
             segments);
    return {};
}

std::string QuorumLog::snapshot_path(const raft::SnapshotId& id) const {
    return directory_ + "/" + storage::metadata_snapshot_file_name(to_storage(id));
}

Status QuorumLog::drop_damaged_before(const raft::SnapshotId& id, WallMs now) {
    MILLRACE_TRY(drop_before(id, now));
    return env_.files.sync_directory(directory_);
}

Result<bool> QuorumLog::clean(WallMs now) {
    store_->tick(env_.clock.now());  // removes the files of segments that an earlier call deleted
    bool cleaned = false;
    while (snapshots_.size() > 1) {
        uint64_t bytes = log_->size_bytes();
        for (const storage::MetadataSnapshotInfo& info : snapshots_)
            bytes += info.size_bytes;
        const bool too_large = config_.retention_bytes_max >= 0 &&
                               bytes > static_cast<uint64_t>(config_.retention_bytes_max);
        bool too_old = false;
        if (!too_large && config_.retention_ms_max >= 0) {
            const auto oldest = open_snapshot(to_raft(snapshots_.front().id));
            if (!oldest.ok() && oldest.status().errc() != Errc::Corrupt) return oldest.status();
            // Nothing else reads an older snapshot, so damage in it is no reason to stop.
            const WallMs written =
                oldest.ok() ? oldest->header.last_contained_log_timestamp : snapshots_.front().modified;
            too_old = now.value - written.value > config_.retention_ms_max;
        }
        if (!too_large && !too_old) break;
        MILLRACE_TRY(drop_before(to_raft(snapshots_[1].id), now));
        cleaned = true;
    }
    return cleaned;
}

Status QuorumLog::close(WallMs now) {
    const storage::EpochEnd mark = mark_at(log_->log_end_offset());
    log_ = nullptr;
    MILLRACE_TRY(store_->close_all(now));
    return write_mark(mark, MarkDurability::Buffered);
}

}  // namespace millrace::quorum
