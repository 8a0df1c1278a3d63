// tools/cli/cluster/coordinator_topics.cc: can a cluster make the topics of groups and
// transactions?
#include "cli/cluster/coordinator_topics.h"

#include <fmt/core.h>

namespace millrace::cli {

std::optional<CoordinatorTopicTrouble> trouble_of(const CoordinatorTopic& topic, int64_t brokers, int64_t cordoned) {
    if (topic.replicas > brokers) {
        return CoordinatorTopicTrouble{
            fmt::format("{}s are unavailable: the replication factor of {} is {}, but the cluster has {} broker{}",
                        topic.users, topic.name, topic.replicas, brokers, brokers == 1 ? "" : "s"),
            fmt::format("Start more brokers, or set {}={} on every node and restart the nodes.",
                        topic.replicas_key, brokers)};
    }
    if (cordoned == brokers) {
        return CoordinatorTopicTrouble{
            fmt::format("{}s are unavailable: {} cannot be created because no broker accepts new replicas", topic.users,
                        topic.name),
            "Free up space on the full disks, or uncordon a broker. The disk and cordons checks name them: millrace "
            "doctor"};
    }
    return std::nullopt;
}

}  // namespace millrace::cli
