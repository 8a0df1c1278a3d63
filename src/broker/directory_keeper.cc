// src/broker/directory_keeper.cc: opening, failing and closing the log directories, their files.
#include "millrace/broker/directory_keeper.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"
#include "millrace/format/node_identity.h"

namespace millrace::broker {

using storage::CheckpointKind;

namespace {
constexpr LogChannel kLog{"log_dirs"};
}  // namespace

DirectoryKeeper::DirectoryKeeper(const env::Env& env, const config::BrokerConfig& config, Shards& shards,
                                 Events events)
    : env_(env), config_(config), shards_(shards), events_(std::move(events)) {}

Status DirectoryKeeper::open() {
    auto ensemble = storage::MetaPropertiesEnsemble::load(env_.files, config_.all_directories());
    for (const auto& [path, properties] : ensemble.log_dirs) {
        if (opened_.cluster_id.empty()) opened_.cluster_id = properties.cluster_id.value_or("");
    }
    MILLRACE_TRY(format::check_identity(env_.files, config_, ensemble));
    Rng rng(env_.seed);
    const auto id_of = [&](const std::string& path) {
        return format::ensure_directory_id(env_.files, path, ensemble, rng, env_.clock.wall());
    };
    for (const std::string& path : config_.log_dirs) {
        OpenedDirs::Dir dir;
        Kept kept;
        dir.path = path;
        if (!ensemble.log_dirs.contains(path)) {
            kept.failure = ensemble.error_log_dirs.at(path).to_string();
        } else {
            Status status = open_one(dir, kept);
            const Result<Uuid> made = status.ok() ? id_of(path) : Result<Uuid>(status);
            // The controller hears of an offline directory by its id.
            dir.id = made.ok() ? *made
                               : ensemble.log_dirs.at(path).directory_id.value_or(kZeroUuid);
            status = made.ok() ? replay_journals(dir, kept) : made.status();
            kept.online = status.ok();
            if (status.errc() == Errc::Busy || status.errc() == Errc::InvalidInput) return status;
            if (!status.ok()) kept.failure = status.to_string();
        }
        if (!kept.online) {
            log_error(kLog, "{} is offline: {}", path, kept.failure);
            if (path == config_.metadata_log_dir) return {Errc::IoError, kept.failure};
        }
        if (path == config_.metadata_log_dir) metadata_directory_id_ = dir.id;
        dir.online = kept.online;
        dir.failure = kept.failure;
        opened_.dirs.push_back(std::move(dir));
        kept_.push_back(std::move(kept));
    }
    const auto& paths = config_.log_dirs;
    if (std::find(paths.begin(), paths.end(), config_.metadata_log_dir) == paths.end()) {
        // On a disk of its own, with nothing beside the metadata log.
        MILLRACE_TRY_ASSIGN(metadata_lock_, env_.files.lock(config_.metadata_log_dir + "/.lock"));
        MILLRACE_TRY_ASSIGN(metadata_directory_id_, id_of(config_.metadata_log_dir));
    }
    return {};
}

Status DirectoryKeeper::open_one(OpenedDirs::Dir& dir, Kept& kept) {
    // First of all: on a full device the start itself needs it.
    dir.reserve = env_.files.reserve(dir.path);
    MILLRACE_TRY_ASSIGN(kept.directory, storage::LogDirectory::open(env_.files, dir.path));
    return {};
}

Status DirectoryKeeper::replay_journals(OpenedDirs::Dir& dir, Kept& kept) {
    MILLRACE_TRY_ASSIGN(storage::JournalReplay replay,
                        storage::replay_journals(env_.files, dir.path, dir.id, env_.clock.wall()));
    if (replay.journals > 0 || !replay.damage.empty()) kept.directory->forget_clean_stop();
    for (const std::string& damage : replay.damage) {
        log_error(kLog, "{}. Partitions in {} may lack their last records, which only other replicas can restore", damage,
                  dir.path);
    }
    dir.damaged_journals = replay.damage.size();
    if (replay.journals > 0) {
        log_info(kLog, "{}: replayed {} bytes of {} partitions from the journal", dir.path, replay.bytes,
                 replay.durable_ends.size());
    }
    kept.durable_ends = std::move(replay.durable_ends);
    return {};
}

int64_t DirectoryKeeper::previous_broker_epoch() const {
    int64_t epoch = -1;
    for (const Kept& kept : kept_) {
        if (!kept.online || !kept.directory->clean_broker_epoch()) return -1;
        // One was left out for a start, or is an old copy.
        if (&kept != &kept_.front() && epoch != *kept.directory->clean_broker_epoch()) return -1;
        epoch = *kept.directory->clean_broker_epoch();
    }
    return epoch;
}

std::vector<Uuid> DirectoryKeeper::ids(bool online) const {
    std::vector<Uuid> ids;
    for (size_t i = 0; i < kept_.size(); ++i) {
        const Uuid& id = opened_.dirs[i].id;
        if (kept_[i].online == online && (online || !id.is_zero())) ids.push_back(id);
    }
    std::sort(ids.begin(), ids.end());
    return ids;
}
std::vector<Uuid> DirectoryKeeper::online_ids() const { return ids(true); }
std::vector<Uuid> DirectoryKeeper::offline_ids() const { return ids(false); }

void DirectoryKeeper::fail(size_t dir, const Status& status) {
    Kept& kept = kept_[dir];
    if (!std::exchange(kept.online, false)) return;
    kept.failure = status.to_string();
    log_error(kLog, "taking log directory {} offline: {}", opened_.dirs[dir].path, kept.failure);
    for (uint32_t i = 0; i < shards_.count(); ++i) {
        shards_.tell(ShardId{i}, [dir, reason = kept.failure](Shard& shard) {
            shard.log_dirs().take_offline(dir, reason);
        });
    }
    events_.on_offline();
    end_without(dir, status);
}

/// Ends the node when the directory was the last to serve from, or holds the metadata log.
void DirectoryKeeper::end_without(size_t dir, const Status& cause) {
    const bool none_left =
        std::none_of(kept_.begin(), kept_.end(), [](const Kept& kept) { return kept.online; });
    const std::string& path = opened_.dirs[dir].path;
    if (path != config_.metadata_log_dir && !none_left) return;
    // The cure of a full device is another than that of a broken one.
    events_.on_fatal(Status(cause.errc() == Errc::NoSpace ? Errc::NoSpace : Errc::IoError,
                            fmt::format("the log directory {} failed ({})", path,
                                        kept_[dir].failure)));
}

// --- checkpoints

void DirectoryKeeper::checkpoint(CheckpointKind kind) {
    // One at a time: LogDirectory's calls must not overlap.
    if (std::find(queued_.begin(), queued_.end(), kind) == queued_.end()) queued_.push_back(kind);
    if (!writing_) write_next_checkpoint();
}

void DirectoryKeeper::remove_stale_lines(Reply<bool> done) {
    removals_waiting_->replies.push_back(std::move(done));
    if (std::exchange(writing_, true)) return;
    // In a later event: the image that deleted a topic reaches the other shards first.
    env_.timers.post([this, alive = alive_.watch()] {
        if (alive) write_next_checkpoint();
    });
}

void DirectoryKeeper::write_next_checkpoint() {
    writing_ = false;
    if (after_write_) return std::exchange(after_write_, nullptr)();
    if (!removals_waiting_->replies.empty()) return write_all_checkpoints();
    if (queued_.empty()) return;
    const CheckpointKind kind = queued_.front();
    queued_.erase(queued_.begin());
    writing_ = true;
    if (kind == CheckpointKind::Cleaner) {
        return write_files({{kind, changed_cleaner_lines()}},
                           std::exchange(cleaners_waiting_, std::make_shared<Waiting>()));
    }
    gather({kind}, [this](Files files) { write_files(std::move(files), std::make_shared<Waiting>()); });
}

void DirectoryKeeper::write_all_checkpoints() {
    writing_ = true;
    std::erase_if(queued_, [](CheckpointKind kind) { return kind != CheckpointKind::Cleaner; });
    gather({CheckpointKind::RecoveryPoint, CheckpointKind::LogStart, CheckpointKind::HighWatermark},
           [this, waiting = std::exchange(removals_waiting_, std::make_shared<Waiting>())](Files files) {
               keep_cleaner_lines_of(files.front().second);  // every log has a recovery point
               files.emplace_back(CheckpointKind::Cleaner, changed_cleaner_lines());
               write_files(std::move(files), waiting);
           });
}

void DirectoryKeeper::gather(const std::vector<CheckpointKind>& kinds, MoveFunction<void(Files)> done) {
    shards_.call_all<Files>(
        [kinds](Shard& shard) {
            Files own;
            for (const CheckpointKind kind : kinds) own.emplace_back(kind, shard.log_dirs().lines(kind));
            return own;
        },
        [this, alive = alive_.watch(), then = std::move(done)](std::vector<Files> of_shards) mutable {
            if (!alive) return;
            Files all;
            for (size_t file = 0; file < of_shards.front().size(); ++file) {
                LinesByDir& by_dir = all.emplace_back(of_shards.front()[file].first, kept_.size()).second;
                for (size_t dir = 0; dir < kept_.size(); ++dir) {
                    std::vector<Lines> parts;
                    for (Files& own : of_shards) {
                        if (auto& lines = own[file].second[dir]) parts.push_back(*std::move(lines));
                    }
                    // A shard without lines has heard of a failure that is on its way here.
                    if (parts.size() == of_shards.size()) by_dir[dir] = merged(std::move(parts));
                }
            }
            then(std::move(all));
        });
}

/// A cleaner drops the line of a removed log only in its next round, and there may be no cleaner.
void DirectoryKeeper::keep_cleaner_lines_of(const LinesByDir& logs) {
    cleaner_lines();
    for (size_t dir = 0; dir < kept_.size(); ++dir) {
        if (!logs[dir]) continue;
        const Uuid& id = opened_.dirs[dir].id;
        std::set<TopicPartition> present;
        for (const storage::CheckpointEntry& log : *logs[dir]) present.insert(log.partition);
        const auto stale = [&](const storage::CheckpointEntry& line) { return !present.contains(line.partition); };
        size_t removed = std::erase_if(former_cleaner_lines_[id], stale);
        for (auto& [shard, by_dir] : cleaner_lines_) removed += std::erase_if(by_dir[id], stale);
        if (removed > 0) cleaner_changed_.insert(id);
    }
}

/// Two shards have a line of the same name while one makes a topic's log and the other still takes
/// away that of its deleted namesake: the first one's counts.
DirectoryKeeper::Lines DirectoryKeeper::merged(std::vector<Lines> of_shards) const {
    if (of_shards.size() == 1) return std::move(of_shards.front());
    std::map<TopicPartition, std::pair<Offset, uint32_t>> found;
    for (uint32_t shard = 0; shard < of_shards.size(); ++shard) {
        for (const storage::CheckpointEntry& line : of_shards[shard]) {
            const auto [at, added] = found.try_emplace(line.partition, line.offset, shard);
            if (added || !topics_.id_of) continue;
            const Uuid id = topics_.id_of(line.partition.topic);
            if (shards_.owner(id, line.partition.partition).value == shard) {
                at->second = {line.offset, shard};
            }
        }
    }
    Lines lines;
    lines.reserve(found.size());
    for (const auto& [partition, line] : found) lines.push_back({partition, line.first});
    return lines;
}

void DirectoryKeeper::write_files(Files files, std::shared_ptr<Waiting> waiting) {
    struct Write {
        size_t dir;
        storage::LogDirectory* directory;
        CheckpointKind kind;
        Lines lines;
        Status status;
    };
    auto writes = std::make_shared<std::vector<Write>>();
    for (auto& [kind, lines] : files) {
        for (size_t dir = 0; dir < kept_.size(); ++dir) {
            if (!kept_[dir].online || !lines[dir]) continue;
            writes->push_back({dir, kept_[dir].directory.get(), kind, *std::move(lines[dir]), {}});
        }
    }
    env_.background.run(
        [writes] {
            std::set<size_t> failed;
            for (Write& write : *writes) {
                if (failed.contains(write.dir)) continue;
                write.status = write.directory->write_checkpoint(write.kind, write.lines);
                if (!write.status.ok()) failed.insert(write.dir);
            }
        },
        [this, writes, answered = std::move(waiting)] {
            for (const Write& write : *writes) {
                if (!write.status.ok()) fail(write.dir, write.status);
            }
            for (Reply<bool>& done : answered->replies) done.send(true);
            write_next_checkpoint();
        });
}

/// Only a node that goes away lets somebody wait.
DirectoryKeeper::Waiting::~Waiting() {
    for (Reply<bool>& done : replies) done.abandon();
}

const DirectoryKeeper::CleanerLines& DirectoryKeeper::cleaner_lines() {
    if (std::exchange(cleaner_lines_read_, true)) return former_cleaner_lines_;
    for (size_t i = 0; i < kept_.size(); ++i) {
        if (!kept_[i].online) continue;
        const auto read = kept_[i].directory->read_checkpoint(CheckpointKind::Cleaner);
        if (read.ok()) {
            Lines& lines = former_cleaner_lines_[opened_.dirs[i].id];
            for (const auto& [partition, offset] : *read) lines.push_back({partition, offset});
        } else if (read.status().errc() == Errc::Corrupt) {
            log_warn(kLog, "{}: the log cleaner treats every log as not yet compacted", read.status().to_string());
            cleaner_changed_.insert(opened_.dirs[i].id);
        } else {
            fail(i, read.status());
        }
    }
    return former_cleaner_lines_;
}

void DirectoryKeeper::write_cleaner_lines(ShardId from, CleanerLines lines, Reply<bool> done) {
    CleanerLines& known = cleaner_lines_[from];
    for (auto& [dir, some] : lines) {
        cleaner_changed_.insert(dir);
        known[dir] = std::move(some);
    }
    if (cleaner_lines_.size() == shards_.count()) former_cleaner_lines_.clear();
    cleaners_waiting_->replies.push_back(std::move(done));
    checkpoint(CheckpointKind::Cleaner);
}

DirectoryKeeper::LinesByDir DirectoryKeeper::changed_cleaner_lines() {
    LinesByDir changed(kept_.size());
    for (size_t i = 0; i < kept_.size(); ++i) {
        const Uuid& id = opened_.dirs[i].id;
        if (cleaner_changed_.erase(id) == 0) continue;
        std::map<TopicPartition, Offset> lines;
        for (const auto& line : former_cleaner_lines_[id]) lines[line.partition] = line.offset;
        for (auto& [shard, by_dir] : cleaner_lines_) {
            for (const auto& line : by_dir[id]) lines[line.partition] = line.offset;
        }
        Lines& all = changed[i].emplace();
        for (const auto& [partition, offset] : lines) all.push_back({partition, offset});
    }
    return changed;
}

// --- the end

void DirectoryKeeper::close(int64_t broker_epoch, MoveFunction<void()> done) {
    struct Closing {
        std::vector<std::vector<ClosedDir>> of_shards;
        uint32_t missing;
        MoveFunction<void()> done;
    };
    const uint32_t count = shards_.count();
    auto closing = std::make_shared<Closing>(
        Closing{std::vector<std::vector<ClosedDir>>(count), count, std::move(done)});
    for (uint32_t i = 0; i < count; ++i) {
        shards_.ask<std::vector<ClosedDir>>(
            ShardId{i},
            [](Shard& shard, Reply<std::vector<ClosedDir>> reply) {
                shard.log_dirs().close(std::move(reply));
            },
            [this, alive = alive_.watch(), closing, i,
             broker_epoch](std::vector<ClosedDir> closed) {
                closing->of_shards[i] = std::move(closed);
                if (--closing->missing > 0 || !alive) return;
                after_write_ = [this, closing, broker_epoch] {
                    for (size_t dir = 0; dir < kept_.size(); ++dir) {
                        end_close(dir, broker_epoch, closing->of_shards);
                    }
                    closing->done();
                };
                // A write in the background would replace the final files with older lines.
                if (!writing_) std::exchange(after_write_, nullptr)();
            });
    }
}

void DirectoryKeeper::end_close(size_t dir, int64_t broker_epoch,
                                const std::vector<std::vector<ClosedDir>>& of_shards) {
    if (!std::exchange(kept_[dir].online, false)) return;  // failed meanwhile
    storage::LogDirectory& directory = *kept_[dir].directory;
    Status status;
    bool any_damaged = false;
    for (const auto& closed : of_shards) {
        if (status.ok()) status = closed[dir].status;
        any_damaged = any_damaged || closed[dir].any_damaged;
    }
    const auto write = [&](CheckpointKind kind, Lines ClosedDir::*lines) {
        std::vector<Lines> parts(of_shards.size());
        for (size_t i = 0; i < parts.size(); ++i) parts[i] = of_shards[i][dir].*lines;
        const Status written = directory.write_checkpoint(kind, merged(std::move(parts)));
        if (status.ok()) status = written;
    };
    write(CheckpointKind::RecoveryPoint, &ClosedDir::recovery_points);
    write(CheckpointKind::LogStart, &ClosedDir::log_starts);
    write(CheckpointKind::HighWatermark, &ClosedDir::high_watermarks);
    const std::string& path = opened_.dirs[dir].path;
    if (status.ok()) status = storage::remove_journals(env_.files, path);
    if (status.ok() && any_damaged) {
        log_warn(kLog, "{}: closed; it has corrupt logs and will be checked again at the next start", path);
        return;
    }
    if (status.ok()) status = directory.write_clean_marker(broker_epoch);
    if (!status.ok()) log_error(kLog, "{} was not closed cleanly: {}", path, status.to_string());
}

}  // namespace millrace::broker
