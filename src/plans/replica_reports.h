// src/plans/replica_reports.h: what brokers say about replicas whose move makes no progress.
//
// It uses the service calls log.damage and tier.status. Apache Kafka has neither.
#pragma once

#include "plans/dir_watch.h"

namespace millrace::plans {

class ReplicaReports {
  public:
    /// Asks the brokers of these replicas when that is due, and forgets other replicas.
    void ask(Instant now, std::set<PartitionReplica> wanted, const DirWatch& dirs,
             const ClusterView& view, Calls& calls);
    void answered(const AskService& call);
    /// Adds the throttle configs of the replicas that were wanted last.
    void widen(ViewScope& scope) const;

    /// That the replica's log is damaged, and where.
    std::optional<std::string> damage(int32_t broker, const TopicPartition& partition) const;
    /// That the replica waits for the object store, and why.
    std::optional<std::string> store_wait(int32_t broker, const TopicPartition& partition) const;

    /// Whether ask() makes calls of this kind. They only read.
    static bool is_own_call(const AskService& call);

  private:
    using Texts = std::map<PartitionReplica, std::string>;
    struct Asked {
        Instant at;
        bool has_news = false;
    };

    std::set<PartitionReplica> wanted_;
    std::map<int32_t, Asked> asked_;
    Texts damage_;
    Texts store_waits_;
};

}  // namespace millrace::plans
