// src/quorum/log_repair.h: opens a metadata log that may be damaged, so that it can be fetched
// again.
//
// The intact beginning stays. The other files get the suffix ".N.damaged". Before that, a file
// notes the loss, and it stays until the node has caught up. See "The metadata log" in
// src/storage/FORMATS.md.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "quorum/quorum_log.h"

namespace millrace::quorum {

/// Damaged versions of one file. More than one arises only if the node has not caught up in
/// between.
inline constexpr int kDamagedCopiesMax = 4;

/// QuorumLog::open, after setting damage aside. Corrupt: no other voter can have the records.
/// Blocking.
Result<std::unique_ptr<QuorumLog>> open_repaired_log(env::Env& env,
                                                     const QuorumDriverConfig& config,
                                                     const std::function<void(Status)>& on_failure);

/// What the note of a loss and the operator's permission allow.
Result<raft::Participation> read_participation(env::FileSystem& files,
                                               const std::string& directory);
/// Writes that note. Blocking.
Status store_loss(env::FileSystem& files, const std::string& directory);
/// Removes both. Blocking.
Status forget_loss(env::FileSystem& files, const std::string& directory);
/// What a controller that has lost records waits for, and what an operator can do.
std::string advice_after_loss(const std::string& directory, raft::Participation participation);

}  // namespace millrace::quorum
