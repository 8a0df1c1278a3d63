// src/broker/repair/unconfirmed_reports.cc: publishes reports, and gives them to other replicas.
#include "broker/repair/unconfirmed_reports.h"

#include "broker/repair/log_repair.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::broker {

namespace {
constexpr int8_t kReportVersion = 1;
/// So often the reports are compared with their logs and replicas, and failed calls are repeated.
constexpr Duration kReportPause = seconds(5);
constexpr Duration kReportTimeout = seconds(5);
/// A call holds up the other replica's shard for a synced write. The pause after it is so many
/// times as long.
constexpr int64_t kPauseToCall = 9;
constexpr size_t kReportBytesMax = size_t{128} << 10;

using Key = UnconfirmedReports::Key;

/// Carries out an operator's order on the partition's shard.
void give_order(Shard& control, const TopicPartition& partition,
                std::function<ErrorCode(LogRepair&, const Key&)> order,
                MoveFunction<void(wire::ServiceResponse)> respond) {
    if (control.image().topics.partition(partition.topic, partition.partition) == nullptr)
        return respond({ErrorCode::UnknownTopicOrPartition, "there is no such partition"});
    const Key key{control.image().topics.find(partition.topic)->id, partition.partition};
    control.shards().call<wire::ServiceResponse>(
        control.shards().owner(key.first, key.second),
        [key, run = std::move(order)](Shard& shard) -> wire::ServiceResponse {
            return {run(shard.log_repair(), key), ""};
        },
        std::move(respond));
}
}  // namespace

void UnconfirmedReports::stop() {
    stopped_ = true;
    alive_.end();
    timer_.cancel();
    pause_.cancel();
}

void UnconfirmedReports::update(const Key& key) {
    if (stopped_) return;
    Partition* partition = repair_.online(key);
    storage::UnconfirmedOffsets offsets;
    if (partition != nullptr) {
        offsets = storage::unconfirmed_of(partition->log());
        // It writes only if the disk was full before.
        const Status stored = storage::store_unconfirmed(partition->log(), offsets);
        if (!stored.ok()) return partition->on_load_failed(stored);
    }
    if (partition == nullptr || !offsets.is_reported()) {
        if (reports_.erase(key) > 0) repair_.publish_unconfirmed(key, std::nullopt);
        return;
    }
    const metadata::PartitionImage& state = *shard_.image().topics.partition(key.first, key.second);
    Report& report = reports_[key];
    if (report.offsets != offsets) {
        repair_.publish_unconfirmed(
            key, UnconfirmedReplica{partition->name(), shown_ranges(offsets.skipped, Offset(0)),
                                    shown_ranges(offsets.served, Offset(0)),
                                    shown_ranges(offsets.differing, Offset(0)),
                                    shown_ranges(offsets.uncompared, Offset(0))});
    }
    if (report.offsets != offsets || report.partition_epoch != state.partition_epoch)
        report.informed = {shard_.config().node_id};
    report.offsets = std::move(offsets);
    report.partition_epoch = state.partition_epoch;
    for (const NodeId id : state.replicas) {
        if (!report.informed.contains(id) && report.pending.insert(id).second)
            waiting_.emplace_back(key, id);
    }
    call_next();
    if (timer_.is_armed()) return;
    timer_.arm(shard_.env().timers, shard_.env().clock.now() + kReportPause, [this] {
        std::vector<Key> keys;
        keys.reserve(reports_.size());
        for (const auto& entry : reports_)
            keys.push_back(entry.first);
        for (const Key& reported : keys)
            update(reported);
    });
}

bool UnconfirmedReports::is_awaited_by(const Key& key, NodeId replica) const {
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    // This reassignment or the next may remove every replica that has the report.
    if (state == nullptr || (state->adding.empty() && state->removing.empty())) return false;
    if (state->in_isr(replica)) return false;
    const auto found = reports_.find(key);
    return found == reports_.end() || found->second.partition_epoch != state->partition_epoch ||
           !found->second.informed.contains(replica);
}

