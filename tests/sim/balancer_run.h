// tests/sim/balancer_run.h: a cluster with domains in which only the balancer moves replicas.
//
// A run is a few episodes of daily operation under load. Then the cluster must settle, stay still,
// and have every acknowledged record. balancer_run.cc has the frame and balancer_episodes.cc the
// episodes. Sessions, heartbeats and failover have their default settings. A steady run has hours
// of unchanged load instead of episodes (balancer_steady.cc).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/admin.h"
#include "sim/balancer_watch.h"
#include "sim/crowd.h"
#include "sim/gone_check.h"
#include "sim/plan_client.h"
#include "sim/plan_watch.h"
#include "sim/run.h"
#include "sim/steady_load.h"

namespace millrace::sim {

class BalancerRun {
  public:
    enum class Kind : uint8_t { Episodes, Steady, Repair };

    BalancerRun(uint64_t seed, int shards, const PlantedFault* fault, Kind kind,
                Duration steady = {});
    virtual ~BalancerRun() = default;
    RunReport run(bool trace, const std::string& title);

  protected:
    using Brokers = Domains::Brokers;
    static constexpr int kReplicas = 3;
    static constexpr int kMinIsr = 2;

    ClusterOptions draw_cluster(uint64_t seed, int shards, const PlantedFault* fault);
    virtual void on_image(const metadata::ImagePtr& image);
    void begin();
    /// All that follows the start of the cluster.
    virtual void operate();
    void start_clients();
    void stay_steady();
    void end();
    void verify();
    void after_event();
    void start(int node);
    void wait_until_serving(const Brokers& nodes);
    /// Nothing: the config is deleted.
    void set_config(const std::string& key, const std::optional<std::string>& value);
    void alter_config(metadata::ConfigResource type, const std::string& name,
                      const std::string& key, const std::optional<std::string>& value);
    /// Of `millrace balancer status`; empty while nobody tells.
    struct Said {
        std::string state;
        std::string reason;
        bool ends_by_itself = false;  // of a wait
    };
    Said status();
    std::string unsettled();
    void settle();
    void wait_until(const std::string& what, const std::function<bool()>& condition);
    /// Runs the world in small steps; false if the time is over first.
    bool poll(Duration at_most, const std::function<bool()>& condition);

    // balancer_episodes.cc. An episode returns false if the cluster has no place for it.
    void run_episode();
    bool join();
    bool lose_broker();
    bool roll();
    bool outage();
    bool maintenance();
    bool pause_balancer();
    bool preempt();
    bool undo();
    bool fault_in_plan();
    bool hang();
    bool busy();
    /// A topic on few brokers and domains.
    void create_skewed_topic();
    /// Creates work. True if the balancer then starts a plan.
    bool provoke_plan();
    void take_down(int node, bool controlled);
    void bring_back(const Brokers& nodes);
    void cut_off(int node, bool cut);
    bool may_lose(int broker) const;
    void lose(int broker);
    void stay_idle(const std::string& why, int broker);
    plans::StoredPlan draft_user_plan(std::vector<plans::PlannedMove> moves, int64_t throttle);
    /// Returns the plan as it ended.
    plans::StoredPlan run_user_plan(std::vector<plans::PlannedMove> moves,
                                    const std::string& undo_of);
    void cancel_own_plan();
    /// REQUIRES: the operator has taken the plan over.
    void cancel_as_command(const std::string& id);
    Brokers shuffled(Brokers brokers);
    int draw_broker() { return shuffled(judge_.active()).front(); }
    /// The leader of the plan topic, or any broker.
    int plan_leader();
    bool votes(int node) const { return node > cluster_.size() - cluster_.controllers(); }

    World world_;
    Rng rng_;
    Kind kind_;
    Duration steady_;
    const char* next_episode_;  // null: drawn
    int brokers_;
    Domains domains_;
    BalancerOrders orders_;
    Coverage coverage_;
    std::unique_ptr<Meddler> meddler_;
    Cluster cluster_;
    Model model_;
    ClusterWatch watch_;
    BalancerWatch judge_;
    PlanWatch plan_watch_;
    GoneCheck gone_check_;
    Admin admin_;
    GroupLoad no_groups_;
    Crowd crowd_;
    PlanClient plans_;
    Client operator_;
    std::optional<SteadyLoad> steady_load_;
    std::string last_said_;
    Brokers spare_;  // have not joined yet
    Brokers lost_;
    bool advised_ = false;
};

}  // namespace millrace::sim
