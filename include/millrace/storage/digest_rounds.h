// include/millrace/storage/digest_rounds.h: finds the first offset at which replicas differ, from
// rounds in which each gives a digest of the same offsets. A pure state machine.
//
// A bucket that differs becomes the next round's offsets, down to a single one. Cleaners run
// meanwhile, so a replica may lack a value that a record after the round's end has replaced. Each
// round therefore ends after all that any replica had in the one before, and a difference counts
// only if three rounds in a row have it. Driver: broker/repair/content_checks.
#pragma once

#include <span>
#include <vector>

#include "millrace/storage/log_digest.h"

namespace millrace::storage {

class DigestRounds {
  public:
    enum class Verdict : uint8_t {
        Running,
        Same,
        Different,
        SameByKey,  // the batches differ, which an earlier compaction may explain
        Undecided,
    };
    struct Answer {
        NodeId replica;
        LogDigest digest;
        Offset log_end;  // after the digest was made
    };

    /// The verdict is Same at once if the goal has no offsets.
    DigestRounds(const DigestGoal& whole, int rounds_max);

    Verdict verdict() const { return verdict_; }
    /// Of the next round. A replica must wait until its end is committed.
    const DigestGoal& goal() const { return goal_; }
    /// The leader's answer comes first. REQUIRES: Running, and at least two answers.
    void on_round(std::span<const Answer> answers);

    /// Same: those that the leader and another replica have locally. Different: from the first
    /// difference on, up to the last bucket that has differed.
    OffsetRange offsets() const { return offsets_; }
    /// The replicas that differ from the leader at the first of those offsets.
    const std::vector<NodeId>& differing() const { return differing_; }

  private:
    /// Returns the offset at which the next round should end.
    Offset compare(std::span<const Answer> answers);

    DigestGoal goal_;
    Verdict verdict_if_equal_ = Verdict::Same;
    int rounds_left_;
    OffsetRange offsets_;
    OffsetRanges left_;  // no round has found them equal
    OffsetRanges settled_;
    Offset differing_end_{0};
    Offset sighted_ = kNoOffset;
    int sightings_ = 0;
    std::vector<NodeId> differing_;
    Verdict verdict_ = Verdict::Running;
};

}  // namespace millrace::storage
