// src/broker/partition_read.cc: what a partition answers to Fetch and ListOffsets.
#include <algorithm>
#include <utility>

#include "broker/follow_rules.h"
#include "broker/remote_reads.h"
#include "millrace/base/log.h"
#include "millrace/broker/partition.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"
#include "millrace/replication/replica_selector.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/presumed_gaps.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"partition"};
// Special timestamps of ListOffsets.
constexpr int64_t kLatest = -1;
constexpr int64_t kEarliest = -2;
constexpr int64_t kMaxTimestamp = -3;
constexpr int64_t kEarliestLocal = -4;
constexpr int64_t kLatestTiered = -5;
constexpr int64_t kEarliestPendingUpload = -6;
constexpr NodeId kConsumer{-1};
/// A new leader hears of what was committed before it with its followers' first Fetch, milliseconds
/// later on an idle machine. Where none comes, readers of other partitions are not held up for longer.
constexpr Duration kInheritedWatermarkMax = seconds(2);
}  // namespace

[[gnu::cold, gnu::noinline]] ReadExtras& PartitionRead::add_extras() {
    if (!extras) extras = std::make_unique<ReadExtras>();
    return *extras;
}

Offset Partition::upper_bound(const PartitionFetch& fetch) const {
    if (fetch.replica.value >= 0) return log_->log_end_offset();
    return fetch.read_committed ? log_->last_stable_offset() : high_watermark();
}

[[gnu::noinline]] bool Partition::confirms_epoch_end(Offset end) {
    const Result<bool> confirmed = storage::confirm_epoch_end(*log_, end);
    if (!confirmed.ok()) fail(confirmed.status());
    return confirmed.ok() && *confirmed;
}

std::optional<storage::EpochEnd> Partition::divergence(const PartitionFetch& fetch,
                                                       PartitionRead& result) {
    ErrorCode& error = result.error;
    const LeaderEpoch epoch(fetch.last_fetched_epoch);
    storage::EpochEnd end =
        fetch.replica.value >= 0 ? log_->end_offset_for_copy(epoch) : log_->end_offset_for(epoch);
    if (end.epoch == kNoLeaderEpoch || end.end_offset == kNoOffset ||
        fetch.fetch_offset < log_->log_start_offset().value) {
        error = ErrorCode::OffsetOutOfRange;
        return std::nullopt;
    }
    // If the logs seem to agree, the read itself checks the epochs of the batches at the fetch offset.
    const bool diverges = end.epoch.value < fetch.last_fetched_epoch || end.end_offset.value < fetch.fetch_offset;
    if (diverges && (may_cut_missing(storage::damage_of(*log_).missing, log_->leader_epochs(),
                                     {epoch, Offset(fetch.fetch_offset)}, end) ||
                     !confirms_epoch_end(end.end_offset))) [[unlikely]] {
        error = ErrorCode::KafkaStorageError;
        return std::nullopt;
    }
    if (fetch.replica.value >= 0 && !leader_->in_isr(fetch.replica)) [[unlikely]] {
        // It may have the missing records, and would discard its log if it was away for long.
        if (settings_->log->cleanup_compact && !storage::damage_of(*log_).missing.empty()) {
            error = ErrorCode::KafkaStorageError;
            return std::nullopt;
        }
        const Result<Offset> certain = storage::certain_epoch_end(*log_, end.end_offset);
        if (certain.ok() && *certain < end.end_offset) result.add_extras().latest_epoch_end = end.end_offset;
        if (certain.ok()) end.end_offset = *certain;
    }
    if (end.epoch.value < fetch.last_fetched_epoch || end.end_offset.value < fetch.fetch_offset) {
        return end;
    }
    return std::nullopt;
}

/// Damage must reach neither a new replica nor the state that a service builds from its topic.
bool Partition::needs_check(const PartitionFetch& fetch) const {
    return fetch.replica.value >= 0 ? !leader_->in_isr(fetch.replica) : name_.topic.starts_with('_');
}

