// include/millrace/env/peers.h: requests from this node to another broker or controller.
//
// One frame out, one frame or a failure back. The owner of the destination's name is the caller:
// it names host and port, the port keeps one connection per (destination, purpose).
#pragma once

#include <cstdint>
#include <string>

#include "millrace/base/bytes.h"
#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"

namespace millrace::env {

/// A peer answers one connection's requests in order, so what must not wait for a long poll or a
/// slow command has a connection of its own.
enum class PeerPurpose : uint8_t {
    Quorum,          // votes and fetches of the metadata log
    Heartbeat,       // registration and heartbeats of this broker
    Forward,         // requests of clients on their way to the active controller
    AlterPartition,  // changes of in-sync replicas
    Directories,     // where replicas lie
    Replication,     // fetches of partitions
    ReplicaOffsets,  // offsets that a fetcher asks for between its fetches
    Transactions,
    Quotas,          // what clients used of quotas for the whole cluster
    Survey,          // consumer groups and ends of logs, for metrics
    Services,        // the cluster client of the background services
    ServiceFetches,  // the partitions that it follows
    ControllerLook,  // whether a controller is there at all
    BrokerLook,      // the same of a broker, by what it tells anybody
    ShareState,      // calls to share coordinators
    DeadLetters,     // appends to the dead-letter topics of share groups
    ShareLag,        // ends of logs, for the lag of share groups
    HttpAppends,     // records that clients of the HTTP API produce
    HttpReads,       // offsets and older records for its streams
    HttpPolls,       // new records for them
    HttpCommittedPolls,  // the same with read_committed
    MirrorCalls,         // reports of leaders, and copied group offsets
    /// A broker of a mirror's source. Only an ApiVersions request opens the connection; others fail with
    /// kNotConnected. The caller therefore sees every new connection, and can check whose it is.
    MirrorSource,
};

/// Which of the peer's listeners a connection goes to: each has its own rules for who may speak.
enum class PeerListener : uint8_t { Controller, InterBroker, Any };
constexpr PeerListener listener_of(PeerPurpose purpose) {
    switch (purpose) {
        case PeerPurpose::Quorum:
        case PeerPurpose::Heartbeat:
        case PeerPurpose::Forward:
        case PeerPurpose::AlterPartition:
        case PeerPurpose::Directories:
        case PeerPurpose::ControllerLook: return PeerListener::Controller;
        case PeerPurpose::Replication:
        case PeerPurpose::ReplicaOffsets:
        case PeerPurpose::Transactions:
        case PeerPurpose::Quotas:
        case PeerPurpose::Services:
        case PeerPurpose::ServiceFetches:
        case PeerPurpose::ShareState:
        case PeerPurpose::DeadLetters:
        case PeerPurpose::ShareLag:
        case PeerPurpose::HttpAppends:
        case PeerPurpose::HttpReads:
        case PeerPurpose::HttpPolls:
        case PeerPurpose::HttpCommittedPolls:
        case PeerPurpose::MirrorCalls:
        case PeerPurpose::Survey: return PeerListener::InterBroker;
        case PeerPurpose::MirrorSource:
        case PeerPurpose::BrokerLook: break;
    }
    return PeerListener::Any;
}

struct PeerAddress {
    std::string host;
    uint16_t port = 0;
    PeerPurpose purpose = PeerPurpose::Quorum;
    bool has_tls = false;  // for BrokerLook; the config says it of the others
    uint8_t lane = 0;  // each has a connection of its own
    uint32_t login = 0;  // for MirrorSource, from Peers::add_login
    friend auto operator<=>(const PeerAddress&, const PeerAddress&) = default;
};

/// The text of the Disconnected that says: nobody listens there. Other ends of a connection may be
/// the network's, or a busy listener's.
inline constexpr const char* kConnectionRefused = "connection refused";
inline constexpr const char* kNotConnected = "the connection was closed";

class Peers {
  public:
    virtual ~Peers() = default;
    /// Sends header and body (no length prefix) and calls `done` on this shard with the answer's
    /// frame, or Disconnected or TimedOut. Frames to one address leave in order of the calls.
    virtual void send(const PeerAddress& to, BufferChain frame, Duration timeout,
                      MoveFunction<void(Result<Buffer>)> done) = 0;
    /// Gives up on the requests that are open at `to`: resets the connection, so that none of them
    /// is delivered later, and calls their `done` with Cancelled before it returns. Does nothing
    /// without open requests or connections. REQUIRES: not called from a `done`.
    virtual void disconnect(const PeerAddress& /*to*/) {}

    /// Credentials for another cluster (security/source_login.h). Each call gives a new number.
    virtual Result<uint32_t> add_login(const std::string& /*packed*/) { return next_login_++; }
    /// Closes its connections. Their open requests may get no callback. May be called from a `done`.
    virtual void forget_login(uint32_t /*login*/) {}

  protected:
    uint32_t next_login_ = 1;
};

}  // namespace millrace::env
