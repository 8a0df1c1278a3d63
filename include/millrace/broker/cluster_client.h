// include/millrace/broker/cluster_client.h: a node's asynchronous client of its own cluster.
//
// It finds brokers and leaders in the shard's image. Appends and reads go through ask_partitions if
// this broker leads the partition. Everything else goes to the inter-broker listener, also of this
// broker, and needs the ACLs of the broker's principal.
// Every `done` is called once, on the client's shard, never from inside the call that took it, and
// not after stop(). A `done` that stop() drops must not own an unsent Reply.
// Owner: whoever needs one. A client uses one connection per broker, on which a slow request delays
// later ones, and a second one for followers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/control/served_versions.h"
#include "millrace/env/peers.h"
#include "millrace/quorum/peer_call.h"
#include "millrace/wire/service_call.h"

namespace millrace::broker {

class Shard;
enum class CoordinatorKind : int8_t;

struct CallOptions {
    /// REQUIRES: the request can be encoded in each of these versions.
    control::VersionSpan versions;
    Duration timeout;  // includes the negotiation of versions and all retries
    /// False when the request belongs to another broker by now; it then fails early. May be empty.
    std::function<bool()> still_responsible{};
};

/// A request of any type, until its version is known.
struct EncodedRequest {
    wire::ApiKey api{};
    std::function<BufferChain(const quorum::PeerCallHead&)> encode;

    template <class Request>
    static EncodedRequest of(Request request) {
        return {static_cast<wire::ApiKey>(Request::kApiKey),
                [body = std::move(request)](const quorum::PeerCallHead& head) {
                    return quorum::encode_call(head, body);
                }};
    }
};
/// Takes a response frame and its version.
using Responded = MoveFunction<void(const Result<Buffer>&, int16_t)>;
/// The same. Returns false to have the request sent again, unless `is_last`.
using Attempted = MoveFunction<bool(const Result<Buffer>&, int16_t, bool is_last)>;

template <class Response>
Result<Response> decode_response(const Result<Buffer>& frame, int16_t version) {
    if (!frame.ok()) return frame.status();
    return quorum::decode_answer<Response>(*frame, version);
}

struct TopicRecord {
    std::optional<std::string> key;
    std::optional<std::string> value;  // nothing: a tombstone
    /// Of a record that was read. An append ignores both, and uses the current time.
    Offset offset = kNoOffset;
    WallMs timestamp = kNoTimestamp;
    std::vector<std::pair<std::string, std::string>> headers{};  // only for an append
};

struct AppendOptions {
    Duration timeout = seconds(30);  // includes the time in the queue and all retries
    /// If set, the append is tried once, and only while this broker leads in this epoch. Otherwise
    /// it is retried at each new leader, so that the log may get the records more than once.
    std::optional<LeaderEpoch> as_leader_in{};
    /// If set, the first record gets this offset, or the append fails with OFFSET_OUT_OF_RANGE; so
    /// may the retry of one that succeeded. REQUIRES: the leader knows wire/expected_offset.h, and
    /// as_leader_in is not set.
    std::optional<Offset> expected_offset{};
};

struct Appended {
    /// After an error the records may still be in the log.
    ErrorCode error = ErrorCode::None;
    Offset base_offset = kNoOffset;
};

/// The next part of a followed partition.
struct FollowUpdate {
    /// The topic was created again or its log was truncated: forget all earlier records. The
    /// follower has gone back to the start of the log.
    bool restarted = false;
    std::vector<TopicRecord> records;  // committed, in offset order; may be empty
    Offset next = kNoOffset;           // all records below this offset were delivered
    Offset damaged = kNoOffset;        // of the last batch that was skipped as unreadable
    /// `next` was the high watermark, and includes all that earlier leaders had committed.
    bool caught_up = false;
    LeaderEpoch leader_epoch = kNoLeaderEpoch;  // in which this was read
};

/// Following ends when this object is destroyed, which the callback itself may do.
class TopicFollower {
  public:
    virtual ~TopicFollower() = default;
};

class ClusterClient {
  public:
    /// Of appends that are queued or in flight. One more fails with THROTTLING_QUOTA_EXCEEDED.
    static constexpr size_t kQueuedAppendsMax = 1'024;
    static constexpr size_t kQueuedAppendBytesMax = size_t{64} << 20;
    /// Of call_leader(). One more fails with Errc::LimitExceeded.
    static constexpr size_t kLeaderCallsMax = 10'000;
    /// A FollowUpdate takes no further record once it uses this much memory.
    static constexpr size_t kFollowUpdateBytes = size_t{4} << 20;
    /// A follower skips a batch that decompresses to more.
    static constexpr size_t kFollowedBatchBytesMax = size_t{32} << 20;

