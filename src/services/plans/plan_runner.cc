// src/services/plans/plan_runner.cc: follows the leadership of the plan topic, and serves plans.*
// calls.
#include "millrace/services/plan_runner.h"

#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/plans/plan_topic.h"
#include "millrace/services/plan_view.h"
#include "services/internal_topic.h"
#include "services/plans/plan_leader.h"

namespace millrace::services {
namespace {

Status not_plan_leader() { return {Errc::Busy, "this broker does not lead the plan topic"}; }

class ClusterPlanRunner final : public PlanRunner {
  public:
    explicit ClusterPlanRunner(const ServiceContext& context) : context_(context) {}
    ~ClusterPlanRunner() override { shut_down(); }
    ClusterPlanRunner(const ClusterPlanRunner&) = delete;
    ClusterPlanRunner& operator=(const ClusterPlanRunner&) = delete;

    void start() override { follow_leadership(); }
    void on_image(const metadata::Changes& /*changes*/) override { follow_leadership(); }
    void stop() override { shut_down(); }

    bool serves(std::string_view name) const override {
        return name == plans::kSubmitCall || name == plans::kPrepareCall ||
               name == plans::kReportCall || name == plans::kPrincipalCall;
    }

    void on_call(ServiceCall call, Respond respond) override {
        if (call.name == plans::kPrincipalCall) return respond({ErrorCode::None, call.principal});
        if (call.name == plans::kReportCall) return respond(report(call));
        if (!call.may_on_cluster(security::Operation::Alter)) {
            return respond({ErrorCode::ClusterAuthorizationFailed,
                            "a reassignment needs Alter on the cluster"});
        }
        if (!ready()) return respond({ErrorCode::NotLeaderOrFollower, not_plan_leader().message()});
        if (call.name == plans::kPrepareCall)
            return respond({ErrorCode::None, plans::prepared_json(leader_->prepare(
                                                 call.principal, plans::keeps_repair(call.body)))});
        std::optional<plans::Submission> submission = plans::read_submission(call.body);
        if (!submission)
            return respond({ErrorCode::UnsupportedVersion, "the broker cannot read the request"});
        leader_->submit(*std::move(submission), std::move(call), std::move(respond));
    }

    bool ready() const override { return leader_ && leader_->ready(); }
    const std::map<std::string, plans::StoredPlan>& plans() const override {
        return ready() ? leader_->log().book().plans() : no_plans_;
    }
    const plans::StoredPlan* own_plan() const override {
        return ready() ? leader_->own_plan() : nullptr;
    }
    const plans::StoredPlan* users_plan() const override {
        return ready() ? leader_->users_plan() : nullptr;
    }
    bool user_is_active() const override { return ready() && leader_->user_is_active(); }
    void watch(std::function<void()> changed) override { watchers_.push_back(std::move(changed)); }

    void start(OwnPlan plan, Reply<Result<std::string>> reply) override {
        auto done = owe(std::move(reply));
        if (ready()) return leader_->start(std::move(plan), std::move(done));
        if (stopped_ || context_.shard.image().topics.find(placement::kPlansTopic) != nullptr)
            return done(not_plan_leader());
        create_topic(std::move(done));
    }
    void set_rate(int64_t bytes_per_second) override {
        if (ready()) leader_->set_rate(bytes_per_second);
    }
    void stop_own(const std::string& note) override {
        if (ready()) leader_->stop_own(note);
    }
    void hand_over_own(const std::string& note) override {
        if (ready()) leader_->hand_over_own(note);
    }

    const std::optional<std::string>& memory() const override {
        return ready() ? leader_->log().memory() : no_memory_;
    }
    void remember(std::string value, Reply<Status> reply) override {
        auto done = owe(std::move(reply));
        if (!ready()) return done(not_plan_leader());
        if (value.size() > kMemoryBytesMax)
            return done(Status(Errc::LimitExceeded, "the balancer's memory is too large"));
        leader_->log().append({PlanLog::memory_record(value)}, std::move(done));
    }

  private:
    using Term = std::pair<Uuid, LeaderEpoch>;  // of the plan topic
    /// Completes a reply with this failure, or abandons it for null.
    using Owed = std::function<void(const Status*)>;

