// src/services/tier/tier_reuse.h: reports the offsets that a leader has used again, although the
// store has them.
//
// A broker with the only replica of the metadata topic may be an older copy as a whole. So the
// store is listed once after each start, also for logs that lead at once. Owner: tier_unrecorded,
// which lists.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "millrace/env/timer.h"
#include "services/tier/tier_leading.h"

namespace millrace::services {

/// Such a catalog may be an older copy together with the log, so it is no second witness.
bool has_only_catalog(broker::Shard& shard, const tiering::PartitionId& id);

class TierReuse {
  public:
    /// If no listing ends for so long, the logs store that they lack one.
    static constexpr Duration kStoreDelay = seconds(2);

    explicit TierReuse(TierContext& context) : context_(context) {}

    void stop() { timer_.cancel(); }
    void on_replica(const TierReplica& replica);
    void on_replica_gone(const tiering::PartitionId& id);
    /// The replica has waited for a listing, which is complete or has failed.
    void on_wait_ended(const TierReplica& replica, bool is_listed);

    bool needs_listing(const tiering::PartitionId& id) const { return unlisted_.contains(id); }
    /// As needs_listing(), but true only once.
    bool take_first_turn(const tiering::PartitionId& id) {
        return needs_listing(id) && !std::exchange(unlisted_.at(id).had_turn, true);
    }
    /// For a listed segment whose upload is not recorded as finished.
    void on_segment(const TierReplica& replica, const tiering::RemoteSegment& segment);
    void on_listing_ended(const tiering::PartitionId& id, bool is_complete);

  private:
    struct Unlisted {
        Offset from;  // the log's end when it began to lead
        bool is_stored = false;
        bool had_turn = false;
    };

    void store(const tiering::PartitionId& id);
    void store_later();

    TierContext& context_;
    std::set<tiering::PartitionId> seen_;
    std::map<tiering::PartitionId, Unlisted> unlisted_;
    env::Timer timer_;
};

}  // namespace millrace::services
