// tools/cli/cluster/cluster.cc: `cluster` and `health`: who is there, and whether all is well.
#include <fmt/core.h>

#include <cstdlib>
#include <iostream>
#include <limits>
#include <thread>

#include "cli/advice.h"
#include "cli/client/visibility.h"
#include "cli/cluster/broker_status.h"
#include "cli/cluster/cluster_heat.h"
#include "cli/cluster/cluster_verdict.h"
#include "cli/cluster/full_disks.h"
#include "cli/cluster/log_health.h"
#include "cli/text/output.h"
#include "cli/text/progress.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "millrace/wire/gen/metadata_request.h"

namespace millrace::cli {
namespace {

std::string counts_text(const Shortage& shortage) {
    return fmt::format("{} under-replicated · {} offline",
                       counted(shortage.under_replicated, "partition"), shortage.offline);
}

}  // namespace

bool is_healthy(const ClusterState& state, const Shortage& shortage) {
    const bool all_up = std::all_of(state.brokers.begin(), state.brokers.end(),
                                    [](const ClusterBroker& b) { return b.answers; });
    return all_up && state.quorum.well() && shortage.offline == 0 &&
           shortage.under_replicated == 0 && shortage.under_min_isr == 0;
}

std::string headline(const ClusterState& state, const Shortage& shortage, const Spread& spread) {
    const auto down = std::count_if(state.brokers.begin(), state.brokers.end(),
                                    [](const ClusterBroker& b) { return !b.answers; });
    std::string text = is_healthy(state, shortage) ? state.unknowns().healthy_text() : "DEGRADED    ";
    if (!state.quorum.well()) text += state.quorum.headline() + " · ";
    if (down > 0) text += fmt::format("{} of {} brokers down · ", down, state.brokers.size());
    if (!is_healthy(state, shortage)) text += counts_text(shortage);
    if (shortage.under_min_isr > 0)
        text += fmt::format(" · {} below min.insync.replicas", shortage.under_min_isr);
    if (spread.violations > 0) text += fmt::format(" · {} not rack-safe", spread.violations);
    const std::string unknown = state.unknowns().text();
    if (!is_healthy(state, shortage) && !unknown.empty()) text += " · " + unknown;
    return text;
}

namespace {

bool utf8_locale() {
    for (const char* name : {"LC_ALL", "LC_CTYPE", "LANG"}) {
        const char* value = std::getenv(name);
        if (value == nullptr || *value == '\0') continue;
        const std::string text = value;
        return text.find("UTF-8") != std::string::npos || text.find("utf8") != std::string::npos;
    }
    return false;
}

Json names_json(const std::vector<placement::PartitionName>& names, size_t names_max) {
    Json all = Json::array();
    for (const placement::PartitionName& name : names) {
        if (all.size() == names_max) break;
        all.push_back({{"topic", name.topic}, {"partition", name.partition}});
    }
    return all;
}

Json brokers_json(const ClusterState& state) {
    Json brokers = Json::array();
    for (const ClusterBroker& broker : state.brokers)
        brokers.push_back(broker_json(broker));
    return brokers;
}

bool min_isr_cost_is_known(const Domain& domain) {
    return !domain.min_isr_unknown || !domain.under_min_isr.empty();
}

bool quorum_cost_is_known(const Domain& domain, const QuorumState& quorum) {
    return quorum.known && domain.unplaced_voters.empty();
}

bool offline_cost_is_known(const Domain& domain, const QuorumState& quorum) {
    return quorum_cost_is_known(domain, quorum) || domain.offline_without_quorum == std::ssize(domain.offline);
}

Json domains_json(const std::vector<Domain>& domains, const QuorumState& quorum, size_t names_max) {
    Json all = Json::array();
    for (const Domain& domain : domains) {
        const bool quorum_known = quorum_cost_is_known(domain, quorum);
        all.push_back({{"axis", domain.axis},
                       {"name", domain.name},
                       {"brokers", domain.brokers},
                       {"brokersUp", domain.up},
                       {"leaders", domain.leaders},
                       {"replicas", domain.replicas},
                       {"ifLost",
                        {{"offline", names_json(domain.offline, names_max)},
                         {"underMinIsr", names_json(domain.under_min_isr, names_max)},
                         {"quorumLost", quorum_known ? Json(domain.takes_quorum) : Json(nullptr)},
                         {"offlinePartitions",
                          offline_cost_is_known(domain, quorum) ? Json(domain.offline.size()) : Json(nullptr)},
                         {"offlinePartitionsAtLeast", domain.offline.size()},
                         {"stalledPartitions", quorum_known ? Json(domain.stalled.size()) : Json(nullptr)},
                         {"underMinIsrPartitions",
                          min_isr_cost_is_known(domain) ? Json(domain.under_min_isr.size()) : Json(nullptr)}}}});
    }
    return all;
}

void print_tables(const ClusterState& state, const std::vector<Domain>& domains) {
    const std::string grid = grid_text(state, utf8_locale());
    const size_t grid_columns = width_of(std::string_view(grid).substr(0, grid.find('\n')));
    const int columns = output_columns();
    const bool fits = columns == 0 || grid_columns <= static_cast<size_t>(columns);
    if (!grid.empty() && fits) {
        std::cout << grid << '\n';
    } else {
        Table table({">BROKER", "ADDRESS", "RACK", "STATE", ">LEADERS", ">REPLICAS"});
        for (const ClusterBroker& broker : state.brokers) {
            table.add({std::to_string(broker.id), fmt::format("{}:{}", broker.host, broker.port),
                       broker.rack.empty() ? "-" : broker.rack, broker.shown_state(),
                       grouped(broker.leaders), grouped(broker.replicas)});
        }
        std::cout << table.to_string() << '\n';
    }
    if (domains.empty()) return;
    Table table({"DOMAIN", "BROKERS", ">LEADERS", ">REPLICAS", ">OFFLINE IF LOST",
                 ">BELOW MIN ISR IF LOST"});
    bool any_unknown = false;
    for (const Domain& domain : domains) {
        std::string offline = grouped(std::ssize(domain.offline));
        if (!offline_cost_is_known(domain, state.quorum)) {
            offline += " or " + grouped(domain.offline_without_quorum);
            any_unknown = true;
        }
        table.add({domain.name, fmt::format("{}/{}", domain.up, domain.brokers.size()),
                   grouped(domain.leaders), grouped(domain.replicas), offline,
                   min_isr_cost_is_known(domain) ? grouped(static_cast<int64_t>(domain.under_min_isr.size())) : "?"});
    }
    std::cout << table.to_string() << "IF LOST is a what-if: the partitions affected if that domain failed now\n"
              << (any_unknown ? "the higher number applies if the quorum is lost too, which is unknown\n\n" : "\n");
}

void show_cluster(Context& context, size_t names_max) {
    Client client(context);
    ClusterState state = read_cluster(client);
    read_broker_status(client, state);
    const Shortage shortage = shortage_of(state);
    const Spread spread = spread_of(state);
    const std::vector<Domain> domains = domains_of(state);
    std::vector<int32_t> up;
    for (const ClusterBroker& broker : state.brokers) {
        if (broker.answers) up.push_back(broker.id);
    }
    const LogProblems logs = count_log_problems(client, up);
    const bool healthy = is_healthy(state, shortage) && !logs.any();
    report_leaderless(context, state.quorum);
    if (context.json()) {
        const auto of_quorum = [&state](Json value) { return state.quorum.known ? value : Json(nullptr); };
        print_items("Cluster",
                    Json::array({{{"id", state.cluster_id},
                                  {"healthy", healthy},
                                  {"quorumLeader", of_quorum(state.quorum.leader)},
                                  {"quorumEpoch", of_quorum(state.quorum.epoch)},
                                  {"controllersAway", of_quorum(state.quorum.away())},
                                  {"topics", shortage.topics},
                                  {"partitions", shortage.partitions},
                                  {"replicas", shortage.replicas},
                                  {"offlinePartitions", shortage.offline},
                                  {"underReplicatedPartitions", shortage.under_replicated},
                                  {"underMinIsrPartitions", shortage.under_min_isr_json()},
                                  {"notRackSafePartitions", spread.violations},
                                  {"unknown", state.unknowns().keys()},
                                  {"brokers", brokers_json(state)},
                                  {"domains", domains_json(domains, state.quorum, names_max)}}}));
        return;
    }
    if (context.output == "name") {
        std::cout << state.cluster_id << '\n';
        return;
    }
    std::cout << (state.cluster_id.empty() ? "(no id)" : state.cluster_id);
    if (state.quorum.leader >= 0) {
        std::cout << fmt::format("   quorum leader {}, epoch {}", state.quorum.leader,
                                 state.quorum.epoch);
    }
    std::string verdict = headline(state, shortage, spread);
    if (logs.any()) {
        verdict = is_healthy(state, shortage) ? "DEGRADED    " : verdict + " · ";
        verdict += logs.text();
    }
    std::cout << '\n' << paragraph(verdict, 12) << broker_status_line(state) << '\n';
    print_tables(state, domains);
    std::cout << fmt::format("{} · {} · {}\n", counted(shortage.topics, "topic"),
                             counted(shortage.partitions, "partition"),
                             counted(shortage.replicas, "replica"));
    for (const std::string& axis : state.snapshot.axes) {
        const std::string text = what_if_text(domains, axis);
        if (!text.empty()) std::cout << paragraph("what if    " + text, 11);
    }
    if (state.topics_hidden && !domains.empty())
        std::cout << paragraph("what if    a loss may also affect topics on which the user lacks DESCRIBE", 11);
    note_unknown_maintenance(state);
    if (!healthy || spread.violations > 0) std::cout << advised("see: millrace doctor\n");
}

std::vector<int32_t> ids_of(
    const std::vector<wire::MetadataResponse::MetadataResponseBroker>& brokers) {
    std::vector<int32_t> ids;
    for (const auto& broker : brokers)
        ids.push_back(broker.node_id);
    return ids;
}

/// Metadata names only those that are up. 0 where a server does not tell of the others.
size_t fenced_brokers(Client& client) {
    constexpr int16_t kTellsOfFenced = 2;
    using Request = wire::DescribeClusterRequest;
    if (!client.any().serves<Request>() || client.any().version_of<Request>() < kTellsOfFenced) return 0;
    Request request;
    request.include_fenced_brokers = true;
    const auto brokers = client.ask<wire::DescribeClusterResponse>(request).brokers;
    return static_cast<size_t>(
        std::count_if(brokers.begin(), brokers.end(), [](const auto& one) { return one.is_fenced; }));
}

Json brokers_where(const ClusterState& state, const std::function<bool(const ClusterBroker&)>& wanted) {
    Json ids = Json::array();
    for (const ClusterBroker& broker : state.brokers) {
        if (wanted(broker)) ids.push_back(broker.id);
    }
    return ids;
}

struct HealthOptions {
    int wait_ms = 0;
    int brokers = 0;
    bool quiet = false;
    bool local = false;
};

/// Exit 0 when every partition has a leader and all its copies, and the metadata log too; 10 when
/// not. `state` becomes what is not well.
bool print_health(Context& context, const HealthOptions& options, bool last,
                  ProgressLine& progress, std::string& state) {
    Client client(context);
    // What a broker says of partitions is as old as the last controller: that comes first.
    const QuorumState quorum = options.local ? QuorumState() : read_quorum(client);
    // A controller tells nobody of partitions; that it answers is enough.
    const bool controller = options.local && !client.any().serves<wire::MetadataRequest>();
    auto metadata = controller ? wire::MetadataResponse() : client.metadata(std::nullopt);
    Reassignments reassignments;
    if (!options.local && !quorum.leaderless()) {
        reassignments =
            reassignments_of(client, metadata.topics, [&client] { return client.metadata(std::nullopt).topics; });
    }
    Shortage shortage;
    shortage.under_replicated = count_under_replicated(metadata.topics, reassignments);
    for (const auto& topic : metadata.topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.leader_id < 0) ++shortage.offline;
        }
    }
    const bool enough =
        controller || (!metadata.brokers.empty() &&
                       metadata.brokers.size() >= static_cast<size_t>(options.brokers));
    // A node opens its listeners when it is registered and caught up: that it answers is enough.
    const bool complete = shortage.offline == 0 && shortage.under_replicated == 0;
    const FullDisks disks = options.local ? FullDisks() : full_disks(client, ids_of(metadata.brokers));
    const std::vector<FullDisk>& full = disks.found;
    const bool serving = enough && quorum.well() && (options.local || (complete && full.empty()));
    std::vector<int32_t> asked;
    if (!options.local && (serving || last)) asked = ids_of(metadata.brokers);
    for (const int32_t broker : disks.silent) std::erase(asked, broker);
    const LogProblems logs = count_log_problems(client, asked);
    const bool healthy = serving && !logs.any();
    const size_t down = options.local ? 0 : fenced_brokers(client);
    const std::string missing =
        down == 0 ? "" : fmt::format("{} of {} brokers down · ", down, down + metadata.brokers.size());
    if (!quorum.well()) {
        state = quorum.headline() + " · " + missing + counts_text(shortage);
    } else if (enough) {
        state = complete && !full.empty() ? counted(static_cast<int64_t>(full.size()), "full disk")
                                          : missing + counts_text(shortage);
    } else {
        state =
            fmt::format("{} of {} required brokers up", metadata.brokers.size(), std::max(options.brokers, 1));
    }
    if (logs.any()) state = (serving ? missing : state + " · ") + logs.text();
    if ((!healthy && !last) || options.quiet) return healthy;
    progress.clear();
    report_leaderless(context, quorum);
    Unknowns unknowns;
    if (!options.local)
        unknowns = {!sees_all_topics(client), !quorum.known, !disks.unknown.empty(), !reassignments.known, false};
    if (const std::string unknown = unknowns.text(); !unknown.empty()) state += " · " + unknown;
    const auto maintenance = options.local ? std::nullopt : read_maintenance(client);
    // Otherwise no broker has a status to show, and `health` stays cheap.
    const bool any_status =
        (maintenance && !maintenance->empty()) || disks.any_cordoned || (down > 0 && !quorum.leaderless());
    ClusterState marked;
    if (any_status) {
        marked = read_replicas(client, Sizes::Left);
        read_broker_status(client, marked);
    }
    if (context.json()) {
        const Json cordoned = brokers_where(marked, &ClusterBroker::cordoned);
        const Json draining = brokers_where(marked, [](const ClusterBroker& b) { return b.drain == Drain::Running; });
        const bool dirs_known = !options.local && (disks.unknown.empty() || disks.any_cordoned);
        print_items("Health", Json::array({{{"healthy", healthy},
                                            {"brokers", metadata.brokers.size()},
                                            {"brokersDown", down},
                                            {"brokersInMaintenance", maintenance ? Json(*maintenance) : Json(nullptr)},
                                            {"brokersCordoned", dirs_known ? cordoned : Json(nullptr)},
                                            {"brokersDraining", dirs_known ? draining : Json(nullptr)},
                                            {"quorumLeader",
                                             quorum.known ? Json(quorum.leader) : Json(nullptr)},
                                            {"controllersAway", unknowns.quorum ? Json(nullptr) : Json(quorum.away())},
                                            {"offlinePartitions", shortage.offline},
                                            {"underReplicatedPartitions",
                                             shortage.under_replicated},
                                            {"incompletePartitions", logs.incomplete},
                                            {"unconfirmedPartitions", logs.unconfirmed},
                                            {"fullDirectories",
                                             unknowns.log_dirs && full.empty() ? Json(nullptr) : Json(full.size())},
                                            {"unknown", unknowns.keys()}}}));
    } else {
        std::cout << (healthy ? unknowns.healthy_text() : "DEGRADED    " + state) << '\n'
                  << broker_status_line(marked);
        if (logs.any()) std::cout << advised("see: millrace log status\n");
        for (const FullDisk& disk : full)
            std::cout << paragraph("disk full: " + disk.text(), 2) << "fix: " << advised(disk.cure()) << '\n';
    }
    return healthy;
}

