// tools/cli/mirrors/mirror_commands.cc: `mirror list`, `status`, `pause`, `resume`, `resync` and
// `delete`.
#include "cli/mirrors/mirror_commands.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <memory>
#include <thread>

#include "cli/mirrors/mirror_verify.h"
#include "cli/text/shown_text.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

struct MirrorOperands {
    std::string name;
    std::vector<std::string> topics;
    bool dry_run = false;
};

void list_mirrors(const Context& context) {
    Client client(context);
    const Json mirrors = MirrorClient(client).call("mirror.list", Json::object()).at("mirrors");
    if (context.json()) return print_items("MirrorList", mirrors);
    Table listing({"NAME", "SOURCE", "SOURCE CLUSTER ID", "TOPICS"});
    for (const Json& mirror : mirrors) {
        std::vector<std::string> states;
        for (const auto& [state, count] : mirror["states"].items())
            states.push_back(fmt::format("{} {}", grouped(count), state));
        listing.add({mirror["name"], mirror["source"], mirror["sourceClusterId"],
                     states.empty() ? "-" : joined(states, ", ")});
        if (context.output == "name") std::cout << name_line(mirror["name"].get<std::string>());
    }
    if (context.output == "name") return;
    std::cout << (mirrors.empty() ? "The cluster has no mirrors. To add one: millrace mirror "
                                    "create NAME --source HOST:PORT\n"
                                  : listing.to_string());
}

void show_mirror(Context& context, const std::string& name) {
    Client client(context);
    const Json status = MirrorClient(client).status(name, true);
    print_mirror(context, status, mirror_status_text(status));
    const bool has_failed = std::ranges::any_of(
        status["topics"], [](const Json& topic) { return topic["state"] == "failed"; });
    if (has_failed || status["connected"] != true || status.value("lateOffsets", int64_t{0}) > 0)
        context.exit_code = kUnhealthy;
}

Failure in_wrong_state(const std::string& mirror, const Json& topic) {
    return {kConflict,
            fmt::format("the topic {} is {}", topic["topic"].get<std::string>(),
                        topic["state"].get<std::string>()),
            topic["fix"].is_null() ? "See: millrace mirror status " + mirror
                                   : topic["fix"].get<std::string>()};
}

std::vector<std::string> running_topics(MirrorClient& client, const MirrorOperands& operands) {
    std::vector<Json> topics = chosen_topics(client.status(operands.name, false), operands.topics);
    std::erase_if(topics, [&](const Json& topic) {
        const bool runs = topic["state"] == "mirroring" || topic["state"] == "paused";
        if (!runs && !operands.topics.empty()) throw in_wrong_state(operands.name, topic);
        return !runs;
    });
    return mirror_topic_names(topics);
}

/// Returns the topics that it has changed.
std::vector<std::string> change_running_topics(MirrorClient& client, const MirrorOperands& operands,
                                               const char* action) {
    constexpr int kAttemptsMax = 20;
    constexpr std::chrono::milliseconds kAttemptPause(100);
    for (int attempt = 1;; ++attempt, std::this_thread::sleep_for(kAttemptPause)) {
        std::vector<std::string> names = running_topics(client, operands);
        try {
            client.call("mirror.change",
                        {{"name", operands.name}, {"action", action}, {"topics", names}});
            return names;
        } catch (const Failure& failure) {
            // A topic may have failed since the listing. The next listing leaves it out.
            if (failure.exit_code != kConflict || attempt == kAttemptsMax) throw;
        }
    }
}

void pause_or_resume(const Context& context, const MirrorOperands& operands, bool pauses) {
    with_mirror_client(context, [&](MirrorClient& client) {
        const std::vector<std::string> names =
            change_running_topics(client, operands, pauses ? "pause" : "resume");
        const Json status =
            await_mirror_topics(client, operands.name, names, [pauses](const Json& topic) {
                return topic["state"] != (pauses ? "mirroring" : "paused");
            });
        print_mirror(context, status,
                     fmt::format("{} {} of the mirror {}\n", pauses ? "paused" : "resumed",
                                 counted(std::ssize(names), "topic"), operands.name));
    });
}

