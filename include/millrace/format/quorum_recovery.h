// include/millrace/format/quorum_recovery.h: the metadata with which a cluster goes on after the
// loss of its quorum.
//
// Each survivor computes the same plan from the same files, so they need no connection to each
// other.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "millrace/format/survivor.h"

namespace millrace::format {

using Survivors = std::map<NodeId, Survivor>;

struct QuorumRecovery {
    quorum::RecoveredLog log;
    NodeId source = kNoNode;
    /// Survivors that have seen later records committed than any can still read.
    std::vector<NodeId> knew_more;
    std::vector<NodeId> voters;
    std::vector<NodeId> lost_brokers;
    size_t partitions = 0;
    std::vector<std::string> without_replica;
    std::vector<std::string> out_of_sync;  // all their surviving replicas were
    std::vector<std::string> below_min_isr;
    std::set<std::string> unknown_folders;
    bool keeps_remote_segments = false;  // see metadata::kKeepUnknownTopicsKey
};

/// Pure. The message of a failure has the remedy after a semicolon.
Result<QuorumRecovery> plan_quorum_recovery(const Survivors& survivors);

/// The former voters for which `listens` holds, if they may have a leader. Otherwise none.
std::vector<NodeId> running_voters(
    const Survivors& survivors, const QuorumRecovery& plan,
    const std::function<bool(const std::string& host, int port)>& listens);

/// Fails if the node has run since its export. True: it has already begun or ended this recovery.
Result<bool> check_own_export(env::FileSystem& files, const config::BrokerConfig& config,
                              const Survivors& survivors, const QuorumRecovery& plan);
/// Makes that check, and replaces the node's log. Returns the directory with the old files.
Result<std::string> recover_node(env::FileSystem& files, const config::BrokerConfig& config,
                                 const Survivors& survivors, const QuorumRecovery& plan,
                                 WallMs now);
/// For a node that a recovery has left out. Returns the same.
Result<std::string> rejoin_node(env::FileSystem& files, const config::BrokerConfig& config,
                                WallMs now);

}  // namespace millrace::format
