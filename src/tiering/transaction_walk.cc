// src/tiering/transaction_walk.cc: pairs transactional batches with their markers.
#include "millrace/tiering/transaction_walk.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace millrace::tiering {

Status TransactionWalk::add(std::span<const TransactionStep> steps, Offset until) {
    if (producers_.size() + aborts_.size() > kEntriesMax) {
        return {Errc::Unsupported,
                fmt::format("it has more than {} producers and aborted transactions", kEntriesMax)};
    }
    for (const TransactionStep& step : steps)
        add(step);
    next_ = until;
    return {};
}

void TransactionWalk::add(const TransactionStep& step) {
    const bool is_marker = step.kind != TransactionStep::Kind::Batch;
    if (step.offset >= upper_ && !(is_marker && producers_.contains(step.producer))) return;
    Producer& producer = producers_[step.producer];
    if (!is_marker) {
        if (producer.open_from == kNoOffset) open_.insert(producer.open_from = step.offset);
        return;
    }
    const Offset first = std::exchange(producer.open_from, kNoOffset);
    const bool had_marker = std::exchange(producer.has_marker, true);
    open_.erase(first);
    if (step.kind != TransactionStep::Kind::Abort) return;
    if (!had_marker) producer.first_abort = step.offset;
    if (first != kNoOffset) aborts_.push_back({{step.producer, first}, step.offset});
}

bool TransactionWalk::has_decided(Offset offset) const {
    return next_ >= std::min(offset, upper_) && (open_.empty() || *open_.begin() >= offset);
}

std::vector<RemoteAbort> TransactionWalk::aborts(std::span<const RemoteAbort> indexed) const {
    std::vector<RemoteAbort> all = aborts_;
    for (const RemoteAbort& listed : indexed) {
        if (listed.transaction.first_offset >= start_) continue;
        const auto producer = producers_.find(listed.transaction.producer_id);
        if (producer == producers_.end()) {
            all.push_back(listed);
            continue;
        }
        if (producer->second.first_abort != listed.marker) continue;
        const auto same =
            std::ranges::lower_bound(aborts_, listed.marker, {}, &RemoteAbort::marker);
        if (same != aborts_.end() && same->marker == listed.marker) {
            all[static_cast<size_t>(same - aborts_.begin())] = listed;
        } else {
            all.push_back(listed);
        }
    }
    return all;
}

}  // namespace millrace::tiering