void resync_mirror(const Context& context, const MirrorOperands& operands) {
    with_mirror_client(context, [&](MirrorClient& client) {
        std::map<std::string, Json> before;
        for (const Json& topic :
             chosen_topics(client.status(operands.name, false), operands.topics)) {
            // A repeated command finds its topics truncating or mirroring.
            if (topic["state"] == "truncating" || topic["state"] == "mirroring") continue;
            if (topic["state"] != "failed" || topic["reason"] == "exists")
                throw in_wrong_state(operands.name, topic);
            before[topic["topic"]] = topic["detail"];
        }
        Json change = {{"name", operands.name},
                       {"action", "resync"},
                       {"topics", operands.topics},
                       {"dryRun", true}};
        const Json removed =
            before.empty() ? Json::array()
                           : client.call("mirror.change", change).value("removed", Json::array());
        if (!context.json() && context.output != "name")
            std::cout << removed_text(removed) << std::flush;
        if (operands.dry_run) {
            Json status = client.status(operands.name, false);
            status["removed"] = removed;
            return print_mirror(
                context, status,
                fmt::format("would copy {} again\n", counted(std::ssize(before), "topic")));
        }
        if (!before.empty()) {
            change["removed"] = confirmed_offsets(removed);
            confirm(context, fmt::format("Discard the copied records of the failed partitions of "
                                         "{}, and copy them again?",
                                         printable(joined(operands.topics, ", "))));
            client.renew(mirror_timeout_ms(context));
            change["dryRun"] = false;
            client.call("mirror.change", change);
        }
        const Json status =
            await_mirror_topics(client, operands.name, operands.topics, [&](const Json& topic) {
                const auto old = before.find(topic["topic"]);
                return topic["state"] != "truncating" &&
                       (old == before.end() || old->second["id"] != topic["detail"]["id"] ||
                        old->second["epochs"] != topic["detail"]["epochs"]);
            });
        print_mirror(context, status,
                     before.empty()
                         ? "none of these topics has failed; nothing was discarded\n"
                         : fmt::format("copying {} again\n", counted(std::ssize(before), "topic")));
    });
}

void delete_mirror(const Context& context, const std::string& name) {
    with_mirror_client(context, [&](MirrorClient& client) {
        const Json status = client.status(name, true);
        for (const Json& topic : status["topics"]) {
            if (topic["state"] == "stopped" || topic["reason"] == "exists") continue;
            throw Failure{
                kConflict,
                fmt::format("the topic {} is still read-only", topic["topic"].get<std::string>()),
                fmt::format(
                    "Stop it first: millrace mirror promote {0}, or millrace mirror failover {0}",
                    name)};
        }
        for (const Json& topic : status["topics"]) {
            if (topic["state"] != "stopped" || topic["cause"].is_null()) continue;
            std::cerr << printable(fmt::format("warning: {}: {}", topic["topic"].get<std::string>(),
                                               topic["cause"].get<std::string>()))
                      << "\n";
        }
        confirm(context,
                fmt::format(
                    "Delete the mirror {}? Its records stay, but a failback is then impossible.",
                    name));
        client.renew(mirror_timeout_ms(context));
        client.call("mirror.change", {{"name", name}, {"action", "delete"}});
        client.wait([&]() -> std::optional<Failure> {
            const Json left = client.call("mirror.list", Json::object()).at("mirrors");
            if (std::ranges::none_of(left, [&](const Json& one) { return one["name"] == name; }))
                return std::nullopt;
            return Failure{kNoConnection, "the broker still has the mirror",
                           "Check it: millrace mirror list"};
        });
        print_mirror(context, status, fmt::format("deleted the mirror {}\n", name));
    });
}

}  // namespace

std::vector<Json> chosen_topics(const Json& status, const std::vector<std::string>& names) {
    std::set<std::string> missing(names.begin(), names.end());
    std::vector<Json> chosen;
    for (const Json& topic : status["topics"]) {
        if (names.empty() || missing.erase(topic["topic"].get<std::string>()) > 0)
            chosen.push_back(topic);
    }
    if (missing.empty()) return chosen;
    const std::string mirror = status["name"];
    throw Failure{kNotFound, fmt::format("the mirror {} has no topic {}", mirror, *missing.begin()),
                  "List its topics: millrace mirror status " + mirror};
}

