// tools/cli/cluster/replica_verify.cc: asks the leaders for their comparisons, and prints them.
#include "cli/cluster/replica_verify.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <random>
#include <thread>

#include "cli/client/service_call.h"
#include "cli/cluster/log_health.h"
#include "cli/text/output.h"
#include "cli/text/progress.h"
#include "millrace/base/backoff.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr Backoff kComparePollPause{milliseconds(2), milliseconds(200)};
constexpr std::chrono::milliseconds kCopyPoll{200};
/// A rejected replica has so long to leave the ISR.
constexpr std::chrono::seconds kRejectionWait{30};

struct ComparedPartition {
    std::string topic;
    int32_t index = 0;
    int32_t leader = -1;
    size_t replicas = 0;
    friend auto operator<=>(const ComparedPartition&, const ComparedPartition&) = default;
};

std::vector<ComparedPartition> partitions_to_compare(Client& client,
                                                     const std::vector<std::string>& names) {
    auto topics =
        names.empty() ? client.metadata(std::nullopt).topics : wire::MetadataResponse().topics;
    for (const std::string& name : names)
        topics.push_back(client.topic(name));
    std::vector<ComparedPartition> partitions;
    for (const auto& topic : topics) {
        for (const auto& one : topic.partitions)
            partitions.push_back({topic.name.value_or(""), one.partition_index, one.leader_id,
                                  one.replica_nodes.size()});
    }
    std::ranges::sort(partitions);
    return partitions;
}

Json not_compared(const std::string& reason) {
    return {{"result", "notCompared"}, {"reason", reason}, {"leftOut", Json::array()}};
}

Json ask_for_comparison(Client& client, const ComparedPartition& partition, uint32_t id) {
    if (partition.replicas < 2) return {{"result", "oneReplica"}, {"leftOut", Json::array()}};
    if (partition.leader < 0) return not_compared("it has no leader");
    const Json body{
        {"version", 1}, {"topic", partition.topic}, {"partition", partition.index}, {"id", id}};
    client.renew();
    const auto response = call_service(client, partition.leader, {"log.compare", body.dump()});
    if (!response) return not_compared("its leader runs Apache Kafka or an earlier release");
    if (response->error == ErrorCode::ClusterAuthorizationFailed) {
        throw Failure{kDenied, "the user is not authorized to compare replicas",
                      "Grant the user ALTER on the cluster.", wire_error(response->error)};
    }
    if (response->error != ErrorCode::None) return not_compared(error_code_name(response->error));
    Json answer = Json::parse(response->body, nullptr, false);
    if (!answer.is_object() || answer["version"] != 1)
        return not_compared("its leader's response has an unknown format");
    answer.erase("version");
    return answer;
}

Json compare_partitions(Client& client, const std::vector<ComparedPartition>& partitions) {
    Json items = Json::array();
    ProgressLine progress;
    std::vector<int32_t> unreachable;
    const uint32_t id = std::random_device()();
    for (const ComparedPartition& partition : partitions) {
        Json answer;
        for (int64_t polls = 1; std::ranges::count(unreachable, partition.leader) == 0; ++polls) {
            progress.show_part(
                std::ssize(items) * 100 + (polls > 1 ? answer.value("percent", 0) : 0),
                std::ssize(partitions) * 100,
                fmt::format("{}-{}", partition.topic, partition.index));
            try {
                answer = ask_for_comparison(client, partition, id);
            } catch (const Failure& failure) {
                if (failure.exit_code != kNoConnection) throw;
                client.forget_connections();
                unreachable.push_back(partition.leader);
                answer = nullptr;
                break;
            }
            if (answer.at("result") != "running") break;
            std::this_thread::sleep_for(
                std::chrono::nanoseconds(kComparePollPause.after(polls).nanos));
        }
        Json item{{"topic", partition.topic},
                  {"partition", partition.index},
                  {"leader", partition.leader}};
        item.update(answer.is_null() ? not_compared("its leader does not respond") : answer);
        item.erase("percent");
        items.push_back(std::move(item));
    }
    return items;
}

void print_comparison(const Json& item) {
    const std::string name =
        fmt::format("{}-{}", item.at("topic").get<std::string>(), item.at("partition").dump());
    if (item.at("result") == "different") {
        std::cout << fmt::format(
            "{}: broker {} differs from the leader, broker {}, first at offset {}\n", name,
            joined(item.at("differing").get<std::vector<int32_t>>(), ", "),
            item.at("leader").dump(), item.at("first").dump());
    }
    if (item.at("result") == "notCompared")
        std::cout << fmt::format("{}: not compared: {}\n", name,
                                 item.at("reason").get<std::string>());
    for (const Json& warning : item.value("warnings", Json::array()))
        std::cout << fmt::format("{}: warning: {}\n", name, warning.get<std::string>());
    for (const Json& replica : item.at("leftOut")) {
        std::cout << fmt::format("{}: broker {} is not compared: {}\n", name,
                                 replica.at("broker").dump(),
                                 replica.at("reason").get<std::string>());
    }
}

struct ChooseOptions {
    std::string topic;
    int32_t partition = 0;
    int32_t broker = 0;
};

struct ChosenState {
    std::vector<int32_t> replicas;
    std::vector<int32_t> isr;
};

