// src/control/controller_silence.cc: the driver of SilenceJudge: probes, timer, failover.
#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/base/text.h"
#include "millrace/control/controller_host.h"
#include "millrace/env/clock.h"

namespace millrace::control {

namespace {

constexpr LogChannel kSilenceLog{"controller"};

std::map<NodeId, Instant> metadata_fetch_times(const quorum::QuorumStatus& quorum, Instant now,
                                               WallMs wall) {
    std::map<NodeId, Instant> times;
    for (const auto* replicas : {&quorum.voters, &quorum.observers}) {
        for (const quorum::QuorumReplica& replica : *replicas) {
            if (replica.last_fetch == kNoTimestamp) continue;
            const Instant at = now + milliseconds(replica.last_fetch.value - wall.value);
            Instant& latest = times.try_emplace(replica.key.id, at).first->second;
            latest = std::max(latest, at);
        }
    }
    return times;
}

void log_failover(const metadata::SilentBroker& broker, metadata::SilenceOutcome outcome) {
    const std::string reporters = joined(broker.reporters, ", ", &NodeId::value);
    // The simulator parses the start of this line.
    log_warn(kSilenceLog,
             "broker {} (epoch {}) is silent: it responds neither to its followers ({}) nor to "
             "this controller; {}",
             broker.id.value, broker.epoch.value, reporters,
             outcome == metadata::SilenceOutcome::Fenced
                 ? "fencing it"
                 : "moving the partitions that have another in-sync replica");
}

}  // namespace

void ControllerHost::read_silence_report(const wire::BrokerHeartbeatRequest& heartbeat) {
    const metadata::ClusterImage& cluster = machine_.image().cluster;
    const metadata::BrokerImage* sender = cluster.broker(NodeId(heartbeat.broker_id));
    if (sender == nullptr || sender->epoch.value != heartbeat.broker_epoch) return;
    std::vector<SilentLeader> reported = find_silence_report(heartbeat.unknown_tags);
    std::erase_if(reported, [&](const SilentLeader& leader) {
        const metadata::BrokerImage* broker = cluster.broker(leader.id);
        return broker == nullptr || broker->epoch != leader.epoch || broker->fenced;
    });
    SilenceOutput output;
    silence_.on_heartbeat(env_.clock.now(), sender->id, reported, output);
    carry_out_silence(output);
}

void ControllerHost::check_silence() {
    if (stopped_ || !machine_.active()) return;
    const Instant now = env_.clock.now();
    SilenceOutput output;
    silence_.on_tick(now, metadata_fetch_times(quorum_.status(), now, env_.clock.wall()), output);
    carry_out_silence(output);
}

void ControllerHost::carry_out_silence(const SilenceOutput& output) {
    silence_timer_.arm(env_.timers, output.wake_at, [this] { check_silence(); });
    for (const SilentLeader& leader : output.probe) {
        watch_.probe_silence(leader.id, leader.epoch, [this, id = leader.id](bool is_silent) {
            silence_.on_probed(id, is_silent);
        });
    }
    for (const metadata::SilentBroker& broker : output.confirmed) {
        const metadata::SilenceOutcome outcome = machine_.on_broker_silent(tick(), broker, output_);
        if (outcome == metadata::SilenceOutcome::Unchanged) continue;
        log_failover(broker, outcome);
        silence_.on_failover(env_.clock.now(), broker.id);
        carry_out();
    }
}

}  // namespace millrace::control
