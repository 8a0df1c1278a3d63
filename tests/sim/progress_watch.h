// tests/sim/progress_watch.h: R1 to R4, what the cluster must achieve while its faults last.
//
// It searches all replica sets for a better one, by the metadata log and the simulated disks. It
// shares no code with the balancer, and does not ask why the balancer waits. Each piece of work has
// its own deadline.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "sim/balancer_watch.h"
#include "sim/disk_faults.h"

namespace millrace::sim {

class ProgressWatch {
  public:
    ProgressWatch(World& world, const Domains& domains, const BalancerOrders& orders,
                  const BalancerWatch& judge, const DiskFaults& disks, Coverage& coverage);

    /// The deadlines begin anew, after a time in which the balancer had to wait.
    void restart() { due_since_.clear(); }
    /// Another tool has changed the partition, which begins its deadlines anew.
    void on_tool_move(const plans::TopicPartition& name);
    /// The operator has set low rates. The balancer's plans obey them, except for repairs.
    void on_rates() { has_rates_ = true; }
    /// The operator has also listed all replicas of the topic. Its copies may be slow.
    void on_limited(const std::string& topic) { limited_ = topic; }
    /// Fails if work is overdue. Returns some work that is left; empty if there is none.
    std::string check(const metadata::Image& image);

  private:
    using Brokers = Domains::Brokers;
    /// One partition as it really is.
    struct Copies {
        plans::TopicPartition name;
        Brokers origin;  // without a running reassignment
        Brokers target;
        Brokers intact;  // in sync, on a working disk
        Brokers broken;  // on a lost broker, in a failed directory, or out of sync in a full one
        bool moving = false;
        bool is_healthy() const { return !moving && intact.size() == target.size(); }
    };
    struct Work {
        const char* invariant;
        Covered covered;
        std::string subject;
        std::string text;
        Duration within;
    };

    Copies copies_of(const plans::TopicPartition& name,
                     const metadata::PartitionImage& partition) const;
    /// A set of the partition's size, of its own brokers and of targets, that `suits`.
    std::optional<Brokers> find_set(const Copies& copies,
                                    const std::function<bool(const Brokers&)>& suits) const;
    bool is_free(const Copies& copies) const;
    void find_repair(const Copies& copies, std::vector<Work>& work) const;
    void find_separation(const Copies& copies, std::vector<Work>& work) const;
    void find_disk_relief(const Copies& copies, std::vector<Work>& work) const;
    void find_exchange(const std::vector<Copies>& all, std::vector<Work>& work) const;
    void check_deadline(const Work& work, Instant since) const;

    World& world_;
    const Domains& domains_;
    const BalancerOrders& orders_;
    const BalancerWatch& judge_;
    const DiskFaults& disks_;
    Coverage& coverage_;
    bool has_rates_ = false;
    std::string limited_;
    Brokers active_;
    Brokers targets_;  // active, with a directory that has no fault
    std::map<std::pair<std::string, std::string>, Instant> due_since_;  // by subject and invariant
};

}  // namespace millrace::sim
