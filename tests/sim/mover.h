// tests/sim/mover.h: commands that move partitions under a throttle, and die before they take it away.
//
// What `reassign-partitions` does as a client (tools/cli/plans/plan_throttle.h): note what is to be set
// in the topic of plans, set it, move. Then nobody looks after it but broker/throttle_keeper.
#pragma once

#include <string>
#include <vector>

#include "millrace/metadata/image.h"
#include "millrace/placement/throttle_note.h"
#include "sim/client.h"
#include "sim/cluster.h"
#include "sim/model.h"
#include "sim/move_targets.h"

namespace millrace::sim {

/// Calls are made from outside of events.
class Mover {
  public:
    Mover(World& world, Cluster& cluster, MoveTargets& targets, uint64_t seed);
    /// REQUIRES: no faults yet.
    void create_topic(int replication_factor, int min_isr);
    /// Now and then one of their partitions is moved; the command dies at any step of it.
    void act(const std::vector<TopicModel*>& topics);
    /// REQUIRES: no faults any more, nothing under way. No throttle may be left.
    void wait_until_clear();

  private:
    using Notes = std::vector<placement::ThrottleNote>;
    const metadata::Image* image();
    /// The throttles that are set; "" for none.
    std::string left();
    Notes notes_for(const metadata::Image& image, const std::string& topic, int32_t partition,
                    const std::vector<int32_t>& targets);
    bool write(const Notes& notes);
    void set(int8_t type, const Notes& notes);
    void move(const TopicModel& topic, int32_t partition, const std::vector<int32_t>& targets);

    World& world_;
    Cluster& cluster_;
    MoveTargets& targets_;
    Rng rng_;
    Client client_;
    int replication_factor_ = 0;
    int plans_ = 0;
};

}  // namespace millrace::sim
