// src/plans/replica_reports.cc: what brokers say about replicas whose move makes no progress.
#include "plans/replica_reports.h"

#include <fmt/core.h>

#include <nlohmann/json.hpp>

#include "millrace/base/json_limits.h"
#include "millrace/wire/service_call.h"

namespace millrace::plans {
namespace {

using ReportJson = nlohmann::json;

constexpr const char* kDamageCall = "log.damage";
constexpr const char* kTierCall = "tier.status";
constexpr int kReplicaReportVersion = 1;
constexpr Duration kReportEvery = seconds(10);
/// The same for a broker with a replica that it was not asked about.
constexpr Duration kFirstReportEvery = seconds(3);
constexpr size_t kProblemBytesMax = 300;
constexpr JsonLimits kReplicaReportLimits{wire::kServiceResponseBytesMax, kJsonDepthMax,
                                          kJsonObjectKeysMax};

/// Null if there is no such member.
const ReportJson& report_member(const ReportJson& object, const char* name) {
    static const ReportJson absent;
    const auto found = object.find(name);
    return found == object.end() ? absent : *found;
}

/// The first range of a list, as "offsets 20 to 39".
std::optional<std::string> offsets_text(const ReportJson& ranges) {
    if (!ranges.is_array() || ranges.empty()) return std::nullopt;
    const ReportJson& first = report_member(ranges.front(), "first");
    const ReportJson& last = report_member(ranges.front(), "last");
    if (!first.is_number_integer() || !last.is_number_integer()) return std::nullopt;
    return fmt::format("offsets {} to {}", first.get<int64_t>(), last.get<int64_t>());
}

std::string damage_text(int32_t broker, const ReportJson& replica) {
    const std::string text = fmt::format("broker {} has a damaged log", broker);
    if (const auto offsets = offsets_text(report_member(replica, "unavailable")))
        return fmt::format("{}, and no running replica has {}", text, *offsets);
    if (report_member(replica, "lacksSpace") == true)
        return text + ", and too little disk space to repair it";
    const auto missing = offsets_text(report_member(replica, "missing"));
    return missing ? fmt::format("{} without {}", text, *missing) : text;
}

std::optional<std::string> store_wait_text(int32_t broker, const ReportJson& replica) {
    const ReportJson& problem = report_member(replica, "problem");
    if (!problem.is_string()) return std::nullopt;
    return fmt::format("broker {} waits for the object store ({})", broker,
                       problem.get_ref<const std::string&>().substr(0, kProblemBytesMax));
}

/// The list of replicas in the response. Empty if the broker does not support the call.
ReportJson reported_replicas(const AskService::Response& response, const char* list) {
    const Result<wire::ServiceResponse> found = wire::find_service_response(response.unknown_tags);
    if (found.ok() && found->error == ErrorCode::None &&
        exceeded_json_limit(found->body, kReplicaReportLimits).empty()) {
        ReportJson body = ReportJson::parse(found->body, nullptr, false);
        if (report_member(body, "version") == kReplicaReportVersion &&
            report_member(body, list).is_array())
            return std::move(body[list]);
    }
    return ReportJson::array();
}

std::optional<std::string> text_of_replica(const std::map<PartitionReplica, std::string>& texts,
                                           const PartitionReplica& replica) {
    const auto found = texts.find(replica);
    return found == texts.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace

void ReplicaReports::ask(Instant now, std::set<PartitionReplica> wanted, const DirWatch& dirs,
                         const ClusterView& view, Calls& calls) {
    // A blocking driver would wait for each request to a broker that does not respond.
    std::erase_if(wanted, [&](const PartitionReplica& replica) {
        return !view.living.contains(replica.broker) || dirs.is_silent(replica.broker);
    });
    for (const PartitionReplica& replica : wanted) {
        const auto asked = asked_.find(replica.broker);
        if (asked != asked_.end() && !wanted_.contains(replica)) asked->second.has_news = true;
    }
    wanted_ = std::move(wanted);
    for (Texts* texts : {&damage_, &store_waits_})
        std::erase_if(*texts, [this](const auto& one) { return !wanted_.contains(one.first); });
    std::erase_if(asked_, [now](const auto& one) {
        return now - one.second.at >= (one.second.has_news ? kFirstReportEvery : kReportEvery);
    });
    std::map<int32_t, std::string> topics;  // by broker; empty for all topics
    for (const PartitionReplica& replica : wanted_) {
        std::string& topic = topics.emplace(replica.broker, replica.partition.topic).first->second;
        if (topic != replica.partition.topic) topic.clear();
    }
    for (const auto& [broker, topic] : topics) {
        if (!asked_.emplace(broker, Asked{now}).second) continue;
        for (const char* name : {kDamageCall, kTierCall}) {
            AskService call;
            call.broker = broker;
            call.request.unknown_tags.add(wire::encode_service_request({name, topic}));
            calls.emplace_back(std::move(call));
        }
    }
}

void ReplicaReports::answered(const AskService& call) {
    const auto request = wire::find_service_request(call.request.unknown_tags);
    if (!call.response || !request.ok()) return;
    const bool of_damage = request->name == kDamageCall;
    Texts& texts = of_damage ? damage_ : store_waits_;
    std::erase_if(texts, [&](const auto& one) { return one.first.broker == call.broker; });
    for (const ReportJson& row :
         reported_replicas(*call.response, of_damage ? "damaged" : "replicas")) {
        const ReportJson& topic = report_member(row, "topic");
        const ReportJson& index = report_member(row, "partition");
        if (!topic.is_string() || !index.is_number_integer()) continue;
        PartitionReplica replica{call.broker, {topic.get<std::string>(), index.get<int32_t>()}};
        if (!wanted_.contains(replica)) continue;
        auto text = of_damage ? damage_text(call.broker, row) : store_wait_text(call.broker, row);
        if (text) texts[std::move(replica)] = *std::move(text);
    }
}

void ReplicaReports::widen(ViewScope& scope) const {
    for (const PartitionReplica& replica : wanted_) {
        scope.brokers.insert(replica.broker);
        scope.topics.insert(replica.partition.topic);
    }
}

std::optional<std::string> ReplicaReports::damage(int32_t broker,
                                                  const TopicPartition& partition) const {
    return text_of_replica(damage_, {broker, partition});
}

std::optional<std::string> ReplicaReports::store_wait(int32_t broker,
                                                      const TopicPartition& partition) const {
    return text_of_replica(store_waits_, {broker, partition});
}

bool ReplicaReports::is_own_call(const AskService& call) {
    const auto request = wire::find_service_request(call.request.unknown_tags);
    return request.ok() && (request->name == kDamageCall || request->name == kTierCall);
}

}  // namespace millrace::plans
