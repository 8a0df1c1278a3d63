// src/quorum/stopped_log.cc: walks the files of a metadata log, and moves them aside.
#include "millrace/quorum/stopped_log.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "millrace/quorum/quorum_records.h"
#include "millrace/storage/metadata_snapshot.h"
#include "quorum/history_files.h"
#include "quorum/log_check.h"
#include "quorum/log_repair.h"

namespace millrace::quorum {
namespace {

constexpr std::string_view kInterrupted =
    "millrace quorum recover was interrupted. Run the same command again";
constexpr int64_t kTellLostVotersMs = int64_t{30} * 24 * 3'600'000;
constexpr size_t kRecoveredBatchBytes = size_t{1} << 20;

std::string metadata_folder(const std::string& log_dir) {
    return log_dir + "/" + kClusterMetadataDirectory;
}

std::string interruption_of(const RecoveredLog& log) {
    return fmt::format("{} (recovery {})", kInterrupted, log.id());
}

class StoppedLogReader {
  public:
    StoppedLogReader(env::FileSystem& files, std::string directory,
                     const std::function<Status(const Buffer&)>& on_record)
        : files_(files), directory_(std::move(directory)), on_record_(on_record) {}

    Result<StoppedLog> read() {
        MILLRACE_TRY_ASSIGN(const StoredHistory stored, load_history(files_, directory_));
        log_.history = stored.history;
        log_.committed = stored.committed;
        MILLRACE_TRY(read_snapshot());
        MILLRACE_TRY(read_segments());
        log_.history.last_epoch = log_.end.epoch;
        return std::move(log_);
    }

  private:
    Status take(const Buffer& bytes) {
        const record::BatchView batch(bytes.view());
        if (!batch.is_control()) {
            MILLRACE_TRY_ASSIGN(const auto values, decode_record_values(bytes));
            for (const Buffer& value : values)
                MILLRACE_TRY(on_record_(value));
            return {};
        }
        MILLRACE_TRY_ASSIGN(const auto controls, decode_control_batch(batch));
        for (const raft::ControlRecord& control : controls) {
            if (const auto* change = std::get_if<raft::VotersChange>(&control))
                log_.voters = change->voters;
            if (std::holds_alternative<raft::LeaderChange>(control))
                log_.history.on_election(batch.leader_epoch(), batch.max_timestamp());
        }
        return {};
    }

    Status read_snapshot() {
        MILLRACE_TRY_ASSIGN(auto snapshots, storage::list_metadata_snapshots(files_, directory_));
        // The one at offset 0 has only what the first leader writes to the log.
        for (; !snapshots.empty() && snapshots.back().id.end_offset > Offset(0);
             snapshots.pop_back()) {
            const storage::MetadataSnapshotId id = snapshots.back().id;
            log_.committed = std::max(log_.committed, {id.epoch, id.end_offset});
            const std::string path = directory_ + "/" + storage::metadata_snapshot_file_name(id);
            const Status checked = check_snapshot(files_, path);
            if (checked.errc() == Errc::Corrupt) {
                log_.damage = checked.message();
                continue;
            }
            MILLRACE_TRY(checked);
            MILLRACE_TRY_ASSIGN(const auto reader,
                                storage::MetadataSnapshotReader::open(files_, path));
            log_.end = {id.epoch, id.end_offset};
            while (true) {
                MILLRACE_TRY_ASSIGN(const auto batch, reader->next());
                if (!batch) return {};
                MILLRACE_TRY(take(*batch));
            }
        }
        return {};
    }

    Status read_segments() {
        MILLRACE_TRY_ASSIGN(const LogCheck check, check_log(files_, directory_, std::nullopt));
        Offset limit(INT64_MAX);
        if (check.fault && check.fault->was_synced) log_.damage = check.fault->text;
        if (check.fault && check.fault->place.offset >= log_.end.end_offset)
            limit = check.fault->place.offset;
        for (const SegmentName& segment : check.segments) {
            MILLRACE_TRY_ASSIGN(const auto reader, storage::MetadataSnapshotReader::open(
                                                       files_, directory_ + "/" + segment.name));
            while (log_.end.end_offset < limit) {
                const auto bytes = as_damage(reader->next(), reader->path());
                if (bytes.status().errc() != Errc::Corrupt) MILLRACE_TRY(bytes.status());
                if (!bytes.ok() || !*bytes) break;
                const record::BatchView batch((*bytes)->view());
                if (batch.base_offset() != log_.end.end_offset ||
                    batch.leader_epoch() < log_.end.epoch)
                    continue;
                MILLRACE_TRY(take(**bytes));
                log_.end = {batch.leader_epoch(), batch.next_offset()};
            }
        }
        return {};
    }

