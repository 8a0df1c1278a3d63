// src/services/tier/tier_reads.h: the reads from the store that one read shard performs.
//
// It gives each request its jobs (tier_read_jobs.h), a deadline and a share of the fetch quota.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/broker/tier_port.h"
#include "millrace/broker/tier_reads.h"
#include "services/tier/tier_read_views.h"

namespace millrace::services {

class ReadJob;
class TierLoader;

/// Its calls may come after stop().
class TierReads final : public broker::RemoteReadPort {
  public:
    /// Partitions of one Fetch that are read at once. The others come back empty.
    static constexpr size_t kFetchJobsMax = 64;
    static constexpr size_t kStalledJobsMax = 256;
    /// Look-ups and replica starts that run at once. The others wait in order.
    static constexpr size_t kLookupsMax = 32;
    /// Limits a client's TimeoutMs, unless remote.list.offsets.request.timeout.ms is longer.
    static constexpr Duration kLookupTimeoutMax = seconds(60);
    static constexpr Duration kReplicaStartTimeout = seconds(3);
    /// Bytes that have arrived are checked and sent even so long after a deadline.
    static constexpr Duration kComputeGrace = seconds(1);

    TierReads(broker::Shard& shard, const ReadShardSetup& setup);
    ~TierReads() override;

    void fetch(broker::RemoteFetch fetch, Reply<std::vector<broker::RemoteRecords>> reply) override;
    void find_offset(broker::RemoteLookup lookup, Reply<broker::OffsetLookup> reply);
    void find_replica_start(const broker::ReplicaStartQuery& query,
                            Reply<broker::ReplicaStart> reply);

    void stop();
    void outdate(const tiering::PartitionId& id);
    /// The node's rate (TierPace::yield_rate) or quota is divided among so many read shards.
    void set_share(int64_t yield_rate, int64_t sharers);

  private:
    struct Call;
    struct FetchCall;
    template <class Job, class Answer>
    struct LookupCall;

    void begin(std::unique_ptr<Call> call);
    void adopt(Call& call, std::shared_ptr<ReadJob> job);
    void advance(uint64_t id);
    void end(uint64_t id);
    void admit_lookups();
    /// The bytes that the fetch quota allows now. Otherwise 0, and `free_at` says until when.
    int64_t quota_allowance(Instant& free_at);

    broker::Shard& shard_;
    std::unique_ptr<TierLoader> loader_;
    std::map<uint64_t, std::unique_ptr<Call>> calls_;  // one for each request that waits
    uint64_t last_call_ = 0;
    std::deque<uint64_t> queued_lookups_;
    size_t running_lookups_ = 0;
    bool admitting_ = false;
    bool stopped_ = false;
    int64_t yield_rate_ = INT64_MAX;
    int64_t sharers_ = 1;
    double quota_debt_ = 0;  // bytes, as of `quota_at_`; negative: saved up
    Instant quota_at_;
    Lifetime alive_;
};

}  // namespace millrace::services
