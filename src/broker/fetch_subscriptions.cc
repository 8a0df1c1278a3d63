// src/broker/fetch_subscriptions.cc: from a partition's change to the sessions that watch it.
#include "broker/fetch_subscriptions.h"

#include <algorithm>

#include "millrace/base/assert.h"
#include "millrace/broker/fetch_sessions.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"

namespace millrace::broker {

void FetchSubscriptions::Watch::begin(Partition& partition, Offset idle_at, int64_t bytes) {
    credit_follower();
    partition_ = &partition;
    idle_at_ = idle_at;
    bytes_left_ = bytes;
    reported_ = false;
    if (is_verifying()) state_ = partition.state_for_reader(subscription_.replica);
    link(partition.watches(subscription_.replica.value >= 0));
}

bool FetchSubscriptions::Watch::is_truthful() const {
    if (reported_ || idle_at_ == kNoOffset) return true;
    return is_linked() && state_ == partition_->state_for_reader(subscription_.replica);
}

/// The leader has seen no fetch of an idle follower. It learns of the last one when that matters.
void FetchSubscriptions::Watch::credit_follower() {
    const Offset offset = std::exchange(idle_at_, kNoOffset);
    if (offset == kNoOffset || !is_linked() || subscription_.replica.value < 0) return;
    const Instant now = subscription_.owner.shard_.env().clock.now();
    partition_->on_still_fetching(std::min(now, subscription_.fetched_at + kPulseInterval),
                                  subscription_.replica, offset);
}

void FetchSubscriptions::Watch::on_progress(int64_t bytes) {
    if (bytes > 0) credit_follower();
    bytes_left_ -= bytes;
    if (bytes_left_ <= 0) unlink();
    const bool is_first = !std::exchange(reported_, true);
    if (is_first || bytes > 0) {
        subscription_.owner.report(subscription_, {&slot_, is_first ? 1U : 0U}, bytes);
    }
}

void FetchSubscriptions::verify(const Subscription& subscription) {
    for (const auto& [slot, watch] : subscription.watches)
        MILLRACE_ASSERT(watch.is_truthful(), "W1: a fetch session hears of every change");
}

void FetchSubscriptions::on_read(const ReadRecords& terms) {
    const Key key(terms.subscriber.home, terms.subscriber.subscription);
    Subscription& subscription =
        subscriptions_.try_emplace(key, *this, key, terms.replica).first->second;
    subscription.request = terms.subscriber.request;
    if (terms.progress) subscription.fetched_at = shard_.env().clock.now();
    if (is_verifying()) verify(subscription);
}

void FetchSubscriptions::watch(const ReadRecords& terms, ReadRecords::Part& part,
                               Partition& partition) {
    const Subscriber& subscriber = terms.subscriber;
    // These records end the request, and the next one reads the partition in any case.
    if (!part.read.records.empty() && subscriber.min_bytes <= 1) return;
    const auto found = subscriptions_.find({subscriber.home, subscriber.subscription});
    // A read that waited for the device may be of an earlier request, with other slots.
    if (found == subscriptions_.end() || found->second.request != subscriber.request) return;
    const Offset offset(part.fetch_offset);
    part.is_idle = part.read.error == ErrorCode::None && part.read.records.empty() &&
                   !part.read.diverges() && !part.read.is_remote() &&
                   partition.is_idle_for(terms.replica, offset);
    Subscription& subscription = found->second;
    subscription.watches.try_emplace(part.slot, subscription, part.slot)
        .first->second.begin(partition, part.is_idle ? offset : kNoOffset,
                             std::max(subscriber.min_bytes, 1));
}

void FetchSubscriptions::on_follower_fetch(const Subscriber& subscriber,
                                           std::span<const uint32_t> forgotten) {
    const auto found = subscriptions_.find({subscriber.home, subscriber.subscription});
    if (found == subscriptions_.end()) return;
    Subscription& subscription = found->second;
    for (const uint32_t slot : forgotten)
        subscription.watches.erase(slot);
    subscription.request = subscriber.request;
    subscription.fetched_at = shard_.env().clock.now();
    if (is_verifying()) verify(subscription);
}

void FetchSubscriptions::report(Subscription& subscription, std::span<const uint32_t> slots,
                                int64_t bytes) {
    const auto& [home, number] = subscription.key;
    if (home == shard_.shards().here()) {
        return shard_.fetch_sessions().on_changed(number, slots, bytes);
    }
    subscription.changed.insert(subscription.changed.end(), slots.begin(), slots.end());
    subscription.bytes = std::min(subscription.bytes + bytes, kWakeEveryFetch);
    if (std::exchange(subscription.is_due, true)) return;
    due_.push_back(subscription.key);
    if (due_.size() > 1) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (alive) send_reports();
    });
}

void FetchSubscriptions::send_reports() {
    struct Report {
        uint64_t subscription;
        std::vector<uint32_t> slots;
        int64_t bytes;
    };
    std::ranges::sort(due_);
    for (auto next = due_.begin(); next != due_.end();) {
        const ShardId home = next->first;
        std::vector<Report> reports;
        for (; next != due_.end() && next->first == home; ++next) {
            const auto found = subscriptions_.find(*next);
            if (found == subscriptions_.end()) continue;
            Subscription& due = found->second;
            due.is_due = false;
            reports.push_back(
                {next->second, std::exchange(due.changed, {}), std::exchange(due.bytes, 0)});
        }
        shard_.shards().tell(home, [all = std::move(reports)](Shard& there) {
            for (const Report& one : all)
                there.fetch_sessions().on_changed(one.subscription, one.slots, one.bytes);
        });
    }
    due_.clear();
}

void FetchSubscriptions::stop() {
    alive_.end();
    due_.clear();
    subscriptions_.clear();
}

}  // namespace millrace::broker
