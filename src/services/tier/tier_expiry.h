// src/services/tier/tier_expiry.h: applies retention to the partitions that this node leads, and
// has their needless segments deleted.
#pragma once

#include <map>
#include <set>

#include "millrace/env/timer.h"
#include "millrace/tiering/expiry.h"
#include "services/tier/tier_presence.h"
#include "services/tier/tier_uploads.h"

namespace millrace::services {

class TierExpiry final : public TierPart {
  public:
    /// Partitions that are inspected together.
    static constexpr size_t kBatchMax = 32;

    /// Due for deletion, and beyond what the partition's Deleter took.
    struct Backlog {
        int64_t segments = 0;
        int64_t bytes = 0;
    };

    TierExpiry(TierContext& context, TierUploads& uploads, TierDeletions& deletions,
               TierPresence& presence);

    Backlog backlog(const tiering::PartitionId& id) const;

    void stop() override;
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override;

  private:
    /// Of a led partition whose catalog is ready. A change of the first three starts a pass.
    struct Led {
        LeaderEpoch leader_epoch = kNoLeaderEpoch;
        Offset log_start;
        std::shared_ptr<const broker::TopicSettings> settings;
        Backlog backlog;
        std::set<Uuid> checked{};  // duplicates whose offsets were looked for since the last pass
    };

    void arm_tick();
    void inspect_due();
    void hold_unchecked(const tiering::PartitionId& id, Offset log_start,
                        tiering::Garbage& garbage);
    void pass(const broker::ReplicaState& state, std::vector<broker::RaiseLogStarts::Part>& raises);

    TierContext& context_;
    TierUploads& uploads_;
    TierDeletions& deletions_;
    TierPresence& presence_;
    std::map<tiering::PartitionId, Led> led_;
    TurnQueue due_;
    bool inspecting_ = false;
    env::Timer tick_;
    Lifetime alive_;
};

}  // namespace millrace::services
