// src/storage/journal_files.cc: names, creation and removal of the journals in a log directory.
#include "storage/journal_files.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>

#include "millrace/storage/journal.h"
#include "storage/checkpoint_file.h"
#include "storage/file_names.h"

namespace millrace::storage {
namespace {

constexpr std::string_view kJournalPrefix = "journal-";
constexpr std::string_view kJournalSuffix = ".wal";
/// A shard gets no less, unless the whole directory has less.
constexpr uint64_t kShardJournalBytesMin = uint64_t{8} << 20U;

bool is_journal_name(std::string_view name) {
    if (!name.starts_with(kJournalPrefix) || !name.ends_with(kJournalSuffix)) return false;
    name.remove_prefix(kJournalPrefix.size());
    name.remove_suffix(kJournalSuffix.size());
    int64_t shard = 0;
    return parse_number(name, shard);
}

Status fill_journal(env::FileSystem& files, const std::string& path, const JournalHead& head) {
    MILLRACE_TRY_ASSIGN(const auto file, files.open(path, env::OpenMode::CreateNew));
    const Buffer chunk = allocate_journal_blocks(kGroupBytesMax);
    std::memset(chunk.mutable_data(), 0, chunk.size());
    for (uint64_t at = 0; at < head.file_bytes; at += chunk.size()) {
        const size_t size = std::min<uint64_t>(chunk.size(), head.file_bytes - at);
        MILLRACE_TRY(file->write_durably(at, chunk.view().sub(0, size)));
    }
    for (size_t i = 0; i < kJournalHeads; ++i)
        write_journal_head(chunk.mutable_data() + i * kJournalBlockBytes, head);
    return file->write_durably(0, chunk.view().sub(0, kJournalHeadsBytes));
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
        if (entry.is_directory || !is_journal_name(name)) continue;
        (is_unfinished ? found.unfinished : found.journals)
            .push_back(join_path(directory, entry.name));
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

Result<std::shared_ptr<env::File>> create_journal(env::FileSystem& files,
                                                  const std::string& directory, uint32_t shard,
                                                  const JournalHead& head) {
    const std::string path =
        join_path(directory, fmt::format("{}{}{}", kJournalPrefix, shard, kJournalSuffix));
    const std::string unfinished = path + std::string(kTemporarySuffix);
    const auto prepare = [&]() -> Status {
        MILLRACE_TRY(fill_journal(files, unfinished, head));
        MILLRACE_TRY(files.make_directories(join_path(directory, kJournalGuard)));
        MILLRACE_TRY(files.sync_directory(directory));
        return files.rename(unfinished, path);
    };
    if (Status prepared = prepare(); !prepared.ok()) {
        if (prepared.errc() != Errc::NoSpace) return prepared;
        Status removed = files.remove(unfinished);
        return removed.ok() || removed.errc() == Errc::NotFound ? prepared : removed;
    }
    if (const Status synced = files.sync_directory(directory); !synced.ok()) {
        return Status(Errc::IoError, synced.message());
    }
    return files.open(path, env::OpenMode::ReadWrite);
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
