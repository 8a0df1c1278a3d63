// tests/sim/plan_watch.h: what must hold for the plans of users, judged by the metadata log.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "millrace/metadata/image.h"
#include "millrace/plans/plan_grant.h"
#include "sim/world.h"

namespace millrace::sim {

class PlanWatch {
  public:
    explicit PlanWatch(World& world) : world_(world) {}

    /// Every image of every node, once.
    void on_image(const metadata::Image& image);
    /// Before the plan is stored.
    void on_drafted(const plans::StoredPlan& plan, const metadata::Image& image);
    /// Before its first submission. No other plan of a user may get a grant.
    void on_submitted(const std::string& id) { submitted_.insert(id); }
    /// The move is only in the plan topic. REQUIRES: nobody else asks for its replicas.
    void forbid(const plans::PlannedMove& move) { forbidden_.push_back(move); }
    /// A plan that is Done has had each of its partitions on the planned replicas.
    void check_done(const plans::StoredPlan& plan) const;

  private:
    World& world_;
    std::map<std::string, std::vector<plans::PlannedMove>> not_arrived_;  // by plan
    std::set<std::string> submitted_;
    std::vector<plans::PlannedMove> forbidden_;
};

std::vector<plans::PlanGrant> grants_in(const metadata::Image& image);
/// The throttles and the grants that are set; empty if there are none.
std::string plan_configs_in(const metadata::Image& image);

}  // namespace millrace::sim
