// src/net/outbound_socket.cc: names resolved, connects begun, nonces drawn.
#include "net/outbound_socket.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <random>

namespace millrace::net {
namespace {

socklen_t fill_address(sockaddr_storage& address, const HostNumber& to, uint16_t port) {
    if (to.family == AF_INET) {
        sockaddr_in v4{};
        v4.sin_family = AF_INET;
        v4.sin_port = htons(port);
        ::inet_pton(AF_INET, to.host.c_str(), &v4.sin_addr);
        std::memcpy(&address, &v4, sizeof v4);
        return sizeof v4;
    }
    sockaddr_in6 v6{};
    v6.sin6_family = AF_INET6;
    v6.sin6_port = htons(port);
    ::inet_pton(AF_INET6, to.host.c_str(), &v6.sin6_addr);
    std::memcpy(&address, &v6, sizeof v6);
    return sizeof v6;
}

}  // namespace

std::optional<HostNumber> number_of(const std::string& name) {
    sockaddr_storage unused{};
    for (const int family : {AF_INET, AF_INET6}) {
        if (::inet_pton(family, name.c_str(), &unused) == 1) return HostNumber{name, family};
    }
    return std::nullopt;
}

std::vector<HostNumber> resolve_host(const std::string& name) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (::getaddrinfo(name.c_str(), nullptr, &hints, &found) != 0) return {};
    const int family = prefer_ipv4(found)->ai_family;
    std::vector<HostNumber> numbers;
    for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
        if (each->ai_family != family) continue;
        sockaddr_storage address{};
        std::memcpy(&address, each->ai_addr, each->ai_addrlen);
        numbers.push_back({endpoint_of(address).host, family});
    }
    ::freeaddrinfo(found);
    return numbers;
}

OutboundSocket begin_connect(const HostNumber& to, uint16_t port) {
    OutboundSocket begun;
    begun.descriptor = ::socket(to.family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    begun.error = begun.descriptor < 0 ? errno : 0;
    if (begun.descriptor < 0) return begun;
    const int one = 1;
    ::setsockopt(begun.descriptor, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    begun.system_congestion = choose_congestion(begun.descriptor, "");
    sockaddr_storage address{};
    const socklen_t size = fill_address(address, to, port);
    const int result = ::connect(begun.descriptor, reinterpret_cast<const sockaddr*>(&address), size);
    begun.error = result == 0 || errno == EINPROGRESS ? 0 : errno;
    return begun;
}

int connect_error(int descriptor) {
    int error = 0;
    socklen_t size = sizeof error;
    ::getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &size);
    return error;
}

void settle_connected(int descriptor, const std::string& system_congestion, const Endpoint& peer) {
    restore_congestion(descriptor, system_congestion, local_endpoint(descriptor), peer);
}

void reset_at_close(int descriptor) {
    const linger at_once{1, 0};
    ::setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

std::string random_nonce() {
    constexpr int kWords = 4;
    std::random_device entropy;
    std::string text;
    for (int i = 0; i < kWords; ++i) text += std::to_string(entropy());
    return text;
}

}  // namespace millrace::net
