// src/net/http_server.cc: HTTP/1.1: Boost.Beast parses, streams carry, answers leave in order.
#include "millrace/net/http_server.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <fmt/core.h>

#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/log.h"
#include "millrace/net/runtime.h"
#include "millrace/transport/stream.h"
#include "net/event_loop.h"
#include "net/socket_options.h"

namespace millrace::net {
namespace {

namespace http = boost::beast::http;
constexpr LogChannel kHttpLog{"net"};
constexpr size_t kHttpReadBytes = 16U << 10;
constexpr int kHttpBacklog = 64;
constexpr Duration kHttpAcceptPause = milliseconds(100);
constexpr unsigned kHttp11 = 11;  // in Beast's numbers
constexpr int kHttpNoContent = 204;
/// Of a body that was refused. Who closes while the other still sends takes the answer away from him.
constexpr size_t kHttpPassedOverMax = 16U << 20;

int status_of(const boost::beast::error_code& error) {
    if (error == http::error::body_limit) return 413;
    return error == http::error::header_limit ? 431 : 400;
}

std::string head_of(const admin::HttpResponse& response, bool keeps_alive, bool in_chunks) {
    const auto reason = http::obsolete_reason(static_cast<http::status>(response.status));
    std::string head = "HTTP/1.1 " + std::to_string(response.status) + " " + std::string(reason) + "\r\n";
    if (!response.body.empty() || response.stream) head += "Content-Type: " + response.content_type + "\r\n";
    if (!response.stream && response.status != kHttpNoContent) head += "Content-Length: " + std::to_string(response.body.size()) + "\r\n";
    if (in_chunks) head += "Transfer-Encoding: chunked\r\n";
    if (admin::header_of(response.headers, "cache-control").empty()) head += "Cache-Control: no-store\r\n";
    for (const auto& [name, value] : response.headers) head += fmt::format("{}: {}\r\n", name, value);
    return head + "X-Content-Type-Options: nosniff\r\nConnection: " + (keeps_alive ? "keep-alive" : "close") +
           "\r\n\r\n";
}

/// The empty piece becomes the last chunk.
std::string chunk_of(const std::string& piece) {
    return fmt::format("{:x}\r\n{}\r\n", piece.size(), piece);
}

admin::HttpRequest request_of(const http::request<http::string_body>& message) {
    admin::HttpRequest request{std::string(message.method_string()), std::string(message.target()), message.body()};
    for (const auto& field : message) {
        std::string name(field.name_string());
        for (char& c : name) {
            if (c >= 'A' && c <= 'Z') c = static_cast<char>(c + ('a' - 'A'));
        }
        request.headers.emplace_back(std::move(name), std::string(field.value()));
    }
    return request;
}

bool is_on_this_host(const Endpoint& local, const Endpoint& peer) {
    return peer.host.starts_with("127.") || peer.host == "::1" || peer.host == local.host;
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
    void drop(const std::shared_ptr<Connection>& connection);
    void arm_sweep();
    void close();

    EventLoop& loop;
    Handler handler;
    std::shared_ptr<const ListenerTls> tls;
    std::vector<std::unique_ptr<Descriptor>> listeners;
    std::vector<std::shared_ptr<Connection>> connections;
    env::TimerId sweep = env::kNoTimer;
    bool closed = false;
};

/// One request at a time; those that were sent ahead wait.
class HttpServer::Impl::Connection final : public SocketHandler, public std::enable_shared_from_this<Connection> {
  public:
    virtual ~Connection() = default;
    Connection(const std::shared_ptr<Impl>& server, int fd, const Endpoint& peer)
        : server_(server), stream_(fd), is_from_here_(is_on_this_host(local_endpoint(fd), peer)) {}

    Status open(const std::shared_ptr<const ListenerTls>& tls) {
        if (tls != nullptr) MILLRACE_TRY(stream_.encrypt(tls->context.get()));
        last_active_ = server_->loop.now();
        return server_->loop.watch_socket(stream_.descriptor(), this);
    }
    bool is_answering() const { return answering_; }
    Instant last_active() const { return last_active_; }
    bool is_idle(Instant now) const { return !answering_ && last_active_ + kHttpIdleMax <= now; }
    void close() {
        if (!stream_.is_open()) return;
        server_->loop.forget_socket(stream_.descriptor());
        stream_.close();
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
        const std::shared_ptr<Connection> alive = shared_from_this();
        last_active_ = server_->loop.now();
        const transport::StreamState greeted = stream_.shake_hands();
        if (greeted == transport::StreamState::Blocked) return;
        if (greeted != transport::StreamState::Open) return close();
        while (stream_.is_open() && !answering_) {
            if (!output_.empty()) {
                if (!send()) return;
                continue;
            }
            if (body_) return ask_for_more();
            if (ends_ && !is_refused_) return close();
            if (is_refused_) {
                passed_over_ += std::exchange(input_, {}).size();
                if (passed_over_ > kHttpPassedOverMax) return close();
            }
            if (!input_.empty() && parse()) continue;
            if (!receive()) return;
        }
    }

