// src/balancer/disks.cc: moves replicas out of log directories above the high-water mark.
#include "balancer/goals.h"
#include "balancer/whole_sets.h"

namespace millrace::balancer {
namespace {

/// Moves the replica to the broker with the fewest bytes that may take it.
bool move_to_emptiest(Layout& layout, Part& part, size_t from, int32_t percent) {
    std::optional<size_t> best;
    for (const size_t to : layout.targets) {
        if (!layout.step()) return false;
        if (best && layout.nodes[to].bytes >= layout.nodes[*best].bytes) continue;
        if (layout.may_replace(part, from, to) && layout.fits(to, part.size, percent) &&
            (part.healthy || layout.is_safe(part, layout.replaced(part, from, to))))
            best = to;
    }
    return best && layout.move(part, layout.replaced(part, from, *best), percent);
}

/// Calls `move` for replicas of the directory until its use will be at most `percent`.
template <class Move>
void empty_down_to(Layout& layout, size_t node, Dir& dir, int32_t percent, const Move& move) {
    std::vector<bool> tried(layout.parts.size());
    const auto moves = [&](Part& part) {
        const auto at = static_cast<size_t>(&part - layout.parts.data());
        if (tried[at] || !part.movable() || part.excluded || part.size == 0 ||
            layout.dir_of(part, node) != &dir)
            return false;
        tried[at] = true;
        return move(part);
    };
    const auto excess = [&] { return -dir.space(percent) - dir.leaving; };
    while (excess() > 0 && layout.nearest(node, static_cast<double>(excess()), moves) != nullptr) {}
}

}  // namespace

void relieve_disks(Layout& layout) {
    const int32_t mark = layout.settings.high_water_percent;
    const int32_t fill = layout.fill_percent();
    std::vector<std::pair<size_t, Dir*>> full;
    for (size_t n = 0; n < layout.nodes.size(); ++n) {
        for (Dir& dir : layout.nodes[n].dirs) {
            if (layout.nodes[n].up && dir.space(mark) < 0) full.emplace_back(n, &dir);
        }
    }
    // The space between `fill` and the mark is used only to get another directory below the mark.
    for (const auto& limits : {std::pair(fill, fill), std::pair(mark, mark - 1)}) {
        const int32_t percent = limits.second;
        const auto empty_all = [&](const auto& move) {
            for (const auto& entry : full) {
                empty_down_to(layout, entry.first, *entry.second, limits.first,
                              [&](Part& part) { return move(part, entry.first); });
            }
        };
        // A move within the broker needs no network and changes no replica set.
        empty_all([&](Part& part, size_t n) { return layout.move_between_dirs(part, n, percent); });
        empty_all([&](Part& part, size_t n) { return move_to_emptiest(layout, part, n, percent); });
        // Where both axes are tight, a second replica has to change its domain too.
        SetSearch search(layout, &Node::user_replicas, percent);
        empty_all([&](Part& part, size_t n) { return search.move_off(part, {&n, 1}); });
    }
}

}  // namespace millrace::balancer
