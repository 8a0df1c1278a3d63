// src/services/plans/plan_leader.cc: what the leader of the plan topic does in one leader epoch.
#include "services/plans/plan_leader.h"

#include <algorithm>
#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "services/plans/grant_store.h"

namespace millrace::services {
namespace {

using plans::PlanGrant;
using plans::PlanOrigin;
using plans::StoredPlan;

constexpr Duration kSubmitTime = seconds(5);  // then the caller asks again
constexpr Duration kUsersTime = seconds(30);
constexpr Duration kGrantRetry = seconds(1);
constexpr Duration kGrantRetryWhenRefused = seconds(10);

bool is_under_way(const StoredPlan* plan) {
    return plan != nullptr &&
           (plan->phase == plans::PlanPhase::Running || plan->phase == plans::PlanPhase::Pausing);
}

bool names_a_command(const StoredPlan& plan) {
    return !plan.driver.empty() && !plans::is_node_driver(plan.driver);
}

std::set<std::string> topics_of_plan(const StoredPlan& plan) {
    std::set<std::string> topics;
    for (const plans::PlannedMove& move : plan.moves)
        topics.insert(move.partition.topic);
    return topics;
}

/// Why the caller may not throttle these topics; no error if it may.
ServiceResponse throttle_denial(const ServiceCall::Permission& may,
                                const std::set<std::string>& topics) {
    using security::Operation;
    using security::ResourceType;
    if (!may(Operation::AlterConfigs, ResourceType::Cluster, security::kClusterResource))
        return {ErrorCode::ClusterAuthorizationFailed,
                "a throttle needs AlterConfigs on the cluster"};
    for (const std::string& topic : topics) {
        if (!may(Operation::AlterConfigs, ResourceType::Topic, topic))
            return {ErrorCode::TopicAuthorizationFailed,
                    "a throttle needs AlterConfigs on topic " + topic};
    }
    return {};
}

/// The stored plan if it has the grant's moves.
const StoredPlan* plan_of_grant(const plans::PlanBook& book, const PlanGrant& grant) {
    const StoredPlan* plan = book.find(grant.plan);
    return plan != nullptr && plans::moves_digest(plan->moves) == grant.digest ? plan : nullptr;
}

ServiceResponse other_moves() {
    return {ErrorCode::InvalidRequest, "the stored plan does not have the submitted moves"};
}

}  // namespace

PlanLeader::PlanLeader(const ServiceContext& context, LeaderEpoch epoch, Events events)
    : context_(context),
      epoch_(epoch),
      events_(std::move(events)),
      driver_(plans::node_driver(context.shard.config().node_id.value)),
      log_(context, epoch,
           {[this](auto key, auto value) { on_record(key, value); }, [this] { advance(); },
            events_.lost}),
      throttles_(context.shard, log_) {}

PlanLeader::~PlanLeader() {
    timer_.cancel();
    respond(ErrorCode::NotLeaderOrFollower, "this broker no longer leads the plan topic");
}

Instant PlanLeader::instant() const { return context_.shard.env().clock.now(); }

void PlanLeader::wake_at(Instant when) {
    timer_.arm_if_earlier(context_.shard.env().timers, when, [this] { advance(); });
}

plans::ExecutorOptions PlanLeader::next_options() {
    return {driver_,
            fmt::format("{}:{}:{:016x}", driver_, epoch_.value, context_.shard.rng().next()),
            plans::Claim::TakeOver};
}

void PlanLeader::on_record(std::string_view key, std::optional<std::string_view> value) {
    throttles_.on_record(key, value);
    if (key.find('/') != std::string_view::npos) return;  // no state
    const std::string id(key);
    const StoredPlan* plan = log_.book().find(id);
    if (is_under_way(plan) && names_a_command(*plan)) {
        commands_[id] = instant();
        // A command of an earlier release does not ask the balancer to stop.
        const StoredPlan* own = was_ready_ ? own_plan() : nullptr;
        if (own != nullptr && own->id != id && !plans::is_repair(*own))
            stop_own("yielded to plan " + id);
    } else {
        commands_.erase(id);
    }
    const auto known = phases_.find(id);
    if (plan == nullptr || (known != phases_.end() && known->second == plan->phase)) return;
    phases_[id] = plan->phase;
    if (phases_.size() > 2 * plans::PlanBook::kPlansMax) {
        const auto is_gone = [this](const auto& one) { return !log_.book().find(one.first); };
        std::erase_if(phases_, is_gone);
        std::erase_if(commands_, is_gone);
    }
    if (was_ready_) events_.changed();
}

Instant PlanLeader::command_drives_until(const std::string& id) const {
    const auto found = commands_.find(id);
    return found == commands_.end() ? Instant{}
                                    : found->second + milliseconds(StoredPlan::kStaleMs);
}

void PlanLeader::advance() {
    if (!ready()) return;
    if (!std::exchange(was_ready_, true)) {
        end_ungranted_repairs();
        events_.changed();
    }
    for (const PlanOrigin origin : {PlanOrigin::Balancer, PlanOrigin::User}) {
        if (runs_.contains(origin)) tend_run(origin);
        if (!runs_.contains(origin) && !busy_) tend_grant(origin);
    }
    if (submit_) tend_submit();
}

// --- the granted plans

PlanRun* PlanLeader::run_of(PlanOrigin origin) const {
    const auto found = runs_.find(origin);
    return found == runs_.end() ? nullptr : found->second.get();
}

const StoredPlan* PlanLeader::plan_of(PlanOrigin origin) const {
    const PlanRun* run = run_of(origin);
    return run == nullptr ? nullptr : log_.book().find(run->grant().plan);
}

plans::PlanGrants PlanLeader::present_grants() const {
    plans::PlanGrants grants = stored_grants(context_.shard.image());
    for (const auto& [origin, run] : runs_)
        grants[origin] = run->grant();
    return grants;
}

void PlanLeader::runs_changed() {
    std::vector<std::string> running;
    running.reserve(runs_.size());
    for (const auto& [origin, run] : runs_)
        running.push_back(run->grant().plan);
    throttles_.set_running(std::move(running));
    events_.changed();
}

void PlanLeader::tend_run(PlanOrigin origin) {
    const PlanRun& run = *run_of(origin);
    const PlanGrant& grant = run.grant();
    if (submit_ && submit_->submission.plan == grant.plan && run.claimed() &&
        submit_->submission.revision <= grant.revision)
        respond(ErrorCode::None, plans::empty_body());
    if (run.ended()) {
        const StoredPlan* plan = log_.book().find(grant.plan);
        if (plan != nullptr) {
            log_info(kPlansLog, "{}: no longer run by this broker; it is {}", grant.plan,
                     plans::phase_name(plan->phase));
        }
        if (is_under_way(plan)) next_grant_work_[origin] = instant() + kGrantRetry;
        runs_.erase(origin);
        return runs_changed();
    }
    // The grant has changed, or a late request of an earlier leader has replaced it.
    if (busy_) return;
    const plans::PlanGrants stored = stored_grants(context_.shard.image());
    if (stored.contains(origin) && stored.at(origin) == grant) return;
    if (instant() < next_grant_rewrite_) return wake_at(next_grant_rewrite_);
    write_grants(present_grants(), next_grant_rewrite_);
}

void PlanLeader::tend_grant(PlanOrigin origin) {
    const plans::PlanGrants stored = stored_grants(context_.shard.image());
    if (!stored.contains(origin)) return;
    const PlanGrant& grant = stored.at(origin);
    if (instant() < next_grant_work_[origin]) return wake_at(next_grant_work_[origin]);
    const StoredPlan* plan = log_.book().find(grant.plan);
    if (!is_under_way(plan)) return remove_grant(origin);
    // Another command took the plan after the submitter, for example to cancel it.
    const Instant until = command_drives_until(plan->id);
    if (plan->revision != grant.revision && instant() < until) return wake_at(until);
    adopt(grant);
}

/// An earlier release removes the grant of a repair together with the user's grant that holds it.
void PlanLeader::end_ungranted_repairs() {
    if (stored_grants(context_.shard.image()).contains(PlanOrigin::Balancer)) return;
    plans::Records records;
    for (const auto& [id, plan] : log_.book().plans()) {
        if (!plan.is_whole() || !plans::is_repair(plan) || !is_under_way(&plan) ||
            !plans::is_node_driver(plan.driver))
            continue;
        StoredPlan ended = plan;
        ended.phase = plans::PlanPhase::Cancelled;
        ended.driver.clear();
        ended.note = "its authorization was removed; the next plan continues its reassignments";
        records.push_back(plans::next_state(ended, next_options().writer));
    }
    if (records.empty()) return;
    log_.append(std::move(records), [](const Status& status) {
        if (!status.ok()) log_warn(kPlansLog, "cannot end an earlier repair: {}", status.message());
    });
}

void PlanLeader::adopt(const PlanGrant& grant) {
    auto admission = std::make_shared<Admission>();
    admission->grant = grant;
    admission->is_granted = true;
    admission->done = [this, id = grant.plan, origin = grant.origin](const Status& status) {
        if (status.ok()) return;
        if (std::exchange(last_problem_, status.message()) != status.message())
            log_warn(kPlansLog, "{}: cannot continue the plan: {}", id, status.message());
        const bool refused = status.errc() == Errc::Unsupported;
        next_grant_work_[origin] = instant() + (refused ? kGrantRetryWhenRefused : kGrantRetry);
        if (status.errc() == Errc::InvalidInput) remove_grant(origin);
    };
    admit(admission, [options = next_options()](const plans::PlanBook& book, Admission& found) {
        const StoredPlan* plan = plan_of_grant(book, found.grant);
        if (plan == nullptr) {
            found.refusal = other_moves();
            return;
        }
        found.work = std::make_shared<PlanRun::Work>(*plan, found.grant, options);
    });
}

void PlanLeader::remove_grant(PlanOrigin origin) {
    plans::PlanGrants grants = present_grants();
    grants.erase(origin);
    write_grants(grants, next_grant_work_[origin]);
}

void PlanLeader::write_grants(const plans::PlanGrants& grants, Instant& next) {
    busy_ = true;
    store_grants(
        context_.shard, grants, [this, guard = alive_.watch(), &next](const Status& status) {
            if (!guard) return;
            busy_ = false;
            if (!status.ok() && std::exchange(last_problem_, status.message()) != status.message())
                log_warn(kPlansLog, "cannot write plan.authorization: {}", status.message());
            const bool refused = status.errc() == Errc::Unsupported;
            next = instant() + (refused ? kGrantRetryWhenRefused : kGrantRetry);
            wake_at(instant());
        });
}

// --- from a plan to its run

void PlanLeader::admit(const AdmissionPtr& admission, Inspect inspect) {
    busy_ = true;
    if (admission->grant.origin == PlanOrigin::Balancer) {
        admitting_own_ = admission->grant.plan;
        if (const StoredPlan* plan = log_.book().find(admitting_own_))
            admitting_repair_ = plans::is_repair(*plan);
    }
    log_.read([admission, task = std::move(inspect)](const auto& book) { task(book, *admission); },
              [this, admission] {
                  const ServiceResponse& refusal = admission->refusal;
                  continue_admission(admission, 0,
                                     refusal.error == ErrorCode::None
                                         ? Status()
                                         : Status(Errc::InvalidInput, refusal.body));
              });
}

void PlanLeader::continue_admission(const AdmissionPtr& admission, int stage,
                                    const Status& status) {
    const auto next = [this, guard = alive_.watch(), admission, stage](const Status& result) {
        if (guard) continue_admission(admission, stage + 1, result);
    };
    const auto append = [&](plans::Records& records) {
        if (records.empty()) return next(Status());
        log_.append(std::move(records), next);
    };
    if (status.ok()) {
        switch (stage) {
            case 0: return check_controller(context_.shard, admission->throttled_topics, next);
            case 1: return append(admission->before_grant);
            case 2: {
                if (admission->is_granted) return next(Status());
                plans::PlanGrants grants = present_grants();
                grants[admission->grant.origin] = admission->grant;
                return store_grants(context_.shard, grants, next);
            }
            case 3: return append(admission->after_grant);
            default: start_run(*admission);
        }
    }
    busy_ = false;
    admitting_own_.clear();
    stop_note_.reset();
    wake_at(instant());
    admission->done(status);
}

void PlanLeader::start_run(const Admission& admission) {
    const PlanGrant& grant = admission.grant;
    log_info(kPlansLog, "{}: {} the plan of {}", grant.plan,
             admission.is_granted ? "continuing" : "running",
             grant.principal.empty() ? "the balancer" : grant.principal);
    auto report = std::make_shared<plans::RunReport>();
    report->run = next_options().writer;
    report->may_throttle = grant.may_throttle;
    auto& run = runs_[grant.origin];
    MILLRACE_ASSERT(!run, "one plan of each origin runs at a time");
    run = std::make_unique<PlanRun>(context_, log_, admission.work, report, [this] { advance(); });
    if (stop_note_) run->stop(*stop_note_);
    next_grant_rewrite_ = instant() + kGrantRetry;
    next_grant_work_[grant.origin] = {};
    last_problem_.clear();
    events_.started(grant, std::move(report));
    runs_changed();
}

// --- users

plans::Prepared PlanLeader::prepare(const std::string& principal, bool keep_repair) {
    users_until_ = instant() + kUsersTime;
    if (!keep_repair) repair_waits_until_ = users_until_;
    advance();
    if (keep_repair && own_is_repair()) return {};
    stop_own("yielded to a plan of " + principal);
    const StoredPlan* own = own_plan();
    return {own != nullptr ? own->id : admitting_own_};
}

void PlanLeader::submit(plans::Submission submission, ServiceCall call, Respond respond) {
    if (submit_) return respond({ErrorCode::RequestTimedOut, "another plan is being submitted"});
    users_until_ = instant() + kUsersTime;
    submit_ = {std::move(submission), std::move(call), std::move(respond), instant() + kSubmitTime};
    advance();
}

void PlanLeader::respond(ErrorCode error, std::string body) {
    if (!submit_) return;
    Respond send = std::move(submit_->respond);
    submit_.reset();
    if (error == ErrorCode::None) users_until_ = repair_waits_until_ = {};
    send({error, std::move(body)});
}

void PlanLeader::tend_submit() {
    if (instant() >= submit_->deadline)
        return respond(ErrorCode::RequestTimedOut, "the plan has not started yet");
    wake_at(submit_->deadline);
    const plans::Submission& submission = submit_->submission;
    const StoredPlan* plan = log_.book().find(submission.plan);
    if (busy_ || plan == nullptr || plan->revision < submission.revision) return;
    if (!is_under_way(plan) || (names_a_command(*plan) && plan->driver != submission.driver))
        return respond(ErrorCode::InvalidRequest, "another command has changed the plan");
    for (const auto& [origin, run] : runs_) {
        if (run->grant().plan != submission.plan) continue;
        if (submission.revision <= run->grant().revision) return;  // it responds when claimed
        runs_.erase(PlanOrigin(origin));
        runs_changed();
        break;
    }
    const bool of_user = submission.origin == PlanOrigin::User;
    if (runs_.contains(PlanOrigin::Balancer) && !(of_user && own_is_repair()))
        return stop_own("yielded to plan " + submission.plan);
    if (const PlanRun* run = run_of(PlanOrigin::User);
        run != nullptr && (of_user || !plans::is_repair(*plan))) {
        const StoredPlan* running = users_plan();
        const bool ends = !is_under_way(running) || (run->claimed() && names_a_command(*running));
        if (ends) return;
        return respond(ErrorCode::ReassignmentInProgress,
                       fmt::format("plan {} is already being run by {}", running->id, driver_));
    }
    admit_submitted();
}

void PlanLeader::admit_submitted() {
    const plans::Submission& submission = submit_->submission;
    auto admission = std::make_shared<Admission>();
    admission->grant = {submission.plan,
                        submission.digest,
                        submit_->call.principal,
                        submission.origin,
                        submission.revision,
                        false,
                        submission.origin == PlanOrigin::Balancer};
    admission->done = [this, submission, found = admission.get()](const Status& status) {
        if (status.ok() || !submit_ || submit_->submission != submission) return;
        if (submit_->call.principal != found->grant.principal) return;
        const ErrorCode error = status.errc() == Errc::InvalidInput  ? found->refusal.error
                                : status.errc() == Errc::Unsupported ? ErrorCode::UnsupportedVersion
                                                                     : ErrorCode::RequestTimedOut;
        respond(error, status.message());
    };
    admit(admission, [call = submit_->call, options = next_options()](const plans::PlanBook& book,
                                                                      Admission& found) {
        const StoredPlan* plan = plan_of_grant(book, found.grant);
        if (plan == nullptr) {
            found.refusal = other_moves();
            return;
        }
        std::set<std::string> topics = topics_of_plan(*plan);
        const bool throttled = plan->throttle > 0;
        const ServiceResponse denial = throttle_denial(throttled ? call.may : call.may_see, topics);
        found.grant.may_throttle = denial.error == ErrorCode::None;
        if (throttled) {
            found.refusal = denial;
            found.throttled_topics = std::move(topics);
        }
        found.work = std::make_shared<PlanRun::Work>(*plan, found.grant, options);
        found.before_grant.push_back(plans::origin_record(found.work->executor.plan()));
    });
}

// --- the balancer

const StoredPlan* PlanLeader::own_plan() const { return plan_of(PlanOrigin::Balancer); }
const StoredPlan* PlanLeader::users_plan() const { return plan_of(PlanOrigin::User); }

bool PlanLeader::own_is_repair() const {
    const StoredPlan* own = own_plan();
    return own != nullptr ? plans::is_repair(*own) : !admitting_own_.empty() && admitting_repair_;
}

bool PlanLeader::user_is_active() const {
    if (submit_ || instant() < users_until_) return true;
    const plans::PlanGrants grants = present_grants();
    const auto grant = grants.find(PlanOrigin::User);
    if (grant != grants.end() && is_under_way(log_.book().find(grant->second.plan))) return true;
    return std::ranges::any_of(
        commands_, [this](const auto& one) { return instant() < command_drives_until(one.first); });
}

void PlanLeader::start(OwnPlan own, MoveFunction<void(Result<std::string>)> done) {
    auto plan = std::make_shared<StoredPlan>();
    plan->origin = PlanOrigin::Balancer;
    plan->reason = std::move(own.reason);
    const bool repairs = plans::is_repair(*plan);
    const plans::PlanGrants grants = present_grants();
    const auto grant = grants.find(PlanOrigin::Balancer);
    const bool yields = repairs ? submit_ || instant() < repair_waits_until_ : user_is_active();
    if (runs_.contains(PlanOrigin::Balancer) || busy_ || yields ||
        (grant != grants.end() && is_under_way(log_.book().find(grant->second.plan))))
        return done(Status(Errc::Busy, "another plan is running"));
    admitting_repair_ = repairs;
    plan->created_ms = plan->beat_ms = context_.shard.env().clock.wall().value;
    do {
        const auto random = static_cast<uint32_t>(context_.shard.rng().next());
        plan->id = plans::plan_id(plan->created_ms, random);
    } while (log_.book().plans().contains(plan->id));
    plan->by = plans::kBalancerName;
    plan->driver = driver_;
    plan->throttle = own.throttle;
    plan->moves = std::move(own.moves);

    auto admission = std::make_shared<Admission>();
    admission->grant = {plan->id, "", "", PlanOrigin::Balancer, 0, true, false};
    admission->done = [id = plan->id, then = std::move(done)](const Status& status) mutable {
        then(status.ok() ? Result<std::string>(id) : Result<std::string>(status));
    };
    // The state follows the grant: a grant without a plan is removed, but the reverse would stay.
    admit(admission, [plan, options = next_options(), writer = next_options().writer](
                         const plans::PlanBook& book, Admission& found) {
        found.before_grant = book.forgotten();
        for (plans::Record& record : plans::new_plan_records(*plan, writer))
            (record.first == plan->id ? found.after_grant : found.before_grant)
                .push_back(std::move(record));
        found.grant.digest = plans::moves_digest(plan->moves);
        found.grant.revision = plan->revision;
        if (plan->throttle > 0) found.throttled_topics = topics_of_plan(*plan);
        found.work = std::make_shared<PlanRun::Work>(*plan, found.grant, options);
    });
}

void PlanLeader::set_rate(int64_t bytes_per_second) {
    if (own_plan() != nullptr) run_of(PlanOrigin::Balancer)->set_rate(bytes_per_second);
}

void PlanLeader::stop_own(const std::string& note) {
    if (own_plan() != nullptr) {
        run_of(PlanOrigin::Balancer)->stop(note);
    } else if (!admitting_own_.empty()) {
        stop_note_ = note;
    }
}

void PlanLeader::hand_over_own(const std::string& note) {
    if (own_plan() != nullptr) run_of(PlanOrigin::Balancer)->stop(note, true);
}

}  // namespace millrace::services
