// src/broker/directory_load.cc: the start reads every partition folder and hands the logs out.
#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/directory_keeper.h"
#include "millrace/broker/shard.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/topic_id_file.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"log_dirs"};
/// Partition folders that one background task loads; keeps hand-overs between threads rare.
constexpr size_t kLoadBatch = 64;
constexpr Duration kProgressInterval = seconds(2);

struct DirCheckpoints {
    std::map<TopicPartition, Offset> recovery_points;
    std::map<TopicPartition, Offset> high_watermarks;
    std::map<TopicPartition, Offset> log_starts;
    std::map<TopicPartition, Offset> cleaned;
};

/// A file that a power cut or a copy left full of zeros or short has no entries: each of them only
/// saves work or is found again, and the next checkpoint replaces the file.
Result<std::map<TopicPartition, Offset>> readable_entries(const storage::LogDirectory& directory,
                                                          storage::CheckpointKind kind,
                                                          const char* consequence) {
    auto entries = directory.read_checkpoint(kind);
    if (entries.ok() || entries.status().errc() != Errc::Corrupt) return entries;
    log_warn(kLog, "{}: the checkpoint is unreadable; {}", entries.status().message(), consequence);
    return std::map<TopicPartition, Offset>{};
}

Result<DirCheckpoints> read_checkpoints(const storage::LogDirectory& directory) {
    using storage::CheckpointKind;
    DirCheckpoints all;
    MILLRACE_TRY_ASSIGN(all.recovery_points,
                        readable_entries(directory, CheckpointKind::RecoveryPoint,
                                         "logs are checked from their start"));
    MILLRACE_TRY_ASSIGN(all.high_watermarks,
                        readable_entries(directory, CheckpointKind::HighWatermark,
                                         "high watermarks are reset to the log start offsets"));
    MILLRACE_TRY_ASSIGN(all.log_starts,
                        readable_entries(directory, CheckpointKind::LogStart,
                                         "log start offsets are reset to the first segments"));
    // The cleaner judges its file itself; here it only says which logs were ever compacted.
    auto cleaned = directory.read_checkpoint(CheckpointKind::Cleaner);
    if (cleaned.ok()) all.cleaned = std::move(cleaned).value();
    return all;
}

Offset at_or_zero(const std::map<TopicPartition, Offset>& map, const TopicPartition& partition) {
    const auto found = map.find(partition);
    return found == map.end() ? Offset(0) : found->second;
}

/// A log with another topic id would be set aside, and an empty one would take its place.
Status load_with_topic_id(env::FileSystem& files, LoadedLog& log, const Uuid& topic_id) {
    if (!topic_id.is_zero()) {
        const std::string& folder = log.job->input().directory;
        const Result<bool> corrected = storage::correct_topic_id(files, folder, topic_id);
        if (corrected.status().errc() == Errc::IoError) return corrected.status();
        if (corrected.ok() && *corrected) log_error(kLog, "{}: corrected a flipped bit in partition.metadata", folder);
    }
    log.job->run();
    return {};
}
}  // namespace

/// What is still to be loaded, shared by the tasks in flight.
struct DirectoryKeeper::Loading {
    struct PerDir {
        std::vector<storage::LogLoadJob::Input> inputs;
        size_t next = 0;
        size_t loaded = 0;
        size_t running = 0;
    };
    std::vector<PerDir> dirs;
    std::set<std::string> futures;  // folders of copies that are being moved here
    std::set<TopicPartition> present;  // with a folder of any kind
    size_t dirs_left = 0;
    Instant next_progress_line{};
    MoveFunction<void()> done;
};

void DirectoryKeeper::load(Topics topics, MoveFunction<void()> done) {
    topics_ = std::move(topics);
    auto loading = std::make_shared<Loading>();
    loading->dirs.resize(kept_.size());
    loading->dirs_left = kept_.size();
    loading->next_progress_line = env_.clock.now() + kProgressInterval;
    loading->done = std::move(done);
    for (const Kept& kept : kept_) {
        if (!kept.online) continue;
        for (const storage::PartitionFolder& folder : kept.directory->folders()) loading->present.insert(folder.partition);
    }
    for (size_t dir = 0; dir < kept_.size(); ++dir) {
        if (!kept_[dir].online) continue;
        if (const Status status = begin_load(*loading, dir); !status.ok()) fail(dir, status);
    }
    topics_.image = nullptr;
    for (size_t dir = 0; dir < kept_.size(); ++dir) start_jobs(loading, dir);
}

