// include/millrace/services/service_host.h: owns a node's services and their cluster client.
//
// It starts and stops them, and passes images, service calls and scrapes to them. It responds to
// every call exactly once. Owner: node/node, on the control shard of a broker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/service_port.h"
#include "millrace/env/timer.h"
#include "millrace/services/service.h"

namespace millrace::services {

class ServiceHost final : public broker::ServicePort {
  public:
    /// A call that takes longer fails with REQUEST_TIMED_OUT.
    static constexpr Duration kCallTimeMax = seconds(20);
    /// One more call fails with THROTTLING_QUOTA_EXCEEDED.
    static constexpr size_t kOpenCallsMax = 256;

    /// Sets `control.services` until it is destroyed.
    explicit ServiceHost(broker::Shard& control, env::Workers* workers = nullptr,
                         env::AsyncObjects* objects = nullptr);
    /// Stops first.
    ~ServiceHost() override;
    ServiceHost(const ServiceHost&) = delete;
    ServiceHost& operator=(const ServiceHost&) = delete;

    const ServiceContext& context() const { return context_; }
    /// Services start in the order of these calls, and stop and are destroyed in reverse order. A
    /// service may therefore use those before it. REQUIRES: not started.
    template <class Kind>
    Kind& add(std::unique_ptr<Kind> service) {
        Kind& added = *service;
        services_.push_back(std::move(service));
        return added;
    }

    /// The services hear of both after the current event, so that they may call the controller.
    /// Only the first start() counts, and none after stop().
    void start();
    void on_image(const metadata::Changes& changes);
    /// Open and later calls fail with BROKER_NOT_AVAILABLE.
    void stop();
    bool running() const { return state_ == State::Running; }

    void call(ServiceCall call, Reply<std::optional<ServiceResponse>> reply) override;
    std::vector<ServiceMetric> metrics() const override;

  private:
    enum class State : uint8_t { New, Starting, Running, Stopped };
    struct OpenCall {
        Reply<std::optional<ServiceResponse>> reply;
        env::Timer timer{};
    };

    void respond(uint64_t id, ServiceResponse response);

    broker::ClusterClient cluster_;
    ServiceContext context_;
    std::vector<std::unique_ptr<Service>> services_;
    std::map<uint64_t, OpenCall> open_;
    uint64_t next_id_ = 1;
    State state_ = State::New;
    Lifetime alive_;
};

}  // namespace millrace::services
