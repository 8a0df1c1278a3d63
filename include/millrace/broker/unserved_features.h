// include/millrace/broker/unserved_features.h: what a directory or a cluster uses that this node
// does not serve: tiered storage without remote.log.storage.system.enable.
//
// The log of a tiered topic starts below its first local segment. A broker that ignores this raises
// the log start and drops leader epochs, and Kafka then deletes the remote segments.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/config/config.h"
#include "millrace/env/disk.h"
#include "millrace/metadata/delta.h"

namespace millrace::broker {

/// Whether the configs of a topic have remote.storage.enable=true.
bool is_tiered(const metadata::ConfigMap& topic_configs);

/// False for Kafka's internal topics, on which that config has no effect.
bool may_be_tiered(std::string_view topic);

/// Unsupported when tiered storage is off and the directories hold a replica of a tiered topic that
/// Kafka used last, or that has deleted uploaded segments. Only reads, and comes before the first
/// write of a start. Files that it cannot read are left to the start.
Status check_no_tiered_replicas(env::FileSystem& files, const config::BrokerConfig& config);

/// One warning for each such feature that `after` uses and `before` does not.
std::vector<std::string> unserved_feature_warnings(const metadata::Image& before,
                                                   const metadata::Image& after,
                                                   const metadata::Changes& changes,
                                                   bool serves_tiered = false);

}  // namespace millrace::broker
