// src/services/throttle_keeper_driver.cc: a timer, and one request at a time.
#include "services/throttle_keeper_driver.h"

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/control/controller_link.h"
#include "millrace/env/clock.h"
#include "millrace/metadata/config_schema.h"
#include "millrace/wire/gen/incremental_alter_configs_request.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"

namespace millrace::services {

namespace {

constexpr LogChannel kThrottleLog{"throttles"};
constexpr Duration kThrottleTick = seconds(1);

wire::IncrementalAlterConfigsRequest request_of(const ThrottleKeeper::Duty& duty) {
    std::map<metadata::ConfigTarget, std::vector<const ThrottleKeeper::Change*>> by_target;
    for (const ThrottleKeeper::Change& change : duty.changes)
        by_target[change.target].push_back(&change);
    wire::IncrementalAlterConfigsRequest request;
    for (const auto& [target, changes] : by_target) {
        auto& resource = request.resources.emplace_back();
        resource.resource_type = static_cast<int8_t>(target.type);
        resource.resource_name = target.name;
        for (const ThrottleKeeper::Change* change : changes) {
            auto& config = resource.configs.emplace_back();
            config.name = change->key;
            const auto operation =
                change->value ? metadata::AlterConfigOp::Subtract : metadata::AlterConfigOp::Delete;
            config.config_operation = static_cast<int8_t>(operation);
            config.value = change->value;
        }
    }
    return request;
}

/// False when something is left that another attempt may remove.
bool is_done(const wire::IncrementalAlterConfigsResponse& response) {
    return std::all_of(response.responses.begin(), response.responses.end(), [](const auto& one) {
        const auto error = static_cast<ErrorCode>(one.error_code);
        // Of a topic deleted, or a broker unregistered in the meantime nothing is left either.
        return error == ErrorCode::None || error == ErrorCode::UnknownTopicOrPartition ||
               error == ErrorCode::BrokerIdNotRegistered;
    });
}

}  // namespace

ThrottleKeeperDriver::ThrottleKeeperDriver(broker::Shard& shard, PlanLog& log)
    : shard_(shard), log_(log) {}

void ThrottleKeeperDriver::on_record(std::string_view key, std::optional<std::string_view> value) {
    keeper_.on_record(shard_.env().clock.now(), key, value);
    arm();
}

void ThrottleKeeperDriver::arm() {
    if (timer_.is_armed() || keeper_.idle()) return;
    timer_.arm(shard_.env().timers, shard_.env().clock.now() + kThrottleTick, [this] {
        on_timer();
        arm();
    });
}

void ThrottleKeeperDriver::on_timer() {
    const Instant now = shard_.env().clock.now();
    for (const std::string& plan : running_)
        keeper_.on_record(now, plan, std::nullopt);
    if (!log_.caught_up() || busy_) return;
    if (auto duty = keeper_.look(now, shard_.image())) carry_out(*std::move(duty));
}

void ThrottleKeeperDriver::carry_out(ThrottleKeeper::Duty duty) {
    busy_ = true;
    if (duty.changes.empty()) {
        forget_notes(duty);
        return;
    }
    using Response = wire::IncrementalAlterConfigsResponse;
    wire::IncrementalAlterConfigsRequest request = request_of(duty);
    control::call_controller(shard_.controller(), std::move(request), {},
                             Reply<Response>([this, guard = alive_.watch(),
                                              duty = std::move(duty)](const Response& response) {
                                 if (!guard) return;
                                 busy_ = false;
                                 if (!is_done(response)) return;
                                 // Its notes go when a look finds nothing set. Were the next plan's
                                 // turn before this node's image has the change, it would leave an
                                 // empty list behind.
                                 log_info(kThrottleLog,
                                          "{}: removing {} leftover replication throttles",
                                          duty.plan, duty.changes.size());
                             }));
}

void ThrottleKeeperDriver::forget_notes(const ThrottleKeeper::Duty& duty) {
    plans::Records tombstones;
    for (const std::string& key : duty.tombstones)
        tombstones.emplace_back(key, std::nullopt);
    log_.append(std::move(tombstones), [this, plan = duty.plan](const Status& status) {
        busy_ = false;
        if (!status.ok())
            log_info(kThrottleLog, "{}: cannot delete the plan's throttle records yet", plan);
    });
}

}  // namespace millrace::services
