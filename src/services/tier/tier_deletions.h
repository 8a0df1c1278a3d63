// src/services/tier/tier_deletions.h: runs the deletions of segments, whoever asked for them.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "millrace/env/timer.h"
#include "millrace/tiering/deleter.h"
#include "services/tier/tier_leading.h"

namespace millrace::services {

class TierDeletions final : public TierPart {
  public:
    /// Steps in flight on the node.
    static constexpr size_t kRunningMax = 32;

    explicit TierDeletions(TierContext& context) : context_(context) {}

    void add(const tiering::RemotePartition& name, std::vector<tiering::Doomed> segments);
    /// See Deleter::on_withdrawn.
    void withdraw(const tiering::PartitionId& id);
    /// Null if the partition has no deletions.
    const tiering::Deleter* of(const tiering::PartitionId& id) const;
    /// `listener` hears that a partition's queue has emptied without a failure. It only takes note.
    void when_done(std::function<void(const tiering::PartitionId&)> listener);

    void stop() override;
    void on_image(const metadata::Changes& changes) override;
    void on_replica_gone(const tiering::PartitionId& id) override;
    void add_metrics(std::vector<ServiceMetric>& out) const override;

  private:
    struct Partition {
        Partition(tiering::RemotePartition of, Duration settle)
            : name(std::move(of)), machine(settle) {}
        tiering::RemotePartition name;
        tiering::Deleter machine;
        env::Timer timer;
    };
    struct Counts {
        uint64_t requests = 0;
        uint64_t errors = 0;
    };

    void take_turns(const tiering::PartitionId& id);
    void run(const tiering::RemotePartition& name, const tiering::DeleteAction& action);
    void remove(const tiering::RemotePartition& name, const tiering::RemoteSegment& segment,
                size_t object);
    void step_done(const tiering::PartitionId& id, const Uuid& segment_id,
                   tiering::StepOutcome outcome);
    void count(const tiering::RemotePartition& name, bool failed);

    TierContext& context_;
    std::map<tiering::PartitionId, Partition> partitions_;
    TurnQueue turns_;
    size_t running_ = 0;
    std::vector<std::function<void(const tiering::PartitionId&)>> listeners_;
    std::map<std::string, Counts> counts_;  // of topics that exist
    Lifetime alive_;
};

}  // namespace millrace::services
