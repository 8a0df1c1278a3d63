// src/quorum/log_check.h: finds damage in the files of the metadata log. It changes nothing.
//
// No checksum covers a batch's offset and epoch. In this log both follow from the neighbours:
// offsets have no gaps, and the epoch rises exactly at the batches that have a LeaderChange record.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/result.h"
#include "millrace/env/disk.h"

namespace millrace::quorum {

/// A batch that claims more bytes is damaged.
inline constexpr int64_t kCheckedBatchBytesMax = int64_t{64} * 1024 * 1024;

struct SegmentName {
    Offset base;
    std::string name;
};

/// Where a batch begins, or should begin.
struct LogPlace {
    size_t segment = 0;  // index into LogCheck::segments
    uint64_t position = 0;
    Offset offset{0};
};

struct LogFault {
    enum class Kind : uint8_t {
        Unreadable,  // bytes are wrong or missing; above the synced mark this is a torn tail
        Misplaced,   // a batch with a valid checksum has a wrong offset or epoch
        Doubtful,    // an unknown format, or an epoch that only another file contradicts
        Refused,     // the device cannot read the batch; this is never a torn tail
    };
    Kind kind = Kind::Unreadable;
    LogPlace place;  // everything before it is intact
    std::string text;
    bool was_synced = false;
};

struct LogCheck {
    std::vector<SegmentName> segments;
    std::optional<LogFault> fault;  // the first
    /// From the last readable LeaderChange or Voters record, which may lie after the fault.
    std::vector<NodeId> voters;
    bool has_voters_record = false;
    bool has_mark = false;        // one that is readable and fits the log
    bool may_miss_voters = true;  // a later such record may be lost
};

/// Reads all segments. `known_epoch` is that of quorum-state. Blocking.
Result<LogCheck> check_log(env::FileSystem& files, const std::string& directory,
                           std::optional<LeaderEpoch> known_epoch);

/// Bytes that the device refuses to read are damage of that file, like bytes that are wrong: this
/// turns the IoError of a read into Corrupt.
Status as_damage(const Status& read, const std::string& path);
template <class T>
Result<T> as_damage(Result<T> read, const std::string& path) {
    if (read.ok()) return read;
    return as_damage(read.status(), path);
}

/// Reads all of a snapshot. Corrupt: a batch is damaged or unreadable, or the footer is missing.
Status check_snapshot(env::FileSystem& files, const std::string& path);

}  // namespace millrace::quorum
