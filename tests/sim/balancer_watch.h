// tests/sim/balancer_watch.h: what the balancer may do and must achieve.
//
// It sees only the metadata log, as images, and what the run itself did. It shares no code with
// the balancer. A change of replicas that no user asked for counts as the balancer's.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/metadata/image.h"
#include "millrace/plans/plan_state.h"
#include "sim/coverage.h"
#include "sim/domains.h"
#include "sim/step_watch.h"
#include "sim/world.h"

namespace millrace::sim {

/// What the operator has set.
struct BalancerOrders {
    enum class Mode : uint8_t { Off, Advise, Repair, Continuous };
    Mode mode = Mode::Off;
    Duration delay;
    std::optional<Duration> repair_delay;

    const char* mode_name() const;
    bool separates() const { return mode >= Mode::Repair; }
    bool repairs() const { return separates() || repair_delay; }
    Duration lost_after() const { return repair_delay.value_or(delay); }
    Duration domain_lost_after() const { return lost_after() * 6; }
};

class BalancerWatch {
  public:
    using Brokers = Domains::Brokers;

    BalancerWatch(World& world, const Domains& domains, const BalancerOrders& orders,
                  Coverage& coverage);
    void on_image(const metadata::ImagePtr& image);

    /// Until release() the balancer may start nothing; `why` completes "while ...".
    void hold(std::string why);
    void release() { hold_.clear(); }
    /// The cluster has settled, and its clients have stopped. The averages of their traffic still
    /// fade, which may show that a broker leads too many partitions. Nothing else may move.
    void on_settled() { settled_ = true; }
    /// The moves of the user's plan, until the next call.
    void on_user_moves(std::vector<plans::PlannedMove> moves) {
        for (const plans::PlannedMove& move : moves) {
            for (const int32_t id : move.removing())
                left_by_user_.insert(id);
        }
        user_moves_ = std::move(moves);
    }
    /// Before another tool asks for that reassignment.
    void on_tool_move(const plans::TopicPartition& name, const Brokers& to) {
        histories_[name].asked_by_tool = to;
    }
    void on_undone(const plans::StoredPlan& plan);
    /// The balancer may now leave its goals unmet, except for repairs.
    void on_overruled() { overruled_ = true; }
    /// The broker is stopped, killed or hangs. Until then it may be fenced.
    void excuse(int broker, Instant until) { excused_[broker] = until; }
    /// Until then the broker may leave ISRs, but not be fenced.
    void on_full_disk(int broker, Instant until) { full_until_[broker] = until; }
    /// A disk of the broker has a fault from now on.
    void on_damaged(int broker) {
        full_until_[broker] = Instant::never();
        damaged_since_ = std::min(damaged_since_, world_.now());
    }
    /// Whether that replica is in a directory with such a fault.
    std::function<bool(const plans::TopicPartition&, int32_t)> on_bad_disk;
    void check_steps(const plans::PlanBook& book) const { steps_.check(book); }

    bool is_damaged(int32_t broker) const {
        return full_until_.contains(broker) && full_until_.at(broker) > world_.now();
    }
    /// The broker is disturbed, or was a moment ago.
    bool is_excused(int32_t broker) const;
    /// The partition's replicas without its running reassignment.
    Brokers origin_of(const plans::TopicPartition& name,
                      const metadata::PartitionImage& partition) const;
    /// A user or a tool has sent it to replicas from which the balancer had moved it.
    bool was_moved_back(const plans::TopicPartition& name) const {
        return histories_.contains(name) && histories_.at(name).moved_back;
    }
    Instant last_repair() const { return last_repair_; }
    /// The broker to which the balancer last began to copy, and when.
    std::pair<int32_t, Instant> last_target() const { return last_target_; }
    /// The brokers that are unfenced and not stopping.
    Brokers active() const;
    bool has_replicas(int32_t broker) const;
    bool runs_plan() const { return !own_plan_.empty(); }
    const std::string& own_plan() const { return own_plan_; }
    /// A reassignment, a grant, a throttle or a lagging replica; empty if there is none.
    std::string activity() const;
    /// What a balancer in that mode still has to do; empty if nothing.
    std::string work_left(BalancerOrders::Mode mode) const;
    /// A user or a broker that cannot be replaced keeps the balancer from its other goals.
    bool may_wait() const;

