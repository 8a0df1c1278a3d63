// src/services/tier/tier_continuations.cc: the driver of tiering/continuation.h.
#include "services/tier/tier_continuations.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/env/clock.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/tiering/continuation.h"
#include "services/tier/tier_ask.h"

namespace millrace::services {
namespace {

const char* shortness_of(const TierReplica& replica) {
    return replica.state.log_end == Offset(0) ? "empty" : "shorter than the store";
}

std::string give_up_command(const TierReplica& replica, std::pair<Offset, Offset> offsets) {
    return fmt::format("millrace log give-up {} --partition {} --first {} --last {}",
                       replica.name.topic, replica.name.index.value, offsets.first.value,
                       offsets.second.value);
}

bool awaits_catalog(const TierReplica* replica) {
    return replica != nullptr && replica->state.awaits_store && !replica->ready &&
           replica->state.log_end > Offset(0);
}

}  // namespace

std::string TierContinuations::problem_of(const tiering::PartitionId& id) const {
    if (const TierReplica* replica = context_.replica(id); awaits_catalog(replica)) {
        const Offset end = replica->state.log_end;
        return fmt::format(
            "the leader waits for {}, because the store may have later records: {}. To risk using "
            "their offsets again: {}",
            tiering::kMetadataTopic, context_.why_not_ready(*replica),
            give_up_command(*replica, {end, end}));
    }
    const auto found = attempts_.find(id);
    if (found == attempts_.end()) return {};
    const bool asks_store = found->second.needs_listing || found->second.timer.is_armed();
    return found->second.problem.empty() && asks_store
               ? "the leader compares its log with the store"
               : found->second.problem;
}

void TierContinuations::on_replica(const TierReplica& replica) {
    const tiering::PartitionId id = replica.name.id();
    // That topic may never be created, and it would have no records.
    const bool has_no_catalog = awaits_catalog(&replica) && context_.shard().image().topics.find(
                                                                tiering::kMetadataTopic) == nullptr;
    if (!replica.state.awaits_store || (!replica.ready && !has_no_catalog))
        return on_replica_gone(id);
    const LeaderEpoch epoch = replica.state.leader_epoch;
    if (const auto known = attempts_.find(id); known != attempts_.end()) {
        if (known->second.leader_epoch == epoch) return;
        attempts_.erase(known);
    }
    Attempt& attempt = attempts_.try_emplace(id, epoch).first->second;
    attempt.needs_listing = replica.ready && has_only_catalog(context_.shard(), id);
    list(id);
}

void TierContinuations::list(const tiering::PartitionId& id) {
    Attempt& attempt = attempts_.at(id);
    if (!attempt.needs_listing) return find(id);
    unrecorded_.search_later_segments(
        id, [this, id, alive = attempt.alive.watch()](TierUnrecorded::Listing listing) {
            if (!alive) return;
            Attempt& same = attempts_.at(id);
            if (listing == TierUnrecorded::Listing::Complete) same.needs_listing = false;
            if (listing == TierUnrecorded::Listing::Interrupted) same.has_seen_unrecorded = true;
            if (!same.needs_listing || !same.has_seen_unrecorded) return find(id);
            const TierReplica& replica = *context_.replica(id);
            const Offset end = replica.state.log_end;
            same.problem =
                "the leader cannot read objects that may have later records. To risk using their "
                "offsets again: " +
                give_up_command(replica, {end, end});
            look_again(id);
        });
}

void TierContinuations::find(const tiering::PartitionId& id) {
    Attempt& attempt = attempts_.at(id);
    const TierReplica& replica = *context_.replica(id);
    const tiering::Catalog& catalog = *replica.catalog;
    const auto is_ahead = [&](const tiering::RemoteSegment& segment) {
        return tiering::is_ahead(segment, replica.lineage(), replica.state.high_watermark);
    };
    if (catalog.open_mark() && std::ranges::any_of(catalog.segments(), is_ahead))
        return retry(id, "a switch-off of tiering is not decided yet");
    const tiering::RemoteSegment* last =
        tiering::segment_to_continue(catalog, attempt.leader_epoch);
    if (last == nullptr || !is_ahead(*last)) {
        // Otherwise an outage of the store would stop the producers after each crash.
        if (attempt.needs_listing) {
            log_warn(kLeadingLog,
                     "{}: the store cannot be listed, so only {} confirms the log's end",
                     replica.name.to_string(), tiering::kMetadataTopic);
            unrecorded_.search_afterwards(replica);
        }
        return begin(id, std::nullopt);
    }
    if (attempt.needs_listing) return retry(id, "the store cannot be listed");
    // The stored high watermark may be old. All records of the store's last epoch were committed.
    const bool is_prefix = tiering::epoch_at(replica.state.epochs, replica.state.log_end - 1) ==
                           tiering::last_epoch_of(*last);
    const Offset committed = is_prefix ? replica.state.log_end : replica.state.high_watermark;
    const auto [is_checked, unstored] =
        presence_.check_local_log(id, replica.lineage(), {replica.state.local_start, committed});
    if (!is_checked && !attempt.drops_unstored) return look_again(id);
    if (unstored && !attempt.drops_unstored) {
        attempt.unstored = {*unstored, committed - 1};
        return retry(
            id, fmt::format("the store does not give offset {}, which this log has. Recover its "
                            "objects, or set the log aside: {}",
                            unstored->value, give_up_command(replica, *attempt.unstored)));
    }
    attempt.unstored.reset();
    attempt.lost.reset();
    if (last->missing) attempt.lost = {last->start, last->end};
    if (!last->missing ||
        (attempt.derivation && attempt.derivation->beginning.offset != last->end + 1))
        attempt.derivation.reset();
    if (last->missing && !attempt.derivation) {
        attempt.derivation = {tiering::continued_log(
            catalog, tiering::recorded_epochs(catalog, *last), last->end + 1)};
    }
    if (attempt.derivation && attempt.is_given_up) {
        tiering::LogBeginning beginning = attempt.derivation->beginning;
        // An earlier snapshot has transactions that were committed later, and they would be
        // aborted.
        beginning.producer_snapshot = {};
        return begin(id, std::move(beginning));
    }
    read_snapshot(id, *last);
}

bool TierContinuations::give_up(const tiering::PartitionId& id, Offset first, Offset last) {
    if (const TierReplica* replica = context_.replica(id);
        awaits_catalog(replica) && first == replica->state.log_end && first == last) {
        log_warn(kLeadingLog, "{}: any remote records from offset {} on are given up",
                 replica->name.to_string(), first.value);
        attempts_.try_emplace(id, replica->state.leader_epoch);
        begin(id, std::nullopt);
        return true;
    }
    const auto found = attempts_.find(id);
    if (found == attempts_.end()) return false;
    Attempt& attempt = found->second;
    if (attempt.needs_listing && attempt.has_seen_unrecorded && first == last &&
        first == context_.replica(id)->state.log_end) {
        attempt.needs_listing = false;
        return true;
    }
    if (attempt.unstored == std::pair(first, last)) {
        attempt.drops_unstored = true;
        return true;
    }
    if (attempt.lost != std::pair(first, last)) return false;
    log_warn(kLeadingLog, "{}: the producer state at offset {} is given up",
             context_.replica(id)->name.to_string(), last.value + 1);
    attempt.is_given_up = true;
    return true;
}

void TierContinuations::read_snapshot(const tiering::PartitionId& id,
                                      const tiering::RemoteSegment& segment) {
    auto on_answer = [this, id, end = segment.end, is_missing = segment.missing,
                      alive = attempts_.at(id).alive.watch()](broker::ReplicaStart found) {
        if (!alive) return;
        const std::optional<Derivation>& derivation = attempts_.at(id).derivation;
        if (found.error == ErrorCode::None) return on_found(id, std::move(found));
        if (!is_missing || !derivation) return retry(id, found.reason);
        derivation->next == kNoOffset ? derive_from_before(id, end) : read_batches(id);
    };
    reads_.find_replica_start(
        {id.topic_id, id.index, segment.end, tiering::last_epoch_of(segment), {}, segment.missing},
        Reply<broker::ReplicaStart>(std::move(on_answer)));
}

void TierContinuations::derive_from_before(const tiering::PartitionId& id, Offset end) {
    Derivation& derivation = *attempts_.at(id).derivation;
    const tiering::LogBeginning& beginning = derivation.beginning;
    const tiering::RemoteSegment* before = tiering::segment_before(
        *context_.replica(id)->catalog, end, {beginning.epochs, beginning.offset});
    if (before != nullptr) return read_snapshot(id, *before);
    derivation.next = std::max(beginning.log_start, Offset(0));
    read_batches(id);
}

void TierContinuations::read_batches(const tiering::PartitionId& id) {
    Attempt& attempt = attempts_.at(id);
    const auto& [beginning, next] = *attempt.derivation;
    if (next >= beginning.offset) return begin(id, beginning);
    broker::RemoteFetch fetch;
    broker::RemoteRead& read = fetch.reads.emplace_back();
    read.span = {id.topic_id,          id.index,         next,
                 beginning.offset,     beginning.offset, beginning.offset,
                 attempt.leader_epoch, beginning.epochs};
    fetch.max_bytes = read.max_bytes = kReadBytes;
    fetch.deadline = context_.shard().env().clock.now() + kReadTimeout;
    fetch.deadline_with_records = fetch.deadline;
    using Answers = std::vector<broker::RemoteRecords>;
    reads_.fetch(std::move(fetch),
                 Reply<Answers>([this, id, alive = attempt.alive.watch()](const Answers& answers) {
                     if (alive) on_batches(id, answers.at(0));
                 }));
}

void TierContinuations::on_batches(const tiering::PartitionId& id,
                                   const broker::RemoteRecords& read) {
    Attempt& attempt = attempts_.at(id);
    Derivation& derivation = *attempt.derivation;
    const Result<Buffer> batches = read.records.flatten();
    Offset end = derivation.next;
    for (record::BatchIterator walk(batches.ok() ? batches->view() : ByteView()); walk.next();)
        end = walk.header().next_offset();
    if (read.error != ErrorCode::None || end <= derivation.next) {
        return retry(id, fmt::format("the producer state needs the batches from offset {}, which "
                                     "cannot be read. Recover the objects, or let its open "
                                     "transactions count as committed: {}",
                                     derivation.next.value,
                                     give_up_command(*context_.replica(id), *attempt.lost)));
    }
    Buffer& snapshot = derivation.beginning.producer_snapshot;
    Result<Buffer> replayed = tiering::replay_producers(snapshot.view(), batches->view());
    if (!replayed.ok()) {
        attempt.derivation.reset();
        return retry(id, replayed.status().message());
    }
    snapshot = *std::move(replayed);
    derivation.next = end;
    read_batches(id);
}

void TierContinuations::on_found(const tiering::PartitionId& id, broker::ReplicaStart found) {
    if (auto& derivation = attempts_.at(id).derivation;
        derivation && found.end < derivation->beginning.offset) {
        derivation->beginning.producer_snapshot = std::move(found.producer_snapshot);
        derivation->next = found.end;
        return read_batches(id);
    }
    const auto epochs = tiering::LeaderEpochs::from_text(found.epoch_checkpoint.text());
    if (!epochs.ok()) return retry(id, epochs.status().message());
    tiering::LogBeginning beginning =
        tiering::continued_log(*context_.replica(id)->catalog, epochs->entries(), found.end);
    beginning.producer_snapshot = std::move(found.producer_snapshot);
    begin(id, std::move(beginning));
}

void TierContinuations::begin(const tiering::PartitionId& id,
                              std::optional<tiering::LogBeginning> beginning) {
    Attempt& attempt = attempts_.at(id);
    if (beginning) {
        log_warn(kLeadingLog,
                 "{}: the leader's log is {}; it continues at offset {}, after the remote segments",
                 context_.replica(id)->name.to_string(), shortness_of(*context_.replica(id)),
                 beginning->offset.value);
    }
    broker::ContinueLogs::Part part;
    part.leader_epoch = attempt.leader_epoch;
    part.beginning = std::move(beginning);
    ask_tier_replica<broker::ContinueLogs>(context_.shard(), id, std::move(part),
                                           attempt.alive.watch(),
                                           [this, id](const broker::ContinueLogs::Part& answer) {
                                               if (answer.error != ErrorCode::None)
                                                   retry(id, error_code_name(answer.error));
                                           });
}

void TierContinuations::retry(const tiering::PartitionId& id, const std::string& problem) {
    Attempt& attempt = attempts_.at(id);
    const std::string text =
        fmt::format("the leader's log is {}, and cannot continue after the remote segments: {}",
                    shortness_of(*context_.replica(id)), problem);
    if (std::exchange(attempt.problem, text).empty()) {
        log_warn(kLeadingLog, "{}: {}", context_.replica(id)->name.to_string(), text);
    }
    look_again(id);
}

void TierContinuations::look_again(const tiering::PartitionId& id) {
    attempts_.at(id).timer.arm_if_earlier(context_.shard().env().timers,
                                          context_.shard().env().clock.now() + kRetryDelay,
                                          [this, id] { list(id); });
}

}  // namespace millrace::services
