// tools/cli/plans/plan_follow.cc: hands a stored plan to the cluster and follows it.
#include "cli/plans/plan_follow.h"

#include <fmt/core.h>
#include <poll.h>

#include <chrono>
#include <csignal>
#include <iostream>
#include <utility>

#include "cli/advice.h"
#include "cli/interrupt.h"
#include "cli/plans/plan_calls.h"
#include "cli/plans/plan_driver.h"

namespace millrace::cli {
namespace {

using FollowClock = std::chrono::steady_clock;

constexpr int kFollowPollMs = 200;
constexpr int kLastReportPollMs = 50;
constexpr int kLastReportTries = 20;
constexpr std::chrono::seconds kReportInterval{1};
constexpr std::chrono::seconds kFollowPatience{120};  // with a cluster that does not respond
/// By then a broker that can run the plan has continued it.
constexpr std::chrono::milliseconds kAbandonedAfter{StoredPlan::kStaleMs + 5'000};

bool is_running_or_pausing(const StoredPlan& plan) {
    return plan.phase == PlanPhase::Running || plan.phase == PlanPhase::Pausing;
}

std::string watch_command(const std::string& id) {
    return fmt::format("millrace reassign-partitions status {} --watch", id);
}

class PlanFollower {
  public:
    PlanFollower(Client& client, PlanStore& store, StoredPlan plan, const Following& how)
        : client_(client), store_(store), id_(plan.id), plan_(std::move(plan)), how_(how) {
        if (how.wait_ms > 0) end_ = FollowClock::now() + std::chrono::milliseconds(how.wait_ms);
    }
    ~PlanFollower() { printer_.end(); }
    PlanFollower(const PlanFollower&) = delete;
    PlanFollower& operator=(const PlanFollower&) = delete;

    StoredPlan run() {
        if (follow_in_cluster()) return plan_;
        int wait_ms = 0;
        if (how_.wait_ms > 0) {
            const auto left =
                std::chrono::ceil<std::chrono::milliseconds>(end_ - FollowClock::now());
            wait_ms = static_cast<int>(std::max<int64_t>(1, left.count()));
        }
        plan_ = drive(client_, store_, std::move(plan_), wait_ms);
        // A submission that seemed to have failed may have succeeded.
        return runs_in_cluster(plan_) ? run() : plan_;
    }

  private:
    /// False when this process has to drive the plan.
    bool follow_in_cluster() {
        const InterruptGuard guard;
        for (bool first = true;; first = false) {
            const bool in_cluster = plan_.driver != driver_name() || hand_over();
            if (const auto started = std::exchange(how_.started, nullptr)) started();
            if (!in_cluster) {
                if (interrupted()) pause_for_signal();
                return false;
            }
            if (first) announce(stored());
            if (how_.detach && !interrupted() && runs_in_cluster(stored())) {
                plan_ = stored();
                return true;
            }
            if (follow()) return true;
        }
    }

    const StoredPlan& stored() const {
        const StoredPlan* plan = store_.book().find(id_);
        if (plan == nullptr)
            throw Failure{kNotFound, fmt::format("plan '{}' no longer exists", id_), ""};
        return *plan;
    }

    /// Write access to the plan topic is enough to replace the stored moves. This process acts
    /// with its user's ACLs, so it keeps the moves that it began with.
    void take_state(StoredPlan state) {
        state.moves = std::move(plan_.moves);
        plan_ = std::move(state);
    }

    /// False while the plan is still this process's.
    bool hand_over() {
        const auto response = submit_plan(client_, plan_);
        while (!try_work([this] { store_.refresh(); }))
            ::poll(nullptr, 0, kFollowPollMs);
        if (stored().driver != driver_name()) return true;
        if (response && response->error == ErrorCode::ReassignmentInProgress)
            withdraw(response->body);
        // A user without the ACLs learns which one is missing from the first request of the plan.
        if (how_.detach || (response && exit_code_of(response->error) != kDenied)) {
            std::cerr << fmt::format(
                "the cluster cannot run the plan ({}); this command runs it and must not exit\n",
                response ? response->body : "the broker is Apache Kafka or Millrace 0.1.0");
        }
        return false;
    }

    /// Another user has started a plan at the same time.
    [[noreturn]] void withdraw(const std::string& why) {
        store_.update(id_, [&why](StoredPlan& plan) {
            refuse_over(plan);
            plan.phase = PlanPhase::Paused;
            plan.driver.clear();
            plan.note = why;
        });
        throw Failure{
            kConflict, why,
            "Wait for it to finish, then run: millrace reassign-partitions resume " + id_};
    }

    /// False if the cluster did not respond. A Failure if it has not for too long.
    template <class Work>
    bool try_work(const Work& work) {
        try {
            client_.renew();
            work();
            responded_ = FollowClock::now();
            return true;
        } catch (const Failure& failure) {
            if (failure.exit_code == kDenied || failure.exit_code == kUsage) throw;
            client_.forget_connections();
            if (!interrupted() && FollowClock::now() - responded_ < kFollowPatience) return false;
            throw Failure{
                interrupted() ? kInterrupted : failure.exit_code,
                fmt::format("cannot follow plan {}, which was not paused: {}", id_, failure.error),
                "Check its state: " + watch_command(id_)};
        }
    }

    /// False when this process has taken the plan, because nobody continued it.
    bool follow() {
        int64_t revision = -1;
        auto changed = FollowClock::now();
        for (;; ::poll(nullptr, 0, kFollowPollMs)) {
            if (!try_work([this] { store_.refresh(); })) {
                changed = FollowClock::now();
                continue;
            }
            if (!is_running_or_pausing(stored())) {
                say_how_it_ended();
                return true;
            }
            if (interrupted()) react_to_signal();
            const auto now = FollowClock::now();
            if (now >= end_) {
                stop_waiting();
                return true;
            }
            if (std::exchange(revision, stored().revision) != stored().revision) changed = now;
            if (now >= next_report_) {
                const auto report = print_report();
                // The report has the skipped and stalled partitions too.
                if (!report) printer_.show_reasons(stored());
                // A broker goes on while the plan topic takes no writes.
                if (report && !report->ended) changed = now;
            }
            if (now - changed > kAbandonedAfter && take_abandoned()) return false;
            try_work([this] { printer_.show(client_, stored()); });
        }
    }

    /// The plan topic's leader is Apache Kafka or an earlier release by now, or has no grant.
    bool take_abandoned() {
        take_state(stored());
        plan_.driver = driver_name();
        plan_.beat_ms = now_ms();
        bool taken = false;
        try_work([&] { taken = store_.try_save(plan_); });
        if (taken) printer_.say("no broker has continued the plan; submitting it again");
        return taken;
    }

    std::optional<plans::RunReport> print_report() {
        next_report_ = FollowClock::now() + kReportInterval;
        auto report = read_run_report(client_, id_);
        if (!report) return report;
        if (std::exchange(reported_run_, report->run) != report->run) reported_lines_ = 0;
        for (; reported_lines_ < report->lines.size(); ++reported_lines_)
            printer_.say(report->lines[reported_lines_]);
        return report;
    }

    void say_how_it_ended() {
        plan_ = stored();
        // The executor ends a moment after it has stored the last state.
        auto report = print_report();
        for (int i = 0; report && !report->ended && i < kLastReportTries; ++i) {
            ::poll(nullptr, 0, kLastReportPollMs);
            report = print_report();
        }
        printer_.end();
        if (plan_.phase == PlanPhase::Done || plan_.phase == PlanPhase::Failed || plan_.incomplete)
            return;
        if (plan_.note.starts_with("paused by ")) {
            std::cerr << advised(fmt::format(
                "{}; to continue: millrace reassign-partitions resume {}\n", plan_.note, id_));
            return;
        }
        const bool stopped = plan_.phase == PlanPhase::Cancelled ||
                             plan_.note.starts_with("interrupted by ") ||
                             plan_.note.starts_with("cancelled by ");
        if (report ? !report->failed : stopped) {
            std::cerr << fmt::format("stopped: {} by {}\n", phase_name(plan_.phase), plan_.by);
            return;
        }
        const auto code = error_code_from(report ? report->error_code : int16_t{0});
        throw Failure{code && *code != ErrorCode::None ? exit_code_of(*code) : kFailed, plan_.note,
                      "Remove the cause, then run: millrace reassign-partitions resume " + id_};
    }

    void stop_waiting() {
        plan_ = stored();
        printer_.say("stopped waiting; the cluster continues the plan. Follow it: " +
                     advised(watch_command(id_)));
    }

    [[noreturn]] void react_to_signal() {
        if (interrupting_signal() == SIGINT) pause_for_signal();
        throw Failure{kInterrupted, fmt::format("interrupted: the cluster continues plan {}", id_),
                      "Follow it: " + watch_command(id_)};
    }

    [[noreturn]] void pause_for_signal() {
        printer_.end();
        const std::string user = acting_user(client_);
        take_state(take_over(store_, id_, user));
        check_stopped(plan_, stop_plan(client_, store_, plan_, PlanPhase::Paused,
                                       "interrupted by " + user, false));
        throw Failure{
            kInterrupted,
            "interrupted: reassignments in progress were cancelled, " + throttles_text(plan_),
            "Resume the plan: millrace reassign-partitions resume " + id_};
    }

    Client& client_;
    PlanStore& store_;
    std::string id_;
    StoredPlan plan_;
    Following how_;
    ProgressPrinter printer_;
    FollowClock::time_point end_ = FollowClock::time_point::max();
    FollowClock::time_point responded_ = FollowClock::now();
    FollowClock::time_point next_report_;
    std::string reported_run_;
    size_t reported_lines_ = 0;
};

}  // namespace

void add_detach(Command command, bool& detach) {
    command.add_flag("--detach", detach,
                     "Return when the cluster has started the plan, without waiting for its end");
}

bool runs_in_cluster(const StoredPlan& plan) {
    return is_running_or_pausing(plan) && plans::is_node_driver(plan.driver);
}

StoredPlan run_stored_plan(Client& client, PlanStore& store, StoredPlan plan,
                           const Following& how) {
    if (how.force && plan.driver == driver_name()) {
        plan = store.update(plan.id, [](StoredPlan& now) {
            if (now.driver == driver_name()) now.forced = true;
        });
    }
    return PlanFollower(client, store, std::move(plan), how).run();
}

}  // namespace millrace::cli
