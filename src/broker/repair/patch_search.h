// src/broker/repair/patch_search.h: finds the batches of a range on other replicas; a pure machine.
//
// It asks one replica after the other, until one has batches at the range's begin. The patch has
// batches of that replica only. Offset and leader epoch identify a batch, so a replica need not be
// in sync to be a source. The epochs of missing offsets may be wrong here. A source with other
// epochs is therefore used if it has a later batch of this log: two such logs agree up to it.
// If no replica has the offsets, it asks all brokers for what they have set aside.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "millrace/record/batch.h"
#include "millrace/storage/log_damage.h"

namespace millrace::broker {

/// A replica's answer for one offset.
struct ReplicaBatches {
    bool answered = false;
    Buffer batches{};
    /// Without batches: the next offset that it may have. kNoOffset: it has the offset, but only in
    /// an outdated segment.
    Offset lacks_until = storage::kOffsetMax;
    /// It knows that its gaps are no damage.
    bool confirms_gaps = false;
    /// It has not answered, because it may mix the batches of several cleanings itself.
    bool is_mixed = false;
    /// It has not answered, because the object store may have the offsets up to `lacks_until`.
    bool awaits_store = false;
    /// The offsets up to `lacks_until` are below its log start offset.
    bool is_deleted = false;
    /// Its own cleaner has seen the first of the batches.
    bool is_cleaned = false;
    /// Its gaps have not been compared with those of another replica.
    bool is_uncompared = false;
    /// Only for a comparison: it has no batch from the offset on, although its log goes on to here.
    Offset ends_with_gap_to = kNoOffset;
};

class PatchSearch {
  public:
    static constexpr size_t kPatchBytesMax = 64U << 20;

    /// Why the records that a replica has are not taken.
    enum class Obstacle : uint8_t { Outdated, Overlapping };
    using Holders = std::map<NodeId, Obstacle>;

    struct Source {
        NodeId id;
        bool shares_history = false;  // both replicas are in sync, so its epochs are right
        bool is_set_aside = false;
    };
    struct Goal {
        storage::OffsetRange range;
        Offset lowest{0};        // the first batch may begin before the range, but not before this
        Offset highest{0};       // the last batch may end after the range, but not after this
        Offset damage_end{0};    // at or after both ends
        bool compacted = false;  // every source's gaps count as legitimate
        bool was_compacted = false;  // those that a source confirms do
        bool of_doubts = false;      // this replica has batches in the range
        storage::LeaderEpochs epochs;
        std::vector<Source> sources;
        /// An operator has given the range up, while these holders were known.
        std::optional<Holders> order;
        std::vector<NodeId> keepers;  // brokers that may have set the batches aside
        bool is_presumed = false;     // the range may be a legitimate gap
    };

    explicit PatchSearch(Goal goal);
    bool done() const { return source_ == goal_.sources.size(); }
    /// Whom to ask for which offset. REQUIRES: not done().
    NodeId source() const { return goal_.sources[source_].id; }
    Offset position() const { return compares_history_ ? goal_.damage_end : patch_.range.end; }
    /// Whether that source is to give the batches of an outdated segment.
    bool takes_outdated() const { return is_overruled(source(), Obstacle::Outdated); }
    /// Set if that source is to give the batches of this epoch that it has set aside.
    std::optional<LeaderEpoch> set_aside_epoch() const;
    bool is_of_doubts() const { return goal_.of_doubts; }
    void on_answer(const ReplicaBatches& answer);

    /// When done(). If it is empty, no source had the offsets of absent().
    storage::Patch& patch() { return patch_; }
    storage::OffsetRange absent() const { return {goal_.range.begin, absent_until_}; }
    const std::vector<NodeId>& silent() const { return silent_; }
    const std::vector<NodeId>& silent_keepers() const { return silent_keepers_; }
    const Holders& holders() const { return holders_; }
    bool awaits_store() const { return awaits_store_; }
    /// Every source has said that neither its log nor the store has those offsets.
    bool proves_absence() const { return silent_.empty() && !awaits_store_ && !may_be_present_; }
    /// An order makes them a gap. It waits for a replica whose outdated segment it is to take.
    bool is_given_up() const;
    /// A replica has them that was not reported at the time of the order.
    bool voids_order() const;
    /// A source has deleted those offsets or has a gap there. Otherwise all may have lost them.
    bool explains_absence() const { return has_seen_gap_ || has_seen_deletion_; }
    /// A source has a gap there.
    bool has_seen_gap() const { return has_seen_gap_; }
    bool has_seen_deletion() const { return has_seen_deletion_; }
    /// The patch may be from an outdated segment.
    bool is_patch_outdated() const { return is_patch_outdated_; }
    /// The patch may have gaps or old records that only a comparison can show to be damage.
    bool is_patch_uncompared() const { return is_patch_uncompared_; }
    /// The source's gap may be its cleaner's or its loss. The doubted batches stay, although their
    /// tombstones may be gone.
    bool is_undecided() const { return is_undecided_; }

  private:
    void on_replica_answer(const ReplicaBatches& answer);
    void on_keeper_answer(const ReplicaBatches& answer);
    void add_keepers();
    /// True if the batches show a gap at position().
    bool take(const ReplicaBatches& answer);
    bool is_overruled(NodeId holder, Obstacle obstacle) const;
    void compare_history(const ReplicaBatches& answer);
    bool proves_history(const record::BatchView& batch) const;

    Goal goal_;
    size_t source_ = 0;
    bool compares_history_ = false;  // the source is asked for a batch after the damage
    storage::Patch patch_;
    Offset absent_until_;
    std::vector<NodeId> silent_;
    std::vector<NodeId> silent_keepers_;
    bool awaits_store_ = false;
    bool may_be_present_ = false;
    Holders holders_;
    bool has_seen_gap_ = false;
    bool has_seen_deletion_ = false;
    bool is_patch_outdated_ = false;
    bool is_patch_uncompared_ = false;
    bool is_undecided_ = false;
};

}  // namespace millrace::broker
