// src/services/tier/tier_presence.h: asks the store whether it still has the segments of the
// replicas.
//
// It does so before another copy is deleted, after a read has failed, and for a few segments in
// each task interval. A damaged segment counts as missing. A segment that vanishes or returns
// starts a check of its whole partition.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "millrace/env/timer.h"
#include "millrace/tiering/audit.h"
#include "millrace/tiering/presence.h"
#include "services/tier/tier_leading.h"

namespace millrace::services {

class TierPresence final : public TierPart {
  public:
    /// Segments that the node checks at once, each with three requests or one range in memory.
    static constexpr size_t kRunningMax = 4;
    /// In each task interval.
    static constexpr size_t kSampledPartitions = 8;
    static constexpr size_t kSampledSegments = 4;  // of each of them
    /// So long the check of a local log counts.
    static constexpr Duration kLocalLogCheckLasts = seconds(10);
    static constexpr int kLocalLogAttemptsMax = 8;
    /// Until then, damaged objects are read again only if one of them was written.
    static constexpr Duration kDamageRereadPause = seconds(3600);

    /// Changes the catalog, and reports the replica to all parts.
    using SetMissing = std::function<void(const tiering::PartitionId&, const Uuid&, bool)>;

    TierPresence(TierContext& context, SetMissing set_missing);

    /// Checks the content of the segments that have this offset.
    void doubt(const tiering::PartitionId& id, Offset offset);
    /// `done` runs in a later event, if the store has answered for all segments in the range.
    /// Does nothing while the partition has such a check.
    void check_duplicates(const tiering::PartitionId& id, tiering::OffsetRange range,
                          MoveFunction<void()> done);
    struct LocalLogCheck {
        bool is_done = false;
        /// The first offset that the store lacks, or for which it keeps failing.
        std::optional<Offset> unstored{};
    };
    /// For a replica that is to discard these records. The caller asks until it is done.
    LocalLogCheck check_local_log(const tiering::PartitionId& id, const tiering::Lineage& log,
                                  tiering::OffsetRange range);
    /// Why the store did not answer the last check.
    const tiering::StepOutcome& failure() const { return failure_; }
    /// What is wrong with one of the partition's damaged objects; empty if none is known.
    std::string damage_of(const tiering::PartitionId& id) const;

    void stop() override;
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override;
    void add_metrics(std::vector<ServiceMetric>& out) const override;

  private:
    enum class Reason : uint8_t {
        LocalRetention,
        Duplicates,
        Discard,
        Read,
        Sample,
        Missing,
        Whole
    };
    using Key = std::pair<tiering::PartitionId, Reason>;
    struct Check {
        tiering::OffsetRange range;
        size_t segments_left = SIZE_MAX;
        MoveFunction<void()> done{};
        tiering::SegmentWalk walk{};
        /// If a deletion depends on the check: the segments that it has found intact.
        std::set<Uuid> intact{};
        bool failed = false;
        uint64_t losses = 0;  // of the partition, when the audit of the current segment began
    };
    struct Damage {
        tiering::AuditResult result;
        Instant reread_at;
    };
    struct Partition {
        std::pair<uint64_t, Offset> asked{0, kNoOffset};  // generation and unconfirmed end
        tiering::OffsetRange local_log_checked;
        Instant local_log_checked_until{};
        int local_log_attempts = 0;  // since the last one that has ended
        tiering::SegmentWalk sampled;
        tiering::SegmentWalk missing;
        std::map<Uuid, Damage> damaged;  // by segment
        uint64_t losses = 0;             // how often a segment was marked as missing
        /// A reader may fail again and again for a reason that no check finds.
        std::pair<Uuid, Instant> read_in_vain;  // the segment, and until when it is not read again
    };

    using AuditPtr = std::shared_ptr<tiering::SegmentAudit>;

    static bool precedes_deletion(Reason reason) {
        return reason == Reason::LocalRetention || reason == Reason::Duplicates ||
               reason == Reason::Discard;
    }

    void arm_tick();
    void sample();
    void confirm_if_asked(const TierReplica& replica);
    void add(const Key& key, Check check);
    void run_queued();
    void step(const Key& key);
    const tiering::RemoteSegment* next_segment(const Key& key);
    tiering::SegmentAudit::Options audit_options(const Key& key, const Uuid& segment_id);
    void run_round(const Key& key, const AuditPtr& audit);
    void end_round(const Key& key, const AuditPtr& audit);
    void apply(const Key& key, const tiering::SegmentAudit& audit,
               const tiering::AuditResult& result);

    TierContext& context_;
    SetMissing set_missing_;
    std::map<tiering::PartitionId, Partition> partitions_;  // whose catalog is ready
    std::map<Key, Check> checks_;                           // each is queued or running
    std::deque<Key> queued_;
    size_t running_ = 0;
    tiering::PartitionId last_sampled_;
    tiering::StepOutcome failure_;
    env::Timer tick_;
    env::Timer soon_;
    Lifetime alive_;
};

}  // namespace millrace::services