Status DirectoryKeeper::begin_load(Loading& loading, size_t dir) {
    storage::LogDirectory& directory = *kept_[dir].directory;
    const std::string& path = opened_.dirs[dir].path;
    MILLRACE_TRY_ASSIGN(DirCheckpoints checkpoints, read_checkpoints(directory));
    MILLRACE_TRY(directory.remove_clean_marker());
    const bool clean = directory.was_clean();
    const std::map<TopicPartition, Offset> durable_ends = std::exchange(kept_[dir].durable_ends, {});
    std::vector<storage::PartitionFolder> folders = directory.folders();
    // Synced and committed records, of a log that should be here and is in no directory, also not as a deleted one.
    const bool sees_all = topics_.image && std::ranges::all_of(kept_, &Kept::online);
    for (const auto& [name, synced] : checkpoints.recovery_points) {
        if (!sees_all || loading.present.contains(name)) continue;
        const metadata::PartitionImage* state = topics_.image->topics.partition(name.topic, name.partition);
        const Offset end = std::min(synced, at_or_zero(checkpoints.high_watermarks, name));
        if (state == nullptr || state->directory_of(config_.node_id) != opened_.dirs[dir].id ||
            end <= at_or_zero(checkpoints.log_starts, name) || topics_.config_for(name.topic)->tiered) {
            continue;
        }
        log_error(kLog, "{}/{} is missing", path, name.to_string());
        const Status created = storage::create_lost_folder(env_.files, path + "/" + name.to_string(), topics_.id_of(name.topic));
        if (created.errc() == Errc::NoSpace) continue;
        MILLRACE_TRY(created);
        folders.push_back({name.to_string(), name});
    }
    for (const storage::PartitionFolder& folder : folders) {
        if (folder.kind == storage::PartitionFolderKind::Delete) {
            shards_.tell(kControlShard, [dir, name = folder.name](Shard& control) {
                control.log_dirs().dirs()[dir]->store->remove_leftover(name);
            });
        }
        const bool future = folder.kind == storage::PartitionFolderKind::Future;
        if (folder.kind != storage::PartitionFolderKind::Live && !future) continue;
        storage::LogLoadJob::Input input;
        input.directory = path + "/" + folder.name;
        input.partition = folder.partition;
        input.config = topics_.config_for(folder.partition.topic);
        input.clean = clean;
        input.recovery_point = at_or_zero(checkpoints.recovery_points, folder.partition);
        if (!future) input.durable_below = at_or_zero(durable_ends, folder.partition);
        input.log_start = at_or_zero(checkpoints.log_starts, folder.partition);
        input.high_watermark = at_or_zero(checkpoints.high_watermarks, folder.partition);
        // A log that is compacted no more still has gaps, also above its line: a cleaning may
        // have been cut short.
        // A copy has those of the log that it was made from.
        if (future || checkpoints.cleaned.contains(folder.partition)) {
            input.cleaned_to = Offset(storage::LogConfig::kForever);
        }
        input.cleaner_checkpoint = at_or_zero(checkpoints.cleaned, folder.partition);
        input.heals = !future && storage::are_files_checked();
        const auto* state = topics_.image ? topics_.image->topics.partition(folder.partition.topic, folder.partition.partition) : nullptr;
        if (state != nullptr) {
            input.replicated = state->replicas.size() > 1;
            input.leader_epoch = state->leader_epoch;
        }
        input.now = env_.clock.wall();
        input.seed = env_.seed ^ std::hash<TopicPartition>{}(folder.partition);
        if (future) loading.futures.insert(input.directory);
        loading.dirs[dir].inputs.push_back(std::move(input));
        logs_found_ += 1;
    }
    for (auto* lines : {&checkpoints.recovery_points, &checkpoints.high_watermarks, &checkpoints.log_starts,
                        &checkpoints.cleaned}) {
        for (const storage::LogLoadJob::Input& input : loading.dirs[dir].inputs) lines->erase(input.partition);
        found_stale_lines_ = found_stale_lines_ || !lines->empty();
    }
    if (const size_t live = loading.dirs[dir].inputs.size(); live > 0) {
        log_info(kLog, "{}: loading {} partitions after {} shutdown", path, live,
                 clean ? "a clean" : "an unclean");
    }
    return {};
}

