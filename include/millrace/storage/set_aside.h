// include/millrace/storage/set_aside.h: bytes that left a log, and are kept for an operator.
//
// They are files in the log directory itself, which Apache Kafka ignores:
// OFFSET.TIME.TOPIC-PARTITION.aside.log, in the format of a segment. A file whose records may come
// back (aside_reader.h) has the field v1+TOPICID after its time.
#pragma once

#include <string>
#include <vector>

#include "millrace/env/disk.h"
#include "millrace/storage/log.h"

namespace millrace::storage {

struct SetAsideFile {
    std::string path;
    std::string topic;  // cut to 190 bytes, or to 170 beside a topic id
    WallMs time;
    uint64_t bytes = 0;
};

std::string set_aside_path(const std::string& folder, const TopicPartition& partition, Offset base,
                           WallMs now);

/// The same for whole batches of a log, which may come back.
std::string returnable_path(const Log::State& log, Offset base, WallMs now);
std::string returnable_ending(const TopicPartition& partition, const Uuid& topic_id);

/// Truncates the log, and keeps the removed batches. Whole segments are renamed. The rest of the
/// segment at `offset` is copied if it is no larger than `copy_bytes_max`. Waits for the device.
Status truncate_and_set_aside(Log& log, Offset offset, uint64_t copy_bytes_max, WallMs now,
                              bool may_wait = false);

/// Deletes the files from before `oldest`, and then the oldest ones above `bytes_max`. Returns the
/// others. Blocking.
Result<std::vector<SetAsideFile>> expire_set_aside(env::FileSystem& files,
                                                   const std::string& log_dir, WallMs oldest,
                                                   uint64_t bytes_max);

/// Appends [from, to) of `source` to `target`, in bounded memory.
Status append_file_part(FileSource& source, uint64_t from, uint64_t to, env::File& target);

}  // namespace millrace::storage
