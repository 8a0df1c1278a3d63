// tests/sim/damage/faults.h: what happens to the files of a node.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "sim/process.h"

namespace millrace::sim::damage {

/// The log directory without the metadata log.
inline constexpr const char* kDataDirectory = "/d1";

/// Path to contents.
using Files = std::map<std::string, std::string>;
Files files_below(Process& node, const std::string& directory);
/// Empty if the node has no such partition.
std::string folder_of(Process& node, const std::string& partition);
/// The paths of its segments, from the one that has the offset `from`.
std::vector<std::string> segments_in(Process& node, const std::string& folder, int64_t from = 0);
int64_t base_offset_of(const std::string& segment);
/// Those segments, one after the other.
std::string batches_in(Process& node, const std::string& folder, int64_t from = 0);

class Faults {
  public:
    explicit Faults(World& world) : world_(world), rng_(world.rng().fork()) {}

    /// A flipped bit, a cut or a missing segment. REQUIRES: the node is down.
    void damage_log(Process& node, const std::string& folder);
    /// A flipped bit or some blocks of zeros in each journal. REQUIRES: the node is down.
    void damage_journals(Process& node);
    /// Flips a bit in the first batch that has offsets from `offset` up to `limit`.
    void flip_in_batch(Process& node, const std::string& folder, int64_t offset,
                       int64_t limit = INT64_MAX);
    /// REQUIRES: the file is not empty.
    void flip_in_file(Process& node, const std::string& path);

  private:
    void say(Process& node, const std::string& what);
    void flip(Process& node, const std::string& path, uint64_t byte, int bit);

    World& world_;
    Rng rng_;
};

}  // namespace millrace::sim::damage
