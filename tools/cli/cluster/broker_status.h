// tools/cli/cluster/broker_status.h: maintenance, cordons and drains, for every list of brokers.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "cli/cluster/cluster_state.h"

namespace millrace::cli {

class PlanStore;

/// The brokers in maintenance. Nothing if the user may not read that, or no broker responds.
std::optional<std::set<int32_t>> read_maintenance(Client& client);

/// Sets ClusterBroker::drain. It reads the stored plans only while a broker is cordoned. Without
/// them, a drain shows while one of its waves runs. REQUIRES: `state` has the partitions.
void read_drains(Client& client, PlanStore& store, ClusterState& state);
/// Sets ClusterBroker::maintenance too.
void read_broker_status(Client& client, PlanStore& store, ClusterState& state);
void read_broker_status(Client& client, ClusterState& state);

/// The fields "maintenance" and "drain" of a broker in -o json.
Json broker_status_json(const ClusterBroker& broker);
/// "in maintenance: broker 3 · draining: broker 4", with a line feed; empty if there is nothing.
std::string broker_status_line(const ClusterState& state);
/// Says on standard error when the list of brokers cannot show maintenance.
void note_unknown_maintenance(const ClusterState& state);

}  // namespace millrace::cli
