// src/broker/repair/patch_search.cc: which of another replica's batches may go into a patch.
#include "broker/repair/patch_search.h"

#include <algorithm>

#include "millrace/record/batch_iterator.h"

namespace millrace::broker {

PatchSearch::PatchSearch(Goal goal)
    : goal_(std::move(goal)),
      patch_{{goal_.range.begin, goal_.range.begin}},
      absent_until_(goal_.range.end) {
    MILLRACE_ASSERT(!goal_.range.empty() && goal_.lowest <= goal_.range.begin,
                    "there is something to search");
    goal_.highest = std::max(goal_.highest, goal_.range.end);
    MILLRACE_ASSERT(goal_.highest <= goal_.damage_end, "the range is damaged");
    std::ranges::stable_partition(goal_.sources, [this](const Source& one) {
        return !is_overruled(one.id, Obstacle::Outdated);
    });
    add_keepers();
}

/// Those batches have once contradicted a leader, so they are the last choice.
void PatchSearch::add_keepers() {
    if (!done() || !patch_.range.empty()) return;
    const std::vector<NodeId> keepers = std::exchange(goal_.keepers, {});
    // They may have keys or records that were deleted since.
    if (goal_.of_doubts || goal_.was_compacted || (goal_.is_presumed && explains_absence())) return;
    if (!goal_.epochs.epoch_at(position()) || !(proves_absence() || goal_.order)) return;
    for (const NodeId id : keepers)
        goal_.sources.push_back({id, false, true});
}

std::optional<LeaderEpoch> PatchSearch::set_aside_epoch() const {
    return goal_.sources[source_].is_set_aside ? goal_.epochs.epoch_at(position()) : std::nullopt;
}

bool PatchSearch::is_overruled(NodeId holder, Obstacle obstacle) const {
    return goal_.order && goal_.order->contains(holder) && goal_.order->at(holder) == obstacle;
}

bool PatchSearch::voids_order() const {
    // Only the order shows whether the batches of an outdated segment fit.
    const auto is_known = [this](const auto& one) {
        return is_overruled(one.first, one.second) || is_overruled(one.first, Obstacle::Outdated);
    };
    return goal_.order && !std::ranges::all_of(holders_, is_known);
}

bool PatchSearch::is_given_up() const {
    const auto is_awaited = [this](NodeId id) { return is_overruled(id, Obstacle::Outdated); };
    return goal_.order && !voids_order() && std::ranges::none_of(silent_, is_awaited) &&
           std::ranges::none_of(silent_keepers_, is_awaited);
}

void PatchSearch::on_answer(const ReplicaBatches& answer) {
    MILLRACE_ASSERT(!done(), "a source was asked");
    if (goal_.sources[source_].is_set_aside) return on_keeper_answer(answer);
    on_replica_answer(answer);
    add_keepers();
}

void PatchSearch::on_keeper_answer(const ReplicaBatches& answer) {
    const Offset asked = position();
    if (!answer.answered) silent_keepers_.push_back(source());
    may_be_present_ = may_be_present_ || !answer.answered;
    if (answer.lacks_until > asked) absent_until_ = std::min(absent_until_, answer.lacks_until);
    // A file may have the batches of the next epoch.
    const auto next = std::ranges::upper_bound(goal_.epochs.entries(), asked, {},
                                               &storage::EpochEntry::start_offset);
    if (next != goal_.epochs.entries().end() && !goal_.is_presumed)
        absent_until_ = std::min(absent_until_, next->start_offset);
    for (record::BatchIterator walk(answer.batches.view());
         position() < goal_.range.end && walk.next();) {
        const record::BatchView batch = walk.header();
        const Offset base = batch.base_offset();
        const bool fits = walk.valid_crc() && !walk.is_legacy() && base <= position() &&
                          base >= (patch_.range.empty() ? goal_.lowest : position()) &&
                          batch.next_offset() > position() && batch.next_offset() <= goal_.highest;
        if (!fits || goal_.epochs.epoch_at(position()) != batch.leader_epoch() ||
            goal_.epochs.epoch_at(batch.last_offset()) != batch.leader_epoch())
            break;
        // Epochs that were read from the batches let the last one before the damage reach up to its
        // end.
        const bool is_unproven =
            next != goal_.epochs.entries().end() && next->start_offset == goal_.damage_end;
        if (is_unproven && !takes_outdated()) {
            holders_[source()] = Obstacle::Outdated;
            may_be_present_ = true;
            break;
        }
        is_patch_outdated_ = is_patch_outdated_ || is_unproven;
        patch_.range.begin = std::min(patch_.range.begin, base);
        patch_.append(answer.batches.slice(walk.start(), walk.stored().size), batch.next_offset());
    }
    if (patch_.range.empty()) {
        ++source_;
    } else if (position() == asked || position() >= goal_.range.end ||
               patch_.bytes >= kPatchBytesMax) {
        source_ = goal_.sources.size();
    }
}

void PatchSearch::on_replica_answer(const ReplicaBatches& answer) {
    if (compares_history_) return compare_history(answer);
    const Offset asked = position();
    if (answer.lacks_until > asked) absent_until_ = std::min(absent_until_, answer.lacks_until);
    const bool shows_gap = answer.answered && take(answer);
    if (compares_history_) return;
    MILLRACE_ASSERT(goal_.lowest <= patch_.range.begin && position() <= goal_.highest,
                    "a patch stays in its range");
    is_patch_uncompared_ = is_patch_uncompared_ && !patch_.range.empty();
    is_patch_outdated_ = !patch_.range.empty() && takes_outdated();
    if (patch_.range.empty() && shows_gap && goal_.of_doubts && goal_.was_compacted) {
        // The next source would mix a second cleaner's batches in. A compacted range has many gaps.
        is_undecided_ = true;
        absent_until_ = goal_.range.end;
        source_ = goal_.sources.size();
    } else if (patch_.range.empty()) {
        awaits_store_ = awaits_store_ || answer.awaits_store;
        if (!answer.answered && !answer.awaits_store) silent_.push_back(source());
        // A batch that does not fit into the range is no proof that its records are gone.
        const bool lacks = shows_gap || (answer.batches.empty() && answer.lacks_until > asked);
        may_be_present_ = may_be_present_ || (answer.answered && !lacks);
        if (answer.answered && answer.lacks_until == kNoOffset)
            holders_[source()] = Obstacle::Outdated;
        has_seen_gap_ = has_seen_gap_ || shows_gap;
        has_seen_deletion_ = has_seen_deletion_ || answer.is_deleted;
        ++source_;
    } else if (position() == asked || position() >= goal_.range.end ||
               patch_.bytes >= kPatchBytesMax) {
        source_ = goal_.sources.size();
    }
}

bool PatchSearch::proves_history(const record::BatchView& batch) const {
    return goal_.epochs.epoch_at(std::max(batch.base_offset(), goal_.damage_end)) ==
           batch.leader_epoch();
}

void PatchSearch::compare_history(const ReplicaBatches& answer) {
    compares_history_ = false;
    record::BatchIterator walk(answer.batches.view());
    if (answer.answered && walk.next() && walk.valid_crc() && !walk.is_legacy() &&
        proves_history(walk.header())) {
        goal_.sources[source_].shares_history = true;
        return;
    }
    // Its log diverges, or ends too early to tell. That shows when both are in sync.
    silent_.push_back(source());
    ++source_;
}

bool PatchSearch::take(const ReplicaBatches& answer) {
    const Offset end = goal_.range.end;
    // A source may have copied its gap from a replica of Apache Kafka that had lost a segment.
    bool trusts_gaps =
        goal_.compacted || answer.is_cleaned || (answer.confirms_gaps && goal_.was_compacted);
    const bool is_uncompared = trusts_gaps && answer.is_uncompared;
    for (record::BatchIterator walk(answer.batches.view()); position() < end && walk.next();) {
        const record::BatchView batch = walk.header();
        const Offset base = batch.base_offset();
        const bool is_plausible =
            base.value >= 0 && batch.last_offset_delta() >= 0 && base.value <= INT64_MAX / 2;
        if (!walk.valid_crc() || !is_plausible) {
            // Apache Kafka serves a damaged batch, and may have intact ones after it. Either of
            // the two counts may be wrong.
            const int64_t count =
                std::min<int64_t>(batch.last_offset_delta() + int64_t{1}, batch.record_count());
            const Offset after = is_plausible ? base + count : kNoOffset;
            absent_until_ = std::min(absent_until_, std::max(after, position() + 1));
            return false;
        }
        if (batch.next_offset() <= position()) continue;
        // No checksum covers the base offset.
        if (record::BatchIterator later = walk;
            base > position() && later.next() && later.header().base_offset() < base) {
            may_be_present_ = true;
            trusts_gaps = false;
            continue;
        }
        const LeaderEpoch own =
            goal_.epochs.epoch_at(std::max(base, position())).value_or(batch.leader_epoch());
        if (own != batch.leader_epoch() && !walk.is_legacy() &&
            !goal_.sources[source_].shares_history && !proves_history(batch)) {
            compares_history_ = patch_.range.empty();
            return false;
        }
        if (base > position() && !trusts_gaps && !walk.is_legacy()) {
            absent_until_ = std::min(absent_until_, base);
            return true;
        }
        patch_.is_compacted = patch_.is_compacted || answer.is_cleaned;
        is_patch_uncompared_ = is_patch_uncompared_ || is_uncompared;
        if (base >= end ||
            (!walk.is_legacy() && batch.record_count() == 0 && !batch.has_producer_id())) {
            patch_.pad_to(std::min(batch.next_offset(), end), goal_.epochs);
            continue;
        }
        if (batch.next_offset() > goal_.highest ||
            base < (patch_.range.empty() ? goal_.lowest : position())) {
            absent_until_ = std::min(absent_until_, batch.next_offset());  // later ones may fit
            holders_[source()] = Obstacle::Overlapping;
            return false;
        }
        patch_.range.begin = std::min(patch_.range.begin, base);
        patch_.append(answer.batches.slice(walk.start(), walk.stored().size), batch.next_offset());
    }
    // Bytes that are no batch may be followed by some that are.
    if (!answer.batches.empty()) absent_until_ = std::min(absent_until_, position() + 1);
    return false;
}

}  // namespace millrace::broker
