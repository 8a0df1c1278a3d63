// src/net/http_connection.h: one HTTP connection, and what the connections of a server share.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "millrace/env/timer.h"
#include "millrace/net/http_server.h"
#include "millrace/transport/stream.h"
#include "net/event_loop.h"
#include "net/http_codec.h"
#include "net/socket_options.h"

namespace millrace::net {

class HttpConnection;
using HttpConnectionPtr = std::shared_ptr<HttpConnection>;

/// The connections on one shard. Other threads read only the atomic members.
struct HttpPlace {
    explicit HttpPlace(EventLoop& its_loop) : loop(its_loop) {}
    /// Closes the connection that has been silent longest, unless that was less than a second.
    void make_room();
    void limit_unsent(const HttpConnection& newest);
    void arm_sweep();
    void close();

    EventLoop& loop;
    std::list<HttpConnectionPtr> connections;  // the least recently active first
    size_t unsent_bytes = 0;                   // of large responses
    env::Timer sweep{};
    bool closed = false;
    std::atomic<size_t> count{0};
    std::atomic<uint64_t> served_as_data{0};
    std::atomic<uint64_t> passed_on{0};
};

/// Memory for large requests. From any thread. A request borrows from one half as its bytes arrive,
/// so a stalled client holds only what it has sent. If that half is used up, it waits in turn for
/// its whole size from the other half, which lets it finish.
class HttpRequestMemory {
  public:
    HttpRequestMemory() { set_limit(HttpLimits().request_bytes); }
    /// REQUIRES: at least kHttpBodyBytesMax.
    void set_limit(size_t bytes);
    bool borrow(size_t bytes);
    void repay(size_t bytes);
    /// False: `connection` gets on_memory() later, and must stay on `loop` until then.
    bool take(size_t bytes, HttpConnectionPtr connection, EventLoop& loop);
    void give_back(size_t bytes);
    bool is_awaited();
    void forget_waiting();

  private:
    struct Waiting {
        size_t bytes;
        HttpConnectionPtr connection;
        EventLoop* loop;
    };
    std::mutex mutex_;
    size_t free_ = 0;
    size_t lendable_ = 0;
    std::deque<Waiting> waiting_;  // at most one for each connection
};

/// The members that are not atomic are constant once the server listens.
struct HttpShared {
    /// For data routes, in turn.
    HttpPlace& next_data_place();

    HttpServer::Handler handler;  // called on the control shard
    admin::DataRoutes* data = nullptr;
    uint32_t first_data_shard = 0;
    std::shared_ptr<const ListenerTls> tls;
    std::string path_prefix;
    HttpLimits limits;
    std::vector<std::unique_ptr<HttpPlace>> places;  // by shard
    HttpRequestMemory memory;
    std::atomic<size_t> open{0};
    std::atomic<size_t> streams{0};
    std::atomic<size_t> turn{0};
};

/// One request at a time; those that were sent ahead wait. Only the thread of its place touches it.
class HttpConnection final : public SocketHandler,
                             public std::enable_shared_from_this<HttpConnection> {
  public:
    HttpConnection(std::shared_ptr<HttpShared> server, int fd, const Endpoint& peer);
    virtual ~HttpConnection() = default;

    /// On the thread of `place`.
    void arrive(HttpPlace& place);
    void on_memory(size_t bytes);
    void on_socket(uint32_t events) override;
    void close();

    /// The server has to act next, not the client.
    bool is_answering() const { return answering_; }
    bool has_timed_out(Instant now) const;
    Instant last_active() const { return last_active_; }
    /// A response stays in memory whole until its last byte is sent. Small ones count as 0.
    size_t large_unsent_bytes() const;

  private:
    enum class Route : uint8_t { Control, Data };

    void work();
    void yield();
    bool send();
    bool receive();
    bool reserve_memory();
    void release_memory();
    bool parse();
    void dispatch();
    void move_to(HttpPlace& target);
    void leave();
    void on_response(std::optional<admin::HttpResponse> response);
    bool count_stream();
    void answer(admin::HttpResponse response);
    void ask_for_more();
    void end_body();
    void put(std::string text);
    void note_activity();

    std::shared_ptr<HttpShared> server_;
    HttpPlace* place_ = nullptr;  // null while it moves
    std::list<HttpConnectionPtr>::iterator entry_;
    transport::Stream stream_;
    const std::string client_address_;
    HttpReader reader_;
    admin::HttpRequest request_;                // that is being served
    std::optional<Route> route_;                // of that request, until it is dispatched
    HttpFraming framing_{.keeps_alive = true};  // of the last request
    std::unique_ptr<admin::HttpBody> body_;     // that is being sent
    std::string output_;
    size_t sent_ = 0;
    size_t passed_over_ = 0;
    size_t borrowed_bytes_ = 0;
    size_t reserved_bytes_ = 0;
    int steps_ = 0;  // since it last yielded
    Instant last_active_{};
    bool answering_ = false;
    bool in_handler_ = false;
    bool has_yielded_ = false;
    bool is_refused_ = false;  // what else comes is not read
    bool peer_left_ = false;
    bool is_new_ = true;
    bool has_data_place_ = false;  // its place was chosen for data routes
    bool is_counted_stream_ = false;
    const bool is_from_here_;
};

}  // namespace millrace::net
