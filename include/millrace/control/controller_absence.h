// include/millrace/control/controller_absence.h: finds out, while this node stops, that no controller will answer.
//
// A broker that stops asks the active controller to hand its partitions over. Where the others have
// stopped as well, or died, nobody is left to answer, and whoever waited would be killed in the end
// (systemd, Docker and Kubernetes wait for 90, 10 and 30 s) and start as after a crash.
// Two things are evidence. The controller listeners of so many voters refuse that the others are no
// majority: a process that is there does not refuse, and nothing else is concluded from silence. Or
// the quorum has had no leader for longer than an election takes: the network may be gone together
// with the other containers.
// Owner: node/node, on the control shard, from the wish to stop on. Ours; Kafka waits for 300 s.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "millrace/base/ids.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/base/time.h"
#include "millrace/env/env.h"
#include "millrace/env/timer.h"
#include "millrace/quorum/quorum_driver.h"

namespace millrace::control {

class ControllerAbsence {
  public:
    struct Settings {
        NodeId self;
        std::string listener;     // first of controller.listener.names
        Duration leaderless_max;  // longer than an election takes
    };
    /// `quorum` tells leader and voters as this node sees them; `absent` is called once at most.
    ControllerAbsence(const env::Env& env, Settings settings,
                      std::function<quorum::QuorumStatus()> quorum, MoveFunction<void()> absent);
    ~ControllerAbsence();
    ControllerAbsence(const ControllerAbsence&) = delete;
    ControllerAbsence& operator=(const ControllerAbsence&) = delete;

  private:
    struct Tried {
        int refused_count = 0;  // in a row
        bool is_asking = false;
        bool has_failed = false;  // the last request got no response
    };
    void look();
    bool has_leader(const quorum::QuorumStatus& quorum);
    void ask(NodeId id, const raft::Endpoint& place);
    bool majority_refuses(const raft::VoterSet& voters) const;

    env::Env env_;
    Settings settings_;
    std::function<quorum::QuorumStatus()> quorum_;
    MoveFunction<void()> absent_;
    std::map<NodeId, Tried> tried_;
    Instant led_at_;  // when a leader was last known
    bool was_prospective_ = false;
    bool had_pre_vote_ = false;
    env::Timer timer_;
    int32_t next_correlation_ = 1;
    Lifetime alive_;
};

}  // namespace millrace::control
