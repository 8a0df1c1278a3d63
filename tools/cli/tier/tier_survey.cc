// tools/cli/tier/tier_survey.cc: asks all brokers about their tiered replicas, and joins the
// responses.
#include "cli/tier/tier_survey.h"

#include <algorithm>
#include <set>
#include <utility>

#include "cli/client/config_request.h"
#include "cli/client/service_call.h"
#include "millrace/base/text.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

/// For each broker. A hung one must not use up the time of the others.
constexpr int kTierStatusWaitMs = 2'000;
/// Shorter waits are part of normal operation.
constexpr int64_t kUploadWaitMsMax = 60'000;

struct UploadWaitText {
    const char* cause;
    const char* fix;
};

UploadWaitText upload_wait_text(tiering::UploadWait wait) {
    using Wait = tiering::UploadWait;
    constexpr const char* kFaster =
        "Check the store's speed, remote.log.manager.copy.max.bytes.per.second and "
        "remote.log.manager.copier.thread.pool.size.";
    switch (wait) {
        case Wait::None: return {"", ""};
        case Wait::Uploading: return {"an upload is in progress", kFaster};
        case Wait::Queued: return {"other uploads of the broker go first", kFaster};
        case Wait::CopyLag: return {"remote.copy.lag.* delays the upload", ""};
        case Wait::CopyDisabled: return {"remote.log.copy.disable is true", ""};
        case Wait::Uncommitted:
            return {"the high watermark does not advance", "Check the replicas: millrace health"};
        case Wait::OpenTransaction:
            return {"a transaction is open", "Find it: millrace txn find-hanging"};
        case Wait::Metadata:
            return {"__remote_log_metadata cannot be read or written",
                    "Check its replicas, and the brokers' ACLs for it: millrace topic "
                    "describe __remote_log_metadata"};
        case Wait::Store:
            return {"the store failed",
                    "On the leader's machine, run: millrace tier check -c FILE"};
        case Wait::Damaged:
            return {"a local segment is damaged",
                    "On the leader's machine, run: millrace log verify"};
        case Wait::Unknown: break;
    }
    return {"a reason that this release does not know",
            "Use the millrace command of the brokers' release."};
}

void ask_broker_for_tiers(Client& client, int32_t broker, const std::string& topic,
                          TierSurvey& survey) {
    const auto response = call_service(client, broker, {std::string(tiering::kStatusCall), topic});
    if (!response) return survey.foreign_brokers.push_back(broker);
    if (response->error == ErrorCode::BrokerNotAvailable) {
        return survey.silent_brokers.push_back(broker);
    }
    check_error(wire_error(response->error), response->body, "the status of tiered storage");
    Result<tiering::StatusReport> report = tiering::decode_status(response->body);
    if (!report.ok()) {
        throw Failure{kFailed, report.status().message(),
                      "Use the millrace command of the brokers' release."};
    }
    survey.brokers[broker] = *std::move(report);
}

/// The configs also name the topics that are only on other kinds of broker, or offline.
void add_configured_tiers(Client& client, const wire::MetadataResponse& cluster, int32_t broker,
                          std::set<std::string>& tiered) {
    std::vector<std::string> names;
    for (const auto& topic : cluster.topics) {
        if (topic.name && !topic.is_internal && !tiered.contains(*topic.name)) {
            names.push_back(*topic.name);
        }
    }
    if (names.empty()) return;
    const auto response = client.ask_node<wire::DescribeConfigsResponse>(
        broker, configs_request(kTopicResource, std::move(names), {"remote.storage.enable"}));
    for (const auto& result : response.results) {
        for (const auto& entry : result.configs) {
            if (says_true(entry.value.value_or(""))) tiered.insert(result.resource_name);
        }
    }
}

void take_tier_reports(std::map<std::string, TieredTopic>& topics, TierSurvey& survey) {
    for (auto& [broker, report] : survey.brokers) {
        for (tiering::ReplicaStatus& replica : std::exchange(report.replicas, {})) {
            const auto topic = topics.find(replica.topic);
            const auto index = static_cast<size_t>(replica.partition);
            if (topic == topics.end() || index >= topic->second.partitions.size()) continue;
            TieredPartition& partition = topic->second.partitions[index];
            partition.replica_bytes += replica.local_bytes;
            replica.leader = replica.leader && broker == partition.leader;
            if (replica.leader || !partition.status) partition.status = std::move(replica);
        }
    }
}

}  // namespace