/// `health --local` in a container: /health/ready needs no credentials. Nothing where it does not answer.
std::optional<bool> print_own_health(const Context& context, const HealthOptions& options, bool last) {
    if (!options.local || options.brokers > 0 || context.json() || !context.bootstrap.empty() ||
        context.ask_own_node == nullptr) {
        return std::nullopt;
    }
    const std::optional<bool> ready = context.ask_own_node(context.timeout_ms);
    if (ready && (*ready || last) && !options.quiet)
        std::cout << (*ready ? "HEALTHY\n" : "DEGRADED    the node is not ready\n");
    return ready;
}

/// With --wait asks again until all is well; a cluster that is not there yet is not well.
void check_health(Context& context, const HealthOptions& options) {
    const auto start = std::chrono::steady_clock::now();
    const auto deadline = start + std::chrono::milliseconds(options.wait_ms);
    ProgressLine progress;
    for (;;) {
        const bool last = std::chrono::steady_clock::now() >= deadline;
        if (last) progress.clear();
        std::string state;
        try {
            const std::optional<bool> own = print_own_health(context, options, last);
            if (own ? *own : print_health(context, options, last, progress, state)) return;
            if (own) state = "the node is not ready";
        } catch (const Failure& failure) {
            if (last || failure.exit_code != kNoConnection) throw;
            state = failure.error;
        }
        const auto waited = std::chrono::duration_cast<std::chrono::seconds>(
            std::chrono::steady_clock::now() - start);
        if (!options.quiet && !last) {
            progress.show(fmt::format("waited {} s of {} s: {}", waited.count(),
                                      options.wait_ms / 1000, state));
        }
        if (last) break;
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    context.exit_code = kUnhealthy;
}

}  // namespace

