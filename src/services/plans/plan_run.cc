// src/services/plans/plan_run.cc: the node's driver of one plans::Executor.
#include "services/plans/plan_run.h"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>

#include "millrace/broker/shard.h"
#include "millrace/control/controller_link.h"
#include "millrace/env/clock.h"
#include "millrace/services/plan_view.h"
#include "millrace/wire/writer.h"

namespace millrace::services {
namespace {

constexpr size_t kReportLineBytesMax = 1'000;
constexpr size_t kOwnRatesMax = 1'000;

plans::StoredPlan as_granted(plans::StoredPlan plan, const plans::PlanGrant& grant) {
    plan.origin = grant.origin;
    plan.principal = grant.principal;
    return plan;
}

plans::ExecutorOptions with_rights_of(const plans::PlanGrant& grant,
                                      plans::ExecutorOptions options) {
    options.may_throttle = grant.may_throttle;
    return options;
}

/// Responds as the cluster would to a submitter without the ACL.
template <class Exchange>
void refuse_exchange(Exchange& exchange) {
    constexpr auto kDenied = static_cast<int16_t>(ErrorCode::ClusterAuthorizationFailed);
    auto& response = exchange.response.emplace();
    if constexpr (std::is_same_v<Exchange, plans::AlterConfigs>) {
        for (const auto& resource : exchange.request.resources) {
            auto& result = response.responses.emplace_back();
            result.error_code = kDenied;
            result.error_message = "the plan's submitter was not authorized to change this config";
            result.resource_type = resource.resource_type;
            result.resource_name = resource.resource_name;
        }
    } else if constexpr (requires { response.error_code; }) {
        response.error_code = kDenied;
    }
}

/// A stored plan may have texts that are too long for the protocol.
template <class Exchange>
bool can_be_sent(const Exchange& exchange) {
    wire::Writer writer;
    exchange.request.encode(writer, Exchange::Request::kMaxVersion);
    return writer.ok();
}

void refuse_ungranted(PlanRun::Work& work) {
    for (plans::Call& call : work.output.calls) {
        if (!std::visit([](const auto& exchange) { return can_be_sent(exchange); }, call)) {
            std::visit([](auto& exchange) { refuse_exchange(exchange); }, call);
            work.output.lines.emplace_back("refused a request with a text that is too long");
            continue;
        }
        if (work.granted_calls.allows(call)) continue;
        std::visit([](auto& exchange) { refuse_exchange(exchange); }, call);
        work.output.lines.emplace_back("refused a request that the plan's grant does not cover");
    }
}

}  // namespace

PlanRun::Work::Work(const plans::StoredPlan& plan, const plans::PlanGrant& granted,
                    const plans::ExecutorOptions& options)
    : grant(granted),
      granted_calls(plan.moves, granted.may_throttle),
      executor(as_granted(plan, granted), with_rights_of(granted, options)),
      first_rate(plan.throttle) {}

PlanRun::PlanRun(const ServiceContext& context, PlanLog& log, std::shared_ptr<Work> work,
                 std::shared_ptr<plans::RunReport> report, std::function<void()> changed)
    : context_(context),
      log_(log),
      work_(std::move(work)),
      report_(std::move(report)),
      changed_(std::move(changed)),
      grant_(work_->grant),
      own_rates_{work_->first_rate},
      last_rate_(work_->first_rate) {
    step();
}

PlanRun::~PlanRun() {
    if (!ended()) *report_ = {};  // a command would take the plan for running
}

void PlanRun::set_rate(int64_t bytes_per_second) {
    if (grant_.rate_fixed || bytes_per_second == last_rate_) return;
    if (own_rates_.size() >= kOwnRatesMax) return;
    own_rates_.insert(bytes_per_second);
    orders_.rate = last_rate_ = bytes_per_second;
}

void PlanRun::stop(const std::string& note, bool hands_over) {
    if (std::exchange(stopping_, true)) return;
    orders_.stop = note;
    orders_.hands_over = hands_over;
    if (waits_for_timer_) step_at(context_.shard.env().clock.now());
}

bool PlanRun::notice_users_rate() {
    const plans::StoredPlan* stored = log_.book().find(grant_.plan);
    if (stored == nullptr || grant_.origin != plans::PlanOrigin::Balancer || grant_.rate_fixed)
        return false;
    if (stored->throttle == last_rate_) own_rates_ = {last_rate_};
    if (own_rates_.contains(stored->throttle)) return false;
    grant_.rate_fixed = true;
    orders_.rate.reset();
    return true;
}

void PlanRun::step_at(Instant when) {
    waits_for_timer_ = true;
    timer_.arm(context_.shard.env().timers, when, [this] {
        waits_for_timer_ = false;
        const bool fixed = notice_users_rate();
        step();
        if (fixed) std::function<void()>{changed_}();
    });
}

void PlanRun::step() {
    broker::Shard& shard = context_.shard;
    log_.read(
        [work = work_, orders = std::exchange(orders_, {}), image = shard.image_pointer(),
         now = plans::Now{shard.env().clock.now(), shard.env().clock.wall()},
         min_isr = shard.default_settings().topic.min_insync_replicas](const auto& book) {
            plans::Executor& executor = work->executor;
            if (const auto at = std::exchange(work->answered_at, std::nullopt))
                executor.answered(*at, work->output.calls);
            if (orders.rate) executor.set_rate(*orders.rate);
            if (orders.hands_over)
                executor.hand_over(orders.stop.value_or(""));
            else if (orders.stop)
                executor.stop(plans::PlanPhase::Cancelled, *orders.stop, false);
            work->output = executor.step(now, book, plan_view(*image, executor.scope(), min_isr));
            refuse_ungranted(*work);
        },
        [this, guard = alive_.watch()] {
            if (guard) after_step();
        });
}

void PlanRun::after_step() {
    const plans::Executor& executor = work_->executor;
    plans::Output& output = work_->output;
    for (const std::string& line : output.lines) {
        if (report_->lines.size() >= plans::RunReport::kLinesMax) break;
        report_->lines.push_back(line.substr(0, kReportLineBytesMax));
        log_info(kPlansLog, "{}: {}", grant_.plan, report_->lines.back());
    }
    const bool newly_claimed = executor.claimed() && !claimed_;
    claimed_ = executor.claimed();
    if (const auto ending = executor.ending()) {
        report_->ended = true;
        report_->failed = *ending == plans::Ending::Failed;
        if (executor.refusal()) report_->error_code = executor.refusal()->error_code;
    } else if (!output.records.empty()) {
        log_.append(std::move(output.records), [this, guard = alive_.watch()](const Status& s) {
            if (!guard) return;
            if (!s.ok()) log_debug(kPlansLog, "{}: {}", grant_.plan, s.message());
            step_at(s.ok() ? work_->output.wake
                           : context_.shard.env().clock.now() + plans::Executor::kRetry);
        });
    } else if (!output.calls.empty()) {
        send_calls();
    } else {
        step_at(orders_.stop ? context_.shard.env().clock.now() : output.wake);
    }
    // Through a copy, because the callback may destroy this object.
    if (newly_claimed || ended()) std::function<void()>{changed_}();
}

template <class Exchange>
void PlanRun::send(Exchange& exchange) {
    using Request = typename Exchange::Request;
    using Response = typename Exchange::Response;
    if (exchange.response) return;  // refused
    ++unanswered_;
    const auto take = [this, guard = alive_.watch(), &exchange](Result<Response> response) {
        if (!guard) return;
        if (response.ok()) exchange.response = *std::move(response);
        on_response();
    };
    if constexpr (std::is_same_v<Exchange, plans::DescribeDirs> ||
                  std::is_same_v<Exchange, plans::MoveDirs> ||
                  std::is_same_v<Exchange, plans::AskService>) {
        context_.cluster.call<Response>(
            NodeId(exchange.broker), exchange.request,
            {{Request::kMinVersion, Request::kMaxVersion}, plans::kBrokerTimeout}, take);
    } else {
        control::call_controller(context_.shard.controller(), exchange.request, {},
                                 Reply<Response>(take));
    }
}

void PlanRun::send_calls() {
    unanswered_ = 1;  // the controller may respond inside the call
    for (plans::Call& call : work_->output.calls)
        std::visit([this](auto& exchange) { send(exchange); }, call);
    on_response();
}

void PlanRun::on_response() {
    if (--unanswered_ > 0) return;
    work_->answered_at = context_.shard.env().clock.now();
    step_at(work_->output.wake);
}

}  // namespace millrace::services
