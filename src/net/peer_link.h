// src/net/peer_link.h: one outbound connection: its requests, their deadlines, its reconnects.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/env/background.h"
#include "millrace/env/peers.h"
#include "millrace/net/runtime.h"
#include "millrace/security/client_login.h"
#include "millrace/transport/stream.h"
#include "net/event_loop.h"
#include "net/host_addresses.h"

namespace millrace::net {


/// Owned by PeerLinks. All calls on the loop's thread; callbacks never run inside send().
class PeerLink final : public SocketHandler, public std::enable_shared_from_this<PeerLink> {
  public:
    /// It shakes hands and logs in before it sends anything else.
    PeerLink(EventLoop& loop, env::Background& background, env::PeerAddress address, PeerSecurity security);
    ~PeerLink();
    void send(BufferChain frame, Duration timeout, MoveFunction<void(Result<Buffer>)> done);
    /// See env::Peers::disconnect.
    void disconnect();
    void on_socket(uint32_t events) override;
    /// Drops everything without callbacks, for good.
    void abandon();

  private:
    enum class State { Idle, Resolving, Connecting, Securing, Open, BackingOff, Abandoned };
    struct Request {
        Buffer bytes;  // with the size in front
        size_t sent = 0;
        int32_t correlation_id = 0;
        Instant deadline;
        MoveFunction<void(Result<Buffer>)> done;
    };

    void start();
    void connect_to(std::vector<HostNumber> addresses);
    void connect_to_next();
    void on_connect_failed(int error);
    void on_connected();
    void hang_up();
    bool shake_hands();
    void say_problem(const std::string& why);
    void begin_login();
    bool login_due() const { return loop_.now() >= login_again_at_; }
    bool on_login_answer(const Buffer& frame);
    bool on_login_step(Result<std::optional<Buffer>> next);
    bool send_login();
    bool flush();
    bool send_some();
    std::optional<size_t> send_bytes(const uint8_t* data, size_t size);
    void receive_some(bool peer_ended);
    bool take_answers();
    bool take_answer(Buffer answer);
    void close_stream();
    void lose(Errc errc, const std::string& why);
    void reset(Errc errc, const std::string& why);
    void fail_requests(Errc errc, const std::string& why);
    void expire();
    void arm_deadline();
    std::string name() const;

    EventLoop& loop_;
    env::Background& background_;
    env::PeerAddress address_;
    HostAddresses addresses_;
    PeerSecurity security_;
    std::optional<security::ClientLogin> login_;         // while it is under way
    uint64_t login_number_ = 0;                          // of this link's logins
    Buffer login_bytes_;                                 // of it, still to be sent
    Instant login_again_at_ = Instant::never();          // before the peer would end it
    Instant problem_said_{};
    State state_ = State::Idle;
    transport::Stream stream_;
    std::string system_congestion_;  // what a peer on another host gets back
    std::deque<Request> requests_;  // in order; the first sent_count_ are on their way
    size_t sent_count_ = 0;
    Buffer received_;  // bytes that belong to no answer yet
    size_t received_filled_ = 0;
    Buffer answer_;  // the one that is arriving, without its size
    size_t answer_filled_ = 0;
    env::TimerId deadline_timer_ = env::kNoTimer;
    Instant deadline_armed_ = Instant::never();
    env::TimerId back_off_timer_ = env::kNoTimer;
    Duration back_off_;
};

}  // namespace millrace::net
