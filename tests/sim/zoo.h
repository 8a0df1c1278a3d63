// tests/sim/zoo.h: planted faults, each of which the simulator must find: the test of the tester.
//
// None lives in the product: a fault is a lie at a port that the simulator owns. A Meddler alters
// what nodes and clients say to each other, so that the node behind it acts as one with that bug
// would; a disk pretends to sync; a node runs with a config that its operator does not know of.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/sockets.h"
#include "sim/world.h"

namespace millrace::sim {

class Meddler;

struct PlantedFault {
    const char* name;
    const char* text;
    std::unique_ptr<Meddler> (*make)() = nullptr;
    std::map<std::string, std::string> config = {};
    std::string sync_lie = {};  // support::SimDisk::lie_about_syncs
    bool groups = false;        // needs groups and transactions
    bool last_stand = false;    // needs leaders that lost what they had (ClusterFaults)
    int nodes = 3;              // 0: of the one-node simulator
    int shards = 0;             // of each node; 0: as many as the run has
    ShardLie shard_lie = ShardLie::None;
    bool secure = false;        // needs TLS, rights and quotas
    SocketLie socket_lie = SocketLie::None;
    bool write_lie = false;     // support::SimDisk::lie_about_writes
    bool balancer = false;      // of the runs of --balancer
    const char* episode = nullptr;  // with which such a run begins
    bool dedup = false;             // needs a de-duplicated topic
    bool tiered = false;            // of the runs of --tiered
    bool share = false;             // of the runs of --share
    bool damage = false;            // of the runs of --damage
    bool syncs_late = false;        // support::SimDisk::sync_after_reporting
    bool repair = false;            // of the runs of --repair
    bool mirror = false;            // of the runs of --mirror
    bool recovery = false;          // of the runs of --recovery
    const char* invariant = "";     // that must find it; empty: any
};

const std::vector<PlantedFault>& planted_faults();
/// Those of them that need locked doors.
std::vector<PlantedFault> door_faults();
/// Those in plans, the balancer and failover.
std::vector<PlantedFault> plan_faults();
PlantedFault second_quorum();
/// Those in de-duplication by message id.
std::vector<PlantedFault> dedup_faults();
/// Those in tiered storage.
std::vector<PlantedFault> tier_faults();
/// Those in share and streams groups.
std::vector<PlantedFault> share_faults();
/// Those in elections by log ends, and in the repair of logs.
std::vector<PlantedFault> damage_faults();
/// Those in mirrors.
std::vector<PlantedFault> mirror_faults();
/// Null for a name that is none of them.
const PlantedFault* find_fault(const std::string& name);

}  // namespace millrace::sim
