// src/services/tier/tier_unrecorded.h: records the segments that the store has, and that the
// metadata topic has lost.
//
// A leader lists its partition's objects only if some of its offsets are in neither its local log
// nor its catalog. It takes a segment whose manifest has the log's own leader epochs there. One
// partition is searched at a time. A replica that awaits the store may also ask for a search.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "millrace/env/timer.h"
#include "millrace/tiering/bucket.h"
#include "services/tier/tier_leading.h"
#include "services/tier/tier_reuse.h"

namespace millrace::services {

class TierUnrecorded final : public TierPart {
  public:
    /// A look is linear in the catalog, so changes are collected for this time.
    static constexpr Duration kLookDelay = seconds(10);
    /// After a search that has found nothing.
    static constexpr Duration kSearchPause = seconds(300);
    /// Of one search. The next one takes the others.
    static constexpr size_t kFoundMax = 20'000;
    /// If the store is silent for so long, the replicas that wait for a search go on without it.
    static constexpr Duration kSilenceMax = seconds(5);

    explicit TierUnrecorded(TierContext& context) : context_(context), reuse_(context) {}

    enum class Listing : uint8_t {
        Complete,
        Failed,
        Interrupted,  // after it has seen an object without a record
    };
    /// Records the segments that continue the replica's log.
    void search_later_segments(const tiering::PartitionId& id, MoveFunction<void(Listing)> done);
    /// For a replica that leads without that search. It is made as soon as the store responds, and
    /// reports the offsets that were used again.
    void search_afterwards(const TierReplica& replica);

    void stop() override;
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override {
        paused_until_.erase(id);
        waiting_.erase(id);
        reuse_.on_replica_gone(id);
    }

  private:
    struct Search {
        explicit Search(tiering::RemotePartition partition) : name(std::move(partition)) {}
        tiering::RemotePartition name;
        std::map<std::pair<Offset, Uuid>, tiering::StoredSegment> found;
        size_t recorded = 0;
        bool unlisted = false;  // for TierReuse
        std::string next_page;  // such a search goes on after kFoundMax
        bool has_found = false;
        bool is_awaited = false;  // by search_later_segments()
    };

    /// Nothing unless this node leads the partition and knows its catalog.
    std::optional<tiering::LeaderView> view_of(const tiering::PartitionId& id) const;
    void look_later(const tiering::PartitionId& id);
    void look();
    void watch_silence();
    void end_wait(const tiering::PartitionId& id, bool is_complete);
    void list(std::string page);
    void note_listed(const tiering::LeaderView& view, const env::ObjectEntry& entry);
    void read_next();
    void record(const tiering::StoredSegment& stored);
    void end_search(bool is_complete);

    TierContext& context_;
    TierReuse reuse_;
    std::set<tiering::PartitionId> changed_;
    TurnQueue due_;
    std::map<tiering::PartitionId, Instant> paused_until_;
    std::optional<Search> search_;
    std::map<tiering::PartitionId, MoveFunction<void(Listing)>> waiting_;
    env::Timer timer_;
    env::Timer silence_;
    Lifetime alive_;
};

}  // namespace millrace::services
