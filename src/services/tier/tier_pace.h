// src/services/tier/tier_pace.h: makes uploads and reads from the store yield to the node's
// producers.
//
// While both are at work, balancer::Throttle sets a rate, as it does for moves. Its pressure is the
// time of Produce requests, or the time that a shard takes to wake up, which no request can
// measure. Without producers there is no limit, and without transfers nothing is measured. A
// configured quota replaces the rate.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "millrace/balancer/throttle.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/time_histogram.h"
#include "millrace/broker/load_sample.h"
#include "millrace/env/timer.h"
#include "services/tier/tier_context.h"

namespace millrace::services {

class TierPace final : public TierPart {
  public:
    /// Of uploads and of reads, each. The rate is also at least twice what the node's tiered
    /// partitions take in.
    static constexpr int64_t kRateMin = int64_t{64} << 20;
    static constexpr int64_t kRateMax = int64_t{64} << 30;

    TierPace(TierContext& context, MoveFunction<void()> on_rate)
        : context_(context), on_rate_(std::move(on_rate)) {}

    /// Bytes a second; INT64_MAX is no limit.
    int64_t yield_rate() const { return rate_; }
    int64_t upload_rate() const;
    void on_read(int64_t bytes);
    void on_uploads(bool any_runs);

    void start() override { apply(); }
    void stop() override;
    void on_image(const metadata::Changes& changes) override;
    void add_metrics(std::vector<ServiceMetric>& out) const override;

  private:
    void wake();
    void look_after(Duration pause);
    void on_load(const std::vector<broker::ShardLoad>& shards);
    void adjust(const TimeHistogram& produce_times, int64_t needed);
    void probe_later();
    void set_rate(int64_t rate);
    void apply();

    TierContext& context_;
    MoveFunction<void()> on_rate_;
    balancer::Throttle throttle_;
    int64_t rate_ = INT64_MAX;
    int64_t applied_upload_rate_ = INT64_MAX;
    bool is_awake_ = false;
    bool uploads_ = false;
    int64_t read_bytes_ = 0;  // since the last look
    int steps_at_lowest_ = 0;
    std::optional<Instant> looked_at_;
    std::vector<TimeHistogram> produce_times_;  // by shard; both as of that look
    uint64_t tiered_bytes_in_ = 0;
    TimeHistogram wake_times_;  // since that look
    uint32_t probed_shard_ = 0;
    env::Timer look_timer_;
    env::Timer probe_timer_;
    Lifetime alive_;
};

}  // namespace millrace::services
