// tools/cli/cluster/replica_verify.cc: asks the leaders for their comparisons, and prints them.
#include "cli/cluster/replica_verify.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <random>
#include <thread>

#include "cli/client/service_call.h"
#include "cli/text/output.h"
#include "cli/text/progress.h"
#include "millrace/base/backoff.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr Backoff kComparePollPause{milliseconds(2), milliseconds(200)};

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
    for (const Json& replica : item.at("leftOut")) {
        std::cout << fmt::format("{}: broker {} is not compared: {}\n", name,
                                 replica.at("broker").dump(),
                                 replica.at("reason").get<std::string>());
    }
}

}  // namespace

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
