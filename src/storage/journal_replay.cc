// src/storage/journal_replay.cc: puts the live entries of journals into their segments.
//
// A log gets entries only while its folder, its partition.metadata and its segment's name are
// durable. So a replay creates nothing: what is missing was deleted, or the load reports it.
#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "millrace/base/internal_topics.h"
#include "millrace/base/log.h"
#include "millrace/storage/journal.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/topic_id_file.h"
#include "storage/checkpoint_file.h"
#include "storage/file_names.h"
#include "storage/journal_files.h"
#include "storage/journal_reader.h"
#include "storage/log_markers.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kReplayLog{"storage"};
/// Segments that are open, and then synced together.
constexpr size_t kReplaySyncsMax = 64;

Result<std::vector<PartitionFolder>> list_partition_folders(env::FileSystem& files,
                                                            const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(directory));
    std::vector<PartitionFolder> folders;
    for (const env::DirectoryEntry& entry : entries) {
        auto folder = entry.is_directory ? parse_partition_folder(entry.name) : std::nullopt;
        if (folder && folder->partition.topic != internal_topics::kClusterMetadata)
            folders.push_back(*std::move(folder));
    }
    return folders;
}

/// Any log may have had entries in what is lost. Elections then prefer the other replicas.
Status note_lost_ends(env::FileSystem& files, const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const auto folders, list_partition_folders(files, directory));
    for (const PartitionFolder& folder : folders) {
        if (folder.kind != PartitionFolderKind::Live) continue;
        MILLRACE_TRY(LogMarkers::note_lost_end(files, join_path(directory, folder.name)));
    }
    return {};
}

/// Segments and folders that were waiting for file.delete.delay.ms.
Status remove_deleted_files(env::FileSystem& files, const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const auto folders, list_partition_folders(files, directory));
    for (const PartitionFolder& folder : folders) {
        const std::string path = join_path(directory, folder.name);
        MILLRACE_TRY_ASSIGN(const auto entries, files.list(path));
        for (const env::DirectoryEntry& entry : entries) {
            const auto name = parse_segment_file_name(entry.name);
            if (name && !is_start_mark(entry.name) &&
                (folder.kind == PartitionFolderKind::Delete || name->stage == FileStage::Deleted)) {
                MILLRACE_TRY(files.remove(join_path(path, entry.name)));
            }
        }
    }
    return {};
}

class Replayer {
  public:
    Replayer(env::FileSystem& files, const std::string& directory)
        : files_(files), directory_(directory) {}

    /// Reads all journals before anything is changed.
    Status read(const std::vector<std::string>& paths, const Uuid& directory_id,
                ForeignJournal foreign) {
        for (const std::string& path : paths) {
            Status status = read_one(path, directory_id);
            if (status.ok()) continue;
            if (status.errc() != Errc::InvalidInput || foreign == ForeignJournal::Refuse)
                return status;
            ++discarded_;
        }
        MILLRACE_TRY_ASSIGN(const auto folders, list_partition_folders(files_, directory_));
        for (const PartitionFolder& folder : folders) {
            if (folder.kind == PartitionFolderKind::Live) present_.insert(folder.partition);
        }
        return {};
    }

    Result<JournalReplay> apply() {
        JournalReplay done;
        done.journals = journals_.size();
        done.discarded = discarded_;
        for (const Journal& journal : journals_) {
            for (const auto& [id, chain] : journal.contents.chains)
                MILLRACE_TRY(apply_chain(*journal.file, chain, done));
            if (journal.contents.damage.empty()) continue;
            done.damage.push_back(fmt::format("the journal {} is damaged: {}", journal.path,
                                              journal.contents.damage));
        }
        MILLRACE_TRY(sync_written());
        MILLRACE_TRY(files_.sync_directory(directory_));  // so that skipped folders stay away
        if (!done.damage.empty() || discarded_ > 0)
            MILLRACE_TRY(note_lost_ends(files_, directory_));
        return done;
    }

