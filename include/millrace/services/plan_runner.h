// include/millrace/services/plan_runner.h: the service that runs reassignment plans in the cluster.
//
// It works on the broker that leads __millrace_plans. It follows that topic, runs the plans that
// have a grant (plans/plan_grant.h) with plans::Executor, and removes the throttles of commands
// that died. A new leader continues the plan. Owner: node/node; use on the control shard.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/reply.h"
#include "millrace/base/result.h"
#include "millrace/plans/plan_state.h"
#include "millrace/services/service.h"

namespace millrace::services {

/// A plan of the balancer. The node authorizes it itself.
struct OwnPlan {
    std::string reason;                     // one line, shown by `reassign-partitions list`
    std::vector<plans::PlannedMove> moves;  // with their waves
    int64_t throttle = 0;                   // bytes per second and broker; 0 for none
};

class PlanRunner : public Service {
  public:
    /// The largest value that remember() stores.
    static constexpr size_t kMemoryBytesMax = size_t{512} << 10;

    /// True while this broker leads the plan topic and has read all of it.
    virtual bool ready() const = 0;
    /// The stored plans by id, which sorts by time. Empty unless ready().
    virtual const std::map<std::string, plans::StoredPlan>& plans() const = 0;
    /// The balancer's plan that this node runs now, or null.
    virtual const plans::StoredPlan* own_plan() const = 0;
    /// The user's plan that this node runs now, or null.
    virtual const plans::StoredPlan* users_plan() const = 0;
    /// True while a user's plan runs, here or in a command, or a user is about to start one.
    virtual bool user_is_active() const = 0;
    /// `changed` is called when ready() changes and when a plan appears or changes its phase. It
    /// runs from a timer, so it may call every method.
    virtual void watch(std::function<void()> changed) = 0;

    /// Stores the plan, grants it and starts it. The reply has its id.
    /// Errc::Busy: this broker is not ready(), another plan of the balancer runs, or
    /// user_is_active(). A repair starts beside a user's plan.
    /// Where the plan topic does not exist, this call creates it and replies Errc::Busy: the new
    /// leader of the topic, which is this broker if possible, becomes ready() and decides again.
    /// Errc::Unsupported: the active controller does not accept grants.
    /// Any other error: the plan topic cannot take writes now.
    virtual void start(OwnPlan plan, Reply<Result<std::string>> reply) = 0;
    /// Changes the throttle of own_plan(). Does nothing once a user has set that plan's throttle.
    virtual void set_rate(int64_t bytes_per_second) = 0;
    /// Cancels own_plan() and reverts its reassignments in progress. The runner does the same
    /// when a user starts a plan, unless own_plan() is a repair of other partitions. Such a plan
    /// keeps `by` == plans::kBalancerName; a plan that a user paused or cancelled has that user.
    virtual void stop_own(const std::string& note) = 0;
    /// Cancels own_plan(), but its reassignments go on. The next plan takes them over.
    virtual void hand_over_own(const std::string& note) = 0;

    /// The balancer's memory as it was stored last; nothing if there is none or not ready().
    /// Everybody who may write to the plan topic can change it.
    virtual const std::optional<std::string>& memory() const = 0;
    /// Stores it with acks=all. Errc::Busy unless ready(); it never creates the topic.
    virtual void remember(std::string value, Reply<Status> reply) = 0;
};

std::unique_ptr<PlanRunner> make_plan_runner(const ServiceContext& context);

}  // namespace millrace::services
