// tests/sim/mover.h: a user who moves partitions with plans, in the middle of all faults.
//
// Most plans are submitted and run in the cluster. The others are driven by a command, which may
// be killed at any step. The user pauses, resumes, throttles, cancels and undoes them.
#pragma once

#include <string>
#include <vector>

#include "sim/coverage.h"
#include "sim/model.h"
#include "sim/move_targets.h"
#include "sim/plan_client.h"
#include "sim/plan_watch.h"

namespace millrace::sim {

/// Calls are made from outside of events.
class Mover {
  public:
    Mover(World& world, Cluster& cluster, ClusterWatch& watch, MoveTargets& targets,
          const ClusterOptions& options, uint64_t seed);
    /// REQUIRES: no faults yet.
    void create_topic() { client_.create_topic(replication_factor_); }
    /// One step of the user.
    void act(const std::vector<TopicModel*>& topics);
    /// REQUIRES: no faults any more. The last plan ends, and no throttle or grant is left.
    void finish();
    /// REQUIRES: finish().
    void wait_until_clear();
    /// Counts the fault if the cluster runs a plan. May be called in an event.
    void on_fault(Covered fault) {
        if (!grants_in(*watch_.newest_image()).empty()) coverage_.add(fault);
    }
    const Coverage& coverage() const { return coverage_; }

  private:
    void begin_plan(const std::vector<TopicModel*>& topics);
    std::vector<plans::PlannedMove> draw_moves(const std::vector<TopicModel*>& topics);
    std::vector<int32_t> draw_brokers(int count);
    int64_t draw_rate();
    void forbid(std::vector<plans::PlannedMove>& moves);
    /// Null if there is none, or if it is over.
    const plans::StoredPlan* open_plan();
    void hand_over(const plans::StoredPlan& plan);
    void give_order(const plans::StoredPlan& plan);
    void cancel();

    World& world_;
    Cluster& cluster_;
    ClusterWatch& watch_;
    MoveTargets& targets_;
    Rng rng_;
    PlanClient client_;
    PlanWatch plan_watch_;
    Coverage coverage_;
    int replication_factor_;
    std::string current_;       // the id of the newest plan, until it is over
    std::string last_done_;     // until it is undone
    std::string node_;          // the driver of the current plan, once the cluster has it
    bool in_cluster_ = false;   // the cluster has accepted it, and nobody has taken it back
    bool overwritten_ = false;  // its moves were changed afterwards
    bool abandoned_ = false;    // its command has ended or was killed
};

}  // namespace millrace::sim
