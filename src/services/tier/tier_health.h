// src/services/tier/tier_health.h: the led partitions whose remote records cannot all be read.
//
// The catalog tells of missing objects and of offsets that no segment has. Readers tell of the
// rest, such as a segment without its key pair or a mounted topic, whose objects are not checked.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "millrace/broker/tier_port.h"
#include "services/tier/tier_context.h"

namespace millrace::services {

class TierContinuations;

class TierHealth final : public TierPart {
  public:
    /// A failed read counts for so long, unless a later one succeeds or an object returns.
    static constexpr Duration kFailureLasts = seconds(30);

    TierHealth(TierContext& context, const TierContinuations& continuations)
        : context_(context), continuations_(continuations) {}

    /// An empty `problem` withdraws the partition's last failure.
    void on_read_failed(const tiering::PartitionId& id, Offset offset, std::string problem);
    /// Another catalog may have taken the place of the old one, with the same revision.
    void on_catalog(const tiering::PartitionId& id) { verdicts_.erase(id); }
    /// Linear in the catalogs that have changed since the last call.
    std::vector<broker::UnreadablePartition> unreadable();

    void on_replica_gone(const tiering::PartitionId& id) override;

  private:
    struct Failure {
        Offset offset;
        std::string problem;
        Instant until;
    };
    struct Verdict {
        /// The catalog's revision, the log start, the local start and the epochs.
        std::tuple<uint64_t, Offset, Offset, std::vector<tiering::EpochEntry>> basis;
        std::string problem;
    };

    std::string problem_of(const TierReplica& replica);
    const std::string& problem_in_catalog(const TierReplica& replica);

    TierContext& context_;
    const TierContinuations& continuations_;
    std::map<tiering::PartitionId, Failure> failures_;
    std::map<tiering::PartitionId, Verdict> verdicts_;
};

}  // namespace millrace::services
