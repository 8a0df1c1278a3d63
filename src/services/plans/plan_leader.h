// src/services/plans/plan_leader.h: what the leader of the plan topic does in one leader epoch.
//
// It grants submitted plans and the balancer's, runs the granted plans, and removes a grant when
// its plan no longer runs. One plan of each origin runs at a time, and both only if the balancer's
// is a repair. It changes the grants in one sequence of requests at a time.
// Owner: services/plan_runner, which makes a new one for each epoch.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "millrace/env/timer.h"
#include "millrace/services/plan_runner.h"
#include "services/plans/plan_log.h"
#include "services/plans/plan_run.h"
#include "services/throttle_keeper_driver.h"

namespace millrace::services {

class PlanLeader {
  public:
    /// No callback may destroy the leader.
    struct Events {
        std::function<void()> changed;  // see PlanRunner::watch
        std::function<void()> lost;     // see PlanLog::Events
        std::function<void(const plans::PlanGrant&, std::shared_ptr<plans::RunReport>)> started;
    };

    PlanLeader(const ServiceContext& context, LeaderEpoch epoch, Events events);
    ~PlanLeader();
    PlanLeader(const PlanLeader&) = delete;
    PlanLeader& operator=(const PlanLeader&) = delete;

    PlanLog& log() { return log_; }
    bool ready() const { return log_.caught_up(); }
    /// Does what is due. Call it when the image has changed.
    void advance();

    // These REQUIRE ready(). PlanRunner and plans/plan_grant.h describe them.
    const plans::StoredPlan* own_plan() const;
    const plans::StoredPlan* users_plan() const;
    bool user_is_active() const;
    void start(OwnPlan own, MoveFunction<void(Result<std::string>)> done);
    void set_rate(int64_t bytes_per_second);
    void stop_own(const std::string& note);
    void hand_over_own(const std::string& note);
    /// REQUIRES: the caller has Alter on the cluster.
    plans::Prepared prepare(const std::string& principal, bool keep_repair);
    void submit(plans::Submission submission, ServiceCall call, Respond respond);

  private:
    struct PendingSubmit {
        plans::Submission submission;
        ServiceCall call;
        Respond respond;
        Instant deadline;
    };
    /// A plan on its way to a run. A background thread fills the second half.
    struct Admission {
        plans::PlanGrant grant;
        bool is_granted = false;  // the grant is stored already
        MoveFunction<void(const Status&)> done;

        ServiceResponse refusal;
        std::set<std::string> throttled_topics;
        plans::Records before_grant;
        plans::Records after_grant;
        std::shared_ptr<PlanRun::Work> work;
    };
    using AdmissionPtr = std::shared_ptr<Admission>;
    using Inspect = std::function<void(const plans::PlanBook&, Admission&)>;

    Instant instant() const;
    void wake_at(Instant when);
    plans::ExecutorOptions next_options();
    void on_record(std::string_view key, std::optional<std::string_view> value);
    /// The time until which a command counts as the plan's driver; in the past if none does.
    Instant command_drives_until(const std::string& id) const;

    PlanRun* run_of(plans::PlanOrigin origin) const;
    const plans::StoredPlan* plan_of(plans::PlanOrigin origin) const;
    /// Whether the balancer's plan, running or being admitted, is a repair.
    bool own_is_repair() const;
    /// The stored grants, with those of the runs in their place.
    plans::PlanGrants present_grants() const;
    void runs_changed();

    void tend_run(plans::PlanOrigin origin);
    void tend_grant(plans::PlanOrigin origin);
    void end_ungranted_repairs();
    void adopt(const plans::PlanGrant& grant);
    void remove_grant(plans::PlanOrigin origin);
    void write_grants(const plans::PlanGrants& grants, Instant& next);
    void tend_submit();
    void admit_submitted();
    void respond(ErrorCode error, std::string body);

    /// Inspects the plan, checks the controller, stores records and grant, and starts the run.
    void admit(const AdmissionPtr& admission, Inspect inspect);
    void continue_admission(const AdmissionPtr& admission, int stage, const Status& status);
    void start_run(const Admission& admission);

    ServiceContext context_;
    LeaderEpoch epoch_;
    Events events_;
    std::string driver_;
    PlanLog log_;
    ThrottleKeeperDriver throttles_;
    std::map<plans::PlanOrigin, std::unique_ptr<PlanRun>> runs_;

    bool was_ready_ = false;
    std::map<std::string, plans::PlanPhase> phases_;  // of the plans in the book
    std::map<std::string, Instant> commands_;         // last state of each plan that a command runs
    std::optional<PendingSubmit> submit_;
    Instant users_until_{};                 // a user is about to start a plan
    Instant repair_waits_until_{};          // that user has stopped the repair
    std::string admitting_own_;             // the balancer's plan that is being admitted
    std::optional<std::string> stop_note_;  // for that plan
    bool admitting_repair_ = false;
    bool busy_ = false;  // with an admission or a write of the grant
    std::map<plans::PlanOrigin, Instant> next_grant_work_;  // to adopt or remove a stored grant
    Instant next_grant_rewrite_{};  // the image may lack the grant until then
    std::string last_problem_;      // logged once
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::services
