// src/broker/client/leader_reads.h: single reads and offset lookups at a partition's leader.
//
// A partition of this broker is asked directly. Reads for another broker share one Fetch at a time,
// on a connection of their own: a Fetch that waits for records would delay other requests.
// Each `done` is called once, never from inside the call, and not after stop().
// Owner: ClusterClient, or Relay.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "broker/client/broker_calls.h"
#include "broker/client/leader_route.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/record/abort_filter.h"

namespace millrace::wire {
struct FetchResponse;
}

namespace millrace::broker {

struct LeaderRead {
    TopicPartition partition;
    LeaderRoute route;
    Offset from;
    LeaderEpoch last_epoch = kNoLeaderEpoch;  // of the record before `from`, if that is known
    bool may_wait = false;                    // for records, if there are none
};

struct LeaderRecords {
    ErrorCode error = ErrorCode::None;
    bool diverged = false;  // the log does not hold the record before `from` in that epoch
    Offset high_watermark = kNoOffset;
    Buffer batches{};  // the last one may be cut off
    Offset last_stable_offset = kNoOffset;
    std::vector<record::AbortedFrom> aborted{};
    BufferChain unread{};  // in place of `batches`, if LeaderReadOptions::leaves_files
};

struct LeaderReadOptions {
    env::PeerPurpose purpose = env::PeerPurpose::ServiceFetches;
    int32_t bytes_max = 1 << 20;  // of one read
    /// A read that is not part of the Fetch in flight waits for the next one. After records, a
    /// Fetch waits this long, and each later one twice as long, up to half a second.
    Duration first_wait = milliseconds(500);
    bool read_committed = false;
    bool leaves_files = false;  // the caller reads local records from their files itself
};

struct LeaderOffset {
    ErrorCode error = ErrorCode::None;
    Offset offset = kNoOffset;
};

/// A read at this broker. `done` is not called inside the call, nor once `alive` is false.
void read_led_partition(Shard& shard, const Lifetime::Watch& alive, LeaderRead wanted,
                        const LeaderReadOptions& options, MoveFunction<void(LeaderRecords)> done);

class LeaderReads {
  public:
    /// The timestamps of ListOffsets. A new leader refuses End until its high watermark includes
    /// all that earlier leaders committed.
    enum class Edge : int8_t { Start = -2, End = -1 };

    LeaderReads(Shard& shard, ClusterClient& cluster, const char* name,
                LeaderReadOptions options = {});
    ~LeaderReads() { stop(); }
    LeaderReads(const LeaderReads&) = delete;
    LeaderReads& operator=(const LeaderReads&) = delete;

    /// REQUIRES (both): the route has a leader.
    void read(LeaderRead wanted, MoveFunction<void(LeaderRecords)> done);
    void find(const TopicPartition& partition, const LeaderRoute& route, Edge edge,
              MoveFunction<void(LeaderOffset)> done);
    void stop();

    Shard& shard() { return shard_; }
    /// False after stop().
    Lifetime::Watch watch() { return alive_.watch(); }

  private:
    struct Pending {
        LeaderRead wanted;
        MoveFunction<void(LeaderRecords)> done;
    };
    /// Exists while a Fetch is in flight or about to be sent. A follower has one read at a time.
    struct Link {
        std::vector<Pending> sent;
        std::vector<Pending> waiting;
        bool long_poll = false;  // the Fetch in flight waits for records
        Duration wait{};         // of the next Fetch
    };

    void read_at_once(const LeaderRead& wanted, MoveFunction<void(LeaderRecords)> done);
    void fetch_later(NodeId leader);
    void fetch(NodeId leader);
    bool still_leads(NodeId leader) const;
    void on_fetched(NodeId leader, const Result<wire::FetchResponse>& response);

    Shard& shard_;
    ClusterClient& cluster_;
    const LeaderReadOptions options_;
    BrokerCalls fetches_;
    std::map<NodeId, Link> links_;
    Lifetime alive_;
};

}  // namespace millrace::broker
