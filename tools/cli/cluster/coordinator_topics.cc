// tools/cli/cluster/coordinator_topics.cc: can a cluster make the topics of groups and
// transactions?
#include "cli/cluster/coordinator_topics.h"

#include <fmt/core.h>

namespace millrace::cli {

std::optional<CoordinatorTopicTrouble> trouble_of(const CoordinatorTopic& topic, int64_t brokers, int64_t cordoned) {
    if (topic.replicas > brokers) {
        return CoordinatorTopicTrouble{
            fmt::format("no {} can work: {} needs {} brokers, and there {} {}", topic.users,
                        topic.name, topic.replicas, brokers == 1 ? "is" : "are", brokers),
            fmt::format("start more brokers; or on every node: {}={}, and restart it",
                        topic.replicas_key, brokers)};
    }
    if (cordoned == brokers) {
        return CoordinatorTopicTrouble{
            fmt::format("no {} can work: {} has to be created, and no broker takes new replicas", topic.users,
                        topic.name),
            "make room on full disks, or millrace broker undrain ID"};
    }
    return std::nullopt;
}

}  // namespace millrace::cli
