// src/plans/throttles.h: sets, changes and removes the throttle configs of one plan.
//
// A config is noted in the plan topic before it is set, and its note goes after it is removed. A
// value that an operator has set stays as it is. Only configs that the plan's own moves need are
// changed, whatever the notes say.
//
// A broker has one rate for all throttled replicas, and a repair may run beside a user's plan:
//   - The user's rate replaces the repair's.
//   - A repair lists no replica on a broker that has somebody else's rate, if that is lower than
//     the rate with which the repair began.
//   - With such a rate, the user's plan lists no replica of a partition that is being repaired.
#pragma once

#include <tuple>

#include "millrace/plans/cluster_view.h"
#include "millrace/plans/plan_book.h"
#include "millrace/plans/requests.h"

namespace millrace::plans {

class Throttles {
  public:
    explicit Throttles(const StoredPlan& plan);

    /// Begins a round that ends with this rate in place; 0 removes the throttles.
    void begin(Instant now, int64_t rate, const StoredPlan& stored);
    bool busy() const { return stage_ != Stage::Idle; }
    /// Whether a change of this round has no acknowledgement yet.
    bool is_sending() const;
    /// Ends the round where it is. The notes stay.
    void abandon() { stage_ = Stage::Idle; }
    /// The rate of the last round that began, and of the last that is in place.
    std::optional<int64_t> wanted() const { return wanted_; }
    std::optional<int64_t> in_place() const { return in_place_; }
    /// Whether somebody has changed the notes, a rate or a list, a broker that was left out is
    /// back, or a plan beside this one has begun or ended.
    bool outdated(const PlanBook& book, const StoredPlan& stored, const ClusterView& view) const;
    /// Adds the configs that a round reads.
    void widen(ViewScope& scope) const;

    /// Adds records or calls to `out`. The round goes on only when the records are stored.
    void step(Instant now, const PlanBook& book, const StoredPlan& stored, const ClusterView& view,
              Output& out);
    /// Returns the error if the cluster refused a change. That ends the round.
    std::optional<Refusal> answered(Instant now, const AlterConfigs& call);
    void check_invariants() const;

  private:
    enum class Stage : uint8_t { Idle, Change, AwaitView, StoreNotes };
    using Key = std::tuple<int8_t, std::string, std::string>;  // resource type, name, config key
    using Entries = std::set<std::string>;
    struct Change {
        int8_t operation = 0;
        std::string value;
    };

    void take_notes(const StoredPlan& stored);
    std::vector<OwnThrottle> notes_to_store(const StoredPlan& stored) const;
    /// The plan of the other origin that runs beside this one, or null.
    const StoredPlan* neighbour(const PlanBook& book) const;
    void plan_setting(const PlanBook& book, const ClusterView& view,
                      std::vector<std::string>& lines);
    /// False if the rate is somebody else's.
    bool plan_rate(const Key& key, const std::string* set, const StoredPlan* beside);
    /// False if not all entries fit into the config's value.
    bool plan_list(const Key& key, const Entries& wanted, const std::string* set, bool may_list_all,
                   const Entries& left_behind);
    /// False while a noted config may be set although the view does not show it yet.
    bool plan_removal(Instant now, const PlanBook& book, const ClusterView& view);
    void add_calls(Calls& calls);
    bool is_seen(const ClusterView& view) const;
    void close_notes(std::vector<std::string>& lines);
    bool is_reachable(const Key& key, const ClusterView& view) const;

    PlanOrigin origin_;
    bool is_repair_;
    int64_t first_rate_;
    /// Every config that the plan may set. For a topic: the entries of its list, and "*" if they
    /// are too many.
    std::map<Key, Entries> needed_;
    std::map<std::string, int32_t> brokers_;  // by resource name
    std::map<Key, Entries> notes_;
    std::map<Key, Change> changes_;  // of this round
    std::set<Key> acknowledged_;
    std::set<Key> never_set_;           // noted by this object and not sent
    std::map<Key, std::string> rates_;  // that the last round left in place
    std::map<Key, Entries> listed_;     // by the last round
    std::string beside_;                // the id of neighbour() in the last round
    bool watches_ = false;              // a node's view has the rates at no cost
    bool unfinished_ = false;           // a list needs another round
    std::set<int32_t> left_out_;
    std::set<std::string> unregistered_;
    std::set<std::string> said_;
    std::vector<OwnThrottle> last_stored_;
    Stage stage_ = Stage::Idle;
    std::optional<int64_t> wanted_;
    std::optional<int64_t> in_place_;
    /// The view is known to show every noted config that is set.
    bool confirmed_ = false;
    bool refused_ = false;
    Instant since_;
    Instant retry_at_;
};

}  // namespace millrace::plans
