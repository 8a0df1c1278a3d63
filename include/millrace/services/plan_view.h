// include/millrace/services/plan_view.h: the executor's view of the cluster, from an image. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "millrace/metadata/image.h"
#include "millrace/plans/cluster_view.h"

namespace millrace::services {

std::vector<int32_t> plain_ids(const std::vector<NodeId>& nodes);

/// `default_min_isr` applies to topics without a min.insync.replicas of their own.
plans::ClusterView plan_view(const metadata::Image& image, const plans::ViewScope& scope,
                             int32_t default_min_isr);

/// It is up and has a log directory that is not cordoned.
bool takes_new_replicas(const metadata::BrokerImage& broker);

/// The replicas for a new plan topic. `self` leads it if it may take replicas.
std::vector<int32_t> new_plan_topic_replicas(const metadata::Image& image, NodeId self);

}  // namespace millrace::services
