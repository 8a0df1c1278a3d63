// tools/cli/mirrors/mirror_setup_commands.cc: `mirror create`, `alter` and `failback`.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <memory>

#include "cli/mirrors/mirror_commands.h"
#include "cli/text/shown_text.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

struct SetupOptions {
    std::string name;
    std::string source;
    std::string source_config;
    std::vector<std::string> settings;
    bool dry_run = false;
};

Json setup_request(const std::string& mode, const SetupOptions& options) {
    Json request = {{"mode", mode},
                    {"name", options.name},
                    {"source", options.source},
                    {"settings", Json::array()}};
    for (const std::string& setting : options.settings) {
        const auto [key, value] = key_value(setting);
        request["settings"].push_back({{"key", key}, {"value", value}});
    }
    if (!options.source_config.empty()) request["login"] = read_source_login(options.source_config);
    return request;
}

std::string setup_text(const Json& plan) {
    std::string text;
    Table listing({"TOPIC", ">PARTITIONS", "COPIED", "NOTE"});
    listing.stack_last();
    for (const Json& topic : plan["topics"]) {
        listing.add({topic["topic"], grouped(topic["partitions"]),
                     topic["copied"] == true ? "yes" : "no",
                     topic["note"].is_null() ? "" : topic["note"].get<std::string>()});
    }
    if (!plan["topics"].empty()) text += listing.to_string();
    for (const Json& cut : plan.value("cuts", Json::array())) {
        text += fmt::format("{} loses {} that the other cluster does not have\n",
                            printable(cut["topic"].get<std::string>()),
                            counted(cut["lostOffsets"], "offset"));
        if (cut.value("keepsStart", false) && cut["copiedWhole"].empty())
            text +=
                "  It keeps its older records. Its log start does not follow the other "
                "cluster's.\n";
        if (const auto kept = cut.value("keptConfigs", std::vector<std::string>()); !kept.empty())
            text += "  It keeps its own " + printable(joined(kept, ", ")) + ".\n";
        if (cut["copiedWhole"].empty()) continue;
        text += fmt::format(
            "  It is compacted, so it is copied whole in {}. Only the records that the other "
            "cluster still has come back.\n",
            counted(std::ssize(cut["copiedWhole"]), "partition"));
    }
    text += removed_text(plan.value("removed", Json::array()));
    for (const std::string& acl : plan.value("revokedAcls", std::vector<std::string>()))
        text += "This ACL is removed, because the other cluster lacks it: " + printable(acl) + "\n";
    if (const auto principals = plan.value("principals", std::vector<std::string>());
        !principals.empty()) {
        text += "Passwords are not copied. Set up these principals here: " +
                printable(joined(principals, ", ")) + "\n";
    }
    for (const Json& warning : plan["warnings"])
        text += "warning: " + printable(warning.get<std::string>()) + "\n";
    return text;
}

/// Until the broker has the new settings.
void await_link(MirrorClient& client, const Json& plan) {
    client.wait([&]() -> std::optional<Failure> {
        const Json mirrors = client.call("mirror.list", Json::object()).at("mirrors");
        const auto is_it = [&](const Json& one) {
            return one["name"] == plan["name"] && one["source"] == plan["source"] &&
                   one["settings"] == plan["settings"];
        };
        if (std::ranges::any_of(mirrors, is_it)) return std::nullopt;
        return Failure{kNoConnection, "the mirror is stored, but the broker does not have it yet",
                       "Check it: millrace mirror list"};
    });
}

/// Until the source's topics exist here, and have leaders.
void await_first_refresh(MirrorClient& client, const std::string& name) {
    constexpr int kAttempts = 20;
    int obstacles = 0;
    client.wait([&]() -> std::optional<Failure> {
        const Json round = client.call("mirror.sync", {{"name", name}});
        const std::string obstacle = round["obstacle"];
        const Failure failure{kFailed,
                              "the mirror is stored, but not all is copied: " +
                                  (obstacle.empty() ? "topics are being created" : obstacle),
                              "The mirror retries. See: millrace mirror status " + name};
        if (!obstacle.empty() && ++obstacles == kAttempts) throw Failure(failure);
        return obstacle.empty() && round["changed"] != true ? std::nullopt : std::optional(failure);
    });
    await_mirror_topics(client, name,
                        mirror_topic_names(chosen_topics(client.status(name, false), {})),
                        [](const Json& topic) { return topic["state"] != "truncating"; });
}

