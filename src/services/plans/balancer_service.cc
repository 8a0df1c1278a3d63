// src/services/plans/balancer_service.cc: the loop of the balancer, on the responsible broker.
//
// A round decides (gather, decide on a background thread, start the plan), adjusts the throttle of
// the running plan, or both: a repair does not wait for that plan. One round is under way at a
// time.
#include "millrace/services/balancer_service.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/balancer/balancer.h"
#include "millrace/balancer/throttle.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/services/plan_runner.h"
#include "services/plans/balancer_input.h"
#include "services/plans/balancer_plan_topic.h"
#include "services/plans/balancer_status.h"
#include "services/plans/balancer_survey.h"

namespace millrace::services {
namespace {

constexpr LogChannel kBalancerLog{"balancer"};
/// Needs Describe on the cluster.
constexpr std::string_view kBalancerStatusCall = "balancer.status";
/// Ends all holds, and responds with the status. Needs AlterConfigs on the cluster.
constexpr std::string_view kBalancerForgetCall = "balancer.forget";

/// From a change to the round that follows it. The changes of one event arrive within it.
constexpr Duration kBalancerSettle = milliseconds(100);
/// The time between two decisions is a tenth of balancer.delay.ms, within these limits.
constexpr Duration kDecisionPeriodMin = seconds(1);
constexpr Duration kDecisionPeriodMax = seconds(30);
constexpr Duration kFullReportTimeout = seconds(10);
/// A plan that the runner has put off for this long counts as blocked.
constexpr Duration kStartPatience = seconds(30);
/// A stored time of creation is not trusted.
constexpr int64_t kPlanAgeMaxMs = 365 * balancer::Memory::kDayMs;

/// One decision. The background thread touches nothing else.
struct DecisionJob {
    std::shared_ptr<balancer::Balancer> balancer;
    metadata::ImagePtr image;
    LoadReports earlier;
    LoadReports reports;
    std::map<std::string, int32_t> min_isr;  // by topic
    balancer::Input input;

    balancer::Decision decision;
    WriteRates write_rates;  // of the decision's moves
    bool reassigning = false;

    void run() {
        input.cluster = balancer_cluster(*image, earlier, reports);
        for (balancer::Topic& topic : input.cluster.topics) {
            topic.min_isr = min_isr.at(topic.name);
            for (const balancer::Partition& partition : topic.partitions) {
                reassigning = reassigning || partition.reassigning;
            }
        }
        decision = balancer->decide(input);
        grow_plan_topic(input, decision);
        for (plans::PlannedMove& move : decision.moves)
            move.topic_id = image->topics.find(move.partition.topic)->id;
        measure_write_rates(decision.moves, *image, earlier, reports, write_rates);
        // The large parts are freed here, and not on the shard.
        input.cluster = {};
        earlier.clear();
    }
};

/// Whether every partition still has the replicas that its move starts from.
bool starts_from_image(const std::vector<plans::PlannedMove>& moves, const metadata::Image& image) {
    return std::all_of(moves.begin(), moves.end(), [&](const plans::PlannedMove& move) {
        const metadata::PartitionImage* state =
            image.topics.partition(move.topic_id, PartitionIndex(move.partition.partition));
        return state != nullptr &&
               std::equal(move.from.begin(), move.from.end(), state->replicas.begin(),
                          state->replicas.end(), [](int32_t a, NodeId b) { return a == b.value; });
    });
}

/// The first open wave, and what later waves have started while a move of it is stalled.
std::vector<plans::PlannedMove> moves_in_progress(const plans::StoredPlan& plan,
                                                  const metadata::Image& image) {
    std::vector<plans::PlannedMove> moves;
    for (const plans::PlannedMove& move : plan.moves) {
        if (move.wave < plan.wave) continue;
        const metadata::PartitionImage* state =
            image.topics.partition(move.partition.topic, PartitionIndex(move.partition.partition));
        if (move.wave == plan.wave || (state != nullptr && state->is_reassigning()))
            moves.push_back(move);
    }
    return moves;
}

void add_names(const plans::Reasons& reasons, std::set<plans::TopicPartition>& names) {
    for (const auto& [partition, reason] : reasons.named)
        names.insert(partition);
}

class ClusterBalancer final : public BalancerService {
  public:
    ClusterBalancer(const ServiceContext& context, PlanRunner& runner)
        : context_(context), shard_(context.shard), runner_(runner), survey_(context) {}