    env::FileSystem& files_;
    const std::string directory_;
    const std::function<Status(const Buffer&)>& on_record_;
    StoppedLog log_;
};

/// The files that begin with `kept` stay.
Status move_files_aside(env::FileSystem& files, const std::string& directory,
                        const std::string& copy, const std::string& kept) {
    MILLRACE_TRY(files.make_directories(copy));
    MILLRACE_TRY(files.sync_directory(directory));
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(directory));
    for (const env::DirectoryEntry& entry : entries) {
        if (entry.is_directory || entry.name == kRefusalFile || entry.name.starts_with(kept))
            continue;
        // An interrupted attempt has already moved the old file of that name.
        MILLRACE_TRY_ASSIGN(const auto moved, files.stat(copy + "/" + entry.name));
        const std::string path = directory + "/" + entry.name;
        MILLRACE_TRY(moved ? files.remove(path) : files.rename(path, copy + "/" + entry.name));
    }
    MILLRACE_TRY(files.sync_directory(copy));
    return files.sync_directory(directory);
}

Status write_first_snapshot(env::FileSystem& files, const std::string& directory,
                            const RecoveredLog& log, WallMs now) {
    const LeaderEpoch epoch = log.origin.recovered_in;
    MILLRACE_TRY(storage::remove_stale_metadata_snapshots(files, directory, Offset(0)));
    MILLRACE_TRY_ASSIGN(const auto writer, storage::MetadataSnapshotWriter::create(
                                               files, directory, {log.end_offset, epoch}, 0));
    Offset next(0);
    const auto append = [&](const Buffer& batch) {
        next = record::BatchView(batch.view()).next_offset();
        return writer->append(batch);
    };
    MILLRACE_TRY(append(encode_snapshot_header({now, 1, log.voters}, epoch, now)));
    for (auto end = log.records.begin(); end != log.records.end();) {
        const auto begin = end;
        for (size_t bytes = 0; end != log.records.end() && bytes < kRecoveredBatchBytes; ++end)
            bytes += end->size();
        MILLRACE_TRY(append(encode_snapshot_records(next, epoch, {begin, end}, now)));
    }
    MILLRACE_TRY(append(encode_snapshot_footer(next, epoch, now)));
    return writer->finish();
}

Status begin_replacement(env::FileSystem& files, const std::string& log_dir,
                         const std::string& refusal) {
    MILLRACE_TRY(files.make_directories(metadata_folder(log_dir)));
    MILLRACE_TRY(files.sync_directory(log_dir));
    return store_refusal(files, metadata_folder(log_dir), refusal);
}

Status end_replacement(env::FileSystem& files, const std::string& directory) {
    MILLRACE_TRY(files.sync_directory(directory));
    MILLRACE_TRY(files.remove(directory + "/" + kRefusalFile));
    return files.sync_directory(directory);
}

}  // namespace

std::string RecoveredLog::id() const {
    return fmt::format("{:016x}", static_cast<uint64_t>(origin.stamp));
}

Result<StoppedLog> read_stopped_log(env::FileSystem& files, const std::string& log_dir,
                                    const std::function<Status(const Buffer&)>& on_record) {
    const std::string directory = metadata_folder(log_dir);
    MILLRACE_TRY_ASSIGN(const auto found, files.stat(directory));
    if (!found) return StoppedLog();
    MILLRACE_TRY_ASSIGN(const auto refusal, read_refusal(files, directory));
    if (refusal && refusal->starts_with(kInterrupted)) return Status(Errc::Busy, *refusal);
    MILLRACE_TRY_ASSIGN(StoppedLog log, StoppedLogReader(files, directory, on_record).read());
    if (refusal && refusal->starts_with(kLeftOutIn))
        std::from_chars(refusal->data() + kLeftOutIn.size(), refusal->data() + refusal->size(),
                        log.left_out_in.value);
    return log;
}

Result<bool> has_begun(env::FileSystem& files, const std::string& log_dir,
                       const RecoveredLog& log) {
    MILLRACE_TRY_ASSIGN(const auto refusal, read_refusal(files, metadata_folder(log_dir)));
    if (refusal) return *refusal == interruption_of(log);
    MILLRACE_TRY_ASSIGN(const StoredHistory stored, load_history(files, metadata_folder(log_dir)));
    return stored.history.origin == log.origin;
}

Result<std::string> replace_log(env::FileSystem& files, const std::string& log_dir,
                                const RecoveredLog& log, WallMs now) {
    const std::string directory = metadata_folder(log_dir);
    std::string copy = directory + "/before-recovery-" + log.id();
    MILLRACE_TRY_ASSIGN(const StoredHistory stored, load_history(files, directory));
    if (stored.history.origin != log.origin) {
        MILLRACE_TRY(begin_replacement(files, log_dir, interruption_of(log)));
        const storage::MetadataSnapshotId snapshot{log.end_offset, log.origin.recovered_in};
        MILLRACE_TRY(move_files_aside(files, directory, copy, snapshot.to_string()));
        MILLRACE_TRY(write_first_snapshot(files, directory, log, now));
        MILLRACE_TRY(store_origin(
            files, directory,
            {{log.origin}, {}, {}, log.lost_voters, WallMs{now.value + kTellLostVotersMs}}));
    }
    MILLRACE_TRY_ASSIGN(const auto refusal, read_refusal(files, directory));
    MILLRACE_TRY(refusal == interruption_of(log) ? end_replacement(files, directory)
                                                 : files.sync_directory(directory));
    return copy;
}

Result<std::string> empty_log(env::FileSystem& files, const std::string& log_dir, WallMs now) {
    const std::string directory = metadata_folder(log_dir);
    std::string copy = fmt::format("{}/before-rejoin-{}", directory, now.value);
    MILLRACE_TRY(begin_replacement(files, log_dir, std::string(kInterrupted)));
    MILLRACE_TRY(move_files_aside(files, directory, copy, kRefusalFile));
    MILLRACE_TRY(store_loss(files, directory));
    MILLRACE_TRY(end_replacement(files, directory));
    return copy;
}

}  // namespace millrace::quorum
