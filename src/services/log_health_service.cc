// src/services/log_health_service.cc: authorizes the calls about logs, and renders their state.
#include "millrace/services/log_health_service.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "millrace/broker/content_check.h"
#include "millrace/broker/log_health.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/tier_port.h"
#include "millrace/env/clock.h"

namespace millrace::services {

namespace {

/// Of each list in a status.
constexpr size_t kLogStatusItemsMax = 1000;

nlohmann::json offset_ranges_json(const std::vector<broker::DamagedReplica::Range>& ranges) {
    nlohmann::json list = nlohmann::json::array();
    for (const auto& range : ranges)
        list.push_back({{"first", range.first}, {"last", range.last}});
    return list;
}

nlohmann::json broker_ids_json(const std::vector<NodeId>& ids) {
    nlohmann::json list = nlohmann::json::array();
    for (const NodeId id : ids)
        list.push_back(id.value);
    return list;
}

std::string log_json_text(const nlohmann::json& value) {
    return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

/// Null unless the body has a topic, a partition and these numbers.
nlohmann::json partition_order(const ServiceCall& call,
                               std::initializer_list<const char*> numbers) {
    constexpr size_t kBodyBytesMax = 1000;
    nlohmann::json body = nlohmann::json::parse(call.body.substr(0, kBodyBytesMax), nullptr, false);
    const auto is_number = [&](const char* key, uint64_t most = INT64_MAX) {
        return body[key].is_number_unsigned() && body[key].get<uint64_t>() <= most;
    };
    const bool is_valid = body.is_object() && body["version"] == 1 && body["topic"].is_string() &&
                          is_number("partition", INT32_MAX) &&
                          std::ranges::all_of(numbers, is_number);
    return is_valid ? body : nlohmann::json();
}

nlohmann::json content_check_json(const broker::ContentCheck& check) {
    using State = broker::ContentCheck::State;
    nlohmann::json all{{"version", 1}, {"leftOut", nlohmann::json::array()}};
    if (!check.warnings.empty()) all["warnings"] = check.warnings;
    for (const auto& [id, reason] : check.left_out)
        all["leftOut"].push_back({{"broker", id.value}, {"reason", reason}});
    if (check.state == State::Running) {
        all.update({{"result", "running"}, {"percent", check.percent}});
    } else if (check.state == State::NotCompared) {
        all.update({{"result", "notCompared"}, {"reason", check.reason}});
    } else if (check.begin >= check.end) {
        all["result"] = "empty";
    } else {
        all.update({{"result", check.state == State::Same ? "same" : "different"},
                    {"byKey", check.by_key},
                    {"differing", broker_ids_json(check.differing)}});
        all.update({{"first", check.begin.value}, {"last", check.end.value - 1}});
    }
    return all;
}

class LogHealthService final : public Service {
  public:
    explicit LogHealthService(broker::Shard& control) : control_(control) {}

    void start() override {}
    void on_image(const metadata::Changes& /*changes*/) override {}
    void stop() override {}
    bool serves(std::string_view name) const override {
        return name == "log.status" || name == "log.damage" || name == "log.giveup" ||
               name == "log.accept" || name == broker::kLogUnconfirmedCall ||
               name == broker::kLogReadCall || name == broker::kLogCheckCall ||
               name == broker::kLogProducersCall || name == broker::kLogEndCall ||
               name == "log.reject" || name == "log.agreed" || name == broker::kLogAsideCall ||
               name == "log.compare" || name == broker::kLogDigestCall;
    }
    void on_call(ServiceCall call, Respond respond) override;
    void add_metrics(std::vector<ServiceMetric>& out) const override;

  private:
    int64_t scrub_age_ms() const {
        return std::max<int64_t>(
            0, control_.env().clock.wall().value - broker::log_health(control_).scrubbed_at.value);
    }
    /// Of the topics that the caller may describe. An empty `topic` stands for all.
    nlohmann::json damaged_replicas(const ServiceCall& call, std::string_view topic) const;
    nlohmann::json unreadable_remote(const ServiceCall& call, std::string_view topic) const;
    nlohmann::json unconfirmed_replicas(const ServiceCall& call, std::string_view topic) const;
    std::string status(const ServiceCall& call) const;
    void give_up(const ServiceCall& call, Respond respond);
    ServiceResponse compare(const ServiceCall& call);

    broker::Shard& control_;
};

void LogHealthService::on_call(ServiceCall call, Respond respond) {
    if (call.name == "log.giveup" || call.name == "log.accept" || call.name == "log.reject" ||
        call.name == "log.agreed")
        return give_up(call, std::move(respond));
    if (call.name == "log.compare") return respond(compare(call));
    if (call.name == "log.damage") {
        const nlohmann::json body{{"version", 1},
                                  {"damaged", damaged_replicas(call, call.body)},
                                  {"unconfirmed", unconfirmed_replicas(call, call.body)},
                                  {"unreadableRemote", unreadable_remote(call, call.body)}};
        return respond({ErrorCode::None, log_json_text(body)});
    }
    const bool reads = call.name != "log.status";
    if (!call.may_on_cluster(reads ? security::Operation::ClusterAction
                                   : security::Operation::Describe)) {
        return respond({ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed."});
    }
    if (call.name == broker::kLogUnconfirmedCall)
        return broker::answer_unconfirmed(control_, call.body, std::move(respond));
    if (call.name == broker::kLogDigestCall)
        return broker::answer_digest_call(control_, call.body, std::move(respond));
    if (call.name == broker::kLogAsideCall)
        return broker::answer_aside_read(control_, call.body, std::move(respond));
    if (reads) return broker::answer_log_read(control_, {call.name, call.body}, std::move(respond));
    respond({ErrorCode::None, status(call)});
}

void LogHealthService::give_up(const ServiceCall& call, Respond respond) {
    const bool rejects = call.name == "log.reject";
    const bool agrees = call.name == "log.agreed";
    nlohmann::json body =
        rejects ? partition_order(call, {"leader"}) : partition_order(call, {"first", "last"});
    if (agrees) body = partition_order(call, {});
    if (body.is_null()) return respond({ErrorCode::InvalidRequest, "malformed request"});
    const TopicPartition partition{body["topic"].get<std::string>(),
                                   PartitionIndex(body["partition"].get<int32_t>())};
    if (!call.may(security::Operation::Delete, security::ResourceType::Topic, partition.topic)) {
        return respond({ErrorCode::TopicAuthorizationFailed, "Topic authorization failed."});
    }
    if (agrees) return broker::end_difference(control_, partition, std::move(respond));
    if (rejects)
        return broker::reject_replica(control_, partition, body["leader"].get<int64_t>(),
                                      std::move(respond));
    const auto order = call.name == "log.accept" ? broker::accept_offsets : broker::give_up_offsets;
    order(control_, partition, {body["first"].get<int64_t>(), body["last"].get<int64_t>()},
          std::move(respond));
}

/// It reads whole logs without a limit, and may change `health`.
ServiceResponse LogHealthService::compare(const ServiceCall& call) {
    if (!call.may_on_cluster(security::Operation::Alter))
        return {ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed."};
    nlohmann::json body = partition_order(call, {"id"});
    if (body.is_null()) return {ErrorCode::InvalidRequest, "malformed request"};
    const auto name = body["topic"].get<std::string>();
    if (!call.may(security::Operation::Describe, security::ResourceType::Topic, name))
        return {ErrorCode::TopicAuthorizationFailed, "Topic authorization failed."};
    const PartitionIndex index(body["partition"].get<int32_t>());
    if (control_.image().topics.partition(name, index) == nullptr)
        return {ErrorCode::UnknownTopicOrPartition, "there is no such partition"};
    const broker::ContentCheck check = broker::check_contents(
        control_, control_.image().topics.find(name)->id, index, body["id"].get<int64_t>());
    return {ErrorCode::None, log_json_text(content_check_json(check))};
}

nlohmann::json LogHealthService::damaged_replicas(const ServiceCall& call,
                                                  std::string_view topic) const {
    nlohmann::json list = nlohmann::json::array();
    for (const auto& [key, replica] : broker::log_health(control_).damaged) {
        if (list.size() == kLogStatusItemsMax) break;
        const std::string& name = replica.partition.topic;
        const auto* state = control_.image().topics.partition(key.first, key.second);
        if (state == nullptr || (!topic.empty() && name != topic) ||
            !call.may_see(security::Operation::Describe, security::ResourceType::Topic, name)) {
            continue;
        }
        list.push_back({{"topic", name},
                        {"partition", key.second.value},
                        {"leader", state->leader == control_.config().node_id},
                        {"missing", offset_ranges_json(replica.missing)},
                        {"unavailable", offset_ranges_json(replica.unavailable)},
                        {"silentReplicas", broker_ids_json(replica.silent)},
                        {"outdatedReplicas", broker_ids_json(replica.outdated)},
                        {"overlappingReplicas", broker_ids_json(replica.overlapping)},
                        {"awaitsStore", replica.awaits_store},
                        {"lacksSpace", replica.lacks_space},
                        {"withheld", offset_ranges_json(replica.withheld)},
                        {"lacksSource", replica.lacks_source},
                        {"impaired", replica.impaired}});
    }
    return list;
}

nlohmann::json LogHealthService::unconfirmed_replicas(const ServiceCall& call,
                                                      std::string_view topic) const {
    nlohmann::json list = nlohmann::json::array();
    for (const broker::UnconfirmedReplica* replica : broker::unconfirmed_replicas(control_)) {
        if (list.size() == kLogStatusItemsMax) break;
        const std::string& name = replica->partition.topic;
        if ((topic.empty() || name == topic) &&
            call.may_see(security::Operation::Describe, security::ResourceType::Topic, name)) {
            list.push_back({{"topic", name},
                            {"partition", replica->partition.partition.value},
                            {"skipped", offset_ranges_json(replica->skipped)},
                            {"served", offset_ranges_json(replica->served)},
                            {"differing", offset_ranges_json(replica->differing)},
                            {"uncompared", offset_ranges_json(replica->uncompared)}});
        }
    }
    return list;
}

nlohmann::json LogHealthService::unreadable_remote(const ServiceCall& call,
                                                   std::string_view topic) const {
    nlohmann::json list = nlohmann::json::array();
    if (control_.tier == nullptr) return list;
    for (const broker::UnreadablePartition& one : control_.tier->unreadable_partitions()) {
        if (list.size() == kLogStatusItemsMax) break;
        const std::string& name = one.partition.topic;
        if ((topic.empty() || name == topic) &&
            call.may_see(security::Operation::Describe, security::ResourceType::Topic, name)) {
            list.push_back({{"topic", name},
                            {"partition", one.partition.partition.value},
                            {"problem", one.problem}});
        }
    }
    return list;
}

std::string LogHealthService::status(const ServiceCall& call) const {
    const broker::LogHealth& health = broker::log_health(control_);
    const metadata::Image& image = control_.image();
    nlohmann::json all{
        {"version", 1},
        {"repairs", health.repairs},
        {"committedTruncations", health.committed_truncations},
        {"unreadableSegments", health.unreadable_segments},
        {"uncompared", health.uncompared},
        {"uncomparable", health.uncomparable},
        {"scrubbing", health.scrubbed_at != kNoTimestamp},
        {"scrubAgeMs", health.has_scrubbed ? nlohmann::json(scrub_age_ms()) : nlohmann::json()}};
    all["damaged"] = damaged_replicas(call, "");
    all["unconfirmed"] = unconfirmed_replicas(call, "");
    all["unreadableRemote"] = unreadable_remote(call, "");
    all["setAside"] = all["leaderless"] = nlohmann::json::array();
    const auto shows = [&](const char* list, const std::string& topic) {
        return all[list].size() < kLogStatusItemsMax &&
               call.may_see(security::Operation::Describe, security::ResourceType::Topic, topic);
    };
    for (const auto& file : health.set_aside) {
        if (shows("setAside", file.topic))
            all["setAside"].push_back({{"path", file.path}, {"bytes", file.bytes}});
    }
    for (const auto& [id, topic] : image.topics.by_id) {
        for (const auto& [index, state] : topic->partitions) {
            if (state->has_leader() || !shows("leaderless", topic->name)) continue;
            const auto can_lead = [&, &partition = *state](NodeId node) {
                return metadata::can_lead(image.cluster, partition, node);
            };
            all["leaderless"].push_back(
                {{"topic", topic->name},
                 {"partition", index.value},
                 {"waitsFor", broker_ids_json(metadata::awaited_replicas(image.cluster, *state))},
                 {"hasOnlineReplica", std::ranges::any_of(state->replicas, can_lead)}});
        }
    }
    return log_json_text(all);
}

void LogHealthService::add_metrics(std::vector<ServiceMetric>& out) const {
    const broker::LogHealth& health = broker::log_health(control_);
    const auto add = [&](const char* name, const char* help, uint64_t value) {
        out.push_back({name,
                       help,
                       static_cast<double>(value),
                       {},
                       std::string_view(name).ends_with("_total")});
    };
    uint64_t unrepairable = 0;
    uint64_t aside_bytes = 0;
    for (const auto& [key, replica] : health.damaged)
        unrepairable += replica.unavailable.empty() ? 0 : 1;
    for (const auto& file : health.set_aside)
        aside_bytes += file.bytes;
    add("millrace_log_damaged_replicas", "Replicas on this broker that are damaged",
        health.damaged.size());
    add("millrace_log_unrepairable_replicas",
        "Replicas that lack offsets which no reachable replica gives", unrepairable);
    add("millrace_log_unconfirmed_replicas",
        "Replicas that may skip lost records or serve deleted ones",
        broker::unconfirmed_replicas(control_).size());
    add("millrace_log_uncompared_replicas",
        "Replicas whose gaps are still to be compared with the other replicas", health.uncompared);
    add("millrace_log_repairs_total", "Damaged replicas that were repaired", health.repairs);
    add("millrace_log_committed_truncations_total", "Truncations below a replica's high watermark",
        health.committed_truncations);
    add("millrace_log_set_aside_bytes", "Size of the files that were set aside", aside_bytes);
    const broker::ContentCheckCounts counts = broker::content_check_counts(control_);
    add("millrace_log_comparisons_total", "Comparisons of a log's contents with another replica",
        counts.compared);
    add("millrace_log_comparisons_skipped_total", "Replicas whose contents could not be compared",
        counts.not_compared);
    if (health.scrubbed_at == kNoTimestamp) return;
    add("millrace_log_scrubs_total", "Complete passes of the scrubber", health.scrubs);
    add("millrace_log_scrubbed_bytes_total", "Bytes that the scrubber has checked",
        health.scrubbed_bytes);
    add("millrace_log_scrub_read_errors_total", "Segments that the scrubber could not read",
        health.unreadable_segments);
    add("millrace_log_scrub_age_seconds",
        "Time since the last complete scrub, or since the scrubber first ran",
        static_cast<uint64_t>(scrub_age_ms() / 1000));
}

}  // namespace

std::unique_ptr<Service> make_log_health_service(const ServiceContext& context) {
    return std::make_unique<LogHealthService>(context.shard);
}

}  // namespace millrace::services
