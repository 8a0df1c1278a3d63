// src/quorum/synced_mark.h: up to where the metadata log is known to have been synced.
//
// The log directory's checkpoints have no line for the metadata log, so it has this small file of
// its own. What lies below the mark was acknowledged: damage there is no torn tail. The offset goes
// with the epoch of the record before it, because in Raft the two name all that comes before.
//
// Written in place: any older version is true as well, but protects fewer records. Its
// name ends the way it does because Kafka, when it loads the log, removes every such file, and
// Kafka does not lower the mark before it cuts the log.
#pragma once

#include <optional>
#include <string>

#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/storage/leader_epochs.h"

namespace millrace::env {
class FileSystem;
}

namespace millrace::quorum {

/// Nothing is known to have been synced.
inline constexpr storage::EpochEnd kNoSyncedMark{LeaderEpoch(0), Offset(0)};

enum class MarkDurability {
    Synced,    // before the log is cut below the old mark; blocking
    Buffered,  // a crash of the machine may bring an older mark back
};

std::string synced_mark_path(const std::string& directory);
/// The refusal to start with damage below the mark.
Status synced_records_error(const std::string& directory, const std::string& damage, Offset from);
/// Nothing when there is no file, or (with a warning) none that can be read.
Result<std::optional<storage::EpochEnd>> read_synced_mark(env::FileSystem& files,
                                                          const std::string& directory);
Status write_synced_mark(env::FileSystem& files, const std::string& directory,
                         const storage::EpochEnd& mark, MarkDurability durability);
/// Syncs the mark that was last written, without blocking. Its name must be synced already.
void sync_synced_mark(env::FileSystem& files, const std::string& directory,
                      MoveFunction<void(Status)> done);

}  // namespace millrace::quorum
