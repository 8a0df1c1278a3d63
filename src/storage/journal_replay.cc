// src/storage/journal_replay.cc: puts the live entries of journals into their segments.
//
// A log gets entries only while its folder, its partition.metadata and its segment's name are
// durable. So a replay creates no segment. Entries that have no place are set aside, unless a file
// shows that their records were deleted.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "millrace/base/internal_topics.h"
#include "millrace/base/log.h"
#include "millrace/storage/journal.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/set_aside.h"
#include "millrace/storage/topic_id_file.h"
#include "storage/checkpoint_file.h"
#include "storage/file_names.h"
#include "storage/journal_files.h"
#include "storage/journal_fit.h"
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
    Replayer(env::FileSystem& files, const std::string& directory, WallMs now)
        : files_(files), directory_(directory), now_(now) {}

    /// Reads all journals before anything is changed.
    Status read(const JournalFiles& found, const Uuid& directory_id, ForeignJournal foreign) {
        lost_ = found.lost;
        for (const std::string& path : found.journals) {
            Status status = read_one(path, directory_id);
            if (status.ok()) continue;
            if (status.errc() != Errc::InvalidInput || foreign == ForeignJournal::Refuse)
                return status;
            ++discarded_;
        }
        MILLRACE_TRY_ASSIGN(const auto folders, list_partition_folders(files_, directory_));
        for (const PartitionFolder& folder : folders) {
            if (folder.kind == PartitionFolderKind::Live) present_.insert(folder.partition);
            if (folder.kind == PartitionFolderKind::Delete)
                deleted_.emplace(folder.partition, folder.name);
        }
        return {};
    }

    Result<JournalReplay> apply() {
        JournalReplay done;
        done.journals = journals_.size();
        done.discarded = discarded_;
        bool lacks_entries = discarded_ > 0 || !lost_.empty();
        for (const std::string& path : lost_)
            done.damage.push_back(fmt::format("the journal {} is missing", path));
        for (Journal& journal : journals_) {
            ChainReader reader(*journal.file);
            journal.skipped.clear();
            for (const auto& [id, chain] : journal.contents.chains) {
                MILLRACE_TRY_ASSIGN(const char* misfit, apply_chain(reader, chain, done));
                if (misfit != nullptr) journal.skipped.emplace_back(&chain, misfit);
            }
            if (journal.contents.damage.empty()) continue;
            lacks_entries = true;
            done.damage.push_back(fmt::format("the journal {} is damaged: {}", journal.path,
                                              journal.contents.damage));
        }
        MILLRACE_TRY(sync_written());
        MILLRACE_TRY(files_.sync_directory(directory_));  // so that skipped folders stay away
        if (lacks_entries) MILLRACE_TRY(note_lost_ends(files_, directory_));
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

    /// After apply(), so that it takes no space from the segments.
    Status keep_unused() {
        for (const Journal& journal : journals_) {
            Status copied = set_aside(journal);
            if (copied.errc() != Errc::NoSpace) MILLRACE_TRY(copied);
            if (copied.ok() && journal.contents.damage.empty()) continue;
            log_warn(kReplayLog, "keeping {}{}", journal.path, kDamagedJournalSuffix);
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
        std::vector<std::pair<const LiveChain*, const char*>> skipped{};  // with the reason
    };

    Status set_aside(const Journal& journal) {
        ChainReader reader(*journal.file);
        for (const auto& [chain, reason] : journal.skipped) {
            // Two chains may have the same segment.
            const WallMs time{now_.value - set_aside_++};
            TopicPartition name = chain->partition;  // no folder has confirmed it
            std::ranges::replace_if(
                name.topic, [](char one) { return one == '/' || one == '\0'; }, '_');
            const std::string path = set_aside_path(join_path(directory_, name.to_string()), name,
                                                    chain->segment_base, time);
            log_warn(kReplayLog,
                     "{}: journal entries are not replayed, because {}; setting them aside as {}",
                     chain->partition.to_string(), reason, path);
            MILLRACE_TRY_ASSIGN(const auto file, files_.open(path, env::OpenMode::CreateOrOpen));
            MILLRACE_TRY_ASSIGN(uint64_t end, file->size());
            MILLRACE_TRY(reader.for_each_run(*chain, [&](uint64_t, ByteView bytes) {
                return file->write_at(std::exchange(end, end + bytes.size), bytes);
            }));
            written_.push_back(file);
            MILLRACE_TRY(sync_written());
        }
        if (journal.skipped.empty()) return {};
        const Status synced = files_.sync_directory(directory_);
        return synced.ok() ? synced : Status(Errc::IoError, synced.message());
    }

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

    Result<bool> has_deleted_folder(const LiveChain& chain) {
        for (auto [at, end] = deleted_.equal_range(chain.partition); at != end; ++at) {
            const std::string path =
                join_path(join_path(directory_, at->second), kPartitionMetadataFile);
            MILLRACE_TRY_ASSIGN(const auto text, read_replaceable_file(files_, path));
            if (text == topic_id_text(chain.topic_id)) return true;
        }
        return false;
    }

    /// Returns why the entries are to be set aside, or null.
    Result<const char*> apply_chain(ChainReader& reader, const LiveChain& chain,
                                    JournalReplay& done) {
        using Misfit = const char*;
        const std::string folder = folder_of(chain);
        MILLRACE_TRY_ASSIGN(const bool is_here, has_folder(chain));
        if (!is_here) {
            MILLRACE_TRY_ASSIGN(const bool is_deleted, has_deleted_folder(chain));
            return is_deleted ? Misfit{} : "no directory has their topic id";
        }
        if (!chain.is_doubtful) {
            Offset& end = done.durable_ends[chain.partition];
            end = std::max(end, chain.next_offset);
        }
        const auto segment = files_.open(segment_path(chain), env::OpenMode::ReadWrite);
        if (segment.status().errc() == Errc::NotFound) {
            // A killed process may have deleted it. A crash must not bring it back without its
            // entries.
            MILLRACE_TRY(files_.sync_directory(folder));
            MILLRACE_TRY_ASSIGN(const bool is_deleted, was_deleted(files_, folder, chain));
            return is_deleted ? Misfit{} : "their segment is missing";
        }
        MILLRACE_TRY(segment.status());
        MILLRACE_TRY_ASSIGN(const Misfit misfit,
                            find_misfit(files_, folder, **segment, reader, chain));
        if (misfit != nullptr) {
            // The segment may be the outdated one of the two.
            MILLRACE_TRY(LogMarkers::note_lost_end(files_, folder));
            return misfit;
        }
        // Also where the bytes look equal: after a failed sync the page cache has what the disk
        // lacks.
        MILLRACE_TRY(reader.for_each_run(chain, [&](uint64_t position, ByteView bytes) {
            done.bytes += bytes.size;
            return (*segment)->write_at(position, bytes);
        }));
        written_.push_back(*segment);
        if (written_.size() >= kReplaySyncsMax) MILLRACE_TRY(sync_written());
        return Misfit{};
    }

    env::FileSystem& files_;
    const std::string& directory_;
    WallMs now_;
    std::vector<Journal> journals_;
    std::vector<std::string> lost_;
    size_t discarded_ = 0;
    int64_t set_aside_ = 0;
    std::set<TopicPartition> present_;
    std::multimap<TopicPartition, std::string> deleted_;  // with the names of their folders
    std::vector<std::shared_ptr<env::File>> written_;     // not synced yet
};

Result<JournalReplay> apply_journals(env::FileSystem& files, const std::string& directory,
                                     Replayer& replayer) {
    // A clean stop leaves no journal, so the directory has files of two different times.
    const Status unmarked = files.remove(join_path(directory, kCleanMarkerFile));
    if (unmarked.errc() != Errc::NotFound) MILLRACE_TRY(unmarked);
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
    if (done.ok()) MILLRACE_TRY(replayer.keep_unused());
    return done;
}

}  // namespace

Result<JournalReplay> replay_journals(env::FileSystem& files, const std::string& directory,
                                      const Uuid& directory_id, WallMs now,
                                      ForeignJournal foreign) {
    MILLRACE_TRY_ASSIGN(const JournalFiles found, find_journals(files, directory));
    JournalReplay done;
    if (!found.journals.empty() || !found.lost.empty()) {
        Replayer replayer(files, directory, now);
        MILLRACE_TRY(replayer.read(found, directory_id, foreign));
        MILLRACE_TRY_ASSIGN(done, apply_journals(files, directory, replayer));
    }
    if (found.has_guard || !found.journals.empty() || !found.unfinished.empty() ||
        !found.marks.empty())
        MILLRACE_TRY(remove_journals(files, directory));
    return done;
}

}  // namespace millrace::storage
