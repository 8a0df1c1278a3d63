// tests/sim/disk_faults.h: log directories that stay failed or full, and where replicas really are.
//
// The answers come from the simulated disks, and not from what the nodes report.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "sim/cluster.h"

namespace millrace::sim {

class DiskFaults {
  public:
    /// Tight: it has a small capacity and still takes records, or it has failed and is not in use.
    enum class State : uint8_t { Sound, Tight, Full, Failed };

    DiskFaults(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}

    /// Every operation fails, also after a restart. The first directory has the metadata log.
    void fail_second_directory(int broker);
    /// Another process takes all space, also what the broker frees.
    void fill(int broker, const std::string& directory);
    /// The same for all directories, and writes really find no space.
    void fill_device(int broker);
    /// Sets a capacity of which `percent` are used, up to a third by the broker's replicas.
    void tighten(int broker, const std::string& directory, uint64_t percent);
    /// Ends all faults. A failed directory needs a restart. state() stays as it was.
    void mend();

    bool touches(int broker) const { return faults_.contains(broker); }
    size_t brokers_touched() const { return faults_.size(); }
    State state(int broker, const std::string& directory) const;
    /// Of the directory with that partition's folder. Without one, of the broker's worst.
    State state_of_replica(int broker, const std::string& folder) const;
    bool has_sound_directory(int broker) const;
    std::optional<std::string> directory_of(int broker, const std::string& folder) const;
    uint64_t bytes_of(int broker, const std::string& folder) const;
    /// Once the deleted folders are removed.
    double lasting_percent(int broker, const std::string& directory) const;

  private:
    World& world_;
    Cluster& cluster_;
    std::map<int, std::map<std::string, State>> faults_;
};

}  // namespace millrace::sim
