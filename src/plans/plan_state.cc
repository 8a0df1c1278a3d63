// src/plans/plan_state.cc: a plan of moves as it is kept in the cluster, and what it says of
// itself.
#include "millrace/plans/plan_state.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <limits>

#include "millrace/plans/plan_grant.h"
#include "plans/plan_records.h"
#include "plans/replica_lists.h"

namespace millrace::plans {
namespace {

constexpr size_t kNamesPerReason = 5;
constexpr size_t kReasonsShown = 5;

/// A user who names no plan means the running plan of a user, and not a repair that began later.
bool is_beside(const StoredPlan& plan, const StoredPlan* earlier) {
    return earlier != nullptr && earlier->origin == PlanOrigin::User && is_repair(plan) &&
           (earlier->phase == PlanPhase::Running || earlier->phase == PlanPhase::Pausing);
}

struct PhaseRow {
    PlanPhase phase;
    const char* name;
};
constexpr PhaseRow kPhases[] = {
    {PlanPhase::Running, "running"}, {PlanPhase::Pausing, "pausing"},
    {PlanPhase::Paused, "paused"},   {PlanPhase::Cancelled, "cancelled"},
    {PlanPhase::Failed, "failed"},   {PlanPhase::Done, "done"},
};

}  // namespace

const char* phase_name(PlanPhase phase) {
    for (const PhaseRow& row : kPhases) {
        if (row.phase == phase) return row.name;
    }
    return "";
}

std::optional<PlanPhase> phase_named(std::string_view name) {
    for (const PhaseRow& row : kPhases) {
        if (name == row.name) return row.phase;
    }
    return std::nullopt;
}

const char* origin_name(PlanOrigin origin) {
    return origin == PlanOrigin::Balancer ? "balancer" : "user";
}

bool is_over(PlanPhase phase) {
    switch (phase) {
        case PlanPhase::Running:
        case PlanPhase::Pausing:
        case PlanPhase::Paused: return false;
        case PlanPhase::Cancelled:
        case PlanPhase::Failed:
        case PlanPhase::Done: break;
    }
    return true;
}

std::vector<int32_t> PlannedMove::adding() const { return without(to, from); }
std::vector<int32_t> PlannedMove::removing() const { return without(from, to); }

bool PlannedMove::keeps_brokers() const { return same_brokers(from, to); }

std::map<int32_t, std::string> PlannedMove::wanted_dirs() const {
    std::map<int32_t, std::string> wanted;
    for (size_t i = 0; i < std::min(to.size(), log_dirs.size()); ++i) {
        if (log_dirs[i] != "any") wanted[to[i]] = plain_path(log_dirs[i]);
    }
    return wanted;
}

void Reasons::add(const TopicPartition& partition, const std::string& reason) {
    if (!named.contains(partition)) ++count;
    if (named.size() < kNamedMax || named.contains(partition)) named[partition] = reason;
}

std::string Reasons::text() const {
    std::map<std::string, std::vector<TopicPartition>> by_reason;
    for (const auto& [partition, reason] : named)
        by_reason[reason].push_back(partition);
    std::string text;
    int64_t shown = 0;
    size_t reasons = 0;
    for (const auto& [reason, partitions] : by_reason) {
        if (++reasons > kReasonsShown) break;
        if (!text.empty()) text += "; ";
        for (size_t i = 0; i < std::min(partitions.size(), kNamesPerReason); ++i, ++shown)
            text += (i == 0 ? "" : ", ") + partitions[i].to_string();
        text += ": " + reason;
    }
    if (count > shown) text += fmt::format("{}{} more", shown == 0 ? "" : "; and ", count - shown);
    return text;
}

void rewind(StoredPlan& plan) {
    // The partitions that are only counted may be in any wave.
    if (plan.skipped.count > std::ssize(plan.skipped.named)) plan.wave = 0;
    for (const PlannedMove& move : plan.moves) {
        if (plan.skipped.named.contains(move.partition)) plan.wave = std::min(plan.wave, move.wave);
    }
}

void reopen(StoredPlan& plan) {
    if (plan.phase == PlanPhase::Paused) plan.wave_started_ms = 0;
    rewind(plan);
    plan.phase = PlanPhase::Running;
    plan.note.clear();
    plan.skipped = {};
    plan.stalled = {};
    plan.absent.clear();
    plan.paused_by.clear();
    plan.incomplete = false;
    plan.forced = false;
}

int32_t StoredPlan::waves() const {
    int32_t last = -1;
    for (const PlannedMove& move : moves)
        last = std::max(last, move.wave);
    return last + 1;
}

bool StoredPlan::driven(int64_t now_ms) const {
    return !driver.empty() && now_ms - beat_ms < kStaleMs;
}

const StoredPlan* choose_plan(const std::map<std::string, StoredPlan>& plans,
                              const std::string& id) {
    const StoredPlan* newest = nullptr;  // ids sort by time
    for (const auto& [name, plan] : plans) {
        if (plan.is_whole() && (id.empty() ? !is_beside(plan, newest) : name == id)) newest = &plan;
    }
    return newest;
}

const StoredPlan* newest_unfinished(const std::map<std::string, StoredPlan>& plans) {
    const StoredPlan* newest = nullptr;
    for (const auto& [name, plan] : plans) {
        if (plan.is_whole() && !is_over(plan.phase) && !is_beside(plan, newest)) newest = &plan;
    }
    return newest;
}

bool any_moving(const StoredPlan& plan, const PlanView& view) {
    return std::any_of(plan.moves.begin(), plan.moves.end(), [&view](const PlannedMove& move) {
        return state_of(move, view) == MoveState::Moving;
    });
}

std::optional<PlanPhase> phase_left_behind(const StoredPlan& plan, const PlanView& view) {
    if (!plan.is_whole() || is_over(plan.phase)) return std::nullopt;
    size_t there = 0;
    size_t untouched = 0;
    for (const PlannedMove& move : plan.moves) {
        switch (state_of(move, view)) {
            case MoveState::Moving: return std::nullopt;
            case MoveState::Done:
            case MoveState::Gone: ++there; break;
            case MoveState::Pending: ++untouched; break;
            case MoveState::Drifted: break;
        }
    }
    if (there == plan.moves.size()) return PlanPhase::Done;
    if (plan.phase == PlanPhase::Paused) return std::nullopt;
    return untouched == plan.moves.size() ? PlanPhase::Cancelled : PlanPhase::Paused;
}

void bind_topics(std::vector<PlannedMove>& moves, const PlanView& view) {
    for (PlannedMove& move : moves) {
        const auto found = view.topic_ids.find(move.partition.topic);
        if (move.topic_id.is_zero() && found != view.topic_ids.end()) move.topic_id = found->second;
    }
}

bool is_recreated(const PlannedMove& move, const PlanView& view) {
    const auto found = view.topic_ids.find(move.partition.topic);
    return found != view.topic_ids.end() && !found->second.is_zero() && !move.topic_id.is_zero() &&
           found->second != move.topic_id;
}

MoveState state_of(const PlannedMove& move, const PlanView& view) {
    MoveState state = replicas_state(move, view);
    if (state != MoveState::Done || view.dirs.empty()) return state;
    for (const auto& [broker, path] : move.wanted_dirs()) {
        const auto found = view.dirs.find({broker, move.partition});
        if (found == view.dirs.end()) continue;
        const ReplicaDirs& dirs = found->second;
        if (dirs.future == path) return MoveState::Moving;
        if (move.keeps_brokers() && dirs.current && dirs.current != path)
            state = MoveState::Pending;
    }
    if (const auto isr = view.isr.find(move.partition);
        isr != view.isr.end() && !without(rebuilt_brokers(move), isr->second).empty())
        state = MoveState::Pending;
    return state;
}

MoveState replicas_state(const PlannedMove& move, const PlanView& view) {
    const auto replicas = view.replicas.find(move.partition);
    if (replicas == view.replicas.end() || is_recreated(move, view)) return MoveState::Gone;
    if (const auto found = view.ongoing.find(move.partition); found != view.ongoing.end()) {
        const std::vector<int32_t> target = without(found->second.replicas, found->second.removing);
        if (same_brokers(target, move.to)) return MoveState::Moving;
        return move.replaces && found->second.replicas == move.from ? MoveState::Pending
                                                                    : MoveState::Drifted;
    }
    if (replicas->second == move.to) return MoveState::Done;
    return replicas->second == move.from && !move.replaces ? MoveState::Pending
                                                           : MoveState::Drifted;
}

std::vector<TopicPartition> bound_to_go_on(const std::vector<PlannedMove>& moves,
                                           const PlanView& view,
                                           const std::map<std::string, int32_t>& min_isr) {
    std::vector<TopicPartition> bound;
    for (const PlannedMove& move : moves) {
        if (state_of(move, view) != MoveState::Moving) continue;
        const auto isr = view.isr.find(move.partition);
        const auto least = min_isr.find(move.partition.topic);
        if (isr == view.isr.end()) continue;
        const auto ongoing = view.ongoing.find(move.partition);
        if (ongoing == view.ongoing.end()) continue;  // it only changes log directories
        const auto& [replicas, adding, removing] = ongoing->second;
        const size_t left = without(isr->second, adding).size();
        // At least one: else the partition would have no leader.
        const auto asked = static_cast<size_t>(
            std::max(1, least == min_isr.end() ? 1 : least->second));
        if (left < std::min(asked, without(replicas, adding).size()) && left < isr->second.size())
            bound.push_back(move.partition);
    }
    return bound;
}

std::vector<TopicPartition> drifted_moves(const std::vector<PlannedMove>& moves, int32_t wave,
                                          const PlanView& view) {
    std::vector<TopicPartition> drifted;
    for (const PlannedMove& move : moves) {
        if (move.wave < wave || state_of(move, view) != MoveState::Drifted) continue;
        const std::vector<int32_t>& now = view.replicas.at(move.partition);
        const auto same = [&now](const std::vector<int32_t>& copies) {
            return std::is_permutation(now.begin(), now.end(), copies.begin(), copies.end());
        };
        if (view.ongoing.contains(move.partition) || !(same(move.from) || same(move.to)))
            drifted.push_back(move.partition);
    }
    return drifted;
}

ThrottleLists throttle_lists(const StoredPlan& plan) {
    ThrottleLists lists;
    for (const PlannedMove& move : plan.moves) {
        // Of a replaced reassignment, `from` does not tell which replicas are still copying.
        const auto adding = move.replaces ? move.to : fetching_brokers(move);
        for (const auto& [broker, path] : move.wanted_dirs()) {
            if (has(move.from, broker)) lists.dir_brokers.insert(broker);
        }
        if (adding.empty()) continue;
        const auto entry = [&](int32_t id) {
            lists.brokers.insert(id);
            return fmt::format("{}:{}", move.partition.partition, id);
        };
        for (const int32_t id : move.from)
            lists.leaders[move.partition.topic].insert(entry(id));
        for (const int32_t id : adding)
            lists.followers[move.partition.topic].insert(entry(id));
    }
    return lists;
}

RateFloor rate_floor(const std::vector<PlannedMove>& moves,
                     const std::map<TopicPartition, int64_t>& write_rates) {
    std::map<std::pair<int32_t, int32_t>, int64_t> in, out, local;  // by wave and broker
    // Apache Kafka also counts the in-sync replicas of every throttled partition, in all waves.
    std::map<int32_t, int64_t> all_in, all_out;
    for (const PlannedMove& move : moves) {
        const auto rate = write_rates.find(move.partition);
        if (rate == write_rates.end() || move.from.empty()) continue;
        const auto adding = fetching_brokers(move);
        for (const int32_t id : adding) {
            in[{move.wave, id}] += rate->second;
            out[{move.wave, move.from.front()}] += rate->second;
            all_in[id] += rate->second;
        }
        for (const auto& [id, path] : move.wanted_dirs()) {
            if (!has(adding, id)) local[{move.wave, id}] += rate->second;
        }
        if (adding.empty()) continue;
        for (const int32_t id : move.from)
            all_out[id] += rate->second * (std::ssize(move.from) - 1 + std::ssize(adding));
    }
    RateFloor floor;
    for (const auto* side : {&in, &out, &local}) {
        for (const auto& [key, rate] : *side) {
            if (rate > floor.bytes_per_second) floor = {rate, key.second};
        }
    }
    int64_t most = floor.bytes_per_second;
    for (const auto* side : {&all_in, &all_out}) {
        for (const auto& [id, rate] : *side)
            most = std::max(most, rate);
    }
    // One half keeps up with the producers and the other copies the existing data. A short
    // measurement may also miss part of the write rate.
    floor.enough = 2 * most;
    return floor;
}

Eta eta_of(const std::vector<PlannedMove>& moves, int64_t bytes_per_second) {
    std::map<int32_t, std::map<int32_t, int64_t>> in, out;  // by wave, by broker
    std::map<int32_t, int64_t> whole;
    for (const PlannedMove& move : moves) {
        for (const int32_t id : move.adding()) {
            in[move.wave][id] += move.bytes;
            whole[id] += move.bytes;
            if (!move.from.empty()) out[move.wave][move.from.front()] += move.bytes;
        }
    }
    Eta eta;
    if (bytes_per_second <= 0) return eta;
    int64_t bytes = 0;
    for (auto& [wave, brokers] : in) {
        int64_t most = 0;
        for (const auto* side : {&brokers, &out[wave]}) {
            for (const auto& [id, sum] : *side)
                most = std::max(most, sum);
        }
        bytes += most;
    }
    eta.seconds = (bytes + bytes_per_second - 1) / bytes_per_second;
    for (const auto& [id, sum] : whole) {
        if (eta.broker < 0 || sum > whole[eta.broker]) eta.broker = id;
    }
    return eta;
}

void split_waves(std::vector<PlannedMove>& moves, int32_t max_per_broker,
                 std::optional<int64_t> max_bytes) {
    std::map<int32_t, int64_t> wave_bytes;
    std::map<std::pair<int32_t, int32_t>, int32_t> incoming;
    std::map<int32_t, int32_t> open;  // by broker, the first wave with room
    for (PlannedMove& move : moves) {
        const auto adding = move.adding();
        const int64_t bytes = max_bytes ? move.bytes * std::ssize(adding) : 0;
        move.wave = 0;
        for (const int32_t id : adding)
            move.wave = std::max(move.wave, open[id]);
        for (bool fits = false; !fits; move.wave += fits ? 0 : 1) {
            fits = std::all_of(adding.begin(), adding.end(), [&](int32_t id) {
                return incoming[{move.wave, id}] < max_per_broker;
            });
            const int64_t taken = wave_bytes[move.wave];
            if (bytes > 0 && taken > 0 && bytes > max_bytes.value_or(0) - taken) fits = false;
        }
        wave_bytes[move.wave] += bytes;
        for (const int32_t id : adding) {
            ++incoming[{move.wave, id}];
            while (incoming[{open[id], id}] >= max_per_broker)
                ++open[id];
        }
    }
}

std::optional<int64_t> parse_rate(const std::string& text) {
    struct Unit {
        const char* name;
        double factor;
    };
    constexpr Unit kUnits[] = {
        {"", 1},         {"b", 1},           {"k", 1e3},           {"kb", 1e3},
        {"m", 1e6},      {"mb", 1e6},        {"g", 1e9},           {"gb", 1e9},
        {"kib", 1024.0}, {"mib", 1048576.0}, {"gib", 1073741824.0}};
    char* rest = nullptr;
    const double number = std::strtod(text.c_str(), &rest);
    if (rest == text.c_str() || !(number >= 0)) return std::nullopt;
    std::string unit;
    for (const char* c = rest; *c != '\0'; ++c) {
        if (*c != ' ') unit += static_cast<char>(*c | 0x20);
    }
    if (unit.ends_with("/s")) unit.resize(unit.size() - 2);
    for (const Unit& one : kUnits) {
        const double bytes = number * one.factor;
        if (unit == one.name && bytes < 9e18) return std::llround(bytes);
    }
    return std::nullopt;
}

std::string rate_text(int64_t bytes_per_second) {
    const auto rate = static_cast<double>(bytes_per_second);
    // Three digits would round 999.5 to "1e+03".
    if (rate >= 999.5e6) return fmt::format("{:.3g} GB/s", rate / 1e9);
    if (rate >= 999.5e3) return fmt::format("{:.3g} MB/s", rate / 1e6);
    if (rate >= 1e3) return fmt::format("{:.3g} kB/s", rate / 1e3);
    return fmt::format("{} B/s", bytes_per_second);
}

std::string duration_text(int64_t seconds) {
    if (seconds < 60) return fmt::format("{}s", seconds);
    if (seconds < 3'600) return fmt::format("{}m {:02}s", seconds / 60, seconds % 60);
    if (seconds < 86'400) return fmt::format("{}h {:02}m", seconds / 3'600, seconds / 60 % 60);
    return fmt::format("{}d {}h", seconds / 86'400, seconds / 3'600 % 24);
}

}  // namespace millrace::plans
