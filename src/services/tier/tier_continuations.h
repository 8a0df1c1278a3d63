// src/services/tier/tier_continuations.h: begins a leader's log after its remote segments, if
// those reach further.
//
// It needs the producer state at their end, or an open transaction would pass for committed. If the
// last segment has lost its snapshot, the state is derived from an earlier one and the batches.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "millrace/env/timer.h"
#include "millrace/tiering/continuation.h"
#include "services/tier/tier_leading.h"
#include "services/tier/tier_presence.h"
#include "services/tier/tier_read_shards.h"
#include "services/tier/tier_unrecorded.h"

namespace millrace::services {

class TierContinuations final : public TierPart {
  public:
    static constexpr Duration kRetryDelay = seconds(1);
    static constexpr Duration kReadTimeout = seconds(10);
    static constexpr int64_t kReadBytes = int64_t{4} << 20;

    TierContinuations(TierContext& context, TierReadShards& reads, TierPresence& presence,
                      TierUnrecorded& unrecorded)
        : context_(context), reads_(reads), presence_(presence), unrecorded_(unrecorded) {}

    /// Why the last attempt failed; empty if none did.
    std::string problem_of(const tiering::PartitionId& id) const;
    /// See broker::TierPort::give_up.
    bool give_up(const tiering::PartitionId& id, Offset first, Offset last);

    void stop() override { attempts_.clear(); }
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override { attempts_.erase(id); }

  private:
    struct Derivation {
        tiering::LogBeginning beginning;  // its snapshot is that of `next`
        Offset next = kNoOffset;          // none yet: a snapshot is sought
    };
    /// Exists while the replica awaits the store in one leader epoch, and its catalog is ready.
    struct Attempt {
        explicit Attempt(LeaderEpoch epoch) : leader_epoch(epoch) {}
        LeaderEpoch leader_epoch;
        std::string problem;
        std::optional<Derivation> derivation;
        /// The first and last offset of the last segment, while it lacks an object.
        std::optional<std::pair<Offset, Offset>> lost;
        bool is_given_up = false;
        /// The same for local records that the store may lack.
        std::optional<std::pair<Offset, Offset>> unstored;
        bool drops_unstored = false;
        bool needs_listing = false;
        bool has_seen_unrecorded = false;
        env::Timer timer;
        Lifetime alive;
    };

    void list(const tiering::PartitionId& id);
    void look_again(const tiering::PartitionId& id);
    void find(const tiering::PartitionId& id);
    void read_snapshot(const tiering::PartitionId& id, const tiering::RemoteSegment& segment);
    void on_found(const tiering::PartitionId& id, broker::ReplicaStart found);
    void derive_from_before(const tiering::PartitionId& id, Offset end);
    void read_batches(const tiering::PartitionId& id);
    void on_batches(const tiering::PartitionId& id, const broker::RemoteRecords& read);
    void begin(const tiering::PartitionId& id, std::optional<tiering::LogBeginning> beginning);
    void retry(const tiering::PartitionId& id, const std::string& problem);

    TierContext& context_;
    TierReadShards& reads_;
    TierPresence& presence_;
    TierUnrecorded& unrecorded_;
    std::map<tiering::PartitionId, Attempt> attempts_;
};

}  // namespace millrace::services
