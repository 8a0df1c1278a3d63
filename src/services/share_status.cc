// src/services/share_status.cc: gathers the figures of one share group from all shards.
#include "millrace/services/share_status.h"

#include <nlohmann/json.hpp>

#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/share_figures.h"

namespace millrace::services {
namespace {

using SharePartitionList = std::vector<broker::SharePartitionFigures>;

std::string share_status_json(const std::vector<SharePartitionList>& shards,
                              const ServiceCall::Permission& may_see) {
    nlohmann::json partitions = nlohmann::json::object();
    for (const SharePartitionList& of_shard : shards) {
        for (const broker::SharePartitionFigures& one : of_shard) {
            const std::string& topic = one.partition.topic;
            if (!may_see(security::Operation::Describe, security::ResourceType::Topic, topic))
                continue;
            partitions[topic + "-" + std::to_string(one.partition.partition.value)] = {
                {"inFlight", one.in_flight},
                {"acquired", one.acquired},
                {"redelivered", one.counts.redelivered},
                {"rejected", one.counts.rejected},
                {"deadLetters", one.counts.dead_letters},
                {"deadLetterFailures", one.counts.dead_letter_failures}};
        }
    }
    return nlohmann::json{{"version", 1}, {"partitions", std::move(partitions)}}.dump();
}

class ShareStatus final : public Service {
  public:
    explicit ShareStatus(broker::Shard& control) : control_(control) {}

    void start() override {}
    void on_image(const metadata::Changes& /*changes*/) override {}
    void stop() override {}
    bool serves(std::string_view name) const override { return name == "share.status"; }

    void on_call(ServiceCall call, Respond respond) override {
        constexpr size_t kGroupIdBytesMax = INT16_MAX;
        if (call.body.empty() || call.body.size() > kGroupIdBytesMax) {
            return respond({ErrorCode::InvalidGroupId, "the group id is empty or too long"});
        }
        if (!call.may(security::Operation::Describe, security::ResourceType::Group, call.body)) {
            return respond(
                {ErrorCode::GroupAuthorizationFailed, "DESCRIBE on the group is required"});
        }
        control_.shards().call_all<SharePartitionList>(
            [group = std::move(call.body)](broker::Shard& shard) {
                SharePartitionList partitions = broker::share_figures(shard).partitions;
                std::erase_if(partitions, [&](const auto& one) { return one.group != group; });
                return partitions;
            },
            [may_see = std::move(call.may_see),
             respond = std::move(respond)](const std::vector<SharePartitionList>& shards) mutable {
                respond({ErrorCode::None, share_status_json(shards, may_see)});
            });
    }

  private:
    broker::Shard& control_;
};

}  // namespace

std::unique_ptr<Service> make_share_status(const ServiceContext& context) {
    return std::make_unique<ShareStatus>(context.shard);
}

}  // namespace millrace::services
