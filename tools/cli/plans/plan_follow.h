// tools/cli/plans/plan_follow.h: hands a stored plan to the cluster and follows it.
//
// Where the cluster cannot run the plan, the command drives it (plan_driver.h). Ctrl-C pauses the
// plan in both cases. SIGTERM and SIGHUP pause only a plan that the command drives.
#pragma once

#include <functional>

#include "cli/plans/plan_store.h"

namespace millrace::cli {

struct Following {
    bool detach = false;  // return as soon as the cluster runs the plan
    int wait_ms = 0;      // return after this time; 0 for never
    /// Called once, when the cluster has taken the plan or this process is about to drive it.
    std::function<void()> started{};
    /// Of a resume: also moves the partitions whose replicas have changed since the plan was made.
    bool force = false;
};
void add_detach(Command command, bool& detach);

/// Running or Pausing, with a broker as its driver.
bool runs_in_cluster(const StoredPlan& plan);

/// Returns the plan as it was stored last. Progress goes to standard error.
/// REQUIRES: the stored plan names this process as its driver, or runs_in_cluster().
StoredPlan run_stored_plan(Client& client, PlanStore& store, StoredPlan plan, const Following& how);

}  // namespace millrace::cli
