// src/quorum/log_copies.cc: writes the copies, and limits their number.
#include "quorum/log_copies.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <vector>

#include "millrace/base/log.h"
#include "quorum/log_check.h"

namespace millrace::quorum {
namespace {

constexpr LogChannel kCopyLog{"quorum"};
constexpr std::string_view kCopyPrefix = "before-leader-";
constexpr const char* kIncomplete = "-incomplete";
constexpr const char* kPartialCopy = "next-copy";
constexpr size_t kCopyStepBytes = size_t{1} << 20;
/// Beside the snapshot: for the batches after it, and for the node's other writes.
constexpr uint64_t kCopySpareBytes = uint64_t{128} << 20;

/// The paths by their numbers, because a clock may be set back.
Result<std::map<uint64_t, std::string>> list_copies(env::FileSystem& files,
                                                    const std::string& directory) {
    std::map<uint64_t, std::string> copies;
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(directory));
    for (const auto& [name, is_directory] : entries) {
        if (!is_directory || !name.starts_with(kCopyPrefix)) continue;
        uint32_t number = 0;
        std::from_chars(name.data() + kCopyPrefix.size(), name.data() + name.size(), number);
        if (number > 0) copies[number] = fmt::format("{}/{}", directory, name);
    }
    return copies;
}

Status remove_copy(env::FileSystem& files, const std::string& folder) {
    const auto entries = files.list(folder);
    if (entries.status().errc() == Errc::NotFound) return {};
    MILLRACE_TRY(entries.status());
    for (const env::DirectoryEntry& entry : *entries)
        MILLRACE_TRY(files.remove(folder + "/" + entry.name));
    return files.remove(folder);
}

Status copy_snapshot(env::FileSystem& files, QuorumLog& log, const raft::SnapshotId& id,
                     const std::string& folder) {
    MILLRACE_TRY_ASSIGN(const auto writer, storage::MetadataSnapshotWriter::create(
                                               files, folder, {id.end_offset, id.epoch}, 0));
    const int64_t size = log.snapshot_size_bytes(id).value_or(0);
    for (int64_t at = 0; at < size;) {
        const auto step = static_cast<int32_t>(std::min<int64_t>(kCopyStepBytes, size - at));
        const auto part = as_damage(log.read_snapshot(id, at, step), folder);
        if (part.status().errc() == Errc::Corrupt || part.status().errc() == Errc::NotFound) break;
        MILLRACE_TRY(part.status());
        MILLRACE_TRY(writer->append(part->view()));
        at += step;
    }
    return writer->finish();
}

/// False if it ends before damage.
Result<bool> copy_batches(env::FileSystem& files, QuorumLog& log, Offset from,
                          const std::string& folder) {
    const std::string name = fmt::format("{:020}.log", from.value);
    MILLRACE_TRY_ASSIGN(const auto writer, storage::MetadataSnapshotWriter::create(
                                               files, folder, name, name + ".part"));
    while (from < log.log_end_offset()) {
        const auto batches = log.read(from, log.log_end_offset(), kCopyStepBytes);
        if (batches.status().errc() == Errc::Corrupt) break;
        MILLRACE_TRY(batches.status());
        std::string bytes;
        for (const StoredBatch& batch : *batches)
            bytes += batch.bytes.text();
        MILLRACE_TRY(writer->append(ByteView(bytes)));
        from = batches->back().view.next_offset();
    }
    MILLRACE_TRY(writer->finish(false));
    return from >= log.log_end_offset();
}

/// The newest intact snapshot that the log continues.
Result<std::optional<raft::SnapshotId>> usable_snapshot(env::FileSystem& files, QuorumLog& log) {
    MILLRACE_TRY_ASSIGN(auto stored, storage::list_metadata_snapshots(files, log.directory()));
    for (; !stored.empty() && stored.back().id.end_offset >= log.log_start_offset();
         stored.pop_back()) {
        const raft::SnapshotId id{stored.back().id.end_offset, stored.back().id.epoch};
        const Status checked = check_snapshot(files, log.snapshot_path(id));
        if (checked.ok() && log.snapshot_size_bytes(id)) return std::optional(id);
        if (checked.errc() != Errc::Corrupt) MILLRACE_TRY(checked);
    }
    return std::optional<raft::SnapshotId>();
}

/// Whether the copy is whole.
Result<bool> write_copy(env::FileSystem& files, QuorumLog& log, std::optional<Offset> cut,
                        const std::string& folder) {
    MILLRACE_TRY(remove_copy(files, folder));
    MILLRACE_TRY(files.make_directories(folder));
    MILLRACE_TRY_ASSIGN(auto snapshot, usable_snapshot(files, log));
    const Offset from = snapshot ? snapshot->end_offset : log.log_start_offset();
    const bool has_start = snapshot || from == Offset(0);
    if (!has_start) snapshot = log.latest_snapshot();
    const int64_t bytes = snapshot ? log.snapshot_size_bytes(*snapshot).value_or(0) : 0;
    MILLRACE_TRY_ASSIGN(const env::SpaceInfo space, files.space(folder));
    // A node must start on a full disk, because only then retention frees space.
    if (cut && space.usable_bytes < static_cast<uint64_t>(bytes) + kCopySpareBytes) {
        MILLRACE_TRY(copy_batches(files, log, *cut, folder).status());
        return false;
    }
    if (snapshot) MILLRACE_TRY(copy_snapshot(files, log, *snapshot, folder));
    MILLRACE_TRY_ASSIGN(const bool has_end, copy_batches(files, log, from, folder));
    return has_start && has_end;
}

/// For two copies of the same log: whether `kept` has every byte of `next`.
Result<bool> covers(env::FileSystem& files, const std::string& kept, const std::string& next) {
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(next));
    for (const env::DirectoryEntry& entry : entries) {
        MILLRACE_TRY_ASSIGN(const auto earlier, files.stat(kept + "/" + entry.name));
        MILLRACE_TRY_ASSIGN(const auto later, files.stat(next + "/" + entry.name));
        if (!earlier || !later || earlier->size_bytes < later->size_bytes) return false;
    }
    return true;
}

