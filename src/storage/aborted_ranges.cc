// src/storage/aborted_ranges.cc: reads the indexes when the first transactional batch needs them.
#include "storage/aborted_ranges.h"

#include "storage/log_state.h"

namespace millrace::storage {

AbortedRanges::AbortedRanges(Log::State& log, size_t index, Offset end)
    : files_(*log.home.files),
      directory_(log.home.directory),
      segment_end_(log.end_of_segment(index)),
      end_(end) {
    for (; index < log.segments.size() && log.segments[index]->base() < end; ++index) {
        const TxnIndex& txns = log.segments[index]->txns();
        has_unchecked_ = log.heals && !txns.is_checked();
        if (has_unchecked_) return;
        if (txns.count() == 0) continue;
        indexes_.push_back({log.segments[index]->base(), txns.count(),
                            txns.is_checked() ? std::optional(txns.crc()) : std::nullopt});
    }
}

bool AbortedRanges::load() {
    FileCache cache(1);
    FileHome home{&files_, &cache, directory_};
    for (const Index& one : indexes_) {
        if (one.count + first_by_marker_.size() > kEntriesMax) return false;
        TxnIndex index(home, one.base);
        index.load(uint64_t{one.count} * TxnIndex::kEntryBytes);
        if (one.crc) index.vouch(*one.crc);
        const auto entries = index.entries();
        if (!entries.ok()) return false;
        for (const AbortedEntry& entry : *entries) {
            // No transaction begins at a marker. What a consumer makes of such an entry is unknown.
            if (entry.last_stable_offset == entry.last_offset) return false;
            if (entry.first_offset < segment_end_ && entry.last_offset < end_)
                first_by_marker_[{entry.producer_id, entry.last_offset}] = entry.first_offset;
            if (entry.last_stable_offset >= segment_end_) return true;
        }
    }
    return !has_unchecked_;
}

std::optional<bool> AbortedRanges::has(const record::BatchView& header) {
    if (!header.is_transactional() || header.is_control()) return false;
    if (!is_loaded_) is_loaded_ = load();
    if (!*is_loaded_) return std::nullopt;
    const auto next = first_by_marker_.lower_bound({header.producer_id(), header.base_offset()});
    return next != first_by_marker_.end() && next->first.first == header.producer_id() &&
           next->second <= header.last_offset();
}

}  // namespace millrace::storage
