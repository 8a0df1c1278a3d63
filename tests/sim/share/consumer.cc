// tests/sim/share/consumer.cc: a share consumer's habits and heartbeats.
#include "sim/share/consumer.h"

#include "millrace/wire/gen/share_group_heartbeat_request.h"

namespace millrace::sim::share {

ShareConsumer::ShareConsumer(Stage& stage, Ledger& ledger, const std::string& member)
    : stage_(stage),
      ledger_(ledger),
      rng_(stage.world.rng().fork()),
      client_(stage.world, stage.cluster, member) {
    client_.timeout = seconds(2);
    state_.member = member;
    state_.version = rng_.chance(1, 5) ? 1 : 2;
    state_.record_limit = state_.version >= 2 && rng_.chance(1, 2);
    state_.max_records = static_cast<int32_t>(rng_.chance(1, 3) ? 500 : rng_.between(1, 20));
    state_.max_bytes = static_cast<int32_t>(rng_.chance(1, 4) ? rng_.between(1, 800) : 1 << 20);
    state_.think_max_ms = rng_.between(100, 900);
    state_.trouble_percent = rng_.below(90);
    for (Process* broker : stage.cluster.all_servers()) {
        sessions_.emplace_back(stage, ledger, state_, *broker);
    }
    heartbeat();
}

void ShareConsumer::disconnect() {
    client_.reset();
    for (Session& session : sessions_) {
        session.disconnect();
    }
}

void ShareConsumer::heartbeat() {
    if (state_.phase == ConsumerState::Phase::Gone) return;
    // It refreshes its metadata seldom, so it stays with deposed leaders for a while.
    for (auto& [partition, leader] : state_.leaders) {
        if (rng_.chance(1, 6)) leader = nullptr;
    }
    if (!answered_) client_.talk_to(stage_.leader_of(kOffsets, 0));
    wire::ShareGroupHeartbeatRequest request;
    request.group_id = ledger_.group().name;
    request.member_id = state_.member;
    request.member_epoch = is_running() ? epoch_ : -1;
    if (!answered_) request.subscribed_topic_names.emplace().emplace_back(kQueue);
    using Response = wire::ShareGroupHeartbeatResponse;
    client_.call<Response>(
        request, 1, [this, left = !is_running()](const std::optional<Response>& response) {
            if (left) return;
            answered_ = response && response->error_code == 0;
            if (response) on_heartbeat(*response);
            const int64_t pause_ms =
                answered_ && has_partitions() ? response->heartbeat_interval_ms : 250;
            stage_.world.after(milliseconds(pause_ms), [this] { heartbeat(); });
        });
}

void ShareConsumer::on_heartbeat(const wire::ShareGroupHeartbeatResponse& response) {
    const auto error = static_cast<ErrorCode>(response.error_code);
    if (is_fencing(error)) {
        epoch_ = 0;
        state_.leaders.clear();
        return;
    }
    if (error != ErrorCode::None) return stage_.expect_retriable(client_, response.error_code);
    stage_.world.check(response.member_epoch >= epoch_, "S9",
                       state_.member + ": the member epoch went back");
    epoch_ = response.member_epoch;
    if (!response.assignment) return;
    std::map<int32_t, Process*> before = std::exchange(state_.leaders, {});
    for (const auto& topic : response.assignment->topic_partitions) {
        for (const int32_t partition : topic.partitions) {
            stage_.world.check(ledger_.is_initialized(partition), "S9",
                               state_.member + " got a partition without state");
            state_.leaders[partition] = before[partition];
        }
    }
}

}  // namespace millrace::sim::share
