// include/millrace/net/server.h: the listeners of a node, and the connections they accepted.
//
// One thread accepts for all (Runtime::accept_loop), so that limits hold for the node, and gives each connection to the shard
// that has the fewest; controllers' stay. Later a connection moves to the shard that owns most of what it
// asks for, where that one has time for it (net/move_grants.h). Reads sockets into api::Session (slabs and frames are the
// session's memory) and writes what it answers; understands no protocol. Limits and their order are
// Kafka's (api/KAFKA.md A.5; SocketServer.ConnectionQuotas).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/api/session.h"
#include "millrace/base/ids.h"
#include "millrace/base/quota_meter.h"
#include "millrace/base/result.h"
#include "millrace/base/security_protocol.h"
#include "millrace/base/time.h"
#include "millrace/security/certificate_names.h"
#include "millrace/transport/tls_context.h"

namespace millrace::net {

class Runtime;

/// What connections of a listener with TLS are made with. The context may be replaced from any thread.
struct ListenerTls {
    transport::TlsContextSlot context;
    security::CertificateNames names;  // of clients that show a certificate
};

struct ListenerOptions {
    std::string name = "PLAINTEXT";
    api::ListenerKind kind = api::ListenerKind::Broker;
    SecurityProtocol security = SecurityProtocol::Plaintext;
    /// Beside another broker listener, this one is exempt from the broker-wide count and rate.
    bool is_inter_broker = false;
    std::shared_ptr<const ListenerTls> tls;  // null: in the clear
    std::string host;            // numeric or a name; empty: all interfaces, IPv6 and IPv4
    uint16_t port = 9092;        // 0: chosen by the kernel, see Server::listen
    int backlog = 1024;          // socket.listen.backlog.size (Kafka's 50 is soon full)
    int send_buffer_bytes = 0;   // <= 0: left to autotuning (Kafka's 102400 costs half the speed)
    int receive_buffer_bytes = 0;
    /// TCP_CONGESTION for accepted connections; empty: cubic, else reno, for peers on this host,
    /// and the system's choice for others (BBR on loopback costs six times the CPU).
    std::string congestion;
    uint32_t max_connections = 0x7fffffff;       // listener.name.x.max.connections
    uint32_t max_creation_rate = 0x7fffffff;     // listener.name.x.max.connection.creation.rate
};

/// May change while the server runs. Kafka's limits apply to the broker's listeners together, and separately to the
/// controller's.
struct ServerLimits {
    uint32_t max_connections = 0x7fffffff;
    uint32_t max_creation_rate = 0x7fffffff;  // max.connection.creation.rate, per second
    uint32_t max_connections_per_ip = 0x7fffffff;
    std::map<std::string, uint32_t> max_connections_per_ip_overrides;  // address or host name -> count
    uint32_t sockets_max = 0x7fffffff;  // of all listeners: what the limit of open files leaves
};

struct ServerOptions {
    Duration connections_max_idle = milliseconds(600'000);  // negative: never
    ServerLimits limits;
    size_t sendfile_bytes_min = 16U << 10;  // shorter file slices are read and gathered
    uint32_t first_client_shard = 0;        // those before it serve no clients
};

struct ServerCounters {
    uint64_t accepted = 0;
    uint64_t refused = 0;       // closed at once by a limit
    uint64_t idle_closed = 0;
    uint64_t received_bytes = 0;
    uint64_t sent_bytes = 0;
    uint32_t open = 0;
    uint64_t moved = 0;  // from one shard to another
    std::map<std::string, std::vector<uint32_t>> open_by_listener;  // by shard
};

/// Owned by main; every call on the first shard's thread. Destroying it closes all sockets at
/// once; with several shards their threads have ended by then.
class Server {
  public:
    /// Accepts and serves on one shard.
    Server(Runtime& runtime, ShardId shard, api::SessionHost& host, ServerOptions options);
    /// Serves on all shards: a host for each, in their order.
    Server(Runtime& runtime, const std::vector<api::SessionHost*>& hosts, ServerOptions options);
    ~Server();
    Server(const Server&) = delete;
    Server& operator=(const Server&) = delete;

    /// Binds, listens and accepts; the port that was bound.
    Result<uint16_t> listen(const ListenerOptions& options);
    /// Binds without accepting (Kafka learns port 0 early); start_accepting() opens all of them.
    Result<uint16_t> bind(const ListenerOptions& options);
    Status start_accepting();
    /// Those of one kind: controllers have to hear each other before the broker is ready.
    Status start_accepting(api::ListenerKind kind);
    /// Accepts nothing more; calls `done` when every request in flight is answered and sent, or at
    /// `deadline`, and closes the connections.
    void drain(Instant deadline, MoveFunction<void()> done);
    /// Limits that changed while running; connections that are open stay.
    void set_limits(ServerLimits limits);
    /// The same for one listener; nothing when there is none of that name.
    void set_listener_limits(const std::string& name, uint32_t max_connections,
                             uint32_t max_creation_rate);
    /// Quotas on new connections, per second: of each address, and of those without their own. Whoever
    /// is above his is accepted, not served, and closed when he may come again.
    void set_address_rates(QuotaWindows windows, std::optional<double> by_default,
                           const std::map<std::string, double>& by_address);
    ServerCounters counters() const;

  private:
    struct Impl;
    std::shared_ptr<Impl> impl_;
};

}  // namespace millrace::net
