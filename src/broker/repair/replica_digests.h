// src/broker/repair/replica_digests.h: compares each scrub's digest with those of other replicas.
//
// Each broker scrubs at its own time, and keeps the last digest of each log in memory. So two
// digests that disagree are only a suspicion, which the leader settles with new ones.
// Owner: the LogRepair of the control shard.
#pragma once

#include <map>

#include "broker/repair/content_checks.h"
#include "broker/repair/digest_reads.h"

namespace millrace::broker {

class ReplicaDigests {
  public:
    using Key = std::pair<Uuid, PartitionIndex>;
    /// Half a KiB for each log.
    static constexpr int32_t kScrubbedBucketsMax = 64;
    /// Under way to one broker. Further logs are not compared with it in this pass.
    static constexpr size_t kCallsMax = 256;

    ReplicaDigests(Shard& control, LogHealth& health);
    ~ReplicaDigests() { alive_.end(); }
    ReplicaDigests(const ReplicaDigests&) = delete;
    ReplicaDigests& operator=(const ReplicaDigests&) = delete;

    void on_scrubbed(const Key& key, std::optional<storage::LogDigest> digest);
    /// After each scrub, also of a log without local records. See storage/log_prefix.h.
    void compare_prefixes(const Key& key);
    /// Drops the digests of replicas that this broker no longer has.
    void on_pass_ended();
    DigestResponse answer(const DigestRequest& request);
    ContentCheck check(const Key& key, int64_t id) { return urgent_checks_.ask(key, id); }
    const ContentCheckCounts& counts() const { return counts_; }

  private:
    void call(NodeId replica, const DigestRequest& request);
    void compare(const Key& key, const storage::LogDigest& other);
    bool is_reported(const Key& key) const;
    void suspect(const Key& key);

    Shard& shard_;
    LogHealth& health_;
    std::map<Key, storage::LogDigest> scrubbed_;
    std::map<NodeId, size_t> calls_;
    ContentCheckCounts counts_;
    ContentCheckCounts prefix_counts_;  // apart, because the digests count the same pairs
    int64_t bytes_per_second_;
    DigestReads paced_reads_;
    DigestReads urgent_reads_;
    ContentChecks paced_checks_;
    ContentChecks urgent_checks_;
    ContentChecks prefix_checks_;
    Lifetime alive_;
};

}  // namespace millrace::broker
