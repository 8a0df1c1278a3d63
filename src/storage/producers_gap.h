// src/storage/producers_gap.h: the offsets whose producers a log may not know. Owner: Log::State.
#pragma once

#include <algorithm>
#include <optional>

#include "millrace/base/time.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

class ProducersGap {
  public:
    /// kOffsetMax: the producer state is complete.
    Offset begin() const { return begin_; }
    /// After the last offset that a replay has not found since the load.
    Offset unreplayed_end() const { return unreplayed_end_; }

    void on_lost(Offset from) {
        begin_ = std::min(begin_, from);
        first_checked_.reset();
    }
    void on_unreplayed(OffsetRange offsets) {
        on_lost(offsets.begin);
        unreplayed_end_ = std::max(unreplayed_end_, offsets.end);
    }
    void on_restored(Offset below) { begin_ = std::max(begin_, below); }
    /// The time counts from the first check after the last loss, because the lost batches'
    /// timestamps are unknown.
    void on_expiry_check(WallMs now, int64_t expiration_ms) {
        if (begin_ == kOffsetMax) return;
        if (!first_checked_) first_checked_ = now;
        if (now.value - first_checked_->value >= expiration_ms) *this = {};
    }

  private:
    Offset begin_ = kOffsetMax;
    Offset unreplayed_end_{0};
    std::optional<WallMs> first_checked_;
};

}  // namespace millrace::storage
