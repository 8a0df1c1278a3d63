// src/quorum/log_repair.cc: setting damaged files of the metadata log aside, and the note of that
// loss.
#include "quorum/log_repair.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "quorum/log_check.h"
#include "quorum/quorum_state_file.h"

namespace millrace::quorum {

namespace {

constexpr LogChannel kRepairLog{"quorum"};
constexpr const char* kLossFile = "/records-lost.deleted";
constexpr const char* kAllowVoteFile = "/allow-vote";
constexpr const char* kIntactPartFile = "/intact-part.deleted";
constexpr const char* kDamagedSuffix = ".damaged";
constexpr size_t kCopyChunkBytes = size_t{1024} * 1024;

Status remove_if_present(env::FileSystem& files, const std::string& path) {
    const Status status = files.remove(path);
    return status.errc() == Errc::NotFound ? Status() : status;
}

class LogRepair {
  public:
    LogRepair(env::FileSystem& files, const QuorumDriverConfig& config)
        : files_(files),
          config_(config),
          directory_(config.metadata_log_dir + "/" + kClusterMetadataDirectory) {}

    /// Runs before the log is loaded, because loading truncates and rewrites the epochs.
    Status repair_segments() {
        MILLRACE_TRY(inspect_segments());
        if (!log_.fault) return {};
        const LogFault fault = *log_.fault;
        // Only the mark shows that bytes were never acknowledged.
        const bool is_torn =
            fault.kind == LogFault::Kind::Unreadable && !fault.was_synced && log_.has_mark;
        if (is_torn) return {};
        MILLRACE_TRY(inspect_snapshots());
        if (has_other_voters()) return give_up_from(fault.place, fault.text);
        // These may be the only copy, and a later read may succeed.
        if (fault.kind == LogFault::Kind::Refused) return {Errc::IoError, fault.text};
        if (fault.kind != LogFault::Kind::Misplaced) return {};  // loading reports it
        if (fault.was_synced)
            return synced_records_error(directory_, fault.text, fault.place.offset);
        log_warn(kRepairLog, "{}; the records from offset {} are set aside", fault.text,
                 fault.place.offset.value);
        MILLRACE_TRY(remove_damaged_files());
        return set_segments_aside(fault.place);
    }

    /// Runs after loading failed with `refusal`. Returns that if there is nothing to repair.
    Status repair_snapshots(const Status& refusal) {
        MILLRACE_TRY(inspect_segments());
        MILLRACE_TRY(inspect_snapshots());
        if ((unreadable_.empty() && is_start_covered()) || !has_other_voters()) return refusal;
        return give_up_from(LogPlace{},
                            unreadable_.empty() ? refusal.message() : unreadable_.back().text);
    }

  private:
    struct Unreadable {
        std::string path;
        std::string text;
    };

    Status inspect_segments() {
        MILLRACE_TRY(files_.make_directories(directory_));
        // The driver reports an unreadable file.
        if (const auto state = read_quorum_state(files_, directory_); state.ok()) state_ = *state;
        MILLRACE_TRY_ASSIGN(log_, check_log(files_, directory_,
                                            state_ ? std::optional(state_->epoch) : std::nullopt));
        return {};
    }

    Status inspect_snapshots() {
        unreadable_.clear();
        MILLRACE_TRY_ASSIGN(const auto snapshots,
                            storage::list_metadata_snapshots(files_, directory_));
        for (const storage::MetadataSnapshotInfo& info : snapshots) {
            const std::string path =
                directory_ + "/" + storage::metadata_snapshot_file_name(info.id);
            const Status status = check_snapshot(files_, path);
            if (status.errc() == Errc::Corrupt) {
                unreadable_.push_back({path, status.message()});
                continue;
            }
            MILLRACE_TRY(status);
            snapshot_end_ = info.id.end_offset;
            MILLRACE_TRY_ASSIGN(const auto reader,
                                storage::MetadataSnapshotReader::open(files_, path));
            MILLRACE_TRY_ASSIGN(const auto first, reader->next());
            if (!first) continue;
            const auto header = decode_snapshot_header(record::BatchView(first->view()));
            if (header.ok()) snapshot_voters_ = header->voters.value_or(raft::VoterSet());
        }
        return {};
    }

