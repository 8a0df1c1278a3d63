// src/balancer/refill.cc: throttles a broker that copies its replicas again, as onto a new disk.
//
// The broker copies them by itself. The plan changes no assignment. Each move names the directory
// that the replica is in, and the executor throttles such a move until the replica is in sync.
#include "balancer/goals.h"
#include "balancer/memory_limits.h"
#include "millrace/placement/throttle_note.h"

namespace millrace::balancer {
namespace {

/// A copy that takes less time at the lowest rate is not worth a plan.
constexpr int64_t kRefillSecondsMin = 5;

bool lacks_min_isr(const Part& part) {
    return std::ssize(part.source->isr) <
           std::min<int64_t>(part.topic->min_isr, std::ssize(part.source->replicas));
}

/// The bytes that the replica has yet to copy; 0 if it is not to be throttled.
int64_t bytes_to_refill(Layout& layout, const Input& input, const Part& part, size_t node) {
    const Partition& partition = *part.source;
    const int32_t id = layout.nodes[node].id;
    if (partition.leader < 0 || partition.reassigning || has_id(partition.isr, id) ||
        lacks_min_isr(part) || part.setback != nullptr ||
        part.topic->name == placement::kPlansTopic ||
        input.memory.sparing(part.topic->name + kHeldRefillSuffix, partition.index, input.wall) !=
            nullptr)
        return 0;
    const Dir* dir = layout.dir_of(part, node);
    if (dir == nullptr || dir->source->cordoned) return 0;
    for (const auto& [broker, size] : partition.lagging_sizes) {
        if (broker == id) return part.size - std::clamp<int64_t>(size, 0, part.size);
    }
    return 0;
}

plans::PlannedMove move_in_place(const Part& part) {
    plans::PlannedMove move;
    move.partition = {part.topic->name, part.source->index};
    move.from = move.to = part.source->replicas;
    move.log_dirs.assign(move.to.size(), "any");
    move.from_dirs = move.log_dirs;
    move.bytes = part.size;
    return move;
}

}  // namespace

bool is_refill(std::string_view reason) {
    return goal_of(reason) == Goal::Repair && reason.find(kRefillWords) != std::string_view::npos;
}

Refill find_refill(Layout& layout, const Input& input) {
    Refill refill;
    for (const Part& part : layout.parts) {
        if (lacks_min_isr(part) && part.topic->name == placement::kPlansTopic) return refill;
    }
    std::map<size_t, plans::PlannedMove> moves;
    for (size_t n = 0; n < layout.nodes.size(); ++n) {
        const Node& node = layout.nodes[n];
        if (!node.up || node.lagging == 0) continue;
        std::vector<size_t> lagging;
        int64_t missing = 0;
        int64_t total = 0;
        for (const size_t at : node.parts) {
            const int64_t bytes = bytes_to_refill(layout, input, layout.parts[at], n);
            if (bytes == 0 || moves.size() + lagging.size() == kMovesMax) continue;
            lagging.push_back(at);
            missing += bytes;
            total += layout.parts[at].size;
        }
        // A broker that only catches up after a restart keeps its full speed.
        if (missing <= total / 2 || missing / kRefillSecondsMin < layout.settings.min_rate)
            continue;
        refill.brokers.push_back(n);
        refill.bytes += missing;
        for (const size_t at : lagging) {
            const Part& part = layout.parts[at];
            plans::PlannedMove& move = moves.try_emplace(at, move_in_place(part)).first->second;
            const auto slot = std::ranges::find(move.to, node.id) - move.to.begin();
            move.log_dirs[static_cast<size_t>(slot)] = layout.dir_of(part, n)->source->path;
        }
    }
    for (auto& [at, move] : moves)
        refill.moves.push_back(std::move(move));
    return refill;
}

std::optional<std::string> reason_to_end_refill(const Layout& layout, const RunningPlan& running) {
    std::map<plans::TopicPartition, const plans::PlannedMove*> moves;
    for (const plans::PlannedMove& move : running.moves)
        moves.emplace(move.partition, &move);
    for (const Part& part : layout.parts) {
        if (part.healthy) continue;
        const auto found = moves.find({part.topic->name, part.source->index});
        if (found == moves.end()) continue;
        for (const auto& [id, path] : found->second->wanted_dirs()) {
            const std::optional<size_t> n = layout.find_node(id);
            if (!n || !layout.nodes[*n].up) return "broker " + std::to_string(id) + " is down";
        }
        if (lacks_min_isr(part)) return found->first.to_string() + " is below min.insync.replicas";
    }
    return std::nullopt;
}

}  // namespace millrace::balancer
