// src/app/data_directories.cc: compares paths on the disk, and looks for anything worth keeping.
#include "app/data_directories.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>

#include "cli/cli.h"
#include "millrace/base/text.h"
#include "millrace/env/disk.h"
#include "millrace/storage/log_directory.h"

namespace millrace::app {

namespace {

/// Links and ".." resolved as far as the path exists; the text itself where the disk refuses.
std::string place_of(const std::string& path) {
    std::error_code error;
    const auto place = std::filesystem::weakly_canonical(std::filesystem::absolute(path), error);
    return error ? path : place.string();
}

}  // namespace

void unify_directories(config::BrokerConfig& config) {
    std::map<std::string, std::string> spelled;  // place on the disk -> entry of log.dirs
    for (const std::string& dir : config.log_dirs) {
        const auto [first, is_new] = spelled.emplace(place_of(dir), dir);
        if (!is_new) {
            throw cli::Failure{
                cli::kUsage,
                fmt::format("log.dirs lists the same directory twice: {} and {}", first->second, dir),
                "Remove one of the two entries."};
        }
    }
    const auto found = spelled.find(place_of(config.metadata_log_dir));
    if (found != spelled.end()) config.metadata_log_dir = found->second;
}

std::string log_directory_around(const config::BrokerConfig& config, const std::string& path) {
    // Only as text: a call to a store on a network share may never return.
    const auto folder = [](const std::string& text) {
        return std::string(trimmed_end(std::filesystem::absolute(text).lexically_normal().native(), "/")) + "/";
    };
    const std::string place = folder(path);
    for (const std::string& dir : config.log_dirs) {
        for (const std::string& start : {folder(dir), folder(place_of(dir))}) {
            if (place.starts_with(start) && !place.substr(start.size()).starts_with('.')) return dir;
        }
    }
    return {};
}

bool directories_are_empty(env::FileSystem& files, const config::BrokerConfig& config) {
    const std::vector<std::string> all = config.all_directories();
    return std::all_of(all.begin(), all.end(), [&](const std::string& path) {
        const auto entries = files.list(path);
        return !entries.ok() ||
               std::all_of(entries->begin(), entries->end(), [](const env::DirectoryEntry& entry) {
                   return storage::is_foreign_entry(entry.name);
               });
    });
}

}  // namespace millrace::app
