// include/millrace/storage/free_space.h: when a log directory takes no more records, and when again.
//
// Pure: the driver measures and tells. Two bounds on what the file system has free, so that the
// broker lives on and can be cured by its own commands: below the first no records of producers and
// leaders are taken, below the second those of groups and transactions neither. The metadata log,
// checkpoints and what frees space go on to the last byte, and then into blocks set aside in a file
// (env::SpaceReserve), because other processes know nothing of bounds. See docs/operations.md.
#pragma once

#include <cstdint>

#include "millrace/env/disk.h"

namespace millrace::storage {

/// log.dir.min.free.bytes when nobody says otherwise.
inline constexpr int64_t kMinFreeBytesAuto = -1;

struct SpaceLimits {
    uint64_t records_bytes = 0;       // free: below it no records
    uint64_t resume_bytes = 0;        // from it on records again
    uint64_t coordination_bytes = 0;  // below it nothing of groups and transactions
    uint64_t reserve_bytes = 0;       // set aside in a file
};

/// Of a file system of that size. Automatic: a tenth of it, at most 512 MiB. 0: no limits.
SpaceLimits space_limits(uint64_t total_bytes, int64_t min_free_bytes);

enum class SpaceUse : uint8_t {
    Records,       // of producers, and copies of them
    Coordination,  // offsets, members, transactions and their markers
};

/// What a directory says to somebody who wants to write.
enum class Room : uint8_t {
    None,
    Tight,   // a write may find no space at any time, and must be one that can be undone
    Plenty,  // or a reserve that covers what is under way
};

class FreeSpace {
  public:
    enum class State : uint8_t { Open, ReadOnly, Exhausted };

    explicit FreeSpace(int64_t min_free_bytes = kMinFreeBytesAuto)
        : min_free_bytes_(min_free_bytes) {}

    /// `written`: bytes that this node wrote anywhere so far; two directories may share a file
    /// system. True when the state changed.
    bool on_measured(const env::SpaceInfo& space, uint64_t written, const env::ReserveDebt& debt = {});
    /// So much was written since that the last measure may be wrong about the next bytes.
    bool due(uint64_t written) const { return written >= due_at_; }
    bool takes(SpaceUse use) const {
        return state_ == State::Open ||
               (use == SpaceUse::Coordination && state_ == State::ReadOnly);
    }
    /// It takes no records, or soon will not: uploaded segments are deleted.
    bool runs_short() const {
        return state_ != State::Open || space_.usable_bytes < limits_.resume_bytes + limits_.records_bytes;
    }
    /// Journals of this size would leave as much again above the thresholds, and are of use on this file system.
    bool takes_journals(uint64_t bytes) const {
        return !runs_short() && space_.overwrites_on_device && space_.usable_bytes - limits_.resume_bytes >= 2 * bytes;
    }
    State state() const { return state_; }
    const SpaceLimits& limits() const { return limits_; }
    const env::SpaceInfo& measured() const { return space_; }
    /// What compaction may use for its new files.
    uint64_t spare_bytes() const;
    /// Too few inodes are free. Like too few bytes, it stops records.
    bool lacks_files() const { return lacks_files_; }
    const env::ReserveDebt& debt() const { return debt_; }

  private:
    int64_t min_free_bytes_;
    SpaceLimits limits_;
    env::SpaceInfo space_;
    env::ReserveDebt debt_;
    bool lacks_files_ = false;
    State state_ = State::Open;
    uint64_t due_at_ = 0;
};

}  // namespace millrace::storage