    /// The function may be dropped: the reply then fails when the leadership changes.
    template <class T>
    MoveFunction<void(T)> owe(Reply<T> reply) {
        auto shared = std::make_shared<Reply<T>>(std::move(reply));
        const uint64_t id = next_owed_++;
        owed_[id] = [shared](const Status* failure) {
            if (failure == nullptr) return shared->abandon();
            shared->send(*failure);
        };
        return [this, id, shared](T result) {
            if (!shared->pending()) return;
            owed_.erase(id);
            shared->send(std::move(result));
        };
    }

    void shut_down() {
        stopped_ = true;
        notify_timer_.cancel();
        restart_timer_.cancel();
        leader_.reset();
        for (const auto& [id, settle] : std::exchange(owed_, {}))
            settle(nullptr);
    }

    std::optional<Term> term_in_image() const {
        const metadata::TopicImage* topic =
            context_.shard.image().topics.find(placement::kPlansTopic);
        const auto* partition = topic == nullptr ? nullptr : topic->partition(PartitionIndex(0));
        if (partition == nullptr || partition->leader != context_.shard.config().node_id)
            return std::nullopt;
        return Term{topic->id, partition->leader_epoch};
    }

    void follow_leadership() {
        const std::optional<Term> term = term_in_image();
        if (term != term_) return begin_term(term);
        if (leader_) leader_->advance();
    }

    void begin_term(const std::optional<Term>& term) {
        if (leader_) notify();
        leader_.reset();
        term_ = term;
        const Status failure = not_plan_leader();
        for (const auto& [id, settle] : std::exchange(owed_, {}))
            settle(&failure);
        if (!term) return;
        PlanLeader::Events events;
        events.changed = [this] { notify(); };
        events.lost = [this] { soon(restart_timer_, [this] { begin_term(term_in_image()); }); };
        events.started = [this](const plans::PlanGrant& grant,
                                std::shared_ptr<plans::RunReport> report) {
            reports_[grant.origin] = {grant.plan, std::move(report)};
        };
        leader_ = std::make_unique<PlanLeader>(context_, term->second, std::move(events));
    }

    void soon(env::Timer& timer, MoveFunction<void()> task) {
        env::Env& env = context_.shard.env();
        timer.arm_if_earlier(env.timers, env.clock.now(), std::move(task));
    }

    void notify() {
        soon(notify_timer_, [this] {
            for (const std::function<void()>& changed : watchers_)
                changed();
        });
    }

    ServiceResponse report(const ServiceCall& call) const {
        if (!call.may(security::Operation::Read, security::ResourceType::Topic,
                      placement::kPlansTopic))
            return {ErrorCode::TopicAuthorizationFailed, "a report needs Read on the plan topic"};
        const auto query = plans::read_report_query(call.body);
        if (!query) return {ErrorCode::UnsupportedVersion, "the broker cannot read the request"};
        for (const auto& [origin, last] : reports_) {
            if (last.first == query->plan)
                return {ErrorCode::None, plans::report_json(*last.second)};
        }
        return {ErrorCode::None, plans::report_json({})};
    }

    void create_topic(MoveFunction<void(Result<std::string>)> done) {
        broker::Shard& shard = context_.shard;
        std::vector<int32_t> replicas =
            new_plan_topic_replicas(shard.image(), shard.config().node_id);
        if (replicas.empty())
            return done(Status(Errc::NoSpace, "no broker can take a replica of the plan topic"));
        create_internal_topic(
            shard, plans::plan_topic_request(std::move(replicas), 0).topics.front(),
            [then = std::move(done)](const Status& status) mutable {
                then(status.ok() ? Status(Errc::Busy, "the plan topic has just been created")
                                 : status);
            });
    }

    ServiceContext context_;
    std::optional<Term> term_;
    std::unique_ptr<PlanLeader> leader_;
    std::vector<std::function<void()>> watchers_;
    std::map<uint64_t, Owed> owed_;
    uint64_t next_owed_ = 0;
    /// The plan and the report of the last run of each origin.
    std::map<plans::PlanOrigin, std::pair<std::string, std::shared_ptr<plans::RunReport>>> reports_;
    env::Timer notify_timer_;
    env::Timer restart_timer_;
    bool stopped_ = false;
    const std::map<std::string, plans::StoredPlan> no_plans_;
    const std::optional<std::string> no_memory_;
};

}  // namespace

std::unique_ptr<PlanRunner> make_plan_runner(const ServiceContext& context) {
    return std::make_unique<ClusterPlanRunner>(context);
}

}  // namespace millrace::services
