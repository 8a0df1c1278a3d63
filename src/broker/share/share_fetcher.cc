// src/broker/share/share_fetcher.cc: asks the shards in turn, then waits at all of them.
#include "broker/share/share_fetcher.h"

#include <algorithm>
#include <map>
#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

void ShareFetcher::start(const ShareFetch& fetch, const ShareCheck& check,
                         MoveFunction<void(std::vector<SharedRecords>)> done) {
    const auto self = shared_from_this();
    split(fetch, check);
    fetch_ = fetch;
    may_wait_ = fetch.deadline > here_.env().clock.now() && !fetch.budget.is_spent();
    if (!may_wait_) {
        fetch_.min_bytes = 0;
    } else if (waits_budget_ != fetch.budget || waits_min_bytes_ != fetch.min_bytes) {
        for (Owner& owner : owners_)
            end_wait(owner);
        waits_budget_ = fetch.budget;
        waits_min_bytes_ = fetch.min_bytes;
    }
    done_ = std::move(done);
    list_turns(!may_wait_);
    ask_next();
}

void ShareFetcher::split(const ShareFetch& fetch, const ShareCheck& check) {
    const auto& topics = here_.image().topics.by_id;
    if (fetch.partitions == split_partitions_ && check.rights.is_same_as(split_rights_) &&
        topics.same_version(split_topics_)) {
        return;
    }
    std::map<ShardId, std::vector<share::PartitionId>> by_shard;
    for (const share::PartitionId& id : *fetch.partitions) {
        if (const ErrorCode error = check.refusal(id); error != ErrorCode::None) {
            refused_.push_back({id, error});
        } else {
            by_shard[here_.shards().owner(id.topic_id, id.index)].push_back(id);
        }
    }
    std::vector<Owner> before = std::exchange(owners_, {});
    for (auto& [shard, ids] : by_shard) {
        const auto known = std::ranges::find(before, shard, &Owner::shard);
        if (known != before.end() && *known->partitions == ids) {
            owners_.push_back(
                {shard, known->partitions, std::exchange(known->wait, ShareHost::kNoWait)});
        } else {
            owners_.push_back(
                {shard, std::make_shared<const std::vector<share::PartitionId>>(std::move(ids))});
        }
    }
    for (Owner& gone : before)
        end_wait(gone);
    split_partitions_ = refused_.empty() ? fetch.partitions : nullptr;
    split_rights_ = check.rights;
    split_topics_ = topics;
}

void ShareFetcher::list_turns(bool also_waiting) {
    const ShardId first = here_.shards().owner(fetch_.first.topic_id, fetch_.first.index);
    const auto start = static_cast<size_t>(
        std::ranges::lower_bound(owners_, first, {}, &Owner::shard) - owners_.begin());
    turns_.clear();
    for (size_t i = owners_.size(); i > 0; --i) {
        const size_t place = (start + i - 1) % owners_.size();
        if (also_waiting || owners_[place].wait == ShareHost::kNoWait) turns_.push_back(place);
    }
}

ShareFetch ShareFetcher::fetch_for(const Owner& owner) const {
    ShareFetch part = fetch_;
    part.partitions = owner.partitions;
    return part;
}

void ShareFetcher::ask_next() {
    // A wait begins with a look, so the last owner needs no other.
    if (may_wait_ && fetch_.budget.is_untouched && turns_.size() <= 1) return wait_at_all();
    if (turns_.empty() || fetch_.budget.is_spent()) return finish();
    const size_t place = turns_.back();
    turns_.pop_back();
    here_.shards().ask<ShareHost::Fetched>(
        owners_[place].shard,
        [asked = fetch_for(owners_[place])](Shard& there, Reply<ShareHost::Fetched> reply) {
            there.shares().fetch(asked, {}, std::move(reply));
        },
        [this, self = shared_from_this(), place](ShareHost::Fetched fetched) {
            Owner& owner = owners_[place];
            owner.found = std::move(fetched.partitions);
            owner.empty_looks =
                owner.found.empty() ? std::min(owner.empty_looks + 1, kEmptyLooksMax) : 0;
            fetch_.budget = fetched.budget;
            ask_next();
        });
}

