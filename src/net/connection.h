// src/net/connection.h: pumps bytes between one socket and its session.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "millrace/api/session.h"
#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/time.h"
#include "millrace/env/disk.h"
#include "millrace/env/timers.h"
#include "millrace/net/server.h"
#include "millrace/transport/stream.h"
#include "net/event_loop.h"

namespace millrace::net {

class Connection;

/// What a connection reports to the server that owns it.
class ConnectionOwner {
  public:
    /// Bytes moved: the connection is not idle.
    virtual void on_activity(Connection& connection) = 0;
    /// The socket is closed; the owner deletes the connection after the current turn.
    virtual void on_closed(Connection& connection) = 0;
    virtual void count_traffic(size_t received, size_t sent) = 0;
    /// It had better be served by that shard, or by this one: see Session::preferred_shard.
    virtual void on_preference(const Connection& connection, ShardId shard) = 0;
    /// It may leave for the shard that move_to() named; the owner calls leave() at once.
    virtual void on_leaving(Connection& connection, ShardId to) = 0;

  protected:
    ~ConnectionOwner() = default;
};

/// What all connections of a server have in common.
struct ConnectionParts {
    EventLoop& loop;
    ConnectionOwner& owner;
    api::SessionHost& host;
    size_t sendfile_bytes_min;
};

/// A connection on its way to another shard.
struct MovedConnection {
    std::unique_ptr<transport::Stream> stream;
    api::MovedSession session;
};

/// Who does not finish the handshake of TLS within this time is closed.
inline constexpr Duration kHandshakeTimeMax = seconds(30);

/// A connection that is to move takes the first gap between two requests within this time: behind a long poll it
/// comes late.
inline constexpr Duration kMoveWaitMax = seconds(5);

/// Owned by Server. Reads only while the session has room, sends answers when the loop's batch of
/// events is handled, and asks for write readiness only after the kernel refused bytes. Where bytes of
/// an answer's file are not in memory, the others are served until they are.
class Connection final : public SocketHandler {
  public:
    /// `tls`: null for plain listeners.
    Connection(const ConnectionParts& parts, int fd, std::shared_ptr<const ListenerTls> tls,
               api::ConnectionFacts facts);
    /// Goes on with what leave() gave.
    Connection(const ConnectionParts& parts, MovedConnection from);
    ~Connection();
    /// Begins; on failure there is nothing but to destroy it. Once, right after the constructor.
    Status open();
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    void on_socket(uint32_t events) override;
    void on_batch_end() override;
    void close();
    /// Nothing in flight and nothing to send.
    bool quiet() const {
        return session_.in_flight() == 0 && output_.empty() && !write_blocked_;
    }
    bool closed() const { return !stream_->is_open(); }
    const api::ConnectionFacts& facts() const { return session_.facts(); }
    /// Leaves as soon as the last answers are sent, if that is within kMoveWaitMax.
    void move_to(ShardId shard);
    /// All that it is. Nothing but its end comes afterwards.
    MovedConnection leave();

    // The owner's list, least recently active first.
    Connection* previous = nullptr;
    Connection* next = nullptr;
    Instant last_active{};

  private:
    enum class Sent { All, Blocked, Loading, Broken };

    void schedule();
    bool shake_hands();
    void work();
    size_t receive();
    void count_read(size_t bytes);
    bool send_ready();
    bool flush();
    Sent after_sending(const transport::Stream::Moved& moved);
    bool is_long_slice(const ChainPiece& piece) const;
    Sent send_output();
    Sent send_pieces();
    Sent send_memory();
    Sent send_file(const ChainPiece& piece);
    Sent send_sealed_file(const ChainPiece& piece);
    bool copy_short_slice(ChainPiece& piece);
    size_t bytes_there(const FileSlice& slice, size_t wanted);
    Buffer read_slice(const FileSlice& slice, size_t from, size_t bytes);
    void advance(size_t bytes);
    void watch_time();
    void consider_moving();

    EventLoop& loop_;
    ConnectionOwner& owner_;
    api::SessionHost& host_;
    std::unique_ptr<transport::Stream> stream_;  // moves as it stands: TLS knows its address
    std::shared_ptr<const ListenerTls> tls_;  // until the handshake is done
    Instant handshake_end_ = Instant::never();
    size_t sendfile_bytes_min_;
    api::Session session_;
    std::vector<ChainPiece> output_;  // from output_at_ on: still to be sent
    size_t output_at_ = 0;
    size_t piece_sent_ = 0;           // bytes of output_[output_at_] that are sent
    size_t piece_loaded_ = 0;         // and those that were brought into memory for it
    BufferChain taken_;               // reused by send_ready
    env::TimerId timer_ = env::kNoTimer;  // for the session's wake_at
    Instant timer_at_ = Instant::never();
    struct Row {
        uint32_t reads = 0;
        size_t bytes = 0;
    } row_;                   // since the socket was empty, or others had their turn
    bool gives_way_ = false;  // it reads on when they have had it
    bool readable_ = false;
    bool peer_ended_ = false;  // it sends nothing more: read to the end
    bool write_blocked_ = false;
    bool loading_ = false;  // what comes next is not in memory
    std::optional<ShardId> moves_to_;
    Instant moves_until_{};  // then it stays
    Lifetime lifetime_;
    bool scheduled_ = false;
};

}  // namespace millrace::net
