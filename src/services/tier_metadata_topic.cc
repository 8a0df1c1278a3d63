// src/services/tier_metadata_topic.cc: the topic's size and configs, and the request for it.
#include "services/tier_metadata_topic.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/control/controller_link.h"
#include "millrace/env/clock.h"
#include "millrace/tiering/records.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"

namespace millrace::services {
namespace {

constexpr LogChannel kTierTopicLog{"tier"};
constexpr Duration kTierTopicRetryDelay = seconds(1);
constexpr int32_t kTierTopicTimeoutMs = 10'000;
// Kafka's defaults.
constexpr int32_t kTierTopicReplicas = 3;
constexpr int32_t kTierTopicMinIsr = 2;

wire::CreateTopicsRequest tier_topic_request(const config::RemoteMetadataTopic& wanted,
                                             int32_t brokers) {
    const int32_t replicas =
        wanted.replication_factor.value_or(std::clamp(brokers, 1, kTierTopicReplicas));
    const int32_t min_isr = wanted.min_isr.value_or(std::clamp(replicas - 1, 1, kTierTopicMinIsr));
    wire::CreateTopicsRequest request;
    request.timeout_ms = kTierTopicTimeoutMs;
    auto& topic = request.topics.emplace_back();
    topic.name = tiering::kMetadataTopic;
    topic.num_partitions = wanted.partitions;
    topic.replication_factor = static_cast<int16_t>(replicas);
    const auto set = [&](const char* name, std::string value) {
        auto& config = topic.configs.emplace_back();
        config.name = name;
        config.value = std::move(value);
    };
    set("cleanup.policy", "delete");
    set("min.insync.replicas", std::to_string(min_isr));
    set("remote.storage.enable", "false");
    set("retention.bytes", "-1");  // log.retention.bytes would delete records of living segments
    set("retention.ms", std::to_string(wanted.retention_ms));
    return request;
}

}  // namespace

void TierMetadataTopic::set_wanted(bool wanted) {
    if (std::exchange(wanted_, wanted) == wanted) return;
    alive_.renew();
    shard_.env().timers.cancel(std::exchange(timer_, env::kNoTimer));
    refusal_.clear();
    if (wanted) create_after({});
}

std::string TierMetadataTopic::problem() const {
    if (refusal_.empty()) return fmt::format("{} is being created", tiering::kMetadataTopic);
    return fmt::format("cannot create {}: {}", tiering::kMetadataTopic, refusal_);
}

void TierMetadataTopic::create_after(Duration delay) {
    const env::Env& env = shard_.env();
    timer_ = env.timers.arm(env.clock.now() + delay, [this] { create(); });
}

void TierMetadataTopic::create() {
    using Response = wire::CreateTopicsResponse;
    timer_ = env::kNoTimer;
    auto on_response = [this, alive = alive_.watch()](const Response& response) {
        if (!alive) return;
        create_after(kTierTopicRetryDelay);
        for (const auto& topic : response.topics) {
            const auto error =
                error_code_from(topic.error_code).value_or(ErrorCode::UnknownServerError);
            if (error == ErrorCode::None || error == ErrorCode::TopicAlreadyExists) continue;
            const std::string refusal = error == ErrorCode::TopicAuthorizationFailed
                                            ? "the brokers' principal needs Create on this topic"
                                            : topic.error_message.value_or(error_code_name(error));
            if (std::exchange(refusal_, refusal) != refusal) {
                log_warn(kTierTopicLog, "{}; uploads wait for it", problem());
            }
        }
    };
    const auto brokers = static_cast<int32_t>(shard_.image().cluster.brokers.size());
    control::call_controller(shard_.controller(),
                             tier_topic_request(shard_.config().remote_log_metadata_topic, brokers),
                             {}, Reply<Response>(std::move(on_response)));
}

}  // namespace millrace::services
