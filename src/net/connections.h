// src/net/connections.h: the connections that one shard serves.
//
// The server accepts on its own shard and gives each socket to the shard that has the fewest; from
// then on the socket is that shard's, which reads, answers and closes it, until the server sends it to
// another one. Its way and its end are told back, because limits count for the whole node.
// Owner: Server::Impl; called on the shard's thread, or when all threads have ended.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "millrace/env/timer.h"
#include "net/connection.h"

namespace millrace::net {

/// A connection as its shard and the server know it. The address may be another's by now, the id is not.
struct ConnectionName {
    const Connection* connection = nullptr;
    uint64_t id = 0;
};

class Connections final : public ConnectionOwner, public std::enable_shared_from_this<Connections> {
  public:
    struct Options {
        Duration connections_max_idle;  // negative: never
        size_t sendfile_bytes_min;
    };
    /// Who counts the connection. `listener` is what open() was given.
    struct Events {
        MoveFunction<void(const api::ConnectionFacts&, size_t listener)> on_closed;
        /// It is gone; others may come in.
        MoveFunction<void()> on_removed;
        /// Where one wants to be served (Session::preferred_shard).
        MoveFunction<void(ConnectionName, ShardId)> on_preference;
        /// One leaves: to be given to arrive() there.
        MoveFunction<void(MovedConnection, size_t listener, ShardId to)> on_left;
    };
    Connections(EventLoop& loop, api::SessionHost& host, Options options, Events events);

    EventLoop& loop() const { return loop_; }
    /// Serves the socket from now on; a failure closed it.
    Status open(int fd, std::shared_ptr<const ListenerTls> tls, api::ConnectionFacts facts, size_t listener);
    /// Lets the connection leave for that shard, if it is still here and nothing holds it for long.
    void send_away(const ConnectionName& name, ShardId to);
    /// Goes on with one that left another shard. A failure closed it, as does a node that stops.
    Status arrive(MovedConnection moved, size_t listener);
    /// Closes the least recently active connection whose listener is marked, by its number.
    void close_oldest_of(const std::vector<bool>& listeners);
    /// Calls `done` when every request in flight is answered and sent, or at `deadline`, and closes.
    void drain(Instant deadline, MoveFunction<void()> done);
    /// Closes everything at once, and forgets it.
    void end();

    // From any thread.
    uint64_t received_bytes() const { return received_bytes_.load(std::memory_order_relaxed); }
    uint64_t sent_bytes() const { return sent_bytes_.load(std::memory_order_relaxed); }
    uint64_t idle_closed() const { return idle_closed_.load(std::memory_order_relaxed); }

    void on_activity(Connection& connection) override;
    void on_closed(Connection& connection) override;
    void count_traffic(size_t received, size_t sent) override;
    void on_preference(const Connection& connection, ShardId shard) override;
    void on_leaving(Connection& connection, ShardId to) override;

  private:
    struct Entry {
        template <class... Args>
        explicit Entry(size_t of_listener, Args&&... args)
            : connection(std::forward<Args>(args)...), listener(of_listener) {}
        Connection connection;
        size_t listener;
    };
    ConnectionParts parts() { return {loop_, *this, host_, options_.sendfile_bytes_min}; }
    Status serve(std::unique_ptr<Entry> entry);
    /// When the turn is over: it may be in the middle of one of its functions, and named by events.
    void remove_later(const Connection& connection, bool told);

    void arm_idle_sweep();
    void sweep_idle();
    void link_last(Connection& connection);
    void unlink(Connection& connection);
    void poll_drain();

    EventLoop& loop_;
    api::SessionHost& host_;
    Options options_;
    Events events_;
    std::map<const Connection*, std::unique_ptr<Entry>> entries_;
    Connection* oldest_ = nullptr;
    Connection* newest_ = nullptr;
    env::Timer idle_timer_;
    env::Timer drain_timer_;
    Instant drain_deadline_ = Instant::never();
    MoveFunction<void()> drained_;
    bool ended_ = false;
    // Written by the shard's thread alone.
    std::atomic<uint64_t> received_bytes_{0};
    std::atomic<uint64_t> sent_bytes_{0};
    std::atomic<uint64_t> idle_closed_{0};
};

}  // namespace millrace::net
