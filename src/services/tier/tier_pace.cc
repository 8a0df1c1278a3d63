// src/services/tier/tier_pace.cc: samples the shards while transfers run, and passes the rate on.
#include "services/tier/tier_pace.h"

#include <algorithm>
#include <set>
#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/metadata/delta.h"

namespace millrace::services {
namespace {

/// Until it is known whether anybody produces.
constexpr Duration kPaceFirstLook = milliseconds(20);
constexpr Duration kPaceUnlimitedLook = milliseconds(250);
constexpr Duration kPaceProbePause = milliseconds(10);
/// Fewer Produce requests a second are no traffic to yield to. The node's own topics cause a few.
constexpr double kPaceRequestsMin = 20;
/// After so many steps at the lowest rate, the pressure has another cause, and becomes the usual
/// one.
constexpr int kPaceStepsAtLowestMax = 3;

Duration p99_of(const TimeHistogram& times) {
    return {static_cast<int64_t>(times.quantile_ms(0.99) * 1e6)};
}

}  // namespace

int64_t TierPace::upload_rate() const {
    const int64_t quota =
        context_.shard().dynamic_settings().remote_log_manager_copy_max_bytes_per_second;
    return quota == INT64_MAX ? rate_ : quota;
}

void TierPace::on_read(int64_t bytes) {
    read_bytes_ += bytes;
    if (bytes > 0) wake();
}

void TierPace::on_uploads(bool any_runs) {
    uploads_ = any_runs;
    if (any_runs) wake();
}

void TierPace::stop() {
    alive_.end();
    is_awake_ = true;  // for good
    look_timer_.cancel();
    probe_timer_.cancel();
}

void TierPace::on_image(const metadata::Changes& changes) {
    if (!changes.configs.empty()) apply();
}

void TierPace::add_metrics(std::vector<ServiceMetric>& out) const {
    out.push_back({"millrace_tier_yield_bytes_per_second",
                   "The rate to which uploads and reads from the store yield, each; 0 while they "
                   "have no such limit.",
                   rate_ == INT64_MAX ? 0.0 : static_cast<double>(rate_)});
}

void TierPace::wake() {
    if (std::exchange(is_awake_, true)) return;
    looked_at_.reset();
    look_after({});
}

void TierPace::look_after(Duration pause) {
    const env::Env& env = context_.shard().env();
    look_timer_.arm(env.timers, env.clock.now() + pause, [this] {
        std::set<TopicPartition> tiered;
        for (const auto& [id, replica] : context_.replicas())
            tiered.insert(replica.state.name);
        broker::sample_load(
            context_.shard(), std::move(tiered),
            [this, alive = alive_.watch()](const std::vector<broker::ShardLoad>& shards) {
                if (alive) on_load(shards);
            });
    });
}

void TierPace::on_load(const std::vector<broker::ShardLoad>& shards) {
    const Instant now = context_.shard().env().clock.now();
    TimeHistogram times;
    uint64_t bytes_in = 0;
    produce_times_.resize(shards.size());
    for (size_t i = 0; i < shards.size(); ++i) {
        times += shards[i].produce_times.since(
            std::exchange(produce_times_[i], shards[i].produce_times));
        for (const broker::LeaderTraffic& leader : shards[i].leaders)
            bytes_in += leader.bytes_in;
    }
    // The sum falls when a leadership leaves.
    const uint64_t added = bytes_in - std::min(bytes_in, std::exchange(tiered_bytes_in_, bytes_in));
    const std::optional<Instant> before = std::exchange(looked_at_, now);
    if (!before) return look_after(kPaceFirstLook);
    const Duration time = now - *before;
    const double seconds = static_cast<double>(std::max(time, kPaceFirstLook).nanos) / 1e9;
    if (time >= kPaceUnlimitedLook && !uploads_ && std::exchange(read_bytes_, 0) == 0) {
        is_awake_ = false;
        return set_rate(INT64_MAX);
    }
    if (static_cast<double>(times.samples()) < std::max(kPaceRequestsMin * seconds, 2.0)) {
        set_rate(INT64_MAX);
        return look_after(kPaceUnlimitedLook);
    }
    adjust(times, static_cast<int64_t>(2 * static_cast<double>(added) / seconds));
    look_after(balancer::Throttle::kStep);
}

void TierPace::adjust(const TimeHistogram& produce_times, int64_t needed) {
    balancer::Settings limits;
    limits.min_rate = kRateMin;
    limits.max_rate = kRateMax;
    const balancer::Pressure pressure{
        std::max(p99_of(produce_times), p99_of(std::exchange(wake_times_, {})))};
    if (rate_ == INT64_MAX) throttle_ = {};
    if (steps_at_lowest_ >= kPaceStepsAtLowestMax) {
        throttle_.observe_idle(pressure);
        steps_at_lowest_ = 0;
    }
    const int64_t rate =
        throttle_.adjust(context_.shard().env().clock.now(), pressure, needed, limits);
    steps_at_lowest_ =
        rate == balancer::Throttle::first_rate(needed, limits) ? steps_at_lowest_ + 1 : 0;
    set_rate(rate);
}

/// One shard at a time: from the moment at which a timer was due until that shard has answered.
void TierPace::probe_later() {
    if (rate_ == INT64_MAX || probe_timer_.is_armed()) return;
    const env::Env& env = context_.shard().env();
    const Instant due = env.clock.now() + kPaceProbePause;
    probe_timer_.arm(env.timers, due, [this, due] {
        broker::Shards& shards = context_.shard().shards();
        probed_shard_ = (probed_shard_ + 1) % shards.count();
        shards.call<bool>(
            ShardId{probed_shard_}, [](broker::Shard&) { return true; },
            [this, alive = alive_.watch(), due](bool) {
                if (!alive) return;
                wake_times_.add(context_.shard().env().clock.now() - due);
                probe_later();
            });
    });
}

void TierPace::set_rate(int64_t rate) {
    rate_ = rate;
    on_rate_();
    apply();
    probe_later();
}

void TierPace::apply() {
    const int64_t rate = upload_rate();
    if (std::exchange(applied_upload_rate_, rate) != rate) context_.objects().limit_uploads(rate);
}

}  // namespace millrace::services
