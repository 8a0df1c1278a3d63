// tools/cli/groups/group_delete.cc: `group delete`: groups with all they have, or offsets of one
// group.
#include <fmt/core.h>

#include <iostream>

#include "cli/failures.h"
#include "cli/groups/group_commands.h"
#include "cli/groups/group_reset.h"
#include "cli/groups/share_offsets.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"

namespace millrace::cli {
namespace {

struct DeleteOptions {
    std::vector<std::string> groups;
    std::vector<std::string> topics;
    bool dry_run = false;
};

Failure cannot_delete(const std::string& group, int16_t error) {
    Failure failure{exit_code_of(error_code_from(error).value_or(ErrorCode::UnknownServerError)),
                    fmt::format("group '{}': {}", shown_id(group), error_text(error, std::nullopt)),
                    "", error, ""};
    const auto code = error_code_from(error);
    if (code == ErrorCode::NonEmptyGroup || code == ErrorCode::GroupSubscribedToTopic)
        failure.fix = fmt::format("Stop the group's consumers first. List them: millrace group describe {} --members",
                                  group);
    return failure;
}

Json row_of(const std::string& group, const TopicPartition& partition, bool deleted) {
    return {{"group", group},
            {"topic", partition.topic},
            {"partition", partition.partition},
            {"deleted", deleted}};
}

std::string offsets_text(size_t count, const std::string& group) {
    return counted(static_cast<int64_t>(count), "offset") + " of group '" + shown_id(group) + "'";
}

/// Some offsets of one group, which goes on: its members begin where auto.offset.reset says.
void delete_offsets(Context& context, GroupClient& groups, const DeleteOptions& options) {
    if (options.groups.size() != 1) {
        throw Failure{kUsage, "--topic cannot be used with more than one group",
                      "Run the command once for each group."};
    }
    const std::string& name = options.groups.front();
    describe_known(groups, name);
    const bool is_share = groups.is_share_group(name);
    for (const std::string& topic : options.topics) {
        if (!is_share || topic.find(':') == std::string::npos) continue;
        throw Failure{kUsage, "the offsets of a share group can be deleted only for a whole topic",
                      "Use --topic " + topic.substr(0, topic.find(':')) + "."};
    }
    const auto named = partitions_of(groups.client(), options.topics);
    std::set<TopicPartition> partitions;
    for (const auto& [partition, committed] : is_share ? read_share_offsets(groups, name) : groups.committed(name)) {
        if (named.contains(partition)) partitions.insert(partition);
    }
    if (partitions.empty()) {
        throw Failure{kNotFound,
                      fmt::format("group '{}' has no committed offsets for these partitions", shown_id(name)),
                      fmt::format("List its offsets: millrace group describe {}", name)};
    }
    std::map<TopicPartition, int16_t> results;
    Failures failures;
    std::set<TopicPartition> kept;
    if (!options.dry_run) {
        confirm(context, fmt::format("delete {}?", offsets_text(partitions.size(), name)));
        groups.client().renew();
        const int16_t error = groups.remove_offsets(name, partitions, results);
        if (error != 0) throw cannot_delete(name, error);
        for (const auto& [partition, refused] : results) {
            if (refused != 0) failures.add(partition.to_string(), cannot_delete(name, refused));
            if (refused != 0) kept.insert(partition);
        }
    }
    const size_t done = partitions.size() - kept.size();
    Json items = Json::array();
    for (const TopicPartition& partition : partitions)
        items.push_back(row_of(name, partition, !options.dry_run && !kept.contains(partition)));
    if (context.json()) {
        print_items("GroupOffsetList", std::move(items));
    } else if (done > 0) {
        std::cout << fmt::format("{} {}\n", options.dry_run ? "would delete" : "deleted",
                                 offsets_text(done, name));
    }
    failures.finish(done > 0);
}

void delete_groups(Context& context, const DeleteOptions& options) {
    Client client(context);
    GroupClient groups(client);
    if (!options.topics.empty()) return delete_offsets(context, groups, options);
    for (const std::string& name : options.groups) {
        const GroupDescription group = describe_known(groups, name);
        if (!group.members.empty())
            throw cannot_delete(name, wire_error(ErrorCode::NonEmptyGroup));
    }
    Json items = Json::array();
    if (options.dry_run) {
        for (const std::string& name : options.groups) {
            items.push_back({{"group", name}, {"deleted", false}});
            if (!context.json())
                std::cout << fmt::format("would delete group {}\n", shown_id(name));
        }
        if (context.json()) print_items("GroupList", std::move(items));
        return;
    }
    confirm(context,
            fmt::format("delete {}, including committed offsets?",
                        options.groups.size() == 1
                            ? "group '" + shown_id(options.groups.front()) + "'"
                            : counted(static_cast<int64_t>(options.groups.size()), "group")));
    client.renew();
    Failures failures;
    bool some_done = false;
    for (const std::string& name : options.groups) {
        const int16_t error = groups.remove(name);
        items.push_back({{"group", name}, {"deleted", error == 0}});
        if (error != 0) {
            failures.add("", cannot_delete(name, error));
            continue;
        }
        some_done = true;
        if (!context.json()) std::cout << fmt::format("deleted group {}\n", shown_id(name));
    }
    if (context.json()) print_items("GroupList", std::move(items));
    failures.finish(some_done);
}

}  // namespace

void add_group_delete(Command group, Context& context) {
    Command command =
        group.add_subcommand("delete", "Delete empty groups, or a group's committed offsets for a topic");
    auto options = std::make_shared<DeleteOptions>();
    command->add_option("group", options->groups, "Group ids")->required();
    command
        ->add_option("-t,--topic", options->topics,
                     "Delete only the offsets for TOPIC or TOPIC:PARTITION,PARTITION; repeatable")
        ->allow_extra_args(false);
    command->add_flag("--dry-run", options->dry_run, "Show what would be deleted without deleting it");
    command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_connection_options(*command, context);
    command->callback([&context, options] { delete_groups(context, *options); });
}

}  // namespace millrace::cli