void set_up_mirror(const Context& context, const std::string& mode, const SetupOptions& options) {
    Json request = setup_request(mode, options);
    with_mirror_client(context, [&](MirrorClient& client) {
        const bool is_text = !context.json() && context.output != "name";
        const bool asks = mode == "failback" && !options.dry_run;
        request["dryRun"] = options.dry_run || asks;
        Json plan = client.call("mirror.setup", request);
        if (is_text) std::cout << setup_text(plan) << std::flush;
        if (asks) {
            if (!plan["cuts"].empty()) {
                confirm(context, fmt::format("Cut {} here, and copy from the other cluster?",
                                             counted(std::ssize(plan["cuts"]), "topic")));
            }
            client.renew(mirror_timeout_ms(context));
            request["dryRun"] = false;
            request["removed"] = confirmed_offsets(plan.value("removed", Json::array()));
            request["revokedAcls"] = plan.value("revokedAcls", Json::array());
            plan = client.call("mirror.setup", request);
        }
        if (!options.dry_run) {
            await_link(client, plan);
            const Json cuts = plan.value("cuts", Json::array());
            await_mirror_topics(
                client, options.name, mirror_topic_names({cuts.begin(), cuts.end()}),
                [](const Json& topic) {
                    return topic["state"] != "truncating" && topic["state"] != "stopped" &&
                           topic["reason"] != "exists";
                });
            if (mode != "alter") await_first_refresh(client, options.name);
        }
        plan.erase("version");
        plan["dryRun"] = options.dry_run;
        if (context.json()) return print_items("MirrorPlan", Json::array({plan}));
        const char* verb = mode == "alter" ? "alter" : "create";
        std::cout << (!is_text ? name_line(options.name)
                      : options.dry_run
                          ? fmt::format("would {} the mirror {}\n", verb, options.name)
                          : fmt::format(
                                "{0} the mirror {1}; follow it with: millrace mirror status {1}\n",
                                mode == "alter" ? "altered" : "created", options.name));
    });
}

}  // namespace

void add_mirror_setup_commands(Command mirror, Context& context) {
    const std::pair<const char*, const char*> commands[] = {
        {"create", "Start copying the topics of another cluster"},
        {"alter", "Change the source's address, the credentials or the settings of a mirror"},
        {"failback",
         "On the former source: cut its topics, and copy what the other cluster has added"}};
    for (const auto& [name, help] : commands) {
        const std::string mode = name;
        const auto options = std::make_shared<SetupOptions>();
        Command command = mirror->add_subcommand(name, help);
        command->add_option("name", options->name, "The mirror's name")->required();
        Option source =
            command->add_option("--source", options->source,
                                "Bootstrap servers of the source, as host:port[,host:port]");
        if (mode != "alter") source->required();
        command
            ->add_option("--source-config", options->source_config,
                         "Kafka client properties file, for TLS and SASL at the source")
            ->type_name("FILE");
        command
            ->add_option("--set", options->settings,
                         "A setting: topics, topics.exclude, groups, groups.exclude, "
                         "configs.exclude, acls, schemas, "
                         "refresh.interval.ms, groups.interval.ms or throttle.bytes")
            ->type_name("KEY=VALUE")
            ->allow_extra_args(false);
        command->add_flag("--dry-run", options->dry_run,
                          "Check the source and list its topics, but change nothing");
        if (mode == "failback")
            command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
        add_connection_options(*command, context);
        command->callback([&context, mode, options] { set_up_mirror(context, mode, *options); });
    }
}

}  // namespace millrace::cli