PartitionRead Partition::read(const PartitionFetch& fetch) {
    PartitionRead result = read_records(fetch);
    if (result.misses_bytes()) return result;
    if (fetch.replica.value >= 0) {
        const size_t bytes = result.records.size();
        traffic_.replicated_bytes_out += bytes;
        if (follower_loads_.has_fruitless() && bytes > 0 && leader_ && !leader_->in_isr(fetch.replica)) {
            follower_loads_.on_records_sent();
        }
        if (std::find(adding_.begin(), adding_.end(), fetch.replica) != adding_.end()) {
            traffic_.reassigned_bytes_out += bytes;
        }
        return result;
    }
    traffic_.fetch_requests += 1;
    traffic_.failed_fetch_requests += result.error == ErrorCode::None ? 0 : 1;
    traffic_.bytes_out += result.records.size();
    return result;
}

bool Partition::load_for_follower(NodeId follower, const storage::MissingBytes& missing) {
    if (!leader_ || leader_->in_isr(follower) || follower_loads_.is_futile()) return false;
    if (!follower_loads_.begin()) return true;
    missing.file->load_async(missing.offset, missing.size, [this, alive = alive_.watch()](const Status& loaded) {
        if (!alive) return;
        // In an event of its own, when the fetch is parked.
        host_.timers.post([this, alive, loaded] {
            if (!alive) return;
            follower_loads_.end();
            if (!loaded.ok() && !on_read_failed(loaded)) return;
            follower_watches_.notify(kWakeEveryFetch);
        });
    });
    return true;
}

PartitionRead Partition::read_records(const PartitionFetch& fetch) {
    PartitionRead result;
    result.error = check_epoch(fetch.current_leader_epoch,
                               fetch.leader_only || fetch.replica.value >= 0);
    if (result.error != ErrorCode::None) return result;
    // Sampled before the read, as Kafka does: a reader may see bytes above the watermark it is told.
    const int64_t high_watermark_now = high_watermark().value;
    const int64_t stable = log_->last_stable_offset().value;
    const int64_t start = log_->log_start_offset().value;
    // A tiered follower outside the ISR may have taken the start from ListOffsets, which explains nothing.
    if (fetch.replica.value >= 0 && fetch.log_start >= 0 &&
        (fetch.log_start < start || (tier_ && start > 0 && !leader_->in_isr(fetch.replica)))) [[unlikely]] {
        result.add_extras().witnessed_start = inherited_start();
    }
    if (fetch.last_fetched_epoch >= 0) {
        const std::optional<storage::EpochEnd> diverging = divergence(fetch, result);
        if (result.error != ErrorCode::None) return result;
        if (diverging) result.add_extras().diverging = diverging;
    }
    if (!result.diverges()) {
        storage::ReadInput input;
        input.start_offset = Offset(fetch.fetch_offset);
        input.max_bytes = static_cast<size_t>(std::max(0, fetch.max_bytes));
        input.upper_bound = upper_bound(fetch);
        input.min_one_message = fetch.min_one_message;
        input.aborted_transactions = fetch.read_committed;
        input.may_wait = fetch.may_wait;
        input.verify = needs_check(fetch);
        Result<storage::ReadOutcome> read = log_->read(input);
        if (!read.ok()) {
            fail(read.status());
            result.error = ErrorCode::KafkaStorageError;
            return result;
        }
        if (read->missing.file != nullptr) {
            result.add_extras().missing = std::move(read->missing);
            return result;
        }
        if (input.verify && fetch.replica.value >= 0 && !read->records.empty() &&
            input.start_offset < storage::damage_of(*log_).mixed_end) [[unlikely]] {
            // That replica would pass for an intact source of this one's repair. It waits if there is another.
            const bool waits = leader_->isr().size() > 1 && storage::withholds_transactions(*log_);
            const Status noted = waits ? Status{} : storage::report_mixed(*log_);
            if (!noted.ok()) fail(noted);
            if (waits || !noted.ok()) read->error = ErrorCode::KafkaStorageError;
        }
        if (read->error == ErrorCode::None && fetch.replica.value >= 0 && fetch.progress) {
            read->error = note_follower(fetch);
        }
        if (read->error != ErrorCode::None) {
            // Clients retry a storage error, and find the intact leader or the repaired log.
            result.error = read->error == ErrorCode::CorruptMessage ? ErrorCode::KafkaStorageError : read->error;
            if (result.error == ErrorCode::OffsetOutOfRange && is_tiered()) read_below_local(fetch, result);
            return result;
        }
        result.records = std::move(read->records);
        if (fetch.read_committed) result.aborted = std::move(read->aborted);
    }
    // A follower's own progress may have moved it: the sooner it knows, the shorter its log lags.
    result.high_watermark = fetch.replica.value >= 0 ? high_watermark().value : high_watermark_now;
    result.last_stable_offset = stable;
    result.log_start_offset = start;
    if (fetch.replica.value >= 0) {
        if (captured_.offset >= 0) result.add_extras().captured = captured_;
    } else if (result.records.empty() && inherits_watermark()) {
        result.end_unknown_until = led_.since + kInheritedWatermarkMax;
    }
    return result;
}

