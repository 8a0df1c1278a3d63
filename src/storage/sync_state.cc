// src/storage/sync_state.cc: the events that change what a flush has to sync.
#include "storage/sync_state.h"

#include "millrace/base/assert.h"

namespace millrace::storage {

void SyncState::on_folder_doubted() {
    on_folder_created();
    on_topic_id_written();
    on_epochs_written();
}

void SyncState::on_folder_created() {
    due_.folder_name = true;
    ++serial_;
}

void SyncState::on_folder_renamed() {
    ++generation_;
    on_folder_created();
}

void SyncState::on_name_changed() {
    due_.directory = true;
    ++serial_;
}

void SyncState::on_epochs_written() {
    due_.epochs = true;
    on_name_changed();
    epochs_serial_ = serial_;
}

void SyncState::on_topic_id_written() {
    due_.topic_id = true;
    on_name_changed();
}

void SyncState::on_digests_written() {
    due_.digests = true;
    on_name_changed();
}

void SyncState::on_snapshot_written(Offset at) {
    if (std::ranges::count(due_.snapshots, at) == 0) due_.snapshots.push_back(at);
    on_name_changed();
}

void SyncState::on_flush_ended(const Flush& flush, Offset active_base) {
    MILLRACE_ASSERT(counts(flush) && flush.serial <= serial_, "a flush of these bytes");
    synced_serial_ = std::max(synced_serial_, flush.serial);
    if (flush.serial == serial_) due_ = {};
    recovery_point_ = std::max(recovery_point_, flush.target.offset);
    const bool covers_more = journaled_.covered_base != active_base ||
                             journaled_.covered_position < flush.target.position;
    if (flush.target.segment_base == active_base && covers_more) {
        journaled_.covered_base = active_base;
        journaled_.covered_position = flush.target.position;
    }
}

void SyncState::on_bytes_changing() {
    ++generation_;
    journaled_.covered_base = kNoOffset;
}

void SyncState::on_journal_entry(int64_t chain, const OffsetPosition& written_end) {
    MILLRACE_ASSERT(journal_may_take(written_end.segment_base) &&
                        journaled_.covered_position < written_end.position,
                    "an entry continues what is durable");
    journaled_.chain = chain;
    journaled_.covered_position = written_end.position;
    journaled_.end = written_end.offset;
}

}  // namespace millrace::storage
