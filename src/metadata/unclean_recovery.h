// src/metadata/unclean_recovery.h: elections by the replicas' log ends (log_end_report.h).
#pragma once

#include <map>
#include <set>
#include <vector>

#include "metadata/partition_indexes.h"
#include "millrace/metadata/kept_replicas.h"
#include "millrace/metadata/log_end_report.h"
#include "millrace/metadata/record.h"

namespace millrace::metadata {

struct CommandContext;

/// The brokers' last reports. They are not replicated: a new controller gets them with the next
/// heartbeats.
class ReportedLogEnds {
  public:
    /// True if one of the broker's logs may have been repaired since its last report.
    bool on_report(NodeId broker, BrokerEpoch epoch, const std::vector<LogEnd>& logs);
    bool empty() const { return reports_.empty(); }
    /// Null unless the broker has not restarted since, and the partition has had no leader.
    const LogEnd* find(const Image& image, const PartitionKey& key, NodeId broker) const;
    std::vector<std::pair<const PartitionImage*, NodeId>> damaged(const TopicImage& topic) const;
    /// Returns the partitions that the broker's last list did not have in these epochs.
    std::set<PartitionKey> on_kept(NodeId broker, const std::vector<KeptReplica>& replicas);
    std::vector<std::pair<const PartitionImage*, NodeId>> kept(const TopicImage& topic) const;

  private:
    struct Report {
        BrokerEpoch epoch;
        std::map<PartitionKey, LogEnd> logs{};
        std::set<PartitionKey> damaged{};
    };
    std::map<NodeId, Report> reports_;
    std::set<NodeId> heard_;
    std::map<NodeId, std::set<KeptReplica>> kept_;
};

/// Ends the reassignments that have waited for the repair of a replica on this broker.
std::vector<Record> complete_removals(const CommandContext& context, NodeId broker);
/// The same for those that have waited for a confirmation.
std::vector<Record> complete_removals(const CommandContext& context,
                                      const std::set<PartitionKey>& keys);
/// Takes the broker's replicas that lost records out of the ISR and the eligible replicas.
std::vector<Record> disqualify_lost_replicas(const CommandContext& context, NodeId broker,
                                             const std::vector<LogEnd>& logs);
/// Elects where every replica that may hold more has reported.
std::vector<Record> recover_leaders(const CommandContext& context);
/// The order in which an unclean election, which waits for nobody, tries the replicas.
std::vector<NodeId> most_complete_first(const CommandContext& context, const PartitionKey& key);

}  // namespace millrace::metadata
