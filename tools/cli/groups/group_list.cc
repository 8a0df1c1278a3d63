// tools/cli/groups/group_list.cc: `group list`, and the tree below `group`.
#include <fmt/core.h>
#include <strings.h>

#include <algorithm>
#include <iostream>
#include <tuple>

#include "cli/did_you_mean.h"
#include "cli/groups/group_commands.h"
#include "cli/groups/group_lag.h"
#include "cli/text/list_page.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"

namespace millrace::cli {
namespace {

/// So many groups are ordered by their lag unless told otherwise; of more it would take too long.
constexpr size_t kOrderedByLagMax = 1'000;

struct ListOptions {
    std::vector<std::string> states;
    std::vector<std::string> types;
    ListPage page;
    bool lag = false;
};

struct GroupRow {
    GroupListing listing;
    LagTotal total;
};

const std::vector<ListColumn<GroupRow>>& group_columns() {
    static const std::vector<ListColumn<GroupRow>> columns = {
        {"group", [](const GroupRow& a, const GroupRow& b) { return a.listing.id < b.listing.id; }},
        {"type", [](const GroupRow& a, const GroupRow& b) { return a.listing.type < b.listing.type; }},
        {"state", [](const GroupRow& a, const GroupRow& b) { return a.listing.state < b.listing.state; }},
        {"lag", [](const GroupRow& a, const GroupRow& b) { return a.total.lag < b.total.lag; }},
        {"behind",
         [](const GroupRow& a, const GroupRow& b) {
             return std::tie(a.total.behind_ms, a.total.lag) < std::tie(b.total.behind_ms, b.total.lag);
         }},
    };
    return columns;
}

void add_lags(GroupClient& groups, std::vector<GroupRow>& rows) {
    std::vector<GroupDescription> wanted;
    std::vector<GroupRow*> places;
    for (GroupRow& row : rows) {
        if (!has_offsets(row.listing)) continue;
        places.push_back(&row);
        wanted.emplace_back().id = row.listing.id;
    }
    const auto lags = lags_of(groups, wanted);
    for (size_t i = 0; i < places.size(); ++i)
        places[i]->total = total_of(lags[i]);
}

/// The rows to show, and how many there are in all. Only theirs is the lag that is asked for, unless they are
/// ordered by it.
int64_t choose_rows(GroupClient& groups, std::vector<GroupRow>& rows, const ListOptions& options) {
    ListPage page = options.page;
    find_rows(rows, page, [](const GroupRow& row) { return std::string_view(row.listing.id); });
    if (options.lag && page.sort.empty() && rows.size() <= kOrderedByLagMax) page.sort = "-behind";
    const bool by_lag = page.sort.ends_with("lag") || page.sort.ends_with("behind");
    if (by_lag) add_lags(groups, rows);
    const int64_t total = cut_page(rows, page, group_columns());
    if (options.lag && !by_lag) add_lags(groups, rows);
    return total;
}

/// Refuses what no group can be, so that a misspelt filter does not look like an empty cluster.
void check_words(const std::vector<std::string>& given, const std::vector<std::string>& known,
                 const char* what) {
    for (const std::string& word : given) {
        std::string lower = word;
        std::transform(lower.begin(), lower.end(), lower.begin(),
                       [](unsigned char c) { return std::tolower(c); });
        if (std::find(known.begin(), known.end(), lower) != known.end()) continue;
        std::string all;
        for (const std::string& one : known)
            all += (all.empty() ? "" : ", ") + one;
        throw Failure{kUsage, fmt::format("unknown {} '{}'", what, word),
                      did_you_mean(lower, known, "Use one of: " + all + ".")};
    }
}

void list_groups(const Context& context, const ListOptions& options) {
    check_words(options.states,
                {"preparingrebalance", "completingrebalance", "stable", "dead", "empty",
                 "assigning", "reconciling", "notready"},
                "group state");
    check_words(options.types, {"classic", "consumer", "share", "streams"}, "group type");
    Client client(context);
    GroupClient groups(client);
    std::vector<GroupRow> rows;
    std::vector<std::string> states = options.states;
    // Kafka prints NotReady, but its filter knows that state only as not_ready.
    const auto is_not_ready = [](const std::string& state) { return ::strcasecmp(state.c_str(), "notready") == 0; };
    if (std::any_of(states.begin(), states.end(), is_not_ready)) states.emplace_back("not_ready");
    for (GroupListing& listing : groups.list(states, options.types))
        rows.push_back({std::move(listing), {}});
    const int64_t total = choose_rows(groups, rows, options);
    if (context.json()) {
        Json items = Json::array();
        for (const GroupRow& row : rows) {
            items.push_back({{"group", row.listing.id},
                             {"type", row.listing.type},
                             {"state", row.listing.state},
                             {"protocolType", row.listing.protocol_type},
                             {"coordinator", row.listing.coordinator}});
            if (!options.lag) continue;
            items.back()["lag"] = number_or_null(row.total.lag);
            items.back()["behindMs"] = number_or_null(row.total.behind_ms);
        }
        return print_items("GroupList", std::move(items), total);
    }
    std::vector<std::string> headings = {"GROUP", "TYPE", "STATE", "PROTOCOL", ">COORDINATOR"};
    if (options.lag) headings.insert(headings.end(), {">LAG", ">BEHIND"});
    Table table(std::move(headings));
    for (const GroupRow& row : rows) {
        const GroupListing& group = row.listing;
        std::vector<std::string> cells = {shown_id(group.id), group.type, group.state,
                                          group.protocol_type.empty() ? "-" : shown_id(group.protocol_type),
                                          std::to_string(group.coordinator)};
        if (options.lag)
            cells.insert(cells.end(), {lag_cell(row.total), behind_cell(row.total)});
        table.add(std::move(cells));
        if (context.output == "name") std::cout << name_line(group.id);
    }
    if (context.output == "table") std::cout << table.to_string();
}

}  // namespace

bool has_offsets(const GroupListing& listing) {
    if (listing.type == "share" || listing.type == "streams") return true;
    return listing.protocol_type.empty() || listing.protocol_type == "consumer";
}

GroupDescription describe_known(GroupClient& groups, const std::string& name) {
    if (auto group = groups.find(name)) return *std::move(group);
    throw unknown_group(groups, name);
}

void add_group_commands(Command root, Context& context) {
    Command group = root.add_subcommand("group", "Manage share, streams and consumer groups, show lag, reset offsets");
    group->require_subcommand(1);

    Command list = group->add_subcommand("list", "List groups with their type and state");
    auto options = std::make_shared<ListOptions>();
    list->add_option("--state", options->states, "List only groups in these states, comma-separated")->delimiter(',');
    list->add_option("--type", options->types, "List only groups of these types: classic, consumer, share, streams")
        ->delimiter(',');
    std::vector<std::string> columns;
    for (const ListColumn<GroupRow>& column : group_columns())
        columns.push_back(column.name);
    add_page_options(*list, options->page, columns);
    list->add_flag("--lag", options->lag,
                   "Also show lag; up to 1,000 groups are sorted with the furthest behind first");
    add_connection_options(*list, context);
    list->callback([&context, options] { list_groups(context, *options); });

    add_group_describe(*group, context);
    add_group_lag(*group, context);
    add_group_reset(*group, context);
    add_group_delete(*group, context);
}

}  // namespace millrace::cli