  private:
    using Partition = metadata::PartitionImage;
    struct History {
        Brokers before_move;      // its replicas before the newest move
        std::string began_in;     // the balancer's plan at the start of the last move
        Brokers isr_before_move;  // empty unless that move is the balancer's
        bool cancelled = false;   // that move; its order may be restored
        bool undone = false;
        size_t replaced_factor = 0;  // of the reassignment that the newest move has replaced
        bool moved_back = false;
        Brokers asked_by_tool;
        std::set<std::set<int32_t>> left;  // the replicas from which the balancer moved it
    };
    struct Move {
        plans::TopicPartition name;
        std::string text;
        Brokers from;
        Brokers replaced;  // the target of a running reassignment, or else `from`
        Brokers to;
    };
    struct BrokerChange {
        Instant at;
        NodeId same_process;  // the broker, if it was only fenced or unfenced
    };
    void check_brokers(const metadata::Image& before);
    void check_grant();
    void check_partition(const plans::TopicPartition& name, const Partition& before,
                         const Partition& after);
    void check_isr(const std::string& name, const History& history, const Partition& before,
                   const Partition& after) const;
    void check_isr_in_move(const std::string& name, const Partition& before,
                           const Partition& after) const;
    void check_move(const Move& move, const History& history);
    bool takes_plans(const metadata::Image& image) const;
    bool needs_plan(const Move& move) const;
    /// It gives up a lost or damaged replica.
    bool replaces(const Move& move) const;
    void check_evacuation(const Move& move) const;
    /// The replicas that count for the domains: without the broken ones that the move replaces.
    Brokers staying(const Move& move, const Brokers& replicas) const;
    /// Whether the broker is, or just was, down for so long that a repair may give up its domain.
    bool is_given_up(int32_t broker) const;
    void check_late_move(const metadata::Image& before, const plans::TopicPartition& name,
                         const Partition& old, const Partition& after);
    bool is_just_back(int32_t broker) const;
    Brokers living(const Brokers& brokers) const;
    bool can_repair(const Brokers& replicas) const;
    bool can_separate(const Brokers& replicas) const;
    std::string uneven() const;
    void fail(const char* invariant, const std::string& text) const;

    World& world_;
    const Domains& domains_;
    BalancerOrders orders_;
    Coverage& coverage_;
    StepWatch steps_;
    metadata::ImagePtr image_ = metadata::empty_image();
    std::map<plans::TopicPartition, History> histories_;
    std::vector<plans::PlannedMove> user_moves_;
    std::set<int32_t> left_by_user_;  // brokers from which a user's plan took a replica
    std::vector<BrokerChange> broker_changes_;
    std::map<int32_t, Instant> down_since_;
    std::map<int32_t, Instant> given_up_until_;  // of brokers that are back
    std::map<int32_t, Instant> back_since_;      // not of a broker's first start
    std::set<int32_t> joined_;
    std::map<int32_t, Instant> excused_;
    std::map<int32_t, Instant> full_until_;
    Instant damaged_since_ = Instant::never();
    Instant last_repair_{};
    std::pair<int32_t, Instant> last_target_;
    std::string own_plan_;  // that has a grant
    Instant own_plan_began_{};
    bool user_has_grant_ = false;
    std::set<std::string> own_plans_;
    std::optional<Instant> own_plan_ended_;
    std::optional<Instant> plans_refused_;  // when the plan topic last took no writes
    std::string hold_;
    Instant held_since_{};
    bool overruled_ = false;
    bool settled_ = false;
    std::set<plans::TopicPartition> moved_late_;
    bool late_plan_is_idle_ = false;  // it has not changed a leader yet
};

}  // namespace millrace::sim
