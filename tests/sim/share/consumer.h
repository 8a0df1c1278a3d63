// tests/sim/share/consumer.h: a member of a share group, with a session for each broker.
#pragma once

#include <deque>
#include <string>

#include "millrace/wire/gen/share_group_heartbeat_response.h"
#include "sim/share/session.h"

namespace millrace::sim::share {

class ShareConsumer {
  public:
    ShareConsumer(Stage& stage, Ledger& ledger, const std::string& member);
    Ledger& ledger() { return ledger_; }
    bool is_running() const { return state_.phase == ConsumerState::Phase::Running; }
    bool has_partitions() const { return !state_.leaders.empty(); }

    /// The application stands still, while heartbeats go on.
    void hang(Duration time) { state_.hung_until = stage_.world.now() + time; }
    void disconnect();
    /// It closes its sessions and leaves the group.
    void leave() { state_.phase = ConsumerState::Phase::Leaving; }
    /// It sends nothing more, and its connections stay open.
    void vanish() { state_.phase = ConsumerState::Phase::Gone; }

  private:
    void heartbeat();
    void on_heartbeat(const wire::ShareGroupHeartbeatResponse& response);

    Stage& stage_;
    Ledger& ledger_;
    Rng rng_;
    Client client_;
    ConsumerState state_;
    std::deque<Session> sessions_;
    int32_t epoch_ = 0;
    bool answered_ = false;  // the last heartbeat was, without an error
};

}  // namespace millrace::sim::share
