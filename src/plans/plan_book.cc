// src/plans/plan_book.cc: the plans of the plan topic, and the records that change them.
#include "millrace/plans/plan_book.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/assert.h"
#include "millrace/base/dates.h"
#include "millrace/plans/cluster_view.h"
#include "plans/plan_records.h"

namespace millrace::plans {
namespace {

/// Parsed moves use about this multiple of their JSON text.
constexpr size_t kMoveGrowth = 4;
constexpr size_t kMapNodeBytes = 128;

size_t weight_of(const Reasons& reasons) {
    size_t bytes = 0;
    for (const auto& [partition, reason] : reasons.named)
        bytes += kMapNodeBytes + partition.topic.size() + reason.size();
    return bytes;
}

size_t weight_of(const StoredPlan& plan) {
    size_t bytes = sizeof plan + plan.reading.move_bytes * kMoveGrowth + 3 * plan.id.size() +
                   weight_of(plan.skipped) + weight_of(plan.stalled) +
                   plan.absent.size() * kMapNodeBytes;
    for (const std::string* text : {&plan.by, &plan.driver, &plan.undo_of, &plan.note, &plan.writer,
                                    &plan.reason, &plan.principal, &plan.paused_by})
        bytes += text->size();
    if (plan.cordon.before) bytes += plan.cordon.before->size();
    if (plan.reading.rejected) bytes += plan.reading.rejected->size();
    for (const std::string& writer : plan.reading.counted)
        bytes += writer.size();
    for (const auto& [key, notes] : plan.throttle_records)
        bytes += kMapNodeBytes + key.size();
    for (const OwnThrottle& note : plan.throttles)
        bytes += 2 * (sizeof note + note.name.size() + note.key.size() + note.value.size());
    return bytes;
}

/// Nothing in the cluster depends on the plan any more.
bool may_be_forgotten(const StoredPlan& plan) {
    return (is_over(plan.phase) || !plan.is_whole()) && plan.cordon.broker < 0 &&
           plan.throttles.empty();
}

}  // namespace

bool PlanBook::take(std::string_view key, std::optional<std::string_view> value) {
    const std::string id = placement::plan_of_key(key);
    const std::string whole_key(key);
    const bool has_moves = key.starts_with(id + "/moves/");
    if (value && !make_space(id, key.size() + value->size() * (has_moves ? kMoveGrowth : 1))) {
        // Otherwise a later state would make a plan of a part of the moves.
        if (has_moves && make_space(id, key.size())) take_record(whole_key, "", plans_);
        weigh(id);
        check_invariants();
        return false;
    }
    const bool taken = take_record(whole_key, std::optional<std::string>(value), plans_);
    weigh(id);
    check_invariants();
    return taken;
}

void PlanBook::check_invariants() const {
    MILLRACE_ASSERT(weights_.size() == plans_.size(), "every plan is weighed");
    MILLRACE_ASSERT(plans_.size() <= kPlansMax, "the number of plans is limited");
    if (!is_verifying()) return;
    size_t bytes = 0;
    for (const auto& [id, weight] : weights_)
        bytes += weight;
    MILLRACE_ASSERT(bytes == bytes_, "bytes() is the sum of the weights");
}

bool PlanBook::make_space(const std::string& id, size_t bytes) {
    if (bytes > bytes_max_) return false;
    const size_t added = plans_.contains(id) ? 0 : 1;
    const auto fits = [&] {
        return bytes_ + bytes <= bytes_max_ && plans_.size() + added <= kPlansMax;
    };
    // Fragments go last: one of them may be a plan whose state follows.
    for (const bool whole : {true, false}) {
        for (auto at = plans_.begin(); at != plans_.end() && !fits();) {
            const auto here = at++;
            const StoredPlan& plan = here->second;
            const bool ended = whole ? plan.is_whole() && is_over(plan.phase) : !plan.is_whole();
            if (!ended || here->first == id) continue;
            const std::string dropped = here->first;
            plans_.erase(here);
            weigh(dropped);
        }
    }
    return fits();
}

void PlanBook::weigh(const std::string& id) {
    if (const auto known = weights_.find(id); known != weights_.end()) {
        bytes_ -= known->second;
        weights_.erase(known);
    }
    const auto found = plans_.find(id);
    if (found != plans_.end()) bytes_ += weights_[id] = weight_of(found->second);
}

const StoredPlan* PlanBook::find(const std::string& id) const {
    const auto found = plans_.find(id);
    return found != plans_.end() && found->second.is_whole() ? &found->second : nullptr;
}

bool PlanBook::counted(const std::string& id, const std::string& writer) const {
    const StoredPlan* plan = find(id);
    return plan != nullptr && std::ranges::count(plan->reading.counted, writer) > 0;
}

std::optional<Record> PlanBook::repair(const std::string& id, const std::string& lost,
                                       const std::string& writer) const {
    const StoredPlan* plan = find(id);
    if (plan == nullptr || plan->reading.rejected != lost) return std::nullopt;
    return next_state(*plan, writer);
}

Records PlanBook::note_records(const std::string& id, const std::vector<OwnThrottle>& notes) const {
    // Earlier releases reject a whole record that names the rate of directory moves.
    std::vector<OwnThrottle> replication, directories;
    for (const OwnThrottle& note : notes)
        (note.key == kDirRateKey ? directories : replication).push_back(note);
    std::map<std::string, std::string> wanted = placement::throttle_records(id, replication);
    for (auto& [key, value] : placement::throttle_records(id, directories))
        wanted[key + "-dirs"] = std::move(value);

    const std::map<std::string, std::vector<OwnThrottle>> none;
    const auto found = plans_.find(id);
    const auto& stored = found == plans_.end() ? none : found->second.throttle_records;
    Records records;
    for (const auto& [key, value] : wanted) {
        const auto old = stored.find(key);
        if (old == stored.end() || placement::read_throttles(value) != old->second)
            records.emplace_back(key, value);
    }
    for (const auto& [key, old] : stored) {
        if (!wanted.contains(key)) records.emplace_back(key, std::nullopt);
    }
    return records;
}

Records PlanBook::forgotten() const {
    Records records;
    size_t too_many = plans_.size() > kPlansKept ? plans_.size() - kPlansKept : 0;
    for (const auto& [id, plan] : plans_) {  // ids sort by time
        if (too_many == 0) break;
        if (!may_be_forgotten(plan)) continue;
        --too_many;
        for (size_t i = 0; i < plan.reading.move_records; ++i)
            records.emplace_back(moves_key(id, i), std::nullopt);
        if (plan.reading.has_origin) records.emplace_back(origin_key(id), std::nullopt);
        records.emplace_back(id, std::nullopt);
    }
    return records;
}

Records new_plan_records(StoredPlan& plan, const std::string& writer) {
    plan.revision = 1;
    plan.writer = writer;
    Records records;
    for (auto& [key, value] : move_records(plan))
        records.emplace_back(key, std::move(value));
    if (plan.origin != PlanOrigin::User || !plan.reason.empty() || !plan.principal.empty())
        records.push_back(origin_record(plan));
    records.emplace_back(plan.id, state_json(plan));
    return records;
}

Record next_state(const StoredPlan& plan, const std::string& writer) {
    return {plan.id, state_json(plan, plan.revision + 1, writer)};
}

std::string plan_id(int64_t wall_ms, uint32_t random) {
    const int64_t ms = std::max<int64_t>(wall_ms, 0);
    const CivilTime t = civil_time(WallMs{ms});
    return fmt::format("r-{:04}{:02}{:02}-{:02}{:02}{:02}-{:03}{:04x}", t.year, t.month, t.day,
                       t.hour, t.minute, t.second, ms % 1'000, random & 0xffffU);
}

}  // namespace millrace::plans
