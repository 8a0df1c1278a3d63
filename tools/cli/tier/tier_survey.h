// tools/cli/tier/tier_survey.h: asks all brokers about their tiered replicas, and joins the
// responses.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "millrace/tiering/status.h"

namespace millrace::cli {

/// The worst last.
enum class TierState : uint8_t {
    Ok,
    Unknown,  // its leader did not report
    Waiting,  // closed segments have waited for long and not by a config, or no catalog
    Failing,  // the last upload or deletion failed
};
const char* tier_state_name(TierState state);

struct TieredPartition {
    int32_t index = 0;
    int32_t leader = -1;
    /// The leader's report, or else a follower's.
    std::optional<tiering::ReplicaStatus> status{};
    int64_t replica_bytes = 0;  // local bytes of all replicas that reported

    TierState state() const;
    /// Why closed segments are not uploaded; empty if none waits.
    std::string cause() const;
    /// Empty if nothing is to be done.
    std::string fix() const;
};

struct TieredTopic {
    std::string name;
    std::vector<TieredPartition> partitions;  // by index

    TierState state() const;
    /// Over the partitions that have a report.
    int64_t sum(int64_t tiering::ReplicaStatus::*figure) const;
    int64_t replica_bytes() const;
    int64_t count(TierState state) const;
};

struct TierSurvey {
    std::vector<TieredTopic> topics;                   // by name
    std::map<int32_t, tiering::StatusReport> brokers;  // those that reported, without replicas
    std::vector<int32_t> silent_brokers;
    /// Apache Kafka, an older release, or a broker without remote.log.storage.system.enable.
    std::vector<int32_t> foreign_brokers;
};

/// Covers all topics that the user may describe, or only `topic`.
TierSurvey survey_tiers(Client& client, const std::optional<std::string>& topic);

}  // namespace millrace::cli