    /// What the segments still lack, in whole blocks.
    uint64_t missing_bytes() {
        uint64_t bytes = 0;
        for (const Journal& journal : journals_) {
            for (const auto& [id, chain] : journal.contents.chains) {
                const auto info = present_.contains(chain.partition)
                                      ? files_.stat(segment_path(chain))
                                      : Status(Errc::NotFound, "");
                if (!info.ok() || !*info) continue;
                const uint64_t end =
                    chain.entries.back().segment_position + chain.entries.back().size;
                bytes += whole_journal_blocks(end - std::min(end, (*info)->size_bytes));
            }
        }
        return bytes;
    }

    Status keep_damaged() {
        for (const Journal& journal : journals_) {
            if (journal.contents.damage.empty()) continue;
            MILLRACE_TRY(
                files_.rename(journal.path, journal.path + std::string(kDamagedJournalSuffix)));
        }
        return {};
    }

  private:
    struct Journal {
        std::string path;
        std::shared_ptr<env::File> file;
        JournalContents contents;
    };

    Status read_one(const std::string& path, const Uuid& directory_id) {
        MILLRACE_TRY(check_journal_guard(files_, directory_));
        MILLRACE_TRY_ASSIGN(auto file, files_.open(path, env::OpenMode::ReadOnly));
        Result<JournalContents> contents = read_journal(*file);
        const auto refusal = [&](const std::string& reason) {
            return Status(Errc::InvalidInput,
                          fmt::format("the journal {} cannot be replayed: {}", path, reason));
        };
        if (contents.status().errc() == Errc::Unsupported)
            return refusal(contents.status().message());
        MILLRACE_TRY(contents.status());
        if (contents->head && contents->head->directory_id != directory_id) {
            return refusal("it belongs to the log directory with the id " +
                           contents->head->directory_id.to_string() +
                           ", and meta.properties has the id " + directory_id.to_string());
        }
        journals_.push_back({path, std::move(file), *std::move(contents)});
        return {};
    }

    /// A sync that found no space has failed like any other.
    Status sync_written() {
        const Status synced = files_.sync_all(std::exchange(written_, {}));
        return synced.ok() ? synced : Status(Errc::IoError, synced.message());
    }

    std::string folder_of(const LiveChain& chain) const {
        return join_path(directory_, chain.partition.to_string());
    }
    std::string segment_path(const LiveChain& chain) const {
        return join_path(folder_of(chain), segment_file_name(chain.segment_base, SegmentFile::Log));
    }

    Result<bool> has_folder(const LiveChain& chain) {
        if (!present_.contains(chain.partition)) return false;
        MILLRACE_TRY(correct_topic_id(files_, folder_of(chain), chain.topic_id).status());
        MILLRACE_TRY_ASSIGN(
            const auto text,
            read_replaceable_file(files_, join_path(folder_of(chain), kPartitionMetadataFile)));
        if (text && text->find(chain.topic_id.to_string()) != std::string::npos) return true;
        // Without a topic id it may be the entries' folder, and then the log lacks them.
        if (!text || text->size() < topic_id_text(chain.topic_id).size() ||
            !text->starts_with("version: "))
            MILLRACE_TRY(LogMarkers::note_lost_end(files_, folder_of(chain)));
        return false;
    }

    Status apply_chain(env::File& journal, const LiveChain& chain, JournalReplay& done) {
        MILLRACE_TRY_ASSIGN(const bool is_here, has_folder(chain));
        if (!is_here) {
            log_info(kReplayLog,
                     "{}: skipping journal entries; {} has no such replica with the topic id {}",
                     chain.partition.to_string(), directory_, chain.topic_id.to_string());
            return {};
        }
        if (!chain.is_doubtful) {
            Offset& end = done.durable_ends[chain.partition];
            end = std::max(end, chain.next_offset);
        }
        const auto segment = files_.open(segment_path(chain), env::OpenMode::ReadWrite);
        // A killed process may have deleted it. A crash must not bring it back without its entries.
        if (segment.status().errc() == Errc::NotFound)
            return files_.sync_directory(folder_of(chain));
        MILLRACE_TRY(segment.status());
        if (chain.is_doubtful) {
            MILLRACE_TRY_ASSIGN(const bool is_safe, only_fills_gaps(journal, chain, **segment));
            if (!is_safe) return {};
        }
        // Also where the bytes look equal: after a failed sync the page cache has what the disk
        // lacks.
        MILLRACE_TRY(for_each_run(journal, chain, [&](uint64_t position, ByteView bytes) {
            done.bytes += bytes.size;
            return (*segment)->write_at(position, bytes);
        }));
        written_.push_back(*segment);
        return written_.size() < kReplaySyncsMax ? Status{} : sync_written();
    }

