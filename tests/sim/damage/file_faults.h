// tests/sim/damage/file_faults.h: the faults of tests/chaos/faults.txt, on any file of a node.
//
// The files are found by listing the node's directories, so a new kind of file is covered without a
// change here.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sim/damage/faults.h"

namespace millrace::sim::damage {

/// Those of faults.txt, separated by spaces. The build gives them to main.cc.
const char* file_fault_names();

struct FileFault {
    int node = 0;
    std::string name;  // in faults.txt
    std::string path;  // that of a folder ends in a slash
    std::string bytes_before;
    bool is_under_running_node = false;

    /// "topic-0" for a partition's folder and its files; empty for the log directory's own files.
    std::string partition() const;
    std::string text() const;
};

class FileFaults {
  public:
    /// Whether a path may be damaged.
    using Filter = std::function<bool(const std::string& path)>;

    /// Ends the run if faults.txt has a fault that is not implemented here.
    explicit FileFaults(World& world);

    /// Draws a fault and a file or folder that it changes. `older` is an earlier copy_of(node).
    /// A node that runs only gets an unreadable block.
    std::optional<FileFault> strike(Process& node, const Files& older, const Filter& allows);
    /// As an operator does from a backup. REQUIRES: the node is down.
    static void restore(Process& node, const FileFault& fault);

  private:
    std::string draw_path(const std::vector<std::string>& paths);
    void apply(Process& node, const FileFault& fault, const Files& older);

    World& world_;
    Rng rng_;
    Faults bits_;
    std::vector<std::string> names_;
};

/// Of a path below a log directory: "topic-0/NAME" or "NAME".
std::string relative_path(const std::string& path);
/// All files of the node's log directories, and all folders with a slash after their names.
Files copy_of(Process& node);
/// Replaces a folder, whose path ends in a slash, by its copy. REQUIRES: the node is down.
void put_back(Process& node, const Files& copy, const std::string& folder);

}  // namespace millrace::sim::damage
