// src/broker/coordinator_host_impl.h: what CoordinatorHost is made of; shared by its source files.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "broker/coordinator_runner.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/coordinator/group_request.h"
#include "millrace/coordinator/share_coordinator.h"

namespace millrace::broker {

/// The machines' settings, from the node's file.
coordinator::TxnOptions make_txn_options(const config::BrokerConfig& config,
                                         int16_t transaction_version);
coordinator::GroupSettings make_group_settings(const config::BrokerConfig& config);
record::CompressionType make_offsets_compression(const config::BrokerConfig& config);
bool serves_consumer_groups(const config::BrokerConfig& config);

struct CoordinatorHost::Impl {
    explicit Impl(Shard& s);
    ~Impl() { alive.end(); }

    int16_t transaction_version() const {
        return shard.image().features.level("transaction.version");
    }
    /// Producer ids and markers that a machine asked for.
    void carry_out_txn(PartitionIndex index, coordinator::TxnOutput& out);
    void fetch_producer_id(PartitionIndex index, coordinator::ProducerIdTicket ticket);
    using MarkersPtr = std::shared_ptr<const coordinator::MarkersWanted>;
    void write_markers(PartitionIndex index, coordinator::MarkersWanted wanted);
    void report_marker(PartitionIndex index, const MarkersPtr& wanted,
                       const TopicPartition& partition, ErrorCode error);
    /// To the broker that leads the partitions; failures are reported as errors to be retried.
    void send_markers(PartitionIndex index, NodeId leader, const MarkersPtr& wanted,
                      std::vector<TopicPartition> partitions);
    /// Asks the broker that coordinates the transaction.
    void verify_remote(NodeId node, const Verification& what,
                       MoveFunction<void(coordinator::TxnResponse)> done);
    void write_marker(const MarkerWrite& write, MoveFunction<void(ErrorCode)> done);
    /// The same on the shard that owns the partition.
    void write_marker_here(const MarkerWrite& write, MoveFunction<void(ErrorCode)> done);
    /// AddPartitionsToTxn, or the question for it, to a transaction of this shard.
    void add_partitions(const Verification& what, Reply<coordinator::TxnResponse> reply);
    void write_offsets_marker(const MarkerWrite& write, MoveFunction<void(ErrorCode)> done);
    /// The partition is not in an image: there is nothing left to mark.
    bool gone(const TopicPartition& partition) const;
    bool leads(CoordinatorKind kind, PartitionIndex index) const;

    Shard& shard;
    std::shared_ptr<const coordinator::GroupSettings> group_settings;
    CoordinatorRunner<coordinator::GroupCoordinator> groups;
    CoordinatorRunner<coordinator::TransactionCoordinator> txns;
    CoordinatorRunner<coordinator::ShareCoordinator> shares;
    bool consumer_groups;               // group.coordinator.rebalance.protocols
    ClusterClient cluster;
    ClusterClient lag_client;
    /// Over how many partitions the keys of a topic are spread: what this node saw first of it.
    /// More partitions would send a live group to a machine that knows nothing of it.
    struct KeySpace {
        Uuid topic_id;
        int32_t count = 0;
        int32_t seen = 0;  // by the newest image
    };
    void note_partition_count(CoordinatorKind kind);
    KeySpace key_spaces[kCoordinatorKinds];  // by CoordinatorKind
    bool creating[kCoordinatorKinds] = {};  // by CoordinatorKind
    /// Why the internal topic could not be made at the last attempt: clients ask many times a second,
    /// the log says only changes.
    std::string create_refusal[kCoordinatorKinds];
    Duration add_retry_delay;           // add.partitions.to.txn.retry.backoff.ms
    Duration add_retry_max;             // ....max.ms
    Lifetime alive;
};

}  // namespace millrace::broker
