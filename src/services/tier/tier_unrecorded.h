// src/services/tier/tier_unrecorded.h: records the segments that the store has, and that the
// metadata topic has lost.
//
// A leader lists its partition's objects only if some of its offsets are in neither its local log
// nor its catalog. It takes a segment whose manifest has the log's own leader epochs there. One
// partition is searched at a time.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "millrace/env/timer.h"
#include "millrace/tiering/bucket.h"
#include "services/tier/tier_leading.h"

namespace millrace::services {

class TierUnrecorded final : public TierPart {
  public:
    /// A look is linear in the catalog, so changes are collected for this time.
    static constexpr Duration kLookDelay = seconds(10);
    /// After a search that has found nothing.
    static constexpr Duration kSearchPause = seconds(300);
    /// Of one search. The next one takes the others.
    static constexpr size_t kFoundMax = 20'000;

    explicit TierUnrecorded(TierContext& context) : context_(context) {}

    void stop() override;
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override { paused_until_.erase(id); }

  private:
    struct Search {
        explicit Search(tiering::RemotePartition partition) : name(std::move(partition)) {}
        tiering::RemotePartition name;
        std::map<std::pair<Offset, Uuid>, tiering::StoredSegment> found;
        size_t recorded = 0;
    };

    /// Nothing unless this node leads the partition and knows its catalog.
    std::optional<tiering::LeaderView> view_of(const tiering::PartitionId& id) const;
    void look_later(const tiering::PartitionId& id);
    void look();
    void list(std::string page);
    void note_listed(const tiering::LeaderView& view, const env::ObjectEntry& entry);
    void read_next();
    void record(const tiering::StoredSegment& stored);
    void end_search(bool is_complete);

    TierContext& context_;
    std::set<tiering::PartitionId> changed_;
    TurnQueue due_;
    std::map<tiering::PartitionId, Instant> paused_until_;
    std::optional<Search> search_;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::services
