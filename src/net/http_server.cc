// src/net/http_server.cc: HTTP/1.1: connections, their share of the shard, and answers in order.
#include "millrace/net/http_server.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <boost/asio/posix/stream_descriptor.hpp>
#include <algorithm>
#include <array>
#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/log.h"
#include "millrace/env/timer.h"
#include "millrace/net/runtime.h"
#include "millrace/transport/stream.h"
#include "net/event_loop.h"
#include "net/http_codec.h"
#include "net/socket_options.h"

namespace millrace::net {
namespace {

constexpr LogChannel kHttpLog{"net"};
constexpr size_t kHttpReadBytes = 16U << 10;
constexpr size_t kHttpLargeResponseBytes = kHttpUnsentBytesMax / kHttpConnectionsMax;
constexpr int kHttpBacklog = 64;
constexpr Duration kHttpAcceptPause = milliseconds(100);
/// Reads, writes and requests of one connection before other work of the shard gets its turn.
constexpr int kHttpStepsPerTurn = 16;
/// Of a request that was refused. A close while the client still sends would discard the response.
constexpr size_t kHttpPassedOverMax = 16U << 20;

bool is_on_this_host(const Endpoint& local, const Endpoint& peer) {
    return peer.host.starts_with("127.") || peer.host == "::1" || peer.host == local.host;
}

/// A reverse proxy may have removed the prefix already.
void remove_path_prefix(std::string& target, const std::string& prefix) {
    if (prefix.empty() || !target.starts_with(prefix)) return;
    const char next = target.size() > prefix.size() ? target[prefix.size()] : '?';
    if (next == '/' || next == '?') target.replace(0, prefix.size(), next == '/' ? "" : "/");
}

}  // namespace

struct HttpServer::Impl final : public std::enable_shared_from_this<Impl> {
    class Connection;
    using Descriptor = boost::asio::posix::stream_descriptor;

    Impl(EventLoop& event_loop, Handler to_call) : loop(event_loop), handler(std::move(to_call)) {}
    void wait_for_accept(Descriptor& listener);
    /// False when the system has no room for one more.
    bool accept_some(Descriptor& listener);
    void make_room();
    void limit_unsent(const Connection& newest);
    void drop(const std::shared_ptr<Connection>& connection);
    void arm_sweep();
    void close();

    EventLoop& loop;
    Handler handler;
    std::shared_ptr<const ListenerTls> tls;
    std::string path_prefix;
    std::vector<std::unique_ptr<Descriptor>> listeners;
    std::vector<std::shared_ptr<Connection>> connections;
    env::Timer sweep{};
    bool closed = false;
};

/// One request at a time; those that were sent ahead wait.
class HttpServer::Impl::Connection final : public SocketHandler, public std::enable_shared_from_this<Connection> {
  public:
    virtual ~Connection() = default;
    Connection(const std::shared_ptr<Impl>& server, int fd, const Endpoint& peer)
        : server_(server),
          stream_(fd),
          client_address_(peer.host),
          is_from_here_(is_on_this_host(local_endpoint(fd), peer)) {}