bool Partition::inherits_watermark() const {
    return leader_ != nullptr && leader_->high_watermark() < leader_->epoch_start();
}

WatchMark Partition::watch_mark(bool of_follower) const {
    WatchMark mark;
    mark.leader_epoch = leader_epoch_;
    mark.end = of_follower ? follower_told_end_ : high_watermark();
    mark.bytes = bytes_told_;
    return mark;
}

int64_t Partition::told_since(const WatchMark& mark, bool of_follower) const {
    const WatchMark now = watch_mark(of_follower);
    if (offline_ || now.leader_epoch != mark.leader_epoch || now.end < mark.end) {
        return kWakeEveryFetch;
    }
    if (of_follower) return now.end - mark.end;
    if (now.end == mark.end) return 0;
    return now.bytes > mark.bytes ? static_cast<int64_t>(now.bytes - mark.bytes) : kWakeEveryFetch;
}

void Partition::note_change() {
    watches_.notify(0);
    follower_watches_.notify(0);
}

bool Partition::is_idle_for(NodeId replica, Offset fetch_offset) const {
    if (replica.value >= 0) return leader_ != nullptr && leader_->is_idle(replica, fetch_offset);
    return fetch_offset >= high_watermark() && !inherits_watermark();
}

uint64_t Partition::state_for_reader(NodeId replica) const {
    constexpr uint64_t kSpread = 0x9E3779B97F4A7C15;
    uint64_t state = 0;
    const auto add = [&state](auto value) { state = (state + static_cast<uint64_t>(value) + 1) * kSpread; };
    add(offline_);
    add(is_leader());
    add(leader_epoch_.value);
    add(high_watermark().value);
    add(log_->log_start_offset().value);
    if (replica.value < 0 || leader_ == nullptr) return state;
    add(order_.offered_end().value);
    add(leader_->in_isr(replica));
    add(captured_.offset);
    return state;
}

NodeId Partition::nearer_replica(const metadata::Image& image, std::string_view listener,
                                 std::string_view rack, Offset fetch_offset) const {
    if (!leader_) return kNoNode;
    std::vector<replication::ReadReplica> followers;
    for (const replication::FollowerView& follower : leader_->followers()) {
        const metadata::BrokerImage* broker = image.cluster.broker(follower.id);
        const bool reachable = follower.in_isr && broker != nullptr && !broker->fenced &&
                               broker->endpoint(listener) != nullptr;
        if (!reachable) continue;
        followers.push_back(
            {follower.id, broker->rack.value_or(""), follower.log_start, follower.log_end});
    }
    const metadata::BrokerImage* self = image.cluster.broker(host_.node_id);
    const std::string own = self == nullptr ? "" : self->rack.value_or("");
    return replication::select_read_replica(rack, own, fetch_offset, followers).value_or(kNoNode);
}

