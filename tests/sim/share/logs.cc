// tests/sim/share/logs.cc: follows committed batches, and checks the stored share state (S7).
#include "sim/share/logs.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/endian.h"
#include "millrace/broker/partition.h"
#include "millrace/record/control_record.h"
#include "millrace/wire/gen/share_snapshot_key.h"
#include "millrace/wire/gen/share_snapshot_value.h"
#include "millrace/wire/gen/share_update_value.h"
#include "sim/read_committed.h"

namespace millrace::sim::share {

namespace {

/// A key begins with its type and a value with its version.
template <class Message>
Message decode_stored(World& world, std::optional<ByteView> bytes) {
    world.check(bytes && bytes->size >= sizeof(int16_t), "S7",
                "the state of a live group is deleted");
    const Buffer body = Buffer::copy_of(bytes->text().substr(sizeof(int16_t)));
    wire::Reader reader(body);
    Message message;
    world.check(message.decode(reader, 0) && reader.remaining() == 0, "S7",
                "a state record does not decode");
    return message;
}

template <class Value>
void merge_into(StoredState& state, const Value& value) {
    if (value.start_offset != -1) state.start = value.start_offset;
    state.leader_epoch = value.leader_epoch;
    for (const auto& batch : value.state_batches) {
        for (int64_t offset = batch.first_offset; offset <= batch.last_offset; ++offset) {
            StoredState::Entry& entry = state.entries[offset];
            entry = std::max(entry, StoredState::Entry{batch.delivery_count, batch.delivery_state});
        }
    }
    state.entries.erase(state.entries.begin(), state.entries.lower_bound(state.start));
}

template <class Value>
std::string text_of_state(const Value& value) {
    std::string text = fmt::format("leader epoch {}, start {}, complete {}", value.leader_epoch,
                                   value.start_offset, value.delivery_complete_count);
    for (const auto& batch : value.state_batches) {
        text += fmt::format(", {}-{} state {} count {}", batch.first_offset, batch.last_offset,
                            batch.delivery_state, batch.delivery_count);
    }
    return text;
}

}  // namespace

StoredState::Entry StoredState::at(int64_t offset) const {
    const auto found = entries.find(offset);
    return found == entries.end() ? Entry{} : found->second;
}

bool Logs::may_be_compacted(int32_t partition, int64_t offset) const {
    const QueueLog& log = queue(partition);
    const Record& record = log.records.at(static_cast<size_t>(offset));
    return compacted_ &&
           (record.kind != Record::Kind::Visible || log.last_of_key.at(record.key) > offset);
}

void Logs::after_event() {
    const int node = static_cast<int>(stage_.world.running() >> 32U);
    if (node < 1 || node > stage_.cluster.size()) return;
    Process& process = stage_.cluster.node(node);
    const ShardId shard{stage_.world.running_shard()};
    if (!is_running(process) || !process.node().has_shard(shard)) return;
    process.node().shard(shard).for_each_partition([&](broker::Partition& partition) {
        if (partition.is_leader() && !partition.offline()) look_at(process, partition);
    });
}

void Logs::look_at(Process& process, broker::Partition& leader) {
    const std::string_view topic = leader.name().topic;
    const int32_t index = leader.name().partition.value;
    if (topic == kQueue) {
        follow(process, leader, &Logs::learn_record);
        learn_unreplicated_commits(process, leader);
        int64_t& start = queue_.at(static_cast<size_t>(index)).start;
        start = std::max(start, leader.log().log_start_offset().value);
    } else if (topic == kDeadLetters) {
        follow(process, leader, &Logs::learn_letter);
    } else if (topic == kShareState) {
        follow(process, leader, &Logs::learn_state);
        check_pruning(index, leader.log().log_start_offset().value);
    }
}

/// As in Apache Kafka, a producer snapshot does not say that a marker is not replicated yet. After
/// a restart the transaction is therefore stable at once. Its coordinator has decided it.
void Logs::learn_unreplicated_commits(Process& process, broker::Partition& leader) {
    QueueLog& log = queue_.at(static_cast<size_t>(leader.name().partition.value));
    const int64_t stable = leader.log().last_stable_offset().value;
    for (const auto& [producer, open] : log.open_transactions) {
        if (open.empty() || std::cmp_greater_equal(open.front(), stable)) continue;
        std::optional<bool> commits;
        int64_t next = std::ssize(log.records);
        read_batches(process.disk(), leader, next, leader.log().log_end_offset().value,
                     [&, id = producer](const record::BatchView& batch) {
                         if (!commits && batch.is_control() && batch.producer_id().value == id)
                             commits = record::read_end_txn_batch(batch).value().commit;
                     });
        if (!commits.value_or(false)) continue;
        for (const size_t at : open)
            log.records[at].has_commit_marker = true;
    }
}

void Logs::follow(Process& process, broker::Partition& leader, Learn learn) {
    const int32_t index = leader.name().partition.value;
    read_committed(process.disk(), leader, next_[{leader.topic_id(), index}],
                   [&](const record::BatchView& batch) {
                       Result<record::BatchRecords> records =
                           record::BatchRecords::open(batch, record::kInflatedBytesMax);
                       for (record::RecordView view; records->next(view);) {
                           (this->*learn)(index, batch, view);
                       }
                   });
}

void Logs::learn_record(int32_t partition, const record::BatchView& batch,
                        const record::RecordView& view) {
    QueueLog& log = queue_.at(static_cast<size_t>(partition));
    const int64_t offset = record::record_offset(batch, view).value;
    stage_.world.check(offset == std::ssize(log.records), "I7", "the queue's offsets have a hole");
    Record& record = log.records.emplace_back();
    record.committed_at = stage_.world.now();
    std::vector<size_t>& open = log.open_transactions[batch.producer_id().value];
    if (batch.is_control()) {
        record.kind = Record::Kind::Marker;
        const bool commit = record::read_end_txn_batch(batch).value().commit;
        for (const size_t at : std::exchange(open, {})) {
            log.records[at].kind = commit ? Record::Kind::Visible : Record::Kind::Aborted;
        }
        return;
    }
    record.key = view.key->text();
    record.value = view.value->text();
    log.last_of_key[record.key] = offset;
    if (!batch.is_transactional()) return;
    record.kind = Record::Kind::InTransaction;
    open.push_back(static_cast<size_t>(offset));
}

void Logs::learn_letter(int32_t, const record::BatchView&, const record::RecordView& view) {
    std::map<std::string_view, std::string> headers;
    record::HeaderIterator walk = view.headers();
    for (record::HeaderView header; walk.next(header);) {
        headers[header.key] = header.value.value_or(ByteView()).text();
    }
    stage_.world.check(headers["__dlq.errors.topic"] == kQueue, "S6",
                       "a dead letter names another topic");
    const GroupPartition name{headers["__dlq.errors.group"],
                              std::stoi(headers["__dlq.errors.partition"])};
    auto& value = dead_letters[name][std::stoll(headers["__dlq.errors.offset"])];
    if (view.value) value = view.value->text();
    stage_.coverage.add(Covered::DeadLetter);
}

void Logs::learn_state(int32_t partition, const record::BatchView& batch,
                       const record::RecordView& view) {
    World& world = stage_.world;
    // The keys of snapshots and updates have the same fields.
    const auto key = decode_stored<wire::ShareSnapshotKey>(world, view.key);
    const GroupPartition name{key.group_id, key.partition};
    if (resetting && !view.value) {
        stored.erase(name);
        return;
    }
    StoredState& state = stored[name];
    const StoredState before = state;
    const auto apply = [&](const char* kind, const auto& value) {
        merge_into(state, value);
        if (!world.trace) return;
        world.say(fmt::format("{} of {} queue-{}: {}", kind, name.first, name.second,
                              text_of_state(value)));
    };
    if (load_big<int16_t>(view.key->data) == 0) {
        state = {};
        state.state_partition = partition;
        state.snapshot_offset = record::record_offset(batch, view).value;
        apply("snapshot", decode_stored<wire::ShareSnapshotValue>(world, view.value));
        stage_.coverage.add(Covered::StateSnapshot);
    } else {
        apply("update", decode_stored<wire::ShareUpdateValue>(world, view.value));
    }
    if (!resetting) check_progress(name, before, state);
}

void Logs::check_progress(const GroupPartition& name, const StoredState& before,
                          const StoredState& after) {
    const auto fail = [&](const std::string& what) {
        stage_.world.fail(
            kExitSafety, "S7",
            fmt::format("{} queue-{}: the stored {} went back", name.first, name.second, what));
    };
    if (after.start < before.start) fail("start offset");
    if (after.leader_epoch < before.leader_epoch) fail("leader epoch");
    if (after.leader_epoch > before.leader_epoch) stage_.coverage.add(Covered::StateTakenOver);
    for (const auto& [offset, entry] : before.entries) {
        if (offset >= after.start && after.at(offset) < entry)
            fail(fmt::format("state of offset {}", offset));
    }
}

void Logs::check_pruning(int32_t partition, int64_t log_start) {
    if (log_start <= pruned_to_[partition]) return;
    pruned_to_[partition] = log_start;
    stage_.coverage.add(Covered::StatePruned);
    for (const auto& [name, state] : stored) {
        if (state.state_partition != partition || state.snapshot_offset >= log_start) continue;
        stage_.world.fail(kExitSafety, "S7",
                          fmt::format("{} queue-{}: its last committed snapshot, at {}, is pruned",
                                      name.first, name.second, state.snapshot_offset));
    }
}

}  // namespace millrace::sim::share
