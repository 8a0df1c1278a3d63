// include/millrace/storage/segment_age.h: when a record was appended at the latest.
//
// Record timestamps are the producer's. The only time that the broker itself leaves in a log is the
// modification time of each segment's file.
#pragma once

#include <string>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/env/disk.h"
#include "millrace/storage/log.h"

namespace millrace::storage {

struct SegmentPath {
    Offset base;
    std::string path;
};

/// The segment that holds `offset`; the first one if the offset is below all. On the log's shard.
SegmentPath segment_holding(const Log& log, Offset offset);

/// No record of this segment was appended later; at most `now`, also if the file is gone. Blocking,
/// on any thread.
Result<WallMs> last_append_time(env::FileSystem& files, const std::string& path, WallMs now);

}  // namespace millrace::storage