OffsetLookup Partition::list_offset(int64_t timestamp, int32_t current_leader_epoch, NodeId replica,
                                    bool read_committed, bool may_wait) {
    OffsetLookup result;
    result.error = check_epoch(current_leader_epoch, replica != NodeId(-2));
    if (result.error != ErrorCode::None) return result;
    if (timestamp <= kEarliestLocal && is_tiered()) {
        if (timestamp == kEarliestLocal) return local_start_of(*this);
        return timestamp == kLatestTiered ? tiered_end_of(*this) : pending_upload_of(*this);
    }
    if (timestamp == kEarliest || timestamp == kEarliestLocal) {
        if (replica == kConsumer && storage::is_start_presumed(*log_)) {
            result.error = ErrorCode::KafkaStorageError;
            return result;
        }
        result.offset = log_->log_start_offset().value;
        const auto first = log_->leader_epochs().earliest();
        if (first && first->start_offset <= log_->log_start_offset()) {
            result.leader_epoch = first->epoch.value;
        }
        return result;
    }
    if (timestamp == kLatestTiered || timestamp == kEarliestPendingUpload) return result;

    const Offset bound = replica != kConsumer ? log_->log_end_offset()
                         : read_committed     ? log_->last_stable_offset()
                                              : high_watermark();
    const bool uncertain = replica == kConsumer && inherits_watermark();
    if (timestamp == kLatest) {
        if (uncertain) {
            result.error = ErrorCode::OffsetNotAvailable;
            return result;
        }
        result.offset = bound.value;
        result.leader_epoch = leader_epoch_.value;
        return result;
    }
    storage::MissingBytes* const missing = may_wait ? nullptr : &result.missing;
    Result<std::optional<storage::TimestampOffset>> found =
        timestamp == kMaxTimestamp ? log_->max_timestamp(missing)
                                   : log_->offset_for_timestamp(WallMs{timestamp}, missing);
    if (result.missing.file != nullptr) return result;
    if (!found.ok() && found.status().errc() == Errc::Corrupt) {
        // Bytes that went bad spoil this look, not the directory.
        log_error(kLog, "{}: {}", name_.to_string(), found.status().to_string());
        const bool is_repaired = storage::note_failed_read(*log_, found.status());
        result.error = is_repaired ? ErrorCode::KafkaStorageError : ErrorCode::CorruptMessage;
        return result;
    }
    if (!found.ok()) {
        fail(found.status());
        result.error = ErrorCode::KafkaStorageError;
        return result;
    }
    const std::optional<storage::TimestampOffset>& place = *found;
    const Offset searched = place && timestamp != kMaxTimestamp ? place->offset : bound;
    if (storage::damage_of(*log_).missing.overlaps({log_->local_start_offset(), searched})) {
        result.error = ErrorCode::KafkaStorageError;
    } else if (place && place->offset < bound) {
        result.timestamp = place->timestamp.value;
        result.offset = place->offset.value;
        result.leader_epoch = place->leader_epoch.value;
    } else if (uncertain) {
        result.error = ErrorCode::OffsetNotAvailable;
    } else if (place && timestamp == kMaxTimestamp && is_tiered()) {
        result.timestamp = place->timestamp.value;  // for find_remote_offset, which removes it
    }
    return result;
}

OffsetLookup Partition::offset_for_leader_epoch(int32_t leader_epoch,
                                                int32_t current_leader_epoch) {
    OffsetLookup result;
    result.error = check_epoch(current_leader_epoch, true);
    if (result.error != ErrorCode::None) return result;
    const storage::EpochEnd end = log_->end_offset_for(LeaderEpoch(leader_epoch));
    // If the next epoch's first batch is missing, that epoch may have begun later.
    if (storage::damage_of(*log_).missing.overlaps({end.end_offset, end.end_offset + 1}) ||
        !confirms_epoch_end(end.end_offset)) {
        result.error = ErrorCode::KafkaStorageError;
        return result;
    }
    result.leader_epoch = end.epoch.value;
    result.offset = end.end_offset.value;
    return result;
}

}  // namespace millrace::broker
