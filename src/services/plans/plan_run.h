// src/services/plans/plan_run.h: the node's driver of one plans::Executor.
//
// Views and steps run on a background thread. Requests go out under the node's own principal, and
// only if the grant covers them. Destroying a run leaves the plan to the next one.
// Owner: services/plans/plan_leader.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "millrace/base/lifetime.h"
#include "millrace/env/timer.h"
#include "millrace/plans/executor.h"
#include "millrace/plans/plan_grant.h"
#include "services/plans/plan_log.h"

namespace millrace::services {

class PlanRun {
  public:
    /// What only one thread at a time uses. Constructing it takes time linear in the plan.
    struct Work {
        /// REQUIRES: the moves have the grant's digest.
        Work(const plans::StoredPlan& plan, const plans::PlanGrant& granted,
             const plans::ExecutorOptions& options);

        plans::PlanGrant grant;
        plans::GrantedCalls granted_calls;
        plans::Executor executor;
        int64_t first_rate;
        plans::Output output;
        std::optional<Instant> answered_at;  // of output.calls
    };

    /// `changed` is called when claimed(), ended() or grant() changes. It may destroy the run.
    PlanRun(const ServiceContext& context, PlanLog& log, std::shared_ptr<Work> work,
            std::shared_ptr<plans::RunReport> report, std::function<void()> changed);
    ~PlanRun();
    PlanRun(const PlanRun&) = delete;
    PlanRun& operator=(const PlanRun&) = delete;

    const plans::PlanGrant& grant() const { return grant_; }
    bool claimed() const { return claimed_; }
    bool ended() const { return report_->ended; }

    /// Does nothing once a user has changed the throttle.
    void set_rate(int64_t bytes_per_second);
    /// Cancels the plan, and its reassignments unless `hands_over`. Only the first call counts.
    void stop(const std::string& note, bool hands_over = false);

  private:
    struct Orders {
        std::optional<int64_t> rate;
        std::optional<std::string> stop;
        bool hands_over = false;
    };

    void step_at(Instant when);
    void step();
    void after_step();
    void send_calls();
    template <class Exchange>
    void send(Exchange& exchange);
    void on_response();
    bool notice_users_rate();

    ServiceContext context_;
    PlanLog& log_;
    std::shared_ptr<Work> work_;
    std::shared_ptr<plans::RunReport> report_;
    std::function<void()> changed_;
    plans::PlanGrant grant_;
    Orders orders_;
    std::set<int64_t> own_rates_;  // the stored one, and those ordered since
    int64_t last_rate_;
    bool stopping_ = false;
    bool claimed_ = false;
    size_t unanswered_ = 0;
    bool waits_for_timer_ = false;  // also for a step that is never due
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::services
