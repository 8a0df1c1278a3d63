// src/replication/fetcher.cc: positions, pauses and the fetch session of one leader.
#include "millrace/replication/fetcher.h"

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"

namespace millrace::replication {

Instant Fetcher::Pause::begin(Instant now, const Options& options) {
    const bool again = length.nanos > 0 && now < end + options.back_off;
    length = std::min(options.back_off, again ? length * 2 : options.back_off_first);
    return end = now + length;
}

void Fetcher::follow(const FetchKey& key, const FetchPosition& position) {
    Entry& entry = partitions_[key];
    const std::optional<FetchPosition> asked = entry.asked;
    entry = Entry{};
    entry.position = position;
    entry.asked = asked;
    // A response for this very position counts: the session would not repeat its high watermark.
    entry.moved = in_flight_ && asked != position;
    touched_.insert(key);
}

void Fetcher::unfollow(const FetchKey& key) {
    const auto found = partitions_.find(key);
    if (found == partitions_.end()) return;
    if (found->second.asked.has_value()) {
        --asked_count_;
        gone_.insert(key);
    }
    partitions_.erase(found);
    touched_.erase(key);
}

std::optional<FetchPosition> Fetcher::asked_for(const FetchKey& key) const {
    const auto entry = partitions_.find(key);
    if (entry == partitions_.end() || entry->second.moved) return std::nullopt;
    return entry->second.asked;
}

void Fetcher::on_position(const FetchKey& key, const FetchPosition& position) {
    const auto found = partitions_.find(key);
    if (found == partitions_.end() || found->second.position == position) return;
    found->second.position = position;
    touched_.insert(key);
}

void Fetcher::pause(Instant now, const FetchKey& key) {
    const auto found = partitions_.find(key);
    if (found == partitions_.end()) return;
    hold(key, found->second.pause.begin(now, options_));
}

Duration Fetcher::pause_for_leader(Instant now, const FetchKey& key) {
    const auto found = partitions_.find(key);
    if (found == partitions_.end()) return {};
    Pause& pause = found->second.pause;
    const bool again = pause.length.nanos > 0 && now < pause.end + options_.back_off;
    pause.length = std::min(options_.back_off, again ? Duration{pause.length.nanos / 4 * 5} : kLagPauseFirst);
    pause.end = now + pause.length;
    hold(key, pause.end);
    return pause.length;
}

void Fetcher::hold(const FetchKey& key, Instant until) {
    const auto found = partitions_.find(key);
    if (found == partitions_.end()) return;
    found->second.paused_until = std::max(found->second.paused_until, until);
    touched_.insert(key);
}

void Fetcher::suspend(const FetchKey& key) {
    const auto found = partitions_.find(key);
    if (found == partitions_.end()) return;
    found->second.suspended = true;
    touched_.insert(key);
}

bool Fetcher::may_ask(const Entry& entry, Instant now) const {
    return !entry.suspended && !entry.aside && now >= entry.paused_until;
}

std::optional<FetchPlan> Fetcher::next(Instant now, bool briefly) {
    if (in_flight_ || now < pause_.end) return std::nullopt;
    // Without anybody to ask for nothing is sent, and the session stays as the leader knows it.
    size_t count = asked_count_;
    for (const FetchKey& key : touched_) {
        const Entry& entry = partitions_.at(key);
        if (entry.asked.has_value()) --count;
        if (may_ask(entry, now)) ++count;
    }
    if (count == 0) return std::nullopt;
    FetchPlan plan;
    plan.session_id = session_id_;
    plan.session_epoch = session_epoch_;
    if (briefly) plan.pause_ends = now + kSideWait;
    for (auto at = touched_.begin(); at != touched_.end();) {
        Entry& entry = partitions_.at(*at);
        entry.moved = false;
        if (!may_ask(entry, now)) {
            if (entry.asked.has_value()) plan.forgotten.push_back(*at);
            if (!entry.suspended) {
                plan.pause_ends = std::min(plan.pause_ends, entry.aside ? now + kSideWait : entry.paused_until);
            }
            entry.asked.reset();
            ++at;
            continue;
        }
        if (entry.asked != entry.position) plan.changed.emplace_back(*at, entry.position);
        entry.asked = entry.position;
        gone_.erase(*at);  // it came back before the leader was told
        at = touched_.erase(at);
    }
    plan.forgotten.insert(plan.forgotten.end(), gone_.begin(), gone_.end());
    gone_.clear();
    asked_count_ = count;
    in_flight_ = true;
    side_from_ = now + kSideDelay;
    side_until_ = now + (std::min(plan.pause_ends - now, options_.max_wait) - kSideWait);
    return plan;
}

Fetcher::Side Fetcher::next_side(Instant now, const std::function<bool(const FetchKey&)>& urgent) {
    Side side;
    if (!in_flight_ || !side_.empty() || now >= side_until_) return side;
    FetchPlan plan;
    plan.session_epoch = -1;
    plan.pause_ends = now + kSideWait;
    for (const FetchKey& key : touched_) {
        Entry& entry = partitions_.at(key);
        if (entry.asked.has_value() || entry.suspended || !urgent(key)) continue;
        if (const Instant from = std::max(entry.paused_until, side_from_); now < from) {
            if (from < side_until_) side.wake_at = std::min(side.wake_at, from);
            continue;
        }
        entry.aside = entry.position;
        side_.push_back(key);
        plan.changed.emplace_back(key, entry.position);
    }
    if (!side_.empty()) side = {std::move(plan), Instant::never()};
    return side;
}

std::optional<FetchPosition> Fetcher::asked_aside(const FetchKey& key) const {
    const auto entry = partitions_.find(key);
    return entry == partitions_.end() ? std::nullopt : entry->second.aside;
}

void Fetcher::on_side_ended(bool answered) {
    MILLRACE_ASSERT(!side_.empty(), "the end of no side request");
    for (const FetchKey& key : std::exchange(side_, {})) {
        if (const auto entry = partitions_.find(key); entry != partitions_.end()) entry->second.aside.reset();
    }
    if (!answered) side_until_ = {};
}

Instant Fetcher::wake_at(Instant now) const {
    if (in_flight_) return Instant::never();
    Instant earliest = Instant::never();
    for (const auto& [key, entry] : partitions_) {
        if (!entry.suspended && !entry.aside) earliest = std::min(earliest, std::max(entry.paused_until, now));
    }
    return earliest == Instant::never() ? earliest : std::max(earliest, pause_.end);
}

bool Fetcher::on_answered(Instant now, ErrorCode error, int32_t session_id) {
    MILLRACE_ASSERT(in_flight_, "an answer to no request");
    const bool forgotten = error == ErrorCode::FetchSessionIdNotFound ||
                           error == ErrorCode::InvalidFetchSessionEpoch ||
                           error == ErrorCode::FetchSessionTopicIdError;
    if (error != ErrorCode::None && !forgotten) {
        on_failed(now);
        return false;
    }
    in_flight_ = false;
    if (forgotten || session_id == 0) {
        session_id_ = session_epoch_ = 0;  // full requests, until the leader keeps a session
        forget_session();
    } else if (session_id_ != session_id) {
        session_id_ = session_id;
        session_epoch_ = 1;
    } else {
        session_epoch_ = session_epoch_ == INT32_MAX ? 1 : session_epoch_ + 1;
    }
    return !forgotten;
}

void Fetcher::forget_session() {
    for (auto& [key, entry] : partitions_) {
        entry.asked.reset();
        touched_.insert(key);
    }
    gone_.clear();
    asked_count_ = 0;
}

void Fetcher::on_failed(Instant now) {
    MILLRACE_ASSERT(in_flight_, "a failure of no request");
    in_flight_ = false;
    session_epoch_ = 0;  // with the old id: the leader closes that session and opens another
    forget_session();
    pause_.begin(now, options_);
}

}  // namespace millrace::replication
