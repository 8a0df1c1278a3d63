// src/mirroring/record_comparison.cc: samples, passes over keys, and the second look.
#include "millrace/mirroring/record_comparison.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/rng.h"
#include "mirroring/record_cursor.h"

namespace millrace::mirroring {
namespace {

/// A smaller log is compared whole in any case.
constexpr size_t kComparedHeadBytes = size_t{64} << 10;
constexpr size_t kComparedSampleBytes = size_t{16} << 10;
constexpr int kComparedSamples = 2;
/// Markers may follow the last record.
constexpr int64_t kComparedTailOffsets = 8;
constexpr int kRereadsMax = 8;

/// The end of its whole batches.
Offset reach_of(const LogPiece& piece) {
    if (piece.is_last) return kSourceOffsetMax;
    Offset reach = kNoOffset;
    for (record::BatchIterator walk(piece.batches.view()); walk.next();) {
        const record::BatchView batch = walk.header();
        if (batch.base_offset() < Offset(0) || batch.base_offset() > kSourceOffsetMax) break;
        reach = std::max(reach, batch.next_offset());
    }
    return reach;
}

uint64_t key_hash(ByteView key) { return std::hash<std::string_view>()(key.text()); }

}  // namespace

bool are_readable(const LogPiece& source, Offset end) {
    if (source.high_watermark == end) return true;
    const ProducerIdMap any_ids("", "");
    const PreparedBatches prepared =
        prepare_batches(source.batches, {any_ids, LeaderEpoch(0), end, source.high_watermark});
    return !prepared.batches.empty();
}

RecordComparison::RecordComparison(const ComparisonGoal& goal, size_t keys_max)
    : goal_(goal), keys_max_(keys_max), position_(goal.start) {
    if (goal_.suspect != kNoOffset) goal_.verified = std::min(goal_.verified, goal_.suspect);
    const Offset tail = std::max(goal_.start, goal_.end - kComparedTailOffsets);
    // The source may have rewritten its end since the earlier comparison.
    if (goal_.is_whole) position_ = std::clamp(goal_.verified, goal_.start, tail);
    result_.verified = position_;
    result_.is_done = position_ >= goal_.end;
    if (result_.is_done) return;
    if (goal_.is_whole) {
        result_.left = goal_.end - position_;
        return;
    }
    Rng rng(goal_.seed);
    samples_.push_back(tail);
    if (goal_.suspect >= goal_.start) samples_.push_back(std::min(goal_.suspect, tail));
    for (int i = 0; i < kComparedSamples; ++i)
        samples_.emplace_back(rng.between(goal_.start.value, tail.value));
    std::ranges::sort(samples_, std::greater());
}

size_t RecordComparison::bytes_wanted(size_t most) const {
    if (goal_.is_whole || (!is_contiguous_ && !is_sampling_)) return most;
    return std::min(most, is_contiguous_ ? kComparedHeadBytes : kComparedSampleBytes);
}

void RecordComparison::check_invariants() const {
    MILLRACE_ASSERT(keys_.size() <= keys_max_, "the keys of a pass are bounded");
    MILLRACE_ASSERT(result_.is_done || (goal_.start <= position_ && position_ < goal_.end),
                    "only offsets of the goal are read");
    MILLRACE_ASSERT(keys_.empty() || result_.verified <= std::max(first_single_, goal_.start),
                    "nothing is verified while its key is undecided");
}

bool RecordComparison::on_pieces(const LogPiece& source, const LogPiece& copy) {
    const Offset reach = std::min({reach_of(source), reach_of(copy), goal_.end});
    if (reach <= position_) return false;
    result_.bytes += static_cast<int64_t>(source.batches.size());
    RecordCursor theirs(source.batches.view(), reach, source.aborted);
    RecordCursor ours(copy.batches.view(), reach, copy.aborted);
    const bool agrees = compare(theirs, ours);
    if (!theirs.status().ok() || !ours.status().ok()) {
        const bool is_ours = theirs.status().ok();
        on_problem(fmt::format("a batch of the {} at or after offset {} cannot be read: {}",
                               is_ours ? "copy" : "source", position_.value,
                               (is_ours ? ours : theirs).status().message()));
    } else if (agrees) {
        advance(reach, source.high_watermark <= goal_.end && copy.high_watermark <= goal_.end);
    }
    check_invariants();
    return true;
}

bool RecordComparison::compare(RecordCursor& source, RecordCursor& copy) {
    while (true) {
        if (keys_.empty() && position_ >= counted_to_) {
            if (const auto count = copy.skip_same_batch(source, position_)) {
                result_.records += *count;
                continue;
            }
        }
        const Offset theirs = source.peek() ? source.offset() : kSourceOffsetMax;
        const Offset ours = copy.peek() ? copy.offset() : kSourceOffsetMax;
        const Offset offset = std::min(theirs, ours);
        if (offset == kSourceOffsetMax || !source.status().ok() || !copy.status().ok()) return true;
        if (offset >= position_ &&
            !(theirs == ours ? take_common(source, copy)
                             : take_single(theirs < ours ? source : copy, theirs < ours))) {
            counted_to_ = std::max(counted_to_, offset);
            return false;
        }
        if (theirs == offset) source.pop();
        if (ours == offset) copy.pop();
    }
}

bool RecordComparison::take_common(const RecordCursor& source, const RecordCursor& copy) {
    const Offset offset = copy.offset();
    if (!copy.equals(source) || copy.is_visible() != source.is_visible()) {
        suspect(offset, offset,
                fmt::format("the source has another {} at offset {}",
                            copy.equals(source) ? "outcome of the transaction" : "record",
                            offset.value));
        return false;
    }
    result_.records += offset >= counted_to_ ? 1 : 0;
    const record::RecordView& record = copy.record();
    if (keys_.empty() || !copy.is_visible() || !record.key) return true;
    const auto key = keys_.find(key_hash(*record.key));
    if (key == keys_.end()) return true;
    key->second.source = key->second.copy = record.value ? offset.value : Key::kTombstone;
    if (!looks_back_) keys_.erase(key);
    return true;
}

bool RecordComparison::take_single(const RecordCursor& one, bool is_of_source) {
    const Offset offset = one.offset();
    const record::RecordView& record = one.record();
    const bool may_be_cleaned =
        is_of_source ? goal_.is_copy_compacted : goal_.may_source_be_compacted;
    if (may_be_cleaned && !one.is_visible()) return true;
    if (!may_be_cleaned || !record.key) {
        suspect(offset, offset,
                fmt::format("the {} lacks the record at offset {}",
                            is_of_source ? "copy" : "source", offset.value));
        return false;
    }
    const uint64_t hash = key_hash(*record.key);
    if (!keys_.contains(hash)) {
        if (looks_back_ || next_pass_ != kNoOffset) return true;
        if (keys_.size() == keys_max_) {
            next_pass_ = offset;
            return true;
        }
        if (keys_.empty()) first_single_ = offset;
    }
    Key& key = keys_[hash];
    (is_of_source ? key.source : key.copy) = record.value ? offset.value : Key::kTombstone;
    return true;
}

void RecordComparison::suspect(Offset offset, Offset again, std::string difference) {
    if (std::exchange(suspect_, offset) == offset) {
        result_.difference = std::move(difference);
        result_.differs_from = again;
        result_.verified = std::min(result_.verified, offset);
        result_.is_done = true;
    } else if (++rereads_ > kRereadsMax) {
        on_problem("the logs keep changing while they are compared");
    }
    position_ = std::max(again, goal_.start);
}

void RecordComparison::advance(Offset reached, bool is_final) {
    position_ = reached;
    counted_to_ = std::max(counted_to_, reached);
    if (is_contiguous_ && !looks_back_) {
        result_.verified = keys_.empty() ? reached : first_single_;
        if (next_pass_ != kNoOffset) result_.verified = std::min(result_.verified, next_pass_);
        result_.verified = std::min(result_.verified, undecided_from_);
    }
    if (goal_.is_whole) result_.left = goal_.end - counted_to_;
    if (position_ >= goal_.end) {
        samples_.clear();
        return is_sampling_ ? end_samples() : end_pass(is_final);
    }
    while (!samples_.empty() && samples_.back() < position_)
        samples_.pop_back();
    if (samples_.empty() || samples_.back() == position_) return;
    is_contiguous_ = false;
    is_sampling_ = true;
    position_ = samples_.back();
}

void RecordComparison::end_samples() {
    if (goal_.follows_keys && (!keys_.empty() || next_pass_ != kNoOffset)) {
        is_sampling_ = false;
        begin_pass(std::max(keys_.empty() ? next_pass_ : first_single_, goal_.verified));
        result_.is_done = position_ >= goal_.end;
        return;
    }
    // A later record of these keys may not have been read.
    result_.undecided = std::ssize(keys_) + (next_pass_ != kNoOffset ? 1 : 0);
    result_.is_done = true;
}

void RecordComparison::end_pass(bool is_final) {
    Offset differing = kSourceOffsetMax;
    const size_t unequal = std::erase_if(keys_, [&](const auto& entry) {
        const Key& key = entry.second;
        const int64_t last = std::max(key.source, key.copy);
        if (last < 0 || key.source == key.copy) return false;
        differing = std::min(differing, Offset(last));
        return true;
    });
    if (!is_final) {
        // A cleaner may have acted on a record after the goal's end.
        result_.undecided += static_cast<int64_t>(unequal);
        undecided_from_ = std::min(undecided_from_, std::exchange(differing, kSourceOffsetMax));
        result_.verified = std::min(result_.verified, undecided_from_);
        if (unequal > 0) result_.differs_from = undecided_from_;
    }
    if (differing != kSourceOffsetMax) {
        const Offset again = first_single_;
        result_.verified = std::min(result_.verified, again);
        suspect(differing, again,
                fmt::format("the key of offset {} ends with another value in the source",
                            differing.value));
        if (!result_.is_done) begin_pass(again);
        return;
    }
    std::erase_if(keys_,
                  [](const auto& entry) { return entry.second.source == entry.second.copy; });
    if (!keys_.empty() && !std::exchange(looks_back_, true)) {
        for (auto& [hash, key] : keys_)
            key = {};
        position_ = goal_.start;
        return;
    }
    const Offset next = next_pass_ == kNoOffset ? goal_.end : next_pass_;
    begin_pass(next);
    if (is_contiguous_) result_.verified = std::min(next, undecided_from_);
    result_.is_done = position_ >= goal_.end;
}

void RecordComparison::begin_pass(Offset from) {
    position_ = std::max(from, goal_.start);
    keys_.clear();
    next_pass_ = kNoOffset;
    looks_back_ = false;
}

void RecordComparison::on_start(Offset start) {
    goal_.start = std::max(goal_.start, start);
    // Retention has taken the records of these keys from one side, and no cleaner.
    begin_pass(keys_.empty() && next_pass_ == kNoOffset ? position_ : goal_.start);
    if (is_contiguous_) result_.verified = std::min({position_, goal_.end, undecided_from_});
    result_.is_done = position_ >= goal_.end;
    if (result_.is_done) result_.left = 0;
    check_invariants();
}

void RecordComparison::on_problem(std::string problem) {
    result_.problem = std::move(problem);
    result_.is_done = true;
}

}  // namespace millrace::mirroring
