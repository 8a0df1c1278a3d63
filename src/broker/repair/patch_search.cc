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
    MILLRACE_ASSERT(goal_.range.end <= goal_.damage_end, "the range is damaged");
}

void PatchSearch::on_answer(const ReplicaBatches& answer) {
    MILLRACE_ASSERT(!done(), "a source was asked");
    if (compares_history_) return compare_history(answer);
    const Offset asked = position();
    if (answer.lacks_until > asked) absent_until_ = std::min(absent_until_, answer.lacks_until);
    const bool shows_gap = answer.answered && take(answer);
    if (compares_history_) return;
    MILLRACE_ASSERT(goal_.lowest <= patch_.range.begin && position() <= goal_.range.end,
                    "a patch stays in its range");
    if (patch_.range.empty()) {
        awaits_store_ = awaits_store_ || answer.awaits_store;
        if (!answer.answered && !answer.awaits_store) silent_.push_back(source());
        // A batch that does not fit into the range is no proof that its records are gone.
        const bool lacks = shows_gap || (answer.batches.empty() && answer.lacks_until > asked);
        may_be_present_ = may_be_present_ || (answer.answered && !lacks);
        is_explained_ = is_explained_ || shows_gap || answer.is_deleted;
        ++source_;
    } else if (position() == asked || position() == goal_.range.end ||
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
    for (record::BatchIterator walk(answer.batches.view()); position() < end && walk.next();) {
        const record::BatchView batch = walk.header();
        const Offset base = batch.base_offset();
        if (!walk.valid_crc() || base.value < 0 || batch.last_offset_delta() < 0 ||
            base.value > INT64_MAX / 2)
            return false;
        if (batch.next_offset() <= position()) continue;
        const LeaderEpoch own =
            goal_.epochs.epoch_at(std::max(base, position())).value_or(batch.leader_epoch());
        if (own != batch.leader_epoch() && !walk.is_legacy() &&
            !goal_.sources[source_].shares_history && !proves_history(batch)) {
            compares_history_ = patch_.range.empty();
            return false;
        }
        if (base > position() && !answer.confirms_gaps && !goal_.compacted && !walk.is_legacy()) {
            absent_until_ = std::min(absent_until_, base);
            return true;
        }
        if (base >= end ||
            (!walk.is_legacy() && batch.record_count() == 0 && !batch.has_producer_id())) {
            patch_.pad_to(std::min(batch.next_offset(), end), goal_.epochs);
            continue;
        }
        if (batch.next_offset() > end ||
            base < (patch_.range.empty() ? goal_.lowest : position())) {
            absent_until_ = std::min(absent_until_, batch.next_offset());  // later ones may fit
            return false;
        }
        patch_.range.begin = std::min(patch_.range.begin, base);
        patch_.append(answer.batches.slice(walk.start(), walk.stored().size), batch.next_offset());
    }
    return false;
}

}  // namespace millrace::broker
