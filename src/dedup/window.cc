// src/dedup/window.cc: linear probing with deletion by shifting, so that a full window never
// rebuilds its table.
//
// A slot is 0, or from the highest bit down: 4 bits for the distance from the id's home slot plus
// one, bits of the hash, and the low bits of the id's position in the queue. The first two spare
// most reads of the queue, each of which misses the cache.
#include "millrace/dedup/window.h"

#include <algorithm>
#include <bit>

#include "millrace/base/assert.h"

namespace millrace::dedup {

namespace {
constexpr int kDistanceShift = 28;
constexpr uint32_t kBelowDistance = (uint32_t{1} << kDistanceShift) - 1;
/// Stands for this distance and all greater ones.
constexpr size_t kFar = 14;
constexpr size_t kSlotsMin = 64;
// How full the table is, in percent. At the minimum its share of Window::kIdBytes is 8.
constexpr size_t kLoadMin = 50;
constexpr size_t kLoadNew = 57;
constexpr size_t kLoadMax = 72;
constexpr size_t kIdsAhead = 16;
constexpr int64_t kMarkNanos = seconds(1).nanos;
static_assert((kWindowIdsMax + kBatchIdsMax) * 100 / kLoadNew < kBelowDistance);

uint32_t at_distance(uint32_t entry, size_t distance) {
    const auto code = static_cast<uint32_t>(std::min(distance, kFar) + 1);
    return (code << kDistanceShift) | (entry & kBelowDistance);
}
}  // namespace

size_t Window::home_of(const Id& id) const { return ((id.low >> 32) * slots_.size()) >> 32; }

uint32_t Window::entry_of(const Id& id, uint32_t position) const {
    return (static_cast<uint32_t>(id.high) & ~position_mask_) | (position & position_mask_);
}

void Window::prefetch(const Id& id) const { __builtin_prefetch(slots_.data() + home_of(id)); }

void Window::make_table() {
    const size_t count = std::max(ids_.size() * 100 / kLoadNew, kSlotsMin);
    MILLRACE_ASSERT(count <= kBelowDistance, "a window has at most kWindowIdsMax ids and a batch");
    std::vector<uint32_t>().swap(slots_);  // never two tables at once
    slots_.resize(count);
    position_mask_ = std::bit_ceil(static_cast<uint32_t>(count)) - 1;
    uint32_t position = first_;
    auto ahead = ids_.begin() + static_cast<ptrdiff_t>(std::min(kIdsAhead, ids_.size()));
    for (const Id& id : ids_) {
        if (ahead != ids_.end()) prefetch(*ahead++);
        size_t slot = home_of(id);
        size_t distance = 0;
        for (; slots_[slot] != 0; slot = after(slot)) {
            ++distance;
        }
        slots_[slot] = at_distance(entry_of(id, position++), distance);
    }
}

bool Window::insert(const Id& id, uint32_t position) {
    if (ids_.size() * 100 >= slots_.size() * kLoadMax) make_table();
    const uint32_t entry = entry_of(id, position);
    for (size_t slot = home_of(id), distance = 0;; slot = after(slot), ++distance) {
        const uint32_t found = slots_[slot];
        const uint32_t wanted = at_distance(entry, distance);
        if (found == 0) {
            slots_[slot] = wanted;
            return true;
        }
        if ((found ^ wanted) <= position_mask_ && id_in(found) == id) return false;
    }
}

/// Takes ids_[index] out of the table only.
void Window::erase(size_t index) {
    const uint32_t position = first_ + static_cast<uint32_t>(index);
    size_t hole = home_of(ids_[index]);
    while (((slots_[hole] ^ position) & position_mask_) != 0) {
        hole = after(hole);
    }
    size_t gap = 1;
    for (size_t slot = after(hole); slots_[slot] != 0; slot = after(slot), ++gap) {
        const uint32_t entry = slots_[slot];
        size_t distance = (entry >> kDistanceShift) - 1;
        if (distance == kFar) {
            const size_t home = home_of(id_in(entry));
            distance = slot >= home ? slot - home : slot + slots_.size() - home;
        }
        if (distance < gap) continue;
        slots_[hole] = at_distance(entry, distance - gap);
        hole = slot;
        gap = 0;
    }
    slots_[hole] = 0;
}

bool Window::add(const Id& id, Instant now) {
    if (!insert(id, first_ + static_cast<uint32_t>(ids_.size()))) return false;
    ids_.push_back(id);
    if (marks_.empty() || marks_.back().latest.nanos / kMarkNanos != now.nanos / kMarkNanos) {
        marks_.emplace_back();
    }
    marks_.back() = {now, marks_.back().ids + 1};
    return true;
}

bool Window::add_older(const Id& id, Instant appended) {
    if (!insert(id, first_ - 1)) return false;
    --first_;
    ids_.push_front(id);
    if (appended < oldest()) marks_.push_front({appended, 0});
    ++marks_.front().ids;
    return true;
}

void Window::take_back(size_t count) {
    MILLRACE_ASSERT(count <= ids_.size(), "only ids that were added are taken back");
    for (; count > 0; --count) {
        erase(ids_.size() - 1);
        ids_.pop_back();
        if (--marks_.back().ids == 0) marks_.pop_back();
    }
    if (slots_.size() > kSlotsMin && ids_.size() * 100 < slots_.size() * kLoadMin) make_table();
}

size_t Window::forget_oldest(size_t count) {
    if (count == 0) return 0;
    const bool shrinks =
        slots_.size() > kSlotsMin && (ids_.size() - count) * 100 < slots_.size() * kLoadMin;
    for (size_t i = 0; i < count; ++i) {
        if (!shrinks) {
            if (ids_.size() > kIdsAhead) prefetch(ids_[kIdsAhead]);
            erase(0);
        }
        ids_.pop_front();
        ++first_;
        if (--marks_.front().ids == 0) marks_.pop_front();
    }
    if (ids_.empty()) *this = {};  // a deque keeps its list of blocks
    if (shrinks) make_table();
    return count;
}

size_t Window::forget_before(Instant time) {
    size_t count = 0;
    for (auto mark = marks_.begin(); mark != marks_.end() && mark->latest < time; ++mark) {
        count += mark->ids;
    }
    return forget_oldest(count);
}

size_t Window::keep_ids(size_t count) {
    return forget_oldest(ids_.size() - std::min(count, ids_.size()));
}

size_t Window::keep_bytes(uint64_t bytes_max) {
    uint64_t excess = bytes() - std::min(bytes_max, bytes());
    size_t count = 0;
    for (auto mark = marks_.begin(); mark != marks_.end() && excess > 0; ++mark) {
        count += std::min<uint64_t>(mark->ids, (excess + kIdBytes - 1) / kIdBytes);
        excess -= std::min(excess, mark->ids * kIdBytes + kMarkBytes);
    }
    return forget_oldest(count);
}

}  // namespace millrace::dedup
