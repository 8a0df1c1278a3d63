// src/services/tier/tier_uploads.h: uploads the closed segments of the partitions that this node
// leads. A follower uploads those that the store has lost.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "millrace/env/timer.h"
#include "millrace/tiering/upload_source.h"
#include "millrace/tiering/uploader.h"
#include "services/tier/tier_deletions.h"
#include "services/tier/tier_ownership.h"

namespace millrace::services {

class TierUploads final : public TierPart {
  public:
    TierUploads(TierContext& context, TierDeletions& deletions, const TierOwnership& ownership)
        : context_(context), deletions_(deletions), ownership_(ownership) {}

    /// Null if the node neither leads the partition nor has an upload of it.
    const tiering::Uploader* of(const tiering::PartitionId& id) const;
    /// Time has passed and the log has grown, which may end a copy lag.
    void on_inspected(const tiering::PartitionId& id, const tiering::LeaderView& view);

    void start() override { apply_settings(); }
    void stop() override;
    void on_image(const metadata::Changes& changes) override;
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override { take_turns(id); }
    void add_metrics(std::vector<ServiceMetric>& out) const override;

  private:
    struct Key {
        tiering::PartitionId partition;
        uint64_t upload = 0;
    };
    /// What the steps of one upload pass on. It exists while the machine has the upload.
    struct Transfer {
        std::shared_ptr<tiering::UploadSource> source;
        env::ObjectRequest manifest;
        bool cancelled = false;
        std::vector<env::ObjectTicket> tickets;  // of the running step
        size_t puts_running = 0;
        tiering::StepOutcome outcome;  // of the puts so far
    };
    struct Partition {
        explicit Partition(tiering::RemotePartition of) : name(std::move(of)) {}
        tiering::RemotePartition name;
        tiering::Uploader machine;
        std::map<uint64_t, Transfer> transfers;
        Offset reported_damage = kNoOffset;
        size_t slots = 0;  // its share of slots_
        env::Timer timer;
    };
    struct Counts {
        uint64_t bytes = 0;
        uint64_t requests = 0;
        uint64_t errors = 0;
    };

    void apply_settings();
    void take_turns(const tiering::PartitionId& id);
    void give_slots();
    void take_turn(const tiering::PartitionId& id, bool slot);
    Transfer& transfer(const Key& key);
    void open(const Key& key, Offset base, LeaderEpoch leader_epoch);
    void check(const Key& key);
    void check_now(const Key& key);
    void write(const Key& key, tiering::UploadStep step);
    void store(const Key& key);
    void put(const Key& key, env::ObjectRequest request, std::optional<uint32_t> crc32c);
    void on_put(const Key& key, const env::ObjectResponse& response);
    void on_unreadable(const Key& key, Offset base, const std::string& reason);
    void step_done(const Key& key, tiering::StepOutcome outcome);
    Counts* counts_of(const Key& key);

    TierContext& context_;
    TierDeletions& deletions_;
    const TierOwnership& ownership_;
    std::map<tiering::PartitionId, Partition> partitions_;
    TurnQueue waiting_;  // for a slot
    size_t slots_ = 0;
    size_t slots_max_ = 1;
    Instant checks_free_at_;                // the reads that check segments keep a pace, too
    std::map<std::string, Counts> counts_;  // of topics that exist
    Lifetime alive_;
};

}  // namespace millrace::services
