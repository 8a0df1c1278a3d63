// src/services/tier/tier_switch_off.cc: the driver of tiering/switch_off.h.
#include "services/tier/tier_switch_off.h"

#include <memory>
#include <set>
#include <utility>

#include "millrace/broker/cluster_client.h"
#include "millrace/broker/shard.h"
#include "millrace/tiering/switch_off.h"

namespace millrace::services {
namespace {

constexpr Duration kSwitchOffSurveyTimeout = seconds(5);

struct SwitchOffSurvey {
    SwitchOffSurvey(size_t brokers, Reply<broker::SwitchOffRefusals> owed)
        : unanswered(brokers), reply(std::move(owed)) {}
    ~SwitchOffSurvey() { reply.abandon(); }  // the node has stopped
    SwitchOffSurvey(const SwitchOffSurvey&) = delete;
    SwitchOffSurvey& operator=(const SwitchOffSurvey&) = delete;

    size_t unanswered;
    Reply<broker::SwitchOffRefusals> reply;
    std::map<NodeId, tiering::StatusReport> reports;
};

}  // namespace

void survey_switch_off(TierContext& context, const std::vector<std::string>& topics,
                       Reply<broker::SwitchOffRefusals> reply) {
    std::set<NodeId> brokers;
    for (const std::string_view name : topics) {
        const metadata::TopicImage* topic = context.shard().image().topics.find(name);
        if (topic == nullptr) continue;
        for (const auto& [index, partition] : topic->partitions)
            brokers.insert(partition->replicas.begin(), partition->replicas.end());
    }
    if (brokers.size() < 2) return reply.send({});
    const auto survey = std::make_shared<SwitchOffSurvey>(brokers.size(), std::move(reply));
    const wire::ServiceRequest request{std::string(tiering::kStatusCall),
                                       topics.size() == 1 ? topics.front() : ""};
    for (const NodeId id : brokers) {
        context.cluster().call_service(
            id, request, kSwitchOffSurveyTimeout,
            [survey, id](const Result<wire::ServiceResponse>& response) {
                if (response.ok() && response->error == ErrorCode::None) {
                    Result<tiering::StatusReport> report = tiering::decode_status(response->body);
                    if (report.ok()) survey->reports[id] = *std::move(report);
                }
                if (--survey->unanswered > 0) return;
                survey->reply.send(tiering::switch_off_refusals(survey->reports));
            });
    }
}

}  // namespace millrace::services
