// src/placement/planner.cc: the order of the work: check, heal, balance, even out, lead, report.
#include "millrace/placement/planner.h"

#include <algorithm>
#include <utility>

#include "millrace/placement/selected_topics.h"
#include "placement/balance.h"
#include "placement/by_load.h"
#include "placement/draft.h"
#include "placement/even.h"
#include "placement/heal.h"
#include "placement/leaders.h"
#include "placement/model.h"
#include "placement/report.h"
#include "placement/small.h"

namespace millrace::placement {

namespace {

/// What one run of the planner does beyond the request.
struct Attempt {
    bool selected_alone = false;  // other topics are not part of any load
    bool keeps_leaders = false;
    bool skips = false;  // partitions that have no place
};

struct Attempted {
    Outcome outcome;
    // Sums of squares of the counts by selected topic and broker. Lower is more even.
    int64_t replica_squares = 0;
    int64_t leader_squares = 0;
};

/// Separation comes first, so a leader's replica is fixed only if a rack-safe set contains it.
void fix_leaders(Draft& draft) {
    Model& model = draft.model;
    for (Part& part : model.parts) {
        if (!model.free(part) || part.want > static_cast<int>(kMaxReplicationFactor)) continue;
        const Index leader = model.now(part).front();
        if (model.role_of(leader) == Role::Leave || !draft.rule(part).possible) continue;
        part.kept = leader;
        Pick pick;
        if (draft.picker.least_adds(part, draft.rule(part), 0, pick) < 0) part.kept = -1;
    }
}

std::optional<Refusal> solve(Draft& draft, const Request& request, const Attempt& attempt) {
    if (attempt.keeps_leaders) fix_leaders(draft);
    if (auto refusal = heal(draft, attempt.skips)) return refusal;
    // Where balancing is wanted, many partitions will move anyway; few are worth a good start.
    constexpr size_t kFew = 2'000;
    if (!request.balance || draft.changed.size() <= kFew) even_out(draft);
    if (request.balance) balance(draft);
    choose_leaders(draft);
    settle_small(draft);
    if (request.by_load && even_by_load(draft)) choose_leaders(draft);
    return {};
}

Model without_limits(const Model& model) {
    Model roomy = model;
    const Disks disks(model);
    for (size_t b = 0; b < roomy.dirs.size(); ++b) {
        if (!disks.limited(static_cast<Index>(b))) continue;
        for (Dir& dir : roomy.dirs[b])
            dir.bounded = false;
    }
    return roomy;
}

/// Finds directories for the new copies on limited brokers, the largest copies first; false where
/// one would pass its mark.
bool fill(Draft& draft, Disks disks) {
    struct Copy {
        int64_t size;
        Index broker;
        size_t slot;
    };
    std::vector<Copy> copies;
    for (const Part& part : draft.model.parts) {
        for (size_t slot = part.plan; slot < part.plan + static_cast<size_t>(part.want); ++slot) {
            const Index broker = draft.model.planned[slot];
            if (draft.dir[slot] >= 0 && disks.limited(broker))
                copies.push_back({part.size, broker, slot});
        }
    }
    std::stable_sort(copies.begin(), copies.end(),
                     [](const Copy& a, const Copy& b) { return a.size > b.size; });
    for (const Copy& copy : copies) {
        const int16_t dir = disks.take(copy.broker, copy.size);
        if (disks.room(copy.broker, static_cast<size_t>(dir)) < 0) return false;
        draft.dir[copy.slot] = dir;
    }
    return true;
}

/// `others` are the partitions that were left out of the search. The report counts them.
Attempted conclude(Draft& draft, const std::vector<Part>& others) {
    Model& model = draft.model;
    Attempted result;
    std::vector<int64_t> replicas, leaders;
    int32_t topic = -1;
    for (const Part& part : model.parts) {
        if (!part.chosen) continue;
        if (std::exchange(topic, part.topic) != part.topic) {
            replicas.assign(model.ids.size(), 0);
            leaders.assign(model.ids.size(), 0);
        }
        for (const Index b : model.then(part))
            result.replica_squares += 2 * replicas[static_cast<size_t>(b)]++ + 1;
        result.leader_squares += 2 * leaders[static_cast<size_t>(model.then(part).front())]++ + 1;
    }
    model.parts.insert(model.parts.end(), others.begin(), others.end());
    result.outcome.plan = make_report(draft);
    return result;
}

Attempted plan_once(const Snapshot& snapshot, const Request& request, const Attempt& attempt) {
    Model model;
    if (auto refusal = load_model(snapshot, request, model)) return {{std::move(refusal), {}}};
    std::vector<Part> others;
    if (attempt.selected_alone) {
        const auto rest = std::ranges::stable_partition(model.parts, &Part::chosen);
        others.assign(rest.begin(), rest.end());
        model.parts.erase(rest.begin(), rest.end());
    }
    const Disks disks(model);
    if (disks.limited()) {
        // The best plan without limits is the best under them too if its copies happen to fit, and
        // its proof holds; the searches under limits prove less.
        Model roomy = without_limits(model);
        Draft draft(roomy);
        if (auto refusal = solve(draft, request, attempt)) return {{std::move(refusal), {}}};
        if (fill(draft, disks)) return conclude(draft, others);
    }
    Draft draft(model);
    if (auto refusal = solve(draft, request, attempt)) return {{std::move(refusal), {}}};
    return conclude(draft, others);
}

Attempted plan_with_retries(const Snapshot& snapshot, const Request& request, bool selected_alone) {
    const bool keeps_leaders = request.leaders == Leaders::Keep;
    Attempted whole = plan_once(snapshot, request, {selected_alone, keeps_leaders, false});
    const std::optional<Refusal>& refusal = whole.outcome.refusal;
    // The only rack-safe sets with disk space may be those without the leader.
    if (keeps_leaders && refusal && refusal->rule == "disk")
        whole = plan_once(snapshot, request, {selected_alone, false, false});
    if (!refusal || refusal->bad_input || !request.move_what_can || request.replication_factor) return whole;
    Attempted part = plan_once(snapshot, request, {selected_alone, keeps_leaders, true});
    return part.outcome.refusal || part.outcome.plan.changes.empty() ? std::move(whole) : std::move(part);
}

}  // namespace

Outcome make_plan(const Snapshot& snapshot, const Request& request) {
    return plan_with_retries(snapshot, request, false).outcome;
}

Outcome plan_selected_topics(const Snapshot& snapshot, const Request& request) {
    if (request.topics.empty() && !request.exclude_internal) return make_plan(snapshot, request);
    Attempted alone = plan_with_retries(snapshot, request, true);
    if (request.balance) return std::move(alone.outcome);
    Attempted all = plan_with_retries(snapshot, request, false);
    if (alone.outcome.refusal) return std::move(all.outcome);
    const bool as_even = !all.outcome.refusal && all.replica_squares <= alone.replica_squares &&
                         all.leader_squares <= alone.leader_squares;
    return std::move(as_even ? all.outcome : alone.outcome);
}

}  // namespace millrace::placement
