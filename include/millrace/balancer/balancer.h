// include/millrace/balancer/balancer.h: decides what the cluster moves next, or why it waits.
//
// Pure and deterministic. The caller has this loop:
//   1. Pass the brokers to Stability::observe and the stored plans to Memory::learn.
//   2. While a plan of the balancer runs, ask reason_to_stop() and Throttle::adjust().
//   3. Gather the load and call Balancer::decide(), which may take seconds.
//   4. For Verdict::Start, end the running plan, and start one with Decision::reason unchanged.
#pragma once

#include <memory>

#include "millrace/balancer/cluster.h"
#include "millrace/balancer/goal.h"
#include "millrace/balancer/memory.h"
#include "millrace/balancer/setbacks.h"
#include "millrace/balancer/stability.h"
#include "millrace/plans/plan_state.h"

namespace millrace::balancer {

/// More work than this is left to the next plan.
inline constexpr size_t kMovesMax = 5'000;
/// A repair may fill a log directory up to here if there is no place below the high-water mark.
inline constexpr int32_t kRepairFillPercent = 95;

/// The balancer's own plan. While it runs, only a repair that it does not cover is decided.
struct RunningPlan {
    std::vector<plans::PlannedMove> moves;  // only of a repair
    std::set<plans::TopicPartition> skipped;
    bool refills = false;  // is_refill()
};

/// A user's running plan.
struct UsersPlan {
    std::shared_ptr<const std::vector<plans::PlannedMove>> moves;
    std::set<plans::TopicPartition> troubled;  // skipped or stalled
    Duration age;
};

/// Owns all its data, so that another thread can decide.
struct Input {
    Cluster cluster;
    Settings settings;
    Stability stability;
    Memory memory;
    bool user_is_active = false;  // a user's plan runs or is about to start
    Instant now;
    WallMs wall;
    std::optional<RunningPlan> running{};
    std::optional<UsersPlan> users_plan{};  // needed only while the cluster is damaged
    Setbacks setbacks{};
};

enum class Verdict : uint8_t {
    Off,       // the mode is off, and no broker is to be replaced
    Paused,    // balancer.paused
    Waiting,   // there is or may be work, but not now
    Balanced,  // nothing that the mode asks for can be improved
    Advice,    // the moves are only shown
    Start,
};
/// "off", "paused", "waiting", "balanced", "advice", "start".
const char* verdict_name(Verdict verdict);

/// The state before the moves. Spread and imbalance are of the brokers that can take replicas.
struct Findings {
    int64_t brokers_down = 0;      // that have replicas
    int64_t under_replicated = 0;  // partitions with a replica on such a broker
    int64_t not_separated = 0;     // partitions; 0 unless the decision got to that goal
    int64_t full_dirs = 0;         // above the high-water mark
    int64_t replica_spread = 0;
    int64_t bytes_imbalance_percent = 0;  // the largest deviation from the average
    int64_t leader_imbalance_percent = 0;
    int64_t on_bad_disks = 0;  // replicas in failed or full log directories
};

struct Decision {
    Verdict verdict = Verdict::Off;
    Goal goal = Goal::None;  // of the moves, or the goal that waits
    std::string reason;      // one line, never empty
    /// With waves; only for Start and Advice. Goal::Leaders only reorders replicas. A move between
    /// the log directories of a broker has `from` == `to`.
    std::vector<plans::PlannedMove> moves;
    int64_t bytes = 0;  // that the moves copy
    /// For a wait that ends by itself: the time until then.
    std::optional<Duration> retry_after;
    /// The time until the next fault has lasted for the repair delay.
    std::optional<Duration> repair_due_in;
    /// Why the running plan must be cancelled, where reason_to_stop() cannot tell.
    std::optional<std::string> stop_running;
    Findings findings;
};

/// Keeps the averages of the measured load between decisions. One thread at a time may use it.
/// Traffic counts from a partition's third measurement.
class Balancer {
  public:
    Balancer();
    Balancer(Balancer&&) noexcept;
    Balancer& operator=(Balancer&&) noexcept;
    ~Balancer();

    Decision decide(const Input& input);

  private:
    struct State;
    std::unique_ptr<State> state_;
};

/// Whether the plan with this reason only throttles brokers that copy their replicas again.
bool is_refill(std::string_view reason);

/// Why the balancer's running plan must be cancelled; nothing if it goes on. It is cheap.
std::optional<std::string> reason_to_stop(const plans::StoredPlan& plan,
                                          const std::vector<Broker>& brokers,
                                          const Settings& settings, const Stability& stability,
                                          Instant now, WallMs wall);

}  // namespace millrace::balancer
