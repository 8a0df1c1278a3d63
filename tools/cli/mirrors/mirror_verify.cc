// tools/cli/mirrors/mirror_verify.cc: `mirror verify`.
#include "cli/mirrors/mirror_verify.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <memory>

#include "cli/mirrors/mirror_commands.h"
#include "cli/text/shown_text.h"
#include "millrace/plans/plan_state.h"

namespace millrace::cli {
namespace {

struct VerifyWords {
    std::string name;
    std::vector<std::string> topics;
    bool full = false;
    bool restart = false;
    std::optional<int64_t> seed;
    std::string throttle;
};

std::string findings_text(const Json& report) {
    constexpr int64_t kShownMax = 10;  // of each obstacle
    std::string text;
    for (const auto& [obstacle, count] : report["obstacles"].items()) {
        int64_t shown = 0;
        std::string fixes;
        for (const Json& one : report["findings"]) {
            if (one["obstacle"] != obstacle || shown == kShownMax) continue;
            ++shown;
            const std::string fix = "fix: " + printable(one["fix"].get<std::string>()) + "\n";
            if (fixes.find(fix) == std::string::npos) fixes += fix;
            text += fmt::format("{} ({}): {}\n", one["result"].get<std::string>(), obstacle,
                                printable(one["text"].get<std::string>()));
        }
        if (count > shown)
            text += fmt::format("  and {} more\n", grouped(count.get<int64_t>() - shown));
        text += fixes;
    }
    return text;
}

std::string verdict_text(const Json& report) {
    const std::string result = report["result"];
    if (result == "different") return "The copy differs from the source.\n";
    if (result == "unknown") return "It is unknown whether the copy equals the source.\n";
    if (result == "behind") return "The copy is behind the source. What was compared is equal.\n";
    if (report["partitions"] == 0) return "The mirror has no topics, so nothing was compared.\n";
    if (report["wholePartitions"] == report["partitions"]) return "The copy equals the source.\n";
    return std::string("What was compared is equal.") +
           (report["full"] == true ? "\n" : " Add --full to read all records.\n");
}

Json verify_request(const VerifyWords& words) {
    Json request = {{"name", words.name},
                    {"topics", words.topics},
                    {"scope", words.full ? "full" : "samples"},
                    {"restarts", words.restart}};
    if (words.seed) request["seed"] = *words.seed;
    if (words.restart && !words.full)
        throw Failure{kUsage, "--restart needs --full", "Add --full."};
    if (words.throttle.empty()) return request;
    const std::optional<int64_t> rate = plans::parse_rate(words.throttle);
    if (!rate || *rate <= 0) {
        throw Failure{kUsage, fmt::format("--throttle {} is not a rate", words.throttle),
                      "Give bytes per second, such as 50MB."};
    }
    request["throttle"] = *rate;
    return request;
}

void verify_mirror(Context& context, const VerifyWords& words) {
    constexpr int kRoundsMax = 5;
    Json request = verify_request(words);
    with_mirror_client(context, [&](MirrorClient& client) {
        chosen_topics(client.status(words.name, false), words.topics);
        ProgressLine line;
        const auto show = [&](const Json& state) {
            // A full comparison may take days, so only a broker's silence ends it.
            if (words.full && !context.has_timeout) client.renew(kMirrorTimeoutMs);
            show_verification(line, state);
        };
        Json report;
        // A new leader on either side ends a partition's comparison. The next one continues it.
        for (int round = 0; round < kRoundsMax; ++round, request["restarts"] = false) {
            std::optional<Json> state = run_verification(client, request, show);
            if (!state) {
                throw Failure{kFailed, "the broker cannot verify mirrors",
                              "Upgrade all brokers of this cluster."};
            }
            Json next = std::move((*state)["report"]);
            for (const char* key : {"records", "bytes"})
                next[key] = next[key].get<int64_t>() + (round > 0 ? report[key].get<int64_t>() : 0);
            const bool has_advanced =
                round == 0 || next["wholePartitions"] != report["wholePartitions"];
            report = std::move(next);
            if (!words.full || !report["obstacles"].contains("unread") || !has_advanced) break;
        }
        line.clear();
        const std::string result = report["result"];
        context.exit_code = result == "equal" ? kDone : result == "behind" ? kPending : kUnhealthy;
        report["name"] = words.name;
        if (context.json()) return print_items("MirrorVerification", Json::array({report}));
        std::cout << (context.output == "name"
                          ? name_line(words.name)
                          : compared_text(report) + findings_text(report) + verdict_text(report));
    });
}

}  // namespace

std::optional<Json> run_verification(MirrorClient& client, const Json& request,
                                     const std::function<void(const Json&)>& on_progress) {
    constexpr int kInterruptionsMax = 5;
    Json next = request;
    for (int interruptions = 0;;) {
        Json state;
        try {
            state = client.call("mirror.verify", next);
        } catch (const Failure& failure) {
            if (failure.kafka_error == wire_error(ErrorCode::UnsupportedVersion))
                return std::nullopt;
            // The broker has restarted, or another one has taken its work.
            if (failure.kafka_error != wire_error(ErrorCode::UnknownMemberId) ||
                ++interruptions > kInterruptionsMax)
                throw;
            next = request;
            continue;
        }
        if (state["done"] == true) return state;
        if (on_progress) on_progress(state);
        next = {{"name", request["name"]}, {"job", state["job"]}};
    }
}

void show_verification(ProgressLine& line, const Json& state) {
    constexpr int64_t kWhole = 1'000'000;
    line.show_part(static_cast<int64_t>(state["progress"].get<double>() * kWhole), kWhole,
                   bytes_text(state["bytes"]) + " compared");
}

std::string compared_text(const Json& report) {
    std::string text;
    const auto line = [&text](const char* name, const std::string& value) {
        text += fmt::format("{:<14}{}\n", name, printable(value));
    };
    if (report["connected"] != true) return text;
    const int64_t partitions = report["partitions"];
    const int64_t whole = report["wholePartitions"];
    line("records", fmt::format("{} equal, in {} of the source", grouped(report["records"]),
                                bytes_text(report["bytes"])));
    line(
        "partitions",
        whole == partitions || report["full"] == true
            ? fmt::format("{} of {} compared whole", grouped(whole), grouped(partitions))
            : fmt::format("{} of {} compared whole; the others by their ends and samples (seed {})",
                          grouped(whole), grouped(partitions), report["seed"].dump()));
    if (report["configuredTopics"] > 0)
        line("configs", "of " + counted(report["configuredTopics"], "topic"));
    if (!report["groupOffsets"].is_null())
        line("groups", counted(report["groupOffsets"], "offset"));
    if (!report["acls"].is_null()) line("ACLs", counted(report["acls"], "binding"));
    if (!report["schemaRecords"].is_null())
        line("schemas", counted(report["schemaRecords"], "record"));
    if (report["undecidedRecords"] > 0) {
        line("not compared", counted(report["undecidedRecords"], "record") +
                                 " that only one side has, as compaction leaves them");
    }
    for (const Json& note : report["notCompared"])
        line("not compared", note);
    return text;
}

void add_mirror_verify(Command mirror, Context& context) {
    const auto words = std::make_shared<VerifyWords>();
    Command command = mirror->add_subcommand(
        "verify",
        "Compare the records, group offsets, configs, ACLs and schemas with the source's");
    command->add_option("name", words->name, "The mirror's name")->required();
    command->add_option("topics", words->topics, "Topics (default: all)");
    command->add_flag("--full", words->full,
                      "Read all records that no earlier run has read, and not only samples");
    command->add_flag("--restart", words->restart,
                      "With --full: also read what earlier runs have read");
    command->add_option("--seed", words->seed, "Repeat the samples of an earlier run")
        ->between(0, INT64_MAX);
    command
        ->add_option("--throttle", words->throttle,
                     "Bytes per second that each broker reads from the source (default: the "
                     "mirror's throttle.bytes)")
        ->type_name("RATE");
    add_connection_options(*command, context,
                           "Timeout for the whole command (default: 60s; none with --full)");
    command->callback([&context, words] { verify_mirror(context, *words); });
}

}  // namespace millrace::cli
