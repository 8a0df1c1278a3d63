// tools/cli/cluster/topic_racks.h: how the copies of a topic's partitions lie over the racks.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/client/reassign_client.h"

namespace millrace::cli {

struct TopicRacks {
    std::vector<std::string> axes;  // "FD", "UD"; none where a broker has no rack
    struct Row {
        std::vector<std::string> spread;  // beside the axes: "2/3" domains that it could have
        bool safe = true;                 // no better place on these brokers
    };
    std::map<int32_t, Row> partitions;
    int64_t unsafe = 0;
};

/// `replicas` by partition. A cordoned broker is no better place for a replica.
TopicRacks racks_of_topic(const std::vector<ClusterNode>& nodes,
                          const std::map<int32_t, std::vector<int32_t>>& replicas,
                          const std::set<int32_t>& cordoned = {});

}  // namespace millrace::cli