    bool is_start_covered() const {
        return log_.segments.empty() || log_.segments.front().base <= snapshot_end_;
    }

    /// A wrong answer costs no record: the node then refuses to start, or waits for a leader.
    bool has_other_voters() const {
        const auto is_other = [this](NodeId id) {
            return id != kNoNode && id != config_.quorum.local.id;
        };
        const auto has_other = [&](const raft::VoterSet& set) {
            return std::ranges::any_of(
                set.voters(), [&](const raft::Voter& voter) { return is_other(voter.key.id); });
        };
        if (!config_.quorum.can_become_voter) return true;
        if (state_ && (is_other(state_->leader_id) || is_other(state_->voted.id))) return true;
        const bool is_static =
            !config_.static_voters.empty() && !log_.has_voters_record && snapshot_voters_.empty();
        if (is_static) return has_other(config_.static_voters);
        if (std::ranges::any_of(log_.voters, is_other)) return true;
        return log_.may_miss_voters &&
               (has_other(snapshot_voters_) || has_other(config_.static_voters) ||
                config_.bootstrap_servers.size() > 1);
    }

    /// After a crash at any step, the next start finds the remaining damage and continues.
    Status give_up_from(LogPlace place, const std::string& cause) {
        if (!is_start_covered() || place.offset < snapshot_end_) place = LogPlace{};
        log_error(kRepairLog,
                  "{}; the metadata log is fetched again from offset {}. The damaged files are "
                  "kept as {}/*{}",
                  cause, std::max(place.offset, snapshot_end_).value, directory_, kDamagedSuffix);
        MILLRACE_TRY(note_loss());
        for (const Unreadable& snapshot : unreadable_)
            MILLRACE_TRY(set_aside(snapshot.path));
        MILLRACE_TRY(set_segments_aside(place));
        return write_synced_mark(files_, directory_, kNoSyncedMark, MarkDurability::Synced);
    }

    Status note_loss() {
        MILLRACE_TRY_ASSIGN(const auto earlier, files_.stat(directory_ + kLossFile));
        // Without the note, the node has fetched everything that the older files held.
        if (!earlier) MILLRACE_TRY(remove_damaged_files());
        MILLRACE_TRY(remove_if_present(files_, directory_ + kAllowVoteFile));
        return store_loss(files_, directory_);
    }

    Status remove_damaged_files() {
        MILLRACE_TRY_ASSIGN(const auto entries, files_.list(directory_));
        for (const env::DirectoryEntry& entry : entries) {
            if (entry.name.ends_with(kDamagedSuffix))
                MILLRACE_TRY(files_.remove(directory_ + "/" + entry.name));
        }
        return {};
    }

    Status set_aside(const std::string& path) {
        for (int copy = 1; copy <= kDamagedCopiesMax; ++copy) {
            const std::string aside = fmt::format("{}.{}{}", path, copy, kDamagedSuffix);
            MILLRACE_TRY_ASSIGN(const auto taken, files_.stat(aside));
            if (!taken) return files_.rename(path, aside);
        }
        return {Errc::Corrupt,
                fmt::format(
                    "{} was damaged again after {} repairs. Replace the disk, or move the files "
                    "{}/*{} to another place",
                    path, kDamagedCopiesMax, directory_, kDamagedSuffix)};
    }

    /// Loading rebuilds the epochs and indexes, and removes indexes that have no segment.
    Status set_segments_aside(const LogPlace& from) {
        MILLRACE_TRY(remove_if_present(files_, directory_ + kIntactPartFile));
        for (size_t end = log_.segments.size(); end > from.segment; --end) {
            const std::string path = directory_ + "/" + log_.segments[end - 1].name;
            const bool has_intact_part = end - 1 == from.segment && from.position > 0;
            MILLRACE_TRY(has_intact_part ? keep_beginning(path, from.position) : set_aside(path));
        }
        MILLRACE_TRY(remove_if_present(files_, directory_ + "/leader-epoch-checkpoint"));
        return files_.sync_directory(directory_);
    }

