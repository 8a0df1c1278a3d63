// src/broker/client/leader_calls.cc: one attempt after the other, each at the leader of that
// moment.
#include "broker/client/leader_calls.h"

#include <utility>

#include "broker/client/broker_calls.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

void LeaderCalls::start(TopicPartition partition, EncodedRequest request, CallOptions options,
                        Attempted attempted) {
    if (open_.size() >= ClusterClient::kLeaderCallsMax) {
        return shard_.env().timers.post(
            [alive = alive_.watch(), then = std::move(attempted)]() mutable {
                if (alive) then({Errc::LimitExceeded, "too many requests in flight"}, 0, true);
            });
    }
    const Instant deadline = shard_.env().clock.now() + options.timeout;
    const uint64_t id = next_id_++;
    open_.emplace(id, Call{std::move(partition), std::move(request), std::move(options),
                           std::move(attempted), deadline});
    attempt(id);
}

void LeaderCalls::stop() {
    alive_.end();
    const auto dropped = std::exchange(open_, {});
}

void LeaderCalls::attempt(uint64_t id) {
    Call& call = open_.at(id);
    const Instant now = shard_.env().clock.now();
    const NodeId leader = find_route(shard_.image(), call.partition).leader;
    if (leader == kNoNode) {
        call.timer.arm(shard_.env().timers, now, [this, id] {
            on_outcome(id, {Errc::NotFound, open_.at(id).partition.to_string() + " has no leader"},
                       0);
        });
        return;
    }
    auto still_leads = [this, leader, partition = call.partition,
                        wanted = call.options.still_responsible] {
        return find_route(shard_.image(), partition).leader == leader && (!wanted || wanted());
    };
    brokers_.send(leader, call.request,
                  {call.options.versions, call.deadline - now, std::move(still_leads)},
                  [this, alive = alive_.watch(), id](const Result<Buffer>& frame, int16_t version) {
                      if (alive) on_outcome(id, frame, version);
                  });
}

void LeaderCalls::on_outcome(uint64_t id, const Result<Buffer>& frame, int16_t version) {
    // Taken out, because the callback may stop or destroy the client.
    auto entry = open_.extract(id);
    Call& call = entry.mapped();
    const Instant retry_at = shard_.env().clock.now() + call.delay.take();
    const auto& wanted = call.options.still_responsible;
    const bool is_last = retry_at + kAttemptTimeMin > call.deadline ||
                         frame.status().errc() == Errc::Unsupported || (wanted && !wanted());
    const Lifetime::Watch alive = alive_.watch();
    if (call.attempted(frame, version, is_last) || !alive) return;
    call.timer.arm(shard_.env().timers, retry_at, [this, id] { attempt(id); });
    open_.insert(std::move(entry));
}

}  // namespace millrace::broker
