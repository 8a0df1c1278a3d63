// include/millrace/storage/record_removal.h: the one way in which records leave a log.
//
// Each caller names its reason, and the reason decides whether the bytes are deleted or set aside
// (set_aside.h). `dev tidy` refuses other callers of the operations below these functions.
#pragma once

#include "millrace/storage/log.h"

namespace millrace::storage {

class LogStore;

enum class RemovalReason : uint8_t {
    Retention,   // this replica's own
    Compaction,  // also a snapshot of the metadata log
    Order,       // of a user or an operator
    Upload,      // the object store has the records
    Uncommitted,
    LocalCopy,  // this broker has the records in another file
    /// Another node or a single file says so. The records are set aside.
    OneWitness,
};

struct Removal {
    RemovalReason reason = RemovalReason::OneWitness;
    WallMs now;
    /// Setting aside renames whole segments. It copies a part of one only within this space.
    uint64_t spare_bytes = 0;
    /// Without space for that part, remove_from() changes nothing and gives Busy.
    bool may_wait = false;
    /// remove_below() may begin a segment also without that space.
    bool may_roll = false;

    bool sets_aside() const { return reason == RemovalReason::OneWitness; }
};

/// Truncates the log. False if it already ends there or before.
Result<bool> remove_from(Log& log, Offset offset, const Removal& removal);
/// Raises the log start offset; see Log::advance_start().
Result<ErrorCode> remove_below(Log& log, Offset offset, const Removal& removal);
/// The log starts at its end, and remembers its producers.
Status remove_all(Log& log, const Removal& removal);
/// Empties the log, which continues at `offset`. It takes the producers before that offset from
/// `producers`, which may be the log itself.
Status restart_at(Log& log, Offset offset, const Removal& removal, const Log* producers = nullptr);
/// The same for a tiered log; see Log::begin_at().
Status restart_at(Log& log, const LogBeginning& beginning, const Removal& removal);
/// Closes the log. Its directory is deleted at `due`, or gets the suffix -stray.
Status remove_log(LogStore& store, const TopicPartition& partition, RemovalReason reason,
                  Instant due = {});
/// The same for a future log.
Status remove_future_log(LogStore& store, const TopicPartition& partition, RemovalReason reason,
                         Instant due);
/// The same for a log that an operator has declared wrong. No repair takes its records.
Status reject_log(LogStore& store, const TopicPartition& partition);

/// Whether the log's files show that it had the records before its start, and has deleted them.
bool is_start_deliberate(const Log& log);
/// Whether this replica's retention would delete its records below `start`, if a segment ended
/// there. `leader_end` may be ahead of the log. May wait for the device.
bool retention_explains(Log& log, Offset start, Offset leader_end, WallMs now);

}  // namespace millrace::storage
