// tools/cli/cluster/coordinator_topics.h: can a cluster make the topics that groups and
// transactions need?
//
// Brokers make them when the first client asks, with as many copies as their settings say: 3 unless
// set. A smaller cluster never can, and clients wait for ever without being told.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace millrace::cli {

struct CoordinatorTopic {
    std::string name;
    std::string users;         // what waits for it: "consumer group", "transaction"
    std::string replicas_key;  // the broker setting with the number of copies
    int64_t replicas = 0;
};

struct CoordinatorTopicTrouble {
    std::string found;
    std::string remedy;
};
/// Nothing when `brokers` are enough and not all `cordoned`. A min.insync.replicas above
/// the replication factor is no trouble: brokers take the smaller of the two.
std::optional<CoordinatorTopicTrouble> trouble_of(const CoordinatorTopic& topic, int64_t brokers,
                                                  int64_t cordoned = 0);

}  // namespace millrace::cli