void UnconfirmedReports::call_next() {
    while (!is_calling_ && !pause_.is_armed() && !waiting_.empty()) {
        const auto [key, replica] = waiting_.front();
        waiting_.pop_front();
        const auto report = reports_.find(key);
        if (report == reports_.end()) continue;
        Partition* partition = repair_.online(key);
        const metadata::BrokerImage* broker = shard_.image().cluster.broker(replica);
        if (partition != nullptr && broker != nullptr && !broker->fenced) {
            call(key, replica, *partition);
        } else {
            report->second.pending.erase(replica);
        }
    }
}

void UnconfirmedReports::call(const Key& key, NodeId replica, Partition& partition) {
    const Report& report = reports_.at(key);
    storage::UnconfirmedOffsets sent;
    sent.merge(report.offsets);
    sent.served.remove({partition.log().log_end_offset(), storage::kOffsetMax});
    wire::Writer writer;
    writer.i8(kReportVersion);
    writer.uuid(key.first);
    writer.i32(key.second.value);
    is_calling_ = true;
    repair_.client().call_service(
        replica, {kLogUnconfirmedCall, std::string(writer.finish_flat().text()) + sent.to_text()},
        kReportTimeout,
        [this, alive = alive_.watch(), key, replica, offsets = report.offsets,
         epoch = report.partition_epoch,
         began = shard_.env().clock.now()](const Result<wire::ServiceResponse>& response) {
            if (!alive) return;
            is_calling_ = false;
            const bool is_settled = response.ok() ? response->error == ErrorCode::None
                                                  : response.status().errc() == Errc::Unsupported;
            if (const auto found = reports_.find(key); found != reports_.end()) {
                Report& now = found->second;
                now.pending.erase(replica);
                if (is_settled && now.offsets == offsets && now.partition_epoch == epoch)
                    now.informed.insert(replica);
            }
            if (!response.ok() && !is_settled) postpone(replica);
            const Instant end = shard_.env().clock.now();
            const Duration pause =
                std::min(Duration{(end - began).nanos * kPauseToCall}, kReportPause);
            pause_.arm(shard_.env().timers, end + pause, [this] { call_next(); });
        });
}

/// Or each of its calls would hold up those to other brokers until it times out.
void UnconfirmedReports::postpone(NodeId broker) {
    std::erase_if(waiting_, [broker](const auto& entry) { return entry.second == broker; });
    for (auto& entry : reports_)
        entry.second.pending.erase(broker);
}

ErrorCode UnconfirmedReports::store(const Key& key, Partition& partition,
                                    const storage::UnconfirmedOffsets& offsets) {
    if (const Status stored = storage::store_unconfirmed(partition.log(), offsets); !stored.ok()) {
        partition.on_load_failed(stored);
        return ErrorCode::KafkaStorageError;
    }
    update(key);  // before the response
    return ErrorCode::None;
}

ErrorCode UnconfirmedReports::take(const Key& key, const storage::UnconfirmedOffsets& offsets) {
    Partition* partition = repair_.online(key);
    // A start forgets the served offsets that the log has not reached.
    if (partition == nullptr || offsets.served.next(partition->log().log_end_offset()))
        return ErrorCode::ReplicaNotAvailable;
    storage::UnconfirmedOffsets merged = storage::unconfirmed_of(partition->log());
    merged.merge(offsets);
    const ErrorCode error = store(key, *partition, merged);
    // The sender may be removed once this replica has the report.
    const bool is_kept =
        error != ErrorCode::None || storage::is_unconfirmed_saved(partition->log());
    return is_kept ? error : ErrorCode::KafkaStorageError;
}

ErrorCode UnconfirmedReports::accept(const Key& key, storage::OffsetRange range) {
    Partition* partition = repair_.online(key);
    if (partition == nullptr) return ErrorCode::ReplicaNotAvailable;
    storage::UnconfirmedOffsets offsets = storage::unconfirmed_of(partition->log());
    offsets.accept(range);
    return store(key, *partition, offsets);
}

