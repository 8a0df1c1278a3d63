// src/plans/copy_watch.cc: follows the bytes of a move that has no obstacle, and says why none
// come.
#include "plans/copy_watch.h"

#include <fmt/core.h>

#include <charconv>
#include <utility>

#include "millrace/plans/stall_survey.h"
#include "plans/replica_lists.h"

namespace millrace::plans {
namespace {

constexpr Duration kNoGainLimit = seconds(30);
constexpr Duration kLastingStall = seconds(600);
/// The brokers are asked for the cause this long before a stall is reported.
constexpr Duration kInquiryTime = seconds(4);
/// A throttle lets a whole fetch response pass, and then nothing until the average is met.
constexpr int64_t kThrottleBurstBytes = int64_t{16} << 20;

constexpr std::string_view kThrottledWords = "no data arrives; the move waits for ";
constexpr std::string_view kOwnThrottleWords = "the plan's throttle ";

struct RateInForce {
    int32_t broker = -1;
    const char* key = "";
    int64_t rate = 0;
};

/// What one look knows of a move.
struct CopyState {
    const PlannedMove& move;
    const Surroundings& around;
    int32_t leader = -1;
    std::vector<int32_t> awaited{};
    std::vector<int32_t> local{};  // brokers that copy between their log directories
    int64_t copied = 0;
    int64_t left = 0;  // as far as the sizes are known
};

CopyState measure_copy(const PlannedMove& move, const Surroundings& around) {
    CopyState copy{move, around, leader_in(around.view, move.partition)};
    copy.awaited = awaited_brokers(move, around.view);
    const ReplicaDirs* source = around.dirs.find(copy.leader, move.partition);
    for (const int32_t id : move.to) {
        const ReplicaDirs* dirs = around.dirs.find(id, move.partition);
        if (dirs == nullptr) continue;
        if (dirs->future) {
            copy.local.push_back(id);
            copy.copied += dirs->future_bytes;
            copy.left += dirs->current_bytes - dirs->future_bytes;
        }
        if (!has(copy.awaited, id)) continue;
        copy.copied += dirs->current_bytes;
        if (source != nullptr) copy.left += source->current_bytes - dirs->current_bytes;
    }
    return copy;
}

bool is_in_throttle_list(const CopyState& copy, const char* list_key, int32_t broker) {
    const TopicPartition& partition = copy.move.partition;
    const auto list = copy.around.view.topic_configs.find({partition.topic, list_key});
    if (list == copy.around.view.topic_configs.end()) return false;
    // The list is not split, because it may be long and this runs for every stalled move.
    const std::string& text = list->second;
    const std::string entry = fmt::format("{}:{}", partition.partition, broker);
    const auto is_digit = [&text](size_t at) { return text[at] >= '0' && text[at] <= '9'; };
    for (size_t at = text.find(entry); at != std::string::npos; at = text.find(entry, at + 1)) {
        if ((at == 0 || !is_digit(at - 1)) && !is_digit(at + entry.size())) return true;
    }
    return text.find('*') != std::string::npos;
}

/// Whoever has set them. The lowest comes first.
std::vector<RateInForce> rates_in_force(const CopyState& copy) {
    std::vector<RateInForce> rates;
    const auto add = [&](int32_t broker, const char* key) {
        const auto found = copy.around.view.broker_configs.find({std::to_string(broker), key});
        if (found == copy.around.view.broker_configs.end()) return;
        const std::string& text = found->second;
        int64_t rate = 0;
        if (std::from_chars(text.data(), text.data() + text.size(), rate).ec == std::errc{})
            rates.push_back({broker, key, rate});
    };
    if (!copy.awaited.empty() && is_in_throttle_list(copy, kLeaderListKey, copy.leader))
        add(copy.leader, kLeaderRateKey);
    for (const int32_t id : copy.awaited) {
        if (is_in_throttle_list(copy, kFollowerListKey, id)) add(id, kFollowerRateKey);
    }
    for (const int32_t id : copy.local)
        add(id, kDirRateKey);
    std::ranges::stable_sort(rates, {}, &RateInForce::rate);
    return rates;
}

bool is_own_rate(const RateInForce& one, const StoredPlan& plan) {
    return one.rate > 0 && (one.rate == plan.throttle_set || one.rate == plan.throttle);
}

std::string rate_in_force_text(const RateInForce& one, const StoredPlan& plan) {
    return fmt::format("{}{}={} on broker {}",
                       is_own_rate(one, plan) ? kOwnThrottleWords : "the throttle ", one.key,
                       one.rate, one.broker);
}

/// A cause that a broker has shown or reported.
std::optional<std::string> reported_cause(const CopyState& copy) {
    const auto& [plan, view, dirs, reports] = copy.around;
    const TopicPartition& partition = copy.move.partition;
    const std::vector<int32_t>& targets = copy.awaited.empty() ? copy.move.to : copy.awaited;
    for (const int32_t id : targets) {
        if (dirs.is_silent(id)) return fmt::format("broker {} does not respond", id);
    }
    if (dirs.is_silent(copy.leader))
        return fmt::format("the leader, broker {}, does not respond", copy.leader);
    if (auto text = reports.damage(copy.leader, partition)) return text;
    for (const int32_t id : targets) {
        if (auto text = reports.damage(id, partition)) return text;
    }
    for (const int32_t id : copy.awaited) {
        if (auto text = reports.store_wait(id, partition)) return text;
    }
    return std::nullopt;
}

/// What is left to say when no broker reports a cause and no throttle explains the silence.
std::string observed_cause(const CopyState& copy) {
    const TopicPartition& partition = copy.move.partition;
    if (copy.awaited.empty()) {
        return copy.local.empty() && copy.around.view.ongoing.contains(partition)
                   ? "the controller has not completed the reassignment"
                   : "no data arrives in the new log directory";
    }
    // A leader also reports failed uploads, which hold up no move. So this comes late.
    if (auto text = copy.around.reports.store_wait(copy.leader, partition)) return *text;
    for (const int32_t id : copy.awaited) {
        const ReplicaDirs* dirs = copy.around.dirs.find(id, partition);
        if (dirs != nullptr && !dirs->current)
            return fmt::format("broker {} has not created the replica", id);
    }
    const int32_t target = copy.awaited.front();
    if (copy.left <= 0) return fmt::format("broker {} has not joined the ISR", target);
    return fmt::format("broker {} does not fetch from broker {}", target, copy.leader);
}

Stall explain_silence(Instant now, Duration quiet, const CopyState& copy, Transfers& transfers) {
    if (auto cause = reported_cause(copy)) return {*std::move(cause)};
    const StoredPlan& plan = copy.around.plan;
    for (const RateInForce& one : rates_in_force(copy)) {
        const Duration idle = now - transfers[one.broker];
        const bool used_up = idle < quiet;
        const bool in_burst = one.rate <= 0 || idle < seconds(kThrottleBurstBytes / one.rate);
        if (copy.left <= 0 || !(used_up || in_burst)) continue;
        return {std::string(kThrottledWords) + rate_in_force_text(one, plan),
                used_up || is_own_rate(one, plan)};
    }
    for (const int32_t id : copy.awaited) {
        if (copy.around.dirs.is_hidden(id))
            return {fmt::format("broker {} has not joined the ISR", id), true};
    }
    if (copy.awaited.empty() && copy.local.empty() && copy.move.to.size() < copy.move.from.size() &&
        copy.around.view.ongoing.contains(copy.move.partition))
        return {"the brokers read the replicas that stay", true};
    return {observed_cause(copy)};
}

}  // namespace

bool is_pace_of_plan(std::string_view reason) {
    return reason.starts_with(kThrottledWords) &&
           reason.substr(kThrottledWords.size()).starts_with(kOwnThrottleWords);
}

std::optional<Stall> CopyWatch::look(Instant now, const PlannedMove& move,
                                     const Surroundings& around, Transfers& transfers,
                                     std::set<PartitionReplica>& suspects) {
    const CopyState copy = measure_copy(move, around);
    if (copied_ != copy.copied) {
        copied_at_ = now;
        advanced_ = copied_.has_value();
    }
    copied_ = copy.copied;
    std::vector<int32_t> involved = copy.awaited;
    if (!involved.empty()) involved.push_back(copy.leader);
    involved.insert(involved.end(), copy.local.begin(), copy.local.end());
    for (const int32_t id : involved)
        transfers[id] = std::max(transfers[id], copied_at_);
    // While a size is unknown, nothing can be said about the remainder.
    if (copy.left <= 0) least_left_.reset();
    if (!least_left_ || copy.left < *least_left_) gained_at_ = now;
    if (copy.left > 0) least_left_ = std::min(copy.left, least_left_.value_or(copy.left));

    const Duration silent = now - copied_at_;
    const bool suspect =
        silent + kInquiryTime >= quiet_ || now - gained_at_ + kInquiryTime >= kNoGainLimit;
    if (suspect) {
        suspects.insert({copy.leader, move.partition});
        for (const int32_t id : copy.awaited.empty() ? move.to : involved)
            suspects.insert({id, move.partition});
    }
    // Only the view after a suspicion has the throttle configs.
    if (!std::exchange(suspect_, suspect)) return std::nullopt;
    if (silent >= quiet_) {
        Stall stall = explain_silence(now, quiet_, copy, transfers);
        stall.lasting = !stall.paced && silent >= kLastingStall;
        return stall;
    }
    if (now - gained_at_ < kNoGainLimit) return std::nullopt;
    const std::vector<RateInForce> rates = rates_in_force(copy);
    return Stall{
        (rates.empty() ? "the replication" : rate_in_force_text(rates.front(), around.plan)) +
        " does not keep up with the producers"};
}

}  // namespace millrace::plans
