// src/admin/metrics.h: the rooms of /metrics, one for each kind of thing that is told.
//
// Each function adds its families to a page; the names are in the file that adds them.
#pragma once

#include <string>
#include <vector>

#include "admin/metric_page.h"
#include "admin/sampler.h"
#include "admin/shard_facts.h"
#include "millrace/admin/admin_pages.h"

namespace millrace::admin {

struct MetricSource {
    broker::Shard& control;
    const std::vector<ShardFacts>& shards;
    const Sampler& sampler;
    const ProcessFacts& process;
    const std::string& version;
};

/// Kafka's quantiles, in milliseconds.
std::vector<Quantile> quantiles_of(const TimeHistogram& times);

/// Topics and partitions: what clients bring and take, logs, replicas.
void add_partition_metrics(MetricPage& page, const MetricSource& source);
/// Controller, metadata quorum, cluster.
void add_cluster_metrics(MetricPage& page, const MetricSource& source);
/// This process: requests, threads, connections, disks, memory.
void add_node_metrics(MetricPage& page, const MetricSource& source);
/// The plan runner, the balancer and other background services.
void add_service_metrics(MetricPage& page, const MetricSource& source);
/// De-duplication by message id.
void add_dedup_metrics(MetricPage& page, const MetricSource& source);
/// The journals of each log directory.
void add_journal_metrics(MetricPage& page, const MetricSource& source);
/// Share sessions, and deliveries of the share partitions that this node leads.
void add_share_metrics(MetricPage& page, const MetricSource& source);
/// What clients push of themselves.
void add_client_metrics(MetricPage& page, const MetricSource& source);
void add_clients_of(MetricPage& page, const std::vector<ShardFacts>& shards);
/// Consumer groups that are coordinated here, as kafka_exporter names them.
void add_group_metrics(MetricPage& page, const MetricSource& source);
/// All of it that kminion tells, under its names.
void add_kminion_metrics(MetricPage& page, const MetricSource& source);

}  // namespace millrace::admin
