// tests/sim/volumes.cc: the use of a directory, as the sum of its segments.
#include "sim/volumes.h"

#include <algorithm>

namespace millrace::sim {

void Volumes::resize(const std::string& directory, std::optional<Size> size) {
    sizes_.erase(directory);
    if (size) sizes_[directory] = *size;
}

uint64_t Volumes::log_bytes(const std::string& folder) {
    const auto files = disk_.list(folder);
    if (!files.ok()) return 0;
    uint64_t bytes = 0;
    for (const env::DirectoryEntry& file : *files) {
        if (!file.name.ends_with(".log")) continue;
        const auto info = disk_.stat(folder + "/" + file.name);
        if (info.ok() && *info) bytes += (*info)->size_bytes;
    }
    return bytes;
}

uint64_t Volumes::logs_bytes(const std::string& directory, bool deleted) {
    const auto folders = disk_.list(directory);
    if (!folders.ok()) return 0;
    uint64_t bytes = 0;
    for (const env::DirectoryEntry& folder : *folders) {
        if (!folder.is_directory || folder.name.starts_with("__cluster_metadata")) continue;
        if (deleted || !folder.name.ends_with("-delete"))
            bytes += log_bytes(directory + "/" + folder.name);
    }
    return bytes;
}

uint64_t Volumes::used_bytes(const std::string& directory, const Size& size, bool deleted) {
    if (size.foreign >= size.capacity) return size.capacity;
    return std::min(size.capacity, size.foreign + logs_bytes(directory, deleted));
}

double Volumes::used_percent(const std::string& directory, bool deleted) {
    const auto size = sizes_.find(directory);
    if (size == sizes_.end()) return 0;
    return 100.0 * static_cast<double>(used_bytes(directory, size->second, deleted)) /
           static_cast<double>(size->second.capacity);
}

Result<env::SpaceInfo> Volumes::space(const std::string& path) {
    Result<env::SpaceInfo> whole = disk_.space(path);
    const auto size = sizes_.find(path);
    if (!whole.ok() || size == sizes_.end()) return whole;
    const uint64_t capacity = size->second.capacity;
    return env::SpaceInfo{capacity, capacity - used_bytes(path, size->second, true)};
}

}  // namespace millrace::sim
