// src/balancer/throttle.cc: raises the rate in steps and halves it under pressure.
#include "millrace/balancer/throttle.h"

#include <algorithm>

#include "millrace/base/assert.h"

namespace millrace::balancer {
namespace {

/// The weight of a sample in the usual value.
constexpr double kIdleWeight = 0.2;
/// The rate halves above usual * kTolerated + noise. It rises only below half of that excess.
constexpr double kTolerated = 1.5;
constexpr double kLatencyNoiseNanos = 500'000;
constexpr double kLagNoiseRecords = 1'000;

void blend(std::optional<double>& usual, double sample) {
    usual = usual ? *usual + kIdleWeight * (sample - *usual) : sample;
}

/// 0 at the usual value and 1 at the limit. Without an idle sample, the lowest one is usual.
double strain_of(std::optional<double>& usual, bool measured_idle, double sample, double noise) {
    if (!usual || (!measured_idle && sample < *usual)) usual = sample;
    return (sample - *usual) / (*usual * (kTolerated - 1) + noise);
}

double not_negative(int64_t value) { return static_cast<double>(std::max<int64_t>(value, 0)); }

}  // namespace

int64_t Throttle::first_rate(int64_t needed, const Settings& settings) {
    return std::min(std::max(needed, settings.min_rate), settings.max_rate);
}

void Throttle::observe_idle(const Pressure& pressure) {
    if (pressure.produce_latency)
        blend(usual_latency_, not_negative(pressure.produce_latency->nanos));
    blend(usual_lag_, not_negative(pressure.follower_lag));
    measured_idle_ = true;
    rate_ = 0;
    backed_off_ = false;
    reason_ = Throttle().reason_;
}

int64_t Throttle::adjust(Instant now, const Pressure& pressure, int64_t needed,
                         const Settings& settings) {
    const int64_t lowest = first_rate(needed, settings);
    if (rate_ == 0) changed_ = now;
    rate_ = std::clamp(rate_, lowest, settings.max_rate);
    if (now - changed_ < kStep) return rate_;
    changed_ = now;

    const double lag = strain_of(usual_lag_, measured_idle_, not_negative(pressure.follower_lag),
                                 kLagNoiseRecords);
    double latency = 0;
    if (pressure.produce_latency) {
        latency = strain_of(usual_latency_, measured_idle_,
                            not_negative(pressure.produce_latency->nanos), kLatencyNoiseNanos);
    }
    const double strain = std::max(latency, lag);
    if (strain > 1) {
        rate_ = std::max(rate_ / 2, lowest);
        backed_off_ = true;
        reason_ = latency >= lag ? "produce latency rose" : "follower lag rose";
    } else if (strain > 0.5) {
        reason_ = "produce latency or follower lag is near its limit";
    } else {
        rate_ += std::min(rate_ / (backed_off_ ? 8 : 2), settings.max_rate - rate_);
        reason_ = rate_ == settings.max_rate ? "balancer.throttle.max.rate is reached"
                                             : "the brokers have spare capacity";
    }
    MILLRACE_ASSERT(lowest <= rate_ && rate_ <= settings.max_rate, "the rate is within its limits");
    return rate_;
}

}  // namespace millrace::balancer
