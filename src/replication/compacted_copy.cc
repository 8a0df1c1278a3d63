// src/replication/compacted_copy.cc: how far behind a follower of a compacted log may be.
#include "millrace/replication/compacted_copy.h"

#include <algorithm>

namespace millrace::replication {

namespace {
/// Longer than a throttle keeps a partition waiting: after such a pause the process was stopped or
/// cut off.
constexpr int64_t kCopyPauseMinMs = 600'000;

/// Half of the retention: the rest is for clock skew and the duration of a cleaning.
int64_t safe_lag_ms(int64_t delete_retention_ms) { return delete_retention_ms / 2; }
}  // namespace

void CompactedCopy::on_answer(WallMs now, int64_t delete_retention_ms, bool caught_up) {
    const int64_t pause_ms = now.value - last_answer_.value;
    if (caught_up || pause_ms > std::max(kCopyPauseMinMs, safe_lag_ms(delete_retention_ms)))
        copying_ = false;
    // The answer may have waited in a socket while the process was stopped; it was requested after
    // the last one.
    if (caught_up) caught_up_at_ = last_answer_;
    last_answer_ = now;
}

void CompactedCopy::on_empty(WallMs now) {
    caught_up_at_.reset();
    empty_at_ = now;
    last_answer_ = now;
    copying_ = true;
}

void CompactedCopy::on_leader_change() {
    empty_at_.reset();
    copying_ = false;
}

bool CompactedCopy::must_rebuild(WallMs now, int64_t delete_retention_ms, WallMs newest) {
    // A tombstone that this log needs was first seen by the leader's cleaner after each of these
    // times.
    const auto recent = [&](std::optional<WallMs> time) {
        return time && time->value >= 0 && *time <= now &&
               now.value - time->value < safe_lag_ms(delete_retention_ms);
    };
    copying_ = copying_ || recent(caught_up_at_) || recent(empty_at_) || recent(newest);
    return !copying_;
}

}  // namespace millrace::replication
