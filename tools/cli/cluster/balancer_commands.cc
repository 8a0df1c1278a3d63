// tools/cli/cluster/balancer_commands.cc: `balancer status`, `pause` and `resume`.
#include <fmt/core.h>
#include <fmt/format.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <thread>

#include "cli/advice.h"
#include "cli/client/alter_configs.h"
#include "cli/client/config_request.h"
#include "cli/cluster/balancer_client.h"
#include "cli/text/shown_text.h"
#include "millrace/plans/plan_state.h"

namespace millrace::cli {
namespace {

constexpr size_t kAdvisedMovesShown = 20;
constexpr std::chrono::milliseconds kPauseLookPause{100};
/// What `pause` and `resume` leave of their time limit for the last look.
constexpr int kPauseReserveMs = 2'000;

Failure no_balancer() {
    return {kFailed,
            "this cluster has no balancer: its brokers are Apache Kafka or an older Millrace",
            "Upgrade the brokers, or plan reassignments yourself: millrace "
            "rebalance-rackaware --balance"};
}

Json required_balancer_status(Client& client) {
    std::optional<Json> status = read_balancer_status(client);
    if (!status) throw no_balancer();
    return *std::move(status);
}

std::string balancer_line(const char* name, const std::string& value) {
    return fmt::format("{:<11}{}\n", name, printable(value));
}

std::string balancer_word(const Json& object, const char* key) {
    return object.at(key).get<std::string>();
}

int64_t balancer_figure(const Json& object, const char* key) {
    return object.at(key).get<int64_t>();
}

std::string balancer_plan_text(const Json& plan) {
    std::string text = balancer_line(
        "plan", fmt::format("{}, {}, wave {} of {}: {}, {}", balancer_word(plan, "id"),
                            balancer_word(plan, "state"), balancer_figure(plan, "wave"),
                            balancer_figure(plan, "waves"),
                            counted(balancer_figure(plan, "moves"), "partition"),
                            bytes_text(balancer_figure(plan, "bytes"))));
    const int64_t throttle = balancer_figure(plan, "throttle");
    if (throttle == 0) return text;
    const std::string why = balancer_word(plan, "throttleReason");
    return text +
           balancer_line("throttle", plans::rate_text(throttle) + (why.empty() ? "" : ": " + why));
}

std::string balancer_findings_text(const Json& found) {
    std::string text = balancer_line(
        "balance",
        fmt::format("replica spread {}; bytes {}% and leader traffic {}% from the average",
                    balancer_figure(found, "replicaSpread"),
                    balancer_figure(found, "bytesImbalancePercent"),
                    balancer_figure(found, "leaderImbalancePercent")));
    const auto add = [&](const char* key, const char* noun, const char* what) {
        const int64_t count = balancer_figure(found, key);
        if (count > 0) text += balancer_line("found", counted(count, noun) + what);
    };
    add("brokersDown", "broker", " down");
    add("underReplicated", "partition", " with a replica on a broker that is down");
    add("notSeparated", "partition", " with replicas that share a domain");
    add("fullDirs", "disk", " above the high-water mark");
    return text;
}

std::string balancer_advice_text(const Json& advice) {
    const auto list = [](const Json& move, const char* key) {
        return fmt::format("{}", fmt::join(move.at(key).get<std::vector<int32_t>>(), ","));
    };
    Table table({"TOPIC", ">PARTITION", "FROM", "TO", ">SIZE"});
    int64_t shown = 0;
    for (const Json& move : advice.at("moves")) {
        if (static_cast<size_t>(shown) == kAdvisedMovesShown) break;
        ++shown;
        std::string to = list(move, "to");
        for (const Json& dir : move.at("logDirs")) {
            if (dir != "any") to += " " + dir.get<std::string>();
        }
        table.add({balancer_word(move, "topic"), std::to_string(balancer_figure(move, "partition")),
                   list(move, "from"), to, bytes_text(balancer_figure(move, "bytes"))});
    }
    const int64_t count = balancer_figure(advice, "count");
    return fmt::format(
        "\n{}{}The plan would change {} and copy {}.\n"
        "To let the balancer run it: millrace config set broker all balancer.mode=continuous\n",
        table.to_string(),
        count > shown ? fmt::format("and {} more\n", grouped(count - shown)) : "",
        counted(count, "partition"), bytes_text(balancer_figure(advice, "bytes")));
}

std::string balancer_status_text(const Json& status) {
    std::string text = balancer_line(
        "mode", balancer_word(status, "mode") + (status.at("paused") == true ? ", paused" : ""));
    text += balancer_line("state", balancer_word(status, "state"));
    text += balancer_line("reason", balancer_word(status, "reason"));
    if (status.at("mode") == "off" && status.at("state") == "off") {
        return text +
               "To see what it would do: millrace config set broker all balancer.mode=advise\n";
    }
    if (!status.at("retryAfterMs").is_null()) {
        const int64_t seconds = balancer_figure(status, "retryAfterMs") / 1'000 + 1;
        text += balancer_line("wait", "ends in " + plans::duration_text(seconds));
    }
    if (!status.at("plan").is_null()) text += balancer_plan_text(status.at("plan"));
    if (!status.at("broker").is_null()) text += balancer_line("broker", status.at("broker").dump());
    text += balancer_line(
        "stable", fmt::format("for {}, since {}",
                              plans::duration_text(balancer_figure(status, "stableForMs") / 1'000),
                              balancer_word(status, "lastChange")));
    if (!status.at("findings").is_null()) text += balancer_findings_text(status.at("findings"));
    if (const int64_t bytes = balancer_figure(status, "bytesToday"); bytes > 0) {
        text +=
            balancer_line("planned", bytes_text(bytes) + " in 24 hours, to even out the cluster");
    }
    const Json placed = status.value("placed", Json::array());
    for (const Json& list : {status.at("holds"), placed}) {
        for (const Json& hold : list)
            text += balancer_line("hold", balancer_word(hold, "text"));
    }
    if (!status.at("holds").empty() || !placed.empty())
        text += "To end the holds: millrace balancer resume --forget\n";
    if (status.at("paused") == true) text += "To resume the balancer: millrace balancer resume\n";
    if (!status.at("advice").is_null()) text += balancer_advice_text(status.at("advice"));
    return text;
}

void print_balancer_status(const Context& context, const Json& status) {
    if (context.json()) return print_items("BalancerStatus", Json::array({status}));
    try {
        std::cout << (context.output == "name" ? name_line(balancer_word(status, "state"))
                                               : advised(balancer_status_text(status)));
    } catch (const Json::exception&) {
        throw Failure{kFailed, "the broker's balancer status is incomplete",
                      "Use the millrace command of the brokers' release."};
    }
}

/// Returns when the responsible broker has the new value and a paused balancer's plan has stopped,
/// or shortly before the time limit.
void set_balancer_paused(Context& context, bool paused, bool forget) {
    Client client(context);
    if (!cluster_has_balancer(client)) throw no_balancer();  // Kafka would store the key
    if (forget) forget_balancer_holds(client);
    alter_configs(client, kBrokerResource, "", {{"balancer.paused", 0, paused ? "true" : "false"}},
                  false);
    for (;;) {
        Json status = required_balancer_status(client);
        const bool arrived = status["paused"] == paused && (!paused || status["plan"].is_null());
        if (arrived || client.timeout_ms() < kPauseReserveMs) {
            return print_balancer_status(context, status);
        }
        std::this_thread::sleep_for(kPauseLookPause);
    }
}

}  // namespace

void add_balancer_commands(Command root, Context& context) {
    Command balancer =
        root.add_subcommand("balancer", "Show, pause and resume automatic balancing and repair");
    balancer->require_subcommand(1);

    Command status = balancer->add_subcommand(
        "status", "Show what the balancer does or advises, or why it waits");
    add_connection_options(*status, context);
    status->callback([&context] {
        Client client(context);
        print_balancer_status(context, required_balancer_status(client));
    });

    Command pause = balancer->add_subcommand(
        "pause", "Cancel the balancer's running plan, and start no other, not even a repair");
    add_connection_options(*pause, context);
    pause->callback([&context] { set_balancer_paused(context, true, false); });

    Command resume = balancer->add_subcommand("resume", "Let the balancer start plans again");
    auto forget = std::make_shared<bool>(false);
    resume->add_flag("--forget", *forget,
                     "Also end the holds: the balancer may then reverse or repeat what users did");
    add_connection_options(*resume, context);
    resume->callback([&context, forget] { set_balancer_paused(context, false, *forget); });
}

}  // namespace millrace::cli
