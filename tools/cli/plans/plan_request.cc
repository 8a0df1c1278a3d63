// tools/cli/plans/plan_request.cc: what a plan is asked for, as options of commands.
#include "cli/plans/plan_request.h"

#include <fmt/core.h>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "cli/plans/plan_output.h"
#include "cli/plans/snapshot_file.h"

namespace millrace::cli {
namespace {

std::vector<int32_t> ids_of(const char* option, const std::vector<std::string>& texts) {
    std::vector<int32_t> ids;
    for (const std::string& word : words_of(option, texts)) {
        int32_t id = 0;
        const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), id);
        if (error != std::errc{} || end != word.data() + word.size() || id < 0)
            throw bad_plan_input("usage", fmt::format("{}: '{}' is not a broker id", option, word));
        ids.push_back(id);
    }
    return ids;
}

/// "0.90" or "90%".
int64_t ppm_of(const std::string& text) {
    double value = 0;
    const char* end = text.data() + text.size();
    auto [rest, error] = std::from_chars(text.data(), end, value);
    if (error == std::errc{} && rest + 1 == end && *rest == '%') {
        value /= 100;
        ++rest;
    }
    if (error != std::errc{} || rest != end || !(value > 0 && value <= 1))
        throw bad_plan_input("usage",
                             fmt::format("--disk-high-water: '{}' is not a fraction above 0 and at most 1", text),
                             "Use a value such as 0.90 or 90%.");
    return std::llround(value * 1'000'000);
}

/// What helps against a refusal; empty where only the input can be at fault.
const char* fix_by_rule(const std::string& rule) {
    constexpr std::pair<std::string_view, const char*> kFixes[] = {
        {"replication-factor-over-brokers", "Lower the replication factor, or add brokers."},
        {"no-usable-broker", "Start a broker, or let a drained one accept replicas: millrace broker undrain ID"},
        {"disk", "Add disks or brokers, or raise --disk-high-water."},
        {"separation", "Add brokers in other domains, or make an axis optional with --soft AXIS."},
        {"down-broker", "Start the broker. If it is permanently lost, add --dead ID."},
        {"unlabelled-broker", "Set broker.rack on the broker, or make the axis optional with --soft AXIS."},
        {"unknown-topic", "List the topics: millrace topic list"},
    };
    for (const auto& [known, fix] : kFixes) {
        if (rule == known) return fix;
    }
    return "";
}

}  // namespace

Failure failure_of(const placement::Refusal& refusal, std::string fix) {
    if (fix.empty()) fix = fix_by_rule(refusal.rule);
    Failure failure{refusal.bad_input ? kUsage : kFailed, refusal.message, std::move(fix)};
    failure.json = refusal_json(refusal);
    if (refusal.blocking_total > 0) {
        std::string names;
        constexpr size_t kShown = 5;
        for (size_t i = 0; i < std::min(kShown, refusal.blocking.size()); ++i)
            names += fmt::format("{}{}-{}", i > 0 ? ", " : "", refusal.blocking[i].topic,
                                 refusal.blocking[i].partition);
        failure.error += fmt::format(
            " ({}{}: {}{})", refusal.rule,
            refusal.blocking_total == 1 ? ""
                                        : fmt::format(", {} partitions", refusal.blocking_total),
            names, refusal.blocking_total > static_cast<int64_t>(kShown) ? ", …" : "");
    }
    return failure;
}

Failure bad_plan_input(const std::string& rule, const std::string& message, std::string fix) {
    return failure_of({true, rule, message, {}, 0}, std::move(fix));
}

std::vector<std::string> words_of(const char* option, const std::vector<std::string>& texts) {
    std::vector<std::string> words;
    for (const std::string& text : texts) {
        size_t from = 0;
        for (;;) {
            const size_t comma = text.find(',', from);
            std::string word = text.substr(from, comma - from);
            const size_t begin = word.find_first_not_of(' ');
            const size_t end = word.find_last_not_of(' ');
            if (begin == std::string::npos)
                throw bad_plan_input("usage", fmt::format("{} has an empty element", option));
            words.push_back(word.substr(begin, end - begin + 1));
            if (comma == std::string::npos) break;
            from = comma + 1;
        }
    }
    return words;
}

