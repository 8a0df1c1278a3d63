// tools/cli/plans/plan_loop.cc: the blocking driver of plans::Executor.
#include "cli/plans/plan_loop.h"

#include <poll.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <iostream>

#include "cli/interrupt.h"
#include "millrace/plans/stall_survey.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

constexpr Duration kClusterPatience = seconds(120);
constexpr Duration kSleepMax = milliseconds(300);
constexpr int kBrokerTimeoutMs = static_cast<int>(plans::kBrokerTimeout.millis());
/// Whatever --timeout says: a command that is silent for 20 s loses its plan.
constexpr int kBrokerTimeoutMsMax = 5'000;
constexpr const char* kMinIsrKey = "min.insync.replicas";
// DescribeConfigsResponse: set on the resource itself, or for all brokers.
constexpr int8_t kSourceDynamicTopic = 1;
constexpr int8_t kSourceDynamicDefaultBroker = 3;

Instant steady_now() {
    const auto since = std::chrono::steady_clock::now().time_since_epoch();
    return {std::chrono::duration_cast<std::chrono::nanoseconds>(since).count()};
}

void sleep_until(Instant wake) {
    const Duration left = std::min(wake - steady_now(), kSleepMax);
    if (left.nanos > 0) ::poll(nullptr, 0, static_cast<int>(left.millis()) + 1);
}

/// Nobody answered, or nobody who leads: it may be another broker in a moment.
bool may_pass(const Failure& failure) {
    return failure.exit_code == kNoConnection || plans::is_transient(failure.kafka_error) ||
           failure.kafka_error == wire_error(ErrorCode::KafkaStorageError);
}

bool is_dynamic_source(int8_t source) {
    return source >= kSourceDynamicTopic && source <= kSourceDynamicDefaultBroker;
}

void read_partitions(Client& client, const plans::ViewScope& scope, plans::ClusterView& view) {
    std::set<std::string> topics = scope.topics;
    for (const TopicPartition& partition : scope.partitions)
        topics.insert(partition.topic);
    // The list comes first: a move that ends in between then looks in progress, not undone.
    if (!scope.partitions.empty()) view.ongoing = list_reassignments(client);
    const auto metadata = client.metadata(std::vector<std::string>(topics.begin(), topics.end()));
    for (const auto& broker : metadata.brokers)
        view.living[broker.node_id] = broker.rack.value_or("");
    for (const auto& topic : metadata.topics) {
        if (topic.error_code == 0) view.topic_ids[topic.name.value_or("")] = topic.topic_id;
        for (const auto& one : topic.partitions) {
            const TopicPartition name{topic.name.value_or(""), one.partition_index};
            view.replicas[name] = one.replica_nodes;
            view.isr[name] = one.isr_nodes;
            view.leaders[name] = one.leader_id;
        }
    }
}

void read_topic_configs(Client& client, const std::set<std::string>& topics,
                        plans::ClusterView& view) {
    if (topics.empty()) return;
    const auto response = client.ask<wire::DescribeConfigsResponse>(
        configs_request(kTopicResource, {topics.begin(), topics.end()},
                        {plans::kLeaderListKey, plans::kFollowerListKey, kMinIsrKey}));
    for (const auto& result : response.results) {
        if (result.error_code == wire_error(ErrorCode::UnknownTopicOrPartition)) continue;
        view.min_isr[result.resource_name] = 1;
        for (const auto& config : result.configs) {
            if (!config.value) continue;
            const std::string& text = *config.value;
            if (config.name == kMinIsrKey)
                std::from_chars(text.data(), text.data() + text.size(),
                                view.min_isr[result.resource_name]);
            else if (is_dynamic_source(config.config_source))
                view.topic_configs[{result.resource_name, config.name}] = text;
        }
    }
}

/// Nothing when the broker does not respond.
template <class Response, class Request>
std::optional<Response> ask_briefly(Client& client, int32_t broker, const Request& request) {
    std::optional<Response> response;
    try {
        client.renew(std::clamp(client.broker_timeout_ms(kBrokerTimeoutMs), kBrokerTimeoutMs,
                                kBrokerTimeoutMsMax));
        response = client.ask_node<Response>(broker, request);
    } catch (const Failure& failure) {
        if (failure.exit_code != kNoConnection && failure.exit_code != kNotFound) throw;
        client.forget_connections();
    }
    client.renew();
    return response;
}

