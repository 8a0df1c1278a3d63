// src/services/service_host.cc: start and stop of the services, and the limits of calls to them.
#include "millrace/services/service_host.h"

#include <algorithm>
#include <string>

#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/metadata/delta.h"

namespace millrace::services {

namespace {

ServiceResponse not_running_response() {
    return {ErrorCode::BrokerNotAvailable, "the broker is starting or stopping"};
}

}  // namespace

ServiceHost::ServiceHost(broker::Shard& control, env::Workers* workers, env::AsyncObjects* objects)
    : cluster_(control, env::PeerPurpose::Services, "services"),
      context_{control, cluster_, workers, objects} {
    control.services = this;
}

ServiceHost::~ServiceHost() {
    stop();
    context_.shard.services = nullptr;
    while (!services_.empty()) {
        services_.pop_back();
    }
}

void ServiceHost::start() {
    if (state_ != State::New) return;
    state_ = State::Starting;
    context_.shard.env().timers.post([this, alive = alive_.watch()] {
        if (!alive) return;
        state_ = State::Running;
        for (const auto& service : services_) {
            service->start();
        }
    });
}

void ServiceHost::on_image(const metadata::Changes& changes) {
    if (state_ == State::New || state_ == State::Stopped || changes.empty()) return;
    context_.shard.env().timers.post([this, alive = alive_.watch(), changes] {
        if (!alive) return;
        for (const auto& service : services_) {
            service->on_image(changes);
        }
    });
}

void ServiceHost::stop() {
    alive_.end();
    if (std::exchange(state_, State::Stopped) == State::Running) {
        for (auto service = services_.rbegin(); service != services_.rend(); ++service) {
            (*service)->stop();
        }
    }
    cluster_.stop();
    while (!open_.empty()) {
        respond(open_.begin()->first, not_running_response());
    }
}

void ServiceHost::call(ServiceCall call, Reply<std::optional<ServiceResponse>> reply) {
    const auto service = std::find_if(services_.begin(), services_.end(),
                                      [&](const auto& one) { return one->serves(call.name); });
    if (service == services_.end()) return reply.send(std::nullopt);
    if (!running()) return reply.send(not_running_response());
    if (open_.size() >= kOpenCallsMax) {
        return reply.send(ServiceResponse{ErrorCode::ThrottlingQuotaExceeded,
                                          "the broker has too many service calls in progress"});
    }
    const env::Env& env = context_.shard.env();
    const uint64_t id = next_id_++;
    env::Timer timer;
    timer.arm(env.timers, env.clock.now() + kCallTimeMax, [this, id, name = call.name] {
        respond(id, {ErrorCode::RequestTimedOut, name + " did not complete in time"});
    });
    open_.emplace(id, OpenCall{std::move(reply), std::move(timer)});
    (*service)->on_call(std::move(call),
                        [this, alive = alive_.watch(), id](ServiceResponse response) {
                            if (alive) respond(id, std::move(response));
                        });
}

void ServiceHost::respond(uint64_t id, ServiceResponse response) {
    auto open = open_.extract(id);
    if (open.empty()) return;  // it timed out
    open.mapped().timer.cancel();
    if (response.body.size() > wire::kServiceResponseBytesMax) {
        response = {
            ErrorCode::MessageTooLarge,
            "the response exceeds " + std::to_string(wire::kServiceResponseBytesMax) + " bytes"};
    }
    open.mapped().reply.send(std::move(response));
}

std::vector<ServiceMetric> ServiceHost::metrics() const {
    std::vector<ServiceMetric> all;
    if (!running()) return all;
    for (const auto& service : services_) {
        service->add_metrics(all);
    }
    return all;
}

}  // namespace millrace::services
