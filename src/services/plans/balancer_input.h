// src/services/plans/balancer_input.h: the balancer's input, from configs, an image and load
// reports.
//
// Pure, so that a background thread can build it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/balancer/cluster.h"
#include "millrace/balancer/throttle.h"
#include "millrace/metadata/config_schema.h"
#include "millrace/metadata/image.h"
#include "millrace/plans/plan_state.h"
#include "services/plans/balancer_report.h"

namespace millrace::services {

/// Two reports of a broker that are closer than this give no rate.
inline constexpr int64_t kRateIntervalMinMs = 500;

/// The values in force of the balancer's keys. They change when its Settings do.
metadata::ConfigMap balancer_configs(const metadata::BrokerConfigLayers& layers);
balancer::Settings balancer_settings(const metadata::ConfigMap& configs);

/// In order of their ids, without the fields that come from load reports.
std::vector<balancer::Broker> balancer_brokers(const metadata::Image& image);
bool same_brokers(const std::vector<balancer::Broker>& a, const std::vector<balancer::Broker>& b);
/// Whether the broker has a replica of a topic that is not internal.
bool has_user_replica(const metadata::Image& image, NodeId broker);

/// Traffic is the difference between `earlier` and `reports`.
balancer::Cluster balancer_cluster(const metadata::Image& image, const LoadReports& earlier,
                                   const LoadReports& reports);
/// Replaces the reports in `earlier` that are old enough to have given rates.
void keep_as_earlier(LoadReports& earlier, const LoadReports& reports);

using WriteRates = std::map<plans::TopicPartition, int64_t>;
/// Sets the bytes per second that producers write, for each of the moves where it is known. Where
/// the leader has no counters, the growth of its log stands in for them.
void measure_write_rates(const std::vector<plans::PlannedMove>& moves, const metadata::Image& image,
                         const LoadReports& earlier, const LoadReports& reports, WriteRates& rates);

balancer::Pressure pressure_of(const LoadReports& reports);

}  // namespace millrace::services
