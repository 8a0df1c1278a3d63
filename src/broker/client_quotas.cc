// src/broker/client_quotas.cc: charges to the counters, and their sums to the other shards.
#include "millrace/broker/client_quotas.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "broker/cluster_quotas.h"
#include "broker/quota_counters.h"
#include "broker/quota_news.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"

namespace millrace::broker {

namespace {

/// Long beside a message between shards, short beside a window.
constexpr Duration kTellInterval = milliseconds(5);
constexpr double kPercentPerNano = 100.0 / 1e9;

QuotaWindows windows_of(const config::BrokerConfig& config) {
    return {config.number("quota.window.num"), seconds(config.number("quota.window.size.seconds"))};
}

double percent_of(Duration work) { return static_cast<double>(work.nanos) * kPercentPerNano; }

}  // namespace

ClientQuotas::ClientQuotas(Shard& shard)
    : shard_(shard),
      counters_(std::make_unique<QuotaCounters>(windows_of(shard.config()),
                                                shard.shards().count() > 1)) {}

ClientQuotas::~ClientQuotas() { alive_.end(); }

void ClientQuotas::follow(const metadata::ImagePtr& image) {
    counters_->follow(image);
    in_force_ = counters_->counts_any();
    if (!shard_.dynamic_settings().quota_scope_is_cluster) {
        if (std::exchange(is_shared_, false)) counters_->look_above_half_of(0);
        cluster_.reset();
        return;
    }
    is_shared_ = true;
    if (shard_.shards().here() != kControlShard) return;
    if (!cluster_) cluster_ = std::make_unique<ClusterQuotas>(shard_, *counters_);
    cluster_->follow(*image);
}

inline void ClientQuotas::after_charge() {
    if (cluster_) cluster_->on_charge();
    if (!tell_armed_ && counters_->has_untold()) tell_later();
}

Duration ClientQuotas::charge_produce(const QuotaClient& who, int64_t bytes) {
    const Duration wait = counters_->charge(QuotaKey::ProducerByteRate, who,
                                            static_cast<double>(bytes), shard_.env().clock.now());
    after_charge();
    return wait;
}

ClientQuotas::FetchCharge ClientQuotas::charge_fetch(const QuotaClient& who, int64_t bytes,
                                                     bool waits_anyway) {
    constexpr QuotaKey kKey = QuotaKey::ConsumerByteRate;
    const Instant now = shard_.env().clock.now();
    const auto amount = static_cast<double>(bytes);
    FetchCharge charge{counters_->charge(kKey, who, amount, now)};
    if (waits_anyway || charge.wait.nanos > 0) {
        counters_->add(kKey, who, -amount, now);
        charge.sent = !waits_anyway && bytes > fetch_bytes_max(who) &&
                      counters_->rested(kKey, who, now);
        if (charge.sent) counters_->add(kKey, who, amount, now);
    }
    after_charge();
    return charge;
}

int32_t ClientQuotas::fetch_bytes_max(const QuotaClient& who) const {
    constexpr double kMax = std::numeric_limits<int32_t>::max();
    return static_cast<int32_t>(std::min(
        kMax, counters_->most_at_once(QuotaKey::ConsumerByteRate, who, shard_.env().clock.now())
                  .value_or(kMax)));
}

bool ClientQuotas::counts_time() const { return counters_->counts(QuotaKey::RequestPercentage); }

Duration ClientQuotas::charge_time(const QuotaClient& who, Duration work) {
    const Duration wait = counters_->charge(QuotaKey::RequestPercentage, who,
                                            percent_of(work), shard_.env().clock.now());
    after_charge();
    return wait;
}

void ClientQuotas::add_time(const QuotaClient& who, Duration work) {
    counters_->add(QuotaKey::RequestPercentage, who, percent_of(work),
                   shard_.env().clock.now());
    after_charge();
}

void ClientQuotas::tell_later() {
    tell_armed_ = true;
    shard_.env().timers.arm(shard_.env().clock.now() + kTellInterval, [this, alive = alive_.watch()] {
        if (alive) tell();
    });
}

void ClientQuotas::tell() {
    tell_armed_ = false;
    const auto told =
        std::make_shared<const std::vector<QuotaCounters::Told>>(counters_->take_untold());
    if (told->empty()) return;
    Shards& shards = shard_.shards();
    for (uint32_t i = 0; i < shards.count(); ++i) {
        if (ShardId{i} == shards.here()) continue;
        shards.tell(ShardId{i}, [told](Shard& other) {
            const Instant now = other.env().clock.now();
            ClientQuotas& quotas = other.client_quotas();
            for (const QuotaCounters::Told& one : *told) quotas.counters_->add_of_other(one, now);
            if (quotas.cluster_) quotas.cluster_->on_charge();
        });
    }
}

bool ClientQuotas::is_question(const wire::UnknownTags& tags) {
    return !tags.empty() && find_quota_news(tags).has_value();
}

wire::UnknownTags ClientQuotas::answer(const wire::UnknownTags& question) {
    const Instant now = shard_.env().clock.now();
    std::vector<QuotaUse> uses = find_quota_news(question).value_or(std::vector<QuotaUse>{});
    for (QuotaUse& use : uses) use = counters_->use_of(use.who, now);
    wire::UnknownTags tags;
    tags.add(encode_quota_news(uses));
    return tags;
}

void ClientQuotas::take_parts(const std::vector<QuotaPart>& parts) {
    const Instant now = shard_.env().clock.now();
    for (const QuotaPart& part : parts) counters_->set_part(part, now);
}

}  // namespace millrace::broker