    /// Entries that may be void replace nothing: neither other bytes, nor a segment that the
    /// cleaner made.
    Result<bool> only_fills_gaps(env::File& journal, const LiveChain& chain, env::File& segment) {
        MILLRACE_TRY_ASSIGN(const auto entries, files_.list(folder_of(chain)));
        bool is_safe = std::ranges::none_of(entries, [&](const env::DirectoryEntry& entry) {
            const auto name = parse_segment_file_name(entry.name);
            return name && name->file == SegmentFile::Log && name->base > chain.segment_base;
        });
        std::vector<uint8_t> stored;
        const auto compare = [&](uint64_t position, ByteView bytes) -> Status {
            stored.assign(bytes.size, 0);
            MILLRACE_TRY(segment.read_at(position, {stored.data(), stored.size()}).status());
            is_safe = is_safe &&
                      std::ranges::equal(stored, bytes, [](uint8_t old_byte, uint8_t new_byte) {
                          return old_byte == 0 || old_byte == new_byte;
                      });
            return {};
        };
        MILLRACE_TRY(for_each_run(journal, chain, compare));
        return is_safe;
    }

    /// Joins entries that are neighbours in the segment.
    Status for_each_run(env::File& journal, const LiveChain& chain,
                        MoveFunction<Status(uint64_t, ByteView)> visit) {
        for (auto entry = chain.entries.begin(); entry != chain.entries.end();) {
            const uint64_t position = entry->segment_position;
            size_t size = 0;
            for (; entry != chain.entries.end() && entry->segment_position == position + size &&
                   size + entry->size <= run_.size();
                 size += entry++->size) {
                MILLRACE_TRY_ASSIGN(
                    const size_t got,
                    journal.read_at(entry->journal_position, {run_.data() + size, entry->size}));
                if (got != entry->size)
                    return {Errc::IoError, "a journal changed during its replay"};
            }
            MILLRACE_TRY(visit(position, {run_.data(), size}));
        }
        return {};
    }

    env::FileSystem& files_;
    const std::string& directory_;
    std::vector<Journal> journals_;
    size_t discarded_ = 0;
    std::set<TopicPartition> present_;
    std::vector<std::shared_ptr<env::File>> written_;  // not synced yet
    std::vector<uint8_t> run_ = std::vector<uint8_t>(kGroupBytesMax);
};

Result<JournalReplay> apply_journals(env::FileSystem& files, const std::string& directory,
                                     const Uuid& directory_id,
                                     const std::vector<std::string>& paths,
                                     ForeignJournal foreign) {
    Replayer replayer(files, directory);
    MILLRACE_TRY(replayer.read(paths, directory_id, foreign));
    Result<JournalReplay> done = replayer.apply();
    if (done.status().errc() == Errc::NoSpace) {
        MILLRACE_TRY(remove_deleted_files(files, directory));
        done = replayer.apply();
    }
    if (done.status().errc() == Errc::NoSpace) {
        return Status(Errc::NoSpace,
                      fmt::format("{}: the journal replay needs at least {} more free bytes ({})",
                                  directory, replayer.missing_bytes(), done.status().message()));
    }
    if (done.ok()) MILLRACE_TRY(replayer.keep_damaged());
    return done;
}

}  // namespace

Result<JournalReplay> replay_journals(env::FileSystem& files, const std::string& directory,
                                      const Uuid& directory_id, ForeignJournal foreign) {
    MILLRACE_TRY_ASSIGN(const JournalFiles found, find_journals(files, directory));
    JournalReplay done;
    if (!found.journals.empty()) {
        MILLRACE_TRY_ASSIGN(
            done, apply_journals(files, directory, directory_id, found.journals, foreign));
    }
    if (found.has_guard || !found.journals.empty() || !found.unfinished.empty())
        MILLRACE_TRY(remove_journals(files, directory));
    return done;
}

}  // namespace millrace::storage
