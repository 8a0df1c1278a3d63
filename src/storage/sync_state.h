// src/storage/sync_state.h: what of a log is on the device, and what its next flush has to sync.
//
// Pure: the log reports what it has done, and does the I/O itself. Owner: Log::State.
// Promises:
//   - What changes while a flush is under way is due again when that flush has ended.
//   - Only a load, an emptying or the end of a flush raises the recovery point.
//   - A flush that began before bytes were cut or replaced changes nothing.
#pragma once

#include <algorithm>
#include <vector>

#include "millrace/storage/log_types.h"

namespace millrace::storage {

class SyncState {
  public:
    /// What a flush has to sync besides the segments.
    struct Due {
        std::vector<Offset> snapshots;
        bool epochs = false;
        bool topic_id = false;
        bool digests = false;
        bool directory = false;    // files were created or renamed in it
        bool folder_name = false;  // in the log directory
        bool any() const {
            return epochs || topic_id || digests || directory || folder_name || !snapshots.empty();
        }
    };
    struct Flush {
        OffsetPosition target;  // the written end
        uint32_t generation = 0;
        uint32_t serial = 0;
    };

    // --- events

    /// A load learns the point in steps. Nothing else calls this.
    void on_loaded(Offset recovery_point) { recovery_point_ = recovery_point; }
    /// Whoever wrote the folder may not have synced its small files and names.
    void on_folder_doubted();
    void on_folder_created();
    /// A flush under way looks for its files under the old name.
    void on_folder_renamed();
    void on_name_changed();
    void on_epochs_written();
    void on_topic_id_written();
    void on_digests_written();
    void on_snapshot_written(Offset at);
    void on_snapshot_removed(Offset at) { std::erase(due_.snapshots, at); }

    Flush plan_flush(const OffsetPosition& written_end) const {
        return {written_end, generation_, serial_};
    }
    /// REQUIRES: counts(flush).
    void on_flush_ended(const Flush& flush, Offset active_base);

    /// Before bytes are cut or replaced.
    void on_bytes_changing();
    void on_cut(Offset end) { recovery_point_ = std::min(recovery_point_, end); }
    void on_emptied(Offset start) { recovery_point_ = start; }
    /// The directory's checkpoint may name `former` although the log is not synced up to it.
    void on_point_lowered(Offset former) { stale_point_ = std::max(stale_point_, former); }
    void on_lowering_forgotten() { stale_point_ = kNoOffset; }

    /// The journal has taken the bytes from covered_position() to `written_end`.
    void on_journal_entry(int64_t chain, const OffsetPosition& written_end);
    void on_journal_entry_durable(Offset end) { journaled_.durable_end = end; }
    void on_chain_ended() { journaled_.chain = 0; }
    /// No replay will write to the log.
    void on_journal_left() { journaled_ = {}; }

    // --- questions

    Offset recovery_point() const { return recovery_point_; }
    Offset durable_end() const { return std::max(recovery_point_, journaled_.durable_end); }
    const Due& due() const { return due_; }
    bool are_epochs_synced() const { return !due_.epochs || synced_serial_ >= epochs_serial_; }
    uint32_t generation() const { return generation_; }
    bool counts(const Flush& flush) const { return flush.generation == generation_; }
    bool is_point_lowered() const { return stale_point_ != kNoOffset; }
    bool has_passed_lowered_point() const { return recovery_point_ >= stale_point_; }

    /// Whether only bytes of the active segment are not durable.
    bool journal_may_take(Offset active_base) const {
        return journaled_.covered_base == active_base && !due_.any();
    }
    /// The bytes of the active segment before it are synced, or in the journal.
    /// REQUIRES: journal_may_take().
    uint64_t covered_position() const { return journaled_.covered_position; }
    int64_t journal_chain() const { return journaled_.chain; }  // 0: none that is live
    Offset journaled_end() const { return journaled_.end; }
    /// Whether some records are durable in the journal alone.
    bool needs_journal() const { return recovery_point_ < journaled_.end; }

  private:
    struct Journaled {
        int64_t chain = 0;
        Offset end{0};          // of its entries
        Offset durable_end{0};  // of those in completed groups
        Offset covered_base = kNoOffset;
        uint64_t covered_position = 0;
    };

    Offset recovery_point_{0};
    Offset stale_point_ = kNoOffset;
    Journaled journaled_;
    Due due_;
    uint32_t serial_ = 0;         // rises with each change of due_
    uint32_t epochs_serial_ = 0;  // when their file was last written
    uint32_t synced_serial_ = 0;  // when the last completed flush began
    uint32_t generation_ = 0;
};

}  // namespace millrace::storage
