// include/millrace/replication/compacted_copy.h: when a follower must copy a compacted log again.
//
// A tombstone or transaction marker stays for delete.retention.ms. A follower that misses one keeps
// the deleted key, or the transaction open. It cannot see what was removed, only that the leader
// compacted offsets that it has yet to copy. If it is also far enough behind in time, it discards
// its log. The other half of the rule is keeps_tombstones() in broker/follow_rules.h: it protects a
// copy in progress however long that takes. Owner: broker/partition. Pure; nothing is stored, so a
// restart decides by the log's timestamps.
#pragma once

#include <cstdint>
#include <optional>

#include "millrace/base/time.h"

namespace millrace::replication {

class CompactedCopy {
  public:
    /// Every answer of the leader, before its records are appended. `caught_up`: the log reaches
    /// the leader's high watermark.
    void on_answer(WallMs now, int64_t delete_retention_ms, bool caught_up);
    /// The log is empty, and is copied from the leader's start.
    void on_empty(WallMs now);
    /// The leader may not have kept tombstones for this replica.
    void on_fenced() { copying_ = false; }
    /// Another replica was cleaned at other times.
    void on_leader_change();

    /// While true, offsets missing in the leader's answers are harmless.
    bool copying() const { return copying_; }
    /// The leader's answer lacks offsets. True: discard the log, then call on_empty().
    /// `newest`: the largest timestamp in the log.
    bool must_rebuild(WallMs now, int64_t delete_retention_ms, WallMs newest);

  private:
    std::optional<WallMs> caught_up_at_;
    std::optional<WallMs> empty_at_;  // under this leader
    WallMs last_answer_{0};
    bool copying_ = false;
};

}  // namespace millrace::replication
