// tools/cli/mirrors/mirror_stop_commands.cc: `mirror promote` and `mirror failover`.
#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <memory>

#include "cli/mirrors/mirror_commands.h"
#include "cli/text/shown_text.h"

namespace millrace::cli {
namespace {

constexpr std::chrono::seconds kStillTime(1);
constexpr int kLastLookMs = 10'000;

struct StopOptions {
    std::string name;
    std::vector<std::string> topics;
    int64_t offset_gap = 0;
    bool dry_run = false;
};

bool is_ending(const Json& topic) {
    return topic["state"] == "stopping" || topic["state"] == "stopped";
}

std::string partition_name(const Json& topic, const Json& index) {
    return fmt::format("{}-{}", topic["topic"].get<std::string>(), index.get<int64_t>());
}

/// Why stopping this topic now would lose something.
std::optional<Failure> topic_obstacle(const std::string& mirror, const Json& topic) {
    const Json& detail = topic["detail"];
    const std::string cause =
        topic["cause"].is_null() ? "" : " (" + topic["cause"].get<std::string>() + ")";
    if (!detail["unread"].empty()) {
        return Failure{kNoConnection,
                       "the source does not report the end of " +
                           partition_name(topic, detail["unread"][0]) + cause,
                       "Check the source's leader of that partition. Without it, use: millrace "
                       "mirror failover " +
                           mirror};
    }
    for (const Json& partition : topic["partitions"]) {
        if (partition["endOffset"] == partition["sourceEndOffset"] &&
            topic["state"] != "truncating")
            continue;
        return Failure{
            kConflict,
            fmt::format("{} ends at offset {} here, and at {} in the source{}",
                        partition_name(topic, partition["partition"]),
                        partition["endOffset"].get<int64_t>(),
                        partition["sourceEndOffset"].get<int64_t>(), cause),
            topic["state"] == "paused"
                ? "Resume the topic first: millrace mirror resume " + mirror
                : "Stop the source's producers, and repeat the command when the lag is 0."};
    }
    if (!detail["unchecked"].empty()) {
        return Failure{kConflict,
                       partition_name(topic, detail["unchecked"][0]) +
                           " is not compared with the source yet" + cause,
                       topic["state"] == "paused"
                           ? "Resume the topic first: millrace mirror resume " + mirror
                           : "See: millrace mirror status " + mirror};
    }
    if (detail["transactions"].empty()) return std::nullopt;
    const Json& open = detail["transactions"][0];
    return Failure{
        kConflict,
        fmt::format("a transaction is open in {} since offset {}",
                    partition_name(topic, open["partition"]), open["firstOffset"].get<int64_t>()),
        "Let the source's producer commit or abort it, and repeat the command."};
}

/// Watches the source's ends until they have been copied and stay still.
class Promotion {
  public:
    Promotion(MirrorClient& client, const StopOptions& options)
        : client_(client), options_(options) {}

    const Json& status() const { return status_; }
    /// Pairs of a group and a topic, whose offsets here are not the source's.
    const Json& differing() const { return differing_; }

    std::optional<Failure> look() {
        status_ = client_.status(options_.name, true);
        std::vector<Json> topics = chosen_topics(status_, options_.topics);
        std::erase_if(topics, is_ending);
        if (topics.empty()) return std::nullopt;
        std::optional<Failure> obstacle;
        if (status_["connected"] != true) {
            obstacle = {kNoConnection,
                        "cannot reach the source: " + status_["problem"].get<std::string>(),
                        "Without the source, use: millrace mirror failover " + options_.name};
        }
        Json ends = Json::array();
        for (const Json& topic : topics) {
            if (topic["state"] == "failed") {
                throw Failure{
                    kConflict,
                    fmt::format("the topic {} has failed: {}", topic["topic"].get<std::string>(),
                                topic["cause"].get<std::string>()),
                    topic["fix"].get<std::string>() + ". Or name the other topics."};
            }
            if (!obstacle) obstacle = topic_obstacle(options_.name, topic);
            for (const Json& partition : topic["partitions"])
                ends.push_back(partition["sourceEndOffset"]);
        }
        const auto now = std::chrono::steady_clock::now();
        if (obstacle || std::exchange(ends_, ends) != ends) still_since_ = now;
        if (obstacle || now - still_since_ >= kStillTime) return obstacle;
        return Failure{kConflict, "the source's producers are still writing",
                       "Stop them, and repeat the command."};
    }

