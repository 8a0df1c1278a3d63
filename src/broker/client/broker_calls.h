// src/broker/client/broker_calls.h: requests to other brokers, in a version that they serve.
//
// Each incarnation of a broker is asked for its API versions before its first request. A request
// does not wait for its timeout when the broker is fenced, registers again or is no longer the one
// to ask: the connection is reset, and the caller gets a failure and can ask the right broker.
// One object per shard and PeerPurpose, because a reset fails all requests on the connection.
// Owner: ClusterClient. The replica fetcher shares only locate().
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "millrace/base/ids.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/control/served_versions.h"
#include "millrace/env/env.h"
#include "millrace/env/peers.h"
#include "millrace/env/timer.h"

namespace millrace::broker {

class Shard;

class BrokerCalls {
  public:
    /// Open requests are checked this often. One that is misdirected at two checks in a row is
    /// given up: a broker that is alive has answered by then, and keeps its connection.
    static constexpr Duration kCheckInterval = milliseconds(200);
    static constexpr size_t kOpenCallsMax = 10'000;

    /// One incarnation of a broker.
    struct Target {
        env::PeerAddress address;
        BrokerEpoch epoch;
        bool fenced = false;
        friend bool operator==(const Target&, const Target&) = default;
    };
    /// Nothing for a broker that is not registered or has no inter-broker listener.
    using Locate = std::function<std::optional<Target>(NodeId)>;
    /// The broker as the shard's image shows it.
    static std::optional<Target> locate(const Shard& shard, NodeId node, env::PeerPurpose purpose);

    BrokerCalls(const env::Env& env, std::string client_id, Locate find);
    /// With the shard's image; the client id is "broker-<node id>-<name>".
    BrokerCalls(Shard& shard, env::PeerPurpose purpose, const char* name);
    /// Open requests are dropped without a callback.
    ~BrokerCalls();
    BrokerCalls(const BrokerCalls&) = delete;
    BrokerCalls& operator=(const BrokerCalls&) = delete;

    /// Calls `done` once, never from inside this call. Requests to one broker leave in order.
    void send(NodeId node, EncodedRequest request, CallOptions options, Responded done);
    /// Drops the open requests without a callback. REQUIRES: no send() afterwards.
    void stop();

  private:
    struct Call {
        NodeId node = kNoNode;
        EncodedRequest request;
        CallOptions options;
        Responded done;
        Target to;
        Instant deadline;
        std::optional<int16_t> version;  // set when it is sent
        bool misdirected = false;        // at the last check
    };
    /// What is known of the broker at one address.
    struct Known {
        BrokerEpoch epoch;
        std::optional<control::ServedVersions> versions;  // nothing while they are asked for
    };

    void ask_versions(const Target& to, Duration timeout);
    void on_versions(const env::PeerAddress& from, const Result<Buffer>& frame);
    void transmit(uint64_t id, const control::ServedVersions& versions);
    void forget_versions(const env::PeerAddress& address);
    void finish(uint64_t id, const Result<Buffer>& frame);
    void fail_later(Call entry, Status why);
    void arm_check();
    void check();

    env::Env env_;
    std::string client_id_;
    Locate find_;
    std::map<uint64_t, Call> open_;
    std::map<env::PeerAddress, Known> known_;
    uint64_t next_id_ = 1;
    int32_t next_correlation_ = 1;
    Instant next_warning_{};
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
