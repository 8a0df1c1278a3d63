// src/broker/client/topic_follower.h: reads a partition in order, through leader changes.
#pragma once

#include <memory>

#include "millrace/broker/cluster_client.h"

namespace millrace::broker {

class LeaderReads;

/// See ClusterClient::follow. The follower ends when `reads` is stopped.
std::unique_ptr<TopicFollower> make_topic_follower(LeaderReads& reads, TopicPartition partition,
                                                   Offset from,
                                                   MoveFunction<void(FollowUpdate)> on_update);

}  // namespace millrace::broker
