// include/millrace/services/service.h: background work of a broker, on its control shard.
//
// The node constructs its services before the first image, starts them when the broker is unfenced
// for the first time, and stops them before the partitions. A service arms its own timers. It
// reaches partitions through the cluster client or a PartitionRequest, never directly.
// Owner: node/node, through a ServiceHost.
#pragma once

#include <string_view>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/broker/service_port.h"

namespace millrace::broker {
class ClusterClient;
class Shard;
}  // namespace millrace::broker
namespace millrace::env {
class AsyncObjects;
class Workers;
}  // namespace millrace::env
namespace millrace::metadata {
struct Changes;
}

namespace millrace::services {

using broker::ServiceCall;
using broker::ServiceMetric;
using wire::ServiceResponse;

/// All of these outlive the service.
struct ServiceContext {
    /// The control shard: env(), config(), image(), dynamic_settings(), controller(), shards().
    broker::Shard& shard;
    broker::ClusterClient& cluster;
    env::Workers* workers = nullptr;       // null where no process can run, as in the simulator
    env::AsyncObjects* objects = nullptr;  // null without tiered storage
};

/// Completes a service call, at once or later. The host responds with an error by itself if the
/// service stops or takes too long, so a service may drop this function.
using Respond = MoveFunction<void(ServiceResponse)>;

class Service {
  public:
    virtual ~Service() = default;

    /// The shard has an image. No other method is called before this one or after stop().
    virtual void start() = 0;
    /// Every shard has a new image. The shard's image may already be a later one, whose changes
    /// follow in another call.
    virtual void on_image(const metadata::Changes& changes) = 0;
    /// Cancels timers and ends followers. The cluster client calls nothing back afterwards; replies
    /// of the controller and of background work still arrive, and need a Lifetime.
    virtual void stop() = 0;

    /// Whether on_call() takes calls of this name. May be called at any time.
    virtual bool serves(std::string_view /*name*/) const { return false; }
    /// Any authenticated client can make a call: the service must authorize it.
    // NOLINTNEXTLINE(performance-unnecessary-value-param): overriders keep both
    virtual void on_call(ServiceCall /*call*/, Respond /*respond*/) {}
    /// Called for each scrape, so it reports only what the service already knows.
    virtual void add_metrics(std::vector<ServiceMetric>& /*out*/) const {}
};

}  // namespace millrace::services
