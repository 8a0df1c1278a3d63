// src/broker/log_dir_moves.h: replicas on their way between directories of this broker.
//
// Driver of replication::DirectoryMove: fills the future copy from the partition's log, reading on
// env::Background, and changes over on this shard. One copy at a time, so that each replica is done
// as early as it can be (as Kafka's thread does it).
// Owner: broker/shard. Sources: KIP-113, KIP-858; api/KAFKA.md D.7, storage/KAFKA.md F.7.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "millrace/base/lifetime.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/replication/directory_move.h"
#include "millrace/replication/fetcher.h"

namespace millrace::broker {

class LogDirMoves {
  public:
    explicit LogDirMoves(Shard& shard);
    ~LogDirMoves();
    LogDirMoves(const LogDirMoves&) = delete;
    LogDirMoves& operator=(const LogDirMoves&) = delete;

    /// Begins a move to the directory, or ends one where the log lies there already.
    ErrorCode start(Partition& partition, LogDir& to);
    /// A copy of an earlier run was loaded.
    void resume(Partition& partition, LogDir& to, storage::Log& future);
    /// Removes a future log that no move has. It stays as a stray if it may be the last copy.
    Status discard(const LogDir& dir, const storage::Log& future);
    /// The metadata names this directory for the partition. True: it is where a move leads, and
    /// nothing is to be corrected.
    bool on_assigned_directory(const Partition& partition, const Uuid& directory);
    bool moving(const Partition& partition) const;
    /// The partition's log was emptied: what was copied of it goes, too.
    void restart(const Partition& partition);
    /// The partition leaves this broker, and its copy with it.
    void forget(const Uuid& topic_id, PartitionIndex index);
    void on_directory_offline(const LogDir& dir);
    void stop();

  private:
    struct Move {
        uint64_t id;  // a later move of the same partition is another one
        LogDir* to;
        storage::Log* future;
        replication::DirectoryMove machine;
        bool was_aligned = false;
    };
    struct Chunk;
    using Moves = std::map<replication::FetchKey, Move>;

    void add(Partition& partition, LogDir& to, storage::Log& future);
    void schedule();
    void pump();
    /// True: a copy is under way, the others wait.
    bool advance(const replication::FetchKey& key, Move& move);
    int64_t behind(Partition& partition, const Move& move) const;
    bool align(Partition& partition, Move& move);
    void copy(const replication::FetchKey& key, Partition& partition, Move& move);
    void load(const replication::FetchKey& key, uint64_t id, const storage::MissingBytes& missing);
    void on_chunk(const std::shared_ptr<Chunk>& chunk);
    bool append(Move& move, const Partition& partition, const Buffer& bytes, bool may_defer);
    void write(const replication::FetchKey& key, Move& move);
    void flush(const replication::FetchKey& key, Move& move);
    void assign(const replication::FetchKey& key, Move& move);
    bool finish(const replication::FetchKey& key, Partition& partition, Move& move);
    bool has_room(const LogDir& to, size_t bytes);
    Status copy_rest(Partition& partition, Move& move);
    void drop(Moves::iterator at);
    void drop_later(const replication::FetchKey& key, uint64_t id);
    void fail(const LogDir& dir, const Status& status);
    Move* find(const replication::FetchKey& key, uint64_t id);

    Shard& shard_;
    Moves moves_;
    uint64_t next_id_ = 1;
    env::TimerId timer_ = 0;
    bool without_room_ = false;  // a move waits for space in its directory
    bool copying_ = false;
    size_t loads_ = 0;           // of what the next read's look-up needs
    bool scheduled_ = false;
    Lifetime alive_;
};

}  // namespace millrace::broker