ErrorCode UnconfirmedReports::end_difference(const Key& key) {
    Partition* partition = repair_.online(key);
    if (partition == nullptr) return ErrorCode::ReplicaNotAvailable;
    storage::UnconfirmedOffsets offsets = storage::unconfirmed_of(partition->log());
    offsets.differing = {};
    return store(key, *partition, offsets);
}

ErrorCode UnconfirmedReports::set_unlisted(const Key& key, std::optional<Offset> from) {
    Partition* partition = repair_.online(key);
    if (partition == nullptr) return ErrorCode::ReplicaNotAvailable;
    storage::UnconfirmedOffsets offsets = storage::unconfirmed_of(partition->log());
    offsets.unlisted = {};
    if (from) offsets.unlisted.add({*from, storage::kOffsetMax});
    return store(key, *partition, offsets);
}

std::vector<const UnconfirmedReplica*> unconfirmed_replicas(Shard& control) {
    std::vector<const UnconfirmedReplica*> found;
    for (const auto& [key, replica] : log_health(control).unconfirmed) {
        const auto* state = control.image().topics.partition(key.first, key.second);
        if (state != nullptr && state->has_replica(control.config().node_id))
            found.push_back(&replica);
    }
    return found;
}

void answer_unconfirmed(Shard& control, const std::string& request,
                        MoveFunction<void(wire::ServiceResponse)> respond) {
    wire::Reader reader{ByteView(request)};
    const bool known = reader.i8() == kReportVersion;
    const Key key{reader.uuid(), PartitionIndex(reader.i32())};
    std::optional<storage::UnconfirmedOffsets> offsets;
    if (known && reader.ok() && key.second.value >= 0 && request.size() <= kReportBytesMax) {
        offsets = storage::UnconfirmedOffsets::from_text(
            std::string_view(request).substr(request.size() - reader.remaining()));
    }
    if (!offsets) return respond({ErrorCode::InvalidRequest, "malformed request"});
    control.shards().call<wire::ServiceResponse>(
        control.shards().owner(key.first, key.second),
        [key, taken = *std::move(offsets)](Shard& shard) -> wire::ServiceResponse {
            return {shard.log_repair().unconfirmed().take(key, taken), ""};
        },
        std::move(respond));
}

void report_lacking(Shard& control, const TopicPartition& partition, DamagedReplica::Range range) {
    storage::UnconfirmedOffsets found;
    found.uncompared.add({Offset(range.first), Offset(range.last + 1)});
    const auto take = [found](LogRepair& repair, const Key& key) {
        return repair.unconfirmed().take(key, found);
    };
    // A full disk keeps the report in memory, and an offline replica has its own.
    give_order(control, partition, take, [](const wire::ServiceResponse& /*stored*/) {});
}

void note_unlisted(Shard& control, const TopicPartition& partition, std::optional<Offset> from) {
    const auto note = [from](LogRepair& repair, const Key& key) {
        return repair.unconfirmed().set_unlisted(key, from);
    };
    // A failed write takes the replica offline.
    give_order(control, partition, note, [](const wire::ServiceResponse& /*stored*/) {});
}

void accept_offsets(Shard& control, const TopicPartition& partition, DamagedReplica::Range range,
                    MoveFunction<void(wire::ServiceResponse)> respond) {
    const storage::OffsetRange offsets{Offset(range.first),
                                       Offset(std::min(range.last, INT64_MAX - 1) + 1)};
    const auto order = [offsets](LogRepair& repair, const Key& key) {
        return repair.unconfirmed().accept(key, offsets);
    };
    give_order(control, partition, order, std::move(respond));
}

void end_difference(Shard& control, const TopicPartition& partition,
                    MoveFunction<void(wire::ServiceResponse)> respond) {
    const auto order = [](LogRepair& repair, const Key& key) {
        return repair.unconfirmed().end_difference(key);
    };
    give_order(control, partition, order, std::move(respond));
}

void reject_replica(Shard& control, const TopicPartition& partition, int64_t leader,
                    MoveFunction<void(wire::ServiceResponse)> respond) {
    const auto order = [leader](LogRepair& repair, const Key& key) {
        return repair.reject(key, leader);
    };
    give_order(control, partition, order, std::move(respond));
}

}  // namespace millrace::broker
