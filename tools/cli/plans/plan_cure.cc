// tools/cli/plans/plan_cure.cc: what a user can do about a move that is stalled or skipped.
//
// A stored plan has its reasons only as text, also from earlier releases. So they are told by their
// words.
#include "cli/plans/plan_cure.h"

#include <fmt/core.h>

#include "millrace/plans/stall_survey.h"

namespace millrace::cli {
namespace {

struct Cure {
    const char* words;
    const char* advice;  // {0}: the broker that the reason names, {1}: the topic
};
constexpr Cure kCures[] = {
    {"the object store", "Check the store: millrace tier status {1}"},
    {"has a damaged log", "Find out what the repair waits for: millrace log status"},
    {"has no free space",
     "Free space there (millrace doctor lists the largest topics), or create a plan without the "
     "broker."},
    {"has an offline log directory",
     "Find the cause in the broker's log, repair the disk or free space on it, and restart the "
     "broker."},
    {"cannot use log directory",
     "Check the broker's log directories: millrace broker describe {0}"},
    {"no leader",
     "Start the brokers that have the partition's replicas. Find them: millrace health"},
    {"no replica is online",
     "Start the brokers that have the partition's replicas. Find them: millrace health"},
    {"is down", "Start the broker, or create a plan without it."},
    {"somebody else has", "Create a new plan if the partition should still move."},
    {"the move would", "Check the state of the partition: millrace topic describe {1}"},
    {"broker ", "Find the cause in the log of broker {0}."},
};
/// As in `reassign-partitions status`.
constexpr int64_t kAdvisedRateMin = 120'000'000;

std::string digits_after(const std::string& text, const std::string& words) {
    const size_t at = text.find(words);
    if (at == std::string::npos) return "";
    const size_t first = at + words.size();
    return text.substr(first, text.find_first_not_of("0123456789", first) - first);
}

std::string cure_of_throttle(const std::string& reason, const std::string& key,
                             const std::string& plan) {
    const int64_t now =
        std::min(parse_rate(digits_after(reason, key + "=")).value_or(0), INT64_MAX / 2);
    const int64_t rate = std::max(kAdvisedRateMin, 2 * now);
    if (!plan.empty() && reason.find("the plan's throttle") != std::string::npos)
        return fmt::format("Raise it: millrace reassign-partitions throttle {} {}", rate, plan);
    return fmt::format("Raise it: millrace config set broker {} {}={}",
                       digits_after(reason, "broker "), key, rate);
}

}  // namespace

std::string cure_of(const plans::Reasons& reasons, const std::string& plan) {
    constexpr const char* kOtherwise = "Check the brokers of the partition: millrace health";
    if (reasons.named.empty()) return kOtherwise;
    const auto& [partition, reason] = *reasons.named.begin();
    for (const char* key : {plans::kLeaderRateKey, plans::kFollowerRateKey, plans::kDirRateKey}) {
        if (reason.find(key) != std::string::npos) return cure_of_throttle(reason, key, plan);
    }
    for (const auto& [words, advice] : kCures) {
        if (reason.find(words) != std::string::npos)
            return fmt::format(fmt::runtime(advice), digits_after(reason, "broker "),
                               partition.topic);
    }
    return kOtherwise;
}

std::string cure_and_then(const std::string& cure, const std::string& next) {
    return cure + (cure.ends_with('.') ? " Then " : "; then ") + next;
}

plans::Reasons without_pace(const plans::Reasons& stalled) {
    plans::Reasons rest;
    for (const auto& [partition, reason] : stalled.named) {
        if (!plans::is_pace_of_plan(reason)) rest.add(partition, reason);
    }
    if (rest.named.size() == stalled.named.size()) rest.count = stalled.count;
    return rest;
}

}  // namespace millrace::cli