/// Each kind has its own limit, so that no incomplete copy takes the place of a whole one.
Status remove_oldest(env::FileSystem& files, const std::map<uint64_t, std::string>& copies,
                     bool whole, const std::string& directory) {
    std::vector<std::string> of_kind;
    for (const auto& [number, folder] : copies) {
        if (folder.ends_with(kIncomplete) != whole) of_kind.push_back(folder);
    }
    // After a crash, a half-removed copy must not have the name of a whole one.
    const std::string partial = directory + "/" + kPartialCopy;
    for (size_t i = 0; i + kLogCopiesMax < of_kind.size(); ++i) {
        log_info(kCopyLog, "removing the oldest copy, {}", of_kind[i]);
        MILLRACE_TRY(remove_copy(files, partial));
        MILLRACE_TRY(files.rename(of_kind[i], partial));
        MILLRACE_TRY(files.sync_directory(directory));
    }
    return remove_copy(files, partial);
}

}  // namespace

Result<LogCopy> keep_log_copy(env::FileSystem& files, QuorumLog& log, std::optional<Offset> cut) {
    MILLRACE_TRY_ASSIGN(auto copies, list_copies(files, log.directory()));
    const std::string end =
        fmt::format("-epoch-{}-offset-{}", log.last_epoch().value, log.log_end_offset().value);
    const std::string last = copies.empty() ? "" : copies.rbegin()->second;
    // A node that restarts again and again must not push the earlier copies out.
    if (!last.ends_with(end)) {
        const std::string partial = log.directory() + "/" + kPartialCopy;
        const Result<bool> is_whole = write_copy(files, log, cut, partial);
        if (!is_whole.ok()) {
            const Status& cause = is_whole.status();
            if (cause.errc() == Errc::NoSpace) MILLRACE_TRY(remove_copy(files, partial));
            return Status(
                cause.errc(),
                fmt::format(
                    "cannot copy the metadata before the leader replaces it: {}{}", cause.message(),
                    cause.errc() == Errc::NoSpace && !copies.empty()
                        ? ". Free space, or move earlier before-leader-* folders to another disk"
                        : ""));
        }
        bool is_repeated = !*is_whole && last.ends_with(end + kIncomplete);
        if (is_repeated) {
            MILLRACE_TRY_ASSIGN(is_repeated, covers(files, last, partial));
        }
        if (!is_repeated) {
            const uint64_t number = copies.empty() ? 1 : copies.rbegin()->first + 1;
            copies[number] = fmt::format("{}/{}{}{}{}", log.directory(), kCopyPrefix, number, end,
                                         *is_whole ? "" : kIncomplete);
            MILLRACE_TRY(files.rename(partial, copies[number]));
        }
    }
    MILLRACE_TRY(files.sync_directory(log.directory()));
    LogCopy copy{copies.rbegin()->second, copies.rbegin()->second.ends_with(end)};
    MILLRACE_TRY(remove_oldest(files, copies, copy.is_whole, log.directory()));
    return copy;
}

}  // namespace millrace::quorum
