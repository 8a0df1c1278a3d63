// tests/sim/damage/file_faults.cc: listing a node's files, and drawing a fault for one of them.
#include "sim/damage/file_faults.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <sstream>

namespace millrace::sim::damage {

namespace {
constexpr std::array<std::string_view, 7> kImplementedFaults = {
    "remove", "empty", "half", "flip", "zero", "older", "unreadable"};
constexpr size_t kFaultBlockBytes = support::SimDisk::kPageBytes;
/// Most pairs that matter have a segment in them.
constexpr size_t kSegmentWeight = 3;
constexpr int kFaultDraws = 20;

bool is_folder(const std::string& path) { return path.ends_with('/'); }
std::string without_slash(const std::string& path) {
    return is_folder(path) ? path.substr(0, path.size() - 1) : path;
}

void copy_folder(Process& node, const std::string& folder, Files& copy) {
    const auto entries = node.disk().list(folder);
    if (!entries.ok()) return;
    copy[folder + "/"];
    for (const env::DirectoryEntry& entry : *entries) {
        const std::string path = folder + "/" + entry.name;
        if (entry.is_directory) copy_folder(node, path, copy);
        if (!entry.is_directory) copy[path] = node.disk().contents(path);
    }
}

bool applies(const std::string& fault, const std::string& path, const std::string& bytes,
             const Files& older) {
    if (fault == "older") {
        const auto copy = older.find(path);
        return copy != older.end() && (is_folder(path) || copy->second != bytes);
    }
    // A log directory that is gone is a replaced disk, which has an episode of its own.
    if (fault == "remove") return !relative_path(path).empty();
    return !bytes.empty();
}

/// Files whose names differ only in their digits are of one kind.
std::string kind_of(const std::string& path) {
    std::string kind = relative_path(path);
    std::erase_if(kind, [](char c) { return c >= '0' && c <= '9'; });
    return kind;
}
}  // namespace

std::string relative_path(const std::string& path) { return path.substr(path.find('/', 1) + 1); }

std::string FileFault::partition() const {
    const std::string relative = relative_path(path);
    const size_t slash = relative.find('/');
    return slash == std::string::npos ? "" : relative.substr(0, slash);
}

std::string FileFault::text() const { return fmt::format("{}:{}:{}", node, name, path); }

Files copy_of(Process& node) {
    Files copy;
    for (const std::string& directory : node.log_dirs())
        copy_folder(node, directory, copy);
    return copy;
}

void put_back(Process& node, const Files& copy, const std::string& folder) {
    support::SimDisk& disk = node.disk();
    disk.erase_folder(without_slash(folder));
    // Folders first: the simulator forbids a new folder that a checkpoint already names.
    for (const bool folders : {true, false}) {
        for (const auto& [path, bytes] : copy) {
            if (!path.starts_with(folder) || is_folder(path) != folders) continue;
            folders ? disk.put_folder(without_slash(path)) : disk.put(path, bytes);
        }
    }
}

FileFaults::FileFaults(World& world) : world_(world), rng_(world.rng().fork()), bits_(world) {
    std::istringstream names(file_fault_names());
    for (std::string name; names >> name;) {
        world_.check(std::ranges::count(kImplementedFaults, name) == 1, "faults.txt",
                     "the simulator lacks the fault " + name);
        names_.push_back(name);
    }
}

/// Each kind of file is as likely as another, and so are its first file, its last, and any.
std::string FileFaults::draw_path(const std::vector<std::string>& paths) {
    std::map<std::string, std::vector<std::string>> by_kind;
    for (const std::string& path : paths)
        by_kind[kind_of(path)].push_back(path);
    std::vector<std::string> kinds;
    for (const auto& [kind, same] : by_kind)
        kinds.insert(kinds.end(), kind.ends_with(".log") ? kSegmentWeight : 1, kind);
    const std::vector<std::string>& same = by_kind[kinds[rng_.below(kinds.size())]];
    const uint64_t where = rng_.below(4);
    return where == 0 ? same.front() : where == 1 ? same.back() : same[rng_.below(same.size())];
}

std::optional<FileFault> FileFaults::strike(Process& node, const Files& older,
                                            const Filter& allows) {
    const Files present = copy_of(node);
    for (int draw = 0; draw < kFaultDraws; ++draw) {
        const std::string name =
            node.state() == Process::State::Down ? names_[rng_.below(names_.size())] : "unreadable";
        std::vector<std::string> paths;
        for (const auto& [path, bytes] : present) {
            if (applies(name, path, bytes, older) && allows(path)) paths.push_back(path);
        }
        if (paths.empty()) continue;
        const std::string path = draw_path(paths);
        FileFault fault{node.site().number, name, path, present.at(path),
                        node.state() != Process::State::Down};
        world_.say("damage: " + fault.text());
        apply(node, fault, older);
        return fault;
    }
    return std::nullopt;
}

void FileFaults::apply(Process& node, const FileFault& fault, const Files& older) {
    support::SimDisk& disk = node.disk();
    const std::string& path = fault.path;
    std::string bytes = fault.bytes_before;
    if (fault.name == "remove") {
        disk.erase_folder(without_slash(path));
    } else if (fault.name == "empty") {
        disk.put(path, "");
    } else if (fault.name == "half") {
        disk.put(path, bytes.substr(0, bytes.size() / 2));
    } else if (fault.name == "flip") {
        bits_.flip_in_file(node, path);
    } else if (fault.name == "zero") {
        std::fill_n(bytes.begin(), std::min(bytes.size(), kFaultBlockBytes), '\0');
        disk.put(path, bytes);
    } else if (fault.name == "older") {
        is_folder(path) ? put_back(node, older, path) : disk.put(path, older.at(path));
    } else {
        disk.make_unreadable(path, rng_.below(bytes.size()));
    }
}

void FileFaults::restore(Process& node, const FileFault& fault) {
    if (is_folder(fault.path)) return node.disk().put_folder(without_slash(fault.path));
    node.disk().put(fault.path, fault.bytes_before);
}

}  // namespace millrace::sim::damage
