// tests/support/scripted_peers.h: env::Peers whose requests a test reads and answers by hand.
#pragma once

#include <deque>
#include <string>
#include <utility>

#include "millrace/env/peers.h"

namespace millrace::support {

class ScriptedPeers final : public env::Peers {
  public:
    struct Sent {
        env::PeerAddress to;
        std::string frame;
        MoveFunction<void(Result<Buffer>)> done;
    };
    std::deque<Sent> sent;

    void send(const env::PeerAddress& to, BufferChain frame, Duration,
              MoveFunction<void(Result<Buffer>)> done) override {
        sent.push_back({to, std::string(frame.flatten()->text()), std::move(done)});
    }
    void disconnect(const env::PeerAddress& to) override {
        std::deque<Sent> failed;
        for (Sent& request : std::exchange(sent, {})) {
            (request.to == to ? failed : sent).push_back(std::move(request));
        }
        for (Sent& request : failed)
            request.done(Status(Errc::Cancelled, "given up"));
    }
    /// Answers the oldest request.
    void answer(Result<Buffer> frame) {
        Sent first = std::move(sent.front());
        sent.pop_front();
        first.done(std::move(frame));
    }
};

}  // namespace millrace::support
