// src/storage/aside_reader.cc: lists the files of one partition, and checks their batches.
#include "millrace/storage/aside_reader.h"

#include <algorithm>
#include <functional>

#include "millrace/storage/set_aside.h"
#include "storage/checked_batches.h"
#include "storage/checkpoint_file.h"
#include "storage/file_names.h"

namespace millrace::storage {
namespace {

/// Paths by their first offset, the highest first.
using AsidePaths = std::multimap<Offset, std::string, std::greater<>>;

Status add_stray_segments(env::FileSystem& files, const std::string& folder, const Uuid& topic_id,
                          AsidePaths& paths) {
    MILLRACE_TRY_ASSIGN(const auto text,
                        read_replaceable_file(files, join_path(folder, kPartitionMetadataFile)));
    if (!text || text->find(topic_id.to_string()) == std::string::npos) return {};
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(folder));
    for (const env::DirectoryEntry& entry : entries) {
        const auto name = parse_segment_file_name(entry.name);
        if (name && name->file == SegmentFile::Log && name->stage == FileStage::Live)
            paths.emplace(name->base, join_path(folder, entry.name));
    }
    return {};
}

Status add_aside_paths(env::FileSystem& files, const std::string& log_dir, const AsideQuery& query,
                       AsidePaths& paths) {
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(log_dir));
    const std::string ending = returnable_ending(query.partition, query.topic_id);
    for (const env::DirectoryEntry& entry : entries) {
        const std::string_view name = entry.name;
        Offset base;
        if (name.ends_with(ending) && parse_number(name.substr(0, name.find('.')), base.value))
            paths.emplace(base, join_path(log_dir, name));
        if (!entry.is_directory || !name.ends_with("-stray")) continue;
        const auto folder = parse_partition_folder(name);
        // A long topic name is cut.
        if (folder && folder->partition.partition == query.partition.partition &&
            query.partition.topic.starts_with(folder->partition.topic))
            MILLRACE_TRY(
                add_stray_segments(files, join_path(log_dir, name), query.topic_id, paths));
    }
    return {};
}

}  // namespace

Result<AsideBatches> AsideReader::read(env::FileSystem& files,
                                       const std::vector<std::string>& log_dirs,
                                       const AsideQuery& query) {
    AsidePaths paths;
    for (const std::string& log_dir : log_dirs)
        MILLRACE_TRY(add_aside_paths(files, log_dir, query, paths));
    AsideBatches found;
    for (const auto& [base, path] : paths) {
        if (base > query.offset) {
            found.lacks_until = base;
            continue;
        }
        // A file may be damaged, or have expired since the listing.
        Status status = read_file(files, path, base, query, found);
        if (!found.batches.empty()) break;
        if (status.errc() != Errc::Corrupt && status.errc() != Errc::NotFound) MILLRACE_TRY(status);
    }
    return found;
}

Status AsideReader::read_file(env::FileSystem& files, const std::string& path, Offset base,
                              const AsideQuery& query, AsideBatches& found) {
    MILLRACE_TRY_ASSIGN(const auto file, files.open(path, env::OpenMode::ReadOnly));
    CheckedBatches::Options options;
    MILLRACE_TRY_ASSIGN(options.size, file->size());
    if (cursors_.size() == kCursorsMax) cursors_.clear();
    Cursor& cursor = cursors_[path];
    if (cursor.offset > query.offset || cursor.position > options.size) cursor = {};
    options.from = cursor.position;
    options.offsets = {std::max(base, cursor.offset), kOffsetMax};
    CheckedBatches walk(*file, options);
    while (found.batches.size() < kReadBytes) {
        const Offset expected = walk.next_offset();
        MILLRACE_TRY_ASSIGN(const bool more, walk.next());
        const record::BatchView header = walk.batch().header();
        // No checksum covers a base offset, so only the batch before it or the name confirms it.
        if (!more || record::is_legacy(header) || header.base_offset() != expected) break;
        if (header.next_offset() <= query.offset) {
            cursor = {walk.position(), walk.next_offset()};
            continue;
        }
        if (header.leader_epoch() != query.epoch || header.record_count() == 0 ||
            walk.batch().size_bytes() > kBatchBytesMax)
            break;
        Buffer bytes = Buffer::allocate(walk.batch().size_bytes());
        MILLRACE_TRY_ASSIGN(const size_t got, file->read_at(walk.batch().position(),
                                                            {bytes.mutable_data(), bytes.size()}));
        if (got != bytes.size()) break;
        found.batches.append(bytes.text());
    }
    return {};
}

}  // namespace millrace::storage
