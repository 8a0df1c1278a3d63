// src/balancer/waits.cc: when no plan starts, and when a running plan stops.
#include "balancer/waits.h"

#include <fmt/core.h>

#include <map>

#include "millrace/base/backoff.h"

namespace millrace::balancer {
namespace {

constexpr size_t kBrokersNamedMax = 8;
/// A broker that keeps restarting delays a repair by at most this many times the repair delay.
constexpr int64_t kRepairDelaysMax = 3;
/// The pause after a failed plan doubles with each failure, within these limits.
constexpr Duration kPauseMin = seconds(1);
constexpr Duration kPauseMax = seconds(3'600);
constexpr Duration kRepairPauseMax = seconds(60);
/// Brokers delete a moved replica's files late. Until then the directory still looks full.
constexpr Duration kDeletionTime = seconds(90);
/// Brokers that start together should all get a share of an unregistered broker's replicas.
constexpr Duration kStartingTime = seconds(10);
constexpr int64_t kMinuteMs = 60'000;

Duration time_since(const Input& input, int64_t ms) { return milliseconds(input.wall.value - ms); }

MaybeWait wait_for_stability(const Input& input, Duration needed) {
    return wait_until(input.stability.stable_for(input.now), needed,
                      "the cluster is not stable yet: " + input.stability.last_change());
}

/// For a failure that is not one of single partitions.
MaybeWait wait_after_failure(const Input& input, Duration first, Duration most) {
    const Memory::Times& times = input.memory.times();
    if (times.failures == 0 || input.setbacks.explain_last_failure) return std::nullopt;
    return wait_until(time_since(input, times.failure_ms),
                      Backoff(first, most).after(times.failures),
                      "the balancer's last plan did not complete");
}

MaybeWait wait_for_quiet_hours(const Input& input) {
    const int64_t day = Memory::kDayMs;
    const int64_t now = (input.wall.value % day + day) % day;
    for (const QuietPeriod& period : input.settings.quiet_hours) {
        const int64_t from = period.from * kMinuteMs;
        const int64_t until = period.until * kMinuteMs;
        if (from <= until ? now < from || now >= until : now < from && now >= until) continue;
        return Wait{fmt::format("balancer.quiet.hours lasts until {:02}:{:02} UTC",
                                period.until / 60, period.until % 60),
                    milliseconds(until > now ? until - now : until + day - now)};
    }
    return std::nullopt;
}

Wait wait_for_hold(const Hold& hold) {
    const char* remedy = hold.cause == Hold::Cause::Paused ? "resume that plan, or run" : "run";
    return {
        fmt::format("{}; to continue, {} millrace balancer resume --forget", hold.text(), remedy),
        {}};
}

const Broker* in_maintenance(const std::vector<Broker>& brokers) {
    const auto found =
        std::find_if(brokers.begin(), brokers.end(), [](const Broker& b) { return b.maintenance; });
    return found == brokers.end() ? nullptr : &*found;
}

/// Of the brokers that the plan's moves leave, or of all that they start from.
bool all_are_up(const plans::StoredPlan& plan, const std::vector<Broker>& brokers, bool only_left) {
    std::map<int32_t, bool> up;
    for (const Broker& broker : brokers)
        up[broker.id] = broker.up;
    return std::all_of(plan.moves.begin(), plan.moves.end(), [&](const plans::PlannedMove& move) {
        return std::all_of(move.from.begin(), move.from.end(), [&](int32_t id) {
            return up[id] || (only_left && has_id(move.to, id));
        });
    });
}

/// The absent brokers of each domain in which no broker is up.
std::vector<Set> domains_down(const Layout& layout, const Set& absent) {
    std::vector<Set> domains;
    for (size_t axis = 0; axis < layout.axes.size(); ++axis) {
        std::map<size_t, Set> down;
        for (const size_t n : absent)
            down[layout.domain(n, axis)].push_back(n);
        down.erase(Layout::kNoDomain);
        for (size_t n = 0; n < layout.nodes.size(); ++n) {
            if (layout.nodes[n].up) down.erase(layout.domain(n, axis));
        }
        for (auto& [domain, brokers] : down)
            domains.push_back(std::move(brokers));
    }
    return domains;
}

}  // namespace

MaybeWait wait_until(Duration elapsed, Duration needed, const std::string& event) {
    if (elapsed >= needed) return std::nullopt;
    return Wait{fmt::format("{}; waiting {} more", event, time_text(needed - elapsed)),
                needed - elapsed};
}

Set absent_brokers(const Layout& layout) {
    Set absent;
    for (size_t n = 0; n < layout.nodes.size(); ++n) {
        if (!layout.nodes[n].up && layout.nodes[n].used) absent.push_back(n);
    }
    return absent;
}

std::string brokers_text(const Layout& layout, const Set& brokers) {
    std::string text = brokers.size() == 1 ? "broker " : "brokers ";
    for (size_t i = 0; i < std::min(brokers.size(), kBrokersNamedMax); ++i)
        text += fmt::format("{}{}", i == 0 ? "" : ", ", layout.nodes[brokers[i]].id);
    if (brokers.size() > kBrokersNamedMax)
        text += fmt::format(" and {} more", brokers.size() - kBrokersNamedMax);
    return text;
}

std::string time_text(Duration duration) {
    return plans::duration_text((duration.millis() + 999) / 1'000);
}

std::string size_text(int64_t bytes) {
    if (bytes < 1'000) return fmt::format("{} B", bytes);
    auto value = static_cast<double>(bytes) / 1'000;
    const char* unit = "kMGTPE";
    for (; value >= 1'000; ++unit)
        value /= 1'000;
    return fmt::format("{:.1f} {}B", value, *unit);
}

std::string count_text(int64_t count, const char* noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

MaybeWait wait_for_maintenance(const Input& input) {
    if (const Broker* broker = in_maintenance(input.cluster.brokers))
        return Wait{fmt::format("broker {} is in maintenance", broker->id), {}};
    return std::nullopt;
}

Duration time_to_give_up(const Input& input, int32_t broker) {
    return input.settings.domain_lost_after() - input.stability.down_for(broker, input.now);
}

Wait wait_for_domain(const std::string& event, Duration left) {
    return {fmt::format("{}; waiting {} more before a repair in the remaining domains", event,
                        time_text(left)),
            left};
}

MaybeWait wait_for_outage(const Input& input, const Layout& layout, const Set& absent) {
    const int64_t up = std::ranges::count(layout.nodes, true, &Node::up);
    const auto too_many = [&](int64_t down) {
        return down * 100 > (down + up) * layout.settings.max_offline_percent;
    };
    const int64_t down = std::ssize(absent);
    int64_t largest = 0;
    MaybeWait wait;
    for (const Set& brokers : domains_down(layout, absent)) {
        largest = std::max<int64_t>(largest, std::ssize(brokers));
        if (brokers.size() < 2 && !too_many(down)) continue;
        for (const size_t n : brokers) {
            const Duration left = time_to_give_up(input, layout.nodes[n].id);
            if (left <= (wait ? *wait->left : Duration{})) continue;
            wait = wait_for_domain(
                fmt::format("a whole domain is down ({})", brokers_text(layout, brokers)), left);
        }
    }
    // One of two domains is half of the cluster, so the limit leaves out one domain.
    if (!too_many(down - largest)) return wait;
    return Wait{fmt::format("{} of {} are down ({}), more than balancer.max.offline.percent={}; "
                            "waiting for them to return",
                            down, count_text(down + up, "broker"), brokers_text(layout, absent),
                            layout.settings.max_offline_percent),
                {}};
}

MaybeWait wait_for_objection(const Input& input, int32_t broker) {
    const Hold* hold = input.memory.sparing(broker);
    if (hold == nullptr) return std::nullopt;
    return Wait{fmt::format("broker {} is down, but {}", broker, wait_for_hold(*hold).reason), {}};
}

MaybeWait wait_for_return(const Input& input, int32_t broker) {
    if (auto wait = wait_for_objection(input, broker)) return wait;
    return wait_until(input.stability.down_for(broker, input.now), input.settings.lost_after(),
                      fmt::format("broker {} is down and may return", broker));
}

MaybeWait wait_before_repair(const Input& input, Duration shortest, Duration longest) {
    const Duration lost_after = input.settings.lost_after();
    // A plan that failed before the latest fault was due says nothing about its repair.
    if (time_since(input, input.memory.times().failure_ms) <= shortest - lost_after) {
        if (auto wait = wait_after_failure(input, kPauseMin, kRepairPauseMax)) return wait;
    }
    const Duration needed = std::min(input.settings.delay, lost_after);
    if (longest < lost_after * kRepairDelaysMax) return wait_for_stability(input, needed);
    // The brokers of a domain do not all return at the same instant.
    return wait_until(input.stability.since_return(lost_after, input.now).value_or(needed), needed,
                      "a broker has returned from an outage, and others may follow");
}

MaybeWait wait_before_replacing_unregistered(const Input& input) {
    if (auto wait = wait_after_failure(input, kPauseMin, kRepairPauseMax)) return wait;
    return wait_for_stability(
        input, std::min({input.settings.delay, input.settings.lost_after(), kStartingTime}));
}

MaybeWait wait_before_refill(const Input& input) {
    return wait_after_failure(input, kPauseMin, kPauseMax);
}

MaybeWait wait_after_setback(const Input& input, const Part& part, Goal goal) {
    if (part.setback == nullptr) return std::nullopt;
    const Duration pause = goal == Goal::Repair
                               ? Backoff(kPauseMin, kRepairPauseMax).after(part.setback->count)
                               : Backoff(std::max(input.settings.delay, kPauseMin), kPauseMax)
                                     .after(part.setback->count);
    const Duration elapsed = time_since(input, part.setback->last_ms);
    if (elapsed < Duration{} - pause) return std::nullopt;  // by a clock that was wrong
    return wait_until(elapsed, pause,
                      fmt::format("the last plan skipped {}-{} ({})", part.topic->name,
                                  part.source->index, part.setback->reason));
}

MaybeWait wait_for_objection(const Input& input, const Part& part) {
    const Hold* hold = input.memory.sparing(part.topic->name, part.source->index, input.wall);
    return hold == nullptr ? std::nullopt : MaybeWait(wait_for_hold(*hold));
}

MaybeWait wait_before(const Input& input, Goal goal) {
    const Duration delay = input.settings.delay;
    const Memory::Times& times = input.memory.times();
    if (const Hold* hold = input.memory.holding(goal, input.cluster.brokers, input.wall))
        return wait_for_hold(*hold);
    if (auto wait = wait_for_stability(input, delay)) return wait;
    if (times.user_ms > 0) {
        if (auto wait = wait_until(time_since(input, times.user_ms), delay, "a user's plan ended"))
            return wait;
    }
    if (auto wait = wait_after_failure(input, std::max(delay, kPauseMin), kPauseMax)) return wait;
    if (!evens_out(goal)) return std::nullopt;
    return wait_for_quiet_hours(input);
}

MaybeWait wait_for_deletion(const Input& input) {
    const int64_t last_plan = input.memory.times().disk_ms;
    if (last_plan == 0) return std::nullopt;
    return wait_until(time_since(input, last_plan), std::max(input.settings.delay, kDeletionTime),
                      "the files of the last disk plan may not be deleted yet");
}

std::optional<std::string> reason_to_stop(const plans::StoredPlan& plan,
                                          const std::vector<Broker>& brokers,
                                          const Settings& settings, const Stability& stability,
                                          Instant now, WallMs wall) {
    if (settings.paused) return "the balancer was paused";
    if (const Broker* broker = in_maintenance(brokers))
        return fmt::format("broker {} is in maintenance", broker->id);
    const Goal goal = goal_of(plan.reason);
    if (goal == Goal::Repair) {
        if (!settings.repairs()) return "automatic repair was turned off";
        // A rolling restart that goes on is never stable.
        const bool settled =
            stability.stable_for(now) >= std::min(settings.delay, settings.lost_after()) ||
            !all_are_up(plan, brokers, false);
        if (plan.reason.find(kDirectoryWords) == std::string::npos && settled &&
            all_are_up(plan, brokers, true))
            return "the lost brokers are up again";
        return std::nullopt;
    }
    if (settings.mode < (evens_out(goal) ? Mode::Continuous : Mode::Repair))
        return fmt::format("balancer.mode is now {}", mode_name(settings.mode));
    // The decision has already considered a broker that was lost before the plan.
    const Duration age = milliseconds(wall.value - std::max<int64_t>(plan.created_ms, 0));
    for (const Broker& broker : brokers) {
        const Duration overdue = stability.down_for(broker.id, now) - settings.lost_after();
        if (!broker.up && overdue >= Duration{} && overdue < age)
            return fmt::format("broker {} is lost, and its repair comes first", broker.id);
    }
    return std::nullopt;
}

}  // namespace millrace::balancer