const char* tier_state_name(TierState state) {
    constexpr const char* kNames[] = {"ok", "unknown", "waiting", "failing"};
    return kNames[static_cast<size_t>(state)];
}

TierState TieredPartition::state() const {
    if (!status || !status->leader) return TierState::Unknown;
    if (!status->catalog_ready) return TierState::Waiting;
    if (!status->problem.empty()) return TierState::Failing;
    const bool can_be_helped = *upload_wait_text(status->wait).fix != '\0';
    return can_be_helped && status->waiting_ms > kUploadWaitMsMax ? TierState::Waiting
                                                                  : TierState::Ok;
}

std::string TieredPartition::cause() const {
    if (state() == TierState::Unknown) {
        return leader < 0 ? "the partition has no leader" : "its leader did not report";
    }
    if (!status->problem.empty()) return status->problem;
    return upload_wait_text(status->catalog_ready ? status->wait : tiering::UploadWait::Metadata)
        .cause;
}

std::string TieredPartition::fix() const {
    if (state() < TierState::Waiting) return {};
    if (!status->fix.empty()) return status->fix;
    if (!status->catalog_ready) return upload_wait_text(tiering::UploadWait::Metadata).fix;
    const std::string usual = upload_wait_text(status->wait).fix;
    return usual.empty() ? upload_wait_text(tiering::UploadWait::Store).fix : usual;
}

TierState TieredTopic::state() const {
    TierState worst = TierState::Ok;
    for (const TieredPartition& partition : partitions)
        worst = std::max(worst, partition.state());
    return worst;
}

int64_t TieredTopic::sum(int64_t tiering::ReplicaStatus::*figure) const {
    int64_t total = 0;
    for (const TieredPartition& partition : partitions)
        total += partition.status ? (*partition.status).*figure : 0;
    return total;
}

int64_t TieredTopic::replica_bytes() const {
    int64_t total = 0;
    for (const TieredPartition& partition : partitions)
        total += partition.replica_bytes;
    return total;
}

int64_t TieredTopic::count(TierState state) const {
    return std::count_if(partitions.begin(), partitions.end(),
                         [state](const TieredPartition& one) { return one.state() == state; });
}

TierSurvey survey_tiers(Client& client, const std::optional<std::string>& topic) {
    if (topic) client.topic(*topic);  // fails with the names of similar topics
    const wire::MetadataResponse cluster =
        client.metadata(topic ? std::optional(std::vector{*topic}) : std::nullopt);
    TierSurvey survey;
    const int limit_ms = client.timeout_ms();
    for (const auto& broker : cluster.brokers) {
        client.renew(client.broker_timeout_ms(std::min(limit_ms, kTierStatusWaitMs)));
        try {
            ask_broker_for_tiers(client, broker.node_id, topic.value_or(""), survey);
        } catch (const Failure& failure) {
            if (failure.exit_code != kNoConnection) throw;
            client.forget_connections();
            survey.silent_brokers.push_back(broker.node_id);
        }
    }
    client.renew();

    std::set<std::string> tiered;
    for (const auto& [broker, report] : survey.brokers) {
        for (const tiering::ReplicaStatus& replica : report.replicas)
            tiered.insert(replica.topic);
    }
    if (!survey.brokers.empty()) {
        add_configured_tiers(client, cluster, survey.brokers.begin()->first, tiered);
    } else if (!survey.foreign_brokers.empty()) {
        add_configured_tiers(client, cluster, survey.foreign_brokers.front(), tiered);
    }
    std::map<std::string, TieredTopic> topics;
    for (const auto& one : cluster.topics) {
        if (!one.name || !tiered.contains(*one.name)) continue;
        TieredTopic& found = topics[*one.name];
        found.name = *one.name;
        for (const auto& partition : one.partitions)
            found.partitions.push_back({partition.partition_index, partition.leader_id});
        std::sort(found.partitions.begin(), found.partitions.end(),
                  [](const auto& a, const auto& b) { return a.index < b.index; });
    }
    take_tier_reports(topics, survey);
    for (auto& [name, found] : topics)
        survey.topics.push_back(std::move(found));
    return survey;
}

}  // namespace millrace::cli