    Status keep_beginning(const std::string& path, uint64_t bytes) {
        MILLRACE_TRY_ASSIGN(const auto source, files_.open(path, env::OpenMode::ReadOnly));
        MILLRACE_TRY_ASSIGN(const uint64_t size, source->size());
        if (size == bytes) return {};
        MILLRACE_TRY_ASSIGN(const auto copy,
                            files_.open(directory_ + kIntactPartFile, env::OpenMode::CreateNew));
        std::vector<uint8_t> chunk;
        for (uint64_t at = 0; at < bytes; at += chunk.size()) {
            chunk.resize(std::min<uint64_t>(kCopyChunkBytes, bytes - at));
            MILLRACE_TRY_ASSIGN(const size_t got,
                                source->read_at(at, {chunk.data(), chunk.size()}));
            if (got != chunk.size()) return {Errc::Corrupt, path + " is shorter than expected"};
            MILLRACE_TRY(copy->write_at(at, ByteView(chunk.data(), got)));
        }
        MILLRACE_TRY(copy->sync());
        MILLRACE_TRY(set_aside(path));
        return files_.rename(directory_ + kIntactPartFile, path);
    }

    env::FileSystem& files_;
    const QuorumDriverConfig& config_;
    std::string directory_;
    std::optional<raft::ElectionState> state_;
    LogCheck log_;
    std::vector<Unreadable> unreadable_;  // snapshots
    Offset snapshot_end_{0};              // of the newest readable snapshot
    raft::VoterSet snapshot_voters_;
};

}  // namespace

Result<std::unique_ptr<QuorumLog>> open_repaired_log(
    env::Env& env, const QuorumDriverConfig& config,
    const std::function<void(Status)>& on_failure) {
    const auto open = [&] {
        return QuorumLog::open(env, config,
                               [on_failure](Status cause) { on_failure(std::move(cause)); });
    };
    MILLRACE_TRY(LogRepair(env.files, config).repair_segments());
    auto log = open();
    if (log.ok() || log.status().errc() != Errc::Corrupt) return log;
    MILLRACE_TRY(LogRepair(env.files, config).repair_snapshots(log.status()));
    return open();
}

Result<raft::Participation> read_participation(env::FileSystem& files,
                                               const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const auto loss, files.stat(directory + kLossFile));
    if (!loss) return raft::Participation::Full;
    MILLRACE_TRY_ASSIGN(const auto allowed, files.stat(directory + kAllowVoteFile));
    return allowed ? raft::Participation::VotesOnly : raft::Participation::Abstains;
}

Status store_loss(env::FileSystem& files, const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const auto file,
                        files.open(directory + kLossFile, env::OpenMode::CreateOrOpen));
    MILLRACE_TRY(file->write_at(0, ByteView(std::string_view("0\n"))));
    MILLRACE_TRY(file->sync());
    return files.sync_directory(directory);
}

Status forget_loss(env::FileSystem& files, const std::string& directory) {
    MILLRACE_TRY(remove_if_present(files, directory + kLossFile));
    MILLRACE_TRY(remove_if_present(files, directory + kAllowVoteFile));
    return files.sync_directory(directory);
}

std::string advice_after_loss(const std::string& directory, raft::Participation participation) {
    if (participation == raft::Participation::VotesOnly) {
        return fmt::format(
            "It votes because {0}{1} exists, and waits for a voter with an intact log to be "
            "elected. If "
            "all voters have lost records, remove {0}{2} on the one with the highest last epoch "
            "and log "
            "end, and restart that node; all later metadata is then lost",
            directory, kAllowVoteFile, kLossFile);
    }
    return fmt::format(
        "It does not vote until it has caught up with a leader, so a majority of the voters must "
        "elect "
        "one without it. Start the other voters. If those with an intact log are no majority, "
        "create "
        "the file {}{} and restart this node; it then votes, and metadata that the elected voter "
        "lacks "
        "is lost. In a quorum of two, the other voter has all committed metadata",
        directory, kAllowVoteFile);
}

}  // namespace millrace::quorum