    /// The client id is "broker-<node id>-<name>".
    ClusterClient(Shard& shard, env::PeerPurpose purpose, const char* name);
    ~ClusterClient();
    ClusterClient(const ClusterClient&) = delete;
    ClusterClient& operator=(const ClusterClient&) = delete;

    /// Drops all work without a callback, also work that is started later.
    void stop();

    /// One attempt. Requests to one broker leave in order. Fails early if the broker is fenced or
    /// registers again.
    template <class Response, class Request>
    void call(NodeId node, Request request, CallOptions options,
              MoveFunction<void(Result<Response>)> done) {
        send(node, EncodedRequest::of(std::move(request)), std::move(options),
             [then = std::move(done)](const Result<Buffer>& frame, int16_t version) mutable {
                 then(decode_response<Response>(frame, version));
             });
    }

    /// Sends the request to the partition's leader. Until the timeout, it is sent again after a
    /// failure or a response for which `retry` is true. `done` gets the last outcome.
    /// REQUIRES: the request is idempotent.
    template <class Response, class Request>
    void call_leader(TopicPartition partition, Request request, CallOptions options,
                     std::function<bool(const Response&)> retry,
                     MoveFunction<void(Result<Response>)> done) {
        route(std::move(partition), EncodedRequest::of(std::move(request)), std::move(options),
              [again = std::move(retry), then = std::move(done)](
                  const Result<Buffer>& frame, int16_t version, bool is_last) mutable {
                  Result<Response> response = decode_response<Response>(frame, version);
                  if (!is_last && (!response.ok() || (again && again(*response)))) return false;
                  then(std::move(response));
                  return true;
              });
    }

    /// One attempt. Errc::Unsupported: the broker is Kafka, or has no service with this call.
    void call_service(NodeId node, const wire::ServiceRequest& request, Duration timeout,
                      MoveFunction<void(Result<wire::ServiceResponse>)> done);

    /// Appends the records as one batch with acks=all. Appends to one partition are made one at a
    /// time, in the order of the calls. Creates no topic. Other brokers refuse appends to the
    /// topics of Kafka's coordinators. REQUIRES: at least one record.
    void append(const TopicPartition& partition, const std::vector<TopicRecord>& records,
                AppendOptions options, MoveFunction<void(Appended)> done);

    /// Reads the partition from `from`, or from the start of its log if that is later, and goes on
    /// through leader changes. It waits while the topic or a leader is missing. `on_update` is
    /// called when there are records, when the follower has caught up with a new leader, and when
    /// it has skipped the last batches of the log.
    /// Control batches and batches that cannot be decoded are skipped. Transactions are not
    /// isolated. The follower may outlive the client.
    [[nodiscard]] std::unique_ptr<TopicFollower> follow(TopicPartition partition, Offset from,
                                                        MoveFunction<void(FollowUpdate)> on_update);

    /// By the shard's image; kNoNode if there is none.
    NodeId leader_of(const TopicPartition& partition) const;
    /// The partition whose leader coordinates the key.
    TopicPartition coordinator_partition(CoordinatorKind kind, std::string_view key) const;

  private:
    struct Impl;

    void send(NodeId node, EncodedRequest request, CallOptions options, Responded done);
    void route(TopicPartition partition, EncodedRequest request, CallOptions options,
               Attempted attempted);

    std::unique_ptr<Impl> impl_;
};

}  // namespace millrace::broker
