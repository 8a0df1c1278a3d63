// src/placement/swap_graph.cc: arcs are searched from the smallest partition and mended one by one.
#include "placement/swap_graph.h"

#include <algorithm>
#include <numeric>

namespace millrace::placement {
namespace {

constexpr size_t kManyParts = 15'000;  // above: a search for an arc gives up early
constexpr size_t kScanOfMany = 100;

}  // namespace

SwapGraph::SwapGraph(Draft& draft)
    : draft_(draft),
      model_(draft.model),
      brokers_(draft.model.ids.size()),
      scan_(draft.model.parts.size() > kManyParts ? kScanOfMany : draft.model.parts.size()),
      has_soft_(draft.model.hard != static_cast<int>(draft.model.axis_count())),
      count_(draft.model) {}

void SwapGraph::rebuild() {
    arcs_.assign(brokers_ * brokers_, {});
    residents_.assign(brokers_, {});
    touched_.assign(brokers_, {});
    is_touched_.assign(model_.parts.size(), 0);
    for (size_t at = 0; at < model_.parts.size(); ++at) {
        const Part& part = model_.parts[at];
        if (!model_.free(part)) continue;
        const auto set = std::as_const(model_).then(part);
        for (const Index b : set) {
            if (draft_.is_new(part, b)) is_touched_[at] = 1;
        }
        if (part.want != part.copies) is_touched_[at] = 1;
        for (const Index b : set)
            (is_touched_[at] != 0 ? touched_ : residents_)[static_cast<size_t>(b)].push_back(
                static_cast<uint32_t>(at));
        if (is_touched_[at] == 0) continue;
        // It may come to rest again, and is a resident then.
        for (const Index b : model_.now(part))
            residents_[static_cast<size_t>(b)].push_back(static_cast<uint32_t>(at));
    }
    for (std::vector<uint32_t>& list : residents_) {
        std::stable_sort(list.begin(), list.end(), [this](uint32_t a, uint32_t b) {
            const Part& x = model_.parts[a];
            const Part& y = model_.parts[b];
            return x.weight != y.weight ? x.weight < y.weight : x.number < y.number;
        });
    }
    std::vector<Index> all(brokers_);
    std::iota(all.begin(), all.end(), Index{0});
    for (const Index out : all)
        renew(out, all);
}

void SwapGraph::vacate(size_t at, Index out) {
    const Part& part = model_.parts[at];
    const auto set = std::as_const(model_).then(part);
    vacancy_ = {at, out, out != part.kept && std::find(set.begin(), set.end(), out) != set.end(), false, 0};
    if (!vacancy_.open) return;
    vacancy_.was_new = draft_.is_new(part, out);
    count_.start(draft_.rule(part));
    for (const Index b : set)
        count_.add(b);
    vacancy_.soft_loss = count_.soft_loss();
    count_.remove(out);
}

bool SwapGraph::cost_of(Index in, Wide& cost) {
    ++steps_;
    if (!vacancy_.open) return false;
    const Part& part = model_.parts[vacancy_.part];
    count_.add(in);
    const bool separate = count_.within(draft_.rule(part));
    const int32_t soft = count_.soft_loss() - vacancy_.soft_loss;
    count_.remove(in);
    if (!separate) return false;
    const auto set = std::as_const(model_).then(part);
    if (std::find(set.begin(), set.end(), in) != set.end()) return false;
    const bool is_new = draft_.is_new(part, in);
    if (is_new && (!model_.usable(in) || !draft_.disks.fits(in, part.size))) return false;
    const int more = (is_new ? 1 : 0) - (vacancy_.was_new ? 1 : 0);
    cost = SwapCost::make(more * part.weight, more, soft);
    return true;
}

/// The vacant copy to that broker; whether this is now the cheapest way there.
bool SwapGraph::offer(Index in) {
    Wide cost = 0;
    if (!cost_of(in, cost)) return false;
    Arc& arc = arcs_[static_cast<size_t>(vacancy_.out) * brokers_ + static_cast<size_t>(in)];
    if (arc.part >= 0 && arc.cost <= cost) return false;
    arc = {cost, static_cast<int32_t>(vacancy_.part)};
    return true;
}

void SwapGraph::renew(Index out, std::span<const Index> ins) {
    const auto may_swap = [this](Index b) {
        return model_.role_of(b) == Role::Target || model_.role_of(b) == Role::Stay;
    };
    open_.clear();
    for (const Index in : ins) {
        arcs_[static_cast<size_t>(out) * brokers_ + static_cast<size_t>(in)] = {};
        if (out != in && may_swap(out) && may_swap(in)) open_.push_back(in);
    }
    size_t left = 3 * scan_;
    for (const uint32_t at : touched_[static_cast<size_t>(out)]) {
        if (left-- == 0 || open_.empty()) break;
        vacate(at, out);
        for (const Index in : open_)
            offer(in);
    }
    left = scan_;
    for (const uint32_t at : residents_[static_cast<size_t>(out)]) {
        if (is_touched_[at] != 0) continue;
        const Wide least = SwapCost::make(model_.parts[at].weight, 0, 0);
        std::erase_if(
            open_, [&](Index in) { return arc(out, in).part >= 0 && arc(out, in).cost <= least; });
        if (left-- == 0 || open_.empty()) return;
        vacate(at, out);
        // Those that follow are no smaller; only equal ones may lose less softly.
        std::erase_if(open_, [this](Index in) { return offer(in) && !has_soft_; });
    }
}

bool SwapGraph::swap(size_t at, Index out, Index in) {
    Wide cost = 0;
    vacate(at, out);
    if (!cost_of(in, cost)) return false;
    const Part& part = model_.parts[at];
    const auto id = static_cast<uint32_t>(at);
    const std::vector<Index> before(model_.then(part).begin(), model_.then(part).end());
    for (const Index b : before) {
        if (is_touched_[at] != 0) std::erase(touched_[static_cast<size_t>(b)], id);
    }
    draft_.swap(part, out, in);
    is_touched_[at] = part.want != part.copies || draft_.adds(part) > 0 ? 1 : 0;
    const auto after = std::as_const(model_).then(part);
    for (const Index b : after) {
        if (is_touched_[at] != 0) touched_[static_cast<size_t>(b)].push_back(id);
    }
    for (const Index b : before) {
        std::vector<Index> lost;
        for (size_t c = 0; c < brokers_; ++c) {
            if (arc(b, static_cast<Index>(c)).part == static_cast<int32_t>(at))
                lost.push_back(static_cast<Index>(c));
        }
        if (!lost.empty()) renew(b, lost);
    }
    for (const Index b : after) {
        vacate(at, b);
        for (const Index c : model_.targets)
            offer(c);
        for (const Index c : model_.now(part))
            if (model_.role_of(c) == Role::Stay) offer(c);
    }
    return true;
}

}  // namespace millrace::placement
