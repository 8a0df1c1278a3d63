// src/broker/client/broker_calls.cc: negotiates versions, sends, and gives up on misdirected
// requests.
#include "broker/client/broker_calls.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <vector>

#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"node"};
constexpr Duration kVersionWarningInterval = seconds(60);
}  // namespace

std::optional<BrokerCalls::Target> BrokerCalls::locate(const Shard& shard, NodeId node,
                                                       env::PeerPurpose purpose) {
    const metadata::BrokerImage* broker = shard.image().cluster.broker(node);
    const metadata::Endpoint* endpoint =
        broker == nullptr ? nullptr : broker->endpoint(shard.config().inter_broker_listener_name);
    if (endpoint == nullptr) return std::nullopt;
    return Target{{endpoint->host, endpoint->port, purpose}, broker->epoch, broker->fenced};
}

BrokerCalls::BrokerCalls(const env::Env& env, std::string client_id, Locate find)
    : env_(env), client_id_(std::move(client_id)), find_(std::move(find)) {}

BrokerCalls::BrokerCalls(Shard& shard, env::PeerPurpose purpose, const char* name)
    : BrokerCalls(shard.env(), fmt::format("broker-{}-{}", shard.config().node_id.value, name),
                  [&shard, purpose](NodeId node) { return locate(shard, node, purpose); }) {}

BrokerCalls::~BrokerCalls() { stop(); }

void BrokerCalls::stop() {
    alive_.end();
    timer_.cancel();
    const std::map<uint64_t, Call> dropped = std::exchange(open_, {});
}

void BrokerCalls::send(NodeId node, EncodedRequest request, CallOptions options, Responded done) {
    Call entry;
    entry.node = node;
    entry.request = std::move(request);
    entry.options = std::move(options);
    entry.done = std::move(done);
    const std::optional<Target> to = find_(entry.node);
    if (!to || to->fenced) {
        return fail_later(std::move(entry), {Errc::NotFound, "the broker is not available"});
    }
    if (open_.size() >= kOpenCallsMax) {
        return fail_later(std::move(entry), {Errc::LimitExceeded, "too many requests in flight"});
    }
    const Duration timeout = entry.options.timeout;
    entry.to = *to;
    entry.deadline = env_.clock.now() + timeout;
    const uint64_t id = next_id_++;
    open_.emplace(id, std::move(entry));
    arm_check();
    const auto known = known_.find(to->address);
    if (known == known_.end()) return ask_versions(*to, timeout);
    if (!known->second.versions) return;  // on_versions sends it
    if (known->second.epoch != to->epoch) return ask_versions(*to, timeout);
    transmit(id, *known->second.versions);
}

void BrokerCalls::ask_versions(const Target& to, Duration timeout) {
    known_[to.address] = {to.epoch, std::nullopt};
    env_.peers.send(to.address, control::ServedVersions::request(next_correlation_++, client_id_),
                    timeout,
                    [this, alive = alive_.watch(), from = to.address](const Result<Buffer>& frame) {
                        if (alive) on_versions(from, frame);
                    });
}

void BrokerCalls::on_versions(const env::PeerAddress& from, const Result<Buffer>& frame) {
    const Result<control::ServedVersions> served = control::ServedVersions::parse(frame);
    if (served.ok()) {
        known_.at(from).versions = *served;
    } else {
        known_.erase(from);
    }
    std::vector<uint64_t> unsent;
    for (const auto& [id, entry] : open_) {
        if (!entry.version && entry.to.address == from) unsent.push_back(id);
    }
    for (const uint64_t id : unsent) {
        if (served.ok()) {
            transmit(id, *served);
            continue;
        }
        // The negotiation had the timeout of the first request. The others may be worth a retry.
        const bool too_early =
            served.status().errc() == Errc::TimedOut && env_.clock.now() < open_.at(id).deadline;
        fail_later(std::move(open_.extract(id).mapped()),
                   too_early ? Status(Errc::Disconnected, "an earlier request timed out")
                             : served.status());
    }
}

void BrokerCalls::transmit(uint64_t id, const control::ServedVersions& versions) {
    Call& entry = open_.at(id);
    const Instant now = env_.clock.now();
    const Result<int16_t> version = versions.choose(entry.request.api, entry.options.versions);
    if (!version.ok()) {
        if (now >= next_warning_) {
            next_warning_ = now + kVersionWarningInterval;
            log_warn(kLog, "broker {}: {}", entry.node.value, version.status().message());
        }
        return fail_later(std::move(open_.extract(id).mapped()), version.status());
    }
    entry.version = *version;
    env_.peers.send(entry.to.address,
                    entry.request.encode({*version, next_correlation_++, client_id_}),
                    std::max(entry.deadline - now, Duration{}),
                    [this, alive = alive_.watch(), id](const Result<Buffer>& frame) {
                        if (alive) finish(id, frame);
                    });
}

/// Another release may listen there next. A negotiation that is under way goes on.
void BrokerCalls::forget_versions(const env::PeerAddress& address) {
    const auto known = known_.find(address);
    if (known != known_.end() && known->second.versions) known_.erase(known);
}

void BrokerCalls::finish(uint64_t id, const Result<Buffer>& frame) {
    Call entry = std::move(open_.extract(id).mapped());
    if (!frame.ok()) forget_versions(entry.to.address);
    entry.done(frame, entry.version.value_or(0));
}

void BrokerCalls::fail_later(Call entry, Status why) {
    env_.timers.post([alive = alive_.watch(), done = std::move(entry.done),
                      failure = Result<Buffer>(std::move(why))]() mutable {
        if (alive) done(failure, 0);
    });
}

void BrokerCalls::arm_check() {
    if (timer_.is_armed() || open_.empty()) return;
    timer_.arm(env_.timers, env_.clock.now() + kCheckInterval, [this] { check(); });
}

void BrokerCalls::check() {
    std::set<env::PeerAddress> given_up;
    std::vector<uint64_t> expired;  // behind a negotiation that has a longer timeout
    for (auto& [id, entry] : open_) {
        if (!entry.version && env_.clock.now() >= entry.deadline) expired.push_back(id);
        const auto& responsible = entry.options.still_responsible;
        const bool misdirected = find_(entry.node) != entry.to || (responsible && !responsible());
        if (std::exchange(entry.misdirected, misdirected) && misdirected) {
            given_up.insert(entry.to.address);
        }
    }
    for (const uint64_t id : expired) {
        fail_later(std::move(open_.extract(id).mapped()),
                   {Errc::TimedOut, "the broker did not respond in time"});
    }
    arm_check();
    // The connection is reset, not left to time out: a marker that arrived much later could end
    // the producer's next transaction.
    const auto alive = alive_.watch();
    for (const env::PeerAddress& address : given_up) {
        if (alive) env_.peers.disconnect(address);
    }
}

}  // namespace millrace::broker
