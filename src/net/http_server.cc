// src/net/http_server.cc: accepts HTTP connections within their limit.
#include "millrace/net/http_server.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <boost/asio/posix/stream_descriptor.hpp>
#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/log.h"
#include "millrace/env/shards.h"
#include "millrace/net/runtime.h"
#include "net/http_connection.h"
#include "net/open_sockets.h"

namespace millrace::net {
namespace {

constexpr LogChannel kHttpLog{"net"};
constexpr int kHttpBacklog = 4096;
constexpr int kHttpAcceptsPerTurn = 64;
constexpr Duration kHttpAcceptPause = milliseconds(100);
constexpr Duration kHttpFullPause = milliseconds(10);

}  // namespace

struct HttpServer::Impl final : public std::enable_shared_from_this<Impl> {
    using Descriptor = boost::asio::posix::stream_descriptor;

    explicit Impl(EventLoop& control) : loop(control) {}
    void add_listener(int fd);
    void wait_for_accept(Descriptor& listener);
    /// How long to pause before the next accept.
    Duration accept_some(Descriptor& listener);
    bool is_full() const {
        return shared->open >= shared->limits.connections || !OpenSockets::of_process().has_room_for_http();
    }
    void make_room();
    void stop_accepting();

    EventLoop& loop;
    const std::shared_ptr<HttpShared> shared = std::make_shared<HttpShared>();
    std::vector<std::unique_ptr<Descriptor>> listeners;
    bool closed = false;
};

void HttpServer::Impl::add_listener(int fd) {
    listeners.push_back(std::make_unique<Descriptor>(loop.context(), fd));
    wait_for_accept(*listeners.back());
}

void HttpServer::Impl::wait_for_accept(Descriptor& listener) {
    listener.async_wait(Descriptor::wait_read,
                        [self = shared_from_this(), &listener](const boost::system::error_code& error) {
                            if (error || self->closed) return;
                            const EventLoop::Turn turn(self->loop);
                            const Duration pause = self->accept_some(listener);
                            if (pause == Duration{}) return self->wait_for_accept(listener);
                            // The backlog stays readable, so waiting at once would spin.
                            self->loop.arm(self->loop.now() + pause, [weak = self->weak_from_this(), &listener] {
                                const std::shared_ptr<Impl> later = weak.lock();
                                if (later && !later->closed) later->wait_for_accept(listener);
                            });
                        });
}

/// Silent connections must not keep probes out.
void HttpServer::Impl::make_room() {
    shared->places.front()->make_room();
    if (!is_full()) return;
    for (size_t i = 1; i < shared->places.size(); ++i) {
        HttpPlace& place = *shared->places[i];
        if (place.count > 0) place.loop.post_from_any_thread([all = shared, &place] { place.make_room(); });
    }
}

Duration HttpServer::Impl::accept_some(Descriptor& listener) {
    if (is_full()) make_room();
    if (is_full()) return kHttpFullPause;
    for (int accepted = 0; accepted < kHttpAcceptsPerTurn && !is_full(); ++accepted) {
        sockaddr_storage address{};
        socklen_t size = sizeof address;
        const int fd = ::accept4(listener.native_handle(), reinterpret_cast<sockaddr*>(&address), &size,
                                 SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            const bool is_harmless = errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR || errno == ECONNABORTED;
            return is_harmless ? Duration{} : kHttpAcceptPause;
        }
        const auto connection = std::make_shared<HttpConnection>(shared, fd, endpoint_of(address));
        if (shared->first_data_shard == 0) {
            connection->arrive(*shared->places.front());
            continue;
        }
        // A control shard that serves no clients is spared their TLS handshakes, too.
        HttpPlace& place = shared->next_data_place();
        place.loop.post_from_any_thread([connection, &place] { connection->arrive(place); });
    }
    return {};
}

void HttpServer::Impl::stop_accepting() {
    closed = true;
    for (const auto& listener : listeners) {
        boost::system::error_code ignored;
        listener->close(ignored);
    }
}

HttpServer::HttpServer(Runtime& runtime, Handler handler) : impl_(std::make_shared<Impl>(runtime.loop(ShardId{0}))) {
    impl_->shared->handler = std::move(handler);
    for (uint32_t i = 0; i < runtime.env(ShardId{0}).shards.count(); ++i) {
        impl_->shared->places.push_back(std::make_unique<HttpPlace>(runtime.loop(ShardId{i})));
    }
}

HttpServer::~HttpServer() {  // NOLINT(bugprone-exception-escape): out of memory ends the process
    impl_->stop_accepting();
    impl_->shared->memory.forget_waiting();
    for (const auto& place : impl_->shared->places) place->close();
}

void HttpServer::close() {
    impl_->stop_accepting();
    const std::shared_ptr<HttpShared>& shared = impl_->shared;
    shared->places.front()->close();
    for (size_t i = 1; i < shared->places.size(); ++i) {
        HttpPlace& place = *shared->places[i];
        place.loop.post_from_any_thread([shared, &place] { place.close(); });
    }
}

void HttpServer::set_path_prefix(std::string prefix) { impl_->shared->path_prefix = std::move(prefix); }

void HttpServer::set_limits(HttpLimits limits) {
    impl_->shared->limits = limits;
    impl_->shared->memory.set_limit(std::max<size_t>(limits.request_bytes, kHttpBodyBytesMax));
}

void HttpServer::use_data_routes(admin::DataRoutes& routes, uint32_t first_shard) {
    impl_->shared->data = &routes;
    impl_->shared->first_data_shard = first_shard;
}

void HttpServer::accept_for(const HttpServer& other) {
    impl_->shared->path_prefix = other.impl_->shared->path_prefix;
    impl_->shared->tls = other.impl_->shared->tls;
    for (const auto& listener : other.impl_->listeners) {
        const int fd = ::fcntl(listener->native_handle(), F_DUPFD_CLOEXEC, 0);
        if (fd >= 0) impl_->add_listener(fd);  // otherwise its connections wait for `other`
    }
}

Result<uint16_t> HttpServer::listen(const ListenerOptions& options) {
    MILLRACE_TRY_ASSIGN(const std::vector<int> sockets, bind_listener(options));
    impl_->shared->tls = options.tls;
    for (const int fd : sockets) {
        if (::listen(fd, kHttpBacklog) != 0) log_error(kHttpLog, "{} cannot listen", options.name);
        impl_->add_listener(fd);
    }
    return local_endpoint(sockets.front()).port;
}

HttpCounters HttpServer::counters() const {
    HttpCounters counters{impl_->shared->open, impl_->shared->streams};
    for (const auto& place : impl_->shared->places) {
        counters.served_as_data += place->served_as_data;
        counters.passed_on += place->passed_on;
    }
    return counters;
}

}  // namespace millrace::net
