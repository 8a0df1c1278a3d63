// src/services/dedup_status.cc: adds up the figures of all shards' message id windows.
#include "millrace/services/dedup_status.h"

#include <nlohmann/json.hpp>

#include "millrace/broker/dedup_windows.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"

namespace millrace::services {

namespace {

std::string dedup_status_json(const std::vector<broker::DedupFiguresByTopic>& shards,
                              const ServiceCall::Permission& may_see, Instant now) {
    broker::DedupFiguresByTopic sums;
    for (const broker::DedupFiguresByTopic& of_shard : shards) {
        for (const auto& [topic, figures] : of_shard) {
            sums[topic] += figures;
        }
    }
    nlohmann::json topics = nlohmann::json::object();
    for (const auto& [topic, sum] : sums) {
        if (!may_see(security::Operation::Describe, security::ResourceType::Topic, topic)) continue;
        topics[topic] = {{"duplicates", sum.duplicates},
                         {"ids", sum.ids},
                         {"forgottenForCount", sum.forgotten_for_count},
                         {"forgottenForMemory", sum.forgotten_for_memory},
                         {"shortOfMemory", sum.short_of_memory_until > now}};
    }
    return nlohmann::json{{"version", 1}, {"topics", std::move(topics)}}.dump();
}

class DedupStatus final : public Service {
  public:
    explicit DedupStatus(broker::Shard& control) : control_(control) {}

    void start() override {}
    void on_image(const metadata::Changes& /*changes*/) override {}
    void stop() override {}
    bool serves(std::string_view name) const override { return name == "dedup.status"; }

    void on_call(ServiceCall call, Respond respond) override {
        control_.shards().call_all<broker::DedupFiguresByTopic>(
            [](broker::Shard& shard) { return shard.dedup_windows().figures(); },
            [may_see = std::move(call.may_see), respond = std::move(respond),
             now = control_.env().clock.now()](
                const std::vector<broker::DedupFiguresByTopic>& shards) mutable {
                respond({ErrorCode::None, dedup_status_json(shards, may_see, now)});
            });
    }

  private:
    broker::Shard& control_;
};

}  // namespace

std::unique_ptr<Service> make_dedup_status(const ServiceContext& context) {
    return std::make_unique<DedupStatus>(context.shard);
}

}  // namespace millrace::services
