// src/broker/client/leader_route.h: where the cluster client sends a partition's requests, and how
// long it waits before it tries again.
#pragma once

#include <algorithm>
#include <string_view>

#include "millrace/base/backoff.h"
#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"
#include "millrace/metadata/image.h"

namespace millrace::broker {

/// A partition's leader in one image.
struct LeaderRoute {
    Uuid topic_id;
    NodeId leader = kNoNode;
    LeaderEpoch epoch = kNoLeaderEpoch;

    bool partition_exists() const { return epoch != kNoLeaderEpoch; }
};

inline LeaderRoute find_route(const metadata::Image& image, const TopicPartition& partition) {
    const metadata::TopicImage* topic = image.topics.find(std::string_view(partition.topic));
    const metadata::PartitionImage* state =
        topic == nullptr ? nullptr : topic->partition(partition.partition);
    if (state == nullptr) return {};
    return {topic->id, state->leader, state->leader_epoch};
}

inline constexpr Backoff kRetryDelay{milliseconds(50), seconds(1)};

/// No retry starts with less time left. A request that times out resets its connection.
inline constexpr Duration kAttemptTimeMin = milliseconds(50);

}  // namespace millrace::broker