    /// False when the socket takes no more now, or the connection was closed.
    bool send() {
        transport::StreamState state = transport::StreamState::Open;
        if (sent_ < output_.size()) {
            const iovec rest{output_.data() + sent_, output_.size() - sent_};
            const transport::Stream::Moved moved = stream_.write(&rest, 1);
            sent_ += moved.bytes;
            state = moved.state;
        }
        if (sent_ == output_.size() && state == transport::StreamState::Open) {
            state = stream_.flush();
            if (state == transport::StreamState::Open) put({});
        }
        if (state == transport::StreamState::Broken) close();
        return state == transport::StreamState::Open;
    }

    /// False when nothing can be read now, or the connection was closed.
    bool receive() {
        std::array<char, kHttpReadBytes> room;
        const iovec part{room.data(), room.size()};
        const transport::Stream::Moved moved = stream_.read(&part, 1);
        input_.append(room.data(), moved.bytes);
        if (moved.bytes > 0) return true;
        if (moved.state != transport::StreamState::Blocked) close();
        return false;
    }

    /// True when a request was complete, or there is none to be expected.
    bool parse() {
        if (!parser_) {
            parser_.emplace();
            parser_->header_limit(kHttpHeadBytesMax);
            parser_->body_limit(kHttpBodyBytesMax);
            parser_->eager(true);
        }
        boost::beast::error_code error;
        const size_t used = parser_->put(boost::asio::buffer(input_), error);
        input_.erase(0, used);
        if (error == http::error::need_more) return false;
        if (error) {
            ends_ = true;
            is_refused_ = error == http::error::body_limit;
            answer({status_of(error), "text/plain", "this is no request that can be read: " + error.message() + "\n"});
            return true;
        }
        if (!parser_->is_done()) return used > 0 && !input_.empty();
        const auto& message = parser_->get();
        ends_ = !parser_->keep_alive();
        is_head_ = message.method() == http::verb::head;
        knows_chunks_ = message.version() >= kHttp11;
        admin::HttpRequest request = request_of(message);
        request.is_private = stream_.is_encrypted() || is_from_here_;
        parser_.reset();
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
        const bool streams = response.stream && !is_head_;
        if (response.stream && !knows_chunks_) ends_ = true;  // its end is that of the connection
        const bool in_chunks = streams && knows_chunks_;
        const std::string head = head_of(response, !ends_, in_chunks);
        // A page may have megabytes: it goes as it is, with the head put in front.
        std::string text = is_head_ ? std::string()
                           : in_chunks && !response.body.empty() ? chunk_of(response.body)
                                                                 : std::move(response.body);
        put(std::move(text.insert(0, head)));
        if (streams) body_ = std::move(response.stream);
        if (streams && peer_left_) close();
    }

    void ask_for_more() {
        answering_ = true;
        body_->next(Reply<std::string>([self = shared_from_this()](const std::string& piece) {
            self->answering_ = false;
            if (!self->stream_.is_open()) return;
            self->put(self->knows_chunks_ ? chunk_of(piece) : piece);
            if (piece.empty()) self->server_->loop.post([body = std::move(self->body_)] {});
            self->work();
        }));
    }

    void put(std::string text) {
        output_ = std::move(text);
        sent_ = 0;
    }

    std::shared_ptr<Impl> server_;
    transport::Stream stream_;
    std::optional<http::request_parser<http::string_body>> parser_;
    std::unique_ptr<admin::HttpBody> body_;  // that is being sent
    std::string input_;
    std::string output_;
    size_t sent_ = 0;
    size_t passed_over_ = 0;
    Instant last_active_{};
    bool answering_ = false;  // somebody else has to say something first
    bool in_handler_ = false;
    bool is_head_ = false;
    bool ends_ = false;
    bool is_refused_ = false;  // what else comes is not read
    bool knows_chunks_ = true;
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

bool HttpServer::Impl::accept_some(Descriptor& listener) {
    for (;;) {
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
}

void HttpServer::Impl::drop(const std::shared_ptr<Connection>& connection) {
    std::erase(connections, connection);
    loop.post([connection] {});  // events of this turn may name it
}

void HttpServer::Impl::arm_sweep() {
    if (sweep != env::kNoTimer || connections.empty()) return;
    sweep = loop.arm(loop.now() + kHttpIdleMax, [weak = weak_from_this()] {
        const std::shared_ptr<Impl> self = weak.lock();
        if (!self || self->closed) return;
        self->sweep = env::kNoTimer;
        const auto all = self->connections;
        for (const auto& connection : all) {
            if (connection->is_idle(self->loop.now())) connection->close();
        }
        self->arm_sweep();
    });
}

void HttpServer::Impl::close() {
    closed = true;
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

void HttpServer::accept_for(const HttpServer& other) {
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
