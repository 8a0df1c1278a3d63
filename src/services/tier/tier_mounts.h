// src/services/tier/tier_mounts.h: read-only topics whose segments belong to another cluster.
//
// Every replica lists its partition's manifests and makes a catalog of them. The leader's log stays
// empty, and begins anew at the end of the catalog. Followers begin there as new replicas do.
// It also serves the call tier.find: src/tiering/FORMATS.md.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/env/timers.h"
#include "services/tier/tier_context.h"

namespace millrace::services {

class TierMounts final : public TierPart {
  public:
    /// `on_catalog` runs when a replica's catalog is new or has changed.
    TierMounts(TierContext& context, std::function<void(const tiering::PartitionId&)> on_catalog);
    ~TierMounts() override;

    /// Sets the replica's `store` and `stored_as`. Called once, before the replica is reported.
    void attach(TierReplica& replica);
    /// Null until the first listing is complete.
    const tiering::Catalog* catalog_of(const tiering::PartitionId& id) const;
    std::string problem_of(const tiering::PartitionId& id) const;
    /// Lists again soon: the leader has a segment that this replica does not know.
    void hurry(const tiering::PartitionId& id);

    void stop() override;
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override;
    bool serves(std::string_view name) const override;
    void on_call(ServiceCall call, Respond respond) override;
    void add_metrics(std::vector<ServiceMetric>& out) const override;

  private:
    struct Mount;
    struct Search;

    void scan_at(Mount& mount, Instant when);
    void start_scans();
    void list(Mount& mount, std::string page);
    void get_manifests(Mount& mount);
    void on_manifest(Mount& mount, const std::string& key, const env::ObjectResponse& response,
                     const Buffer& data);
    void end_scan(Mount& mount, bool complete);
    void advance(Mount& mount);
    void begin_log(Mount& mount, broker::BeginLogs::Part part);
    void on_advanced(Mount& mount, const std::string& problem);
    void search(uint64_t id, std::string page);

    TierContext& context_;
    std::function<void(const tiering::PartitionId&)> on_catalog_;
    std::map<std::string, std::weak_ptr<env::AsyncObjectStore>> stores_;  // by URL
    std::map<tiering::PartitionId, std::unique_ptr<Mount>> mounts_;
    std::deque<tiering::PartitionId> due_;
    size_t scans_ = 0;  // in progress
    std::map<uint64_t, std::unique_ptr<Search>> searches_;
    uint64_t next_search_ = 0;
    Lifetime alive_;
};

}  // namespace millrace::services
