// tools/cli/cluster/cluster_heat.cc: `cluster heat`: every replica of a cluster in one picture.
#include "cli/cluster/cluster_heat.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <iostream>
#include <string_view>
#include <utility>

#include "cli/cluster/broker_status.h"
#include "cli/groups/group_commands.h"
#include "cli/groups/group_lag.h"
#include "cli/text/list_page.h"

namespace millrace::cli {
namespace {

constexpr int64_t kColumnsMax = 2'000;
constexpr int64_t kColumnsUsual = 100;
constexpr int32_t kTrafficSeconds = 1;

constexpr std::array<std::pair<std::string_view, HeatBy>, 4> kKinds{{
    {"size", HeatBy::Size}, {"traffic", HeatBy::Traffic}, {"lag", HeatBy::Lag}, {"role", HeatBy::Role}}};

struct Cell {
    const placement::Topic* topic;
    const placement::Partition* partition;
    int64_t value;

    TopicPartition name() const { return {topic->name, partition->partition}; }
};

int64_t value_of(const placement::Topic& topic, const placement::Partition& partition, const Lags& lags, HeatBy by) {
    switch (by) {
        case HeatBy::Size: return partition.size_bytes;
        case HeatBy::Traffic: return partition.bytes_in_rate;
        case HeatBy::Lag: {
            const auto lag = lags.find({topic.name, partition.partition});
            return lag == lags.end() ? 0 : lag->second;
        }
        case HeatBy::Role: break;
    }
    return 0;
}

std::vector<Cell> cells_of(const placement::Snapshot& snapshot, const Lags& lags, const HeatWanted& wanted) {
    std::vector<Cell> cells;
    for (const placement::Topic& topic : snapshot.topics) {
        if (!has_text(topic.name, wanted.find)) continue;
        for (const placement::Partition& partition : topic.partitions)
            cells.push_back({&topic, &partition, value_of(topic, partition, lags, wanted.by)});
    }
    if (wanted.hottest_first)
        std::stable_sort(cells.begin(), cells.end(), [](const Cell& a, const Cell& b) { return a.value > b.value; });
    return cells;
}

int role_of(const placement::Partition& partition, int32_t broker) {
    const auto& isr = partition.isr;
    if (isr && std::find(isr->begin(), isr->end(), broker) == isr->end()) return kHeatLate;
    return partition.leader == broker ? kHeatLeader : kHeatFollower;
}

/// Sums become parts of the largest; a replica that has nothing still shows.
void scale(HeatMap& map, const std::vector<std::vector<int64_t>>& sums) {
    for (const auto& row : sums) {
        for (const int64_t sum : row)
            map.hottest = std::max(map.hottest, sum - 1);
    }
    for (size_t row = 0; row < sums.size(); ++row) {
        for (size_t column = 0; column < sums[row].size(); ++column) {
            const int64_t sum = sums[row][column];
            const double part = map.hottest == 0 ? 0 : static_cast<double>(sum - 1) / static_cast<double>(map.hottest);
            if (sum > 0) map.heat[row][column] = std::max(1, static_cast<int>(part * kHeatMost));
        }
    }
}

}  // namespace

HeatMap heat_of(const placement::Snapshot& snapshot, const Lags& lags, const HeatWanted& wanted) {
    const std::vector<Cell> cells = cells_of(snapshot, lags, wanted);
    const size_t columns = std::min(cells.size(), std::max<size_t>(wanted.columns, 1));
    HeatMap map;
    map.partitions = static_cast<int64_t>(cells.size());
    map.columns.resize(columns);
    map.heat.assign(snapshot.brokers.size(), std::vector<int>(columns));
    std::map<int32_t, size_t> rows;
    for (size_t row = 0; row < snapshot.brokers.size(); ++row)
        rows[snapshot.brokers[row].id] = row;
    std::vector<std::vector<int64_t>> sums(snapshot.brokers.size(), std::vector<int64_t>(columns));  // 1 more than is there
    for (size_t i = 0; i < cells.size(); ++i) {
        const Cell& cell = cells[i];
        const size_t place = i * columns / cells.size();
        HeatColumn& column = map.columns[place];
        if (column.partitions++ == 0) column.first = cell.name();
        column.value += cell.value;
        for (const int32_t broker : cell.partition->replicas) {
            const auto row = rows.find(broker);
            if (row == rows.end()) continue;
            if (wanted.by == HeatBy::Role) {
                int& heat = map.heat[row->second][place];
                heat = std::max(heat, role_of(*cell.partition, broker));
            } else {
                int64_t& sum = sums[row->second][place];
                const bool counts = wanted.by != HeatBy::Lag || cell.partition->leader == broker;
                sum = std::max<int64_t>(sum, 1) + (counts ? cell.value : 0);
            }
        }
    }
    if (wanted.by != HeatBy::Role) scale(map, sums);
    return map;
}

namespace {

struct HeatOptions {
    HeatWanted wanted;
    std::string by = "size";
    std::string order = "topic";
    int64_t columns = 0;  // as many as the terminal has room for
    bool complete = true;  // false: values are lower bounds, and a zero is not known
};

/// Of every partition that groups read, the records that the last of them has before it.
Lags worst_lags(Client& client, bool& complete) {
    GroupClient groups(client);
    std::vector<GroupDescription> wanted;
    for (const GroupListing& listing : groups.list()) {
        if (has_offsets(listing)) wanted.emplace_back().id = listing.id;
    }
    Lags worst;
    for (const GroupLag& lag : lags_of(groups, wanted)) {
        complete = complete && !total_of(lag).is_partial();
        for (const PartitionLag& row : lag.rows) {
            if (row.lag.value_or(0) > 0) worst[row.partition] = std::max(worst[row.partition], *row.lag);
        }
    }
    return worst;
}

void print_picture(const ClusterState& state, const HeatMap& map, const HeatOptions& options) {
    constexpr const char* kRoles = " .#!";
    constexpr const char* kShades = ".:+*#";
    constexpr int kShadeCount = 5;
    for (size_t row = 0; row < map.heat.size(); ++row) {
        std::string line = fmt::format("{:>8} ", state.snapshot.brokers[row].id);
        for (const int heat : map.heat[row]) {
            if (options.wanted.by == HeatBy::Role || heat == 0) {
                line += kRoles[heat];
            } else {
                line += kShades[std::min((heat - 1) * kShadeCount / kHeatMost, kShadeCount - 1)];
            }
        }
        std::cout << line << '\n';
    }
    const std::string most = options.wanted.by == HeatBy::Role  ? "# leader   . follower   ! not in the ISR"
                             : options.wanted.by == HeatBy::Lag ? "# " + counted(map.hottest, "record")
                             : options.wanted.by == HeatBy::Traffic
                                 ? "# " + bytes_text(map.hottest) + "/s"
                                 : "# " + bytes_text(map.hottest);
    std::cout << fmt::format("{} by {}   {}\n", counted(map.partitions, "partition"), options.by,
                             options.complete ? most : map.hottest == 0 ? "values unknown" : most + " or more");
}

void print_json(const ClusterState& state, const HeatMap& map, const HeatOptions& options) {
    const auto known = [&options](int64_t value) { return options.complete || value > 0 ? Json(value) : Json(nullptr); };
    Json columns = Json::array();
    for (const HeatColumn& column : map.columns) {
        columns.push_back({{"topic", column.first.topic},
                           {"partition", column.first.partition},
                           {"partitions", column.partitions},
                           {"value", known(column.value)}});
    }
    Json brokers = Json::array();
    for (size_t row = 0; row < map.heat.size(); ++row) {
        const ClusterBroker& broker = state.brokers[row];
        brokers.push_back({{"id", broker.id},
                           {"rack", broker.rack.empty() ? Json(nullptr) : Json(broker.rack)},
                           {"heat", map.heat[row]}});
        brokers.back().update(broker_status_json(broker));
    }
    const Json json = {{"apiVersion", "v1"},       {"kind", "HeatMap"},      {"by", options.by},
                       {"partitions", map.partitions}, {"hottest", known(map.hottest)}, {"columns", std::move(columns)},
                       {"brokers", std::move(brokers)}};
    std::cout << json.dump(-1, ' ', false, Json::error_handler_t::replace) << '\n';
}

void show_heat(const Context& context, HeatOptions options) {
    for (const auto& [name, by] : kKinds) {
        if (name == options.by) options.wanted.by = by;
    }
    options.wanted.hottest_first = options.order == "heat";
    constexpr int kNameColumns = 10;
    const int64_t room = output_columns() > 2 * kNameColumns ? output_columns() - kNameColumns : kColumnsUsual;
    options.wanted.columns = static_cast<size_t>(options.columns > 0 ? options.columns : room);
    Client client(context);
    ClusterState state = read_replicas(client, options.wanted.by == HeatBy::Size ? Sizes::Asked : Sizes::Left);
    read_broker_status(client, state);
    if (options.wanted.by == HeatBy::Traffic) measure_leader_growth(client, state, kTrafficSeconds);
    const Lags lags = options.wanted.by == HeatBy::Lag ? worst_lags(client, options.complete) : Lags();
    if (options.wanted.by == HeatBy::Size && state.dirs_denied()) options.complete = false;
    const HeatMap map = heat_of(state.snapshot, lags, options.wanted);
    context.json() ? print_json(state, map, options) : print_picture(state, map, options);
    if (context.json()) return;
    std::cout << broker_status_line(state);
    note_hidden_topics(state);
}

}  // namespace

void add_cluster_heat(Command cluster, Context& context) {
    Command command = cluster.add_subcommand("heat", "Draw a heat map of all replicas, by broker and partition");
    auto options = std::make_shared<HeatOptions>();
    std::vector<std::string> kinds;
    kinds.reserve(kKinds.size());
    for (const auto& [name, by] : kKinds) kinds.emplace_back(name);
    command->add_option("--by", options->by,
                        "Value to show; traffic is measured for one second (default: size)")->one_of(kinds);
    command->add_option("--order", options->order,
                        "Column order: by topic, or highest value first (default: topic)")->one_of({"topic", "heat"});
    command->add_option("--find", options->wanted.find, "Show only topics whose name contains PART")->type_name("PART");
    command->add_option("--columns", options->columns,
                        "Number of columns; a column may combine adjacent partitions (default: terminal width)")
        ->between(1, kColumnsMax)
        ->default_str("");
    add_connection_options(*command, context);
    command->callback([&context, options] { show_heat(context, *options); });
}

}  // namespace millrace::cli
