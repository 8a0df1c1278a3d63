// src/app/plain_http_connection.cc: one blocking HTTP exchange without libcurl.
#include "app/plain_http_connection.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

namespace millrace::app {
namespace {

using transport::StreamState;

Status socket_failure(int error) {
    return {Errc::Disconnected, std::generic_category().message(error)};
}

}  // namespace

Status PlainHttpConnection::await(int16_t events) const {
    for (;;) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(
            deadline_ - std::chrono::steady_clock::now());
        if (left.count() <= 0) return {Errc::TimedOut, "no response in time"};
        pollfd watch{stream_.descriptor(), events, 0};
        const int ready = ::poll(&watch, 1, static_cast<int>(left.count()));
        if (ready > 0) return {};
        if (ready < 0 && errno != EINTR) return socket_failure(errno);
    }
}

Status PlainHttpConnection::connect(const std::string& host, int port) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICSERV;
    addrinfo* found = nullptr;
    const int unknown = ::getaddrinfo(host.empty() ? nullptr : host.c_str(),
                                      std::to_string(port).c_str(), &hints, &found);
    if (unknown != 0) return {Errc::InvalidInput, ::gai_strerror(unknown)};
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> addresses(found, ::freeaddrinfo);
    int error = 0;
    for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
        const int fd = ::socket(one->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        stream_.open(fd);
        if (fd < 0 || (::connect(fd, one->ai_addr, one->ai_addrlen) != 0 && errno != EINPROGRESS)) {
            error = errno;
            continue;
        }
        MILLRACE_TRY(await(POLLOUT));
        socklen_t size = sizeof error;
        if (::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
        if (error == 0) return {};
    }
    return socket_failure(error);
}

Status PlainHttpConnection::encrypt(std::shared_ptr<const transport::TlsContext> context) {
    MILLRACE_TRY(stream_.encrypt(std::move(context)));
    for (;;) {
        const StreamState state = stream_.shake_hands();
        if (state != StreamState::Blocked) return state == StreamState::Open ? Status() : broken();
        MILLRACE_TRY(await(POLLIN));
    }
}

Result<PlainHttpResponse> PlainHttpConnection::ask(std::string request) {
    for (size_t sent = 0; sent < request.size() || stream_.flush() == StreamState::Blocked;) {
        MILLRACE_TRY(await(POLLOUT));
        const iovec out{request.data() + sent, request.size() - sent};
        const transport::Stream::Moved moved = stream_.write(&out, 1);
        if (moved.state == StreamState::Broken) return broken();
        sent += moved.bytes;
    }
    std::string bytes;
    std::array<char, 16'384> block{};
    for (;;) {
        const iovec in{block.data(), block.size()};
        const transport::Stream::Moved moved = stream_.read(&in, 1);
        if (moved.state == StreamState::Broken) return broken();
        bytes.append(block.data(), moved.bytes);
        MILLRACE_TRY_ASSIGN(auto response,
                            parse_plain_http(bytes, moved.state == StreamState::Ended));
        if (response) return *std::move(response);
        if (moved.state == StreamState::Blocked) MILLRACE_TRY(await(POLLIN));
    }
}

}  // namespace millrace::app
