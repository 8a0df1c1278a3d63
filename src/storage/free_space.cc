// src/storage/free_space.cc: the bounds, with a distance between stopping and going on.
#include "millrace/storage/free_space.h"

#include <algorithm>

namespace millrace::storage {

namespace {
constexpr uint64_t kShareOfFileSystem = 10;
constexpr uint64_t kAutoBytesMax = uint64_t{512} << 20;
constexpr uint64_t kReserveBytesMax = uint64_t{32} << 20;
constexpr uint64_t kReserveStepBytes = 64U << 10;
/// Measured at most this often, however little is left.
constexpr uint64_t kMeasureBytesMin = 64U << 10;
constexpr uint64_t kFreeFilesMax = 1024;

/// A tenth of the inodes at most, with the same distance between stopping and going on as for bytes.
bool too_few_files(const env::SpaceInfo& space, bool before) {
    const uint64_t bound = std::min(space.total_files / kShareOfFileSystem, kFreeFilesMax);
    return space.usable_files < (before ? bound + bound / 4 : bound);
}
}  // namespace

SpaceLimits space_limits(uint64_t total_bytes, int64_t min_free_bytes) {
    SpaceLimits limits;
    // Some network file systems do not tell.
    if (total_bytes == 0 || min_free_bytes == 0) return limits;
    limits.records_bytes = min_free_bytes > 0
                               ? static_cast<uint64_t>(min_free_bytes)
                               : std::min(total_bytes / kShareOfFileSystem, kAutoBytesMax);
    limits.resume_bytes = limits.records_bytes + limits.records_bytes / 4;
    limits.coordination_bytes = limits.records_bytes / 4;
    const uint64_t reserve = std::min(limits.records_bytes / 8, kReserveBytesMax);
    limits.reserve_bytes = reserve / kReserveStepBytes * kReserveStepBytes;
    return limits;
}

bool FreeSpace::on_measured(const env::SpaceInfo& space, uint64_t written, const env::ReserveDebt& debt) {
    space_ = space;
    debt_ = debt;
    limits_ = space_limits(space.total_bytes, min_free_bytes_);
    const State before = state_;
    const uint64_t free = space.usable_bytes;
    const uint64_t opens_at = before == State::Open ? limits_.records_bytes : limits_.resume_bytes;
    // As far above the bound as resume_bytes is above its own.
    const uint64_t commits_at = before == State::Exhausted
                                    ? limits_.coordination_bytes + limits_.coordination_bytes / 4
                                    : limits_.coordination_bytes;
    state_ = free >= opens_at     ? State::Open
             : free >= commits_at ? State::ReadOnly
                                  : State::Exhausted;
    lacks_files_ = debt.files > 0 || (min_free_bytes_ != 0 && too_few_files(space, lacks_files_));
    if (lacks_files_) state_ = std::max(state_, State::ReadOnly);
    if (debt.over_quota || debt.most_files()) state_ = State::Exhausted;
    const uint64_t next_bound = state_ == State::Open       ? limits_.records_bytes
                                : state_ == State::ReadOnly ? limits_.coordination_bytes
                                                            : 0;
    // Half the way: others write, too.
    const uint64_t way = free > next_bound ? (free - next_bound) / 2 : 0;
    due_at_ = written + std::max(way, kMeasureBytesMin);
    return state_ != before;
}

uint64_t FreeSpace::spare_bytes() const {
    if (debt_.any()) return 0;
    if (limits_.records_bytes == 0) return UINT64_MAX;
    return space_.usable_bytes - std::min(space_.usable_bytes, limits_.coordination_bytes);
}

}  // namespace millrace::storage
