// src/storage/log_seed.cc: writes the folders of restored logs.
#include "millrace/storage/log_seed.h"

#include "millrace/env/disk.h"
#include "storage/checkpoint_file.h"
#include "storage/file_names.h"
#include "storage/producer_snapshot.h"

namespace millrace::storage {
namespace {

Status write_seed_file(env::FileSystem& files, const std::string& folder, std::string_view name,
                       const std::vector<Buffer>& parts) {
    MILLRACE_TRY_ASSIGN(const auto file,
                        files.open(join_path(folder, name), env::OpenMode::CreateNew));
    uint64_t position = 0;
    for (const Buffer& part : parts) {
        MILLRACE_TRY(file->write_at(position, part));
        position += part.size();
    }
    return file->sync();
}

Status write_seed_folder(env::FileSystem& files, const std::string& folder, const LogSeed& seed) {
    MILLRACE_TRY(files.make_directories(folder));
    MILLRACE_TRY_ASSIGN(const auto left_over, files.list(folder));
    for (const env::DirectoryEntry& entry : left_over) {
        MILLRACE_TRY(files.remove(join_path(folder, entry.name)));
    }
    const std::string id_text = "version: 0\ntopic_id: " + seed.topic_id.to_string();
    MILLRACE_TRY(
        write_seed_file(files, folder, kPartitionMetadataFile, {Buffer::copy_of(id_text)}));
    MILLRACE_TRY(
        write_seed_file(files, folder, kLeaderEpochFile, {Buffer::copy_of(seed.epochs.to_text())}));
    if (!seed.producer_snapshot.empty()) {
        const std::string name = segment_file_name(seed.base, SegmentFile::Snapshot);
        MILLRACE_TRY(write_seed_file(files, folder, name, {seed.producer_snapshot}));
    }
    const std::string name = segment_file_name(seed.base, SegmentFile::Log);
    MILLRACE_TRY(write_seed_file(files, folder, name, seed.batches));
    return files.sync_directory(folder);
}

}  // namespace

Status write_log_seeds(env::FileSystem& files, const std::string& log_dir,
                       const std::vector<const LogSeed*>& seeds) {
    std::vector<CheckpointEntry> starts;
    std::vector<CheckpointEntry> ends;
    for (const LogSeed* seed : seeds) {
        MILLRACE_TRY(
            write_seed_folder(files, join_path(log_dir, seed->partition.to_string()), *seed));
        starts.push_back({seed->partition, seed->log_start});
        ends.push_back({seed->partition, seed->end});
    }
    MILLRACE_TRY(replace_file(files, log_dir, checkpoint_file_name(CheckpointKind::LogStart),
                              ByteView(checkpoint_text(starts)), Durability::Synced));
    return replace_file(files, log_dir, checkpoint_file_name(CheckpointKind::HighWatermark),
                        ByteView(checkpoint_text(ends)), Durability::Synced);
}

Result<std::vector<SnapshotProducer>> snapshot_producers(ByteView snapshot) {
    MILLRACE_TRY_ASSIGN(const auto entries, decode_producer_snapshot(snapshot));
    std::vector<SnapshotProducer> producers;
    producers.reserve(entries.size());
    for (const auto& [id, entry] : entries) {
        producers.push_back({id, entry.epoch, CoordinatorEpoch(entry.coordinator_epoch),
                             entry.current_txn_first_offset});
    }
    return producers;
}

}  // namespace millrace::storage
