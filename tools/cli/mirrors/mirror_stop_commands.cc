// tools/cli/mirrors/mirror_stop_commands.cc: `mirror promote` and `mirror failover`.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <memory>

#include "cli/mirrors/mirror_commands.h"
#include "cli/mirrors/mirror_verify.h"
#include "cli/mirrors/promotion.h"
#include "cli/text/shown_text.h"

namespace millrace::cli {
namespace {

constexpr int kDryRunMs = 15'000;

struct StopOptions {
    std::string name;
    std::vector<std::string> topics;
    std::vector<std::string> accepted;
    int64_t offset_gap = 0;
    bool dry_run = false;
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

void print_promotion(const Context& context, const Promotion& promotion, Json status,
                     const std::string& outcome) {
    status["verification"] = promotion.report();
    status["givenUp"] = promotion.given_up();
    std::string text = promotion.report().is_null() ? "" : compared_text(promotion.report());
    for (const Json& one : promotion.given_up()) {
        text += fmt::format("given up ({}): {}\n", one["obstacle"].get<std::string>(),
                            printable(one["text"].get<std::string>()));
    }
    print_mirror(context, status, text + outcome);
    for (const Json& one : promotion.differing()) {
        std::cerr << printable(
                         fmt::format("warning: the group {} keeps other offsets for {} than it "
                                     "has in the source, because it has members or higher "
                                     "offsets here",
                                     one[0].get<std::string>(), one[1].get<std::string>()))
                  << "\n";
    }
}

/// The first verification may have to read whole partitions, so its progress renews the time limit.
void await_proof(const Context& context, MirrorClient& client, Promotion& promotion) {
    ProgressLine line;
    std::optional<int64_t> bytes;
    promotion.show_progress([&](const Json& state) {
        const int64_t now = state["bytes"];
        if (std::exchange(bytes, now) != now && promotion.report().is_null() &&
            !context.has_timeout)
            client.renew(kMirrorTimeoutMs);
        show_verification(line, state);
    });
    try {
        client.wait([&] { return promotion.attempt(); });
    } catch (const Failure& failure) {
        line.clear();
        if (!bytes || !promotion.report().is_null()) throw;
        throw Failure{kNoConnection,
                      "the verification has not ended" +
                          (failure.exit_code == kNoConnection ? ": " + failure.error : " in time"),
                      "Raise --timeout, or run `millrace mirror verify --full` first."};
    }
    line.clear();
    promotion.show_progress(nullptr);
}

void promote_mirror(Context& context, StopOptions options) {
    with_mirror_client(context, [&](MirrorClient& client) {
        Promotion promotion(client, options.name, options.topics, options.accepted);
        const auto running = [&](const Json& status) {
            return std::ranges::count_if(
                chosen_topics(status, options.topics),
                [](const Json& topic) { return !is_ending(topic) && topic["reason"] != "exists"; });
        };
        const Json at_first = client.status(options.name, false);
        if (options.dry_run) {
            if (!context.has_timeout) client.renew(kDryRunMs);
        } else if (running(at_first) > 0 || at_first["topics"].empty()) {
            confirm(context,
                    fmt::format(
                        "End the mirroring of {} of {}? The source's producers must be stopped.",
                        counted(running(at_first), "topic"), options.name));
            client.renew(mirror_timeout_ms(context));
        }
        await_proof(context, client, promotion);
        if (options.dry_run) {
            return print_promotion(
                context, promotion, promotion.status(),
                fmt::format("would promote {}{}\n", counted(running(promotion.status()), "topic"),
                            promotion.given_up().empty() ? " without loss" : ""));
        }
        client.renew(mirror_timeout_ms(context));
        // Checkpoints of the source's consumers may be at the offsets that are given up.
        options.offset_gap = promotion.largest_lag();
        std::vector<std::string> names = stoppable_names(promotion.status(), options);
        const std::vector<std::string> proven = names;
        const Json status = stop_topics(client, options, names);
        client.renew(std::max(mirror_timeout_ms(context), kDryRunMs));
        std::string late = promotion.late_records(names);
        if (late.empty() && names != proven)
            late = "a new topic of the source was stopped without a comparison";
        print_promotion(context, promotion, status,
                        fmt::format("promoted {}; clients can write here now\n",
                                    counted(std::ssize(names), "topic")));
        if (late.empty()) return;
        std::cerr << "warning: " << printable(late) << "\n";
        context.exit_code = kUnhealthy;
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
        "promote", "Wait until all is copied, verify it, then make the topics writable");
    Command failover =
        mirror->add_subcommand("failover", "Make the topics writable at once, without the source");
    for (Command command : {promote, failover}) {
        command->add_option("name", options->name, "The mirror's name")->required();
        command->add_option("topics", options->topics,
                            "Topics (default: all, and no new ones are copied afterwards)");
        command->add_flag("--dry-run", options->dry_run,
                          "Show what would happen, and stop no topic");
        command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
        add_connection_options(*command, context);
    }
    failover
        ->add_option("--offset-gap", options->offset_gap,
                     "Leave this many offsets unused, for checkpoints that are ahead of the copy")
        ->between(0, int64_t{1} << 50);
    promote
        ->add_option("--accept", options->accepted,
                     "Go on in spite of this obstacle, and list what is given up")
        ->one_of({mirroring::kObstacleNames.begin(), mirroring::kObstacleNames.end()})
        ->type_name("OBSTACLE")
        ->delimiter(',')
        ->allow_extra_args(false);
    promote->callback([&context, options] { promote_mirror(context, *options); });
    failover->callback([&context, options] { fail_over(context, *options); });
}

}  // namespace millrace::cli
