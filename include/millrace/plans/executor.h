// include/millrace/plans/executor.h: the state machine that runs one stored plan.
//
// Pure. The command line, the node and the simulator each have a driver with this loop:
//   1. Read the plan topic to its end into a PlanBook. If that fails, try again after kRetry.
//   2. Build a ClusterView for scope().
//   3. Call step(). Stop when ending() has a value.
//   4. Append Output::records. If that fails, wait for kRetry; the executor sees what was stored.
//   5. Send Output::calls, once each. Put the responses into them and pass all to answered().
//   6. Wait until Output::wake. An earlier step does no harm.
// A driver may drop its executor at any point. The next executor continues from the stored plan,
// and the throttles stay in place meanwhile. While appends fail, the waves go on.
#pragma once

#include <memory>

#include "millrace/plans/cluster_view.h"
#include "millrace/plans/plan_book.h"
#include "millrace/plans/requests.h"

namespace millrace::plans {

struct Now {
    Instant instant;
    WallMs wall;  // only stored
};

enum class Claim : uint8_t {
    Own,       // the stored plan already names this driver
    Resume,    // a paused or interrupted plan runs again, unless another driver comes first
    TakeOver,  // a Running or Pausing plan keeps its phase; the driver that it names is replaced
};

struct ExecutorOptions {
    std::string driver;  // StoredPlan::driver
    std::string writer;  // a prefix of writer names that no other executor ever has
    Claim claim = Claim::Own;
    /// False: no config and no throttle note is changed, whatever the stored plan says.
    bool may_throttle = true;
    /// How long the controller or the plan topic may fail before the executor ends as Failed.
    /// Nothing: it goes on trying.
    std::optional<Duration> patience{};
};

enum class Ending : uint8_t {
    Finished,    // Done, Failed, Paused by an order, or Paused and `incomplete`
    Stopped,     // after stop() or hand_over()
    Left,        // after leave(), adjust() or sweep()
    Failed,      // after fail(), or refusal() says what the cluster refused
    TakenAway,   // another driver has the plan, or has ended it
    NotClaimed,  // the plan ended, or another driver came first
};

struct Stopped {
    std::vector<TopicPartition> back;   // were under way, and are taken back
    std::vector<TopicPartition> bound;  // go on: going back would leave too few in-sync copies
    std::string refused;                // by the controller, and why
};
/// What stop() would do. The view needs the plan's partitions and `min_isr`.
Stopped judge_stop(const StoredPlan& plan, const ClusterView& view, bool force);

class Executor {
  public:
    static constexpr Duration kRetry = milliseconds(300);

    /// The moves and the origin are those of `plan`, whatever is written to the topic later.
    Executor(StoredPlan plan, ExecutorOptions options);
    Executor(Executor&&) noexcept;
    Executor& operator=(Executor&&) noexcept;
    ~Executor();

    const ViewScope& scope() const;
    Output step(Now now, const PlanBook& book, const ClusterView& view);
    void answered(Instant now, const Calls& calls);

    // Orders of the driver itself. Other processes write theirs into the stored plan.
    /// Changes the throttle; 0 removes it.
    void set_rate(int64_t bytes_per_second);
    /// Cancels the reassignments in progress, removes the throttles and stores that phase. Without
    /// `force`, those that min.insync.replicas needs continue, throttled, and the plan is Paused.
    void stop(PlanPhase phase, std::string note, bool force);
    /// Removes the throttles and stores the plan as Cancelled. Its reassignments go on.
    void hand_over(std::string note);
    /// Stores the plan without a driver. Reassignments and throttles stay.
    void leave();
    /// Like leave(), but first applies the stored throttle, or removes the throttles if no
    /// reassignment is in progress.
    void adjust();
    /// Only removes the noted throttles. It needs no claim and writes no state, so the plan may be
    /// over. Call it before the first step.
    void sweep();
    /// Stores the plan as Paused (the balancer's as Failed) with this note. Throttles stay only for
    /// reassignments in progress.
    void fail(std::string note);

    std::optional<Ending> ending() const;
    /// Whether the plan has been this driver's.
    bool claimed() const;
    /// The plan as this executor knows it; after the end, as it is stored.
    const StoredPlan& plan() const;
    const Stopped& stopped() const;
    /// The first request that the cluster refused.
    const std::optional<Refusal>& refusal() const;

  private:
    class Machine;
    std::unique_ptr<Machine> machine_;
};

}  // namespace millrace::plans
