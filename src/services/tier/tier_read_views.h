// src/services/tier/tier_read_views.h: a read shard's copies of what reads need of a replica.
//
// The control shard lends a view when it is first needed, and says when it is outdated. Reads of
// an unchanged replica therefore send no message to the control shard.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/env/async_objects.h"
#include "millrace/tiering/catalog.h"

namespace millrace::broker {
class Shard;
}

namespace millrace::services {

class TierReadShards;

/// The fields are those of TierReplica.
struct ReplicaView {
    tiering::RemotePartition name;
    tiering::RemotePartition stored_as;
    Offset log_start;
    bool mounted = false;
    std::string mount_url;
    /// Null: the replica is unknown or not ready, and no other field is set.
    std::shared_ptr<const tiering::Catalog> catalog;
    std::optional<Instant> complete_at;  // TierContext::catalog_complete_at()

    // Set by the read shard:
    std::shared_ptr<env::AsyncObjectStore> store;
    uint64_t serial = 0;  // of the request that brought it
};

/// What a read shard is constructed with.
struct ReadShardSetup {
    env::AsyncObjects* objects = nullptr;
    TierReadShards* home = nullptr;  // only for the control shard, while Shard::tier is set there
    uint32_t index = 0;
    uint64_t buffer_bytes = 0;
};

class ReplicaViews {
  public:
    static constexpr Duration kIdleMax = seconds(10);

    ReplicaViews(broker::Shard& shard, const ReadShardSetup& setup,
                 std::function<void(uint64_t call)> wake);

    /// Null: it is on its way, and `call` is woken. The pointer is valid during one event.
    const ReplicaView* current(const tiering::PartitionId& id, uint64_t call);
    /// The last view that was ready, even if it is outdated. May be null.
    const ReplicaView* last(const tiering::PartitionId& id) const;
    /// Views that are requested from now on have a higher serial.
    uint64_t serial() const { return serial_; }
    void outdate(const tiering::PartitionId& id);
    /// Asks for a catalog with all that is committed now. The view is outdated when there is one.
    void catch_up(const tiering::PartitionId& id);
    /// Returns idle views to the control shard.
    void expire();
    bool empty() const { return entries_.empty(); }
    void stop() { alive_.end(); }

  private:
    struct Entry {
        ReplicaView view;
        bool is_current = false;
        bool is_requested = false;
        Instant used;
        std::vector<uint64_t> calls;
    };

    void request(const tiering::PartitionId& id);
    void on_view(const tiering::PartitionId& id, ReplicaView view);
    std::shared_ptr<env::AsyncObjectStore> store_of(const ReplicaView& view);

    broker::Shard& shard_;
    ReadShardSetup setup_;
    std::function<void(uint64_t)> wake_;
    std::shared_ptr<env::AsyncObjectStore> own_store_;
    std::map<std::string, std::weak_ptr<env::AsyncObjectStore>> mounted_stores_;
    std::map<tiering::PartitionId, Entry> entries_;
    uint64_t serial_ = 0;
    Lifetime alive_;
};

}  // namespace millrace::services
