// tests/sim/step_watch.h: P5, a step is applied only to the topic and the replicas it was made for.
//
// It notes the moves in the metadata log. At the end it compares them with the stored plans.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "millrace/metadata/image.h"
#include "millrace/plans/plan_book.h"
#include "sim/world.h"

namespace millrace::sim {

class StepWatch {
  public:
    explicit StepWatch(World& world) : world_(world) {}

    void on_new_topic(const std::string& name) { created_[name] = world_.wall(); }
    /// A move that no other tool asked for. `origin`: the replicas without a running reassignment.
    void on_move(const plans::TopicPartition& name, const metadata::PartitionImage& before,
                 const std::vector<int32_t>& origin, const std::vector<int32_t>& to);
    /// A move that no plan has passes: the controller repairs without one.
    void check(const plans::PlanBook& book) const;

  private:
    struct Step {
        plans::TopicPartition name;
        WallMs at;
        WallMs topic_created;
        std::vector<std::vector<int32_t>> found;  // origin, target and all replicas
        std::vector<int32_t> to;
    };

    World& world_;
    std::map<std::string, WallMs> created_;
    std::vector<Step> steps_;
};

}  // namespace millrace::sim
