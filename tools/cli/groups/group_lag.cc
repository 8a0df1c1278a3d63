// tools/cli/groups/group_lag.cc: how far a group is behind, and `group lag`.
#include "cli/groups/group_lag.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>

#include "cli/client/fetcher.h"
#include "cli/groups/group_commands.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/text/time_text.h"
#include "cli/wall_clock.h"

namespace millrace::cli {
namespace {

using GroupRows = std::vector<std::vector<PartitionLag>>;

using Places = std::map<TopicPartition, int64_t>;

constexpr int64_t kNeverWritten = INT64_MAX;

/// The timestamps of the first records at or behind these places; kNeverWritten where none is left
/// before the end, as behind the last message of a transaction. What got no answer is left out.
Places times_at(Client& client, const Places& places, const Places& ends) {
    constexpr int kRoundsMax = 16;
    constexpr int32_t kMarkerBytes = 64 * 1024;
    Fetcher fetcher(client, false);
    fetcher.on_out_of_range([](const TopicPartition&) { return std::optional<int64_t>(INT64_MAX); });
    for (const auto& [partition, offset] : places)
        fetcher.start(partition, offset);
    Places times;
    // The answer's size is limited: those that found no room are asked again.
    for (int i = 0; i < kRoundsMax && !fetcher.empty(); ++i) {
        // One batch has the record, unless markers of transactions stand before it.
        fetcher.limit_partition_bytes(i == 0 ? 1 : kMarkerBytes);
        const size_t waiting = fetcher.positions().size();
        fetcher.round(0, [&](const FetchedRecord& found) {
            times.try_emplace(found.partition, found.timestamp);
            return true;
        });
        for (const auto& [partition, position] : fetcher.positions()) {
            if (position >= ends.at(partition)) times.try_emplace(partition, kNeverWritten);
            if (times.contains(partition)) fetcher.stop(partition);
        }
        if (i > 0 && fetcher.positions().size() == waiting) break;
    }
    return times;
}

/// From now to when the next record was written; nothing when that record does not say.
std::optional<int64_t> age_of(int64_t timestamp, int64_t now) {
    if (timestamp < 0) return std::nullopt;
    return std::max<int64_t>(now - timestamp, 0);
}

/// Many groups may ask for one partition: a round serves one place of each.
std::map<std::pair<TopicPartition, int64_t>, int64_t> times_at(
    Client& client, const std::set<std::pair<TopicPartition, int64_t>>& places,
    const Places& ends) {
    std::vector<Places> rounds;
    std::map<TopicPartition, size_t> used;
    for (const auto& [partition, offset] : places) {
        const size_t round = used[partition]++;
        if (round == rounds.size()) rounds.emplace_back();
        rounds[round][partition] = offset;
    }
    std::map<std::pair<TopicPartition, int64_t>, int64_t> times;
    for (const Places& offsets : rounds) {
        for (const auto& [partition, time] : times_at(client, offsets, ends))
            times[{partition, offsets.at(partition)}] = time;
    }
    return times;
}

/// Whether what an earlier look found still serves a group whose next record is `next`.
bool still_serves(const KnownTime& time, int64_t next, int64_t end, int64_t now) {
    if (next < time.offset || end < time.end) return false;
    if (next == time.offset) return time.timestamp != kNeverWritten || end == time.end;
    const bool has_caught_up = next >= time.end && time.timestamp < time.read_at_ms - kTimeKeptMs;
    return !has_caught_up && now - time.read_at_ms < kTimeKeptMs;
}

/// Asks only for partitions with a lag: the others are not behind.
void add_times(Client& client, const std::vector<std::string>& names, GroupRows& groups, KnownTimes& known) {
    std::vector<std::pair<PartitionLag*, KnownTimes::mapped_type*>> late;
    std::set<TopicPartition> partitions;
    Places ends;
    for (size_t i = 0; i < groups.size(); ++i) {
        for (PartitionLag& row : groups[i]) {
            if (row.lag && *row.lag <= 0) row.behind_ms = 0;
            if (row.lag.value_or(0) <= 0) continue;
            late.emplace_back(&row, &known[names[i]]);
            partitions.insert(row.partition);
            ends[row.partition] = *row.end;
        }
    }
    if (late.empty()) return;
    const auto starts = find_offsets(client, partitions, kEarliestTimestamp);
    const auto next_of = [&](const PartitionLag& row) {
        const auto start = starts.find(row.partition);
        return std::max(*row.committed, start == starts.end() ? 0 : start->second.offset);
    };
    std::set<std::pair<TopicPartition, int64_t>> places;
    const int64_t now = now_ms();
    for (const auto& [row, kept] : late) {
        row->deleted = next_of(*row) - *row->committed;
        const auto time = kept->find(row->partition);
        if (time != kept->end() && still_serves(time->second, next_of(*row), *row->end, now)) continue;
        kept->erase(row->partition);
        places.insert({row->partition, next_of(*row)});
    }
    const auto times = times_at(client, places, ends);
    for (const auto& [row, kept] : late) {
        const int64_t next = next_of(*row);
        if (const auto fresh = times.find({row->partition, next}); fresh != times.end())
            (*kept)[row->partition] = {next, *row->end, fresh->second, now};
        const auto found = kept->find(row->partition);
        if (found == kept->end()) continue;
        const KnownTime& time = found->second;
        // A group that has moved on is taken to be as far behind as it was.
        row->behind_ms = age_of(time.timestamp, next == time.offset ? now : time.read_at_ms);
    }
}

}  // namespace

std::vector<std::vector<PartitionLag>> lags_of(GroupClient& groups,
                                               std::span<const GroupDescription> descriptions,
                                               KnownTimes* known) {
    std::vector<std::string> names;
    for (const GroupDescription& group : descriptions)
        names.push_back(group.id);
    auto committed = groups.committed_many(names);
    GroupRows found;
    std::set<TopicPartition> partitions;
    for (const GroupDescription& group : descriptions) {
        std::map<TopicPartition, PartitionLag> rows;
        for (const GroupMember& member : group.members) {
            for (const TopicPartition& partition : member.assignment)
                rows[partition].member = &member;
        }
        if (!committed.contains(group.id)) committed[group.id] = groups.committed(group.id);
        for (const auto& [partition, place] : committed[group.id])
            rows[partition].committed = place.offset;
        auto& list = found.emplace_back();
        for (auto& [partition, row] : rows) {
            row.partition = partition;
            partitions.insert(partition);
            list.push_back(std::move(row));
        }
    }
    const auto ends = find_offsets(groups.client(), partitions, kLatestTimestamp);
    for (auto& rows : found) {
        for (PartitionLag& row : rows) {
            const auto end = ends.find(row.partition);
            if (end != ends.end() && end->second.error_code == 0) row.end = end->second.offset;
            if (row.end && row.committed) row.lag = *row.end - *row.committed;
        }
    }
    KnownTimes none;
    add_times(groups.client(), names, found, known != nullptr ? *known : none);
    return found;
}

std::vector<PartitionLag> lag_of(GroupClient& groups, const GroupDescription& group) {
    return std::move(lags_of(groups, {&group, 1}).front());
}

LagTotal total_of(const std::vector<PartitionLag>& rows) {
    LagTotal total;
    for (const PartitionLag& row : rows) {
        if (row.lag) total.lag = total.lag.value_or(0) + std::max<int64_t>(*row.lag, 0);
        if (row.behind_ms) total.behind_ms = std::max(total.behind_ms.value_or(0), *row.behind_ms);
        if (!row.committed) ++total.unread;
        total.deleted += row.deleted;
    }
    return total;
}

std::string number_or_dash(const std::optional<int64_t>& records) {
    return records ? grouped(*records) : "-";
}
std::string behind_or_dash(const std::optional<int64_t>& ms) { return ms ? behind_text(*ms) : "-"; }
Json number_or_null(const std::optional<int64_t>& number) {
    return number ? Json(*number) : Json(nullptr);
}

bool is_late(const LagTotal& total, const LagLimits& limits) {
    if (limits.records && total.lag.value_or(0) > *limits.records) return true;
    if (!limits.behind_ms) return false;
    return total.deleted > 0 || total.behind_ms.value_or(0) > *limits.behind_ms;
}

namespace {

struct LagOptions {
    std::vector<std::string> groups;
    int64_t max_records = -1;
    std::string max_time;
};

/// Those that are named, or all consumer groups.
std::vector<GroupDescription> groups_to_show(GroupClient& groups,
                                             const std::vector<std::string>& named) {
    std::vector<std::string> names = named;
    if (named.empty()) {
        for (const GroupListing& listing : groups.list({}, {})) {
            if (is_consumer_group(listing)) names.push_back(listing.id);
        }
    }
    auto described = groups.describe_many(names);
    std::vector<GroupDescription> found;
    for (const std::string& name : names) {
        if (const auto one = described.find(name); one != described.end()) {
            found.push_back(std::move(one->second));
            described.erase(one);
            continue;
        }
        try {
            found.push_back(describe_known(groups, name));
        } catch (const Failure& failure) {
            // Who asked for all does not mind one that went in the meantime.
            if (!named.empty() || failure.exit_code != kNotFound) throw;
        }
    }
    return found;
}

LagLimits limits_of(const LagOptions& options) {
    LagLimits limits;
    if (options.max_records >= 0) limits.records = options.max_records;
    if (options.max_time.empty()) return limits;
    limits.behind_ms = parse_short_duration(options.max_time);
    if (!limits.behind_ms) {
        throw Failure{kUsage, fmt::format("'{}' is no time", options.max_time),
                      "for example 30s, 5m, 2h, or ISO 8601: PT5M"};
    }
    return limits;
}

void show_lag(Context& context, const LagOptions& options) {
    const LagLimits limits = limits_of(options);
    Client client(context);
    GroupClient groups(client);
    const std::vector<GroupDescription> found = groups_to_show(groups, options.groups);
    const auto lags = lags_of(groups, found);
    Json items = Json::array();
    Table table({"GROUP", "STATE", ">PARTITIONS", ">LAG", ">BEHIND", "WORST PARTITION"});
    for (size_t i = 0; i < found.size(); ++i) {
        const GroupDescription& group = found[i];
        const auto& rows = lags[i];
        const LagTotal total = total_of(rows);
        const auto worst = std::max_element(
            rows.begin(), rows.end(), [](const PartitionLag& a, const PartitionLag& b) {
                return a.lag.value_or(-1) < b.lag.value_or(-1);
            });
        const bool late = total.lag.value_or(0) > 0;
        table.add({shown_id(group.id), group.state, std::to_string(rows.size()), number_or_dash(total.lag),
                   behind_or_dash(total.behind_ms), late ? worst->partition.to_string() : "-"});
        items.push_back(
            {{"group", group.id},
             {"state", group.state},
             {"partitions", rows.size()},
             {"lag", number_or_null(total.lag)},
             {"behindMs", number_or_null(total.behind_ms)},
             {"withoutOffset", total.unread},
             {"deletedUnread", total.deleted},
             {"worstPartition", late ? Json(worst->partition.to_string()) : Json(nullptr)}});
        if (is_late(total, limits)) context.exit_code = kUnhealthy;
    }
    if (context.json())
        print_items("GroupLagList", std::move(items));
    else if (context.output == "table")
        std::cout << table.to_string();
    else
        for (const auto& item : items)
            std::cout << name_line(item["group"].get<std::string>());
}

}  // namespace

void add_group_lag(Command group, Context& context) {
    Command command = group.add_subcommand("lag", "how far groups are behind, one line each");
    auto options = std::make_shared<LagOptions>();
    command->add_option("group", options->groups, "groups (all)");
    command->add_option("--max", options->max_records, "exit 10 when a lag is above")
        ->default_str("");
    command->add_option("--max-behind", options->max_time, "exit 10 when a record has waited for longer than 5m, 2h, ...");
    add_connection_options(*command, context);
    command->callback([&context, options] { show_lag(context, *options); });
}

}  // namespace millrace::cli
