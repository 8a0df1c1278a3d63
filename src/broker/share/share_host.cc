// src/broker/share/share_host.cc: members and share partitions come and go, and fetches wait in
// turn.
#include "broker/share/share_host.h"

#include <algorithm>

#include "broker/hosted_partition.h"
#include "broker/share/share_fetcher.h"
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
      sessions_max_(static_cast<size_t>(shard.config().number("group.share.max.share.sessions"))),
      sessions_(sessions_max_, shard.shards().here().value, shard.shards().count()),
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
    if (!serves_share_groups(shard_)) end_sessions(sessions_.on_disabled());
}

void ShareHost::end_sessions(const std::vector<share::Holder>& holders) {
    free_session_places(holders.size());
    for (const share::Holder holder : holders)
        end_share_session(shard_, holder);
}

bool ShareHost::take_session_place() {
    if (session_places_ >= sessions_max_) return false;
    ++session_places_;
    return true;
}

void ShareHost::free_session_places(size_t count) {
    if (count == 0) return;
    shard_.shards().tell(kControlShard,
                         [count](Shard& control) { control.shares().session_places_ -= count; });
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
    for (const uint64_t arrival : member.mapped().waits) {
        const auto visit = waiting_.find(arrival);
        if (visit != waiting_.end()) end_wait(visit->second.wait.id, true);
    }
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
    return &group.partitions.try_emplace(id, shard_, group.settings, group.ready, *hosted.partition)
                .first->second;
}

void ShareHost::remove_partition(const std::string& group, share::PartitionId id) {
    Group& its_group = groups_.at(group);
    const auto removed = its_group.partitions.extract(id);
    ++its_group.removals;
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

std::shared_ptr<ShareFetcher> ShareHost::fetcher_of(share::Holder holder) {
    const auto member = members_.find(holder);
    if (member != members_.end()) {
        std::shared_ptr<ShareFetcher>& kept = member->second.fetcher;
        if (kept == nullptr) kept = std::make_shared<ShareFetcher>(shard_, true);
        if (!kept->is_busy()) return kept;
    }
    return std::make_shared<ShareFetcher>(shard_, false);
}

/// In the order in which they are served.
std::vector<SharePartition*> ShareHost::ready_for(const Group& group, const ShareFetch& wanted) {
    const std::vector<share::PartitionId>& listed = *wanted.partitions;
    std::vector<SharePartition*> both;
    if (listed.size() <= group.ready.size()) {
        for (const share::PartitionId& id : listed) {
            const auto found = group.ready.find(id);
            if (found != group.ready.end()) both.push_back(found->second);
        }
    } else {
        for (const auto& [id, partition] : group.ready) {
            if (std::ranges::binary_search(listed, id)) both.push_back(partition);
        }
    }
    std::ranges::rotate(both,
                        std::ranges::lower_bound(both, wanted.first, {}, &SharePartition::id));
    return both;
}

bool ShareHost::try_acquire(const Group& group, Visit& visit) {
    const ShareFetch& wanted = visit.wanted;
    share::Budget& budget = visit.result.budget;
    const std::vector<SharePartition*> ready = ready_for(group, wanted);
    int64_t missing = budget.is_untouched && wanted.min_bytes > 1 ? wanted.min_bytes : 0;
    for (SharePartition* const partition : ready) {
        partition->on_fetch();
        if (missing > 0) missing -= partition->available_bytes(missing);
    }
    bool has_errors = !visit.result.partitions.empty();
    for (SharePartition* const partition : ready) {
        if (budget.is_spent()) break;
        SharedRecords found{partition->id()};
        if (missing <= 0) partition->acquire(wanted.holder, budget, found);
        if (!found.ranges.empty()) {
            visit.result.partitions.push_back(std::move(found));
            continue;
        }
        has_errors |= partition->error() != ErrorCode::None;
        partition->rest();
    }
    return !budget.is_untouched || (has_errors && !visit.wait.knows_errors);
}

void ShareHost::answer(const Group& group, Visit& visit) {
    // Records and errors of a partition are joined by the handler, which prefers the records.
    for (SharePartition* const partition : ready_for(group, visit.wanted)) {
        const ErrorCode error = partition->error();
        if (error != ErrorCode::None) visit.result.partitions.push_back({partition->id(), error});
    }
    visit.reply.send(std::move(visit.result));
}

void ShareHost::open_all(Member& member, Visit& visit) {
    Group& group = *member.group;
    const SharePartitions& wanted = visit.wanted.partitions;
    if (member.opened == wanted && member.opened_after == group.removals) return;
    for (const share::PartitionId& id : *wanted) {
        ErrorCode error = ErrorCode::None;
        if (SharePartition* const partition = open(group, id, error)) {
            partition->add_member(visit.wanted.holder);
        } else {
            visit.result.partitions.push_back({id, error});
        }
    }
    member.opened = visit.result.partitions.empty() ? wanted : nullptr;
    member.opened_after = group.removals;
    visit.result.is_hopeless = visit.result.partitions.size() == wanted->size();
}

void ShareHost::fetch(const ShareFetch& wanted, Wait wait, Reply<Fetched> reply) {
    const auto found = members_.find(wanted.holder);
    if (found == members_.end()) return reply.send({{}, wanted.budget, true});
    Member& member = found->second;
    Visit visit{wanted, wait, {{}, wanted.budget}, std::move(reply)};
    open_all(member, visit);
    if (try_acquire(*member.group, visit) || wait.id == kNoWait || visit.result.is_hopeless) {
        return answer(*member.group, visit);
    }
    const uint64_t arrival = ++last_arrival_;
    member.waits.push_back(arrival);
    arrivals_.emplace(wait.id, arrival);
    waiting_.emplace(arrival, std::move(visit));
    if (member.waits.size() > kWaitingFetchesMax) {
        end_wait(waiting_.at(member.waits.front()).wait.id, true);
    }
}

void ShareHost::end_wait(WaitId id, bool is_urgent) {
    const auto arrival = arrivals_.extract(id);
    if (arrival.empty()) return;
    const auto entry = waiting_.extract(arrival.mapped());
    Visit& visit = entry.mapped();
    visit.result.is_urgent = is_urgent;
    const auto member = members_.find(visit.wanted.holder);
    if (member == members_.end()) return visit.reply.send(std::move(visit.result));
    std::erase(member->second.waits, entry.key());
    answer(*member->second.group, visit);
}

std::vector<uint64_t> ShareHost::waiters_of(const SharePartition& partition) const {
    std::vector<uint64_t> arrivals;
    if (waiting_.empty()) return arrivals;
    for (const share::Holder holder : partition.members()) {
        const auto member = members_.find(holder);
        if (member == members_.end()) continue;
        for (const uint64_t arrival : member->second.waits) {
            if (std::ranges::binary_search(*waiting_.at(arrival).wanted.partitions, partition.id()))
                arrivals.push_back(arrival);
        }
    }
    std::ranges::sort(arrivals);
    return arrivals;
}

void ShareHost::serve_waiters(SharePartition& partition) {
    for (const uint64_t arrival : waiters_of(partition)) {
        const auto found = waiting_.find(arrival);  // an answer may end other waits
        if (found == waiting_.end()) continue;
        Visit& visit = found->second;
        const bool is_deposed = partition.led() == nullptr;
        if (!is_deposed && !partition.has_records() && partition.error() == ErrorCode::None) {
            return partition.rest();
        }
        if (is_deposed || try_acquire(*members_.at(visit.wanted.holder).group, visit)) {
            end_wait(visit.wait.id, is_deposed);
        }
    }
}

}  // namespace millrace::broker