    Status open(const std::shared_ptr<const ListenerTls>& tls) {
        if (tls != nullptr) MILLRACE_TRY(stream_.encrypt(tls->context.get()));
        last_active_ = server_->loop.now();
        return server_->loop.watch_socket(stream_.descriptor(), this);
    }
    bool is_answering() const { return answering_; }
    Instant last_active() const { return last_active_; }
    /// A response stays in memory whole until its last byte is sent.
    size_t held_bytes() const { return output_.size(); }
    bool is_idle(Instant now) const { return !answering_ && last_active_ + kHttpIdleMax <= now; }
    void close() {
        if (!stream_.is_open()) return;
        server_->loop.forget_socket(stream_.descriptor());
        stream_.close();
        put({});
        // It may be about to hand a piece over.
        if (body_) server_->loop.post([body = std::move(body_)] {});
        server_->drop(shared_from_this());
    }
    void on_socket(uint32_t events) override {
        if (!stream_.is_open()) return;
        peer_left_ |= (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
        if (body_ && peer_left_) return close();
        work();
    }

  private:
    void work() {
        if (has_yielded_) return;
        const std::shared_ptr<Connection> alive = shared_from_this();
        const transport::StreamState greeted = stream_.shake_hands();
        if (greeted == transport::StreamState::Blocked) return;
        if (greeted != transport::StreamState::Open) return close();
        while (stream_.is_open() && !answering_) {
            if (++steps_ > kHttpStepsPerTurn) return yield();
            if (!output_.empty()) {
                if (!send()) return;
                continue;
            }
            if (body_) return ask_for_more();
            if (!is_refused_ && !framing_.keeps_alive) return close();
            if (!is_refused_ && parse()) continue;
            if (!receive()) return;
        }
    }

    /// Through the mailbox, which is read after the events of other sockets; a posted task would run before them.
    void yield() {
        has_yielded_ = true;
        server_->loop.post_from_any_thread([self = shared_from_this()] {
            self->has_yielded_ = false;
            self->steps_ = 0;
            if (self->stream_.is_open()) self->work();
        });
    }

    /// False when the socket takes no more now, or the connection was closed.
    bool send() {
        transport::StreamState state = transport::StreamState::Open;
        if (sent_ < output_.size()) {
            const iovec rest{output_.data() + sent_, output_.size() - sent_};
            const transport::Stream::Moved moved = stream_.write(&rest, 1);
            sent_ += moved.bytes;
            if (moved.bytes > 0) last_active_ = server_->loop.now();
            state = moved.state;
        }
        if (sent_ == output_.size() && state == transport::StreamState::Open) {
            state = stream_.flush();
            if (state == transport::StreamState::Open) put({});
            if (output_.empty() && is_refused_) ::shutdown(stream_.descriptor(), SHUT_WR);
        }
        if (state == transport::StreamState::Broken) close();
        return state == transport::StreamState::Open;
    }

    /// False when nothing can be read now, or the connection was closed.
    bool receive() {
        std::array<char, kHttpReadBytes> room;
        const iovec part{room.data(), room.size()};
        const transport::Stream::Moved moved = stream_.read(&part, 1);
        if (is_refused_) {
            passed_over_ += moved.bytes;
        } else if (moved.bytes > 0) {
            // Later bytes of a request do not extend its time.
            if (!reader_.has_begun()) last_active_ = server_->loop.now();
            reader_.append({room.data(), moved.bytes});
        }
        const bool has_ended = moved.bytes == 0 && moved.state != transport::StreamState::Blocked;
        if (has_ended || passed_over_ > kHttpPassedOverMax) close();
        return moved.bytes > 0 && stream_.is_open();
    }

    /// False when the reader needs more bytes.
    bool parse() {
        HttpReadStep step = reader_.next();
        if (step.kind == HttpReadStep::Kind::NeedsBytes) return false;
        if (step.kind == HttpReadStep::Kind::Continue) {
            put(std::string(kHttpContinue));
            return true;
        }
        framing_ = step.framing;
        if (step.kind == HttpReadStep::Kind::Refusal) {
            is_refused_ = true;
            answer(std::move(step.refusal));
            return true;
        }
        admin::HttpRequest& request = step.request;
        request.is_private = stream_.is_encrypted() || is_from_here_;
        request.client_address = client_address_;
        if (stream_.is_encrypted()) request.certificate_subject = stream_.peer_subject().value_or("");
        request.path_prefix = server_->path_prefix;
        remove_path_prefix(request.target, request.path_prefix);
        answering_ = in_handler_ = true;
        server_->handler(request, Reply<admin::HttpResponse>([self = shared_from_this()](admin::HttpResponse response) {
                             const bool later = !self->in_handler_;
                             self->answer(std::move(response));
                             if (later && self->stream_.is_open()) self->work();
                         }));
        in_handler_ = false;
        return true;
    }

    void answer(admin::HttpResponse response) {
        answering_ = false;
        if (!stream_.is_open()) return;
        const bool streams = response.stream && !framing_.is_head;
        if (response.stream && !framing_.knows_chunks) framing_.keeps_alive = false;  // it ends with the connection
        const bool in_chunks = streams && framing_.knows_chunks;
        const std::string head = http_response_head(response, framing_, server_->loop.wall());
        // A page may have megabytes: it goes as it is, with the head put in front.
        std::string text = framing_.is_head ? std::string()
                           : in_chunks && !response.body.empty() ? http_chunk(response.body)
                                                                 : std::move(response.body);
        put(std::move(text.insert(0, head)));
        server_->limit_unsent(*this);
        if (streams) body_ = std::move(response.stream);
        if (streams && peer_left_) close();
    }

    void ask_for_more() {
        answering_ = true;
        body_->next(Reply<std::string>([self = shared_from_this()](const std::string& piece) {
            self->answering_ = false;
            if (!self->stream_.is_open()) return;
            self->put(self->framing_.knows_chunks ? http_chunk(piece) : piece);
            if (piece.empty()) self->server_->loop.post([body = std::move(self->body_)] {});
            self->work();
        }));
    }

    void put(std::string text) {
        output_.swap(text);  // assigning a short text would keep the memory of the last page
        sent_ = 0;
        if (!output_.empty()) last_active_ = server_->loop.now();
    }

    std::shared_ptr<Impl> server_;
    transport::Stream stream_;
    const std::string client_address_;
    HttpReader reader_;
    HttpFraming framing_{.keeps_alive = true};  // of the last request
    std::unique_ptr<admin::HttpBody> body_;  // that is being sent
    std::string output_;
    size_t sent_ = 0;
    size_t passed_over_ = 0;
    int steps_ = 0;  // since it last yielded
    Instant last_active_{};
    bool answering_ = false;  // somebody else has to say something first
    bool in_handler_ = false;
    bool has_yielded_ = false;
    bool is_refused_ = false;  // what else comes is not read
    bool peer_left_ = false;
    const bool is_from_here_;
};

void HttpServer::Impl::wait_for_accept(Descriptor& listener) {
    listener.async_wait(Descriptor::wait_read,
                        [self = shared_from_this(), &listener](const boost::system::error_code& error) {
                            if (error || self->closed) return;
                            const EventLoop::Turn turn(self->loop);
                            if (self->accept_some(listener)) return self->wait_for_accept(listener);
                            // The backlog stays readable, so waiting at once would spin.
                            self->loop.arm(self->loop.now() + kHttpAcceptPause, [weak = self->weak_from_this(), &listener] {
                                const std::shared_ptr<Impl> later = weak.lock();
                                if (later && !later->closed) later->wait_for_accept(listener);
                            });
                        });
}

/// Silent ones must not keep probes out: the one that said nothing for longest goes.
void HttpServer::Impl::make_room() {
    std::shared_ptr<Connection> oldest;
    for (const auto& connection : connections) {
        if (connection->is_answering()) continue;
        if (!oldest || connection->last_active() < oldest->last_active()) oldest = connection;
    }
    if (oldest) oldest->close();
}

void HttpServer::Impl::limit_unsent(const Connection& newest) {
    for (;;) {
        size_t held = 0;
        std::shared_ptr<Connection> stalled;
        for (const auto& connection : connections) {
            held += connection->held_bytes();
            // Closing a stream or a probe for its few bytes would not help.
            if (connection.get() == &newest || connection->held_bytes() < kHttpLargeResponseBytes) continue;
            if (!stalled || connection->last_active() < stalled->last_active()) stalled = connection;
        }
        if (held <= kHttpUnsentBytesMax || !stalled) return;
        stalled->close();
    }
}

bool HttpServer::Impl::accept_some(Descriptor& listener) {
    for (int accepted = 0; accepted < kHttpBacklog; ++accepted) {
        sockaddr_storage address{};
        socklen_t size = sizeof address;
        const int fd = ::accept4(listener.native_handle(), reinterpret_cast<sockaddr*>(&address), &size,
                                 SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR || errno == ECONNABORTED;
        const auto connection = std::make_shared<Connection>(shared_from_this(), fd, endpoint_of(address));
        if (connections.size() >= kHttpConnectionsMax) make_room();
        if (connections.size() >= kHttpConnectionsMax) continue;  // its end closes the socket
        if (!connection->open(tls).ok()) continue;
        connections.push_back(connection);
        arm_sweep();
    }
    return true;
}

void HttpServer::Impl::drop(const std::shared_ptr<Connection>& connection) {
    std::erase(connections, connection);
    loop.post([connection] {});  // events of this turn may name it
}

void HttpServer::Impl::arm_sweep() {
    if (sweep.is_armed() || connections.empty()) return;
    sweep.arm(loop, loop.now() + kHttpIdleMax, [weak = weak_from_this()] {
        const std::shared_ptr<Impl> self = weak.lock();
        if (!self || self->closed) return;
        const auto all = self->connections;
        for (const auto& connection : all) {
            if (connection->is_idle(self->loop.now())) connection->close();
        }
        self->arm_sweep();
    });
}

void HttpServer::Impl::close() {
    closed = true;
    sweep.cancel();
    for (const auto& listener : listeners) {
        boost::system::error_code ignored;
        listener->close(ignored);
    }
    const auto all = std::move(connections);
    connections.clear();
    for (const auto& connection : all) connection->close();
}

HttpServer::HttpServer(Runtime& runtime, Handler handler)
    : impl_(std::make_shared<Impl>(runtime.loop(ShardId{0}), std::move(handler))) {}

HttpServer::~HttpServer() { close(); }  // NOLINT(bugprone-exception-escape): out of memory ends the process

void HttpServer::close() { impl_->close(); }

void HttpServer::set_path_prefix(std::string prefix) { impl_->path_prefix = std::move(prefix); }

void HttpServer::accept_for(const HttpServer& other) {
    impl_->path_prefix = other.impl_->path_prefix;
    impl_->tls = other.impl_->tls;
    for (const auto& listener : other.impl_->listeners) {
        const int fd = ::fcntl(listener->native_handle(), F_DUPFD_CLOEXEC, 0);
        if (fd < 0) continue;  // its connections wait for `other`
        impl_->listeners.push_back(std::make_unique<Impl::Descriptor>(impl_->loop.context(), fd));
        impl_->wait_for_accept(*impl_->listeners.back());
    }
}

Result<uint16_t> HttpServer::listen(const ListenerOptions& options) {
    MILLRACE_TRY_ASSIGN(const std::vector<int> sockets, bind_listener(options));
    impl_->tls = options.tls;
    for (const int fd : sockets) {
        if (::listen(fd, kHttpBacklog) != 0) log_error(kHttpLog, "{} cannot listen", options.name);
        impl_->listeners.push_back(std::make_unique<Impl::Descriptor>(impl_->loop.context(), fd));
        impl_->wait_for_accept(*impl_->listeners.back());
    }
    return local_endpoint(sockets.front()).port;
}

}  // namespace millrace::net
