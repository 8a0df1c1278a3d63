// src/quorum/synced_mark.cc: reading and writing synced-below.deleted.
#include "quorum/synced_mark.h"

#include <fmt/core.h>

#include <charconv>

#include "millrace/base/log.h"
#include "millrace/env/disk.h"

namespace millrace::quorum {

namespace {

const LogChannel kLog{"quorum"};
constexpr size_t kOffsetAt = 2;
constexpr size_t kEpochAt = 23;
constexpr size_t kFileBytes = 66;

/// Always of one length, so that a write in place leaves one version or the other, and everything
/// twice, so that a flipped bit or a mix of two versions shows.
std::string text_of(const storage::EpochEnd& mark) {
    return fmt::format("0\n{0:020} {1:010}\n{0:020} {1:010}\n", mark.end_offset.value,
                       mark.epoch.value);
}

std::optional<storage::EpochEnd> parse(const std::string& text) {
    if (text.size() != kFileBytes) return std::nullopt;
    storage::EpochEnd mark = kNoSyncedMark;
    const char* const begin = text.data();
    std::from_chars(begin + kOffsetAt, begin + kEpochAt, mark.end_offset.value);
    std::from_chars(begin + kEpochAt, begin + text.size(), mark.epoch.value);
    return text == text_of(mark) ? std::optional(mark) : std::nullopt;
}

}  // namespace

std::string synced_mark_path(const std::string& directory) {
    return directory + "/synced-below.deleted";
}

Status synced_records_error(const std::string& directory, const std::string& damage, Offset from) {
    return {Errc::Corrupt,
            fmt::format("{}; the records from offset {} were synced to disk, so they are not truncated "
                        "automatically. On a single node without a backup, remove {} to start without them",
                        damage, from.value, synced_mark_path(directory))};
}

Result<std::optional<storage::EpochEnd>> read_synced_mark(env::FileSystem& files,
                                                          const std::string& directory) {
    const std::string path = synced_mark_path(directory);
    const auto file = files.open(path, env::OpenMode::ReadOnly);
    if (!file.ok()) {
        if (file.status().errc() == Errc::NotFound) return std::optional<storage::EpochEnd>();
        return file.status();
    }
    std::string text(kFileBytes, '\0');
    const Result<size_t> got =
        (*file)->read_at(0, {reinterpret_cast<uint8_t*>(text.data()), text.size()});
    if (!got.ok() && got.status().errc() != Errc::IoError) return got.status();
    text.resize(got.ok() ? *got : 0);
    const std::optional<storage::EpochEnd> mark = parse(text);
    if (!mark.has_value()) {
        log_warn(kLog, "{} is unreadable; damage cannot be told from an incomplete write", path);
    }
    return mark;
}

Status write_synced_mark(env::FileSystem& files, const std::string& directory,
                         const storage::EpochEnd& mark, MarkDurability durability) {
    MILLRACE_TRY_ASSIGN(const auto file,
                        files.open(synced_mark_path(directory), env::OpenMode::CreateOrOpen));
    MILLRACE_TRY(file->write_at(0, ByteView(text_of(mark))));
    if (durability == MarkDurability::Buffered) return {};
    MILLRACE_TRY(file->sync());
    return files.sync_directory(directory);
}

void sync_synced_mark(env::FileSystem& files, const std::string& directory,
                      MoveFunction<void(Status)> done) {
    const auto file = files.open(synced_mark_path(directory), env::OpenMode::CreateOrOpen);
    if (!file.ok()) return done(file.status());
    (*file)->sync_async(
        [open = *file, done = std::move(done)](Status status) mutable { done(std::move(status)); });
}

}  // namespace millrace::quorum
