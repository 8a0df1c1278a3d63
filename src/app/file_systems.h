// src/app/file_systems.h: whether the log directories are on a supported file system.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace millrace::app {

struct MountedFileSystem {
    std::string place;
    std::string type;  // empty: not known
    std::string options;
};

/// `mounts` has the format of /proc/self/mounts. `path` is absolute and has no symbolic link.
MountedFileSystem file_system_of(std::string_view mounts, const std::string& path);
/// Such as "nfs4" or "ext4 with data=writeback". Empty if it is supported.
std::string unsupported_kind(const MountedFileSystem& mounted);
/// A sentence for each of these directories on this machine that is on another one.
std::vector<std::string> file_system_doubts(const std::vector<std::string>& directories);

}  // namespace millrace::app
