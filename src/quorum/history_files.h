// src/quorum/history_files.h: what a node remembers of its history beside the metadata log.
//
// A lost or damaged file only makes a part of the history unknown. See src/storage/FORMATS.md.
#pragma once

#include <optional>
#include <string>

#include "millrace/base/result.h"
#include "millrace/env/disk.h"
#include "millrace/raft/history.h"
#include "millrace/raft/messages.h"

namespace millrace::quorum {

inline constexpr const char* kRefusalFile = "start-refused-v1";
inline constexpr const char* kRejoinAdvice =
    "If the other nodes have the right metadata, run on this node: millrace quorum recover "
    "--rejoin -c CONFIG";
inline constexpr const char* kRecoverAdvice =
    "If this node has the right metadata, stop all nodes and see: millrace quorum recover --help";

/// The start of a refusal. The recovery's epoch follows.
inline constexpr std::string_view kLeftOutIn =
    "the quorum was recovered without this node in epoch ";

struct StoredHistory {
    raft::History history{};
    raft::EpochEndOffset committed{};
    WallMs last_contact{0};  // with another node
    /// The voters that a recovery has left out, and until when they are told so.
    raft::VoterSet lost_voters{};
    WallMs tell_until{0};
    bool has_origin_file = false;
};

Result<StoredHistory> load_history(env::FileSystem& files, const std::string& directory);
/// The origin and the lost voters. Waits for the device.
Status store_origin(env::FileSystem& files, const std::string& directory,
                    const StoredHistory& stored);
/// The history and the committed offset. The caller syncs the returned file.
Result<std::shared_ptr<env::File>> store_progress(env::FileSystem& files,
                                                  const std::string& directory,
                                                  const StoredHistory& stored);

/// Why the node must not start. Nothing if it may.
Result<std::optional<std::string>> read_refusal(env::FileSystem& files,
                                                const std::string& directory);
/// Waits for the device.
Status store_refusal(env::FileSystem& files, const std::string& directory,
                     const std::string& reason);

}  // namespace millrace::quorum
