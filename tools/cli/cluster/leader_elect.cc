// tools/cli/cluster/leader_elect.cc: `leader elect`: leadership back to the preferred replicas.
#include <fmt/core.h>

#include <iostream>

#include "cli/advice.h"
#include "cli/client/client.h"
#include "cli/cluster/broker_status.h"
#include "cli/text/output.h"
#include "millrace/wire/gen/elect_leaders_request.h"
#include "millrace/wire/gen/elect_leaders_response.h"

namespace millrace::cli {
namespace {

struct ElectOptions {
    std::string topic;
    std::vector<int32_t> partitions;
    bool unclean = false;
};

wire::ElectLeadersRequest request_of(Client& client, const ElectOptions& options) {
    wire::ElectLeadersRequest request;
    request.election_type = options.unclean ? 1 : 0;
    request.timeout_ms = client.timeout_ms();
    if (options.topic.empty()) {
        request.topic_partitions.reset();  // all
        return request;
    }
    auto& wanted = request.topic_partitions->emplace_back();
    wanted.topic = options.topic;
    wanted.partitions = options.partitions;
    const auto topic = client.topic(options.topic);
    if (wanted.partitions.empty()) {
        for (const auto& partition : topic.partitions)
            wanted.partitions.push_back(partition.partition_index);
    }
    return request;
}

void elect(Context& context, const ElectOptions& options) {
    if (options.topic.empty() && !options.partitions.empty())
        throw Failure{kUsage, "--partition needs a topic", "Add --topic NAME."};
    if (options.unclean)
        confirm(context, "elect leaders from outside the ISR? Acknowledged records may be lost.");
    Client client(context);
    const auto response = client.ask<wire::ElectLeadersResponse>(request_of(client, options));
    check_error(response.error_code, std::nullopt, "the election");
    Json items = Json::array();
    Table table({"TOPIC", ">PARTITION", "RESULT"});
    int64_t elected = 0;
    int64_t failed = 0;
    for (const auto& topic : response.replica_election_results) {
        for (const auto& partition : topic.partition_result) {
            const auto code = error_code_from(partition.error_code);
            if (code == ErrorCode::ElectionNotNeeded) continue;
            const bool done = partition.error_code == 0;
            ++(done ? elected : failed);
            const std::string text =
                done ? "elected" : error_text(partition.error_code, partition.error_message);
            items.push_back({{"topic", topic.topic},
                             {"partition", partition.partition_id},
                             {"elected", done},
                             {"error", done ? Json(nullptr) : Json(text)}});
            table.add({topic.topic, std::to_string(partition.partition_id), text});
        }
    }
    if (context.json()) {
        print_items("ElectionList", std::move(items));
    } else {
        if (elected + failed > 0) std::cout << table.to_string();
        std::cout << fmt::format("elected a new leader for {}, {} failed\n",
                                 counted(elected, "partition"), failed);
    }
    if (failed == 0) return;
    context.exit_code = kFailed;
    const auto maintenance = options.unclean || context.json() ? std::nullopt : read_maintenance(client);
    if (!maintenance || maintenance->empty()) return;
    std::cerr << advised("note: a broker in maintenance is not elected. Its leaders return when the maintenance "
                         "ends. See: millrace maintenance status\n");
}

}  // namespace

void add_leader_elect(Command root, Context& context) {
    Command leader = root.add_subcommand("leader", "Manage partition leaders");
    leader->require_subcommand(1);
    Command command =
        leader->add_subcommand("elect", "Elect the preferred replicas as partition leaders");
    auto options = std::make_shared<ElectOptions>();
    command->add_option("--topic", options->topic, "Elect leaders only for this topic");
    command->add_option("--partition", options->partitions,
                        "Elect a leader only for this partition of --topic; repeatable")
        ->allow_extra_args(false);
    command->add_flag("--unclean", options->unclean,
                      "Unclean election: if no in-sync replica is available, elect another; records may be lost");
    command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_connection_options(*command, context);
    command->callback([&context, options] { elect(context, *options); });
}

}  // namespace millrace::cli
