// src/telemetry/subscriptions.h: what the cluster wants to know of which client (resources of type CLIENT_METRICS).
//
// Values were checked when they were set (metadata/config_check.cc). The expressions of `match` are Java's. A client
// whose match exceeds the limit of steps is not subscribed.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "millrace/base/time.h"
#include "millrace/metadata/image.h"
#include "millrace/telemetry/client_report.h"

namespace millrace::telemetry {

/// Where no subscription says anything (ClientMetricsConfigs.INTERVAL_MS_DEFAULT).
inline constexpr int32_t kPushIntervalMsDefault = 300'000;

/// All subscriptions that match a client together.
struct WantedMetrics {
    std::vector<std::string> prefixes;  // ascending; "*" alone is everything
    int32_t push_interval_ms = kPushIntervalMsDefault;
};

class Subscriptions {
  public:
    Subscriptions();
    ~Subscriptions();
    Subscriptions(const Subscriptions&) = delete;
    Subscriptions& operator=(const Subscriptions&) = delete;

    /// Costs nothing while the configs are the same.
    void follow(const metadata::ConfigsImage& configs);
    /// Rises with every change.
    uint64_t version() const { return version_; }
    WantedMetrics wanted_of(const TelemetryClient& client) const;

  private:
    struct Subscription;
    decltype(metadata::ConfigsImage::by_target) followed_;
    std::vector<std::unique_ptr<const Subscription>> all_;
    uint64_t version_ = 0;
};

}  // namespace millrace::telemetry
