// tools/cli/groups/group_lag.cc: how far a group is behind, and `group lag`.
#include "cli/groups/group_lag.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>

#include "cli/client/fetcher.h"
#include "cli/client/visibility.h"
#include "cli/groups/group_commands.h"
#include "cli/groups/share_offsets.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/text/time_text.h"
#include "cli/wall_clock.h"

namespace millrace::cli {
namespace {

using Places = std::map<TopicPartition, int64_t>;

constexpr int64_t kNeverWritten = INT64_MAX;

/// For one leader, so that one that hangs leaves time for the others.
constexpr int kLeaderAnswerMs = 5'000;

/// The assignment of a classic group is whatever its leader sent.
bool can_be_a_partition(const TopicPartition& partition) {
    constexpr size_t kTopicNameMax = 249;
    constexpr std::string_view kLegal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    const std::string& name = partition.topic;
    return partition.partition >= 0 && !name.empty() && name.size() <= kTopicNameMax && name != "." &&
           name != ".." && name.find_first_not_of(kLegal) == std::string::npos;
}

/// Where the partitions of groups are. Those that do not exist are in neither.
struct LagLeaders {
    std::map<TopicPartition, int32_t> leaders;  // -1: none
    std::set<std::string> refused_topics;

    bool may_exist(const TopicPartition& partition) const {
        return leaders.contains(partition) || refused_topics.contains(partition.topic);
    }
};

LagLeaders lag_leaders(Client& client, const std::set<TopicPartition>& partitions) {
    std::vector<std::string> topics;
    for (const TopicPartition& partition : partitions) {
        if (topics.empty() || topics.back() != partition.topic) topics.push_back(partition.topic);
    }
    LagLeaders found;
    if (topics.empty()) return found;
    for (const auto& topic : client.metadata(std::move(topics)).topics) {
        const std::string name = topic.name.value_or("");
        if (topic.error_code != 0 && topic.error_code != wire_error(ErrorCode::UnknownTopicOrPartition))
            found.refused_topics.insert(name);
        for (const auto& partition : topic.partitions)
            found.leaders[{name, partition.partition_index}] = partition.leader_id;
    }
    return found;
}

/// Only the offsets that leaders gave.
Places readable_offsets(Client& client, const LagLeaders& where, const std::set<TopicPartition>& partitions,
                        int64_t time) {
    std::map<int32_t, wire::ListOffsetsRequest> requests;
    for (const TopicPartition& partition : partitions) {
        const auto leader = where.leaders.find(partition);
        if (leader != where.leaders.end() && leader->second >= 0)
            add_partition(requests[leader->second], partition.topic, partition.partition, time);
    }
    Places offsets;
    for (auto& [leader, request] : requests) {
        const int left_ms = client.timeout_ms();
        client.renew(requests.size() > 1 ? std::min(left_ms, kLeaderAnswerMs) : left_ms);
        try {
            ask_offsets(client, {{leader, std::move(request)}}, false,
                        [&offsets](const std::string& topic, const auto& p) {
                            if (p.error_code == 0) offsets[{topic, p.partition_index}] = p.offset;
                        });
        } catch (const Failure& failure) {
            if (failure.exit_code != kNoConnection && failure.exit_code != kNotFound) throw;
            client.forget_connections();
        }
        client.renew(left_ms);
    }
    return offsets;
}

/// The timestamps of the first records at or behind these places; kNeverWritten where none is left
/// before the end, as behind the last message of a transaction. What got no answer is left out.
Places times_at(Client& client, const Places& places, const Places& ends) {
    constexpr int kRoundsMax = 16;
    constexpr int32_t kMarkerBytes = 64 * 1024;
    Fetcher fetcher(client, false);
    fetcher.stop_failing_partitions();  // offsets need DESCRIBE on the topic, records READ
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
void add_times(Client& client, const LagLeaders& where, const std::vector<std::string>& names,
               std::vector<GroupLag>& groups, KnownTimes& known) {
    std::vector<std::pair<PartitionLag*, KnownTimes::mapped_type*>> late;
    std::set<TopicPartition> partitions;
    Places ends;
    for (size_t i = 0; i < groups.size(); ++i) {
        for (PartitionLag& row : groups[i].rows) {
            if (row.lag && *row.lag <= 0) row.behind_ms = 0;
            if (row.lag.value_or(0) <= 0) continue;
            late.emplace_back(&row, &known[names[i]]);
            partitions.insert(row.partition);
            ends[row.partition] = *row.end;
        }
    }
    if (late.empty()) return;
    const auto starts = readable_offsets(client, where, partitions, kEarliestTimestamp);
    const auto next_of = [&](const PartitionLag& row) {
        const auto start = starts.find(row.partition);
        return std::max(row.position(), start == starts.end() ? 0 : start->second);
    };
    std::set<std::pair<TopicPartition, int64_t>> places;
    const int64_t now = now_ms();
    for (const auto& [row, kept] : late) {
        row->deleted = next_of(*row) - row->position();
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

/// The rows of one group, with its committed offsets.
GroupLag committed_rows(GroupClient& groups, const GroupDescription& group,
                        std::map<std::string, CommittedOffsets>& committed,
                        const std::map<std::string, int16_t>& refused) {
    GroupLag lag;
    try {
        if (const auto error = refused.find(group.id); error != refused.end())
            check_error(error->second, std::nullopt, "offsets of group '" + shown_id(group.id) + "'");
        if (!committed.contains(group.id)) {
            committed[group.id] =
                groups.is_share_group(group.id) ? read_share_offsets(groups, group.id) : groups.committed(group.id);
        }
    } catch (const Failure& failure) {
        if (failure.kafka_error == 0) throw;  // the connection failed, not this group
        lag.failure = failure;
        if (failure.exit_code == kNoConnection) groups.client().renew();  // its coordinator used up the time
        return lag;
    }
    std::map<TopicPartition, PartitionLag> rows;
    for (const GroupMember& member : group.members) {
        if (group.type == "streams") {  // a task that is moving has no owner
            for (const TopicPartition& partition : member.target) rows.try_emplace(partition);
        }
        for (const TopicPartition& partition : member.assignment)
            rows[partition].member = &member;
    }
    for (const auto& [partition, place] : committed[group.id]) {
        PartitionLag& row = rows[partition];
        row.unknown = place.error != 0;
        if (place.offset < 0) continue;
        row.committed = place.offset;
        row.lag = place.share_lag;
    }
    for (auto& [partition, row] : rows) {
        if (!can_be_a_partition(partition)) continue;
        row.partition = partition;
        lag.rows.push_back(std::move(row));
    }
    return lag;
}

}  // namespace

std::vector<GroupLag> lags_of(GroupClient& groups, std::span<const GroupDescription> descriptions,
                              KnownTimes* known) {
    std::vector<std::string> names;
    for (const GroupDescription& group : descriptions)
        names.push_back(group.id);
    std::map<std::string, int16_t> refused;
    auto committed = groups.committed_many(names, refused);
    std::vector<GroupLag> found;
    std::set<TopicPartition> partitions;
    int waited_in_vain = 0;
    for (const GroupDescription& group : descriptions) {
        const GroupLag& lag = found.emplace_back(committed_rows(groups, group, committed, refused));
        for (const PartitionLag& row : lag.rows)
            partitions.insert(row.partition);
        // The time limit is spent once: the other groups without an answer are not waited for.
        if (!lag.failure || lag.failure->exit_code != kNoConnection || waited_in_vain++ > 0) continue;
        for (const std::string& name : names) {
            if (!committed.contains(name)) refused.try_emplace(name, lag.failure->kafka_error);
        }
    }
    const LagLeaders where = lag_leaders(groups.client(), partitions);
    const Places ends = readable_offsets(groups.client(), where, partitions, kLatestTimestamp);
    for (size_t i = 0; i < found.size(); ++i) {
        // A task does not have a partition in each of its source topics.
        if (descriptions[i].type == "streams")
            std::erase_if(found[i].rows, [&](const PartitionLag& row) { return !where.may_exist(row.partition); });
        for (PartitionLag& row : found[i].rows) {
            if (const auto led = where.leaders.find(row.partition); led != where.leaders.end()) row.leader = led->second;
            if (const auto end = ends.find(row.partition); end != ends.end()) row.end = end->second;
            if (row.end && row.lag) row.completed = std::max<int64_t>(*row.end - *row.committed - *row.lag, 0);
            row.lag = row.end && row.committed ? std::optional(*row.end - row.position()) : std::nullopt;
            if (row.unknown) continue;
            // OffsetFetch leaves out the offsets of a denied topic.
            row.unknown = !row.end && (row.committed ? where.may_exist(row.partition)
                                                     : where.refused_topics.contains(row.partition.topic));
        }
    }
    KnownTimes none;
    add_times(groups.client(), where, names, found, known != nullptr ? *known : none);
    return found;
}

std::vector<PartitionLag> lag_of(GroupClient& groups, const GroupDescription& group) {
    GroupLag lag = std::move(lags_of(groups, {&group, 1}).front());
    if (lag.failure) throw Failure(*lag.failure);
    return std::move(lag.rows);
}

LagTotal total_of(const std::vector<PartitionLag>& rows) {
    LagTotal total;
    for (const PartitionLag& row : rows) {
        if (row.lag) total.lag = total.lag.value_or(0) + std::max<int64_t>(*row.lag, 0);
        if (row.behind_ms) total.behind_ms = std::max(total.behind_ms.value_or(0), *row.behind_ms);
        if (!row.committed && !row.unknown) ++total.unread;
        if (row.unknown) ++total.unknown;
        if (row.lag.value_or(0) > 0 && !row.behind_ms) ++total.unknown_age;
        total.deleted += row.deleted;
    }
    if (total.unknown > 0 && total.lag == 0) total.lag.reset();
    if (total.unknown + total.unknown_age > 0 && total.behind_ms == 0) total.behind_ms.reset();
    return total;
}

LagTotal total_of(const GroupLag& lag) {
    LagTotal total = total_of(lag.rows);
    total.refused = lag.failure.has_value();
    return total;
}

std::string lag_cell(const LagTotal& total) {
    if (!total.is_partial()) return number_or_dash(total.lag);
    return total.lag ? grouped(*total.lag) + "+" : "?";
}

std::string behind_cell(const LagTotal& total) {
    if (!total.is_partial() && total.unknown_age == 0) return behind_or_dash(total.behind_ms);
    return total.behind_ms ? behind_text(*total.behind_ms) + "+" : "?";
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

bool may_be_late(const LagTotal& total, const LagLimits& limits) {
    if (limits.records && total.is_partial()) return true;
    return limits.behind_ms && (total.is_partial() || total.unknown_age > 0);
}

namespace {

struct LagOptions {
    std::vector<std::string> groups;
    int64_t max_records = -1;
    std::string max_time;
};

/// Those that are named, or all that have offsets.
std::vector<GroupDescription> groups_to_show(GroupClient& groups,
                                             const std::vector<std::string>& named) {
    std::vector<std::string> names = named;
    std::map<std::string, GroupListing> listed;
    if (named.empty()) {
        for (const GroupListing& listing : groups.list({}, {})) {
            if (!has_offsets(listing)) continue;
            if (listed.try_emplace(listing.id, listing).second) names.push_back(listing.id);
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
        if (!named.empty()) {
            found.push_back(describe_known(groups, name));
            continue;
        }
        // A listed group that cannot be described may still have offsets to show.
        GroupDescription& group = found.emplace_back();
        group.id = name;
        group.state = listed[name].state;
        group.type = listed[name].type;
    }
    return found;
}

LagLimits limits_of(const LagOptions& options) {
    LagLimits limits;
    if (options.max_records >= 0) limits.records = options.max_records;
    if (options.max_time.empty()) return limits;
    limits.behind_ms = parse_short_duration(options.max_time);
    if (!limits.behind_ms) {
        throw Failure{kUsage, fmt::format("'{}' is not a valid duration", options.max_time),
                      "Use a duration such as 30s, 5m, 2h or PT5M (ISO 8601)."};
    }
    return limits;
}

/// A limit that cannot be checked must not pass.
Failure unknown_lag(const std::string& group, const GroupLag& lag) {
    if (lag.failure) return *lag.failure;
    return {kFailed, fmt::format("cannot check the limit: the lag of group '{}' is partly unknown", shown_id(group)),
            "Check that its partitions have leaders and that the user has DESCRIBE on their topics (and READ, for "
            "--max-behind)."};
}

void show_lag(Context& context, const LagOptions& options) {
    const LagLimits limits = limits_of(options);
    Client client(context);
    GroupClient groups(client);
    const std::vector<GroupDescription> found = groups_to_show(groups, options.groups);
    const auto lags = lags_of(groups, found);
    Json items = Json::array();
    Table table({"GROUP", "STATE", ">PARTITIONS", ">LAG", ">BEHIND", "WORST PARTITION"});
    std::optional<Failure> undecided;
    for (size_t i = 0; i < found.size(); ++i) {
        const GroupDescription& group = found[i];
        const auto& rows = lags[i].rows;
        const std::optional<Failure>& failure = lags[i].failure;
        if (failure && !options.groups.empty()) throw Failure(*failure);
        if (failure && failure->exit_code == kNotFound) continue;  // deleted since it was listed
        const LagTotal total = total_of(lags[i]);
        if (!undecided && may_be_late(total, limits)) undecided = unknown_lag(group.id, lags[i]);
        const auto worst = std::max_element(
            rows.begin(), rows.end(), [](const PartitionLag& a, const PartitionLag& b) {
                return a.lag.value_or(-1) < b.lag.value_or(-1);
            });
        const bool late = total.lag.value_or(0) > 0;
        table.add({shown_id(group.id), group.state, failure ? "?" : std::to_string(rows.size()), lag_cell(total),
                   behind_cell(total), late ? worst->partition.to_string() : "-"});
        items.push_back(
            {{"group", group.id},
             {"type", group.type},
             {"state", group.state},
             {"partitions", rows.size()},
             {"lag", number_or_null(total.lag)},
             {"behindMs", number_or_null(total.behind_ms)},
             {"withoutOffset", total.unread},
             {"deletedUnread", total.deleted},
             {"unknownPartitions", total.unknown},
             {"error", failure ? Json(failure->error) : Json(nullptr)},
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
    if (undecided && context.exit_code == kDone) throw Failure(*undecided);
    if (context.output == "table" && !sees_all_topics(client))
        std::cerr << "note: the lag excludes topics on which the user lacks DESCRIBE\n";
}

}  // namespace

void add_group_lag(Command group, Context& context) {
    Command command = group.add_subcommand("lag", "Show consumer lag in records and in time, one line per group");
    auto options = std::make_shared<LagOptions>();
    command->add_option("group", options->groups, "Group ids (default: all)");
    command->add_option("--max", options->max_records, "Exit with code 10 if a group's lag exceeds N records")
        ->default_str("");
    command->add_option("--max-behind", options->max_time,
                        "Exit with code 10 if a group's oldest unread record is older than this, such as 5m or 2h");
    add_connection_options(*command, context);
    command->callback([&context, options] { show_lag(context, *options); });
}

}  // namespace millrace::cli
