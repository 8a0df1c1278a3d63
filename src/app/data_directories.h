// src/app/data_directories.h: the directories of a config, as the disk knows them.
#pragma once

#include "millrace/config/config.h"

namespace millrace::env {
class FileSystem;
}

namespace millrace::app {

/// Two entries may be one directory by way of a symbolic link or "..": metadata.log.dir takes the
/// spelling of the entry of log.dirs that it is. Throws cli::Failure when two of log.dirs are one.
void unify_directories(config::BrokerConfig& config);

/// Whether formatting can lose nothing: every directory is missing, or has only what any disk and
/// any file manager puts there.
bool directories_are_empty(env::FileSystem& files, const config::BrokerConfig& config);

/// The entry of log.dirs that is `path` or contains it, unless in a hidden folder. Otherwise empty.
std::string log_directory_around(const config::BrokerConfig& config, const std::string& path);

}  // namespace millrace::app
