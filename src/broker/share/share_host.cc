// src/broker/share/share_host.cc: members and share partitions come and go, and fetches wait in
// turn.
#include "broker/share/share_host.h"

#include <algorithm>

#include "broker/hosted_partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"

namespace millrace::broker {

namespace {
constexpr Duration kShareSweepInterval = seconds(1);
/// Of one shard: records from the object store that no member has asked for lately.
constexpr size_t kIdleStoreBytesMax = size_t{32} << 20;
}  // namespace

ShareHost::ShareHost(Shard& shard)
    : shard_(shard),
      states_(shard),
      dead_letter_client_(shard, env::PeerPurpose::DeadLetters, "dead-letters"),
      sessions_(static_cast<size_t>(shard.config().number("group.share.max.share.sessions"))),
      image_(shard.image_pointer()) {}

ShareHost::~ShareHost() {
    alive_.end();
    for (auto& [arrival, visit] : waiting_)
        visit.reply.abandon();
}

void ShareHost::on_image() {
    const metadata::ImagePtr before = std::exchange(image_, shard_.image_pointer());
    const bool reconfigured = !before->configs.by_target.same_version(image_->configs.by_target) ||
                              before->features != image_->features;
    for (auto& [name, group] : groups_) {
        if (reconfigured) group.settings = make_share_settings(shard_, name);
        for (auto& [id, partition] : group.partitions) {
            if (partition.led() == nullptr || reconfigured) partition.wake();
        }
    }
    if (serves_share_groups(shard_)) return;
    for (const share::Holder holder : sessions_.on_disabled())
        end_share_session(shard_, holder);
}

ShareFigures ShareHost::figures() const {
    ShareFigures all{{}, of_removed_partitions_, static_cast<int64_t>(sessions_.size())};
    for (const auto& [name, group] : groups_) {
        for (const auto& [id, partition] : group.partitions) {
            all.totals += all.partitions.emplace_back(partition.figures()).counts;
        }
    }
    return all;
}

ShareFigures share_figures(Shard& shard) {
    return shard.has_shares() ? shard.shares().figures() : ShareFigures();
}

// --- members and partitions

void ShareHost::add_member(share::Holder holder, const std::string& group) {
    const auto [entry, is_new] = groups_.try_emplace(group);
    if (is_new) entry->second.settings = make_share_settings(shard_, group);
    if (members_.emplace(holder, Member{&entry->second}).second) ++entry->second.members;
    arm_sweep();
}

void ShareHost::remove_member(share::Holder holder) {
    const auto member = members_.extract(holder);
    if (member.empty()) return;
    Group& group = *member.mapped().group;
    for (auto& [id, partition] : group.partitions)
        partition.remove_member(holder);
    if (--group.members == 0 && group.partitions.empty()) {
        groups_.erase(groups_.find(group.settings.group));
    }
    for (const WaitId id : member.mapped().waits)
        end_wait(id);
}

Duration ShareHost::lock_duration(share::Holder holder) const {
    const auto member = members_.find(holder);
    return member == members_.end() ? Duration() : member->second.group->settings.rules.lock;
}

SharePartition* ShareHost::find(share::Holder holder, const share::PartitionId& id) {
    const auto member = members_.find(holder);
    if (member == members_.end()) return nullptr;
    auto& partitions = member->second.group->partitions;
    const auto found = partitions.find(id);
    return found == partitions.end() ? nullptr : &found->second;
}

SharePartition* ShareHost::open(Group& group, const share::PartitionId& id, ErrorCode& error) {
    error = ErrorCode::NotLeaderOrFollower;
    const auto found = group.partitions.find(id);
    if (found != group.partitions.end()) {
        return found->second.led() != nullptr ? &found->second : nullptr;
    }
    const HostedPartition hosted = find_hosted(shard_, {id.topic_id, id.index});
    if (hosted.error != ErrorCode::None) error = hosted.error;
    if (hosted.error != ErrorCode::None || !hosted.partition->is_leader()) return nullptr;
    if (partition_count_ >= kSharePartitionsMax) {
        error = ErrorCode::UnknownServerError;
        return nullptr;
    }
    ++partition_count_;
    return &group.partitions.try_emplace(id, shard_, group.settings, *hosted.partition)
                .first->second;
}

void ShareHost::remove_partition(const std::string& group, share::PartitionId id) {
    const auto removed = groups_.at(group).partitions.extract(id);
    MILLRACE_ASSERT(removed.mapped().waiters.empty(), "no fetch waits for a removed partition");
    of_removed_partitions_ += removed.mapped().figures().counts;
    --partition_count_;
}

void ShareHost::arm_sweep() {
    if (sweep_timer_.is_armed() || groups_.empty()) return;
    sweep_timer_.arm(shard_.env().timers, shard_.env().clock.now() + kShareSweepInterval,
                     [this] { sweep(); });
}

void ShareHost::sweep() {
    size_t spare_bytes = kIdleStoreBytesMax;
    for (auto& [name, group] : groups_) {
        for (auto next = group.partitions.begin(); next != group.partitions.end();) {
            auto& [id, partition] = *next++;
            if (partition.sweep(spare_bytes)) remove_partition(name, id);
        }
    }
    std::erase_if(groups_, [](const auto& entry) {
        return entry.second.members == 0 && entry.second.partitions.empty();
    });
    arm_sweep();
}

void ShareHost::forget(share::Holder holder, const share::PartitionId& id) {
    if (SharePartition* const partition = find(holder, id)) partition->on_forgotten();
}

void ShareHost::take_back(share::Holder holder, const share::PartitionId& id,
                          std::span<const share::AcquiredRange> ranges) {
    if (SharePartition* const partition = find(holder, id)) partition->take_back(holder, ranges);
}

void ShareHost::acknowledge(share::Holder holder, const share::PartitionId& id,
                            std::span<const share::AckBatch> batches,
                            SharePartition::AckDone done) {
    if (SharePartition* const partition = find(holder, id)) {
        return partition->acknowledge(holder, batches, std::move(done));
    }
    const Partition* const hosted = shard_.partition(id.topic_id, id.index);
    done({hosted != nullptr && hosted->is_leader() ? ErrorCode::UnknownTopicOrPartition
                                                   : ErrorCode::NotLeaderOrFollower});
}

// --- fetches

ShareHost::WaitId ShareHost::next_wait_id() {
    return ++waits_started_ * shard_.shards().count() + shard_.shards().here().value;
}

bool ShareHost::try_acquire(Visit& visit) {
    if (visit.min_bytes > 1) {
        int64_t missing = visit.min_bytes;
        for (const auto& [id, partition] : visit.partitions) {
            if (missing > 0) missing -= partition->available_bytes(missing);
        }
        if (missing > 0) return false;
    }
    share::Budget& budget = visit.result.budget;
    for (const auto& [id, partition] : visit.partitions) {
        if (budget.is_spent()) break;
        SharedRecords found{id};
        partition->acquire(visit.holder, budget, found);
        if (found.ranges.empty()) continue;
        visit.result.partitions.push_back(std::move(found));
    }
    return !budget.is_untouched;
}

void ShareHost::answer(Visit& visit) {
    // Records and errors of a partition are joined by the handler, which prefers the records.
    for (const auto& [id, partition] : visit.partitions) {
        const ErrorCode error = partition->error();
        if (error != ErrorCode::None) visit.result.partitions.push_back({id, error});
    }
    visit.reply.send(std::move(visit.result));
}

void ShareHost::fetch(const ShareFetch& wanted, WaitId id, Reply<Fetched> reply) {
    Visit visit{wanted.holder, wanted.budget.is_untouched ? wanted.min_bytes : 0};
    visit.result.budget = wanted.budget;
    visit.reply = std::move(reply);
    const auto found = members_.find(wanted.holder);
    if (found == members_.end()) return answer(visit);  // its session has ended meanwhile
    Member& member = found->second;
    visit.partitions.reserve(wanted.partitions.size());
    for (const share::PartitionId& partition_id : wanted.partitions) {
        ErrorCode error = ErrorCode::None;
        if (SharePartition* const partition = open(*member.group, partition_id, error)) {
            partition->on_fetch_of(wanted.holder);
            visit.partitions.emplace_back(partition_id, partition);
        } else {
            visit.result.partitions.push_back({partition_id, error});
        }
    }
    if (try_acquire(visit) || id == kNoWait || visit.partitions.empty() ||
        member.waits.size() >= kWaitingFetchesMax) {
        return answer(visit);
    }
    const uint64_t arrival = ++last_arrival_;
    for (const auto& [partition_id, partition] : visit.partitions) {
        partition->waiters.insert(partition->waiters.end(), arrival);
        partition->watch_log();
    }
    visit.id = id;
    visit.timer.arm(shard_.env().timers, wanted.deadline, [this, id] { end_wait(id); });
    member.waits.push_back(id);
    arrivals_.emplace(id, arrival);
    waiting_.emplace(arrival, std::move(visit));
}

void ShareHost::end_wait(WaitId id) {
    const auto arrival = arrivals_.extract(id);
    if (arrival.empty()) return;
    const auto entry = waiting_.extract(arrival.mapped());
    Visit& visit = entry.mapped();
    visit.timer.cancel();
    for (const auto& [partition_id, partition] : visit.partitions) {
        partition->waiters.erase(entry.key());
    }
    const auto member = members_.find(visit.holder);
    if (member != members_.end()) std::erase(member->second.waits, id);
    answer(visit);
}

void ShareHost::serve_waiters(SharePartition& partition) {
    // An answer may add or remove waiters.
    const uint64_t newest = last_arrival_;
    for (uint64_t served = 0;;) {
        const auto next = partition.waiters.upper_bound(served);
        if (next == partition.waiters.end() || *next > newest) return;
        served = *next;
        Visit& visit = waiting_.at(served);
        visit.result.is_urgent = partition.led() == nullptr;
        if (!visit.result.is_urgent && !partition.has_records()) return;
        if (visit.result.is_urgent || try_acquire(visit)) end_wait(visit.id);
    }
}

}  // namespace millrace::broker
