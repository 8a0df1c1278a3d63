// tests/sim/repair_run.h: a cluster whose faults stay, and which must repair itself meanwhile.
//
// A run has one or two rounds. Each adds damage and some hindrances, in any order, and perhaps a
// time in which the balancer must wait. Nothing of it is mended until ProgressWatch finds no work
// left after the last round. repair_run.cc has the rounds and the damage, and repair_hindrances.cc
// what users and other tools do.
#pragma once

#include <set>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "sim/balancer_run.h"
#include "sim/ballast.h"
#include "sim/disk_faults.h"
#include "sim/progress_watch.h"

namespace millrace::sim {

class RepairRun final : public BalancerRun {
  public:
    RepairRun(uint64_t seed, int shards, const PlantedFault* fault);

  private:
    /// An event returns false if the cluster has no place for it.
    struct Event {
        bool (RepairRun::*run)();
        Covered counter;
        const char* name;
    };
    struct Placed {
        plans::TopicPartition name;
        Brokers replicas;
        uint64_t bytes = 0;
    };

    void operate() override;
    void on_image(const metadata::ImagePtr& image) override;
    void load_ballast();
    void run_round();
    /// A planted fault names it.
    bool is_wanted(const Event& event) const;
    void run_one_of(std::span<const Event> events);
    void await_progress();
    void finish();
    void mend();
    void count_plans();

    // Damage.
    /// 0 if no further broker may be damaged.
    int draw_victim();
    bool lose_for_good();
    bool fail_directory();
    bool fill_disk();
    bool crowd_disk();
    bool load_one_broker();
    bool damage_target();

    // repair_hindrances.cc
    bool leave_throttle();
    bool crawl();
    bool stall_plan();
    bool move_to_damage();
    bool outdate_plan();
    bool skew();
    bool move_by_tool();
    /// The partitions of the ballast that have a leader and are not being moved, largest first.
    std::vector<Placed> resting_partitions();
    Brokers sound_brokers();
    Brokers unusable_brokers();
    /// The replicas with one of them replaced by one of `brokers`; empty if the domains forbid it.
    Brokers with_one_of(const Brokers& replicas, const Brokers& brokers);
    bool reassign(const plans::TopicPartition& name, const Brokers& to);
    bool start_user_plan(std::vector<plans::PlannedMove> moves, int64_t throttle);
    void end_user_plan();

    DiskFaults disks_;
    Ballast ballast_;
    ProgressWatch progress_;
    std::string user_plan_;
    std::set<std::tuple<metadata::ConfigResource, std::string, std::string>> throttles_left_;
    bool loaded_ = false;
};

}  // namespace millrace::sim
