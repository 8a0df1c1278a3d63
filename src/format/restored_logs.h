// src/format/restored_logs.h: the part of a format that writes a restored node's replicas.
#pragma once

#include <string>

#include "millrace/format/storage_format.h"
#include "millrace/tiering/restore.h"

namespace millrace::format {

/// InvalidInput if the directory has folders, unless an interrupted restore left them.
Status check_restore_target(env::FileSystem& files, const std::string& log_dir);

/// Writes this directory's share of the node's replicas. It may be repeated.
Status write_restored_logs(env::FileSystem& files, const std::string& log_dir,
                           const StorageFormatOptions& options, const tiering::RestorePlan& plan);

/// REQUIRES: write_restored_logs() succeeded, and the directory is formatted.
Status end_restore(env::FileSystem& files, const std::string& log_dir);

}  // namespace millrace::format
