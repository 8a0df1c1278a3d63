// src/broker/repair/absent_gaps.h: what to do about presumed gaps that no replica can fill; a pure
// machine.
//
// A few are closed one by one. Many in one segment show that the topic was compacted once.
#pragma once

#include <algorithm>
#include <optional>

#include "millrace/storage/presumed_gaps.h"

namespace millrace::broker {

class AbsentGaps {
  public:
    enum class Verdict : uint8_t { Close, AskForNext, Accept, AcceptAndReport };

    /// `noted` has the presumed gaps of its segment.
    static bool is_one_of_many(storage::OffsetRange gap, const storage::OffsetRanges& noted) {
        return noted.all().size() > storage::kClosedGapsMax && noted.contains(gap);
    }

    /// A witness is a replica that serves that gap.
    Verdict on_absent(storage::OffsetRange gap, bool has_witness,
                      const storage::OffsetRanges& noted) {
        // The second time, all others have been asked for, and too few of them are absent.
        if (!is_one_of_many(gap, noted) || absent_.contains(gap)) return Verdict::Close;
        absent_.add(gap);
        if (has_witness) witnessed_.add(gap);
        const auto has_many = [&](const storage::OffsetRanges& some) {
            const auto has = [&](storage::OffsetRange one) { return some.contains(one); };
            return static_cast<size_t>(std::ranges::count_if(noted.all(), has)) >
                   storage::kClosedGapsMax;
        };
        if (!has_many(absent_)) return Verdict::AskForNext;
        return has_many(witnessed_) ? Verdict::Accept : Verdict::AcceptAndReport;
    }

    /// Before each step of the repair. An earlier one, also before a restart, may have filled gaps.
    void on_step(bool was_repaired) { may_be_patched_ = may_be_patched_.value_or(was_repaired); }
    void on_filled() { may_be_patched_ = true; }
    bool may_be_patched() const { return may_be_patched_.value_or(true); }

  private:
    std::optional<bool> may_be_patched_;
    storage::OffsetRanges absent_;
    storage::OffsetRanges witnessed_;
};

}  // namespace millrace::broker
