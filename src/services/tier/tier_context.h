// src/services/tier/tier_context.h: what the parts of the tier service share.
//
// The parts run on the control shard. The context outlives its parts. References to replicas and
// catalogs are valid during one event only: keep a PartitionId or a segment's id instead.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/broker/tier_requests.h"
#include "millrace/env/async_objects.h"
#include "millrace/services/service.h"
#include "millrace/tiering/catalog.h"
#include "millrace/tiering/records.h"

namespace millrace::broker {
struct TopicSettings;
}

namespace millrace::services {

class TierPace;

/// A replica of a tiered topic that this node hosts.
struct TierReplica {
    tiering::RemotePartition name;
    /// As the partition last reported it. The log may have grown since. The replica leaves the
    /// table when tiering is switched off.
    broker::ReplicaState state;
    std::shared_ptr<const broker::TopicSettings> settings;  // never null
    /// Never null. Decide nothing by it unless `ready`.
    const tiering::Catalog* catalog = nullptr;
    /// The catalog has all records that were committed when the replica came.
    bool ready = false;
    /// The end of the unbroken chain from the local start; none unless `ready`.
    tiering::TieredEnd tiered_end;
    /// A topic of another cluster: its objects are only read, and it has no records.
    bool mounted = false;
    /// Has the objects. Never null. Holding the pointer keeps a mounted topic's store open.
    std::shared_ptr<env::AsyncObjectStore> store;
    /// For the keys of objects. It differs from `name` only if `mounted`.
    tiering::RemotePartition stored_as;
    /// Why this follower's last attempt to start behind the remote segments failed, and when.
    std::string start_problem{};
    Instant start_failed_at{};

    tiering::Lineage lineage() const { return {state.epochs, state.log_end}; }
};

/// A partition whose records are in a partition of the metadata topic that this node leads.
struct LedCatalog {
    const tiering::RemotePartition& name;
    const tiering::Catalog& catalog;  // not empty
};

enum class WriteOutcome : uint8_t {
    Accepted,  // it was read back, and the catalog took it or had that state already
    Dropped,   // it was read back, and the catalog refused it: unknown id, or a later state
    Failed,    // not within kTierWriteTimeout; it may still arrive
};
inline constexpr Duration kTierWriteTimeout = seconds(30);

/// One job of the tier service. Its calls never come from inside a call to the context.
class TierPart {
  public:
    virtual ~TierPart() = default;
    /// The node is unfenced. Replicas may have been reported before; they are reported again after
    /// this call. No other method but serves() is called before it.
    virtual void start() {}
    /// Cancels timers and requests. No call follows, and no callback of the context.
    virtual void stop() {}
    virtual void on_image(const metadata::Changes& /*changes*/) {}
    /// The replica came, or one of its fields or its catalog changed.
    virtual void on_replica(const TierReplica& /*replica*/) {}
    /// It is no longer in the table.
    virtual void on_replica_gone(const tiering::PartitionId& /*id*/) {}
    /// A partition of the metadata topic that this node leads has caught up, or has new records.
    virtual void on_led_catalogs(PartitionIndex /*metadata_partition*/) {}

    /// As in Service.
    virtual bool serves(std::string_view /*name*/) const { return false; }
    // NOLINTNEXTLINE(performance-unnecessary-value-param): overriders keep both
    virtual void on_call(ServiceCall /*call*/, Respond /*respond*/) {}
    virtual void add_metrics(std::vector<ServiceMetric>& /*out*/) const {}
};

class TierContext {
  public:
    virtual ~TierContext() = default;

    virtual broker::Shard& shard() = 0;
    virtual broker::ClusterClient& cluster() = 0;
    virtual env::AsyncObjects& objects() = 0;
    /// The cluster's own store.
    virtual env::AsyncObjectStore& store() = 0;
    virtual TierPace& pace() = 0;
    virtual Uuid random_id() = 0;

    virtual const std::map<tiering::PartitionId, TierReplica>& replicas() const = 0;
    const TierReplica* replica(const tiering::PartitionId& id) const {
        const auto found = replicas().find(id);
        return found == replicas().end() ? nullptr : &found->second;
    }
    /// Why a replica that is not ready waits, for operators.
    virtual std::string why_not_ready(const TierReplica& replica) const = 0;
    /// The catalog of a ready replica has every record that was committed before this time.
    virtual std::optional<Instant> catalog_complete_at(const tiering::PartitionId& id) const = 0;
    /// Moves that time to the present as soon as possible. The parts then get on_replica().
    virtual void catch_up(const tiering::PartitionId& id) = 0;
    /// A read has found an object of the segment with this offset missing or damaged.
    virtual void on_object_suspect(const tiering::PartitionId& id, Offset offset) = 0;
    /// A client's read has failed at this offset. With an empty `problem`, one has passed it since.
    virtual void on_read_failed(const tiering::PartitionId& id, Offset offset,
                                std::string problem) = 0;

    /// Appends the record to the metadata topic. Records of one partition are appended in the order
    /// of the calls. `done` runs once in a later event, after the catalog has the record. It is
    /// Failed at once unless the partition is in replicas() or its catalog is led here.
    virtual void write(tiering::SegmentRecord record, MoveFunction<void(WriteOutcome)> done) = 0;

    /// The partitions of the metadata topic that this node leads, and has read to their end.
    virtual std::vector<PartitionIndex> led_metadata_partitions() const = 0;
    /// Whether this node leads that partition in the shard's image.
    virtual bool leads_metadata_partition(PartitionIndex metadata_partition) const = 0;
    /// The catalogs in one of led_metadata_partitions(), also those of deleted topics.
    virtual void for_each_led_catalog(
        PartitionIndex metadata_partition,
        const std::function<void(const LedCatalog&)>& visit) const = 0;
    /// Of a replica or of a led partition; null if this node keeps none.
    virtual const tiering::Catalog* catalog_of(const tiering::PartitionId& id) const = 0;
};

}  // namespace millrace::services
