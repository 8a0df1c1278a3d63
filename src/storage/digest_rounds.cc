// src/storage/digest_rounds.cc: what one round settles, and the goal of the next.
#include "millrace/storage/digest_rounds.h"

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"

namespace millrace::storage {
namespace {
constexpr int kDifferingRounds = 3;
}  // namespace

DigestRounds::DigestRounds(const DigestGoal& whole, int rounds_max)
    : goal_(whole), rounds_left_(rounds_max), offsets_(whole.offsets) {
    left_.add(whole.offsets);
    if (!whole.is_valid()) verdict_ = whole.offsets.empty() ? Verdict::Same : Verdict::Undecided;
}

void DigestRounds::on_round(std::span<const Answer> answers) {
    MILLRACE_ASSERT(verdict_ == Verdict::Running && answers.size() > 1, "replicas were asked");
    Offset start = kOffsetMax;
    for (const Answer& follower : answers.subspan(1))
        start = std::min(start, follower.digest.covered.begin);
    start = std::max(start, answers.front().digest.covered.begin);
    if (start > goal_.offsets.begin) offsets_.begin = start;
    left_.remove({Offset(0), offsets_.begin});
    Offset narrowed = compare(answers);
    const auto may_be_cleaned = [](const Answer& one) { return one.digest.may_be_cleaned; };
    if (sightings_ > 0 && !goal_.by_key && std::ranges::any_of(answers, may_be_cleaned)) {
        goal_.by_key = true;
        verdict_if_equal_ = Verdict::SameByKey;
        // A value in equal batches may have its tombstone on only one replica.
        left_.add(offsets_);
        settled_ = {};
        sightings_ = 0;
        differing_end_ = Offset(0);
        narrowed = kOffsetMax;
    }
    if (sightings_ == kDifferingRounds) {
        offsets_ = {sighted_, differing_end_};
        verdict_ = Verdict::Different;
    } else if (left_.empty()) {
        verdict_ = verdict_if_equal_;
    } else {
        // A cleaner may have made many buckets differ, and one round can settle them together.
        goal_.offsets = {left_.all().front().begin, left_.all().back().end};
        if (narrowed > goal_.offsets.begin)
            goal_.offsets.end = std::min(goal_.offsets.end, narrowed);
        for (const Answer& answer : answers)
            goal_.end = goal_.by_key ? std::max(goal_.end, answer.log_end) : goal_.end;
        if (--rounds_left_ == 0 || !goal_.is_valid()) verdict_ = Verdict::Undecided;
    }
}

Offset DigestRounds::compare(std::span<const Answer> answers) {
    Offset covered_end = answers.front().digest.covered.end;
    Offset first = kOffsetMax;
    differing_.clear();
    OffsetRanges settled;
    settled.add(goal_.offsets);
    for (const Answer& other : answers.subspan(1)) {
        DigestMatch match = match_digests(answers.front().digest, other.digest);
        for (const OffsetRange& range : settled_.all())
            match.differing.remove(range);
        // A replica has no say about the offsets before its local log.
        const Offset from = other.digest.covered.begin;
        settled.remove({from, match.compared.begin});
        settled.remove({std::max(from, match.compared.end), kOffsetMax});
        covered_end = std::min(covered_end, other.digest.covered.end);
        for (const OffsetRange& range : match.differing.all())
            settled.remove(range);
        const auto found = match.differing.next(offsets_.begin);
        if (!found) continue;
        const Offset begin = std::max(found->begin, offsets_.begin);
        if (begin < first) differing_.clear();
        first = std::min(first, begin);
        if (begin == first) differing_.push_back(other.replica);
        differing_end_ = std::max(differing_end_, match.differing.all().back().end);
    }
    for (const OffsetRange& range : settled.all()) {
        left_.remove(range);
        settled_.add(range);
    }
    const int64_t width = int64_t{1} << goal_.bucket_bits();
    const bool is_sighted = width == 1 && !left_.empty() && first == left_.all().front().begin;
    if (std::exchange(sighted_, first) != first || !is_sighted) sightings_ = 0;
    sightings_ += is_sighted ? 1 : 0;
    if (first == kOffsetMax) {
        // A local start or the limit of keys may have left a part of a bucket.
        const bool has_edge = !left_.empty() && left_.all().front().begin < covered_end &&
                              (settled.empty() || covered_end == goal_.offsets.end);
        return has_edge ? std::min(covered_end, left_.all().front().end) : kOffsetMax;
    }
    const Offset bucket_end((first.value / width + 1) * width);
    return left_.empty() ? bucket_end : std::min(bucket_end, left_.all().front().end);
}

}  // namespace millrace::storage
