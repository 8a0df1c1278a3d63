// src/storage/aborted_ranges.cc: reads the indexes when the first transactional batch needs them.
#include "storage/aborted_ranges.h"

#include <algorithm>

#include "storage/log_state.h"

namespace millrace::storage {

AbortedRanges::AbortedRanges(Log::State& log, size_t index, Offset end)
    : files_(*log.home.files),
      directory_(log.home.directory),
      segment_{log.segments[index]->base(), log.end_of_segment(index)},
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
        if (one.count + firsts_.size() > kEntriesMax) return false;
        TxnIndex index(home, one.base);
        index.load(uint64_t{one.count} * TxnIndex::kEntryBytes);
        if (one.crc) index.vouch(*one.crc);
        const auto entries = index.entries();
        if (!entries.ok()) return false;
        for (const AbortedEntry& entry : *entries) {
            // No transaction begins at a marker. What a consumer makes of such an entry is unknown.
            if (entry.last_stable_offset == entry.last_offset) return false;
            if (entry.first_offset < segment_.end && entry.last_offset >= segment_.begin &&
                entry.last_offset < end_)
                firsts_.emplace(entry.producer_id, std::max(entry.first_offset, segment_.begin));
            if (entry.last_stable_offset >= segment_.end) return true;
        }
    }
    return !has_unchecked_;
}

std::optional<bool> AbortedRanges::has(const record::BatchView& header) {
    if (!header.is_transactional() || header.is_control()) return false;
    if (!is_loaded_) is_loaded_ = load();
    if (!*is_loaded_) return std::nullopt;
    const auto next = firsts_.lower_bound({header.producer_id(), Offset(0)});
    return next != firsts_.end() && *next <= std::pair(header.producer_id(), header.last_offset());
}

void AbortedRanges::on_abort_marker(const record::BatchView& header) {
    if (!is_loaded_) is_loaded_ = load();
    firsts_.erase(firsts_.lower_bound({header.producer_id(), Offset(0)}),
                  firsts_.upper_bound({header.producer_id(), header.last_offset()}));
}

}  // namespace millrace::storage
