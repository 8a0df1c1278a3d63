// src/quorum/log_copies.h: copies of the metadata that a leader replaces on its word alone.
//
// A copy is a folder inside __cluster_metadata-0, with the newest snapshot and the batches after
// it. `quorum recover` can take these files as its source.
#pragma once

#include <optional>
#include <string>

#include "quorum/quorum_log.h"

namespace millrace::quorum {

/// Of whole copies, and again of incomplete ones.
inline constexpr size_t kLogCopiesMax = 8;

struct LogCopy {
    std::string folder;
    bool is_whole = true;  // false: it has damage, or only the truncated batches
};

/// The copy is durable. Removes the oldest ones above the limit. Waits for the device.
/// `cut`: where the log will be truncated. A nearly full disk gets only the batches from there.
Result<LogCopy> keep_log_copy(env::FileSystem& files, QuorumLog& log,
                              std::optional<Offset> cut = {});

}  // namespace millrace::quorum
