// include/millrace/broker/directory_keeper.h: what a log directory has once for the whole node.
//
// Lock and identity, the start's reading of all folders, the checkpoint files, the verdict that a
// directory failed, and the marker of a clean stop. The logs themselves lie with the shards
// (LogDirs): what was read goes to the owner of its partition, the lines of the files come from all.
// Owner: node/node, on the control shard. Promises: a directory is locked while open; the clean
// marker is gone before the first write and back only after every log closed; the loss of the last
// directory or of the metadata one is fatal.
// Sources: kafka.log.LogManager; storage/KAFKA.md F.6-F.8, 3.8, 3.9, broker/KAFKA.md 3.1.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/broker/cleaner_turns.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/broker/shards.h"
#include "millrace/metadata/image.h"

namespace millrace::broker {

class DirectoryKeeper {
  public:
    struct Events {
        MoveFunction<void()> on_offline = [] {};  // one failed while running: tell the controller
        MoveFunction<void(const Status&)> on_fatal = [](const Status&) {};  // nothing to serve from
    };
    DirectoryKeeper(const env::Env& env, const config::BrokerConfig& config, Shards& shards, Events events);
    ~DirectoryKeeper() { alive_.end(); }
    DirectoryKeeper(const DirectoryKeeper&) = delete;
    DirectoryKeeper& operator=(const DirectoryKeeper&) = delete;

    /// Locks and scans every directory, reads its meta.properties and replays its journals. Blocking.
    Status open();
    const OpenedDirs& opened() const { return opened_; }
    const std::string& cluster_id() const { return opened_.cluster_id; }
    /// Directory that holds the metadata log.
    Uuid metadata_directory_id() const { return metadata_directory_id_; }
    /// Broker epoch of the last clean stop, when all directories agree on having stopped cleanly.
    int64_t previous_broker_epoch() const;
    std::vector<Uuid> online_ids() const;   // sorted
    std::vector<Uuid> offline_ids() const;  // sorted; those whose id could be read

    /// What the start knows of a topic while its logs are read.
    struct Topics {
        /// Settings for its logs.
        std::function<std::shared_ptr<const storage::LogConfig>(const std::string&)> config_for;
        /// By the image; zero when there is none of that name.
        std::function<Uuid(const std::string&)> id_of;
        metadata::ImagePtr image;  // at the start of the load; may be null
    };
    /// Reads every partition folder, on env::Background, all directories side by side, and gives
    /// it to the shard that owns the partition; `done` when all are there.
    void load(Topics topics, MoveFunction<void()> done);
    std::pair<size_t, size_t> logs_read() const { return {logs_read_, logs_found_}; }

    /// By the place in opened().dirs.
    void fail(size_t dir, const Status& status);
    void checkpoint(storage::CheckpointKind kind);
    /// Rewrites all checkpoint files. At `done` no online directory has a line of a log that was removed
    /// before this call, or of a topic that the caller's image lacks.
    void remove_stale_lines(Reply<bool> done);
    /// Whether load() found a line without a folder.
    bool found_stale_lines() const { return found_stale_lines_; }

    /// Lines of the cleaner-offset-checkpoints, by directory id.
    using CleanerLines = std::map<Uuid, std::vector<storage::CheckpointEntry>>;
    /// What an earlier run left. Each cleaner takes those of its logs, and tells them once at least.
    const CleanerLines& cleaner_lines();
    /// `lines`: all that this shard's cleaner has in these directories. `done` when they are written.
    void write_cleaner_lines(ShardId from, CleanerLines lines, Reply<bool> done);
    CleanerTurns& cleaner_turns() { return cleaner_turns_; }

    /// Clean stop: every shard closes its logs, then come the checkpoints and the clean marker.
    void close(int64_t broker_epoch, MoveFunction<void()> done);

  private:
    struct Kept {
        std::unique_ptr<storage::LogDirectory> directory;  // null when it could not be opened
        bool online = false;
        std::string failure;
        std::map<TopicPartition, Offset> durable_ends;  // by its journals, until the load
    };
    struct Loading;
    using Lines = std::vector<storage::CheckpointEntry>;
    using LinesByDir = std::vector<std::optional<Lines>>;  // nothing: the file stays as it is
    using Files = std::vector<std::pair<storage::CheckpointKind, LinesByDir>>;
    struct Waiting {
        std::vector<Reply<bool>> replies;
        ~Waiting();
    };

    Status open_one(OpenedDirs::Dir& dir, Kept& kept);
    Status replay_journals(OpenedDirs::Dir& dir, Kept& kept);
    std::vector<Uuid> ids(bool online) const;
    void end_without(size_t dir, const Status& cause);
    Status begin_load(Loading& loading, size_t dir);
    void start_jobs(const std::shared_ptr<Loading>& loading, size_t dir);
    void hand_over(const std::shared_ptr<Loading>& loading, size_t dir,
                   std::vector<LoadedLog> loaded);
    void on_handed_over(const std::shared_ptr<Loading>& loading, size_t dir);
    void write_next_checkpoint();
    void gather(const std::vector<storage::CheckpointKind>& kinds, MoveFunction<void(Files)> done);
    void write_all_checkpoints();
    void keep_cleaner_lines_of(const LinesByDir& logs);
    void write_files(Files files, std::shared_ptr<Waiting> waiting);
    LinesByDir changed_cleaner_lines();
    Lines merged(std::vector<Lines> of_shards) const;
    void end_close(size_t dir, int64_t broker_epoch,
                   const std::vector<std::vector<ClosedDir>>& of_shards);

    env::Env env_;
    const config::BrokerConfig& config_;
    Shards& shards_;
    Events events_;
    OpenedDirs opened_;
    std::vector<Kept> kept_;  // beside opened_.dirs
    Topics topics_;
    size_t logs_found_ = 0;
    size_t logs_read_ = 0;
    Uuid metadata_directory_id_;
    std::unique_ptr<env::FileLock> metadata_lock_;  // where metadata.log.dir is none of log.dirs
    std::vector<storage::CheckpointKind> queued_;   // checkpoints to write, each kind once
    bool writing_ = false;                          // one is in the background right now
    bool cleaner_lines_read_ = false;
    CleanerLines former_cleaner_lines_;             // until every cleaner has told its own
    std::map<ShardId, CleanerLines> cleaner_lines_;
    std::set<Uuid> cleaner_changed_;                // directories whose file is to be written
    CleanerTurns cleaner_turns_;
    std::shared_ptr<Waiting> cleaners_waiting_ = std::make_shared<Waiting>();
    std::shared_ptr<Waiting> removals_waiting_ = std::make_shared<Waiting>();
    bool found_stale_lines_ = false;
    MoveFunction<void()> after_write_;  // a close that waits for the write in the background
    Lifetime alive_;
};

}  // namespace millrace::broker
