// src/share/deliveries.cc: acquisition, acknowledgement and expiry of records.
#include "millrace/share/deliveries.h"

#include <algorithm>
#include <iterator>

#include "millrace/base/assert.h"

namespace millrace::share {

namespace {
constexpr auto kEveryRun = [](const auto&) { return true; };
}  // namespace

bool are_well_formed(std::span<const AckBatch> batches, bool may_have_renewals) {
    const auto highest = static_cast<int8_t>(may_have_renewals ? AckType::Renew : AckType::Reject);
    int64_t previous = -1;
    for (const AckBatch& batch : batches) {
        if (batch.first > batch.last || batch.first < previous || batch.types.empty()) return false;
        const uint64_t distance =
            static_cast<uint64_t>(batch.last) - static_cast<uint64_t>(batch.first);
        if (batch.types.size() > 1 && batch.types.size() - 1 != distance) return false;
        const auto [least, most] = std::ranges::minmax(batch.types);
        if (least < 0 || most > highest) return false;
        previous = batch.last;
    }
    return true;
}

Deliveries::Deliveries(const StoredState& stored, bool start_is_stored, const Rules& rules,
                       Counts& counts)
    : rules_(rules),
      counts_(counts),
      start_(stored.start),
      end_(stored.start),
      revision_(start_is_stored ? 0 : 1),
      start_is_stored_(start_is_stored) {
    for (const StateBatch& batch : combine(stored.batches, start_)) {
        extend(batch.first - 1);  // an earlier leader delivered these, and nothing was decided
        extend(batch.last);
        Run& run = runs_.rbegin()->second;
        if (is_final(batch.state) || batch.state == RecordState::Archiving) run.state = batch.state;
        run.deliveries = std::clamp<int16_t>(batch.deliveries, 0, INT16_MAX - 1);
        run.rejected =
            batch.state == RecordState::Archiving && run.deliveries < rules.delivery_limit;
        run.delivered_with = batch.last - batch.first + 1;
    }
    advance();
    check_invariants();
}

void Deliveries::check_invariants() const {
    MILLRACE_ASSERT(stored_revision_ <= revision_, "only a change that was made is stored");
    MILLRACE_ASSERT(start_ == (runs_.empty() ? end_ : runs_.begin()->first),
                    "the runs begin at the start offset");
    if (!is_verifying()) return;
    int64_t next = start_;
    for (const auto& [first, run] : runs_) {
        MILLRACE_ASSERT(first == next && first <= run.last, "runs neither overlap nor leave holes");
        next = run.last + 1;
        const bool is_acquired = run.state == RecordState::Acquired;
        MILLRACE_ASSERT(is_acquired == (run.holder != 0),
                        "exactly the acquired runs have a holder");
        MILLRACE_ASSERT(run.revision <= revision_, "a write covers every change");
        if (!is_acquired) continue;
        MILLRACE_ASSERT(start_is_stored_ && is_stored(run), "only stored records are delivered");
        MILLRACE_ASSERT(next_expiry_ <= run.locked_until, "no lock ends before the wake-up");
    }
    MILLRACE_ASSERT(next == end_, "the runs cover all that is in flight");
}

// --- runs

/// The run that has this offset, or the next one.
Deliveries::Runs::iterator Deliveries::run_at(int64_t offset) {
    const auto after = runs_.upper_bound(offset);
    return offset < start_ || offset >= end_ ? after : std::prev(after);
}

/// Splits the run, and returns its part within [first, last].
Deliveries::Runs::iterator Deliveries::isolate(Runs::iterator run, int64_t first, int64_t last) {
    if (run->first < first) {
        const auto rest = runs_.emplace_hint(std::next(run), first, run->second);
        run->second.last = first - 1;
        run = rest;
    }
    if (run->second.last > last) {
        runs_.emplace_hint(std::next(run), last + 1, run->second);
        run->second.last = last;
    }
    return run;
}

template <class Wanted, class Change>
void Deliveries::change_runs(int64_t first, int64_t last, Wanted wanted, Change change) {
    if (first > last) return;
    for (auto run = run_at(first); run != runs_.end() && run->first <= last; ++run) {
        if (!wanted(run->second)) continue;
        run = isolate(run, first, last);
        change(run->second, static_cast<uint64_t>(length(*run)));
    }
}

void Deliveries::extend(int64_t last) {
    if (last < end_) return;
    runs_.emplace_hint(runs_.end(), end_, Run{last});
    end_ = last + 1;
}

/// Archives offsets that have no record to deliver. That is not stored: the log tells a later
/// leader.
bool Deliveries::skip(int64_t first, int64_t last) {
    if (first > last) return false;
    extend(last);
    bool any = false;
    change_runs(
        first, last, [this](const Run& run) { return is_free(run); },
        [&](Run& run, uint64_t) {
            run.state = RecordState::Archived;
            skipped_end_ = std::max(skipped_end_, run.last + 1);
            any = true;
        });
    return any;
}

bool Deliveries::is_finished(const Run& run) const { return is_final(run.state) && is_stored(run); }

void Deliveries::advance() {
    while (!runs_.empty() && is_finished(runs_.begin()->second)) {
        start_ = runs_.begin()->second.last + 1;
        runs_.erase(runs_.begin());
    }
    if (in_flight() < rules_.locks_max) {
        overtakes_ = false;
        overtake_at_ = Instant::never();
        return;
    }
    // Runs are joined as the share coordinator joins them, so their limit also bounds its state.
    for (auto at = std::next(runs_.begin()); at != runs_.end(); ++at) {
        Run& before = std::prev(at)->second;
        const Run& run = at->second;
        if (is_finished(before) && is_finished(run) && before.state == run.state &&
            before.deliveries == run.deliveries) {
            before.last = run.last;
            at = std::prev(runs_.erase(at));
        }
    }
}

int64_t Deliveries::free_locks() const {
    if (!overtakes_) return rules_.locks_max - in_flight();
    int64_t used = 0;
    for (const auto& run : runs_)
        used += is_finished(run.second) ? 1 : length(run);
    return rules_.locks_max - used;
}

int64_t Deliveries::count_of(RecordState state) const {
    int64_t count = 0;
    for (const auto& run : runs_) {
        if (run.second.state == state) count += length(run);
    }
    return count;
}

bool Deliveries::is_settled() const {
    return revision_ == stored_revision_ && acquired() == 0 &&
           count_of(RecordState::Archiving) == 0;
}

// --- acquisition

std::optional<int64_t> Deliveries::next_offset(int64_t from) const {
    if (!start_is_stored_) return std::nullopt;
    for (const auto& [first, run] : runs_) {
        if (run.last >= from && is_free(run)) return std::max(first, from);
    }
    if (free_locks() <= 0 || from > end_) return std::nullopt;
    return end_;
}

/// How many records of the run may be added. Records that have failed often leave in ever smaller
/// portions, and alone at last, so that one bad record does not take its neighbours to the limit.
int64_t Deliveries::allowance(const Run& run, const Budget& budget, Acquisition& out) const {
    const int limit = rules_.delivery_limit;
    const int threshold = std::max(2, (limit + 1) / 2);
    const bool is_suspect = run.deliveries >= threshold;
    const bool is_last_try = is_suspect && run.deliveries >= limit - 1;
    if (out.ranges.empty()) {
        if (is_last_try) {
            out.suspects_left = 1;
        } else if (is_suspect) {
            out.suspects_left =
                std::max<int64_t>(1, run.delivered_with >> (run.deliveries - threshold + 1));
        }
    } else if (is_last_try || is_suspect != out.suspects_left.has_value()) {
        return 0;
    }
    return std::min(out.suspects_left.value_or(INT64_MAX),
                    budget.exact ? budget.records : INT64_MAX);
}

/// Locks the free records from out.next to `last`. False: there were none.
bool Deliveries::acquire(Instant now, Holder holder, int64_t last, Budget& budget,
                         Acquisition& out) {
    bool any = false;
    for (auto at = run_at(out.next); at != runs_.end() && at->first <= last; ++at) {
        if (!is_free(at->second)) continue;
        const int64_t first = std::max(at->first, out.next);
        const int64_t count = std::min(std::min(at->second.last, last) - first + 1,
                                       allowance(at->second, budget, out));
        if (count <= 0) {
            out.is_complete = true;
            break;
        }
        at = isolate(at, first, first + count - 1);
        Run& run = at->second;
        run.state = RecordState::Acquired;
        run.holder = holder;
        run.locked_until = now + rules_.lock;
        next_expiry_ = std::min(next_expiry_, run.locked_until);
        const int16_t deliveries = ++run.deliveries;
        budget.records -= count;
        if (out.suspects_left) *out.suspects_left -= count;
        counts_.delivered += static_cast<uint64_t>(count);
        if (deliveries > 1) counts_.redelivered += static_cast<uint64_t>(count);

        const AcquiredRange* before = out.ranges.empty() ? nullptr : &out.ranges.back();
        const bool joins = before != nullptr && before->last + 1 == first &&
                           before->deliveries == deliveries && first != out.first_new &&
                           (any || budget.exact || first - before->first < budget.batch_size);
        if (joins) {
            out.ranges.back().last = std::prev(at)->second.last = run.last;
            at = std::prev(runs_.erase(at));
        } else {
            out.ranges.push_back({first, run.last, deliveries});
        }
        if (deliveries == 1) at->second.delivered_with = length(*at);
        any = true;
    }
    return any;
}

std::vector<LogBatch> Deliveries::on_fetch(Instant now, Holder holder,
                                           std::span<const LogBatch> batches, Budget& budget,
                                           Acquisition& out) {
    std::vector<LogBatch> needed;
    const std::optional<int64_t> from = next_offset(out.next);
    if (!from) return needed;
    if (out.ranges.empty()) out.first_new = end_;
    out.next = *from;
    int64_t unused = free_locks();
    bool skipped = false;
    for (const LogBatch& batch : batches) {
        const bool fits = budget.is_untouched || batch.bytes <= budget.bytes;
        out.is_complete |= !fits || budget.is_spent() || (out.next >= end_ && unused <= 0);
        if (out.is_complete) break;
        skipped |= skip(out.next, batch.deliverable ? batch.first - 1 : batch.last);
        if (unused > 0 && batch.last >= end_) {
            const int64_t added = std::min(batch.last - end_ + 1, unused + kLocksOvershootMax);
            extend(end_ + added - 1);
            unused -= added;
        }
        if (acquire(now, holder, batch.last, budget, out)) {
            needed.push_back(batch);
            budget.bytes -= batch.bytes;
            budget.is_untouched = false;
        }
        out.next = batch.last + 1;
    }
    out.is_complete |= budget.is_spent();
    if (skipped && (needed.empty() || in_flight() >= rules_.locks_max)) advance();
    if (!overtakes_ && free_locks() <= 0)
        overtake_at_ = std::min(overtake_at_, now + kOvertakeAfter);
    // No acknowledgement will follow that corrects the group's lag.
    if (skipped && out.ranges.empty()) ++revision_;
    check_invariants();
    return needed;
}

void Deliveries::on_undelivered(Holder holder, std::span<const AcquiredRange> ranges) {
    for (const AcquiredRange& range : ranges) {
        change_runs(
            range.first, range.last,
            [&](const Run& run) {
                return run.holder == holder && run.deliveries == range.deliveries;
            },
            [this](Run& run, uint64_t count) {
                run.state = RecordState::Available;
                run.holder = 0;
                counts_.delivered -= count;
                if (--run.deliveries > 0) counts_.redelivered -= count;
            });
    }
    check_invariants();
}

bool Deliveries::on_log_start(int64_t offset, bool log_is_empty) {
    if (!skip(start_, offset - 1)) return false;
    advance();
    if (log_is_empty) ++revision_;  // for the group's lag
    check_invariants();
    return true;
}

// --- the end of a lock

void Deliveries::decide(Run& run, RecordState state) {
    run.state = state;
    run.holder = 0;
    run.revision = ++revision_;
}

void Deliveries::discard(Run& run) {
    decide(run, rules_.has_dead_letter_topic ? RecordState::Archiving : RecordState::Archived);
}

void Deliveries::release(Run& run) {
    if (run.deliveries >= rules_.delivery_limit) return discard(run);
    decide(run, RecordState::Available);
}

AckOutcome Deliveries::check(Holder holder, const AckBatch& batch) {
    constexpr ErrorCode kWrongState = ErrorCode::InvalidRecordState;
    if (batch.last >= end_) {
        return {runs_.empty() ? kWrongState : ErrorCode::InvalidRequest,
                "The offsets have not been delivered."};
    }
    for (auto run = run_at(batch.first); run != runs_.end() && run->first <= batch.last; ++run) {
        if (run->second.holder == holder) continue;
        return {kWrongState, run->second.state == RecordState::Acquired
                                 ? "Another member has acquired the record."
                                 : "The record is not acquired. Its lock may have expired."};
    }
    constexpr auto kRenew = static_cast<int8_t>(AckType::Renew);
    if (!rules_.may_renew && std::ranges::find(batch.types, kRenew) != batch.types.end()) {
        return {kWrongState, "The group has share.renew.acknowledge.enable=false."};
    }
    return {};
}

void Deliveries::apply(Instant now, int64_t first, int64_t last, AckType type) {
    change_runs(first, last, kEveryRun, [&](Run& run, uint64_t count) {
        switch (type) {
            case AckType::Gap: return decide(run, RecordState::Archived);
            case AckType::Accept:
                counts_.accepted += count;
                return decide(run, RecordState::Acknowledged);
            case AckType::Release: counts_.released += count; return release(run);
            case AckType::Reject:
                counts_.rejected += count;
                run.rejected = true;
                return discard(run);
            case AckType::Renew:
                counts_.renewed += count;
                run.locked_until = now + rules_.lock;
                next_expiry_ = std::min(next_expiry_, run.locked_until);
        }
    });
}

AckOutcome Deliveries::on_acknowledge(Instant now, Holder holder,
                                      std::span<const AckBatch> batches) {
    std::optional<int64_t> previous;
    for (const AckBatch& batch : batches) {
        if (batch.last < start_) continue;
        if (batch.first == previous) {
            return {ErrorCode::InvalidRecordState, "An offset is acknowledged twice."};
        }
        const AckOutcome refusal = check(holder, batch);
        if (refusal.error != ErrorCode::None) return refusal;
        previous = batch.last;
    }
    const uint64_t before = revision_;
    // A late acknowledgement of a skipped record waits until the start offset is stored. The next
    // leader may not have compacted that record.
    if (!batches.empty() && batches.front().first < std::min(start_, skipped_end_)) ++revision_;
    for (const AckBatch& batch : batches) {
        int64_t first = batch.first;
        for (size_t i = 1; i < batch.types.size(); ++i) {
            if (batch.types[i] == batch.types[i - 1]) continue;
            const int64_t next = batch.first + static_cast<int64_t>(i);
            apply(now, first, next - 1, static_cast<AckType>(batch.types[i - 1]));
            first = next;
        }
        apply(now, first, batch.last, static_cast<AckType>(batch.types.back()));
    }
    check_invariants();
    return {ErrorCode::None, nullptr, revision_ == before ? 0 : revision_};
}

void Deliveries::on_session_end(Holder holder) {
    for (auto& [first, run] : runs_) {
        if (run.holder == holder) release(run);
    }
    check_invariants();
}

void Deliveries::on_tick(Instant now) {
    if (now >= overtake_at_) {
        overtakes_ = true;
        overtake_at_ = Instant::never();
    }
    if (now < next_expiry_) return;
    next_expiry_ = Instant::never();
    for (auto& entry : runs_) {
        Run& run = entry.second;
        if (run.state != RecordState::Acquired) continue;
        if (run.locked_until > now) {
            next_expiry_ = std::min(next_expiry_, run.locked_until);
        } else {
            counts_.lock_timeouts += static_cast<uint64_t>(length(entry));
            release(run);
        }
    }
    check_invariants();
}

// --- writes

std::optional<StoredState> Deliveries::next_write() const {
    if (revision_ == stored_revision_) return std::nullopt;
    StoredState write;
    write.start = start_;
    int64_t complete = 0;
    for (const auto& [first, run] : runs_) {
        if (is_final(run.state)) complete += run.last - first + 1;
        if (!is_stored(run)) write.batches.push_back({first, run.last, run.state, run.deliveries});
    }
    write.complete = static_cast<int32_t>(std::min<int64_t>(complete, INT32_MAX));
    return write;
}

void Deliveries::on_stored(uint64_t revision) {
    stored_revision_ = revision;
    start_is_stored_ = true;
    advance();
    check_invariants();
}

std::vector<DeadLetters> Deliveries::dead_letters(int64_t records_max) const {
    std::vector<DeadLetters> letters;
    for (const auto& [first, run] : runs_) {
        if (run.state != RecordState::Archiving || !is_stored(run)) continue;
        const int64_t count = std::min(run.last - first + 1, records_max);
        letters.push_back({{first, first + count - 1, run.deliveries}, run.rejected});
        records_max -= count;
        if (records_max == 0) break;
    }
    return letters;
}

void Deliveries::on_dead_letters_done(std::span<const DeadLetters> letters, bool written) {
    for (const DeadLetters& some : letters) {
        change_runs(some.range.first, some.range.last, kEveryRun, [&](Run& run, uint64_t count) {
            (written ? counts_.dead_letters : counts_.dead_letter_failures) += count;
            decide(run, RecordState::Archived);
        });
    }
    check_invariants();
}

}  // namespace millrace::share
