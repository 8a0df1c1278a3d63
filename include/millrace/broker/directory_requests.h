// include/millrace/broker/directory_requests.h: what a node has in its log directories, and moves.
//
// Every shard has its own logs in every directory; these put together what all of them say, or bring
// each wish to the shard that owns the partition. `done` is called once on the shard that asked; a
// node that goes away drops it.
// Source: api/KAFKA.md D.7.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"

namespace millrace::broker {

class Shard;

struct LogDescription {
    TopicPartition partition;
    int64_t size_bytes = 0;
    int64_t offset_lag = 0;
    bool is_future = false;  // a copy that is on its way to this directory
};
struct DirectoryDescription {
    std::string path;
    bool online = false;
    bool takes_records = true;  // false: it is full
    int64_t total_bytes = -1;   // of its file system; -1: not known
    int64_t usable_bytes = -1;
    std::vector<LogDescription> logs;  // in order of their partitions
};
/// In the order of log.dirs. `asked`: only these partitions; nothing means all.
void describe_directories(Shard& here, std::optional<std::set<TopicPartition>> asked,
                          MoveFunction<void(std::vector<DirectoryDescription>)> done);

/// How many partition folders the start has read, and of how many.
std::pair<size_t, size_t> logs_read_at_start(const Shard& control);

struct DirectoryMove {
    TopicPartition partition;
    std::string path;
    bool may_rebuild = false;
};
/// See Shard::alter_log_dir; one answer per move, in their order.
void move_to_directories(Shard& here, std::vector<DirectoryMove> moves,
                         MoveFunction<void(std::vector<ErrorCode>)> done);

}  // namespace millrace::broker
