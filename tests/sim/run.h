// tests/sim/run.h: one run of the simulator from its seed, and the fixed scenario with its crashes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "sim/coverage.h"
#include "sim/zoo.h"

namespace millrace::sim {

struct RunReport {
    uint64_t hash = 0;
    uint64_t events = 0;
    uint64_t acked_records = 0;
    uint64_t read_records = 0;
    uint64_t commits = 0;  // of offsets and transactions
    uint64_t processes = 0;
    int64_t virtual_ms = 0;
    uint64_t elections = 0;         // of partitions' leaders, in a cluster
    uint64_t quorum_elections = 0;
    uint64_t voter_changes = 0;
    Coverage coverage{};
};

/// Of each node: as many as wanted, or the seed draws 1 to 4 (any) or 2 to 4 (several), for every node by itself.
inline constexpr int kAnyShards = 0;
inline constexpr int kSeveralShards = -1;
int shards_of_node(int wanted, uint64_t seed, int node);

/// Whether groups and transactions are part of the run: half of the seeds draw them.
enum class Groups { Drawn, On, Off };

/// Ends the process with an exit code of world.h when something is wrong.
RunReport run_seed(uint64_t seed, bool trace, const std::string& commit,
                   Groups wanted = Groups::Drawn, int shards = 1,
                   const PlantedFault* fault = nullptr);

/// A cluster of that many nodes; `secure`: with TLS, rights and quotas; `dedup`: with a DedupLoad.
RunReport run_cluster_seed(uint64_t seed, int nodes, bool trace, const std::string& commit,
                           Groups wanted = Groups::Drawn, int shards = 1,
                           const PlantedFault* fault = nullptr, bool secure = false, bool dedup = false);

/// A cluster with domains and the balancer; the seed draws its size. With `steady`, that much
/// time of unchanged load takes the place of the episodes.
RunReport run_balancer_seed(uint64_t seed, bool trace, const std::string& commit, int shards = 1,
                            const PlantedFault* fault = nullptr,
                            std::optional<Duration> steady = std::nullopt);

/// Such a cluster with faults that last.
RunReport run_repair_seed(uint64_t seed, bool trace, const std::string& commit, int shards = 1,
                          const PlantedFault* fault = nullptr);

/// A cluster with tiered topics and a failing object store; the seed draws its size.
RunReport run_tiered_seed(uint64_t seed, bool trace, const std::string& commit, int shards = 1,
                          const PlantedFault* fault = nullptr);

/// A cluster with share groups and a streams group; the seed draws its size.
RunReport run_share_seed(uint64_t seed, bool trace, const std::string& commit, int shards = 1,
                         const PlantedFault* fault = nullptr);

/// Four brokers that lose disks, segments and bits.
RunReport run_damage_seed(uint64_t seed, bool trace, const std::string& commit, int shards = 1,
                          const PlantedFault* fault = nullptr);

/// Two clusters with a mirror, which is promoted or fails over, and may fail back.
RunReport run_mirror_seed(uint64_t seed, bool trace, const std::string& commit, int shards = 1,
                          const PlantedFault* fault = nullptr);

/// The fixed scenario with a crash after disk step `step` (0: none). Returns the number of steps
/// that it made.
uint64_t run_crash_step(uint64_t step, bool machine, bool trace, const std::string& commit);

/// The loss of the quorum, and its recovery.
RunReport run_recovery_seed(uint64_t seed, bool trace, const std::string& commit, int shards = 1,
                            const PlantedFault* fault = nullptr);

}  // namespace millrace::sim
