// include/millrace/dedup/window.h: the message ids of one partition, in the order of their appends.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "millrace/base/time.h"

namespace millrace::dedup {

/// The XXH3-128 hash of a message id.
struct Id {
    uint64_t low = 0;
    uint64_t high = 0;
    friend bool operator==(const Id&, const Id&) = default;
};

/// The largest dedup.window.ids.
inline constexpr size_t kWindowIdsMax = 100'000'000;
/// Ids of one batch. A window holds them in addition to its own until the batch is stored.
inline constexpr size_t kBatchIdsMax = size_t{1} << 20;

/// A queue of distinct ids with a hash table of their positions. It forgets only when asked to.
class Window {
  public:
    /// What bytes() counts. The allocator's overhead is included.
    static constexpr uint64_t kIdBytes = 25;
    static constexpr uint64_t kMarkBytes = 17;  // for each second in which ids were added
    static constexpr uint64_t kEmptyBytes = 2048;

    size_t size() const { return ids_.size(); }
    uint64_t bytes() const {
        return kEmptyBytes + ids_.size() * kIdBytes + marks_.size() * kMarkBytes;
    }
    /// The time of the oldest id, up to a second late; never if there is none.
    Instant oldest() const { return marks_.empty() ? Instant::never() : marks_.front().latest; }

    /// Announces a call with this id, so that its part of the table is in the cache by then.
    void prefetch(const Id& id) const;
    /// Adds it as the newest. False: it is known, and nothing changes. REQUIRES: `now` does not
    /// fall.
    bool add(const Id& id, Instant now);
    /// Adds it as the oldest. A time after oldest() counts as oldest().
    bool add_older(const Id& id, Instant appended);
    /// Undoes the last `count` successful calls of add().
    void take_back(size_t count);

    /// Each forgets the oldest ids, and returns how many.
    size_t forget_before(Instant time);
    size_t keep_ids(size_t count);
    size_t keep_bytes(uint64_t bytes_max);

  private:
    struct Mark {
        Instant latest;
        size_t ids = 0;
    };

    size_t home_of(const Id& id) const;
    size_t after(size_t slot) const { return slot + 1 == slots_.size() ? 0 : slot + 1; }
    const Id& id_in(uint32_t entry) const { return ids_[(entry - first_) & position_mask_]; }
    uint32_t entry_of(const Id& id, uint32_t position) const;
    bool insert(const Id& id, uint32_t position);
    void erase(size_t index);
    size_t forget_oldest(size_t count);
    void make_table();

    std::deque<Id> ids_;  // the oldest first
    std::deque<Mark> marks_;
    uint32_t first_ = 0;           // position of ids_.front(); it wraps
    std::vector<uint32_t> slots_;  // see window.cc
    uint32_t position_mask_ = 0;
};

}  // namespace millrace::dedup
