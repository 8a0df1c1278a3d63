// src/net/socket_options.h: the options that listeners and connections set on their sockets.
#pragma once

#include <netdb.h>
#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/net/server.h"

namespace millrace::net {

/// A numeric address without a port ("10.0.0.7", "::1"; IPv4-mapped IPv6 as IPv4), and the port.
struct Endpoint {
    std::string host;
    uint16_t port = 0;
};
Endpoint endpoint_of(const sockaddr_storage& address);
Endpoint local_endpoint(int fd);

/// The entry to use of what a name resolves to: like Java, the first IPv4 address, else the first
/// ("localhost" is both, and clients that use 127.0.0.1 must find it).
const addrinfo* prefer_ipv4(const addrinfo* list);

/// Bound, non-blocking, close-on-exec sockets with the options that accepted sockets inherit (no
/// delay, keep-alive, buffers), not listening yet. One, and for the host "localhost" one on each
/// loopback address, on the same port: clients try 127.0.0.1 and ::1 in any order. "0.0.0.0" is
/// every interface, as in Java: IPv6 as well, where the machine has it.
Result<std::vector<int>> bind_listener(const ListenerOptions& options);

/// Gives a socket that is not connected yet the congestion control of ListenerOptions::congestion,
/// which accepted sockets inherit. Answers with the system's choice where peers from elsewhere must
/// get that back. It has to happen before the connection exists: a socket that was BBR's once paces
/// for ever, whatever it is given later.
std::string choose_congestion(int fd, const std::string& wanted);
/// The system's choice for an accepted socket, unless its peer is on this host.
void restore_congestion(int fd, const std::string& system, const Endpoint& local,
                        const Endpoint& peer);

/// Sockets with SO_REUSEADDR share a port until one of them listens. This keeps others from listening
/// on the port of a socket that listens later.
void reserve_port(int fd);
/// Listens on a socket whose port is reserved; an errno, or 0.
int listen_on_reserved(int fd, int backlog);

}  // namespace millrace::net
