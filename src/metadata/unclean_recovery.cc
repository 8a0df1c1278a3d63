// src/metadata/unclean_recovery.cc: whom a partition without eligible replicas waits for, and
// elects.
#include "metadata/unclean_recovery.h"

#include <algorithm>
#include <set>

#include "metadata/controller_context.h"
#include "metadata/make_records.h"

namespace millrace::metadata {

namespace {

constexpr Duration kAbsentReplicaWait = seconds(30);

/// kNoNode if none has reported. Among equal logs, the first that can lead and has the most
/// deleted.
NodeId most_complete(const CommandContext& context, const PartitionKey& key,
                     const std::vector<NodeId>& replicas) {
    const Image& image = context.image();
    const PartitionImage& partition = *image.topics.partition(key.topic, key.index);
    const auto merit = [&](NodeId node, const LogEnd& log) {
        // Such a log would delete or lack records as the leader. Another one may be unfenced next.
        const bool is_last_choice = log.lost_records && log.damaged;
        return std::tuple(!is_last_choice, can_lead(image.cluster, partition, node), log.start,
                          !log.damaged);
    };
    NodeId best = kNoNode;
    LogEnd best_log;
    for (const NodeId node : replicas) {
        const LogEnd* reported = context.log_ends.find(image, key, node);
        if (reported == nullptr) continue;
        LogEnd log = *reported;
        log.was_eligible =
            !log.lost_records && std::ranges::count(partition.last_eligible, node) > 0;
        if (best == kNoNode || holds_more(log, best_log) ||
            (!holds_more(best_log, log) && merit(node, log) > merit(best, best_log))) {
            best = node;
            best_log = std::move(log);
        }
    }
    return best;
}

NodeId recovered_leader(const CommandContext& context, const PartitionKey& key,
                        const PartitionImage& partition) {
    const ClusterImage& cluster = context.image().cluster;
    bool all_report = true;
    for (const NodeId node : partition.replicas) {
        if (cluster.broker(node) == nullptr) {
            // It is gone for good, unless it is the first leader of a restored partition.
            const bool is_new = partition.directory_of(node) == kDirectoryUnassigned;
            if (is_new && is_relied_on(partition, node)) return kNoNode;
            continue;
        }
        if (!reports_log_ends(cluster, node)) {
            all_report = false;
        } else if (context.log_ends.find(context.image(), key, node) == nullptr) {
            return kNoNode;
        }
    }
    if (!all_report) {
        // Of Apache Kafka and older releases it is known only that they had no more than the last
        // leader.
        if (partition.last_known_elr.size() != 1) return kNoNode;
        if (!reports_log_ends(cluster, partition.last_known_elr[0]))
            return partition.last_known_elr[0];
    }
    return most_complete(context, key, partition.replicas);
}

/// A replica that was eligible until its crash, and synced what it acknowledged, has every
/// committed record. Its disk may still be an older copy. So the others get some time to report,
/// and it does not outvote an eligible replica alone.
NodeId synced_leader(const CommandContext& context, const PartitionKey& key,
                     const PartitionImage& partition, const std::vector<NodeId>& silent) {
    // The last leader has lost records, or a recovery of the quorum may have lost changes of the
    // ISR.
    if (partition.last_known_elr.empty()) return kNoNode;
    size_t witnesses = 0;
    bool is_complete = false;
    bool lacks_eligible = !partition.elr.empty();
    for (const NodeId node : partition.replicas) {
        const bool was_eligible = std::ranges::count(partition.last_eligible, node) > 0;
        if (const LogEnd* log = context.log_ends.find(context.image(), key, node)) {
            const bool is_witness = log->was_synced && !log->lost_records && !log->damaged;
            witnesses += is_witness ? 1 : 0;
            is_complete = is_complete || (is_witness && was_eligible);
            continue;
        }
        // A replica on a failed disk never reports.
        const BrokerImage* broker = context.image().cluster.broker(node);
        if (broker != nullptr && std::ranges::count(silent, node) == 0 &&
            broker->directory_online(partition.directory_of(node).value_or(kDirectoryUnassigned)))
            return kNoNode;
        lacks_eligible = lacks_eligible || was_eligible;
    }
    if (!is_complete || (lacks_eligible && witnesses < 2)) return kNoNode;
    return most_complete(context, key, partition.replicas);
}

void add_change(const CommandContext& context, const PartitionKey& key,
                const PartitionTargets& targets, std::vector<Record>& records) {
    const TopicImage& topic = *context.image().topics.find(key.topic);
    const PartitionImage& partition = *topic.partition(key.index);
    const LeaderAcceptor acceptor{context.image().cluster, partition, targets.lost};
    if (const auto change =
            decide_partition_change(partition, targets, acceptor, context.election_rules(topic))) {
        records.push_back(make_partition_change(key, *change, context.metadata_version()));
    }
}

}  // namespace

bool ReportedLogEnds::on_report(NodeId broker, BrokerEpoch epoch, const std::vector<LogEnd>& logs) {
    Report report{epoch};
    for (const LogEnd& log : logs) {
        report.logs[{log.topic_id, log.partition}] = log;
        if (log.damaged) report.damaged.insert({log.topic_id, log.partition});
    }
    const auto before = reports_.extract(broker);
    const bool is_first = heard_.insert(broker).second;
    const bool repaired = before && !std::ranges::includes(report.damaged, before.mapped().damaged);
    if (!logs.empty()) reports_.emplace(broker, std::move(report));
    return is_first || repaired;
}

const LogEnd* ReportedLogEnds::find(const Image& image, const PartitionKey& key,
                                    NodeId broker) const {
    const auto report = reports_.find(broker);
    const BrokerImage* registered = image.cluster.broker(broker);
    if (report == reports_.end() || registered == nullptr ||
        registered->epoch != report->second.epoch)
        return nullptr;
    const auto log = report->second.logs.find(key);
    if (log == report->second.logs.end()) return nullptr;
    return log->second.leader_epoch == image.topics.partition(key.topic, key.index)->leader_epoch
               ? &log->second
               : nullptr;
}

std::vector<std::pair<const PartitionImage*, NodeId>> ReportedLogEnds::damaged(
    const TopicImage& topic) const {
    std::vector<std::pair<const PartitionImage*, NodeId>> replicas;
    for (const auto& [broker, report] : reports_) {
        for (auto at = report.damaged.lower_bound({topic.id, PartitionIndex(0)});
             at != report.damaged.end() && at->topic == topic.id; ++at) {
            const PartitionImage* partition = topic.partition(at->index);
            if (partition != nullptr) replicas.emplace_back(partition, broker);
        }
    }
    return replicas;
}

std::set<PartitionKey> ReportedLogEnds::on_kept(NodeId broker,
                                                const std::vector<KeptReplica>& replicas) {
    const auto before = kept_.extract(broker);
    std::set<PartitionKey> added;
    for (const KeptReplica& replica : replicas) {
        kept_[broker].insert(replica);
        if (!before || !before.mapped().contains(replica))
            added.insert({replica.topic_id, replica.partition});
    }
    return added;
}

std::vector<std::pair<const PartitionImage*, NodeId>> ReportedLogEnds::kept(
    const TopicImage& topic) const {
    std::vector<std::pair<const PartitionImage*, NodeId>> replicas;
    for (const auto& [broker, list] : kept_) {
        for (auto at = list.lower_bound({topic.id, PartitionIndex(0)});
             at != list.end() && at->topic_id == topic.id; ++at) {
            const PartitionImage* partition = topic.partition(at->partition);
            if (partition != nullptr && partition->partition_epoch == at->partition_epoch)
                replicas.emplace_back(partition, broker);
        }
    }
    return replicas;
}

std::vector<Record> complete_removals(const CommandContext& context,
                                      const std::set<PartitionKey>& keys) {
    std::vector<Record> records;
    for (const PartitionKey& key : keys) {
        const PartitionImage* partition = context.image().topics.partition(key.topic, key.index);
        if (partition != nullptr && partition->is_reassigning())
            add_change(context, key, {}, records);
    }
    return records;
}

std::vector<Record> complete_removals(const CommandContext& context, NodeId broker) {
    std::vector<Record> records;
    for (const PartitionKey& key : context.state.indexes.reassigning(context.image())) {
        const PartitionImage& partition = *context.image().topics.partition(key.topic, key.index);
        if (partition.in_isr(broker)) add_change(context, key, {}, records);
    }
    return records;
}

std::vector<Record> disqualify_lost_replicas(const CommandContext& context, NodeId broker,
                                             const std::vector<LogEnd>& logs) {
    std::vector<Record> records;
    std::set<PartitionKey> done;
    for (const LogEnd& log : logs) {
        const PartitionImage* partition =
            context.image().topics.partition(log.topic_id, log.partition);
        if (!log.lost_records || partition == nullptr || !is_relied_on(*partition, broker))
            continue;
        // It has caught up since.
        if (partition->has_leader() && partition->in_isr(broker)) continue;
        if (partition->replicas.size() == 1 || !done.insert({log.topic_id, log.partition}).second)
            continue;
        PartitionTargets targets;
        targets.lost = broker;
        add_change(context, {log.topic_id, log.partition}, targets, records);
    }
    return records;
}

std::vector<Record> recover_leaders(const CommandContext& context) {
    const std::vector<NodeId> silent =
        context.heartbeats.silent(context.tick.now, kAbsentReplicaWait);
    std::vector<Record> records;
    for (const PartitionKey& key : context.state.indexes.leaderless(context.image())) {
        const PartitionImage& partition = *context.image().topics.partition(key.topic, key.index);
        if (!partition.isr.empty()) continue;
        PartitionTargets targets;
        if (partition.elr.empty())
            targets.most_complete = recovered_leader(context, key, partition);
        if (targets.most_complete == kNoNode)
            targets.most_complete = synced_leader(context, key, partition, silent);
        if (targets.most_complete != kNoNode) add_change(context, key, targets, records);
    }
    return records;
}

std::vector<NodeId> most_complete_first(const CommandContext& context, const PartitionKey& key) {
    const PartitionImage& partition = *context.image().topics.partition(key.topic, key.index);
    std::vector<NodeId> others = partition.replicas;
    std::vector<NodeId> order;
    std::vector<NodeId> empty;
    for (NodeId best = most_complete(context, key, others); best != kNoNode;
         best = most_complete(context, key, others)) {
        (context.log_ends.find(context.image(), key, best)->end > Offset(0) ? order : empty)
            .push_back(best);
        std::erase(others, best);
    }
    for (const NodeId node : others) {
        order.insert(
            std::ranges::count(partition.last_known_elr, node) > 0 ? order.begin() : order.end(),
            node);
    }
    order.insert(order.end(), empty.begin(), empty.end());
    return order;
}

}  // namespace millrace::metadata