void DirectoryKeeper::start_jobs(const std::shared_ptr<Loading>& loading, size_t dir) {
    Loading::PerDir& work = loading->dirs[dir];
    const bool online = kept_[dir].online;
    const auto limit = static_cast<size_t>(std::max(1, config_.num_recovery_threads_per_data_dir));
    while (online && work.next < work.inputs.size() && work.running < limit) {
        // The last ones are shared out: one of them may be gigabytes to read back.
        const size_t share = (work.inputs.size() - work.next) / (2 * limit);
        const size_t batch = std::clamp<size_t>(share, 1, kLoadBatch);
        auto logs = std::make_shared<std::vector<LoadedLog>>();
        std::vector<Uuid> ids;
        while (work.next < work.inputs.size() && logs->size() < batch) {
            storage::LogLoadJob::Input& input = work.inputs[work.next++];
            ids.push_back(topics_.id_of(input.partition.topic));
            const bool is_future = loading->futures.contains(input.directory);
            logs->push_back({std::make_unique<storage::LogLoadJob>(env_.files, std::move(input)),
                             is_future});
        }
        ++work.running;
        auto status = std::make_shared<Status>();
        env_.background.run(
            [&files = env_.files, logs, ids, status] {
                for (size_t i = 0; i < ids.size() && status->ok(); ++i) *status = load_with_topic_id(files, (*logs)[i], ids[i]);
            },
            [this, loading, dir, logs, status] {
                if (status->ok()) return hand_over(loading, dir, std::move(*logs));
                fail(dir, *status);
                on_handed_over(loading, dir);
            });
    }
    if (work.running == 0 && (work.next >= work.inputs.size() || !online)) {
        work.next = work.inputs.size();
        if (--loading->dirs_left == 0) {
            env_.timers.post([loading] { loading->done(); });
        }
    }
}

void DirectoryKeeper::hand_over(const std::shared_ptr<Loading>& loading, size_t dir,
                                std::vector<LoadedLog> loaded) {
    logs_read_ += loaded.size();
    std::map<ShardId, std::vector<LoadedLog>> by_owner;
    for (LoadedLog& log : loaded) {
        const TopicPartition& name = log.job->input().partition;
        // By the image, and not the folder: a topic made anew under that name finds the former
        // one's folder on its own shard.
        const Uuid id = shards_.count() > 1 ? topics_.id_of(name.topic) : kZeroUuid;
        by_owner[shards_.owner(id, name.partition)].push_back(std::move(log));
    }
    auto missing = std::make_shared<size_t>(by_owner.size());
    for (auto& [owner, logs] : by_owner) {
        shards_.call<Result<size_t>>(
            owner,
            [dir, logs = std::move(logs)](Shard& shard) mutable {
                return shard.log_dirs().adopt(dir, std::move(logs));
            },
            [this, loading, dir, missing](const Result<size_t>& taken) {
                if (taken.ok()) loading->dirs[dir].loaded += *taken;
                if (!taken.ok()) fail(dir, taken.status());
                if (--*missing == 0) on_handed_over(loading, dir);
            });
    }
}

void DirectoryKeeper::on_handed_over(const std::shared_ptr<Loading>& loading, size_t dir) {
    Loading::PerDir& work = loading->dirs[dir];
    --work.running;
    const Instant now = env_.clock.now();
    if (now >= loading->next_progress_line) {
        loading->next_progress_line = now + kProgressInterval;
        log_info(kLog, "{}: {} of {} partitions loaded", opened_.dirs[dir].path, work.loaded,
                 work.inputs.size());
    }
    start_jobs(loading, dir);
}

}  // namespace millrace::broker
