// include/millrace/broker/log_dirs.h: the node's log directories, as one shard has them.
//
// Each shard keeps its own logs in every directory (one storage::LogStore each), knows which of them
// are online and how much room they have. What a directory has once, its lock, its checkpoint files
// and the judgement that it failed, is the business of broker/directory_keeper on the control shard;
// fail() and checkpoint() go there.
// Owner: node/running_shard, on the shard's thread. Promises: a directory that failed once is never
// touched again, from the call of fail() on here, and soon on the other shards.
// Sources: kafka.log.LogManager; storage/KAFKA.md F.6-F.8, 3.8, 3.9.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/base/reply.h"
#include "millrace/base/result.h"
#include "millrace/base/uuid.h"
#include "millrace/config/config.h"
#include "millrace/env/disk.h"
#include "millrace/env/env.h"
#include "millrace/storage/free_space.h"
#include "millrace/storage/log_directory.h"
#include "millrace/storage/log_store.h"

namespace millrace::broker {

class Shards;

struct LogDir {
    Uuid id;
    std::string path;
    std::unique_ptr<storage::LogStore> store;    // of this shard; null when it could not be opened
    bool online = false;
    std::string failure;                         // why it is offline
    storage::FreeSpace space;
    std::shared_ptr<env::SpaceReserve> reserve;  // null where the disk cannot
    uint64_t reserve_seen = 0;                   // its size when the space was measured
    bool filling_reserve = false;
    bool reserves_bytes = true;                  // false: the file system cannot set blocks aside
    size_t damaged_journals = 0;                 // at this start
};

/// What a shard is told at its start; the same for all of them.
struct OpenedDirs {
    struct Dir {
        Uuid id;
        std::string path;
        bool online = false;
        std::string failure;
        std::shared_ptr<env::SpaceReserve> reserve;
        size_t damaged_journals = 0;
    };
    std::string cluster_id;
    std::vector<Dir> dirs;  // in the order of log.dirs, everywhere
};

/// A folder that the background has read, on its way to the shard that owns the partition.
struct LoadedLog {
    std::unique_ptr<storage::LogLoadJob> job;
    bool is_future = false;  // a copy that was being moved here
};

/// What one shard has closed in one directory.
struct ClosedDir {
    Status status;
    std::vector<storage::CheckpointEntry> recovery_points;
    std::vector<storage::CheckpointEntry> log_starts;
    std::vector<storage::CheckpointEntry> high_watermarks;
    bool any_damaged = false;
};

class LogDirs {
  public:
    struct Events {
        MoveFunction<void(LogDir&)> on_offline = [](LogDir&) {};        // after a failure
        MoveFunction<void(LogDir&)> on_space_changed = [](LogDir&) {};  // it takes less, or more
    };
    /// All references outlive it. The first look at the free space blocks.
    LogDirs(const env::Env& env, const config::BrokerConfig& config, Shards& shards,
            const OpenedDirs& opened, Events events);
    ~LogDirs();
    LogDirs(const LogDirs&) = delete;
    LogDirs& operator=(const LogDirs&) = delete;

    const std::string& cluster_id() const { return cluster_id_; }
    std::vector<std::unique_ptr<LogDir>>& dirs() { return dirs_; }
    const std::vector<std::unique_ptr<LogDir>>& dirs() const { return dirs_; }
    LogDir* find(const Uuid& id);
    LogDir* find_path(const std::string& path);
    bool any_offline() const;
    /// The directory for a new partition: the online one with the fewest partitions.
    LogDir* choose(const std::vector<std::string>& cordoned);
    /// `path`: of the directory, or of something in it.
    void fail(const std::string& path, const Status& status);
    /// Replaces the checkpoint files of that kind, soon, with the lines of all shards.
    void checkpoint(storage::CheckpointKind kind);

    // --- stale checkpoint lines (log_dir_lines.cc)
    // Checkpoint files name partitions without a topic id. After a crash a log would get the offsets of an
    // earlier log of its name, so none is created while such a line may be on disk.
    /// A log of this shard was removed, or a topic deleted: rewrites the files without its lines.
    void remove_lines(const TopicPartition& name);
    void remove_lines_of_topic(const std::string& topic);
    bool may_have_stale_lines(const TopicPartition& name) const;
    /// `listener` runs whenever may_have_stale_lines() became false for some names.
    void on_lines_removed(MoveFunction<void()> listener) { on_lines_removed_ = std::move(listener); }
    /// During a start every name may have stale lines, and the node rewrites the files once for all shards.
    void begin_start() { starting_ = true; }
    /// Whether logs were removed so far. The caller rewrites the files before end_start().
    bool take_removals() { return !std::exchange(lines_to_remove_, {}).empty(); }
    void end_start();

    // --- free space (log_dir_space.cc)
    /// Whether so many bytes more may be written there for that use; counts them. Costs a few
    /// comparisons, and a look at the file system where much was written since the last one.
    storage::Room room_for(const Uuid& directory, storage::SpaceUse use, size_t bytes);
    void measure(LogDir& dir);
    /// Whether there are inodes for a new log, and for a new segment that lets retention delete the last one.
    bool has_files_for_log(LogDir& dir, storage::SpaceUse use);
    bool has_files_for_roll(const Uuid& directory);
    /// Some directory takes no records.
    bool any_full() const;

    /// Periodic work, called by log_maintenance.
    void tick();
    Instant wake_at() const;

    // --- for DirectoryKeeper; directories by their place in dirs()
    void take_offline(size_t dir, const std::string& reason);
    /// How many of them are logs now. A failure is the directory's; one whose durable bytes are
    /// damaged is kept aside as Log::damaged and the others serve (Kafka: the directory goes).
    Result<size_t> adopt(size_t dir, std::vector<LoadedLog> loaded);
    /// Nothing for a directory that is offline here.
    std::vector<std::optional<std::vector<storage::CheckpointEntry>>> lines(
        storage::CheckpointKind kind) const;
    /// Bytes of each topic in a directory.
    std::map<std::string, uint64_t> topic_sizes(size_t dir);
    /// Closes the logs, in the background, all directories side by side.
    void close(Reply<std::vector<ClosedDir>> done);

  private:
    void open_store(LogDir& dir);
    storage::JournalOptions journal_options(const LogDir& dir) const;
    void request_line_removal();
    void keep_reserve(LogDir& dir);
    void tell_space(size_t dir);
    size_t place_of(const LogDir& dir) const;

    env::Env env_;
    const config::BrokerConfig& config_;
    Shards& shards_;
    Events events_;
    const ShardId here_;
    std::string cluster_id_;
    std::vector<std::unique_ptr<LogDir>> dirs_;
    bool opening_ = true;   // inside the constructor
    uint64_t written_ = 0;  // bytes of records, all directories; others write as much, we assume
    std::set<TopicPartition> lines_to_remove_;  // partition -1: the whole topic
    std::set<TopicPartition> lines_being_removed_;
    MoveFunction<void()> on_lines_removed_ = [] {};
    bool starting_ = false;
    Lifetime alive_;
};

}  // namespace millrace::broker
