// src/storage/segment_list.h: the segments of a log, and the operations that change their list.
//
// Other code reads the list and appends to the active segment. Each operation performs the duties
// of its change in the order that a crash needs: it releases the journal, lowers the recovery point
// and the bound of gaps, marks the directory, and forgets read positions. Owner: Log::State, which
// is an argument so that an idle log needs no memory for a pointer to it.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <vector>

#include "millrace/storage/log.h"
#include "storage/segment.h"

namespace millrace::storage {

class SegmentList {
  public:
    using Entry = std::unique_ptr<Segment>;

    // --- reading: by base offset, and the last is the active one

    size_t size() const { return segments_.size(); }
    bool empty() const { return segments_.empty(); }
    const Entry& operator[](size_t index) const { return segments_[index]; }
    const Entry& front() const { return segments_.front(); }
    const Entry& back() const { return segments_.back(); }
    auto begin() const { return segments_.cbegin(); }
    auto end() const { return segments_.cend(); }
    /// Rises when a segment is replaced.
    uint32_t swaps() const { return swaps_; }

    /// A read has ended there, so the next read of that reader needs no index.
    void remember(const OffsetPosition& place) {
        for (OffsetPosition& hint : hints_) {
            if (hint.offset != place.offset) continue;
            hint = place;
            return;
        }
        hints_[next_hint_] = place;
        next_hint_ = static_cast<uint8_t>((next_hint_ + 1U) % hints_.size());
    }
    const auto& hints() const { return hints_; }

    // --- adopt

    /// A segment whose files exist, or are never touched.
    void adopt(Entry segment);

    // --- add

    /// Creates the next active segment. `folder_new`: no file can have its names.
    Status add(Log::State& log, Offset base, WallMs now, bool folder_new = false);
    /// Creates an empty sealed segment before the one at `index`.
    Status insert(Log::State& log, size_t index, Offset base, WallMs now);

    // --- drop the oldest

    /// `at_once`: the files do not wait for file.delete.delay.ms. If none is left, add() follows.
    Status drop_oldest(Log::State& log, size_t count, bool at_once = false);
    /// Moves the data files that a log start of `offset` drops to the log directory.
    /// drop_oldest() or cut_all() must follow.
    Status set_aside_below(Log::State& log, Offset offset, WallMs now);

    // --- cut the end

    /// Cuts from the batch that holds `offset`, and returns the new end.
    Result<Offset> cut_at(Log::State& log, Offset offset, WallMs now);
    /// Leaves one empty segment at `base`.
    Status cut_all(Log::State& log, Offset base, WallMs now);
    /// Moves the data files from `offset` on to the log directory. A cut must follow.
    Status set_aside_from(Log::State& log, Offset offset, WallMs now);
    /// During a load: cuts a torn write, which lies above the recovery point.
    Status cut_torn(Log::State& log, size_t index, uint64_t valid_bytes);

    // --- replace

    struct Replacement {
        size_t first = 0;
        size_t count = 1;
        uint64_t size_bytes = 0;
        bool is_cleaned = false;  // so it lies below the recovery point
        WallMs now;
    };
    /// One segment takes the place of several, under the first one's name. `rename` puts its files
    /// there. False: its indexes are implausible.
    Result<bool> replace(Log::State& log, const Replacement& by, MoveFunction<Status()> rename);
    /// Replaces the first segment, which is empty, by one with a lower base.
    Status lower_first_base(Log::State& log, Offset base, WallMs now);

  private:
    Status prepare_cut(Log::State& log, Offset end);
    Status drop(Log::State& log, size_t from, size_t count, bool at_once = false);
    void erase(size_t from, size_t count);
    void forget_positions() { hints_.fill({}); }

    std::vector<Entry> segments_;
    std::array<OffsetPosition, 4> hints_;
    uint32_t swaps_ = 0;
    uint8_t next_hint_ = 0;
};

}  // namespace millrace::storage
