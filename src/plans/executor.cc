// src/plans/executor.cc: claims a plan, obeys its orders, stores its state and ends it.
#include "millrace/plans/executor.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/error_code.h"
#include "plans/plan_records.h"
#include "plans/replica_lists.h"
#include "plans/stop.h"
#include "plans/throttles.h"
#include "plans/waves.h"

namespace millrace::plans {
namespace {

/// Well below StoredPlan::kStaleMs, and below the time after which a broker removes the throttles.
constexpr Duration kBeat = seconds(2);
/// After appends have failed for so long, the waves go on without them.
constexpr Duration kUnwritable = seconds(5);
/// For whoever took the plan away to be done with it.
constexpr Duration kTakerLimit = seconds(10);
/// The throttles are checked again when a wave opens, but not more often than this.
constexpr Duration kRecheckEvery = seconds(30);
constexpr Duration kLeftOutEvery = seconds(5);
/// A failed request to the controller that is not repeated within this time had taken effect.
constexpr Duration kFailureLasts = seconds(10);
constexpr int kRepairsMax = 3;

std::string names_text(const std::vector<TopicPartition>& partitions) {
    std::string text;
    for (size_t i = 0; i < std::min(kRefusalsShown, partitions.size()); ++i)
        text += (i == 0 ? "" : ", ") + partitions[i].to_string();
    if (partitions.size() > kRefusalsShown)
        text += fmt::format(", … and {} more", partitions.size() - kRefusalsShown);
    return text;
}

bool covers(const ViewScope& scope, const ViewScope& needed) {
    return std::ranges::includes(scope.topics, needed.topics) &&
           std::ranges::includes(scope.brokers, needed.brokers);
}

/// Whether the plan or another one runs now. Its moves and throttles may be the same.
bool has_successor(const PlanBook& book, const StoredPlan& lost) {
    return std::ranges::any_of(book.plans(), [&lost](const auto& entry) {
        const StoredPlan& plan = entry.second;
        const bool related = plan.id == lost.id || !plan.throttles.empty();
        return related && plan.is_whole() && !is_over(plan.phase) && !plan.driver.empty();
    });
}

}  // namespace

class Executor::Machine {
  public:
    enum class OrderKind : uint8_t { Stop, HandOver, Leave, Adjust, Sweep, Fail };
    struct Order {
        OrderKind kind;
        PlanPhase phase = PlanPhase::Paused;
        std::string note{};
        bool force = false;
    };

    Machine(StoredPlan stored, ExecutorOptions options)
        : plan(std::move(stored)),
          options_(std::move(options)),
          inherited_(plan.driver),
          inherited_beat_ms_(plan.beat_ms),
          throttles_(plan) {
        note_topic_ids();
    }

    Output step(Now now, const PlanBook& book, const ClusterView& view);
    void answered(Instant now, const Calls& calls);
    void order(Order order);

    StoredPlan plan;
    ViewScope scope;
    std::optional<int64_t> rate_order;
    std::optional<Ending> ending;
    bool claimed = false;
    Stopped stopped;
    std::optional<Refusal> refusal;

  private:
    enum class Stage : uint8_t {
        Claiming,
        Surveying,  // looks at all partitions, before the first wave and after the last
        Running,
        Reverting,  // after stop(), or after the plan was lost
        Closing,    // brings the throttles to their last rate
        Storing,    // the last state
        Yielding,   // the plan is another driver's
    };
    /// The inputs and the output of one step.
    struct Turn {
        Instant now;
        int64_t wall_ms;
        const PlanBook& book;
        const StoredPlan& stored;
        const ClusterView& view;
        Output& out;
    };

    void advance(Turn& turn);
    void claim(Turn& turn);
    bool owns(const StoredPlan& stored);
    void read_orders(const StoredPlan& stored);
    /// False if the order has to wait.
    bool obey(Turn& turn);
    void carry_out(const Order& order, Turn& turn);
    void survey(Turn& turn);
    void run(Turn& turn);
    void conclude(Turn& turn);
    void revert(Turn& turn);
    void close(Turn& turn);
    void yield(Turn& turn);