    void start() override {
        running_ = true;
        runner_.watch([this, alive = alive_.watch()] {
            if (alive) changed();
        });
        read_cluster();
        changed();
    }

    void on_image(const metadata::Changes& changes) override {
        const bool cluster_changed =
            (!changes.brokers.empty() || !changes.configs.empty()) && read_cluster();
        if (cluster_changed || plan_leader() != plan_leader_) changed();
    }

    void stop() override {
        running_ = false;
        alive_.end();
        survey_.stop();
        timer_.cancel();
    }

    bool takes_care_of_repair() const override {
        const bool cannot_repair = term_.obstacle && term_.obstacle->goal == balancer::Goal::Repair;
        return running_ && is_responsible() && settings_.repairs() && !cannot_repair;
    }

    bool serves(std::string_view name) const override {
        return name == kLoadCall || name == kBalancerStatusCall || name == kBalancerForgetCall;
    }

    void on_call(ServiceCall call, Respond respond) override {
        using security::Operation;
        const Operation needed = call.name == kLoadCall             ? Operation::ClusterAction
                                 : call.name == kBalancerForgetCall ? Operation::AlterConfigs
                                                                    : Operation::Describe;
        if (!call.may_on_cluster(needed)) {
            return respond(
                {ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed."});
        }
        if (call.name == kLoadCall) return report_load(call.body, std::move(respond));
        elect();
        if (call.name == kBalancerForgetCall) return forget_holds(std::move(respond));
        respond({ErrorCode::None, balancer_status_json(status())});
    }

    void add_metrics(std::vector<ServiceMetric>& out) const override {
        if (enabled()) add_balancer_metrics(status(), out);
    }

  private:
    struct Obstacle {
        balancer::Goal goal;
        std::string text;
    };
    /// What lasts only while this broker is responsible.
    struct Term {
        std::shared_ptr<balancer::Balancer> balancer;
        LoadReports earlier;       // of all partitions
        LoadReports earlier_wave;  // of the wave in progress
        bool was_calm = false;     // nothing has been reassigned since the previous reports
        std::set<NodeId> full_plan_replicas;

        balancer::Memory memory;
        bool memory_loaded = false;
        bool memory_unstored = false;

        std::optional<balancer::Decision> decision;
        uint64_t decided_version = 0;
        Instant decided_at;
        Duration decision_time;
        Instant next_decision;  // while a plan runs
        int64_t forgot_ms = 0;  // when a user last ended all holds
        std::string users_plan;
        std::shared_ptr<const std::vector<plans::PlannedMove>> users_moves;  // of that plan
        Instant put_off_since = Instant::never();
        std::optional<Obstacle> obstacle;  // to starting the plan of the last decision

        balancer::Throttle throttle;
        WriteRates write_rates;
        int64_t rate = 0;  // that the running plan was given last
    };

    Instant now() const { return shard_.env().clock.now(); }
    NodeId self() const { return shard_.config().node_id; }
    bool is_responsible() const { return responsible_ == self(); }
    bool enabled() const { return settings_.mode != balancer::Mode::Off || settings_.repairs(); }
    /// As far as the last decision knows the disks and the unregistered brokers.
    bool is_damaged() const {
        return !std::ranges::all_of(brokers_, &balancer::Broker::up) ||
               (term_.decision && (term_.decision->findings.on_bad_disks > 0 ||
                                   term_.decision->findings.brokers_down > 0));
    }
    Duration period() const {
        return std::clamp(Duration{settings_.delay.nanos / 10}, kDecisionPeriodMin,
                          kDecisionPeriodMax);
    }

    /// The runner keeps a plan that a user has stopped until its executor has ended.
    const plans::StoredPlan* running_plan() const {
        const plans::StoredPlan* plan = runner_.own_plan();
        const bool runs = plan != nullptr && (plan->phase == plans::PlanPhase::Running ||
                                              plan->phase == plans::PlanPhase::Pausing);
        return runs ? plan : nullptr;
    }

    // --- the cluster

    const metadata::PartitionImage* plan_partition() const {
        return shard_.image().topics.partition(placement::kPlansTopic, PartitionIndex(0));
    }
    /// Nothing while the plan topic does not exist.
    std::optional<NodeId> plan_leader() const {
        const metadata::PartitionImage* partition = plan_partition();
        return partition == nullptr ? std::nullopt : std::optional(partition->leader);
    }
    bool plan_topic_lacks_replicas() const {
        const metadata::PartitionImage* partition = plan_partition();
        if (partition == nullptr) return false;
        const int32_t wanted =
            shard_.settings_for(placement::kPlansTopic)->topic.min_insync_replicas;
        const auto has_space = [this](NodeId id) { return !term_.full_plan_replicas.contains(id); };
        return std::ranges::count_if(partition->isr, has_space) <
               std::min<int64_t>(wanted, std::ssize(partition->replicas));
    }

    /// Every broker tracks the stability, also while the balancer is off. A broker that becomes
    /// responsible then knows for how long its predecessor has been down. True after a change.
    bool read_cluster() {
        metadata::ConfigMap configs = balancer_configs(shard_.config_layers());
        std::vector<balancer::Broker> brokers = balancer_brokers(shard_.image());
        if (configs == configs_ && same_brokers(brokers, brokers_)) return false;
        configs_ = std::move(configs);
        settings_ = balancer_settings(configs_);
        brokers_ = std::move(brokers);
        stability_.observe(now(), brokers_);
        return true;
    }

    void changed() {
        ++version_;
        plan_leader_ = plan_leader();
        if (!runner_.ready()) term_.memory_loaded = false;
        // A plan of the balancer that is left when the mode is turned off must still be stopped.
        if (!enabled() && running_plan() == nullptr) return forget_term();
        elect();
        wake_in(kBalancerSettle);
    }

    void forget_term() {
        ++version_;
        term_ = {};
    }

    void elect() {
        const std::optional<NodeId> leader = plan_leader();
        const NodeId elected = leader ? *leader : first_with_balancer();
        if (elected == responsible_) return;
        responsible_ = elected;
        forget_term();
    }

    /// kNoNode until the brokers before this one have said whether they have a balancer.
    NodeId first_with_balancer() {
        for (const auto& [id, broker] : shard_.image().cluster.brokers) {
            if (!broker->active()) continue;
            const std::optional<bool> has = id == self() ? true : survey_.has_balancer(*broker);
            if (has.value_or(false)) return id;
            if (has) continue;
            probe(*broker);
            break;
        }
        return kNoNode;
    }

    bool some_broker_lacks_balancer() const {
        for (const auto& [id, broker] : shard_.image().cluster.brokers) {
            if (!survey_.has_balancer(*broker).value_or(true)) return true;
        }
        return false;
    }

    void probe(const metadata::BrokerImage& broker) {
        if (std::exchange(probing_, true)) return;
        survey_.probe(broker, [this, id = broker.id] {
            probing_ = false;
            const metadata::BrokerImage* probed = shard_.image().cluster.broker(id);
            const bool failed = probed != nullptr && !survey_.has_balancer(*probed).has_value();
            if (enabled()) wake_in(failed ? kDecisionPeriodMin : Duration{});
        });
    }

    // --- rounds

    /// An earlier wake-up stays.
    void wake_in(Duration time) {
        timer_.arm_if_earlier(shard_.env().timers, now() + time, [this] { begin_round(); });
    }

    void begin_round() {
        const plans::StoredPlan* plan = running_plan();
        if (!enabled() && plan == nullptr) return;
        elect();
        if (!is_responsible()) return;
        stability_.observe(now(), brokers_);
        learn();
        if (plan != nullptr) stop_if_needed(*plan);
        if (in_round_) {
            round_wanted_ = true;
            return;
        }
        plan = running_plan();
        const bool due = term_.decided_version != version_ || now() >= term_.next_decision;
        if (plan != nullptr && !(enabled() && (due || plan_topic_lacks_replicas())))
            return watch(*plan);
        in_round_ = true;
        survey_.gather({}, kFullReportTimeout, [this, version = version_](LoadReports reports) {
            if (version != version_) return end_round(kBalancerSettle);
            if (const plans::StoredPlan* running = running_plan()) adjust(*running, reports);
            decide(std::move(reports));
        });
    }

    void end_round(Duration next) {
        in_round_ = false;
        wake_in(std::exchange(round_wanted_, false) ? std::min(next, kBalancerSettle) : next);
    }

    void decide(LoadReports reports) {
        if (!term_.balancer) term_.balancer = std::make_shared<balancer::Balancer>();
        const auto job = std::make_shared<DecisionJob>();
        job->balancer = term_.balancer;
        job->image = shard_.image_pointer();
        for (const auto& [id, topic] : job->image->topics.by_id)
            job->min_isr[topic->name] = shard_.settings_for(topic->name)->topic.min_insync_replicas;
        job->earlier = term_.earlier;
        keep_as_earlier(term_.earlier, reports);
        term_.full_plan_replicas = full_plan_replicas(reports);
        job->reports = std::move(reports);
        learn();
        job->input = {{},
                      settings_,
                      stability_,
                      term_.memory,
                      runner_.user_is_active(),
                      now(),
                      shard_.env().clock.wall()};
        add_plans(job->input);
        // Evening out must not make a broker without a balancer the leader of the plan topic.
        if (some_broker_lacks_balancer()) {
            job->input.settings.excluded_topics.emplace_back(placement::kPlansTopic);
        }
        shard_.env().background.run(
            [job] { job->run(); },
            [this, alive = alive_.watch(), job, version = version_, informed = runner_.ready()] {
                if (!alive) return;
                // The runner reports a change from a timer, so version_ may not show it yet.
                const bool outdated = version != version_ || informed != runner_.ready();
                if (outdated) return end_round(kBalancerSettle);
                decided(*job);
            });
    }

    void add_plans(balancer::Input& input) {
        input.setbacks = balancer::Setbacks::of(runner_.plans(), term_.forgot_ms, input.wall);
        // No plan goes on without the plan topic, so that topic's repair is left to none of them.
        if (plan_topic_lacks_replicas()) return;
        if (const plans::StoredPlan* own = running_plan()) {
            balancer::RunningPlan& running = input.running.emplace();
            if (plans::is_repair(*own)) running.moves = own->moves;
            running.refills = balancer::is_refill(own->reason);
            add_names(own->skipped, running.skipped);
        }
        const plans::StoredPlan* users = runner_.users_plan();
        if (users == nullptr || users->phase != plans::PlanPhase::Running || !is_damaged()) {
            term_.users_moves.reset();
            return;
        }
        if (std::exchange(term_.users_plan, users->id) != users->id || !term_.users_moves)
            term_.users_moves = std::make_shared<std::vector<plans::PlannedMove>>(users->moves);
        balancer::UsersPlan& plan = input.users_plan.emplace();
        plan.moves = term_.users_moves;
        plan.age = milliseconds(input.wall.value - std::clamp(users->created_ms,
                                                              input.wall.value - kPlanAgeMaxMs,
                                                              input.wall.value));
        add_names(users->skipped, plan.troubled);
        add_names(users->stalled, plan.troubled);
    }

    void decided(DecisionJob& job) {
        if (job.input.running) term_.was_calm = false;
        if (std::exchange(term_.was_calm, !job.reassigning) && !job.reassigning) {
            term_.throttle.observe_idle(pressure_of(job.reports));
        }
        const balancer::Decision& decision = term_.decision.emplace(std::move(job.decision));
        term_.decided_version = version_;
        term_.decided_at = job.input.now;
        term_.decision_time = now() - job.input.now;
        const Duration next = std::clamp(std::min(decision.retry_after.value_or(period()),
                                                  decision.repair_due_in.value_or(period())),
                                         kBalancerSettle, period());
        term_.next_decision = now() + next;
        if (job.input.running) {
            if (decision.verdict == balancer::Verdict::Start) make_way_for(decision);
            if (decision.stop_running && running_plan() != nullptr)
                cancel(*running_plan(), *decision.stop_running);
            term_.obstacle.reset();
            return end_round(balancer::Throttle::kStep);
        }
        if (decision.verdict == balancer::Verdict::Start) {
            term_.write_rates = std::move(job.write_rates);
            return start_plan(decision);
        }
        term_.obstacle.reset();
        term_.put_off_since = Instant::never();
        end_round(next);
    }

    /// The decision is made again when the running plan has ended.
    void make_way_for(const balancer::Decision& repair) {
        const plans::StoredPlan* plan = running_plan();
        if (plan == nullptr) return;
        const std::string why = "followed by " + repair.reason;
        if (std::exchange(stopping_, plan->id) != plan->id)
            log_info(kBalancerLog, "cancelling plan {}: {}", plan->id, why);
        if (plans::is_repair(*plan)) return runner_.hand_over_own(why);
        runner_.stop_own(why);
    }

    void start_plan(const balancer::Decision& decision) {
        if (!starts_from_image(decision.moves, shard_.image()))
            return end_round(kDecisionPeriodMin);
        if (plan_topic_lacks_replicas()) return restore_plan_topic(decision);
        OwnPlan plan{decision.reason, decision.moves, 0};
        if (decision.goal != balancer::Goal::Leaders) {
            const int64_t needed = plans::rate_floor(plan.moves, term_.write_rates).enough;
            plan.throttle = balancer::Throttle::first_rate(needed, limits(plan.reason, needed));
        }
        term_.rate = plan.throttle;
        auto on_started = [this, alive = alive_.watch(), goal = decision.goal,
                           bytes = decision.bytes,
                           reason = decision.reason](const Result<std::string>& id) {
            if (!alive) return;
            if (!id.ok()) return wake_in(not_started(goal, id.status()));
            log_info(kBalancerLog, "started plan {}: {}", *id, reason);
            started_[goal].count += 1;
            started_[goal].bytes += bytes;
            term_.obstacle.reset();
            term_.put_off_since = Instant::never();
            term_.was_calm = false;
            wake_in(kBalancerSettle);
        };
        // A write to a damaged plan topic takes seconds to fail. Its repair does not wait for that.
        end_round(period());
        runner_.start(std::move(plan), Reply<Result<std::string>>(std::move(on_started)));
    }

    /// The topic takes no plan until it has enough replicas, so a repair starts without one.
    void restore_plan_topic(const balancer::Decision& decision) {
        const bool was_moving = plan_partition()->is_reassigning();
        std::vector<plans::PlannedMove> moves;
        if (decision.goal == balancer::Goal::Repair) moves = moves_without_plan(decision.moves);
        for (const plans::PlannedMove& move : moves)
            start_without_plan(context_, move);
        const bool sent = !moves.empty();
        if (sent && term_.put_off_since == Instant::never()) {
            log_info(kBalancerLog, "replacing the lost replicas of {}{}",
                     moves.front().partition.topic, moves.size() > 1 ? " and others" : "");
        }
        const Duration next =
            not_started(decision.goal,
                        {sent || was_moving ? Errc::Busy : Errc::IoError,
                         fmt::format("{} has fewer in-sync replicas{} than min.insync.replicas",
                                     placement::kPlansTopic,
                                     term_.full_plan_replicas.empty() ? "" : " with disk space")});
        end_round(next);
    }

    /// Returns the time until the next attempt.
    Duration not_started(balancer::Goal goal, const Status& why) {
        term_.put_off_since = std::min(term_.put_off_since, now());
        if (why.errc() == Errc::Busy && now() < term_.put_off_since + kStartPatience) {
            return kDecisionPeriodMin;
        }
        if (is_responsible()) block(goal, why.message());
        return period();
    }

    void block(balancer::Goal goal, const std::string& why) {
        std::string text =
            fmt::format("cannot start a plan ({}): {}", balancer::goal_name(goal), why);
        if (!term_.obstacle || term_.obstacle->text != text) log_warn(kBalancerLog, "{}", text);
        term_.obstacle = Obstacle{goal, std::move(text)};
    }

    // --- the running plan

    void stop_if_needed(const plans::StoredPlan& plan) {
        const std::optional<std::string> why = balancer::reason_to_stop(
            plan, brokers_, settings_, stability_, now(), shard_.env().clock.wall());
        if (why) return cancel(plan, *why);
        // No decision looks at the running plan then.
        if (balancer::is_refill(plan.reason) && plan_topic_lacks_replicas())
            cancel(plan, fmt::format("{} is below min.insync.replicas", placement::kPlansTopic));
    }

    void cancel(const plans::StoredPlan& plan, const std::string& why) {
        if (std::exchange(stopping_, plan.id) != plan.id) {
            log_info(kBalancerLog, "cancelling plan {}: {}", plan.id, why);
        }
        runner_.stop_own(why);
    }

    /// A refill must not keep replicas out of the ISR that would catch up without it.
    balancer::Settings limits(const std::string& reason, int64_t needed) const {
        balancer::Settings settings = settings_;
        if (balancer::is_refill(reason)) settings.max_rate = std::max(settings.max_rate, needed);
        return settings;
    }

    void watch(const plans::StoredPlan& plan) {
        term_.was_calm = false;
        term_.obstacle.reset();
        if (plan.throttle == 0) return wake_in(balancer::Throttle::kStep);
        LoadQuery query{std::set<TopicPartition>()};
        for (const plans::PlannedMove& move : moves_in_progress(plan, shard_.image())) {
            if (query.partitions->size() == LoadQuery::kPartitionsMax) break;
            query.partitions->insert(
                {move.partition.topic, PartitionIndex(move.partition.partition)});
        }
        in_round_ = true;
        survey_.gather(query, balancer::Throttle::kStep,
                       [this, id = plan.id](const LoadReports& reports) {
                           const plans::StoredPlan* running = running_plan();
                           if (running != nullptr && running->id == id) adjust(*running, reports);
                           end_round(balancer::Throttle::kStep);
                       });
    }

    void adjust(const plans::StoredPlan& plan, const LoadReports& reports) {
        if (plan.throttle == 0) return;
        const std::vector<plans::PlannedMove> wave = moves_in_progress(plan, shard_.image());
        WriteRates& rates = term_.write_rates;
        measure_write_rates(wave, shard_.image(), term_.earlier_wave, reports, rates);
        keep_as_earlier(term_.earlier_wave, reports);
        const int64_t needed = plans::rate_floor(wave, rates).enough;
        term_.rate =
            term_.throttle.adjust(now(), pressure_of(reports), needed, limits(plan.reason, needed));
        if (term_.rate != plan.throttle) runner_.set_rate(term_.rate);
    }

    // --- the memory

    void learn() {
        if (!runner_.ready()) return;
        if (!std::exchange(term_.memory_loaded, true)) {
            const std::optional<std::string>& stored = runner_.memory();
            auto decoded = stored ? balancer::Memory::decode(*stored) : balancer::Memory();
            if (!decoded) log_warn(kBalancerLog, "ignoring the stored memory: it cannot be read");
            term_.memory = std::move(decoded).value_or(balancer::Memory());
        }
        const auto is_empty = [this](int32_t id) {
            return !has_user_replica(shard_.image(), NodeId(id));
        };
        if (term_.memory.learn(runner_.plans(), brokers_, shard_.env().clock.wall(), is_empty)) {
            term_.memory_unstored = true;
        }
        if (!term_.memory_unstored || storing_) return;
        storing_ = true;
        store([this](const Status& status) {
            storing_ = false;
            if (term_.memory_unstored) wake_in(status.ok() ? kBalancerSettle : period());
        });
    }

    void store(MoveFunction<void(const Status&)> done) {
        term_.memory_unstored = false;
        runner_.remember(term_.memory.encode(),
                         Reply<Status>([this, alive = alive_.watch(),
                                        then = std::move(done)](const Status& status) mutable {
                             if (!alive) return;
                             if (!status.ok()) term_.memory_unstored = true;
                             then(status);
                         }));
    }

    // --- service calls

    void report_load(std::string_view body, Respond respond) {
        const std::optional<LoadQuery> query = decode_load_query(body);
        if (!query) return respond({ErrorCode::InvalidRequest, "the load query cannot be read"});
        survey_.report(*query, [then = std::move(respond)](const LoadReport& report) mutable {
            std::string encoded = encode_load_report(report);
            if (encoded.size() > wire::kServiceResponseBytesMax) {
                return then({ErrorCode::MessageTooLarge, "the load report is too large"});
            }
            then({ErrorCode::None, std::move(encoded)});
        });
    }

    void forget_holds(Respond respond) {
        if (!plan_leader()) return respond({ErrorCode::None, balancer_status_json(status())});
        if (!is_responsible() || !runner_.ready()) {
            return respond(
                {ErrorCode::NotLeaderOrFollower,
                 "this broker does not run the balancer, or has not read the plans yet"});
        }
        learn();
        term_.memory.forget_holds();
        term_.forgot_ms = shard_.env().clock.wall().value;
        store([this, then = std::move(respond)](const Status& stored) mutable {
            changed();
            if (!stored.ok()) return then({ErrorCode::NotEnoughReplicas, stored.message()});
            then({ErrorCode::None, balancer_status_json(status())});
        });
    }

    BalancerStatus status() const {
        BalancerStatus status;
        status.self = self();
        status.responsible = responsible_;
        status.mode = settings_.mode;
        status.paused = settings_.paused;
        status.stable_for = stability_.stable_for(now());
        status.last_change = stability_.last_change();
        status.in_maintenance = std::ranges::count(brokers_, true, &balancer::Broker::maintenance);
        if (is_responsible()) {
            status.decision = term_.decision ? &*term_.decision : nullptr;
            status.decision_time = term_.decision_time;
            status.plan = running_plan();
            if (status.plan != nullptr && status.plan->throttle == term_.rate && term_.rate > 0) {
                status.throttle_reason = term_.throttle.reason();
            }
            status.plans = &runner_.plans();
            status.holds = &term_.memory.holds();
            status.bytes_today = term_.memory.bytes_today(shard_.env().clock.wall());
            status.started = started_;
        }
        describe_state(status);
        return status;
    }

    void describe_state(BalancerStatus& status) const {
        const auto set = [&](BalancerState state, std::string reason,
                             balancer::Goal goal = balancer::Goal::None) {
            status.state = state;
            status.reason = std::move(reason);
            status.goal = goal;
        };
        if (term_.obstacle)
            return set(BalancerState::Blocked, term_.obstacle->text, term_.obstacle->goal);
        if (const plans::StoredPlan* plan = status.plan) {
            return set(BalancerState::Moving, plan->reason, balancer::goal_of(plan->reason));
        }
        if (!enabled()) return set(BalancerState::Off, "balancer.mode is off");
        if (settings_.paused) return set(BalancerState::Paused, "balancer.paused is true");
        if (plan_leader() == kNoNode) {
            return set(BalancerState::Blocked,
                       fmt::format("{} has no leader", placement::kPlansTopic));
        }
        if (settings_.mode == balancer::Mode::Off && !is_damaged()) {
            return set(
                BalancerState::Off,
                "balancer.mode is off; dead.broker.repair.delay.ms is set, and no broker is down");
        }
        set(BalancerState::Deciding, "the balancer is examining the cluster");
        const balancer::Decision* decision = status.decision;
        if (decision == nullptr || term_.decided_version != version_) return;
        switch (decision->verdict) {
            case balancer::Verdict::Off: return set(BalancerState::Off, decision->reason);
            case balancer::Verdict::Paused: return set(BalancerState::Paused, decision->reason);
            case balancer::Verdict::Balanced: return set(BalancerState::Balanced, decision->reason);
            case balancer::Verdict::Advice:
                return set(BalancerState::Advice, decision->reason, decision->goal);
            case balancer::Verdict::Start:
                return set(BalancerState::Deciding, "starting a plan: " + decision->reason,
                           decision->goal);
            case balancer::Verdict::Waiting: break;
        }
        set(BalancerState::Waiting, decision->reason, decision->goal);
        if (!decision->retry_after) return;
        status.retry_after =
            std::max(Duration{}, *decision->retry_after - (now() - term_.decided_at));
    }

    ServiceContext context_;
    broker::Shard& shard_;
    PlanRunner& runner_;
    LoadSurvey survey_;
    bool running_ = false;

    metadata::ConfigMap configs_;
    balancer::Settings settings_;
    std::vector<balancer::Broker> brokers_;
    balancer::Stability stability_;
    std::optional<NodeId> plan_leader_;
    NodeId responsible_ = kNoNode;
    /// Rises with every change that outdates a decision.
    uint64_t version_ = 0;
    Term term_;
    std::map<balancer::Goal, StartedPlans> started_;
    std::string stopping_;  // the plan whose cancellation was logged last

    bool probing_ = false;
    bool storing_ = false;
    bool in_round_ = false;
    bool round_wanted_ = false;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace

std::unique_ptr<BalancerService> make_balancer_service(const ServiceContext& context,
                                                       PlanRunner& runner) {
    return std::make_unique<ClusterBalancer>(context, runner);
}

}  // namespace millrace::services
