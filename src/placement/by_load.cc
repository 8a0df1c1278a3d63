// src/placement/by_load.cc: a draft as a LoadModel, the result back into the draft, and its lower
// bound.
#include "placement/by_load.h"

#include <algorithm>

#include "millrace/placement/load.h"

namespace millrace::placement {
namespace {

/// With more partitions, the search may reach its limit before it has taken needless copies back.
/// It therefore first finds better brokers for the copies that are made anyway.
constexpr size_t kManyLoadParts = 5'000;

LoadModel load_model_of(const Draft& draft) {
    const Model& model = draft.model;
    LoadModel loads;
    int64_t largest = 0;
    for (const Part& part : model.parts) {
        const bool internal =
            is_internal_topic(model.topics[static_cast<size_t>(part.topic)]->name);
        loads.add({part.topic, model.free(part), part.size, part.rate, 0, internal, part.kept},
                  model.now(part), model.then(part));
        if (model.free(part)) largest = std::max(largest, part.size);
    }
    const Disks disks(model);
    for (Index b = 0; b < std::ssize(model.ids); ++b) {
        LoadBroker& broker = loads.brokers.emplace_back();
        broker.target = model.usable(b);
        for (size_t axis = 0; axis < model.axis_count(); ++axis)
            broker.domains.push_back(model.value_of(b, axis));
        if (!disks.limited(b)) continue;
        std::vector<int64_t> free;
        for (const Dir& dir : model.dirs[static_cast<size_t>(b)])
            free.push_back(dir.room);
        broker.space = space_in_dirs(free, largest);
    }
    return loads;
}

/// False if a copy finds no log directory.
bool put_planned_sets(Draft& draft, const LoadModel& loads) {
    std::vector<size_t> order;
    for (size_t at = 0; at < loads.size(); ++at) {
        if (loads.part(at).movable) order.push_back(at);
    }
    for (const size_t at : order)
        draft.lift(draft.part(at));
    std::ranges::stable_sort(order, std::greater(),
                             [&](size_t at) { return loads.part(at).bytes; });
    bool fits = true;
    for (const size_t at : order) {
        const Part& part = draft.part(at);
        for (const Index b : loads.planned(at))
            fits = fits && (!draft.is_new(part, b) || draft.disks.fits(b, part.size));
        draft.put(part, loads.planned(at));
    }
    return fits;
}

/// The bytes that any plan copies if it brings each target as near to this plan's average as this
/// plan does.
int64_t bytes_bound_of_evenness(const Draft& draft) {
    const Model& model = draft.model;
    std::vector<int64_t> before(model.ids.size());
    std::vector<int64_t> after(model.ids.size());
    bool same_factor = true;
    for (const Part& part : model.parts) {
        for (const Index b : model.now(part))
            before[static_cast<size_t>(b)] += part.size;
        for (const Index b : model.then(part))
            after[static_cast<size_t>(b)] += part.size;
        same_factor = same_factor && part.want >= part.copies;
    }
    const Wide count = std::ssize(model.targets);  // amounts below are multiplied by it
    Wide average = 0;
    for (const Index b : model.targets)
        average += after[static_cast<size_t>(b)];
    Wide taken = 0;
    Wide given = 0;
    for (size_t b = 0; b < before.size(); ++b) {
        if (model.role[b] == Role::Leave) given += count * (before[b] - after[b]);
        if (model.role[b] != Role::Target) continue;
        const Wide distance = std::max(count * after[b] - average, average - count * after[b]);
        taken += std::max<Wide>(0, average - distance - count * before[b]);
        given += std::max<Wide>(0, count * before[b] - average - distance);
    }
    return static_cast<int64_t>((same_factor ? std::max(taken, given) : taken) / count);
}

}  // namespace

bool even_by_load(Draft& draft) {
    /// Another broker for a copy that is made anyway costs nothing, so small gains count too.
    constexpr int32_t kFreeTolerancePercent = 1;
    const bool balance = draft.model.request->balance;
    LoadModel loads = load_model_of(draft);
    LoadRules rules;
    rules.no_more_copies = !balance;
    if (!balance) rules.tolerance_percent = kFreeTolerancePercent;
    bool changed = false;
    if (balance && loads.size() > kManyLoadParts) {
        LoadRules free = rules;
        free.no_more_copies = true;
        changed = level_load(loads, free).changed;
    }
    if (!level_load(loads, rules).changed && !changed) return false;
    const int64_t spread = draft.spread();
    const Draft::Saved before = draft.save();
    if (!put_planned_sets(draft, loads)) {
        draft.restore(before);
        return false;
    }
    draft.find_changed();
    if (!balance) return true;
    // The bound by counts holds only for the spread that it was computed for.
    const int64_t by_counts = draft.spread() <= spread ? draft.bound_bytes : 0;
    draft.bound_bytes = std::max(by_counts, bytes_bound_of_evenness(draft));
    draft.optimal = draft.bytes() <= draft.bound_bytes && draft.spread() <= draft.bound_spread;
    return true;
}

}  // namespace millrace::placement
