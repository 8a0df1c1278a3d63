// include/millrace/quorum/stopped_log.h: reads and replaces the metadata log of a node that does
// not run.
//
// The caller holds the lock of the log directory. All functions wait for the device. A replacement
// moves the old files to a subdirectory. The node refuses to start until it is complete, and the
// same call completes it after an interruption.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "millrace/quorum/quorum_driver.h"
#include "millrace/raft/history.h"

namespace millrace::quorum {

struct StoppedLog {
    raft::EpochEndOffset end{};
    /// As far as the node knew that its log is committed.
    raft::EpochEndOffset committed{};
    raft::History history{};
    raft::VoterSet voters{};     // empty in a static quorum
    std::string damage{};        // why synced records after `end` cannot be read
    LeaderEpoch left_out_in{0};  // the epoch of a recovery without this node, if one is known
};

/// Gives the record values of the newest intact snapshot, and of all intact batches after it. The
/// last of those may be uncommitted. Busy during a replacement.
Result<StoppedLog> read_stopped_log(env::FileSystem& files, const std::string& log_dir,
                                    const std::function<Status(const Buffer&)>& on_record);

/// The first snapshot of a new history.
struct RecoveredLog {
    raft::Origin origin{};
    Offset end_offset{0};
    raft::VoterSet voters{};
    raft::VoterSet lost_voters{};
    std::vector<Buffer> records{};

    std::string id() const;
};

/// Whether replace_log() has begun or ended for this recovery.
Result<bool> has_begun(env::FileSystem& files, const std::string& log_dir, const RecoveredLog& log);
/// Returns the directory with the old files.
Result<std::string> replace_log(env::FileSystem& files, const std::string& log_dir,
                                const RecoveredLog& log, WallMs now);
/// The same, for a node that is to fetch the whole log. It does not vote until it has.
Result<std::string> empty_log(env::FileSystem& files, const std::string& log_dir, WallMs now);

}  // namespace millrace::quorum
