// src/services/tier/tier_continuations.h: begins the log of an empty leader after its remote
// segments.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "millrace/env/timer.h"
#include "millrace/tiering/continuation.h"
#include "services/tier/tier_leading.h"
#include "services/tier/tier_read_shards.h"

namespace millrace::services {

class TierContinuations final : public TierPart {
  public:
    static constexpr Duration kRetryDelay = seconds(1);

    TierContinuations(TierContext& context, TierReadShards& reads)
        : context_(context), reads_(reads) {}

    /// Why the last attempt failed; empty if none did.
    std::string problem_of(const tiering::PartitionId& id) const;

    void stop() override { attempts_.clear(); }
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override { attempts_.erase(id); }

  private:
    /// Exists while the replica awaits the store in one leader epoch, and its catalog is ready.
    struct Attempt {
        explicit Attempt(LeaderEpoch epoch) : leader_epoch(epoch) {}
        LeaderEpoch leader_epoch;
        std::string problem;
        env::Timer timer;
        Lifetime alive;
    };

    void find(const tiering::PartitionId& id);
    void on_found(const tiering::PartitionId& id, broker::ReplicaStart found);
    void begin(const tiering::PartitionId& id, std::optional<tiering::LogBeginning> beginning);
    void retry(const tiering::PartitionId& id, const std::string& problem);

    TierContext& context_;
    TierReadShards& reads_;
    std::map<tiering::PartitionId, Attempt> attempts_;
};

}  // namespace millrace::services