std::vector<std::string> mirror_topic_names(const std::vector<Json>& topics) {
    std::vector<std::string> names;
    names.reserve(topics.size());
    for (const Json& topic : topics)
        names.push_back(topic["topic"]);
    return names;
}

std::string removed_text(const Json& removed) {
    std::string text;
    for (const Json& one : removed) {
        text += fmt::format("  offsets {}-{} of {}-{} are removed, and set aside\n",
                            one["firstOffset"].dump(), one["lastOffset"].dump(),
                            printable(one["topic"].get<std::string>()), one["partition"].dump());
    }
    if (text.empty()) return text;
    return text +
           "  The brokers keep them only within log.set.aside.max.percent and "
           "log.set.aside.retention.ms.\n";
}

Json confirmed_offsets(const Json& removed) {
    Json topics = Json::object();
    for (const Json& one : removed) {
        topics[one["topic"].get<std::string>()].push_back(
            Json::array({one["partition"], one["firstOffset"], one["lastOffset"]}));
    }
    return topics;
}

Json await_mirror_topics(MirrorClient& client, const std::string& mirror,
                         const std::vector<std::string>& names,
                         const std::function<bool(const Json& topic)>& done) {
    Json status;
    client.wait([&]() -> std::optional<Failure> {
        status = client.status(mirror, false);
        std::map<std::string, std::string> waiting;
        for (const std::string& name : names)
            waiting[name] = "does not exist";
        for (const Json& topic : status["topics"]) {
            const auto found = waiting.find(topic["topic"]);
            if (found == waiting.end()) continue;
            found->second =
                "is " + topic["state"].get<std::string>() +
                (topic["cause"].is_null() ? "" : " (" + topic["cause"].get<std::string>() + ")");
            if (topic["detail"]["inEffect"] == true && done(topic)) waiting.erase(found);
        }
        if (waiting.empty()) return std::nullopt;
        return Failure{kNoConnection,
                       fmt::format("the change is stored, but not yet in effect: the topic {} {}",
                                   waiting.begin()->first, waiting.begin()->second),
                       "The cluster completes it when each partition has a leader and enough "
                       "in-sync replicas. "
                       "Check with `millrace doctor`, and repeat the command."};
    });
    return status;
}

void add_mirror_commands(Command root, Context& context) {
    Command mirror =
        root->add_subcommand("mirror", "Copy topics from another cluster at the same offsets");
    mirror->require_subcommand(1);
    add_mirror_setup_commands(mirror, context);
    const auto operands = std::make_shared<MirrorOperands>();
    const auto add = [&](const char* name, const char* help, const std::function<void()>& run) {
        Command command = mirror->add_subcommand(name, help);
        if (std::string_view(name) != "list")
            command->add_option("name", operands->name, "The mirror's name")->required();
        add_connection_options(*command, context);
        return command->callback(run);
    };
    add("list", "List the mirrors", [&context] { list_mirrors(context); });
    add("status", "Show the lag and the state of a mirror's topics",
        [&context, operands] { show_mirror(context, operands->name); });
    add("pause", "Stop copying records for a while", [&context, operands] {
        pause_or_resume(context, *operands, true);
    })->add_option("topics", operands->topics, "Topics (default: all)");
    add("resume", "Copy paused topics again", [&context, operands] {
        pause_or_resume(context, *operands, false);
    })->add_option("topics", operands->topics, "Topics (default: all)");
    add_mirror_verify(mirror, context);
    add_mirror_stop_commands(mirror, context);
    Command resync = add("resync", "Discard the failed partitions of topics, and copy them again",
                         [&context, operands] { resync_mirror(context, *operands); });
    resync->add_option("topics", operands->topics, "Failed topics")->required();
    resync->add_flag("--dry-run", operands->dry_run,
                     "List the offsets that would be removed, and change nothing");
    resync->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add("delete", "Delete a mirror whose topics are stopped, and keep their records",
        [&context, operands] { delete_mirror(context, operands->name); })
        ->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
}

}  // namespace millrace::cli
