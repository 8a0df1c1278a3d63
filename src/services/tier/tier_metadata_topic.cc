// src/services/tier/tier_metadata_topic.cc: the topic's size and configs, and the request for it.
#include "services/tier/tier_metadata_topic.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/tiering/records.h"
#include "services/internal_topic.h"

namespace millrace::services {
namespace {

constexpr LogChannel kTierTopicLog{"tier"};
constexpr Duration kTierTopicRetryDelay = seconds(1);
// Kafka's defaults.
constexpr int32_t kTierTopicReplicas = 3;
constexpr int32_t kTierTopicMinIsr = 2;

NewTopic new_tier_topic(const config::RemoteMetadataTopic& wanted, int32_t brokers) {
    const int32_t replicas =
        wanted.replication_factor.value_or(std::clamp(brokers, 1, kTierTopicReplicas));
    const int32_t min_isr = wanted.min_isr.value_or(std::clamp(replicas - 1, 1, kTierTopicMinIsr));
    NewTopic topic = new_topic(
        internal_topics::kRemoteMetadata,
        {{"min.insync.replicas", std::to_string(min_isr)}, {"remote.storage.enable", "false"}});
    topic.num_partitions = wanted.partitions;
    topic.replication_factor = static_cast<int16_t>(replicas);
    return topic;
}

}  // namespace

void TierMetadataTopic::set_wanted(bool wanted) {
    if (std::exchange(wanted_, wanted) == wanted) return;
    alive_.renew();
    timer_.cancel();
    refusal_.clear();
    if (wanted) create_after({});
}

std::string TierMetadataTopic::problem() const {
    if (refusal_.empty()) return fmt::format("{} is being created", tiering::kMetadataTopic);
    return refusal_;
}

void TierMetadataTopic::create_after(Duration delay) {
    const env::Env& env = shard_.env();
    timer_.arm(env.timers, env.clock.now() + delay, [this] { create(); });
}

void TierMetadataTopic::create() {
    const auto brokers = static_cast<int32_t>(shard_.image().cluster.brokers.size());
    create_internal_topic(shard_,
                          new_tier_topic(shard_.config().remote_log_metadata_topic, brokers),
                          [this, alive = alive_.watch()](const Status& status) {
                              if (!alive) return;
                              create_after(kTierTopicRetryDelay);
                              if (status.ok() || refusal_ == status.message()) return;
                              refusal_ = status.message();
                              log_warn(kTierTopicLog, "{}; uploads wait for it", refusal_);
                          });
}

}  // namespace millrace::services