/// The others copy the leader, so it fails unless the chosen replica leads.
ChosenState chosen_state(Client& client, const ChooseOptions& options) {
    client.renew();
    const auto topic = client.topic(options.topic);
    const std::string name = fmt::format("{}-{}", options.topic, options.partition);
    for (const auto& one : topic.partitions) {
        if (one.partition_index != options.partition ||
            std::ranges::count(one.replica_nodes, options.broker) == 0)
            continue;
        if (one.leader_id == options.broker)
            return {{one.replica_nodes.begin(), one.replica_nodes.end()},
                    {one.isr_nodes.begin(), one.isr_nodes.end()}};
        throw Failure{kFailed, fmt::format("broker {} does not lead {}", options.broker, name),
                      fmt::format("Make it the first replica with `millrace reassign-partitions`, "
                                  "and run: millrace leader elect --topic {} --partition {}",
                                  options.topic, options.partition)};
    }
    throw Failure{kNotFound, fmt::format("broker {} has no replica of {}", options.broker, name),
                  "List the replicas: millrace topic describe " + options.topic};
}

/// The copy takes as long as the log's size needs, and goes on if the command is interrupted.
void wait_for_copy(Client& client, const ChooseOptions& options, int32_t broker) {
    for (bool is_in_sync = false; !is_in_sync;) {
        std::this_thread::sleep_for(kCopyPoll);
        is_in_sync = std::ranges::count(chosen_state(client, options).isr, broker) > 0;
    }
}

/// Returns the next comparison that includes the replica.
Json replace_replica(Client& client, const ChooseOptions& options,
                     const ComparedPartition& partition, int32_t broker) {
    const Json order{{"version", 1},
                     {"topic", options.topic},
                     {"partition", options.partition},
                     {"leader", options.broker}};
    const auto response = call_service(client, broker, {"log.reject", order.dump()});
    check_error(wire_error(response ? response->error : ErrorCode::UnsupportedVersion),
                response ? response->body : "", "topic " + options.topic);
    std::cerr << fmt::format("broker {} sets its replica aside, and copies the leader's\n", broker);
    const auto deadline = std::chrono::steady_clock::now() + kRejectionWait;
    while (true) {
        wait_for_copy(client, options, broker);
        Json result = compare_partitions(client, {partition}).at(0);
        const Json& left_out = result.at("leftOut");
        const bool is_left_out =
            std::any_of(left_out.begin(), left_out.end(),
                        [&](const Json& one) { return one.at("broker") == broker; });
        if (!is_left_out || std::chrono::steady_clock::now() >= deadline) return result;
    }
}

void choose_replica(Context& context, const ChooseOptions& options) {
    confirm(context, fmt::format("keep {}-{} as broker {} has it? The replicas that differ are set "
                                 "aside. Each leaves the ISR until it is copied again.",
                                 options.topic, options.partition, options.broker));
    Client client(context);
    const std::vector<int32_t> replicas = chosen_state(client, options).replicas;
    const ComparedPartition partition{options.topic, options.partition, options.broker,
                                      replicas.size()};
    std::vector<int32_t> replaced;
    Json result = compare_partitions(client, {partition}).at(0);
    // One at a time, so that the partition keeps as many in-sync replicas as it can.
    while (result.at("result") == "different") {
        const int32_t broker = result.at("differing").at(0);
        if (std::ranges::count(replaced, broker) > 0) break;
        replaced.push_back(broker);
        result = replace_replica(client, options, partition, broker);
    }
    if (result.at("result") == "different" || result.at("result") == "notCompared" ||
        !result.at("leftOut").empty()) {
        if (!context.json()) print_comparison(result);
        throw Failure{kFailed, "not all replicas are known to agree with the leader",
                      "Repeat the command when all are in sync. For Apache Kafka, see \"When "
                      "replicas differ\" in docs/repair.md."};
    }
    end_difference_reports(client, replicas, options.topic, options.partition);
    result["replaced"] = replaced;
    if (context.json()) return print_items("ChosenReplica", Json::array({result}));
    std::cout << fmt::format("all replicas of {}-{} agree with broker {}; {} set aside\n",
                             options.topic, options.partition, options.broker,
                             counted(std::ssize(replaced), "replica"));
}

}  // namespace

void add_log_choose_command(Command log, Context& context) {
    Command command = log.add_subcommand(
        "choose", "Keep one replica's records, and replace the replicas that differ from it");
    auto options = std::make_shared<ChooseOptions>();
    command.add_option("topic", options->topic, "Topic name").required();
    command.add_option("--partition", options->partition, "Partition number").required();
    command.add_option("--broker", options->broker, "Broker with the right replica; it must lead")
        .required();
    command.add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_connection_options(command, context);
    command.callback([&context, options] { choose_replica(context, *options); });
}

void verify_replicas(Context& context, const std::vector<std::string>& topics) {
    Client client(context);
    const Json items = compare_partitions(client, partitions_to_compare(client, topics));
    const auto count = [&](const char* result, bool of_all_replicas) {
        return std::count_if(items.begin(), items.end(), [&](const Json& item) {
            return item.at("result") == result && (!of_all_replicas || item.at("leftOut").empty());
        });
    };
    const int64_t same = count("same", true);
    const int64_t different = count("different", false);
    const int64_t trivial = count("oneReplica", false) + count("empty", true);
    const int64_t unknown = std::ssize(items) - same - different - trivial;
    if (different + unknown > 0) context.exit_code = kUnhealthy;
    if (context.json()) return print_items("ReplicaComparison", items);
    for (const Json& item : items)
        print_comparison(item);
    std::cout << fmt::format(
        "{}: {} the same, {} different, {} not compared in full, {} with nothing to compare\n",
        counted(std::ssize(items), "partition"), same, different, unknown, trivial);
    if (different > 0) std::cout << "fix: See \"When replicas differ\" in docs/repair.md.\n";
}

}  // namespace millrace::cli