void read_broker_configs(Client& client, int32_t broker, plans::ClusterView& view) {
    const std::string name = std::to_string(broker);
    const auto response = ask_briefly<wire::DescribeConfigsResponse>(
        client, broker,
        configs_request(
            kBrokerResource, {name},
            {std::begin(plans::kViewedBrokerKeys), std::end(plans::kViewedBrokerKeys)}));
    if (!response) return;
    view.configurable.insert(broker);
    for (const auto& result : response->results) {
        // If the cordon is unknown, no directory may be taken for full.
        if (result.error_code != 0) view.broker_configs[{name, plans::kCordonKey}] = "*";
        for (const auto& config : result.configs) {
            const bool counts =
                is_dynamic_source(config.config_source) || config.name == plans::kCordonKey;
            if (counts && config.value) view.broker_configs[{name, config.name}] = *config.value;
        }
    }
}

template <class Exchange>
void send_call(Client& client, Exchange& call, bool patient) {
    using Request = typename Exchange::Request;
    using Response = typename Exchange::Response;
    constexpr bool kAltersConfigs = std::is_same_v<Exchange, plans::AlterConfigs>;
    if (call.broker >= 0 && !kAltersConfigs) {
        call.response = ask_briefly<Response>(client, call.broker, call.request);
        return;
    }
    try {
        client.renew();
        if (call.broker >= 0)
            call.response = client.ask_node<Response>(call.broker, call.request);
        else if (std::is_same_v<Exchange, plans::Elect> && !client.any().serves<Request>())
            call.response.emplace();
        else
            call.response = client.ask<Response>(call.request);
    } catch (const Failure& failure) {
        const bool broker_is_gone = call.broker >= 0 && failure.exit_code == kNotFound;
        if (!broker_is_gone && (!may_pass(failure) || !patient || interrupted())) throw;
        client.forget_connections();
    }
}

/// Returns the time of the next turn.
Instant take_turn(Client& client, PlanStore& store, plans::Executor& executor,
                  const LoopOptions& options) {
    client.renew();
    if (options.each_turn) options.each_turn();
    client.renew();
    store.refresh();
    const plans::ClusterView view = read_view(client, executor.scope());
    plans::Output output = executor.step({steady_now(), WallMs{now_ms()}}, store.book(), view);
    for (const std::string& line : output.lines) {
        if (options.say)
            options.say(line);
        else
            std::cerr << line << '\n';
    }
    for (plans::Call& call : output.calls)
        std::visit([&](auto& one) { send_call(client, one, options.patient); }, call);
    executor.answered(steady_now(), output.calls);
    client.renew();
    if (!output.records.empty()) store.write(output.records);
    return output.wake;
}

}  // namespace

plans::Executor make_executor(const StoredPlan& plan, plans::Claim claim) {
    plans::ExecutorOptions options;
    options.driver = driver_name();
    options.writer = new_writer_name();
    options.claim = claim;
    options.patience = kClusterPatience;
    return {plan, std::move(options)};
}

plans::ClusterView read_view(Client& client, const plans::ViewScope& scope) {
    plans::ClusterView view;
    read_partitions(client, scope, view);
    read_topic_configs(client, scope.topics, view);
    for (const int32_t broker : scope.brokers) {
        if (view.living.contains(broker)) read_broker_configs(client, broker, view);
    }
    return view;
}

plans::Ending run_to_end(Client& client, PlanStore& store, plans::Executor& executor,
                         const LoopOptions& options) {
    Instant answered_at = steady_now();
    while (!executor.ending()) {
        try {
            const Instant wake = take_turn(client, store, executor, options);
            answered_at = steady_now();
            sleep_until(wake);
        } catch (const Failure& failure) {
            if (!may_pass(failure) || !options.patient || interrupted() ||
                steady_now() - answered_at > kClusterPatience)
                throw;
            client.forget_connections();
            sleep_until(steady_now() + plans::Executor::kRetry);
        }
    }
    client.renew();
    return *executor.ending();
}

plans::Reasons survey_stalls(Client& client,
                             const std::map<TopicPartition, OngoingReassignment>& ongoing) {
    plans::StallSurvey survey(ongoing);
    while (!survey.ended() && !interrupted()) {
        client.renew();
        const plans::ClusterView view = read_view(client, survey.scope());
        plans::Output output = survey.step(steady_now(), view);
        for (plans::Call& call : output.calls)
            std::visit([&](auto& one) { send_call(client, one, false); }, call);
        survey.answered(steady_now(), output.calls);
        sleep_until(output.wake);
    }
    return survey.stalled();
}

Failure failure_of(const plans::Executor& executor) {
    if (!executor.refusal()) return {kFailed, executor.plan().note, ""};
    const plans::Refusal& refusal = *executor.refusal();
    return failure_of(refusal.error_code,
                      refusal.message.empty() ? std::nullopt : std::optional(refusal.message));
}

}  // namespace millrace::cli
