// src/broker/share/share_state_client.h: one shard's calls to the share coordinators of the
// cluster.
//
// A coordinator of this node is called directly. The calls of one event for another broker leave in
// one request per API and group. Owner: ShareHost.
#pragma once

#include <cstddef>
#include <list>
#include <vector>

#include "broker/client/leader_route.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/share_state_requests.h"

namespace millrace::broker {

/// Whether another attempt, perhaps at another broker, may succeed.
bool is_passing_state_error(ErrorCode error);

class ShareStateClient {
  public:
    /// Of the open calls, without their state batches. One more fails with
    /// COORDINATOR_NOT_AVAILABLE.
    static constexpr size_t kOpenBytesMax = size_t{64} << 20;

    explicit ShareStateClient(Shard& shard);

    /// Repeats the call after passing errors, until `patience` is over. `done` is called once, and
    /// never from inside this call.
    void call(share::StateCall what, Duration patience, StateDone done);

  private:
    struct Open {
        share::StateCall what;
        StateDone done;
        Instant retry_until;
        Backoff delay = kRetryDelay;
        TopicPartition coordinator{};

        size_t bytes() const { return sizeof(Open) + what.key.group.size(); }
    };
    using Place = std::list<Open>::iterator;

    void attempt(Place open);
    void send_queued();
    template <class Request, class Response>
    void send(NodeId node, const std::vector<Place>& calls);
    void post_result(Place open, share::StateResult result);
    void on_result(Place open, share::StateResult result);

    Shard& shard_;
    ClusterClient cluster_;
    std::list<Open> open_;
    size_t open_bytes_ = 0;
    std::vector<Place> queued_;  // for other brokers
    Lifetime alive_;
};

}  // namespace millrace::broker