    void enter(Stage stage, Turn& turn);
    /// Goes on to the last state. The throttles get `rate`, or stay as they are.
    void wind_up(Ending how, std::optional<PlanPhase> phase, std::optional<int64_t> rate,
                 Turn& turn);
    void end(Ending how, const StoredPlan* stored);
    void refuse(const Refusal& why);
    void step_throttles(Turn& turn);
    bool is_stored(const StoredPlan& stored) const;
    bool has_written(const StoredPlan& stored) const;
    void check_write(Turn& turn);
    /// False when the plan topic fails and the next attempt is not due.
    bool may_write(Turn& turn);
    bool is_unwritable(Instant now) const {
        return failing_since_ && now - *failing_since_ >= kUnwritable;
    }
    void write_state(const StoredPlan& state, Turn& turn);
    bool keep_stored(Turn& turn);
    std::string next_writer() { return fmt::format("{}:{}", options_.writer, ++writes_); }
    void update_scope();
    void note_topic_ids();
    void check_invariants() const;
    /// The view without the topics that were created again. Nothing if there are none.
    std::optional<ClusterView> without_recreated(const ClusterView& view) const;

    ExecutorOptions options_;
    Stage stage_ = Stage::Claiming;
    std::optional<Order> order_;
    /// The driver that the plan names until this one has stored its claim.
    std::optional<std::string> inherited_;
    int64_t inherited_beat_ms_;
    int64_t stored_rate_ = 0;

    std::map<std::string, Uuid> topic_ids_;  // of the moves, where known
    Throttles throttles_;
    Instant throttles_checked_;
    bool has_set_configs_ = false;  // perhaps after another driver took the plan
    std::optional<Waves> waves_;
    std::optional<Revert> revert_;
    std::set<TopicPartition> continuing_;  // skipped, but not cancelled
    bool surveyed_ = false;
    bool scope_is_whole_ = false;

    Ending outcome_ = Ending::Finished;
    std::optional<PlanPhase> last_phase_;
    bool is_failing_ = false;
    bool is_lost_ = false;
    std::optional<Instant> lost_at_;

