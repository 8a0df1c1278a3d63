// include/millrace/coordinator/share_coordinator.h: one partition of __share_group_state.
//
// Stores the start offset and the record states of share partitions, as snapshots and updates. The
// topic is not compacted: the machine says below which offset no record is needed any more.
// Owner: broker/coordinator_host, one machine per partition and leadership (see
// CoordinatorMachine).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "millrace/base/persistent_map.h"
#include "millrace/coordinator/coordinator.h"
#include "millrace/metadata/image.h"
#include "millrace/metadata/missing_topics.h"
#include "millrace/share/state.h"

namespace millrace::coordinator {

/// Of one share partition. A snapshot with so many still fits into one record batch.
inline constexpr size_t kStateBatchesMax = 50'000;

/// The share.coordinator.* keys.
struct ShareCoordinatorSettings {
    int32_t updates_per_snapshot = 500;
    Duration prune_interval = seconds(300);
    Duration cold_snapshot_interval = seconds(300);
    CoordinatorOptions log;
};

struct ShareStateEntry {
    share::StoredState stored;
    int32_t highest_leader_epoch = 0;  // Initialize resets only the stored one
    int32_t snapshot_epoch = 0;
    int32_t updates = 0;  // since the last snapshot
    WallMs created;
    WallMs written;
    Offset needed_from;  // the offset of the last snapshot
};

struct ShareStates {
    PersistentMap<share::ShareKey, std::shared_ptr<const ShareStateEntry>> entries;

    const ShareStateEntry* find(const share::ShareKey& key) const;
    Status replay(const ReplayedRecord& record);
    /// No transaction writes into __share_group_state.
    void end_transaction(const Marker& /*marker*/) {}
};

class ShareCoordinator {
  public:
    struct Output : CoordinatorOutput<share::StateResult> {
        Offset prune_below = kNoOffset;
    };

    explicit ShareCoordinator(const ShareCoordinatorSettings& settings)
        : settings_(settings), core_(settings.log) {}

    void on_elected(const Tick& tick, LeaderEpoch epoch, Output& out);
    Status on_load_batch(const Tick& tick, const LoadedBatch& batch, Offset high_watermark,
                         Output& out);
    void on_loaded(const Tick& tick, Offset log_end, Offset high_watermark, Output& out);
    void on_load_failed(const Tick& tick, Output& out);
    void on_high_watermark(const Tick& tick, Offset high_watermark, Output& out);
    void on_append_failed(const Tick& tick, Offset base, ErrorCode error, Output& out);
    void on_resign(const Tick& tick, Output& out);
    void on_tick(const Tick& tick, Output& out);
    /// REQUIRES: the first image arrives before on_loaded, and shows this leadership.
    void on_image(const Tick& tick, const metadata::ImagePtr& image, Output& out);
    void set_message_bytes_max(size_t bytes) { core_.set_message_bytes_max(bytes); }
    void set_replicated(bool replicated) { core_.set_replicated(replicated); }
    /// `missing` outlives the machine. Without it, every missing topic counts as deleted.
    void set_missing_topics(const metadata::MissingTopics& missing) { missing_ = &missing; }

    /// In any phase.
    void run(const Tick& tick, RequestId id, const share::StateCall& call, Output& out);

  private:
    share::StateResult check(const share::StateCall& call, const ShareStateEntry* entry) const;
    share::StoredState initial_state(const Tick& tick, const share::StateCall& call,
                                     const ShareStateEntry* entry) const;
    CoordinatorRecord record_of_change(const Tick& tick, const share::ShareKey& key,
                                       const ShareStateEntry& entry,
                                       share::StoredState change) const;
    void remove_deleted_topics(const Tick& tick, Output& out);
    void snapshot_cold_entries(const Tick& tick, Output& out);
    void write_unasked(const Tick& tick, std::vector<CoordinatorRecord> records, Output& out);
    void set_timer(Output& out) const;

    ShareCoordinatorSettings settings_;
    CoordinatorCore<ShareStates, share::StateResult> core_;
    metadata::ImagePtr image_;
    const metadata::MissingTopics* missing_ = nullptr;
    Instant loaded_at_;
    Instant next_snapshots_ = Instant::never();
    Instant next_pruning_ = Instant::never();
    Offset redundant_below_ = kNoOffset;  // at the last pruning
};

}  // namespace millrace::coordinator
