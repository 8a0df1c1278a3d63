// tools/cli/plans/plan_progress.cc: how far a plan is, seen from the cluster.
#include "cli/plans/plan_progress.h"

#include <fmt/core.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <utility>

#include "cli/plans/plan_cure.h"
#include "cli/text/output.h"
#include "cli/text/progress.h"
#include "cli/wall_clock.h"

namespace millrace::cli {
namespace {

constexpr size_t kRowsShown = 20;
constexpr int kBarWidth = 20;
constexpr int64_t kFasterMegabytes = 120;  // the least rate that the status suggests
constexpr int64_t kRedrawMs = 300;
constexpr int64_t kLineMs = 10'000;  // between lines of progress when nobody sits there

const char* state_name(MoveState state) {
    switch (state) {
        case MoveState::Pending: return "pending";
        case MoveState::Moving: return "moving";
        case MoveState::Done: return "done";
        case MoveState::Drifted: return "drifted";
        case MoveState::Gone: break;
    }
    return "gone";
}

std::string added_text(const PlannedMove& move) {
    std::string text;
    for (const int32_t id : move.adding())
        text += fmt::format("{}+{}", text.empty() ? "" : " ", id);
    if (text.empty() && !move.wanted_dirs().empty()) return "directory";
    return text.empty() ? "order" : text;
}

/// Bytes per second of the wave under way, and how long the rest takes at that.
struct Pace {
    int64_t rate = 0;
    std::optional<int64_t> seconds_left;
};

Pace pace_of(const StoredPlan& plan, const PlanProgress& progress, int64_t now) {
    int64_t done = 0;
    for (const MoveProgress& one : progress.moves) {
        if (one.move->wave == plan.wave) done += one.done_bytes;
    }
    Pace pace;
    const int64_t elapsed_ms = now - plan.wave_started_ms;
    if (plan.wave_started_ms == 0 || elapsed_ms < 500) return pace;
    pace.rate = done * 1000 / elapsed_ms;
    if (pace.rate > 0) pace.seconds_left = (progress.total_bytes - progress.done_bytes) / pace.rate;
    if (!pace.seconds_left || plan.throttle <= 0) return pace;
    // First fetches pass a throttle and flatter the rate: no broker gets the rest faster than it allows.
    std::map<int32_t, int64_t> left;
    for (const MoveProgress& one : progress.moves) {
        if (one.state != MoveState::Moving && one.state != MoveState::Pending) continue;
        const auto adding = one.move->adding();
        for (const int32_t id : adding) {
            left[id] += (one.total_bytes - one.done_bytes) / std::ssize(adding);
            pace.seconds_left = std::max(*pace.seconds_left, left[id] / plan.throttle);
        }
    }
    return pace;
}

int64_t rate_of(const StoredPlan& plan, int64_t done_bytes, int64_t now) {
    const int64_t elapsed_ms = now - plan.wave_started_ms;
    return plan.wave_started_ms == 0 || elapsed_ms < 500 ? 0 : done_bytes * 1000 / elapsed_ms;
}

/// How long the rest of one move takes at the pace it had so far; "" when that cannot be told.
std::string eta_text(const MoveProgress& one, int64_t rate) {
    if (one.state != MoveState::Moving || one.stalled || rate <= 0) return "";
    return duration_text((one.total_bytes - one.done_bytes) / rate);
}

const char* state_text(const MoveProgress& one) {
    if (one.skipped) return "skipped";
    return one.stalled ? "stalled" : state_name(one.state);
}

std::string slowest_text(const StoredPlan& plan, const PlanProgress& progress, int64_t now) {
    const Slowest slowest = slowest_of(plan, progress, now);
    if (slowest.broker < 0 || plan.phase != PlanPhase::Running) return "";
    return fmt::format("slowest: broker {} receiving {}{}, {} left\n", slowest.broker,
                       rate_text(slowest.rate),
                       plan.throttle > 0 ? " of " + rate_text(plan.throttle) : "",
                       bytes_text(slowest.bytes_left));
}

std::string pair_text(int64_t done, int64_t total) {
    return fmt::format("{} / {}", done == 0 ? "0" : bytes_text(done), bytes_text(total));
}

std::string percent(int64_t done, int64_t total) {
    return total == 0 ? "100%" : fmt::format("{}%", done * 100 / total);
}

std::string heading(const StoredPlan& plan, int64_t now) {
    std::string text =
        fmt::format("reassignment {}   {}   started {} ago by {}", plan.id, phase_name(plan.phase),
                    duration_text((now - plan.created_ms) / 1000), plan.by);
    if (plan.throttle > 0 && !is_over(plan.phase))
        text +=
            fmt::format("   throttle {} per broker (removed when done)", rate_text(plan.throttle));
    if (!plan.undo_of.empty()) text += "   undoes " + plan.undo_of;
    if (!plan.principal.empty()) text += "   as " + plan.principal;
    if (!plan.reason.empty()) text += "   reason: " + plan.reason;
    return text + "\n";
}

/// The note of an incomplete plan names the skipped partitions itself.
std::string reasons_text(const StoredPlan& plan) {
    std::string text;
    if (plan.skipped.count > 0 && !plan.incomplete)
        text += paragraph("skipped " + plan.skipped.text(), 2);
    if (plan.stalled.count > 0) text += paragraph("no progress on " + plan.stalled.text(), 2);
    if (const plans::Reasons stalled = without_pace(plan.stalled); stalled.count > 0)
        text += cure_of(stalled, plan.id) + "\n";
    return text;
}

Json reasons_json(const plans::Reasons& reasons) {
    Json partitions = Json::array();
    for (const auto& [partition, reason] : reasons.named)
        partitions.push_back(
            {{"topic", partition.topic}, {"partition", partition.partition}, {"reason", reason}});
    return {{"count", reasons.count}, {"partitions", std::move(partitions)}};
}

/// The entries of `now` that are not in `shown`, which then becomes `now`.
plans::Reasons new_reasons(const plans::Reasons& now, std::map<TopicPartition, std::string>& shown) {
    plans::Reasons news;
    for (const auto& [partition, reason] : now.named) {
        const auto found = shown.find(partition);
        if (found == shown.end() || found->second != reason) news.add(partition, reason);
    }
    shown = now.named;
    return news;
}

void count_dir_bytes(MoveProgress& one, const PlanView& view) {
    const PlannedMove& move = *one.move;
    for (const auto& [broker, path] : move.wanted_dirs()) {
        one.total_bytes += move.bytes;
        const auto found = view.dirs.find({broker, move.partition});
        if (found != view.dirs.end() && found->second.future == path)
            one.done_bytes += std::min(found->second.future_bytes, move.bytes);
        else if (found == view.dirs.end() ? one.state == MoveState::Done
                                          : found->second.current == path)
            one.done_bytes += move.bytes;
    }
}

/// The log directories of the replicas that only move between directories.
void look_at_dirs(Client& client, const std::vector<PlannedMove>& moves,
                  const wire::MetadataResponse& metadata, PlanView& view) {
    std::map<int32_t, std::set<PartitionReplica>> wanted;
    for (const PlannedMove& move : moves) {
        if (!move.keeps_brokers()) continue;
        for (const auto& [broker, path] : move.wanted_dirs())
            wanted[broker].insert({broker, move.partition});
    }
    for (const auto& broker : metadata.brokers) {
        const auto found = wanted.find(broker.node_id);
        if (found == wanted.end()) continue;
        try {
            view.dirs.merge(replica_dirs(client, found->second));
        } catch (const Failure&) {
            client.forget_connections();  // the rest of the picture is worth showing
            client.renew();
        }
    }
}

/// What a user can do about a plan in this state.
std::string advice(const StoredPlan& plan, int64_t now) {
    const std::string command = "millrace reassign-partitions ";
    if (plan.phase == PlanPhase::Running && !plan.driven(now))
        return facts(fmt::format(
            "no command has run this plan for {}   continue: {}resume {}   stop: {}cancel",
            duration_text((now - plan.beat_ms) / 1000), command, plan.id, command));
    if (plan.phase == PlanPhase::Running && plan.throttle == 0)
        return fmt::format("stop: {}cancel\n", command);
    if (plan.phase == PlanPhase::Running)
        return facts(fmt::format("faster: {0}throttle {1}MB/s   stop: {0}cancel", command,
                                 std::max(kFasterMegabytes, 2 * (plan.throttle / 1'000'000))));
    if (plan.phase == PlanPhase::Paused)
        return fmt::format("continue: {}resume {}\n", command, plan.id);
    if (is_over(plan.phase) && plan.undo_of.empty())
        return fmt::format("undo: {}rollback {}\n", command, plan.id);
    return "";
}

}  // namespace

PlanView look_at(Client& client, const std::vector<PlannedMove>& moves) {
    std::set<std::string> topics;
    for (const PlannedMove& move : moves)
        topics.insert(move.partition.topic);
    PlanView view;
    if (topics.empty()) return view;
    const auto metadata = client.metadata(std::vector<std::string>(topics.begin(), topics.end()));
    for (const auto& topic : metadata.topics) {
        if (topic.error_code == 0) view.topic_ids[topic.name.value_or("")] = topic.topic_id;
        for (const auto& one : topic.partitions) {
            const TopicPartition name{topic.name.value_or(""), one.partition_index};
            view.replicas[name] = one.replica_nodes;
            view.isr[name] = one.isr_nodes;
        }
    }
    view.ongoing = list_reassignments(client);
    look_at_dirs(client, moves, metadata, view);
    return view;
}

int64_t PlanProgress::moves_in(MoveState state) const {
    return std::count_if(moves.begin(), moves.end(),
                         [state](const MoveProgress& one) { return one.state == state; });
}

PlanProgress progress_of(const StoredPlan& plan, const PlanView& view,
                         const std::map<PartitionReplica, int64_t>& copied) {
    PlanProgress progress;
    for (const PlannedMove& move : plan.moves) {
        MoveProgress& one = progress.moves.emplace_back();
        one.move = &move;
        one.state = state_of(move, view);
        const auto adding = move.adding();
        one.total_bytes = move.bytes * static_cast<int64_t>(adding.size());
        if (one.state == MoveState::Done) one.done_bytes = one.total_bytes;
        if (one.state == MoveState::Moving) {
            for (const int32_t id : adding) {
                const auto found = copied.find({id, move.partition});
                // What was written meanwhile is copied too; it is not counted.
                if (found != copied.end()) one.done_bytes += std::min(found->second, move.bytes);
            }
        }
        const auto skipped = plan.skipped.named.find(move.partition);
        const auto stalled = plan.stalled.named.find(move.partition);
        if (one.state != MoveState::Done && skipped != plan.skipped.named.end()) {
            one.skipped = true;
            one.reason = skipped->second;
        } else if (one.state != MoveState::Done && stalled != plan.stalled.named.end()) {
            one.stalled = true;
            one.reason = stalled->second;
        }
        if (move.keeps_brokers()) count_dir_bytes(one, view);
        progress.done_bytes += one.done_bytes;
        progress.total_bytes += one.total_bytes;
    }
    return progress;
}

std::map<PartitionReplica, int64_t> copied_bytes(Client& client, const StoredPlan& plan,
                                                 const PlanView& view) {
    std::map<int32_t, std::set<PartitionReplica>> wanted;
    for (const PlannedMove& move : plan.moves) {
        if (state_of(move, view) != MoveState::Moving) continue;
        for (const int32_t id : move.adding())
            wanted[id].insert({id, move.partition});
    }
    std::map<PartitionReplica, int64_t> copied;
    for (const auto& [broker, replicas] : wanted) {
        try {
            for (const auto& [replica, dirs] : replica_dirs(client, replicas))
                copied[replica] = dirs.current_bytes;
        } catch (const Failure&) {
            continue;  // down or busy: the rest of the picture is worth showing
        }
    }
    return copied;
}

void StallWatch::mark(PlanProgress& progress, int64_t now) {
    for (MoveProgress& one : progress.moves) {
        if (one.state != MoveState::Moving) continue;
        Seen& seen = seen_[one.move->partition];
        if (seen.bytes != one.done_bytes) seen = {one.done_bytes, now};
        one.stalled = one.stalled || now - seen.since >= kStallMs;
    }
}

Slowest slowest_of(const StoredPlan& plan, const PlanProgress& progress, int64_t now) {
    std::map<int32_t, std::pair<int64_t, int64_t>> brokers;  // bytes left and done
    for (const MoveProgress& one : progress.moves) {
        if (one.state != MoveState::Moving) continue;
        const auto adding = one.move->adding();
        const auto copies = static_cast<int64_t>(adding.size());
        for (const int32_t id : adding) {
            brokers[id].first += (one.total_bytes - one.done_bytes) / copies;
            brokers[id].second += one.done_bytes / copies;
        }
    }
    Slowest slowest;
    for (const auto& [id, bytes] : brokers) {
        if (bytes.first > slowest.bytes_left)
            slowest = {id, bytes.first, rate_of(plan, bytes.second, now)};
    }
    return slowest;
}

std::string bar(int64_t done, int64_t total, int width) {
    const int64_t full = total <= 0 ? width : std::clamp<int64_t>(done * width / total, 0, width);
    std::string text;
    for (int64_t i = 0; i < width; ++i)
        text += i < full ? "█" : "░";
    return text;
}

std::string progress_text(const StoredPlan& plan, const PlanProgress& progress, int64_t now) {
    std::string text = facts(heading(plan, now));
    Table table({"PARTITION", "CHANGE", "", ">%", ">BYTES", ">RATE", ">LEFT", "STATE"});
    size_t shown = 0;
    for (const MoveProgress& one : progress.moves) {
        if (one.state == MoveState::Done) continue;
        if (one.state == MoveState::Pending && one.reason.empty()) continue;
        if (++shown > kRowsShown) continue;
        const int64_t rate = one.state == MoveState::Moving ? rate_of(plan, one.done_bytes, now) : 0;
        table.add({one.move->partition.to_string(), added_text(*one.move),
                   bar(one.done_bytes, one.total_bytes, kBarWidth),
                   percent(one.done_bytes, one.total_bytes),
                   pair_text(one.done_bytes, one.total_bytes), rate > 0 ? rate_text(rate) : "",
                   eta_text(one, rate), state_text(one)});
    }
    if (shown > 0) text += table.to_string();
    if (shown > kRowsShown) text += fmt::format("… and {} more\n", shown - kRowsShown);
    return text + facts(progress_line(plan, progress, now)) + slowest_text(plan, progress, now) +
           reasons_text(plan) + (plan.note.empty() ? "" : paragraph(plan.note, 2)) + advice(plan, now);
}

std::string progress_line(const StoredPlan& plan, const PlanProgress& progress, int64_t now) {
    const auto all = static_cast<int64_t>(progress.moves.size());
    const Pace pace = plan.phase == PlanPhase::Running ? pace_of(plan, progress, now) : Pace();
    std::string line =
        fmt::format("wave {} of {}   {} of {} done   {} {}",
                    std::min(plan.wave + 1, std::max(1, plan.waves())), std::max(1, plan.waves()),
                    grouped(progress.moves_in(MoveState::Done)), counted(all, "partition"),
                    bar(progress.done_bytes, progress.total_bytes, kBarWidth),
                    percent(progress.done_bytes, progress.total_bytes));
    // In front of what a narrow terminal cuts off.
    if (pace.seconds_left) line += fmt::format("   {} left", duration_text(*pace.seconds_left));
    line += "   " + pair_text(progress.done_bytes, progress.total_bytes);
    if (pace.rate > 0) line += "   " + rate_text(pace.rate);
    return line;
}

std::string moves_text(const std::vector<PlannedMove>& moves) {
    Table table({"PARTITION", "NOW", "PLANNED", "CHANGE", ">TO COPY", ">WAVE"});
    int64_t copies = 0;
    int64_t bytes = 0;
    for (const PlannedMove& move : moves) {
        const auto adding = static_cast<int64_t>(move.adding().size());
        copies += adding;
        bytes += adding * move.bytes;
        table.add({move.partition.to_string(), fmt::format("{}", fmt::join(move.from, " ")),
                   fmt::format("{}", fmt::join(move.to, " ")), added_text(move),
                   adding * move.bytes == 0 ? "0" : bytes_text(adding * move.bytes),
                   std::to_string(move.wave)});
    }
    return fmt::format("{}would move {}, {} new replicas, {} to copy\n", table.to_string(),
                       counted(static_cast<int64_t>(moves.size()), "partition"), grouped(copies),
                       bytes == 0 ? "0 bytes" : bytes_text(bytes));
}

std::string moves_json(const std::vector<PlannedMove>& moves) {
    Json items = Json::array();
    for (const PlannedMove& move : moves)
        items.push_back({{"topic", move.partition.topic},
                         {"partition", move.partition.partition},
                         {"from", move.from},
                         {"to", move.to},
                         {"wave", move.wave},
                         {"bytes_total",
                          move.bytes * static_cast<int64_t>(move.adding().size())}});
    const Json json = {{"apiVersion", "v1"},
                       {"kind", "Reassignment"},
                       {"dryRun", true},
                       {"items", items}};
    return json.dump();
}

std::string progress_json(const StoredPlan& plan, const PlanProgress& progress, int64_t now) {
    Json items = Json::array();
    for (const MoveProgress& one : progress.moves)
        items.push_back({{"topic", one.move->partition.topic},
                         {"partition", one.move->partition.partition},
                         {"from", one.move->from},
                         {"to", one.move->to},
                         {"wave", one.move->wave},
                         {"state", state_name(one.state)},
                         {"stalled", one.stalled},
                         {"bytes_done", one.done_bytes},
                         {"bytes_total", one.total_bytes},
                         {"bytes_per_second", one.state == MoveState::Moving
                                                  ? rate_of(plan, one.done_bytes, now)
                                                  : 0}});
    const Pace pace = pace_of(plan, progress, now);
    const Slowest slowest = slowest_of(plan, progress, now);
    const Json json = {{"apiVersion", "v1"},
                       {"kind", "Reassignment"},
                       {"id", plan.id},
                       {"slowest", slowest.broker < 0 ? Json() : Json(slowest.broker)},
                       {"state", phase_name(plan.phase)},
                       {"by", plan.by},
                       {"driven", plan.driven(now)},
                       {"started", rfc3339(plan.created_ms)},
                       {"throttle", plan.throttle},
                       {"wave", plan.wave},
                       {"waves", plan.waves()},
                       {"done", progress.moves_in(MoveState::Done)},
                       {"bytes_done", progress.done_bytes},
                       {"bytes_total", progress.total_bytes},
                       {"bytes_per_second", pace.rate},
                       {"eta_seconds", pace.seconds_left ? Json(*pace.seconds_left) : Json()},
                       {"undo_of", plan.undo_of},
                       {"note", plan.note},
                       {"origin", origin_name(plan.origin)},
                       {"reason", plan.reason},
                       {"principal", plan.principal},
                       {"incomplete", plan.incomplete},
                       {"skipped", reasons_json(plan.skipped)},
                       {"stalled", reasons_json(plan.stalled)},
                       {"items", items}};
    return json.dump();
}

void ProgressPrinter::show(Client& client, const StoredPlan& plan) {
    const bool terminal = isatty(STDERR_FILENO) != 0;
    const int64_t now = now_ms();
    if (plan.wave_started_ms == 0 || now - shown_ms_ < (terminal ? kRedrawMs : kLineMs)) return;
    if (std::exchange(shown_ms_, now) == 0 && !terminal) return;  // short moves need no lines
    const PlanView view = look_at(client, plan.moves);
    const auto progress = progress_of(plan, view, copied_bytes(client, plan, view));
    const std::string line = progress_line(plan, progress, now);
    // A look at a large plan is slow. Spend at most a tenth of the time on it.
    shown_ms_ += std::min(10 * (now_ms() - now), kLineMs);
    line_open_ = terminal;
    if (terminal) {
        redraw_error_line(line);
    } else {
        std::cerr << line << std::endl;
    }
}

void ProgressPrinter::show_reasons(const StoredPlan& plan) {
    const plans::Reasons skipped = new_reasons(plan.skipped, skipped_);
    if (skipped.count > 0) say("skipped " + skipped.text());
    const plans::Reasons stalled = new_reasons(plan.stalled, stalled_);
    if (stalled.count > 0) say("no progress on " + stalled.text());
}

void ProgressPrinter::say(const std::string& line) {
    end();
    std::cerr << line << '\n';
}

void ProgressPrinter::end() {
    if (std::exchange(line_open_, false)) std::cerr << '\n';
}

}  // namespace millrace::cli
