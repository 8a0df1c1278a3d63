// src/net/outbound_socket.h: what a link to another node asks of the system before bytes move.
//
// Names, connects and secrets; a PeerLink has no other way to them. The simulator answers in its place
// (tests/sim/stand_in).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "net/socket_options.h"

namespace millrace::net {

/// An address without a port, as a number.
struct HostNumber {
    std::string host;
    int family = 0;
};
/// Nothing when `name` is no address, but has to be resolved.
std::optional<HostNumber> number_of(const std::string& name);
/// The addresses of a name, all of one family as in Kafka: IPv4 where it has any. It blocks.
std::vector<HostNumber> resolve_host(const std::string& name);

struct OutboundSocket {
    int descriptor = -1;
    int error = 0;  // an errno; 0: it connects, and is writable when it is connected
    std::string system_congestion;  // for settle_connected()
};
OutboundSocket begin_connect(const HostNumber& to, uint16_t port);
/// After the first event of a socket that connects: 0, or the errno that ended it.
int connect_error(int descriptor);
/// A connected socket gets what its peer's place asks for.
void settle_connected(int descriptor, const std::string& system_congestion, const Endpoint& peer);
/// Closing the socket resets the connection and drops what has not been sent.
void reset_at_close(int descriptor);

/// Nobody may guess it: who could, might have a login proved ahead of time.
std::string random_nonce();

}  // namespace millrace::net
