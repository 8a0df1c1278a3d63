// tools/cli/cluster/broker_commands.cc: `broker list` and `broker describe`.
#include <fmt/core.h>

#include <iostream>

#include "cli/cluster/broker_status.h"
#include "cli/cluster/cluster_state.h"
#include "cli/text/output.h"

namespace millrace::cli {
namespace {

std::string disk_text(const ClusterBroker& broker) {
    return broker.disk_total > 0 ? fmt::format("{} %", broker.disk_percent()) : "?";
}

void list_brokers(Context& context) {
    Client client(context);
    ClusterState state = read_cluster(client);
    read_broker_status(client, state);
    report_leaderless(context, state.quorum);
    Json items = Json::array();
    Table table({">BROKER", "ADDRESS", "RACK", "STATE", ">LEADERS", ">REPLICAS", ">DISK", "VERSION"});
    for (const ClusterBroker& broker : state.brokers) {
        items.push_back(broker_json(broker));
        if (context.output == "name") std::cout << broker.id << '\n';
        table.add({std::to_string(broker.id), fmt::format("{}:{}", broker.host, broker.port),
                   broker.rack.empty() ? "-" : broker.rack, broker.shown_state(),
                   grouped(broker.leaders), grouped(broker.replicas), disk_text(broker),
                   broker.version.empty() ? "-" : broker.version});
    }
    if (context.json())
        print_items("BrokerList", std::move(items));
    else if (context.output == "table")
        std::cout << table.to_string();
    if (context.output != "table") return;
    note_hidden_topics(state);
    note_unknown_maintenance(state);
}

void describe_broker(const Context& context, int32_t id) {
    Client client(context);
    ClusterState state = read_cluster(client);
    read_broker_status(client, state);
    const ClusterBroker& broker = state.broker(id);
    if (context.json()) {
        print_items("Broker", Json::array({broker_json(broker)}));
        return;
    }
    std::cout << facts(fmt::format("broker {}   {}:{}   rack {}   {}{}", broker.id, broker.host,
                                   broker.port, broker.rack.empty() ? "(none)" : broker.rack,
                                   broker.shown_state(),
                                   broker.fenced || broker.answers ? "" : ", not responding"));
    std::cout << fmt::format("leader of {}, hosts {}, disk usage {}\n",
                             counted(broker.leaders, "partition"),
                             counted(broker.replicas, "replica"), disk_text(broker));
    if (!broker.version.empty()) std::cout << "Millrace " << broker.version << '\n';
    note_hidden_topics(state);
    note_unknown_maintenance(state);
    if (broker.dirs_denied) std::cout << "log directories unknown: the user lacks DESCRIBE on the cluster\n";
    if (broker.dirs.empty()) return;
    Table table({"LOG DIRECTORY", ">BYTES", "STATE"});
    for (const BrokerDir& dir : broker.dirs) {
        table.add({dir.path, bytes_text(dir.bytes),
                   dir.offline ? "offline" : dir.cordoned ? "cordoned" : "ok"});
    }
    std::cout << '\n' << table.to_string();
}

}  // namespace

void add_broker_commands(Command root, Context& context) {
    Command broker = root.add_subcommand("broker", "List, describe, drain and decommission brokers");
    broker->require_subcommand(1);
    Command list = broker->add_subcommand("list", "List all registered brokers, including those that are down");
    add_connection_options(*list, context);
    list->callback([&context] { list_brokers(context); });

    Command describe = broker->add_subcommand("describe", "Show a broker and its log directories");
    auto id = std::make_shared<int32_t>(0);
    describe->add_option("id", *id, "Broker id")->required();
    add_connection_options(*describe, context);
    describe->callback([&context, id] { describe_broker(context, *id); });
    add_broker_drain(*broker, context);
}

}  // namespace millrace::cli
