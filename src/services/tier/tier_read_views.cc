// src/services/tier/tier_read_views.cc: borrows views from the control shard, and opens their
// stores.
#include "services/tier/tier_read_views.h"

#include <algorithm>
#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "services/tier/tier_read_shards.h"

namespace millrace::services {

ReplicaViews::ReplicaViews(broker::Shard& shard, const ReadShardSetup& setup,
                           std::function<void(uint64_t)> wake)
    : shard_(shard), setup_(setup), wake_(std::move(wake)) {}

const ReplicaView* ReplicaViews::current(const tiering::PartitionId& id, uint64_t call) {
    Entry& entry = entries_[id];
    entry.used = shard_.env().clock.now();
    if (!entry.is_current && !std::exchange(entry.is_requested, true)) request(id);
    if (entry.is_current) return &entry.view;
    if (std::ranges::find(entry.calls, call) == entry.calls.end()) entry.calls.push_back(call);
    return nullptr;
}

const ReplicaView* ReplicaViews::last(const tiering::PartitionId& id) const {
    const auto found = entries_.find(id);
    return found == entries_.end() || !found->second.view.catalog ? nullptr : &found->second.view;
}

void ReplicaViews::outdate(const tiering::PartitionId& id) {
    if (const auto found = entries_.find(id); found != entries_.end())
        found->second.is_current = false;
}

void ReplicaViews::catch_up(const tiering::PartitionId& id) {
    shard_.shards().tell(broker::kControlShard, [home = setup_.home, id](broker::Shard& control) {
        if (control.tier != nullptr) home->catch_up(id);
    });
}

void ReplicaViews::request(const tiering::PartitionId& id) {
    shard_.shards().call<ReplicaView>(
        broker::kControlShard,
        [setup = setup_, id](broker::Shard& control) {
            return control.tier == nullptr ? ReplicaView{} : setup.home->lend(id, setup.index);
        },
        [this, alive = alive_.watch(), id, serial = ++serial_](ReplicaView view) {
            view.serial = serial;
            if (alive) on_view(id, std::move(view));
        });
}

void ReplicaViews::on_view(const tiering::PartitionId& id, ReplicaView view) {
    if (view.catalog) view.store = store_of(view);
    if (!view.store) view.catalog = nullptr;
    Entry& entry = entries_.at(id);
    // A store must not end inside its own callback.
    if (entry.view.store.use_count() == 1)
        shard_.env().timers.post([store = std::move(entry.view.store)] {});
    entry.view = std::move(view);
    entry.is_current = true;
    entry.is_requested = false;
    for (const uint64_t call : std::exchange(entry.calls, {}))
        wake_(call);
}

std::shared_ptr<env::AsyncObjectStore> ReplicaViews::store_of(const ReplicaView& view) {
    if (!view.mounted) {
        if (!own_store_) own_store_ = setup_.objects->open_own();
        return own_store_;
    }
    std::erase_if(mounted_stores_, [](const auto& pair) { return pair.second.expired(); });
    std::shared_ptr<env::AsyncObjectStore> store = mounted_stores_[view.mount_url].lock();
    if (store) return store;
    if (auto opened = setup_.objects->open(view.mount_url); opened.ok()) store = *std::move(opened);
    mounted_stores_[view.mount_url] = store;
    return store;
}

void ReplicaViews::expire() {
    const Instant now = shard_.env().clock.now();
    std::vector<tiering::PartitionId> idle;
    for (const auto& [id, entry] : entries_) {
        if (!entry.is_requested && now - entry.used >= kIdleMax) idle.push_back(id);
    }
    if (idle.empty()) return;
    for (const tiering::PartitionId& id : idle)
        entries_.erase(id);
    shard_.shards().tell(broker::kControlShard,
                         [setup = setup_, idle = std::move(idle)](broker::Shard& control) {
                             if (control.tier != nullptr) setup.home->take_back(idle, setup.index);
                         });
}

}  // namespace millrace::services