void ShareFetcher::wait_at_all() {
    if (owners_.empty()) return finish();
    may_wait_ = false;
    is_waiting_ = true;
    if (!turns_.empty()) wait_at(owners_[turns_.back()]);
    for (size_t i = 0; is_waiting_ && i < owners_.size(); ++i) {
        if (owners_[i].wait == ShareHost::kNoWait && !owners_[i].is_hopeless) wait_at(owners_[i]);
    }
    if (is_waiting_) timer_.arm(here_.env().timers, fetch_.deadline, [this] { on_deadline(); });
}

void ShareFetcher::wait_at(Owner& owner) {
    owner.wait = here_.shares().next_wait_id();
    here_.shards().ask<ShareHost::Fetched>(
        owner.shard,
        [asked = fetch_for(owner), wait = ShareHost::Wait{owner.wait, !owner.found.empty()}](
            Shard& there, Reply<ShareHost::Fetched> reply) {
            there.shares().fetch(asked, wait, std::move(reply));
        },
        [this, self = shared_from_this(), shard = owner.shard, wait = owner.wait](
            ShareHost::Fetched fetched) { on_waited(shard, wait, std::move(fetched)); });
}

void ShareFetcher::on_waited(ShardId shard, ShareHost::WaitId wait, ShareHost::Fetched fetched) {
    const auto owner = std::ranges::lower_bound(owners_, shard, {}, &Owner::shard);
    const bool is_current = owner != owners_.end() && owner->wait == wait;
    if (is_current) owner->wait = ShareHost::kNoWait;
    if (!is_current || !is_waiting_)
        return return_records(here_, fetch_.holder, fetched.partitions);
    owner->found = std::move(fetched.partitions);
    owner->is_hopeless = fetched.is_hopeless;
    if (!fetched.budget.is_untouched || fetched.is_urgent ||
        std::ranges::all_of(owners_, &Owner::is_hopeless)) {
        return finish();
    }
    // Some partitions have errors, which the response will have. The others may still get records.
    if (!owner->is_hopeless) wait_at(*owner);
}

void ShareFetcher::wait_at_idle_owners() {
    fetch_.budget = waits_budget_;
    for (Owner& owner : owners_) {
        if (owner.empty_looks < kEmptyLooksMax || owner.shard == here_.shards().here()) continue;
        owner.empty_looks = 0;
        if (owner.wait == ShareHost::kNoWait) wait_at(owner);
    }
}

void ShareFetcher::on_deadline() {
    const auto self = shared_from_this();
    is_waiting_ = false;
    if (std::exchange(fetch_.min_bytes, 0) <= 1) return finish();
    list_turns(true);
    ask_next();
}

void ShareFetcher::end_wait(Owner& owner) {
    const ShareHost::WaitId wait = std::exchange(owner.wait, ShareHost::kNoWait);
    if (wait == ShareHost::kNoWait) return;
    here_.shards().tell(owner.shard, [wait](Shard& there) { there.shares().end_wait(wait); });
}

void ShareFetcher::finish() {
    is_waiting_ = false;
    timer_.cancel();
    std::vector<SharedRecords> all = std::exchange(refused_, {});
    for (Owner& owner : owners_) {
        // A wait that knows of errors would not tell the next fetch of them.
        if (!keeps_waits_ || !owner.found.empty() || owner.shard == here_.shards().here())
            end_wait(owner);
        std::ranges::move(owner.found, std::back_inserter(all));
        owner.found.clear();
        owner.is_hopeless = false;
    }
    if (keeps_waits_ && may_wait_) wait_at_idle_owners();
    // A pipelined fetch may start inside `done`, while a caller of this method still goes on.
    is_ending_ = true;
    std::exchange(done_, nullptr)(std::move(all));
    is_ending_ = false;
}

}  // namespace millrace::broker
