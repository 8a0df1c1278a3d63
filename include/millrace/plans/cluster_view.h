// include/millrace/plans/cluster_view.h: what the executor needs to know of the cluster.
//
// The node fills a view from its metadata image and the command line from requests. A view may be
// some seconds old.
#pragma once

#include "millrace/plans/plan_state.h"

namespace millrace::plans {

inline constexpr const char* kLeaderRateKey = "leader.replication.throttled.rate";
inline constexpr const char* kFollowerRateKey = "follower.replication.throttled.rate";
inline constexpr const char* kDirRateKey = "replica.alter.log.dirs.io.max.bytes.per.second";
inline constexpr const char* kCordonKey = "cordoned.log.dirs";
inline constexpr const char* kLeaderListKey = "leader.replication.throttled.replicas";
inline constexpr const char* kFollowerListKey = "follower.replication.throttled.replicas";
/// The configs that a view holds.
inline constexpr const char* kViewedBrokerKeys[] = {kLeaderRateKey, kFollowerRateKey, kDirRateKey,
                                                    kCordonKey};
inline constexpr const char* kViewedTopicKeys[] = {kLeaderListKey, kFollowerListKey};

/// Dynamic configs by resource name and key. A config that is not set has no entry.
using ConfigValues = std::map<std::pair<std::string, std::string>, std::string>;

/// What the next view must cover. It may cover more.
struct ViewScope {
    std::set<TopicPartition> partitions;
    std::set<std::string> topics;  // for topic_configs, min_isr and topic_ids
    std::set<int32_t> brokers;     // for broker_configs
};

/// `replicas`, `isr` and `ongoing` have no entry for a partition that does not exist.
struct ClusterView : PlanView {
    std::map<TopicPartition, int32_t> leaders;  // -1 or no entry: none
    /// Every unfenced broker and its rack ("" for none). Always filled.
    std::map<int32_t, std::string> living;

    /// The effective min.insync.replicas of each topic of the scope that exists.
    std::map<std::string, int32_t> min_isr;
    ConfigValues topic_configs;
    /// The brokers of the scope whose configs the driver can read and change now.
    std::set<int32_t> configurable;
    /// A broker's own dynamic value, or else the dynamic default for all brokers.
    ConfigValues broker_configs;
};

/// Why the move, if it starts now, would lower the ISR size or the separation on an axis. Nothing
/// when it is safe. Uses `replicas`, `isr`, `ongoing` and `living`. Checked for every move of the
/// balancer. A replica that is out of sync and leaves does not count for the separation.
std::optional<std::string> unsafe_reason(const PlannedMove& move, const ClusterView& view);

}  // namespace millrace::plans
