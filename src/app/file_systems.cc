// src/app/file_systems.cc: reads the table of mounts.
#include "app/file_systems.h"

#include <fmt/core.h>

#include <filesystem>
#include <fstream>

#include "millrace/base/text.h"

namespace millrace::app {
namespace {

/// The kernel writes some characters as octal numbers.
std::string as_mount_field(std::string_view path) {
    std::string field;
    for (const char one : path) {
        const bool is_escaped = std::string_view(" \t\n\\").find(one) != std::string_view::npos;
        field += is_escaped ? fmt::format("\\{:03o}", static_cast<int>(one)) : std::string(1, one);
    }
    return field;
}

}  // namespace

MountedFileSystem file_system_of(std::string_view mounts, const std::string& path) {
    const std::string wanted = as_mount_field(path) + "/";
    MountedFileSystem found;
    for (const std::string_view line : split_nonempty(mounts, '\n')) {
        const std::vector<std::string_view> fields = split_all(line, ' ');
        if (fields.size() < 4) continue;
        const std::string place(fields[1]);
        // Of two mounts at one place, the later one hides the other.
        if (place.size() >= found.place.size() && (place == "/" || wanted.starts_with(place + "/")))
            found = {place, std::string(fields[2]), std::string(fields[3])};
    }
    return found;
}

std::string unsupported_kind(const MountedFileSystem& mounted) {
    if (mounted.type != "ext4" && mounted.type != "xfs") return mounted.type;
    for (const std::string_view option : split_nonempty(mounted.options, ',')) {
        if (option == "data=writeback" || option == "nobarrier")
            return fmt::format("{} with {}", mounted.type, option);
    }
    return "";
}

std::vector<std::string> file_system_doubts(const std::vector<std::string>& directories) {
    std::string mounts;
    std::ifstream table("/proc/self/mounts");
    std::getline(table, mounts, '\0');
    std::vector<std::string> doubts;
    for (const std::string& directory : directories) {
        std::error_code error;
        const auto path =
            std::filesystem::weakly_canonical(std::filesystem::absolute(directory, error), error);
        if (error) continue;
        const MountedFileSystem mounted = file_system_of(mounts, path.string());
        // The file is often checked where the node's volume is not mounted.
        if (mounted.place == "/" && !std::filesystem::exists(path, error)) continue;
        if (const std::string kind = unsupported_kind(mounted); !kind.empty())
            doubts.push_back(
                fmt::format("{} is on {}, which is not a supported file system", directory, kind));
    }
    return doubts;
}

}  // namespace millrace::app
