// tools/cli/mirrors/doctor_mirrors.cc: `doctor` on mirrors.
#include <fmt/core.h>

#include <algorithm>

#include "cli/cluster/doctor_checks.h"
#include "cli/mirrors/mirror_client.h"
#include "millrace/plans/plan_state.h"

namespace millrace::cli {
namespace {

constexpr int64_t kMirrorBehindMs = 60'000;
constexpr size_t kMirrorFindingsMax = 10;

void check_losses(const Json& status, Findings& findings) {
    const std::string name = status["name"];
    const std::string look = "millrace mirror status " + name;
    int64_t skipped = 0;
    for (const Json& topic : status["topics"]) {
        for (const Json& partition : topic["partitions"])
            skipped += topic["state"] == "stopped" ? 0 : partition["skipped"].get<int64_t>();
    }
    if (skipped > 0) {
        findings.push_back({Grade::Warning,
                            fmt::format("the source of {} deleted {} before they were copied", name,
                                        counted(skipped, "offset")),
                            "Raise the source's retention, or the mirror's speed. See: " + look});
    }
    if (const Json& warnings = status["warnings"]; !warnings.empty()) {
        findings.push_back(
            {Grade::Warning,
             fmt::format("{} has {}: {}", name, counted(std::ssize(warnings), "warning"),
                         warnings[0].get<std::string>()),
             look});
    }
    if (const Json last = status.value("verification", Json());
        last.is_object() && last["result"] == "different") {
        findings.push_back({Grade::Problem,
                            fmt::format("the last verification of {} found a difference", name),
                            "millrace mirror verify " + name});
    }
}

void check_one_mirror(const Json& status, Findings& findings) {
    const std::string name = status["name"];
    const std::string look = "millrace mirror status " + name;
    const size_t before = findings.size();
    const auto is_in = [](const char* state) {
        return [state](const Json& topic) { return topic["state"] == state; };
    };
    if (const int64_t late = status.value("lateOffsets", int64_t{0}); late > 0) {
        findings.push_back({Grade::Problem,
                            fmt::format("the source of {} has {} that its stopped topics lack",
                                        name, counted(late, "offset")),
                            look});
    }
    if (!status["topics"].empty() && std::ranges::all_of(status["topics"], is_in("stopped"))) {
        if (findings.size() == before)
            findings.push_back({Grade::Fine, fmt::format("all topics of {} are stopped", name)});
        return;
    }
    const bool is_connected = status["connected"] == true;
    if (!is_connected) {
        findings.push_back(
            {Grade::Problem,
             fmt::format("{} cannot use its source: {}", name,
                         status["problem"].get<std::string>()),
             fmt::format("Check the source. If it is lost: millrace mirror failover {}", name)});
    }
    for (const Json& topic : status["topics"]) {
        const bool has_failed = topic["state"] == "failed";
        if (topic["cause"].is_null() || topic["state"] == "stopped" ||
            (!has_failed && !is_connected) || findings.size() - before >= kMirrorFindingsMax)
            continue;
        findings.push_back({has_failed ? Grade::Problem : Grade::Warning,
                            fmt::format("{} of {} {}: {}", topic["topic"].get<std::string>(), name,
                                        has_failed ? "has failed" : "does not advance",
                                        topic["cause"].get<std::string>()),
                            topic["fix"]});
    }
    check_losses(status, findings);
    if (const auto paused = std::ranges::count_if(status["topics"], is_in("paused")); paused > 0) {
        findings.push_back({Grade::Warning,
                            fmt::format("{} has {}", name, counted(paused, "paused topic")),
                            "millrace mirror resume " + name});
    }
    const int64_t lag_ms = status["lagMs"];
    std::string lag = fmt::format("{} is {} behind", name, counted(status["lag"], "record"));
    if (status["lag"] > 0 && !status["remainingMs"].is_null()) {
        lag += fmt::format(", with about {} left",
                           plans::duration_text(status["remainingMs"].get<int64_t>() / 1'000));
    }
    if (lag_ms > kMirrorBehindMs) {
        findings.push_back({Grade::Warning,
                            fmt::format("{}; it was last caught up {} ago", lag,
                                        plans::duration_text(lag_ms / 1'000)),
                            look});
    }
    if (findings.size() == before) findings.push_back({Grade::Fine, lag});
}

}  // namespace

void check_mirrors(Client& client, const ClusterState& /*state*/, Findings& findings) {
    MirrorClient mirrors(client);
    const std::optional<Json> list = mirrors.try_list();
    if (!list || list->at("mirrors").empty()) return;
    for (const Json& broker : list->at("foreignBrokers")) {
        findings.push_back(
            {Grade::Problem,
             fmt::format("broker {} does not support mirrors, and accepts writes to mirror topics",
                         broker.get<int>()),
             "Upgrade the broker, or stop and delete the mirrors."});
    }
    for (const Json& mirror : list->at("mirrors")) {
        client.renew();
        check_one_mirror(mirrors.status(mirror["name"], true), findings);
    }
}

}  // namespace millrace::cli
