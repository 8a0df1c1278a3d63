// src/mirroring/partition_copy.cc: the overlap check, and the findings that fail a topic.
#include "millrace/mirroring/partition_copy.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/record/batch_iterator.h"

namespace millrace::mirroring {
namespace {

/// How far the check goes back if compaction left no common record in the last batch.
constexpr int64_t kWideCheckOffsets = 1'000;
constexpr Duration kSourceBehindPause = milliseconds(500);
constexpr Duration kUnreadablePause = milliseconds(300);

/// Whole batches of the target's epoch, with rising offsets from the log's end up to `limit`.
bool continues_log(const BufferChain& batches, const TargetLog& log, Offset limit) {
    const Result<Buffer> bytes = batches.flatten();
    if (!bytes.ok()) return false;
    Offset next = log.end;
    record::BatchIterator walk(bytes->view());
    while (walk.next()) {
        const record::BatchView batch = walk.header();
        if (walk.is_legacy() || batch.leader_epoch() != log.epoch || batch.base_offset() < next)
            return false;
        next = batch.next_offset();
    }
    return walk.end() == record::WalkEnd::Clean && next <= limit;
}

}  // namespace

void PartitionCopy::check_invariants() const {
    MILLRACE_ASSERT(!is_caught_up_ || is_checked(), "only a checked copy is caught up");
    MILLRACE_ASSERT(decided_by_ == kNoOffset || decided_below_ != kNoOffset,
                    "markers are awaited only for decided transactions");
    MILLRACE_ASSERT(
        std::max({source_end_, confirmed_start_, stale_below_, decided_by_}) <= kSourceOffsetMax,
        "invalid offsets of the source are not kept");
    MILLRACE_ASSERT(skipped_ == 0 || (skipped_ > 0 && skipped_ <= counted_to_.value),
                    "a deleted offset counts once");
}

void PartitionCopy::check_output(const TargetLog& log, const CopyOutput& out) const {
    MILLRACE_ASSERT(out.skipped == 0 || skips(), "only offsets below the fetch are skipped");
    if (out.append.empty()) return;
    MILLRACE_ASSERT(is_checked(), "records are appended only after the overlap check");
    MILLRACE_ASSERT(!out.failure && out.pause == Duration(), "a refused answer appends nothing");
    MILLRACE_VERIFY(continues_log(out.append, log, source_end_),
                    "the batches continue the log, below the source's high watermark");
}

Offset PartitionCopy::on_fetch(const TargetLog& log) {
    const int64_t back = check_ == Check::Passed ? 0
                         : check_ == Check::Wide ? kWideCheckOffsets
                                                 : 1;
    asked_at_end_ = log.end;
    const Offset first = has_only_mark(log) ? log.end - 1 : log.local_start;
    asked_ = std::max({log.end - back, first, source_start_});
    check_invariants();
    return asked_;
}

std::optional<Offset> PartitionCopy::overlap_start(const TargetLog& log, ByteView records) const {
    record::BatchIterator walk(records);
    if (is_checked() || asked_ >= log.end || has_only_mark(log) || !walk.next())
        return std::nullopt;
    return std::max(log.local_start, std::min(asked_, walk.header().base_offset()));
}

void PartitionCopy::on_interrupted(std::optional<Moment> last) {
    if (last && is_checked()) contact_ = std::max(contact_, last->wall);
    if (last && is_caught_up_) caught_up_at_ = std::max(caught_up_at_, last->at);
    if (last && is_caught_up_) current_at_ = std::max(current_at_, last->wall);
    check_ = Check::LastBatch;
    is_caught_up_ = false;
    decided_below_ = decided_by_ = kNoOffset;
    source_start_ = kNoOffset;
    check_invariants();
}

void PartitionCopy::on_unreadable(const std::string& cause, CopyOutput& out) {
    out.pause = kUnreadablePause;
    if (++unreadable_ >= kUnreadableAttempts) out.failure = {"unreadable", cause, {}};
    check_invariants();
}

void PartitionCopy::on_source_start(Instant now, const TargetLog& log, Offset start,
                                    CopyOutput& out) {
    if (start > kSourceOffsetMax) return on_unreadable("the source's offsets are invalid", out);
    source_start_ = start;
    if (start <= asked_ && skips()) {
        out.pause = kSourceBehindPause;
    } else if (start <= asked_) {
        on_source_behind(now, log, out);
    }
    check_invariants();
}

void PartitionCopy::on_source_behind(Instant now, const TargetLog& log, CopyOutput& out) {
    check_ = Check::LastBatch;
    is_caught_up_ = false;
    behind_since_ = std::min(behind_since_, now);
    out.pause = kSourceBehindPause;
    if (now - behind_since_ < kSourceBehindTimeMax) return;
    out.failure = {
        "diverged",
        fmt::format("the source's log ends below offset {}, the end of the copy", log.end.value),
        {}};
}

void PartitionCopy::on_answer(Moment now, const TargetLog& log, const SourceAnswer& answer,
                              const ProducerIdMap& producer_ids, CopyOutput& out) {
    judge_answer(now, log, answer, producer_ids, out);
    check_invariants();
    check_output(log, out);
}

void PartitionCopy::judge_answer(Moment now, const TargetLog& log, const SourceAnswer& answer,
                                 const ProducerIdMap& producer_ids, CopyOutput& out) {
    // A jump over offsets needs proof that the source has deleted them.
    if (log.end != asked_at_end_ ||
        (skips() && answer.log_start != kNoOffset && answer.log_start < asked_)) {
        out.pause = kUnreadablePause;
        return on_interrupted(std::nullopt);
    }
    if (answer.high_watermark > kSourceOffsetMax) {
        return on_unreadable("the source's offsets are invalid", out);
    }
    source_end_ = std::max(answer.high_watermark, kNoOffset);
    if (answer.high_watermark >= log.end) behind_since_ = Instant::never();
    const bool was_checked = is_checked();
    const bool agrees = was_checked || passes_check(log, answer, out);
    if (out.failure) return;
    if (answer.high_watermark < log.end) return on_source_behind(now.at, log, out);
    if (!agrees) return;
    check_ = Check::Passed;
    const bool was_away = !was_checked && now.wall.value - contact_.value > log.delete_retention_ms;
    const bool lags = lags_beyond_tombstones(now.wall, log, answer.high_watermark);
    if (log.is_compacted && log.local_start < log.end && (was_away || lags)) {
        stale_below_ = answer.high_watermark;
    }
    take(now, log, answer, producer_ids, out);
}

bool PartitionCopy::lags_beyond_tombstones(WallMs now, const TargetLog& log, Offset source_end) {
    if (is_caught_up_ || log.local_start >= log.end) current_at_ = now;
    if (mark_ && log.end >= mark_->second) {
        current_at_ = std::max(current_at_, mark_->first);
        mark_.reset();
    }
    if (!mark_) mark_.emplace(now, source_end);
    return now.value - current_at_.value > std::max(log.delete_retention_ms, kStaleLagMsMin);
}

bool PartitionCopy::has_only_mark(const TargetLog& log) const {
    return log.local_start >= log.end && last_.end == log.end && last_.max_timestamp > kNoTimestamp;
}

bool PartitionCopy::passes_check(const TargetLog& log, const SourceAnswer& answer,
                                 CopyOutput& out) {
    if (asked_ >= log.end) return true;
    const auto diverge_at = [&out](Offset offset) {
        out.failure = {"diverged",
                       fmt::format("the source has another record at offset {}", offset.value),
                       {}};
    };
    if (has_only_mark(log) && record::BatchIterator(answer.records.view()).next()) {
        if (contradicts_mark(answer.records.view(), last_)) diverge_at(log.end - 1);
        return !out.failure;
    }
    const std::optional<Offset> from = overlap_start(log, answer.records.view());
    if (!from) {
        // An empty response proves nothing.
        record::BatchIterator walk(answer.records.view());
        if (!walk.next() && walk.end() == record::WalkEnd::Corrupt) {
            on_unreadable("the last copied batch cannot be read again", out);
        }
        return false;
    }
    const Result<Overlap> overlap = compare_overlap(answer.local_records.view(),
                                                    answer.records.view(), *from, log.is_compacted);
    if (!overlap.ok()) {
        on_unreadable(overlap.status().message(), out);
        return false;
    }
    if (overlap->differs_at) {
        diverge_at(*overlap->differs_at);
        return false;
    }
    for (record::BatchIterator walk(answer.local_records.view()); walk.next();) {
        last_ = {walk.header().next_offset(), walk.header().max_timestamp()};
        is_transactional_ = is_transactional_ || walk.header().is_transactional();
    }
    if (overlap->equal_records > 0 || check_ == Check::Wide) return true;
    check_ = Check::Wide;
    source_start_ = std::min(answer.log_start, asked_);
    return false;
}

/// The source has decided a transaction, and the copy has passed the place of its marker.
bool PartitionCopy::lacks_markers(const TargetLog& log, const SourceAnswer& answer) {
    if (decided_by_ != kNoOffset && log.high_watermark >= decided_by_) {
        const Offset open = log.first_unstable.value_or(decided_below_);
        // An old source forgets a transaction whose beginning it has deleted.
        if (open < decided_below_ && (confirmed_start_ <= Offset(0) || open > confirmed_start_)) {
            return true;
        }
        decided_below_ = decided_by_ = kNoOffset;
    }
    if (decided_below_ == kNoOffset) {
        decided_below_ = answer.last_stable;
    } else if (decided_by_ == kNoOffset) {
        decided_by_ = answer.high_watermark;
    }
    return false;
}

void PartitionCopy::take(Moment now, const TargetLog& log, const SourceAnswer& answer,
                         const ProducerIdMap& producer_ids, CopyOutput& out) {
    const Offset start = std::min(std::max(answer.log_start, source_start_), answer.high_watermark);
    const BatchRules rules{producer_ids,      log.epoch,
                           log.end,           answer.high_watermark,
                           !log.is_compacted, answer.open_transactions,
                           now.wall};
    PreparedBatches prepared = prepare_batches(answer.records, rules);
    if (prepared.batches.empty() && !prepared.fault.ok()) {
        return on_unreadable(prepared.fault.message(), out);
    }
    if (!skips() && prepared.first_missing && *prepared.first_missing < stale_below_) {
        out.failure = {"stale",
                       fmt::format("the copy was behind for longer than delete.retention.ms, "
                                   "and the source has compacted records from offset {} on",
                                   prepared.first_missing->value),
                       {}};
        return;
    }
    if (lacks_markers(log, answer)) {
        out.failure = {"unreadable",
                       fmt::format("the source sends no marker for the transaction at offset {}",
                                   log.first_unstable.value_or(kNoOffset).value),
                       {}};
        return;
    }
    if (skips() && prepared.batches.empty() && answer.high_watermark == asked_) {
        prepared.batches = skip_to(asked_, rules);
    }
    if (skips() && (log.end > Offset(0) || counted_to_ != kNoOffset)) {
        out.skipped = std::max<int64_t>(0, asked_ - std::max(log.end, counted_to_));
        skipped_ += out.skipped;
    }
    counted_to_ = std::max(counted_to_, asked_);
    if (!prepared.batches.empty() || answer.high_watermark == log.end) unreadable_ = 0;
    contact_ = now.wall;
    source_start_ = confirmed_start_ = start;
    if (prepared.last.end > Offset(0)) last_ = prepared.last;
    is_transactional_ = is_transactional_ || prepared.is_transactional;
    out.append = std::move(prepared.batches);
    on_appended(now.at, log.end);
}

void PartitionCopy::on_appended(Instant now, Offset log_end) {
    // An idle partition gets no answers. It was caught up until this one.
    if (is_caught_up_) caught_up_at_ = now;
    is_caught_up_ = is_checked() && log_end >= source_end_;
    if (is_caught_up_) caught_up_at_ = now;
    check_invariants();
}

}  // namespace millrace::mirroring
