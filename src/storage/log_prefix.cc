// src/storage/log_prefix.cc: reads a log's prefix, and finds what one has and another lacks.
#include "millrace/storage/log_prefix.h"

#include <algorithm>

#include "storage/log_state.h"

namespace millrace::storage {
namespace {

template <class Entry>
void list_highest(std::map<ProducerId, Entry>& list, ProducerId id, const Entry& entry) {
    list.emplace(id, entry);
    if (list.size() > LogPrefix::kEntriesMax) list.erase(list.begin());
}

template <class Entry>
bool would_list(const std::map<ProducerId, Entry>& list, ProducerId id) {
    return list.size() < LogPrefix::kEntriesMax || id >= list.begin()->first;
}

/// The first offset that `one` hides from read_committed consumers, and `other` does not.
Offset first_unhidden(const LogPrefix& one, const LogPrefix& other) {
    Offset first = kOffsetMax;
    if (one.end < other.end) return first;
    const bool may_have_marker = other.last_epoch != one.last_epoch || other.log_end > one.log_end;
    for (const auto& [id, hidden] : one.transactions) {
        // A replica that began within a transaction does not know its first batch.
        if (hidden.first < std::max(one.log_start, other.log_start) || hidden.first >= other.end ||
            (!hidden.is_aborted && may_have_marker) || !would_list(other.transactions, id))
            continue;
        const auto same = other.transactions.find(id);
        if (same == other.transactions.end() || same->second.first > hidden.first)
            first = std::min(first, hidden.first);
    }
    return first;
}

std::optional<Offset> forgotten_batch(const LogPrefix& one, const LogPrefix& other) {
    for (const auto& [id, producer] : one.producers) {
        if (producer.last == kNoOffset || producer.last >= other.end ||
            producer.written <= other.expired_before || !would_list(other.producers, id))
            continue;
        // A new producer epoch has no batch yet.
        const auto same = other.producers.find(id);
        if (same == other.producers.end() ||
            (same->second.last != kNoOffset && same->second.last < producer.last))
            return producer.last;
    }
    return std::nullopt;
}

}  // namespace

Result<LogPrefix> describe_prefix(Log& log, Offset end, WallMs now, MissingBytes* missing) {
    const Log::State& s = log.state();
    if (end > s.log_end) return Status(Errc::Busy, "the replica is behind");
    LogPrefix prefix{.end = std::max(end, s.local_start),
                     .log_start = s.log_start,
                     .log_end = s.log_end,
                     .last_epoch = s.epochs.epoch_at(s.log_end - 1).value_or(kNoLeaderEpoch),
                     .expired_before = {now.value - s.config->producer_id_expiration_ms}};
    const auto& mark = s.markers.start();
    if ((mark && mark->is_ordered) ||
        s.segments[s.segment_index(s.log_start)]->base() < s.log_start)
        prefix.start_cause = LogPrefix::StartCause::Order;
    if (prefix.end > s.log_start) {
        MILLRACE_TRY_ASSIGN(const auto aborted,
                            log.aborted_transactions(prefix.end, prefix.end, missing));
        for (const AbortedTransaction& one : aborted)
            list_highest(prefix.transactions, one.producer_id, {one.first_offset, true});
    }
    if (!s.producers) return prefix;
    for (const auto& [id, entry] : s.producers->producers()) {
        list_highest(prefix.producers, id, {entry.last_offset(), entry.last_timestamp});
        if (entry.has_transaction() && entry.current_txn_first_offset < prefix.end)
            list_highest(prefix.transactions, id, {entry.current_txn_first_offset, false});
    }
    return prefix;
}

void PrefixRounds::on_round(std::span<const Answer> answers) {
    MILLRACE_ASSERT(!done() && answers.size() > 1, "replicas were asked");
    const bool is_first = ends_.extract(ends_.begin()).value() == Offset(0);
    const LogPrefix& leader = answers.front().prefix;
    for (const auto& [id, follower] : answers.subspan(1)) {
        const Offset first =
            std::min(first_unhidden(leader, follower), first_unhidden(follower, leader));
        const Offset later = std::max(leader.end, follower.end);
        if (first != kOffsetMax) {
            if (transactions_.replicas.empty() || first < transactions_.offsets.begin)
                transactions_.offsets = {first, later};
            transactions_.replicas.push_back(id);
        }
        // The replica with more local segments has not yet told of the other's first one.
        if (is_first && leader.end != follower.end &&
            later > std::max({leader.log_start, follower.log_start, Offset(0)}))
            ends_.insert(later);
        if (const auto batch = forgotten_batch(leader, follower)) lacking_producers_[id] = *batch;
        if (const auto batch = forgotten_batch(follower, leader))
            lacking_producers_[answers.front().replica] = *batch;
    }
    if (is_first) compare_starts(answers);
    if (!transactions_.replicas.empty()) ends_.clear();
}

bool PrefixRounds::is_start_wrong(Expiry expiry) const {
    if (expiry == Expiry::Never && later_start_.replicas.size() > 1) return true;
    return is_start_wrong_ && expiry != Expiry::Remote;
}

void PrefixRounds::compare_starts(std::span<const Answer> answers) {
    using Cause = LogPrefix::StartCause;
    const Offset begin = answers.front().prefix.log_start;
    for (const auto& [id, follower] : answers.subspan(1)) {
        Finding found{{begin, follower.log_start}};
        for (const Answer& other : answers) {
            if (other.prefix.log_start >= follower.log_start)
                found.replicas.push_back(other.replica);
        }
        // A former leader may be alone with an order that was never acknowledged. Only another
        // follower can show that.
        const bool is_outvoted = found.replicas.size() == 1 && answers.size() > 2;
        const bool is_wrong = follower.start_cause == Cause::Unknown ||
                              (follower.start_cause == Cause::Order && !is_outvoted);
        if (found.offsets.empty() || std::pair(is_wrong, found.offsets.end) <
                                         std::pair(is_start_wrong_, later_start_.offsets.end))
            continue;
        later_start_ = std::move(found);
        is_start_wrong_ = is_wrong;
    }
}

}  // namespace millrace::storage
