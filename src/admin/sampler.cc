// src/admin/sampler.cc: looks at this node and at the cluster's groups every ten seconds.
#include "admin/sampler.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "millrace/quorum/quorum_driver.h"

namespace millrace::admin {
namespace {

constexpr Duration kStep = milliseconds(kHistoryStepMs);
constexpr Duration kLagsFresh = seconds(1);
constexpr uint64_t kStepsUntilFade = 18;  // request times of three minutes ago count half

double seconds_of(Duration time) { return static_cast<double>(time.nanos) / 1e9; }

/// A partition that left this node takes its counts along.
double per_second(uint64_t before, uint64_t after, double seconds) {
    return after <= before ? 0 : static_cast<double>(after - before) / seconds;
}

}  // namespace

Sampler::Sampler(broker::Shard& control, const std::function<ProcessFacts()>& process)
    : control_(control), timers_(control.env().timers), process_(process), groups_(control),
      meters_(control.env().clock.now()) {
    tick();
}

Sampler::~Sampler() {
    alive_.end();
}

void Sampler::tick() {
    timer_.arm(timers_, control_.env().clock.now() + kStep, [this] { tick(); });
    const bool fade = ++ticks_ % kStepsUntilFade == 0;
    control_.shards().call_all<broker::PartitionTraffic>(
        [fade](broker::Shard& shard) {
            if (fade) shard.request_times().fade();
            broker::PartitionTraffic total;
            shard.for_each_partition([&](broker::Partition& partition) { total += partition.traffic(); });
            return total;
        },
        [this, alive = alive_.watch()](const std::vector<broker::PartitionTraffic>& shards) {
            if (!alive) return;
            broker::PartitionTraffic total;
            for (const broker::PartitionTraffic& shard : shards) total += shard;
            on_traffic(total);
        });
    survey();
}

void Sampler::on_traffic(const broker::PartitionTraffic& total) {
    const Instant now = control_.env().clock.now();
    const double cpu_seconds = process_().cpu_seconds;
    const int64_t metadata_end = control_.quorum == nullptr ? 0 : control_.quorum->status().log_end_offset.value;
    if (sampled_at_ != Instant{} && now > sampled_at_) {
        const double time = seconds_of(now - sampled_at_);
        const double capacity = time * control_.shards().count();
        rates_.idle = std::clamp(1 - (cpu_seconds - cpu_seconds_) / capacity, 0.0, 1.0);
        rates_.metadata_records = static_cast<double>(std::max<int64_t>(0, metadata_end - metadata_end_)) / time;
        history_.add(control_.env().clock.wall().value,
                     {per_second(traffic_.bytes_in, total.bytes_in, time),
                      per_second(traffic_.bytes_out, total.bytes_out, time),
                      per_second(traffic_.records_in, total.records_in, time)},
                     lags_.samples());
    }
    sampled_at_ = now;
    traffic_ = total;
    cpu_seconds_ = cpu_seconds;
    metadata_end_ = metadata_end;
}

void Sampler::survey() {
    // Before the first group there is nobody to ask, and no connection to be made for it.
    const bool has_groups = control_.image().topics.find(std::string_view(broker::kOffsetsTopic)) != nullptr;
    if (!control_.config().broker_role || !has_groups) return;
    surveyed_at_ = control_.env().clock.now();
    auto questions = lags_.questions(control_.env().clock.wall().value);
    groups_.start(std::move(questions), [this](services::SurveyedGroups found) {
        lags_.on_survey(control_.env().clock.wall().value, std::move(found));
    });
}

void Sampler::refresh_lags() {
    if (control_.env().clock.now() - surveyed_at_ >= kLagsFresh) survey();
}

}  // namespace millrace::admin
