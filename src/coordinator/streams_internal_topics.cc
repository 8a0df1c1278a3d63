// src/coordinator/streams_internal_topics.cc: when a missing internal topic is requested.
#include <fmt/core.h>

#include <set>

#include "coordinator/streams_commands.h"

namespace millrace::coordinator {

namespace {

/// Also how long a request counts as in flight if its outcome is never reported.
constexpr int32_t kCreationTimeoutMs = 10'000;
/// The controller refuses a larger request as a whole. Later heartbeats create the other topics.
constexpr int64_t kPartitionsPerRequestMax = 5'000;

void add_topic(const InternalTopic& wanted, int32_t partitions,
               wire::CreateTopicsRequest& request) {
    auto& topic = request.topics.emplace_back();
    topic.name = wanted.name;
    topic.num_partitions = partitions;
    topic.replication_factor =
        wanted.replication_factor == 0 ? int16_t{-1} : wanted.replication_factor;
    for (const auto& config : wanted.topic_configs) {
        auto& entry = topic.configs.emplace_back();
        entry.name = config.key;
        entry.value = config.value;
    }
}

}  // namespace

wire::CreateTopicsRequest plan_internal_topics(const GroupCommand& command, StreamsSoftState& soft,
                                               std::string& detail) {
    wire::CreateTopicsRequest request;
    request.timeout_ms = kCreationTimeoutMs;
    std::set<std::string> denied;
    std::set<std::string> failures;
    for (const auto& [name, topic] : soft.configured->missing) {
        if (command.caller.may_create && !command.caller.may_create(name)) denied.insert(name);
    }
    if (!denied.empty()) {
        detail += "; the client lacks the CREATE permission for " + summarize(denied);
        return request;
    }
    int64_t total = 0;
    for (const auto& [name, topic] : soft.configured->missing) {
        StreamsSoftState::Creation& creation = soft.creations[name];
        if (!creation.error.empty()) failures.insert(fmt::format("{} ({})", name, creation.error));
        const int32_t partitions = soft.configured->partitions.at(name);
        if (command.tick.now < creation.retry_at) continue;
        if (total > 0 && total + partitions > kPartitionsPerRequestMax) continue;
        total += partitions;
        creation.retry_at = command.tick.now + milliseconds(kCreationTimeoutMs);
        add_topic(*topic, partitions, request);
    }
    if (!failures.empty()) detail += "; creation failed for " + summarize(failures);
    return request;
}

void run_command(const GroupCommand& command, const InternalTopicsCreated& outcome) {
    command.respond_now(StepResult());
    const auto soft = command.context.streams_groups.find(outcome.group_id);
    if (soft == command.context.streams_groups.end()) return;
    const int64_t interval_ms =
        StreamsConfigs(command.context, outcome.group_id).heartbeat_interval_ms;
    for (const auto& [name, error] : outcome.errors) {
        const auto creation = soft->second.creations.find(name);
        if (creation == soft->second.creations.end()) continue;
        creation->second = {command.tick.now + milliseconds(2 * interval_ms),
                            fmt::format("{:.500}", error)};
    }
}

}  // namespace millrace::coordinator
