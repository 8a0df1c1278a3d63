// src/services/tier/tier_read_shards.h: the control shard's side of reads from the store.
//
// The reads run on the read shards (broker/tier_reads.h), each with its own TierReads. This part
// lends them views of replicas, divides the rate among them, and adds up their counts.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "millrace/broker/tier_port.h"
#include "millrace/broker/tier_reads.h"
#include "services/tier/tier_context.h"
#include "services/tier/tier_read_views.h"

namespace millrace::services {

struct TopicReadCounts {
    std::string topic;
    uint64_t requests = 0;
    uint64_t errors = 0;
    uint64_t bytes = 0;
};

/// What a read shard did since its last report.
struct ReadReport {
    std::map<Uuid, TopicReadCounts> counts;
    uint64_t buffer_bytes = 0;  // in use now
    bool is_fetching = false;
};

/// Its calls may come before start() and after stop().
class TierReadShards final : public TierPart {
  public:
    /// A read shard keeps its share of the rate for so long after a report of fetches.
    static constexpr Duration kActiveFor = seconds(2);

    explicit TierReadShards(TierContext& context);

    void fetch(broker::RemoteFetch fetch, Reply<std::vector<broker::RemoteRecords>> reply);
    void find_offset(broker::RemoteLookup lookup, Reply<broker::OffsetLookup> reply);
    void find_replica_start(const broker::ReplicaStartQuery& query,
                            Reply<broker::ReplicaStart> reply);
    void on_catalog(const tiering::PartitionId& id);
    /// Passes the present rate on, if it has changed.
    void share_rate();

    // From the read shard with that index:
    ReplicaView lend(const tiering::PartitionId& id, uint32_t index);
    void take_back(const std::vector<tiering::PartitionId>& ids, uint32_t index);
    void catch_up(const tiering::PartitionId& id);
    void on_report(const ReadReport& report, uint32_t index);
    void on_object_suspect(const tiering::PartitionId& id, Offset offset);
    void on_read_failed(const tiering::PartitionId& id, Offset offset, std::string problem);

    void start() override;
    void stop() override;
    void on_replica(const TierReplica& replica) override;
    void on_replica_gone(const tiering::PartitionId& id) override;
    void add_metrics(std::vector<ServiceMetric>& out) const override;

  private:
    struct Loan {
        std::set<uint32_t> borrowers;  // that have a current view
        std::shared_ptr<const tiering::Catalog> catalog;
    };
    struct Reported {
        uint64_t buffer_bytes = 0;
        Instant active_until{};
    };

    ReadShardSetup setup_of(uint32_t index);
    template <class Work>
    void tell(uint32_t index, Work work);
    template <class Answer, class Work>
    void ask(const tiering::PartitionId& id, Work work, Reply<Answer> reply);
    void outdate(const tiering::PartitionId& id);
    bool hosts_topic(const Uuid& topic_id) const;

    TierContext& context_;
    broker::ReadShards placement_;
    std::vector<Reported> reported_;  // by index
    std::map<tiering::PartitionId, Loan> loans_;
    std::map<Uuid, TopicReadCounts> counts_;
    int64_t shared_rate_ = INT64_MAX;
    int64_t sharers_ = 1;
    bool stopped_ = false;
};

}  // namespace millrace::services
