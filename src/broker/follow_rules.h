// src/broker/follow_rules.h: small rules of copying a log, for followers and for other directories.
#pragma once

#include <algorithm>
#include <optional>

#include "millrace/metadata/image.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/replication/fetcher.h"
#include "millrace/storage/leader_epochs.h"
#include "millrace/storage/log.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::broker {

/// Whether a replica of this node is behind its leader, so that a throttle may hold it. A member of
/// the ISR never is, whoever leads now: the new leader's high watermark waits for its first fetch,
/// and until then readers get OFFSET_NOT_AVAILABLE. `caught_up`: the last answer left nothing to
/// fetch below its high watermark.
inline bool lags(const metadata::PartitionImage* state, NodeId self, bool caught_up) {
    if (caught_up || state == nullptr) return !caught_up;
    return std::find(state->isr.begin(), state->isr.end(), self) == state->isr.end();
}

/// The answer to what was asked from `asked` continues the log that is `here` now. A log start that
/// moved meanwhile does not matter: with the answer its watermark would be thrown away, and a
/// session says that once.
inline bool continues(const replication::FetchPosition& asked,
                      const replication::FetchPosition& here) {
    return asked.leader_epoch == here.leader_epoch && asked.fetch_offset == here.fetch_offset &&
           asked.last_fetched_epoch == here.last_fetched_epoch;
}

inline bool has_retention_limit(const storage::LogConfig& config) {
    return config.retention_ms >= 0 || config.retention_bytes >= 0;
}

/// How a copy ends.
struct CopyEnd {
    LeaderEpoch epoch;
    Offset high_watermark;
    Offset offset;
};

/// A log that starts where the copy ends may have forgotten its epochs (Kafka's, or one that was opened since), and
/// then cannot say whether the copy's last records were ever its own. They must be gone before the copy's high
/// watermark passes them, or a crash that brings back an older log start makes them readable. What they say of
/// producers is kept, as in Kafka: mostly they were committed, and only the watermark is old.
inline bool ends_unconfirmed(const CopyEnd& copy, LeaderEpoch log_epoch, Offset log_start) {
    return copy.offset == log_start && copy.high_watermark < copy.offset && copy.epoch != log_epoch;
}

/// Whether more than the leader's word says that a follower's records above its high watermark are uncommitted. That
/// watermark may be old. A leader loses records only in a restart, which ends both its epoch and its place in the ISR.
inline bool is_cut_witnessed(bool is_in_sync, LeaderEpoch leader_epoch, LeaderEpoch last_written) {
    return last_written != kNoLeaderEpoch && (is_in_sync || last_written.value == leader_epoch.value - 1);
}

/// Whether a follower that is told `end` may remove offsets that its leader lacks. It may have their
/// last copy, and without their batches nothing confirms the leader's epochs.
inline bool may_cut_missing(const storage::OffsetRanges& missing,
                            const storage::LeaderEpochs& epochs, storage::EpochEnd follower,
                            storage::EpochEnd end) {
    storage::OffsetRange removed{end.end_offset, follower.end_offset};
    // An epoch that the leader does not know may have begun anywhere in the one before.
    if (end.epoch < follower.epoch) {
        const auto known =
            std::ranges::find(epochs.entries(), end.epoch, &storage::EpochEntry::epoch);
        if (known != epochs.entries().end()) removed.begin = known->start_offset;
    }
    return !removed.empty() && missing.overlaps(removed);
}

/// The base of the first batch, where the copy has nothing from `log_start` on, the later start of
/// the two logs, and its end lies within that batch: DeleteRecords or retention cut the other log
/// there. The copy has to begin anew at the batch (Kafka: UnexpectedAppendOffsetException, only
/// where the copy is empty; one that ends in records which the other never had stays behind there).
inline std::optional<Offset> begins_within(ByteView batches, Offset log_start, Offset local_end) {
    record::BatchIterator walk(batches);
    if (log_start != local_end || !walk.next()) return std::nullopt;
    const record::BatchView first = walk.header();
    if (first.base_offset() >= local_end || first.last_offset() < local_end) return std::nullopt;
    return first.base_offset();
}

/// Where the first batch begins. kNoOffset if its header does not say that.
inline Offset first_base(ByteView batches) {
    record::BatchIterator walk(batches);
    return walk.next() && !walk.is_legacy() ? walk.header().base_offset() : kNoOffset;
}

/// Whether a cleaner must keep tombstones and markers: a replica outside the ISR is copying the log.
/// Replicas that are fenced or offline do not count, or a dead broker would make logs grow for ever.
inline bool keeps_tombstones(const metadata::ClusterImage& cluster, const metadata::PartitionImage& partition) {
    return std::any_of(partition.replicas.begin(), partition.replicas.end(), [&](NodeId replica) {
        const metadata::BrokerImage* broker = cluster.broker(replica);
        if (partition.in_isr(replica) || broker == nullptr || broker->fenced) return false;
        return broker->directory_online(partition.directory_of(replica).value_or(metadata::kDirectoryUnassigned));
    });
}

/// Whether compaction removed records of these batches, or before them, from `local_end` on.
inline bool lacks_offsets(ByteView batches, Offset local_end) {
    record::BatchIterator walk(batches);
    for (Offset expected = local_end; walk.next(); expected = walk.header().next_offset()) {
        if (walk.is_legacy()) continue;  // its header has neither a first offset nor a count
        const record::BatchView batch = walk.header();
        if (batch.base_offset() > expected || batch.record_count() <= batch.last_offset_delta()) return true;
    }
    return false;
}

/// The truncations that one leader epoch has caused. A leader whose epoch file contradicts its
/// batches sends the same records again after each, and every round would set another copy aside.
class RepeatedCuts {
  public:
    static constexpr uint8_t kCutsMax = 3;

    bool allows(Offset told) const { return is_lower(told) || count_ < kCutsMax; }
    void on_cut(Offset told) {
        if (is_lower(told)) lowest_ = told;
        else ++count_;
    }

  private:
    /// A correct leader may need many rounds, but names a lower offset in each.
    bool is_lower(Offset told) const { return told < lowest_; }

    Offset lowest_{INT64_MAX};
    uint8_t count_ = 1;  // all descending truncations count as one
};

}  // namespace millrace::broker
