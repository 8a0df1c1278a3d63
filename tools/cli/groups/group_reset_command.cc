// tools/cli/groups/group_reset_command.cc: `group reset`: shows a plan of offsets, and commits it.
#include <fmt/core.h>

#include <iostream>

#include "cli/groups/group_commands.h"
#include "cli/groups/group_reset.h"
#include "cli/groups/share_offsets.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/text/time_text.h"
#include "cli/wall_clock.h"

namespace millrace::cli {
namespace {

struct ResetOptions {
    std::string group;
    std::vector<std::string> topics;
    bool all_topics = false;
    std::optional<int64_t> to_offset;
    std::optional<int64_t> shift_by;
    bool to_earliest = false;
    bool to_latest = false;
    bool to_current = false;
    std::string to_datetime;
    std::string by_duration;
    std::string from_file;
    bool execute = false;
    bool no_prompt = false;
    bool dry_run = false;
    bool csv = false;
    bool share = false;
};

ResetSpec spec_of(const ResetOptions& options) {
    ResetSpec spec;
    int given = 0;
    const auto choose = [&](bool wanted, ResetKind kind) {
        if (!wanted) return false;
        spec.kind = kind;
        ++given;
        return true;
    };
    choose(options.to_earliest, ResetKind::ToEarliest);
    choose(options.to_latest, ResetKind::ToLatest);
    choose(options.to_current, ResetKind::ToCurrent);
    if (choose(options.to_offset.has_value(), ResetKind::ToOffset)) spec.number = *options.to_offset;
    if (choose(options.shift_by.has_value(), ResetKind::ShiftBy)) spec.number = *options.shift_by;
    if (choose(!options.to_datetime.empty(), ResetKind::ToTime)) {
        const auto time = parse_date(options.to_datetime);
        if (!time) {
            throw Failure{kUsage, fmt::format("'{}' is not a valid date and time", options.to_datetime),
                          "Use a time such as 2026-11-21T09:14:02.118 (UTC) or 2026-11-21T09:14:02+02:00."};
        }
        spec.number = std::max<int64_t>(*time, 0);  // -1 would mean the end of the log
    }
    if (choose(!options.by_duration.empty(), ResetKind::ToTime)) {
        const auto back = parse_short_duration(options.by_duration);
        if (!back) {
            throw Failure{kUsage, fmt::format("'{}' is not a valid duration", options.by_duration),
                          "Use a duration such as 90m, 2h or P1DT2H30M (ISO 8601)."};
        }
        spec.number = std::max<int64_t>(now_ms() - *back, 0);
    }
    if (choose(!options.from_file.empty(), ResetKind::FromFile))
        spec.plans = parse_reset_csv(read_file(options.from_file), options.group, options.from_file);
    if (given != 1) {
        throw Failure{kUsage,
                      given == 0 ? "no reset target is given"
                                 : "more than one reset target is given",
                      "Use exactly one of --to-earliest, --to-latest, --to-current, --to-offset, --shift-by, "
                      "--to-datetime, --by-duration and --from-file."};
    }
    return spec;
}

std::set<TopicPartition> scope_of(GroupClient& groups, const ResetOptions& options,
                                  const ResetSpec& spec) {
    std::set<TopicPartition> partitions;
    if (spec.kind == ResetKind::FromFile) {
        const auto plan = spec.plans.find(options.group);
        if (plan == spec.plans.end()) {
            throw Failure{kUsage,
                          fmt::format("{} has no line for group '{}'", options.from_file,
                                      options.group),
                          "Write each line as topic,partition,offset or group,topic,partition,offset."};
        }
        for (const auto& [partition, offset] : plan->second)
            partitions.insert(partition);
    } else if (options.all_topics) {
        const CommittedOffsets known = groups.is_share_group(options.group) ? read_share_offsets(groups, options.group)
                                                                            : groups.committed(options.group);
        for (const auto& [partition, committed] : known)
            partitions.insert(partition);
        if (partitions.empty()) {
            throw Failure{kNotFound,
                          fmt::format("group '{}' has no committed offsets", options.group),
                          "Name the topics with --topic."};
        }
    } else if (!options.topics.empty()) {
        partitions = partitions_of(groups.client(), options.topics);
    } else {
        throw Failure{kUsage, "no topic is given",
                      "Add --topic TOPIC, --topic TOPIC:0,2 or --all-topics."};
    }
    try {
        check_partitions(groups.client(), partitions);
    } catch (Failure& failure) {
        if (spec.kind == ResetKind::FromFile) failure.error = options.from_file + ": " + failure.error;
        throw;
    }
    return partitions;
}

/// A group that does not exist yet is made by the commit, as in Kafka. Returns whether it exists.
bool check_inactive(GroupClient& groups, const ResetOptions& options) {
    const auto group = groups.find(options.group);
    if (!group) return false;
    if (options.share && group->type != "share") throw not_a_share_group(*group);
    if (group->state == "Empty") return true;
    throw Failure{kConflict,
                  fmt::format("group '{}' is {}, with {}", shown_id(group->id), group->state,
                              counted(static_cast<int64_t>(group->members.size()), "member")),
                  "Stop the group's consumers first. Offsets can be reset only while the group is empty."};
}

void print_plan(const Context& context, const ResetOptions& options, const ResetPlan& plan,
                const CommittedOffsets& committed, bool done) {
    Json items = Json::array();
    Table table({"TOPIC", ">PART", ">CURRENT", ">NEW", ">CHANGE"});
    for (const auto& [partition, offset] : plan.offsets) {
        const auto now = committed.find(partition);
        const bool known = now != committed.end();
        const int64_t change = known ? offset - now->second.offset : 0;
        if (options.csv)
            std::cout << fmt::format("{},{},{}\n", partition.topic, partition.partition, offset);
        items.push_back({{"group", options.group},
                         {"topic", partition.topic},
                         {"partition", partition.partition},
                         {"offset", offset},
                         {"before", known ? Json(now->second.offset) : Json(nullptr)}});
        table.add({partition.topic, std::to_string(partition.partition),
                   known ? grouped(now->second.offset) : "-", grouped(offset),
                   known ? (change > 0 ? "+" : "") + grouped(change) : "-"});
    }
    for (const std::string& warning : plan.warnings)
        std::cerr << "warning: " << warning << '\n';
    for (const TopicPartition& partition : plan.without_time) {
        std::cerr << fmt::format("warning: {} has no record at or after that time; using its end offset\n",
                                 partition.to_string());
    }
    if (options.csv) return;
    if (!context.json()) {
        std::cout << table.to_string();
        return;
    }
    Json json{{"apiVersion", "v1"}, {"kind", "GroupReset"}, {"executed", done}};
    json["items"] = std::move(items);
    std::cout << json.dump(2, ' ', false, Json::error_handler_t::replace) << '\n';
}

void reset(Context& context, const ResetOptions& options) {
    const ResetSpec spec = spec_of(options);
    const bool execute = (options.execute || context.yes) && !options.dry_run;
    Client client(context);
    GroupClient groups(client);
    const bool exists = check_inactive(groups, options);
    if (options.share) groups.treat_as_share_group(options.group);
    const auto scope = scope_of(groups, options, spec);
    const ResetPlan plan = plan_reset(groups, options.group, spec, scope);
    const CommittedOffsets before = groups.committed(options.group);
    if (groups.is_share_group(options.group) && (spec.kind == ResetKind::ShiftBy || spec.kind == ResetKind::ToCurrent)) {
        std::cerr << "warning: a share group's stored start offset can be below records that it has accepted; "
                     "all records from the new offset on are delivered again\n";
    }
    if (!exists && (!execute || !context.json())) {
        std::cerr << fmt::format("note: group '{}' does not exist; committing these offsets creates it as a {}\n",
                                 shown_id(options.group),
                                 options.share ? "share group" : "consumer group (for a share group, add --share)");
    }
    if (!execute || !context.json()) print_plan(context, options, plan, before, false);
    if (!execute) {
        std::cerr << "nothing was changed; add --execute to commit these offsets\n";
        return;
    }
    if (!options.no_prompt)
        confirm(context, fmt::format("reset group '{}' to these offsets?", shown_id(options.group)));
    client.renew();
    groups.commit(options.group, plan.offsets);
    if (context.json()) {
        print_plan(context, options, plan, before, true);
    } else {
        std::cerr << fmt::format("reset group {} ({})\n", shown_id(options.group),
                                 counted(static_cast<int64_t>(plan.offsets.size()), "partition"));
    }
}

}  // namespace

void add_group_reset(Command group, Context& context) {
    Command command =
        group.add_subcommand("reset",
                             "Reset offsets of a share, streams or consumer group; without --execute, only show them");
    auto options = std::make_shared<ResetOptions>();
    command->add_option("group", options->group, "Group id")->required();
    command->add_flag("--share", options->share, "If the group does not exist, create it as a share group");
    command->add_option("-t,--topic", options->topics, "TOPIC or TOPIC:PARTITION,PARTITION to reset; repeatable")
        ->allow_extra_args(false);
    command->add_flag("--all-topics", options->all_topics,
                      "Reset all partitions for which the group has committed offsets");
    command->add_option("--to-offset", options->to_offset, "Reset to offset N")->default_str("");
    command->add_flag("--to-earliest", options->to_earliest, "Reset to the earliest offset");
    command->add_flag("--to-latest", options->to_latest, "Reset to the latest offset");
    command->add_flag("--to-current", options->to_current,
                      "Keep the committed offset; use the latest offset where there is none");
    command->add_option("--shift-by", options->shift_by,
                        "Shift the committed offset by N; a negative number shifts it back")
        ->default_str("");
    command->add_option("--to-datetime", options->to_datetime,
                        "Reset to a time such as 2026-11-21T09:14:02.118; UTC unless a zone is given");
    command->add_option("--by-duration", options->by_duration, "Reset to this long ago, such as 90m or P1DT2H");
    command->add_option("--from-file", options->from_file,
                        "Reset to the offsets in a CSV file with lines of topic,partition,offset");
    command->add_flag("--export", options->csv, "Print the new offsets as CSV for --from-file");
    command->add_flag("--execute", options->execute, "Commit the new offsets after confirmation");
    command->add_flag("--dry-run", options->dry_run, "Show the new offsets without committing them (default)");
    command->add_flag("-y,--yes", context.yes, "Commit the new offsets without confirmation");
    command->add_flag("--no-prompt", options->no_prompt, "Do not ask for confirmation; commit only with --execute");
    add_connection_options(*command, context);
    command->callback([&context, options] { reset(context, *options); });
}

}  // namespace millrace::cli
