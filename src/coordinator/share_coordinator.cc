// src/coordinator/share_coordinator.cc: the records of __share_group_state, and its five calls.
#include "millrace/coordinator/share_coordinator.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "coordinator/group_records.h"
#include "millrace/share/truncation.h"
#include "millrace/wire/gen/share_snapshot_key.h"
#include "millrace/wire/gen/share_snapshot_value.h"
#include "millrace/wire/gen/share_update_key.h"
#include "millrace/wire/gen/share_update_value.h"

namespace millrace::coordinator {

static_assert(CoordinatorMachine<ShareCoordinator>);

namespace {

template <class Key>
Key state_record_key(const share::ShareKey& key) {
    Key record;
    record.group_id = key.group;
    record.topic_id = key.partition.topic_id;
    record.partition = key.partition.index.value;
    return record;
}

CoordinatorRecord state_snapshot(const share::ShareKey& key, const share::StoredState& state,
                                 int32_t epoch, WallMs created, WallMs written) {
    wire::ShareSnapshotValue value;
    share::state_into(value, state);
    value.snapshot_epoch = epoch;
    value.create_timestamp = created.value;
    value.write_timestamp = written.value;
    return make_record(state_record_key<wire::ShareSnapshotKey>(key), value);
}

CoordinatorRecord state_tombstone(const share::ShareKey& key) {
    return make_tombstone(state_record_key<wire::ShareSnapshotKey>(key));
}

int32_t next_snapshot_epoch(const ShareStateEntry* entry) {
    return entry == nullptr || entry->snapshot_epoch == INT32_MAX ? 0 : entry->snapshot_epoch + 1;
}

share::Origin origin_of(const share::StoredState& state) {
    return state.origin.value_or(share::Origin());
}

bool is_truncation(const share::StateCall& call) {
    return call.operation == share::StateOperation::Initialize &&
           origin_of(call.state).truncated_at >= 0;
}

/// For the update record of a Write. Nothing if the writer names no epochs: the stored ones may not
/// cover its offsets.
std::optional<share::Origin> origin_of_write(const share::Origin& stored, share::Origin given) {
    if (given.epochs.empty()) return std::nullopt;
    const bool is_late =
        !stored.epochs.empty() && given.epochs.back().epoch < stored.epochs.back().epoch;
    if (is_late || given.epochs == stored.epochs) given.epochs.clear();
    return share::Origin{stored.id, std::move(given.epochs)};
}

share::StoredState updated_state(const share::StoredState& before, share::StoredState update) {
    update.state_epoch = before.state_epoch;
    if (update.leader_epoch == -1) update.leader_epoch = before.leader_epoch;
    if (update.start == -1) update.start = before.start;
    update.batches.insert(update.batches.end(), before.batches.begin(), before.batches.end());
    update.batches = share::combine(update.batches, update.start);
    if (!update.origin) {
        update.origin = share::Origin{origin_of(before).id};
    } else if (update.origin->epochs.empty()) {
        update.origin = before.origin;
    }
    return update;
}

}  // namespace

const ShareStateEntry* ShareStates::find(const share::ShareKey& key) const {
    const auto* found = entries.find(key);
    return found == nullptr ? nullptr : found->get();
}

Status ShareStates::replay(const ReplayedRecord& record) {
    const auto unreadable = [&] {
        return Status(Errc::Corrupt, "cannot decode the share state record at offset " +
                                         std::to_string(record.offset.value));
    };
    wire::Reader key_reader(record.key);
    const int16_t type = key_reader.i16();
    const bool is_snapshot = type == wire::ShareSnapshotKey::kRecordType;
    if (!is_snapshot && type != wire::ShareUpdateKey::kRecordType) return {};  // of a later Kafka
    wire::ShareSnapshotKey named;  // both keys have the same fields
    if (!named.decode(key_reader, 0)) return unreadable();
    const share::ShareKey key{std::move(named.group_id),
                              {named.topic_id, PartitionIndex(named.partition)}};
    if (!record.value) {
        if (is_snapshot) entries.erase(key);
        return {};
    }
    // After pruning, the log may begin with updates. A snapshot or a tombstone follows them.
    const ShareStateEntry* before = find(key);
    ShareStateEntry entry = before != nullptr ? *before : ShareStateEntry();
    if (is_snapshot || before == nullptr) entry.needed_from = record.offset;
    wire::Reader reader(*record.value);
    if (is_snapshot) {
        wire::ShareSnapshotValue value;
        if (!wire::decode_coordinator_value(reader, value)) return unreadable();
        entry.stored = share::state_from(value);
        entry.snapshot_epoch = value.snapshot_epoch;
        entry.created = {value.create_timestamp};
        entry.written = {value.write_timestamp};
        entry.updates = 0;
    } else {
        wire::ShareUpdateValue value;
        if (!wire::decode_coordinator_value(reader, value)) return unreadable();
        entry.stored = updated_state(entry.stored, share::state_from(value));
        ++entry.updates;
    }
    entry.highest_leader_epoch = std::max(entry.highest_leader_epoch, entry.stored.leader_epoch);
    entries.set(key, std::make_shared<const ShareStateEntry>(std::move(entry)));
    return {};
}

// --- life

void ShareCoordinator::set_timer(Output& out) const {
    if (core_.active()) out.wake_at = std::min({core_.wake_at(), next_snapshots_, next_pruning_});
}

void ShareCoordinator::on_elected(const Tick&, LeaderEpoch, Output&) { core_.begin_loading(); }

Status ShareCoordinator::on_load_batch(const Tick&, const LoadedBatch& batch, Offset high_watermark,
                                       Output&) {
    return core_.load(batch, high_watermark);
}

void ShareCoordinator::on_loaded(const Tick& tick, Offset log_end, Offset high_watermark,
                                 Output& out) {
    core_.finish_loading(log_end, high_watermark);
    loaded_at_ = tick.now;
    next_snapshots_ = tick.now + settings_.cold_snapshot_interval;
    next_pruning_ = tick.now + settings_.prune_interval;
    remove_deleted_topics(tick, out);
    set_timer(out);
}

void ShareCoordinator::on_load_failed(const Tick&, Output&) { core_.fail_loading(); }

void ShareCoordinator::on_high_watermark(const Tick& tick, Offset high_watermark, Output& out) {
    core_.on_high_watermark(tick, high_watermark, out);
    set_timer(out);
}

void ShareCoordinator::on_append_failed(const Tick& tick, Offset base, ErrorCode error,
                                        Output& out) {
    core_.on_append_failed(tick, base, error, out);
    set_timer(out);
}

void ShareCoordinator::on_resign(const Tick& tick, Output& out) { core_.resign(tick, out); }

void ShareCoordinator::on_image(const Tick& tick, const metadata::ImagePtr& image, Output& out) {
    const metadata::ImagePtr before = std::exchange(image_, image);
    if (core_.active() && !before->topics.ids_by_name.same_version(image->topics.ids_by_name)) {
        remove_deleted_topics(tick, out);
    }
    set_timer(out);
}

void ShareCoordinator::on_tick(const Tick& tick, Output& out) {
    core_.on_tick(tick, out);
    if (tick.now >= next_snapshots_) {
        next_snapshots_ = tick.now + settings_.cold_snapshot_interval;
        remove_deleted_topics(tick, out);
        snapshot_cold_entries(tick, out);
    }
    if (tick.now >= next_pruning_) {
        next_pruning_ = tick.now + settings_.prune_interval;
        Offset needed = core_.committed_end();
        for (const auto& [key, entry] : core_.committed().entries) {
            needed = std::min(needed, entry->needed_from);
        }
        // One interval late, so that the newer snapshots have had time to reach the disks.
        out.prune_below = std::exchange(redundant_below_, needed);
    }
    set_timer(out);
}

/// If the append fails, the next interval writes the records again.
void ShareCoordinator::write_unasked(const Tick& tick, std::vector<CoordinatorRecord> records,
                                     Output& out) {
    if (records.empty()) return;
    core_.write(
        tick, std::move(records), [](const Tick&, ErrorCode, auto&) {}, out, {}, false);
}

/// An earlier leader knew each entry's topic. This leader's image is newer, so a topic that it
/// lacks has been deleted, or lost with the metadata.
void ShareCoordinator::remove_deleted_topics(const Tick& tick, Output& out) {
    std::vector<CoordinatorRecord> records;
    for (const auto& [key, entry] : core_.state().entries) {
        if (image_->topics.find(key.partition.topic_id) != nullptr) continue;
        if (missing_ != nullptr &&
            missing_->may_be_lost(key.partition.topic_id, tick.now, loaded_at_))
            continue;
        records.push_back(state_tombstone(key));
    }
    write_unasked(tick, std::move(records), out);
}

/// The old snapshot of an idle entry would keep the records of busy entries from being pruned.
void ShareCoordinator::snapshot_cold_entries(const Tick& tick, Output& out) {
    bool all_idle = true;
    for (const auto& [key, entry] : core_.state().entries) {
        all_idle = all_idle && entry->created != entry->written && entry->updates == 0;
    }
    if (all_idle) return;
    const WallMs cold{tick.wall.value - settings_.cold_snapshot_interval.millis()};
    std::vector<CoordinatorRecord> records;
    for (const auto& [key, entry] : core_.state().entries) {
        if (entry->written > cold) continue;
        records.push_back(state_snapshot(key, entry->stored, next_snapshot_epoch(entry.get()),
                                         entry->created, tick.wall));
    }
    write_unasked(tick, std::move(records), out);
}

// --- calls

/// In Kafka's order.
share::StateResult ShareCoordinator::check(const share::StateCall& call,
                                           const ShareStateEntry* entry) const {
    using enum share::StateOperation;
    constexpr ErrorCode kInvalid = ErrorCode::InvalidRequest;
    const share::StoredState& given = call.state;
    const share::PartitionId& partition = call.key.partition;
    const bool of_leader = call.operation == Read || call.operation == Write;
    const bool has_state_epoch = call.operation == Initialize || call.operation == Write;
    if (!core_.active()) return {core_.not_ready()};
    if (partition.index.value < 0) return {kInvalid, "The partition index is negative."};
    if (of_leader && given.leader_epoch < 0) return {kInvalid, "The leader epoch is negative."};
    if (has_state_epoch && given.state_epoch < 0) return {kInvalid, "The state epoch is negative."};
    if (entry == nullptr) {
        if (of_leader || is_truncation(call))
            return {kInvalid, "The share partition is not initialized."};
    } else if (of_leader && given.leader_epoch < entry->highest_leader_epoch) {
        return {ErrorCode::FencedLeaderEpoch};
    } else if (has_state_epoch &&
               (given.state_epoch < entry->stored.state_epoch ||
                (given.origin && origin_of(entry->stored).replaces(given.origin->id)))) {
        return {ErrorCode::FencedStateEpoch};
    } else if (call.operation == Write &&
               given.batches.size() + entry->stored.batches.size() > kStateBatchesMax) {
        return {kInvalid, "The share partition has too many state batches."};
    }
    if (image_->topics.partition(partition.topic_id, partition.index) == nullptr) {
        return {ErrorCode::UnknownTopicOrPartition};
    }
    return {};
}

/// REQUIRES: check() has passed.
share::StoredState ShareCoordinator::initial_state(const Tick& tick, const share::StateCall& call,
                                                   const ShareStateEntry* entry) const {
    // A leader learns an id only once it is committed, so a later id has a higher offset. The time
    // keeps ids apart if this log itself is truncated.
    constexpr int64_t kIdsPerMillisecond = 1 << 16;
    const int64_t id = tick.wall.value * kIdsPerMillisecond + core_.committed_end().value;
    const share::StoredState& given = call.state;
    if (entry != nullptr && is_truncation(call)) {
        share::StoredState state = entry->stored;
        share::truncate_state(state, origin_of(given).truncated_at);
        state.origin = share::Origin{id, origin_of(given).epochs};
        return state;
    }
    share::StoredState state{given.state_epoch, 0, given.start, given.start == -1 ? -1 : 0};
    // The given offset refers to the log of the current leader.
    const auto& [topic_id, index] = call.key.partition;
    const share::EpochStart current{image_->topics.partition(topic_id, index)->leader_epoch.value};
    state.origin = share::Origin{id, {current}};
    return state;
}

CoordinatorRecord ShareCoordinator::record_of_change(const Tick& tick, const share::ShareKey& key,
                                                     const ShareStateEntry& entry,
                                                     share::StoredState change) const {
    // Writes may arrive out of order.
    const share::StoredState& stored = entry.stored;
    if (std::pair(change.start, change.complete) < std::pair(stored.start, stored.complete)) {
        change.start = stored.start;
        change.complete = stored.complete;
    }
    if (entry.updates >= settings_.updates_per_snapshot) {
        return state_snapshot(key, updated_state(stored, std::move(change)),
                              next_snapshot_epoch(&entry), tick.wall, tick.wall);
    }
    change.batches = share::combine(change.batches, change.start);
    wire::ShareUpdateValue value;
    share::state_into(value, change);
    value.snapshot_epoch = entry.snapshot_epoch;
    return make_record(state_record_key<wire::ShareUpdateKey>(key), value);
}

void ShareCoordinator::run(const Tick& tick, RequestId id, const share::StateCall& call,
                           Output& out) {
    using enum share::StateOperation;
    const ShareStateEntry* entry = core_.state().find(call.key);
    share::StateResult result = check(call, entry);
    if (!core_.active()) return out.replies.push_back({id, std::move(result)});
    std::vector<CoordinatorRecord> records;
    const bool is_valid = result.error == ErrorCode::None;
    const share::StoredState& given = call.state;
    if (is_valid && call.operation == Initialize) {
        const share::StoredState state = initial_state(tick, call, entry);
        records.push_back(
            state_snapshot(call.key, state, next_snapshot_epoch(entry), tick.wall, tick.wall));
    } else if (is_valid && entry != nullptr) {
        const share::StoredState& stored = entry->stored;
        if (call.operation == Read || call.operation == Summarize) result.state = stored;
        const share::Origin origin = origin_of(stored);
        result.state.origin.reset();
        if (call.operation == Read && given.origin) result.state.origin = origin;
        if (call.operation == Delete) {
            records.push_back(state_tombstone(call.key));
        } else if (call.operation == Write) {
            records.push_back(
                record_of_change(tick, call.key, *entry,
                                 {0, stored.leader_epoch, given.start, given.complete,
                                  given.batches, origin_of_write(origin, origin_of(given))}));
        } else if (call.operation == Read && given.leader_epoch != stored.leader_epoch) {
            // This record fences the writes of earlier leaders.
            records.push_back(record_of_change(tick, call.key, *entry,
                                               {0,
                                                given.leader_epoch,
                                                stored.start,
                                                stored.complete,
                                                {},
                                                share::Origin{origin.id}}));
        }
    }
    core_.write(
        tick, std::move(records),
        [id, answer = std::move(result)](const Tick&, ErrorCode error, auto& later) mutable {
            if (error != ErrorCode::None) answer = {error};
            later.replies.push_back({id, std::move(answer)});
        },
        out);
    set_timer(out);
}

}  // namespace millrace::coordinator