void add_cluster(Command root, Context& context) {
    Command command =
        root.add_subcommand("cluster", "Show brokers and racks, and the effect of losing a domain");
    auto names_max = std::make_shared<int64_t>(std::numeric_limits<int64_t>::max());
    command
        ->add_option("--names", *names_max,
                     "With -o json, the maximum number of partitions named in each ifLost list (default: all)")
        ->between(0, std::numeric_limits<int64_t>::max())
        ->default_str("");
    add_connection_options(*command, context);
    add_cluster_snapshot(*command, context);
    add_cluster_heat(*command, context);
    command->callback([&context, command, names_max] {
        if (!command.has_subcommand()) show_cluster(context, static_cast<size_t>(*names_max));
    });
}

void add_health(Command root, Context& context) {
    Command command = root.add_subcommand("health", "Check cluster health; exit 0 if healthy, 10 if not");
    auto options = std::make_shared<HealthOptions>();
    add_duration_option(*command, "--wait", options->wait_ms,
                        "Wait up to TIME for the cluster to become healthy, for example 2m");
    command->add_option("--brokers", options->brokers, "Minimum number of brokers that must be up")
        ->between(1, std::numeric_limits<int32_t>::max())
        ->default_str("");
    command->add_flag("--local", options->local, "Check only whether the contacted node is ready");
    command->add_flag("-q,--quiet", options->quiet, "Print nothing; only set the exit code");
    add_connection_options(*command, context);
    command->callback([&context, options] {
        if (context.output == "name")
            throw Failure{kUsage, "health does not support -o name", "Omit -o, or use -o json."};
        check_health(context, *options);
    });
}

}  // namespace millrace::cli
