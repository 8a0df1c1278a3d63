// src/format/restored_logs.cc: spreads a restored node's replicas over its log directories.
#include "format/restored_logs.h"

#include <fmt/core.h>

#include <set>

#include "millrace/env/disk.h"
#include "millrace/storage/log_directory.h"

namespace millrace::format {
namespace {

/// An empty file. While it is there, the directory's folders may be overwritten.
std::string restoring_mark(const std::string& log_dir) { return log_dir + "/.restoring"; }

}  // namespace

Status check_restore_target(env::FileSystem& files, const std::string& log_dir) {
    MILLRACE_TRY_ASSIGN(const auto directory, files.stat(log_dir));
    if (!directory) return {};
    MILLRACE_TRY_ASSIGN(const auto mark, files.stat(restoring_mark(log_dir)));
    if (mark) return {};
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(log_dir));
    for (const env::DirectoryEntry& entry : entries) {
        if (!entry.is_directory || storage::is_foreign_entry(entry.name)) continue;
        return {Errc::InvalidInput,
                fmt::format("A restore needs empty directories, but {} contains {}.", log_dir,
                            entry.name)};
    }
    return {};
}

Status write_restored_logs(env::FileSystem& files, const std::string& log_dir,
                           const StorageFormatOptions& options, const tiering::RestorePlan& plan) {
    MILLRACE_TRY(files.open(restoring_mark(log_dir), env::OpenMode::CreateOrOpen).status());
    MILLRACE_TRY(files.sync_directory(log_dir));
    const std::set<std::string> data_dirs(options.log_dirs.begin(), options.log_dirs.end());
    const auto own = data_dirs.find(log_dir);
    if (own == data_dirs.end()) return {};
    const auto place = static_cast<size_t>(std::distance(data_dirs.begin(), own));
    std::vector<const storage::LogSeed*> seeds;
    size_t hosted = 0;
    for (const storage::LogSeed& log : plan.logs) {
        const auto* state = plan.image.topics.partition(log.topic_id, log.partition.partition);
        if (!state->has_replica(options.node_id)) continue;
        if (hosted++ % data_dirs.size() == place) seeds.push_back(&log);
    }
    return seeds.empty() ? Status() : storage::write_log_seeds(files, log_dir, seeds);
}

Status end_restore(env::FileSystem& files, const std::string& log_dir) {
    return files.remove(restoring_mark(log_dir));
}

}  // namespace millrace::format