    int64_t writes_ = 0;
    int repairs_ = 0;
    std::string last_writer_;  // of the state that the last step wrote
    Records last_notes_;       // that the last step wrote
    std::set<std::string> final_writers_;
    std::optional<Instant> failing_since_;
    std::optional<Instant> controller_failing_since_;
    Instant controller_failed_at_;
    Instant written_at_;
    bool said_unwritable_ = false;
};

// Storing the state.

bool Executor::Machine::has_written(const StoredPlan& stored) const {
    return std::ranges::any_of(stored.reading.counted, [this](const std::string& writer) {
        return writer.starts_with(options_.writer + ":");
    });
}

void Executor::Machine::check_write(Turn& turn) {
    if (last_writer_.empty() && last_notes_.empty()) return;
    bool stored = last_writer_.empty() || turn.book.counted(plan.id, last_writer_);
    for (const auto& [key, value] : last_notes_) {
        const auto found = turn.stored.throttle_records.find(key);
        const bool present = found != turn.stored.throttle_records.end();
        stored = stored &&
                 (value ? present && placement::read_throttles(*value) == found->second : !present);
    }
    // The time between beats starts here, so slow appends leave time for the other work.
    if (!last_writer_.empty() || !stored) written_at_ = turn.now;
    failing_since_ = stored ? std::nullopt : std::optional(failing_since_.value_or(turn.now));
    last_writer_.clear();
    last_notes_.clear();
    if (stored) said_unwritable_ = false;
    if (is_unwritable(turn.now) && !std::exchange(said_unwritable_, true)) {
        turn.out.lines.push_back(
            fmt::format("cannot store the state of plan {}: writes to {} fail; trying again",
                        plan.id, placement::kPlansTopic));
    }
}

bool Executor::Machine::may_write(Turn& turn) {
    if (!is_unwritable(turn.now) || turn.now - written_at_ >= kBeat) return true;
    turn.out.wake = std::min(turn.out.wake, written_at_ + kBeat);
    return false;
}

void Executor::Machine::write_state(const StoredPlan& state, Turn& turn) {
    last_writer_ = next_writer();
    turn.out.records = {next_state(state, last_writer_)};
    turn.out.wake = turn.now;
}

bool Executor::Machine::is_stored(const StoredPlan& stored) const {
    return stored.driver == options_.driver && stored.wave == plan.wave &&
           stored.wave_started_ms == plan.wave_started_ms && stored.throttle == plan.throttle &&
           stored.throttle_set == plan.throttle_set && stored.forced == plan.forced;
}

/// Writes the state if it has changed or a beat is due. True if it did.
bool Executor::Machine::keep_stored(Turn& turn) {
    const bool due =
        !is_stored(turn.stored) || turn.stored.reading.rejected || turn.now - written_at_ >= kBeat;
    if (!due || !may_write(turn)) return false;
    plan.beat_ms = turn.wall_ms;
    write_state(plan, turn);
    return true;
}

// Owning the plan.

void Executor::Machine::claim(Turn& turn) {
    const StoredPlan& stored = turn.stored;
    const bool named = stored.driver == options_.driver;
    const bool resumes = options_.claim == Claim::Resume;
    if (options_.claim == Claim::Own) {
        if (!named || is_over(stored.phase)) return enter(Stage::Yielding, turn);
    } else if (!has_written(stored)) {
        const bool alive = resumes && stored.beat_ms != inherited_beat_ms_;
        const bool other = !stored.driver.empty() && (stored.driver != inherited_ || alive);
        const bool paused = !resumes && !order_ && stored.phase == PlanPhase::Paused;
        if (is_over(stored.phase) || paused || (other && (resumes || !named)))
            return end(Ending::NotClaimed, &stored);
        // Nobody can store an order while the plan topic is not writable.
        const bool unfenced = !resumes && is_unwritable(turn.now);
        if (resumes || (!named && !unfenced)) {
            if (!may_write(turn)) return;
            copy_state(stored, plan);
            if (resumes) reopen(plan);
            plan.driver = options_.driver;
            plan.beat_ms = turn.wall_ms;
            return write_state(plan, turn);
        }
    }
    inherited_.reset();
    if (!named && !has_written(stored)) inherited_ = stored.driver;
    copy_state(stored, plan);
    plan.driver = options_.driver;
    stored_rate_ = stored.throttle;
    if (writes_ == 0) written_at_ = turn.now;
    claimed = true;
    enter(Stage::Surveying, turn);
}

bool Executor::Machine::owns(const StoredPlan& stored) {
    if (stored.driver == options_.driver) inherited_.reset();
    if (is_over(stored.phase)) return false;
    return stored.driver == options_.driver ||
           (stored.driver == inherited_ && stored.phase != PlanPhase::Paused);
}

/// Takes from the stored plan only what other commands may change.
void Executor::Machine::read_orders(const StoredPlan& stored) {
    plan.revision = stored.revision;
    plan.writer = stored.writer;
    plan.cordon = stored.cordon;
    // A user's rate replaces an order that is not stored yet.
    if (stored.throttle != stored_rate_ && stored.throttle != plan.throttle) rate_order.reset();
    if (rate_order == stored.throttle) rate_order.reset();
    stored_rate_ = stored.throttle;
    plan.throttle = rate_order.value_or(stored.throttle);
    if (stored.phase == PlanPhase::Running) {
        plan.phase = PlanPhase::Running;  // also a resume during the pause
        plan.paused_by.clear();
    } else if (plan.paused_by.empty()) {
        plan.phase = stored.phase;
        plan.paused_by = stored.paused_by.empty() ? stored.by : stored.paused_by;
        if (plan.origin == PlanOrigin::Balancer) plan.by = stored.by;
    }
}

void Executor::Machine::order(Order order) {
    const bool winding_up = stage_ == Stage::Reverting || stage_ == Stage::Closing ||
                            stage_ == Stage::Storing || is_lost_;
    if (order.kind == OrderKind::Fail ? !is_failing_ && !is_lost_ : !winding_up)
        order_ = std::move(order);
}

void Executor::Machine::refuse(const Refusal& why) {
    if (!is_failing_) refusal = why;
    // The second refusal comes from the attempt to remove the throttles.
    if (is_failing_ || is_lost_ || !claimed) {
        outcome_ = is_lost_ ? Ending::TakenAway : Ending::Failed;
        throttles_.abandon();
        revert_.reset();
    } else {
        order({OrderKind::Fail, PlanPhase::Paused, refusal_text(why)});
    }
}

bool Executor::Machine::obey(Turn& turn) {
    const OrderKind kind = order_->kind;
    // What is skipped has to be cancelled first, and a throttle must not stay half set.
    if (kind == OrderKind::Leave && (revert_ || throttles_.busy()) && !is_unwritable(turn.now) &&
        !controller_failing_since_)
        return false;
    if ((kind == OrderKind::Adjust || kind == OrderKind::Fail) && !scope_is_whole_)
        enter(Stage::Surveying, turn);
    else
        carry_out(*std::exchange(order_, std::nullopt), turn);
    return true;
}

void Executor::Machine::carry_out(const Order& order, Turn& turn) {
    revert_.reset();
    // The view does not show moves between log directories.
    const bool moving = any_moving(plan, turn.view) ||
                        (order.kind == OrderKind::Adjust && plan.phase != PlanPhase::Paused &&
                         !throttle_lists(plan).dir_brokers.empty());
    switch (order.kind) {
        case OrderKind::Stop:
            revert_.emplace(plan.moves, plan.origin, order.force);
            last_phase_ = order.phase;
            plan.note = order.note;
            return enter(Stage::Reverting, turn);
        case OrderKind::HandOver:
            plan.note = order.note;
            plan.incomplete = false;
            return wind_up(Ending::Stopped, PlanPhase::Cancelled, 0, turn);
        case OrderKind::Leave:
        case OrderKind::Sweep: return wind_up(Ending::Left, std::nullopt, std::nullopt, turn);
        case OrderKind::Adjust:
            return wind_up(Ending::Left, std::nullopt, moving ? plan.throttle : 0, turn);
        case OrderKind::Fail: break;
    }
    is_failing_ = true;
    plan.note = order.note;
    plan.incomplete = false;
    const bool replans = plan.origin == PlanOrigin::Balancer;
    wind_up(Ending::Failed, replans ? PlanPhase::Failed : PlanPhase::Paused,
            moving ? std::nullopt : std::optional<int64_t>(0), turn);
}

// Running it.

void Executor::Machine::note_topic_ids() {
    for (const PlannedMove& move : plan.moves) {
        if (!move.topic_id.is_zero()) topic_ids_.try_emplace(move.partition.topic, move.topic_id);
    }
}

std::optional<ClusterView> Executor::Machine::without_recreated(const ClusterView& view) const {
    std::optional<ClusterView> rest;
    for (const auto& [name, id] : view.topic_ids) {
        const auto planned = topic_ids_.find(name);
        if (planned == topic_ids_.end() || planned->second == id || id.is_zero()) continue;
        if (!rest) rest = view;
        rest->min_isr.erase(name);
        for (const char* key : kViewedTopicKeys)
            rest->topic_configs.erase({name, key});
    }
    return rest;
}

void Executor::Machine::step_throttles(Turn& turn) {
    ViewScope needed;
    throttles_.widen(needed);
    if (!covers(scope, needed)) {
        turn.out.wake = turn.now;
        return;
    }
    const std::optional<ClusterView> rest = without_recreated(turn.view);
    throttles_.step(turn.now, turn.book, turn.stored, rest ? *rest : turn.view, turn.out);
    has_set_configs_ = has_set_configs_ || !turn.out.calls.empty();
    plan.throttle_set = throttles_.in_place().value_or(plan.throttle_set);
    if (!throttles_.busy()) turn.out.wake = turn.now;
    if (turn.out.records.empty()) return;
    if (may_write(turn)) {
        last_notes_ = turn.out.records;
        turn.out.wake = turn.now;
    } else {
        turn.out.records.clear();
    }
}

void Executor::Machine::survey(Turn& turn) {
    if (!scope_is_whole_) return enter(Stage::Surveying, turn);
    if (!waves_) {
        bind_topics(plan.moves, turn.view);  // an earlier release has stored the plan
        note_topic_ids();
        waves_.emplace(plan);
        if (std::exchange(plan.forced, false)) waves_->accept(turn.view);
    }
    const bool moving = waves_->adopt(turn.view);
    if (std::exchange(surveyed_, true) && !moving) return conclude(turn);
    if (plan.wave_started_ms == 0) {
        for (const PlannedMove& move : plan.moves) {
            for (const auto* brokers : {&move.from, &move.to}) {
                for (const int32_t id : *brokers) {
                    if (!turn.view.living.contains(id)) plan.absent.insert(id);
                }
            }
        }
        if (moving) plan.wave_started_ms = turn.wall_ms;
    }
    enter(Stage::Running, turn);
}

void Executor::Machine::run(Turn& turn) {
    if (revert_) {
        if (!revert_->step(turn.now, turn.view, turn.out)) return;
        continuing_.insert(revert_->continuing().begin(), revert_->continuing().end());
        if (!refusal) refusal = revert_->refusal();
        return revert_.reset();
    }
    const int64_t rate = options_.may_throttle ? plan.throttle : 0;
    // Until its claim is stored, this driver sets no config: another may be removing them.
    const bool may_configure = options_.may_throttle && !inherited_;
    if (may_configure && waves_->has_open_moves()) {
        const bool outdated = !throttles_.busy() &&
                              throttles_.outdated(turn.book, turn.stored, turn.view) &&
                              turn.now - throttles_checked_ >= kLeftOutEvery;
        if (throttles_.wanted() != rate || outdated) {
            throttles_.begin(turn.now, rate, turn.stored);
            throttles_checked_ = turn.now;
        }
        if (throttles_.busy()) step_throttles(turn);
        if (!turn.out.records.empty()) return;
    }
    // Without a note no config may change, so the moves go on with the throttle that they have.
    const bool unwritable = is_unwritable(turn.now);
    const bool throttled = rate == 0 || plan.throttle_set > 0;
    const bool may_start = unwritable ? throttled : !throttles_.busy() && is_stored(turn.stored);
    const Waves::Status status = waves_->step(turn.now, turn.view, may_start, turn.out);
    if (!refusal) refusal = waves_->refusal();
    if (auto abandoned = waves_->take_abandoned(); !abandoned.empty()) {
        revert_.emplace(std::move(abandoned), plan.origin, false);
        turn.out.wake = turn.now;
    }
    if (status == Waves::Status::WaveOpened) {
        // Whoever orders a pause from now on reads that the wave has begun.
        plan.wave_started_ms = turn.wall_ms;
        if (may_configure && rate > 0 && !throttles_.busy() &&
            turn.now - throttles_checked_ >= kRecheckEvery) {
            throttles_.begin(turn.now, rate, turn.stored);
            throttles_checked_ = turn.now;
        }
    }
    if (status == Waves::Status::Ended && !revert_) enter(Stage::Surveying, turn);
}

void Executor::Machine::conclude(Turn& turn) {
    const int64_t missing = waves_->count_missing(turn.view);
    PlanPhase phase = missing == 0 ? PlanPhase::Done : PlanPhase::Failed;
    if (plan.phase != PlanPhase::Running) {
        phase = PlanPhase::Paused;
        plan.note = "paused by " + plan.paused_by;
    } else if (plan.wave < plan.waves()) {
        return enter(Stage::Running, turn);  // resumed at the last moment
    } else if (plan.skipped.count > 0 && missing > 0) {
        plan.incomplete = true;
        plan.note = "skipped " + plan.skipped.text() + (plan.note.empty() ? "" : "; ") + plan.note;
        if (plan.origin == PlanOrigin::User) phase = PlanPhase::Paused;
    } else if (missing > 0 && plan.note.empty()) {
        plan.note = fmt::format("{} partition{} did not reach the planned assignment", missing,
                                missing == 1 ? "" : "s");
    }
    const bool moving = std::ranges::any_of(continuing_, [&](const TopicPartition& partition) {
        return turn.view.ongoing.contains(partition);
    });
    wind_up(Ending::Finished, phase, moving ? std::nullopt : std::optional<int64_t>(0), turn);
}

// Ending it.

void Executor::Machine::revert(Turn& turn) {
    if (revert_ && !revert_->step(turn.now, turn.view, turn.out)) return;
    const std::optional<Revert> done = std::exchange(revert_, std::nullopt);
    if (is_lost_) {
        // The other driver may have removed the notes before the configs were set.
        const bool clean = has_set_configs_ && turn.stored.throttles.empty();
        return wind_up(Ending::TakenAway, std::nullopt,
                       clean ? std::optional<int64_t>(0) : std::nullopt, turn);
    }
    if (!done || done->failed()) {
        refuse(done ? *done->refusal() : Refusal{wire_error(ErrorCode::RequestTimedOut), ""});
        return enter(Stage::Surveying, turn);
    }
    stopped = done->result();
    if (!refusal) refusal = done->refusal();
    const bool any_continues = !stopped.bound.empty();
    for (const PlannedMove& move : plan.moves) {
        if (plan.origin == PlanOrigin::Balancer && takes_over(move))
            std::erase(stopped.bound, move.partition);
    }
    const bool bound = !stopped.bound.empty();
    if (any_continues && !bound) plan.note += "; the reassignments that it took over continue";
    if (bound) {
        stopped.refused +=
            fmt::format("; {}: not cancelled, too few of the original replicas are in sync",
                        names_text(stopped.bound));
    }
    plan.note += stopped.refused;
    plan.incomplete = false;
    wind_up(Ending::Stopped, bound ? PlanPhase::Paused : last_phase_,
            any_continues ? std::nullopt : std::optional<int64_t>(0), turn);
}

void Executor::Machine::wind_up(Ending how, std::optional<PlanPhase> phase,
                                std::optional<int64_t> rate, Turn& turn) {
    outcome_ = how;
    last_phase_ = phase;
    plan.stalled = {};
    if (phase == PlanPhase::Paused) rewind(plan);  // an earlier release may resume it
    if (rate && options_.may_throttle)
        throttles_.begin(turn.now, *rate, turn.stored);
    else
        throttles_.abandon();
    enter(Stage::Closing, turn);
}

void Executor::Machine::close(Turn& turn) {
    if (stage_ == Stage::Closing) {
        if (throttles_.busy()) return step_throttles(turn);
        if (!claimed || is_lost_) return end(outcome_, &turn.stored);
        stage_ = Stage::Storing;
    }
    if (!may_write(turn)) return;
    StoredPlan last;
    last.id = plan.id;
    copy_state(plan, last);
    last.driver.clear();
    last.beat_ms = turn.wall_ms;
    last.phase = last_phase_.value_or(plan.phase);
    if (last.phase != PlanPhase::Pausing) last.paused_by.clear();
    write_state(last, turn);
    if (final_writers_.size() == Reasons::kNamedMax) final_writers_.erase(final_writers_.begin());
    final_writers_.insert(last_writer_);
}

/// Whoever took the plan ends it. This driver cancels only what it started too late for that.
void Executor::Machine::yield(Turn& turn) {
    const StoredPlan& stored = turn.stored;
    is_lost_ = true;
    if (!lost_at_) lost_at_ = turn.now;
    const bool settled = stored.driver.empty() || is_over(stored.phase);
    if (!settled && turn.now - *lost_at_ < kTakerLimit) return;
    const bool halted = stored.phase == PlanPhase::Cancelled || stored.phase == PlanPhase::Paused;
    if (!settled || !(halted || is_over(stored.phase)) || !waves_)
        return end(Ending::TakenAway, &stored);
    std::vector<PlannedMove> late;
    if (halted) late = waves_->unconfirmed();
    for (const auto& [id, other] : turn.book.plans()) {
        if (late.empty() || id == plan.id || is_over(other.phase)) continue;
        std::set<TopicPartition> taken;
        for (const PlannedMove& move : other.moves)
            taken.insert(move.partition);
        std::erase_if(late,
                      [&](const PlannedMove& move) { return taken.contains(move.partition); });
    }
    revert_.emplace(std::move(late), plan.origin, false);
    enter(Stage::Reverting, turn);
}

void Executor::Machine::enter(Stage stage, Turn& turn) {
    stage_ = stage;
    turn.out.wake = turn.now;  // with the scope of that stage
}

void Executor::Machine::end(Ending how, const StoredPlan* stored) {
    ending = how;
    if (stored == nullptr) return;
    copy_state(*stored, plan);
    plan.throttles = stored->throttles;
    plan.throttle_records = stored->throttle_records;
}

void Executor::Machine::advance(Turn& turn) {
    const StoredPlan& stored = turn.stored;
    if (stage_ == Stage::Claiming && order_ && order_->kind == OrderKind::Sweep) {
        order_.reset();
        return wind_up(Ending::Left, std::nullopt, 0, turn);
    }
    const bool finished = std::ranges::any_of(final_writers_, [&](const std::string& writer) {
        return turn.book.counted(plan.id, writer);
    });
    const bool holds = claimed && !is_lost_ && !finished && owns(stored);
    // Compaction keeps the last record of a key, so that must be one that counts.
    const std::optional<std::string>& rejected = stored.reading.rejected;
    if (!holds && rejected && rejected->starts_with(options_.writer + ":") &&
        repairs_ < kRepairsMax) {
        ++repairs_;
        turn.out.records = {next_state(stored, fmt::format("{}+{}", options_.writer, repairs_))};
        turn.out.wake = turn.now;
        return;
    }
    if (finished) return end(outcome_, &stored);
    if (options_.patience && failing_since_ && turn.now - *failing_since_ > *options_.patience) {
        refusal = Refusal{wire_error(ErrorCode::RequestTimedOut),
                          fmt::format("cannot store the state of plan {}", plan.id)};
        // Moves that can go on do so. Anything else would wait without end.
        if (stage_ != Stage::Running || throttles_.busy()) return end(Ending::Failed, &stored);
    }
    if (claimed && !is_lost_ && !holds) {
        is_lost_ = true;
        order_.reset();
        revert_.reset();
        throttles_.abandon();
        stage_ = Stage::Yielding;
    }
    if (is_lost_ && stage_ != Stage::Yielding && has_successor(turn.book, stored))
        return end(Ending::TakenAway, &stored);
    if (holds) {
        if (waves_) waves_->confirm();
        // Whoever takes the plan from now on removes what has been acknowledged.
        if (!throttles_.is_sending()) has_set_configs_ = false;
        read_orders(stored);
        if (order_ && obey(turn)) return;
        if (stage_ != Stage::Storing && keep_stored(turn)) return;
    }
    switch (stage_) {
        case Stage::Claiming: return claim(turn);
        case Stage::Surveying: return survey(turn);
        case Stage::Running: return run(turn);
        case Stage::Reverting: return revert(turn);
        case Stage::Closing:
        case Stage::Storing: return close(turn);
        case Stage::Yielding: return yield(turn);
    }
}

void Executor::Machine::update_scope() {
    scope = {};
    scope_is_whole_ = stage_ == Stage::Surveying;
    if (ending) return;
    if (scope_is_whole_) {
        for (const PlannedMove& move : plan.moves)
            scope.partitions.insert(move.partition);
    }
    if (stage_ == Stage::Running) waves_->widen(scope);
    if (revert_) revert_->widen(scope);
    throttles_.widen(scope);
}

void Executor::Machine::check_invariants() const {
    MILLRACE_ASSERT(stage_ != Stage::Claiming || !claimed, "a plan is claimed once");
    MILLRACE_ASSERT(claimed || !waves_, "moves start only in a claimed plan");
    MILLRACE_ASSERT(stage_ != Stage::Running || waves_, "the survey comes before the waves");
    MILLRACE_ASSERT(stage_ != Stage::Storing || claimed, "only the driver stores the last state");
    MILLRACE_ASSERT(!is_lost_ || stage_ == Stage::Yielding || stage_ == Stage::Reverting ||
                        stage_ == Stage::Closing,
                    "a driver that has lost the plan only removes what it added");
    MILLRACE_ASSERT(final_writers_.size() <= Reasons::kNamedMax && repairs_ <= kRepairsMax,
                    "attempts to store a state are remembered and repeated within limits");
    throttles_.check_invariants();
}

Output Executor::Machine::step(Now now, const PlanBook& book, const ClusterView& view) {
    Output out;
    out.wake = now.instant + kPoll;
    if (ending) return out;
    const StoredPlan* stored = book.find(plan.id);
    if (stored == nullptr) {
        end(claimed || options_.claim == Claim::Own ? Ending::TakenAway : Ending::NotClaimed,
            nullptr);
    } else {
        Turn turn{now.instant, std::max<int64_t>(now.wall.value, 1), book, *stored, view, out};
        check_write(turn);
        advance(turn);
        expect_topics(topic_ids_, out.calls);
    }
    check_invariants();
    update_scope();
    if (ending) out.wake = now.instant;
    return out;
}

void Executor::Machine::answered(Instant now, const Calls& calls) {
    std::optional<bool> failed;
    for (const Call& call : calls) {
        if (const auto one = controller_failed(call)) failed = *one || failed.value_or(false);
        if (const auto* alter = std::get_if<AlterConfigs>(&call)) {
            if (const auto why = throttles_.answered(now, *alter)) refuse(*why);
        } else if (revert_ && revert_->has_asked()) {
            revert_->answered(now, call);
        } else if (waves_) {
            waves_->answered(now, call);
        }
    }
    check_invariants();
    if (!failed) {
        if (now - controller_failed_at_ > kFailureLasts) controller_failing_since_.reset();
        return;
    }
    controller_failed_at_ = now;
    controller_failing_since_ =
        *failed ? std::optional(controller_failing_since_.value_or(now)) : std::nullopt;
    if (*failed && options_.patience && now - *controller_failing_since_ > *options_.patience)
        refuse({wire_error(ErrorCode::RequestTimedOut), "the controller does not respond"});
}

Executor::Executor(StoredPlan plan, ExecutorOptions options)
    : machine_(std::make_unique<Machine>(std::move(plan), std::move(options))) {}
Executor::Executor(Executor&&) noexcept = default;
Executor& Executor::operator=(Executor&&) noexcept = default;
Executor::~Executor() = default;

const ViewScope& Executor::scope() const { return machine_->scope; }

Output Executor::step(Now now, const PlanBook& book, const ClusterView& view) {
    return machine_->step(now, book, view);
}

void Executor::answered(Instant now, const Calls& calls) { machine_->answered(now, calls); }

void Executor::set_rate(int64_t bytes_per_second) {
    machine_->rate_order = std::max<int64_t>(bytes_per_second, 0);
}

void Executor::stop(PlanPhase phase, std::string note, bool force) {
    machine_->order({Machine::OrderKind::Stop, phase, std::move(note), force});
}

void Executor::hand_over(std::string note) {
    machine_->order({Machine::OrderKind::HandOver, PlanPhase::Cancelled, std::move(note)});
}

void Executor::leave() { machine_->order({Machine::OrderKind::Leave}); }
void Executor::adjust() { machine_->order({Machine::OrderKind::Adjust}); }
void Executor::sweep() { machine_->order({Machine::OrderKind::Sweep}); }

void Executor::fail(std::string note) {
    machine_->order({Machine::OrderKind::Fail, PlanPhase::Paused, std::move(note)});
}

std::optional<Ending> Executor::ending() const { return machine_->ending; }
bool Executor::claimed() const { return machine_->claimed; }
const StoredPlan& Executor::plan() const { return machine_->plan; }
const Stopped& Executor::stopped() const { return machine_->stopped; }
const std::optional<Refusal>& Executor::refusal() const { return machine_->refusal; }

}  // namespace millrace::plans