    /// Copies partitions, configs, ACLs and group offsets once more.
    std::optional<Failure> synchronize() {
        try {
            const Json round =
                client_.call("mirror.sync", {{"name", options_.name}, {"groups", true}});
            differing_ = round["differing"];
            const std::string obstacle = round["changed"] == true
                                             ? "the source has new partitions"
                                             : round["obstacle"].get<std::string>();
            if (obstacle.empty()) return std::nullopt;
            return Failure{kConflict, obstacle, "See: millrace mirror status " + options_.name};
        } catch (const Failure& failure) {
            if (failure.kafka_error != wire_error(ErrorCode::NetworkException)) throw;
            return failure;
        }
    }

  private:
    MirrorClient& client_;
    const StopOptions& options_;
    Json status_;
    Json ends_;
    Json differing_;
    TimePoint still_since_;
};

std::vector<std::string> stoppable_names(const Json& status, const StopOptions& options) {
    std::vector<Json> topics = chosen_topics(status, options.topics);
    std::erase_if(topics, [&](const Json& topic) {
        if (topic["reason"] != "exists") return false;
        if (options.topics.empty()) return true;
        throw Failure{kConflict,
                      fmt::format("the topic {} is not a copy", topic["topic"].get<std::string>()),
                      topic["fix"]};
    });
    return mirror_topic_names(topics);
}

void request_stop(MirrorClient& client, const StopOptions& options,
                  const std::vector<std::string>& names) {
    client.call("mirror.change", {{"name", options.name},
                                  {"action", "stop"},
                                  {"topics", names},
                                  {"offsetGap", options.offset_gap},
                                  {"closes", options.topics.empty()}});
}

/// Also stops the topics that the mirror created meanwhile. Returns the last status.
Json stop_topics(MirrorClient& client, const StopOptions& options,
                 std::vector<std::string>& names) {
    while (true) {
        request_stop(client, options, names);
        const Json status = await_mirror_topics(client, options.name, names, [](const Json& topic) {
            return topic["state"] == "stopped";
        });
        if (const auto now = stoppable_names(status, options); std::exchange(names, now) == now)
            return status;
    }
}

/// Empty unless the source has records beyond a stop offset.
std::string late_records(const Json& status, const std::vector<std::string>& names) {
    for (const Json& topic : names.empty() ? std::vector<Json>() : chosen_topics(status, names)) {
        for (const Json& partition : topic["partitions"]) {
            if (partition["lag"] <= 0) continue;
            return fmt::format(
                "a producer has written {} to the source's {} that this cluster does not have",
                counted(partition["lag"], "record"), partition_name(topic, partition["partition"]));
        }
    }
    return {};
}

void promote_mirror(Context& context, const StopOptions& options) {
    with_mirror_client(context, [&](MirrorClient& client) {
        Promotion promotion(client, options);
        const std::vector<Json> at_first =
            chosen_topics(client.status(options.name, false), options.topics);
        if (options.dry_run) {
            // Long enough to see whether the ends stay still.
            if (!context.has_timeout) client.renew(kLastLookMs / 2);
            client.wait([&] { return promotion.look(); });
            const auto count = std::ranges::count_if(
                chosen_topics(promotion.status(), options.topics), std::not_fn(is_ending));
            return print_mirror(
                context, promotion.status(),
                fmt::format("would promote {} without loss\n", counted(count, "topic")));
        }
        const bool is_repeated = !at_first.empty() && std::ranges::all_of(at_first, is_ending);
        if (!is_repeated) {
            confirm(context,
                    fmt::format(
                        "End the mirroring of {} of {}? The source's producers must be stopped.",
                        counted(std::ranges::count_if(at_first, std::not_fn(is_ending)), "topic"),
                        options.name));
            client.renew(mirror_timeout_ms(context));
        }
        client.wait([&]() -> std::optional<Failure> {
            if (auto obstacle = promotion.look(); obstacle || is_repeated) return obstacle;
            if (auto obstacle = promotion.synchronize()) return obstacle;
            return promotion.look();
        });
        client.renew(mirror_timeout_ms(context));
        std::vector<std::string> names = stoppable_names(promotion.status(), options);
        stop_topics(client, options, names);
        client.renew(kLastLookMs);
        const Json status = client.status(options.name, true);
        print_mirror(context, status,
                     fmt::format("promoted {}; clients can write here now\n",
                                 counted(std::ssize(names), "topic")));
        for (const Json& one : promotion.differing()) {
            if (std::ranges::count(names, one[1].get<std::string>()) == 0) continue;
            std::cerr << printable(fmt::format("warning: the group {} keeps other offsets for {} "
                                               "than it has in the source, "
                                               "because it has members or higher offsets here",
                                               one[0].get<std::string>(),
                                               one[1].get<std::string>()))
                      << "\n";
        }
        if (const std::string late = late_records(status, names); !late.empty()) {
            std::cerr << "warning: " << printable(late) << "\n";
            context.exit_code = kUnhealthy;
        } else if (status["connected"] != true && !is_repeated) {
            std::cerr << "warning: the source could not be asked whether a producer wrote after "
                         "the stop\n";
        }
    });
}

Json transactions_in(const Json& status, const std::vector<std::string>& names) {
    Json all = Json::array();
    for (const Json& topic : names.empty() ? std::vector<Json>() : chosen_topics(status, names)) {
        for (const Json& one : topic["detail"]["transactions"])
            all.push_back({{"topic", topic["topic"]},
                           {"partition", one["partition"]},
                           {"firstOffset", one["firstOffset"]}});
    }
    return all;
}

std::string last_lag_text(const Json& status, const std::vector<std::string>& names) {
    int64_t lag = 0;
    int64_t lag_ms = 0;
    int64_t unknown = 0;
    for (const Json& topic : names.empty() ? std::vector<Json>() : chosen_topics(status, names)) {
        for (const Json& partition : topic["partitions"]) {
            unknown += partition["lag"] < 0 ? 1 : 0;
            lag += std::max<int64_t>(0, partition["lag"]);
            lag_ms = std::max<int64_t>(lag_ms, partition["lagMs"]);
        }
    }
    return fmt::format("last known lag: {}{}; last caught up {}{:.1f} s ago\n",
                       counted(lag, "record"),
                       unknown == 0 ? "" : ", and unknown for " + counted(unknown, "partition"),
                       unknown == 0 ? "" : "at least ", static_cast<double>(lag_ms) / 1e3);
}

/// A topic that an earlier command has stopped keeps that command's gap.
void check_gaps(const Json& status, const StopOptions& options,
                const std::vector<std::string>& names) {
    for (const Json& topic : names.empty() ? std::vector<Json>() : chosen_topics(status, names)) {
        const Json& gap = topic["detail"]["offsetGap"];
        if (!is_ending(topic) || gap >= options.offset_gap) continue;
        throw Failure{kConflict,
                      fmt::format("the topic {} was already stopped with an offset gap of {}",
                                  topic["topic"].get<std::string>(), gap.dump()),
                      "A gap cannot be changed. Give that gap, or name the other topics."};
    }
}

void fail_over(const Context& context, const StopOptions& options) {
    with_mirror_client(context, [&](MirrorClient& client) {
        Json status = client.status(options.name, false);
        std::vector<std::string> names = stoppable_names(status, options);
        check_gaps(status, options, names);
        Json aborted = transactions_in(status, names);
        if (!context.json() && context.output != "name")
            std::cout << last_lag_text(status, names) << std::flush;
        if (!options.dry_run) {
            confirm(context,
                    fmt::format("Stop {} of {}? Records that were not copied are lost here.",
                                counted(std::ssize(names), "topic"), options.name));
            client.renew(mirror_timeout_ms(context));
            status = stop_topics(client, options, names);
            // A leader that has restarted no longer knows what it aborted.
            if (const Json known = transactions_in(status, names); !known.empty()) aborted = known;
        }
        std::string text;
        for (const Json& one : aborted) {
            text += fmt::format("{} the transaction in {} that began at offset {}\n",
                                options.dry_run ? "would abort" : "aborted",
                                printable(partition_name(one, one["partition"])),
                                one["firstOffset"].get<int64_t>());
        }
        status["abortedTransactions"] = aborted;
        print_mirror(context, status,
                     text + fmt::format("{} {}{}\n", options.dry_run ? "would stop" : "stopped",
                                        counted(std::ssize(names), "topic"),
                                        options.dry_run ? "" : "; clients can write here now"));
    });
}

}  // namespace

void add_mirror_stop_commands(Command mirror, Context& context) {
    const auto options = std::make_shared<StopOptions>();
    Command promote = mirror->add_subcommand(
        "promote", "Wait until all is copied, then make the topics writable");
    Command failover =
        mirror->add_subcommand("failover", "Make the topics writable at once, without the source");
    for (Command command : {promote, failover}) {
        command->add_option("name", options->name, "The mirror's name")->required();
        command->add_option("topics", options->topics,
                            "Topics (default: all, and no new ones are copied afterwards)");
        command->add_flag("--dry-run", options->dry_run,
                          "Show what would happen, and change nothing");
        command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
        add_connection_options(*command, context);
    }
    failover
        ->add_option("--offset-gap", options->offset_gap,
                     "Leave this many offsets unused, for checkpoints that are ahead of the copy")
        ->between(0, int64_t{1} << 50);
    promote->callback([&context, options] { promote_mirror(context, *options); });
    failover->callback([&context, options] { fail_over(context, *options); });
}

}  // namespace millrace::cli