placement::Request request_of(const PlanOptions& options) {
    placement::Request request;
    for (const std::string& topic : words_of("--topics", options.topics)) {
        if (topic == "ALL" || topic == "all") {
            request.topics.clear();
            break;
        }
        request.topics.push_back(topic);
    }
    request.exclude_internal = options.exclude_internal;
    request.soft_axes = words_of("--soft", options.soft);
    request.away_from = ids_of("--away-from", options.away_from);
    request.dead = ids_of("--dead", options.dead);
    request.only_leaving = options.only_leaving;
    request.replication_factor = options.replication_factor;
    request.balance = options.balance;
    request.by_load = options.balance || options.by_load;
    request.leaders = options.leaders == "all"    ? placement::Leaders::All
                      : options.leaders == "keep" ? placement::Leaders::Keep
                                                  : placement::Leaders::Changed;
    request.disk_high_water_ppm = ppm_of(options.high_water);
    request.max_moves_per_broker = options.max_moves;
    request.max_bytes_in_flight = options.max_bytes;
    return request;
}

std::string asked_for(const PlanOptions& options, bool waves) {
    std::string text;
    const auto add = [&text](const char* option, const std::string& value) {
        text += (text.empty() ? "" : " ") + std::string(option) + (value.empty() ? "" : " " + value);
    };
    const auto add_list = [&](const char* option, const std::vector<std::string>& texts) {
        std::vector<std::string> words = words_of(option, texts);
        std::sort(words.begin(), words.end());
        if (!words.empty()) add(option, fmt::format("{}", fmt::join(words, ",")));
    };
    const PlanOptions none;
    const std::vector<std::string> topics = words_of("--topics", options.topics);
    const bool all = std::any_of(topics.begin(), topics.end(), [](const std::string& topic) {
        return topic == "ALL" || topic == "all";
    });
    if (!all) add_list("--topics", options.topics);
    if (options.exclude_internal) add("--exclude-internal", "");
    add_list("--soft", options.soft);
    add_list("--away-from", options.away_from);
    add_list("--dead", options.dead);
    if (options.replication_factor)
        add("--replication-factor", fmt::format("{}", *options.replication_factor));
    if (options.balance) add("--balance", "");
    if (options.leaders != none.leaders) add("--leaders", options.leaders);
    if (options.high_water != none.high_water) add("--disk-high-water", options.high_water);
    if (waves && options.max_moves != none.max_moves)
        add("--max-moves-per-broker", fmt::format("{}", options.max_moves));
    if (waves && options.max_bytes != none.max_bytes)
        add("--max-bytes-in-flight", fmt::format("{}", options.max_bytes));
    return text;
}

placement::Snapshot snapshot_of(const std::string& text, const std::string& source) {
    placement::Snapshot snapshot;
    const SnapshotProblem problem = read_snapshot(text, snapshot);
    if (problem.rule.empty()) return snapshot;
    Failure failure = bad_plan_input(
        problem.rule,
        fmt::format("{}{} {}", source, problem.rule == "bad-json" ? "" : ":", problem.message));
    if (!problem.excerpt.empty()) failure.error += "\n" + problem.excerpt;
    throw failure;
}

void add_plan_options(Command command, PlanOptions& options) {
    const auto list = [&](const char* name, std::vector<std::string>& into, const char* help) {
        command.add_option(name, into, help)->allow_extra_args(false);
    };
    list("--topics", options.topics, "Topics to plan, comma-separated (default: ALL)");
    command.add_flag("--exclude-internal", options.exclude_internal, "Exclude internal topics");
    list("--soft", options.soft,
         "Placement axis (such as rack, fd or ud) on which separation is preferred but not required");
    list("--away-from", options.away_from, "Ids of brokers to move all replicas away from, comma-separated");
    list("--dead", options.dead, "Ids of permanently lost brokers whose replicas to replace, comma-separated");
    command
        .add_option("--replication-factor", options.replication_factor,
                    "Change the replication factor of the selected topics to N")
        ->check([](const std::string& text) { return std::string(text.empty() ? "is empty" : ""); });
    command.add_flag("--balance", options.balance, "Also even out replicas, topics and bytes across brokers");
    command
        .add_option("--leaders", options.leaders,
                    "Choose preferred leaders for the changed partitions or for all, or keep them (default: changed)")
        ->one_of({"changed", "all", "keep"});
    command.add_option("--disk-high-water", options.high_water,
                       "Maximum used fraction of a log directory's disk (default: 0.90)");
    command
        .add_option("--max-moves-per-broker", options.max_moves,
                    "Maximum number of new replicas per broker in one wave (default: 5)")
        ->between(1, std::numeric_limits<int32_t>::max());
    command.add_option("--max-bytes-in-flight", options.max_bytes,
                       "Maximum number of bytes to copy in one wave (default: 1 TiB)")
        ->between(1, std::numeric_limits<int64_t>::max());
    command.add_flag("--check", options.check,
                     "Save no plan; exit with code 11 if changes are needed, also in skipped partitions");
}

}  // namespace millrace::cli
