// src/broker/repair/kept_checks.cc: the steps of one check, and the replicas that wait for theirs.
#include "broker/repair/kept_checks.h"

#include <algorithm>

#include "broker/repair/log_repair.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/storage/presumed_gaps.h"

namespace millrace::broker {

namespace {
constexpr Duration kKeptCheckPause = milliseconds(500);

/// Whether the log still needs the replicas that are to go.
bool needs_other_replicas(Shard& owner, const KeptChecks::Key& key, const storage::Log& log) {
    if (storage::withholds_copies(log)) owner.log_repair().compare(key, true);
    return storage::withholds_copies(log) || storage::damage_of(log).needs_repair();
}

void sync_kept(Shard& owner, const KeptChecks::Key& key, storage::Log& log, Reply<bool> reply) {
    const auto owed = std::make_shared<OwedReply<bool>>(std::move(reply));
    log.flush_async(owner.shards().await<Status>([&owner, key, owed](const Status& status) {
        Partition* partition = owner.log_repair().online(key);
        if (partition != nullptr && !status.ok() && status.errc() != Errc::Cancelled)
            partition->on_load_failed(status);
        owed->reply.send(status.ok());
    }));
}
}  // namespace

KeptChecks::KeptChecks(Shard& control, LogHealth& health, metadata::KeptDuty duty,
                       std::function<void()> on_news)
    : shard_(control),

      duty_(duty),
      on_news_(std::move(on_news)),
      walk_(control, health, 0, nullptr) {
    for (const auto& [id, topic] : shard_.image().topics.by_id) {
        for (const auto& [index, state] : topic->partitions) {
            if (!state->removing.empty()) on_partition({id, index});
        }
    }
    schedule();
}

void KeptChecks::on_image(const metadata::Changes& changes) {
    bool is_news = false;
    for (const auto& [id, indexes] : changes.partitions) {
        for (const PartitionIndex index : indexes)
            is_news = on_partition({id, index}) || is_news;
    }
    for (const auto& [id, name] : changes.topics_deleted) {
        confirmed_.erase(confirmed_.lower_bound({id, PartitionIndex(0)}),
                         confirmed_.upper_bound({id, PartitionIndex(INT32_MAX)}));
    }
    schedule();
    if (is_news) on_news_();
}

bool KeptChecks::on_partition(const Key& key) {
    const NodeId self = shard_.config().node_id;
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    const bool has_duty =
        state != nullptr &&
        metadata::kept_duty(state->replicas, state->adding, state->removing) == duty_ &&
        state->in_isr(self) && std::ranges::count(state->removing, self) == 0;
    if (has_duty && confirmed_.contains(key)) {
        confirmed_[key] = state->partition_epoch;
        return true;
    }
    postponed_.erase(key);
    if (has_duty) {
        if (running_ != key) waiting_.insert(key);
        return false;
    }
    waiting_.erase(key);
    confirmed_.erase(key);
    if (running_ == key) {
        running_.reset();
        alive_.renew();
        walk_.cancel();
    }
    return false;
}

void KeptChecks::add_confirmed(std::vector<metadata::KeptReplica>& replicas) const {
    for (const auto& [key, epoch] : confirmed_)
        replicas.push_back({key.first, key.second, epoch});
}

void KeptChecks::schedule() {
    if (running_ || (waiting_.empty() && postponed_.empty())) return;
    const Duration pause = waiting_.empty() ? kKeptCheckPause : Duration();
    timer_.arm_if_earlier(shard_.env().timers, shard_.env().clock.now() + pause,
                          [this] { begin(); });
}

void KeptChecks::begin() {
    MILLRACE_ASSERT(!running_, "one check runs at a time");
    if (waiting_.empty()) waiting_.swap(postponed_);
    if (waiting_.empty()) return;
    running_ = waiting_.extract(waiting_.begin()).value();
    const bool reads = duty_ == metadata::KeptDuty::Read;
    ask_owner(!reads, reads ? &KeptChecks::read : &KeptChecks::confirm);
}

void KeptChecks::ask_owner(bool syncs, void (KeptChecks::*next)()) {
    shard_.shards().ask<bool>(
        shard_.shards().owner(running_->first, running_->second),
        [key = *running_, syncs, duty = duty_](Shard& owner, Reply<bool> reply) {
            Partition* partition = owner.log_repair().online(key);
            const bool is_intact =
                partition != nullptr && (duty == metadata::KeptDuty::Sync ||
                                         !needs_other_replicas(owner, key, partition->log()));
            if (!is_intact || !syncs) return reply.send(is_intact);
            sync_kept(owner, key, partition->log(), std::move(reply));
        },
        [this, alive = alive_.watch(), next](bool is_intact) {
            if (alive) is_intact ? (this->*next)() : postpone();
        });
}

void KeptChecks::read() {
    walk_.begin(
        *running_, Offset(0),
        [](Shard& /*owner*/, Partition& /*partition*/) {
            return LogWalk::Plan{storage::kOffsetMax};
        },
        [this](const LogWalk::Outcome& /*outcome*/) {
            if (walk_.has_skipped()) return postpone();
            ask_owner(true, &KeptChecks::confirm);
        });
}

void KeptChecks::confirm() {
    const Key key = *std::exchange(running_, std::nullopt);
    confirmed_.try_emplace(key);
    const bool is_news = on_partition(key);
    schedule();
    if (is_news) on_news_();
}

void KeptChecks::postpone() {
    const Key key = *std::exchange(running_, std::nullopt);
    if (shard_.image().topics.find(key.first) != nullptr) postponed_.insert(key);
    schedule();
}

void start_kept_checks(Shard& control, const std::function<void()>& on_news) {
    control.log_repair().start_kept_checks(on_news);
}

void update_kept_checks(Shard& control, const metadata::Changes& changes) {
    for (const auto& checks : control.log_repair().kept_checks())
        checks->on_image(changes);
}

std::vector<metadata::KeptReplica> kept_replicas(Shard& control) {
    std::vector<metadata::KeptReplica> replicas;
    for (const auto& checks : control.log_repair().kept_checks())
        checks->add_confirmed(replicas);
    return replicas;
}

}  // namespace millrace::broker
