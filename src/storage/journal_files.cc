// src/storage/journal_files.cc: names, creation and removal of the journals in a log directory.
#include "storage/journal_files.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "millrace/storage/journal.h"
#include "storage/checkpoint_file.h"
#include "storage/file_names.h"

namespace millrace::storage {
namespace {

constexpr std::string_view kJournalPrefix = "journal-";
constexpr std::string_view kJournalSuffix = ".wal";
constexpr std::string_view kJournalMarkSuffix = ".in-use-v1";
/// A shard gets no less, unless the whole directory has less.
constexpr uint64_t kShardJournalBytesMin = uint64_t{8} << 20U;

bool is_journal_name(std::string_view name) {
    if (!name.starts_with(kJournalPrefix) || !name.ends_with(kJournalSuffix)) return false;
    name.remove_prefix(kJournalPrefix.size());
    name.remove_suffix(kJournalSuffix.size());
    int64_t shard = 0;
    return parse_number(name, shard);
}

/// A sync that found no space has failed like any other.
Status sync_names(env::FileSystem& files, const std::string& directory) {
    const Status synced = files.sync_directory(directory);
    return synced.ok() ? synced : Status(Errc::IoError, synced.message());
}

}  // namespace

uint64_t journal_file_bytes(uint64_t directory_bytes, uint32_t shards) {
    const uint64_t least = std::min(directory_bytes, kShardJournalBytesMin);
    return std::max(directory_bytes / shards, least) / kJournalBlockBytes * kJournalBlockBytes;
}

Result<JournalFiles> find_journals(env::FileSystem& files, const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(directory));
    JournalFiles found;
    for (const env::DirectoryEntry& entry : entries) {
        std::string_view name = entry.name;
        found.has_guard = found.has_guard || name == kJournalGuard;
        const bool is_unfinished = name.ends_with(kTemporarySuffix);
        if (is_unfinished) name.remove_suffix(kTemporarySuffix.size());
        const bool is_mark = !is_unfinished && name.ends_with(kJournalMarkSuffix);
        if (is_mark) name.remove_suffix(kJournalMarkSuffix.size());
        if (entry.is_directory || !is_journal_name(name)) continue;
        auto& finished = is_mark ? found.marks : found.journals;
        (is_unfinished ? found.unfinished : finished).push_back(join_path(directory, entry.name));
    }
    // Release 1.0.0 leaves the marks behind when it removes the journals and the guard.
    for (const std::string& mark : found.marks) {
        std::string journal = mark.substr(0, mark.size() - kJournalMarkSuffix.size());
        if (found.has_guard && std::ranges::count(found.journals, journal) == 0)
            found.lost.push_back(std::move(journal));
    }
    return found;
}

Buffer allocate_journal_blocks(size_t bytes) {
    size_t space = bytes + env::kDurableWriteAlignment;
    const Buffer memory = Buffer::allocate(space);
    void* start = memory.mutable_data();
    std::align(env::kDurableWriteAlignment, bytes, start, space);
    return memory.slice(memory.size() - space, bytes);
}

JournalCreation::JournalCreation(env::FileSystem& files, std::string directory, uint32_t shard,
                                 const JournalHead& head)
    : files_(files),
      directory_(std::move(directory)),
      path_(join_path(directory_, fmt::format("{}{}{}", kJournalPrefix, shard, kJournalSuffix))),
      unfinished_path_(path_ + std::string(kTemporarySuffix)),
      head_(head),
      chunk_(allocate_journal_blocks(std::min<uint64_t>(kGroupBytesMax, head.file_bytes))) {
    std::memset(chunk_.mutable_data(), 0, chunk_.size());
}

Result<std::shared_ptr<env::File>> JournalCreation::step() {
    const bool is_last = filled_ == head_.file_bytes;
    if (Status status = is_last ? publish() : fill_more(); !status.ok()) {
        file_.reset();
        if (status.errc() != Errc::NoSpace) return status;
        Status removed = files_.remove(unfinished_path_);
        return removed.ok() || removed.errc() == Errc::NotFound ? status : removed;
    }
    if (!is_last) return std::shared_ptr<env::File>();
    return files_.open(path_, env::OpenMode::ReadWrite);
}

Status JournalCreation::fill_more() {
    if (file_ == nullptr) {
        MILLRACE_TRY_ASSIGN(file_, files_.open(unfinished_path_, env::OpenMode::CreateNew));
    }
    const size_t size = std::min<uint64_t>(chunk_.size(), head_.file_bytes - filled_);
    return file_->write_durably(std::exchange(filled_, filled_ + size), chunk_.view().sub(0, size));
}

Status JournalCreation::publish() {
    write_journal_head(chunk_.mutable_data(), head_);
    for (size_t i = 0; i < kJournalHeads; ++i) {
        MILLRACE_TRY(file_->write_durably(journal_head_position(i, head_.file_bytes),
                                          chunk_.view().sub(0, kJournalBlockBytes)));
    }
    MILLRACE_TRY(files_.make_directories(join_path(directory_, kJournalGuard)));
    MILLRACE_TRY(sync_names(files_, directory_));
    MILLRACE_TRY(files_.rename(unfinished_path_, path_));
    MILLRACE_TRY(sync_names(files_, directory_));
    const auto mark =
        files_.open(path_ + std::string(kJournalMarkSuffix), env::OpenMode::CreateOrOpen);
    if (mark.status().errc() == Errc::NoSpace) MILLRACE_TRY(files_.remove(path_));
    MILLRACE_TRY(mark.status());
    return sync_names(files_, directory_);
}

Status check_journal_guard(env::FileSystem& files, const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const JournalFiles found, find_journals(files, directory));
    if (found.has_guard || found.journals.empty()) return {};
    return {Errc::InvalidInput,
            fmt::format("the journal {} cannot be replayed: the directory {} was removed, so "
                        "another broker may have changed the logs",
                        found.journals.front(), kJournalGuard)};
}

Status remove_journals(env::FileSystem& files, const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const JournalFiles found, find_journals(files, directory));
    for (const std::string& mark : found.marks)
        MILLRACE_TRY(files.remove(mark));
    if (!found.marks.empty()) MILLRACE_TRY(files.sync_directory(directory));
    for (const auto* paths : {&found.unfinished, &found.journals}) {
        for (const std::string& path : *paths)
            MILLRACE_TRY(files.remove(path));
    }
    if (!found.has_guard && found.journals.empty()) return {};
    MILLRACE_TRY(files.sync_directory(directory));
    if (!found.has_guard) return {};
    MILLRACE_TRY(files.remove(join_path(directory, kJournalGuard)));
    return files.sync_directory(directory);
}

}  // namespace millrace::storage
