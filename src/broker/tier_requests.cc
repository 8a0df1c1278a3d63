// src/broker/tier_requests.cc: the requests of tiered storage, at the shard that owns a partition.
#include "millrace/broker/tier_requests.h"

#include <algorithm>
#include <utility>

#include "broker/hosted_partition.h"
#include "millrace/broker/shards.h"
#include "millrace/env/disk.h"

namespace millrace::broker {

namespace {

/// Calls `ErrorCode look(Partition&, Part&, MissingBytes*)` until it misses no bytes.
template <class Kind, class Look>
void look_with_loads(Shard& owner, const std::shared_ptr<PartitionRequest<Kind>>& request,
                     typename Kind::Part& part, Look look, size_t loads) {
    const HostedPartition hosted = find_hosted(owner, part);
    part.error = hosted.error;
    if (hosted.partition == nullptr) return;
    storage::MissingBytes missing;
    const bool may_wait = loads >= hosted.partition->log().loads_max();
    part.error = look(*hosted.partition, part, may_wait ? nullptr : &missing);
    if (missing.file == nullptr) return;
    request->hold();
    auto loaded = [&owner, request, &part, look, loads](const Status& status) {
        Partition* const partition = find_hosted(owner, part).partition;
        if (partition != nullptr && !status.ok()) partition->on_read_failed(status);
        look_with_loads(owner, request, part, look, loads + 1);
        request->release();
    };
    missing.file->load_async(missing.offset, missing.size,
                             owner.shards().await<Status>(std::move(loaded)));
}

ErrorCode inspect_replica(Partition& partition, InspectReplicas::Part& part,
                          storage::MissingBytes* missing) {
    Result<ReplicaState> state = partition.inspect(missing);
    if (partition.log().failed()) partition.on_load_failed(state.status());
    if (!state.ok()) return ErrorCode::KafkaStorageError;
    part.state = std::move(state).value();
    return ErrorCode::None;
}

ErrorCode open_for_upload(Partition& partition, OpenSegments::Part& part,
                          storage::MissingBytes* missing) {
    return partition.open_segment(part, missing);
}

ErrorCode begin_log(Shard& owner, Partition& partition, BeginLogs::Part& part) {
    if (const ErrorCode error = partition.check_epoch(part.leader_epoch.value, false);
        error != ErrorCode::None) {
        return error;
    }
    const storage::Log& log = partition.log();
    if (!partition.is_tiered() || log.local_start_offset() < log.log_end_offset() ||
        log.log_end_offset() > part.beginning.offset) {
        return ErrorCode::InvalidRequest;
    }
    for (storage::EpochEntry& entry : part.beginning.epochs) {
        entry.epoch = std::min(entry.epoch, partition.leader_epoch());
    }
    const ErrorCode error = partition.begin_at(part.beginning);
    const metadata::PartitionImage* state =
        owner.image().topics.partition(part.topic_id, part.partition);
    if (error == ErrorCode::None && state != nullptr) owner.take_role(partition, *state);
    return error;
}

ErrorCode continue_log(Shard& owner, Partition& partition, const ContinueLogs::Part& part) {
    ErrorCode error = partition.check_epoch(part.leader_epoch.value, false);
    if (error != ErrorCode::None) return error;
    const metadata::PartitionImage* state =
        owner.image().topics.partition(part.topic_id, part.partition);
    if (state == nullptr || !partition.awaits_store()) return ErrorCode::InvalidRequest;
    if (part.beginning) error = partition.continue_at(*part.beginning);
    if (error != ErrorCode::None) return error;
    partition.end_store_wait();
    owner.take_role(partition, *state);
    if (part.beginning) partition.abort_transactions_of(part.beginning->producer_snapshot.view());
    return ErrorCode::None;
}

}  // namespace

void InspectReplicas::serve(Shard& owner,
                            const std::shared_ptr<PartitionRequest<InspectReplicas>>& request) {
    for (Part& part : request->parts) {
        if (!part.answered) look_with_loads(owner, request, part, inspect_replica, 0);
    }
}

void OpenSegments::serve(Shard& owner,
                         const std::shared_ptr<PartitionRequest<OpenSegments>>& request) {
    for (Part& part : request->parts) {
        if (!part.answered) look_with_loads(owner, request, part, open_for_upload, 0);
    }
}

void SetTieredEnds::serve(Shard& owner,
                          const std::shared_ptr<PartitionRequest<SetTieredEnds>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        Partition* const partition = find_hosted(owner, part).partition;
        part.accepted = partition != nullptr && partition->set_tiered_end(part.end);
    }
}

void RaiseLogStarts::serve(Shard& owner,
                           const std::shared_ptr<PartitionRequest<RaiseLogStarts>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const HostedPartition hosted = find_hosted(owner, part);
        part.error = hosted.partition == nullptr
                         ? hosted.error
                         : hosted.partition->raise_log_start(part.leader_epoch, part.offset);
    }
}

void BeginLogs::serve(Shard& owner, const std::shared_ptr<PartitionRequest<BeginLogs>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const HostedPartition hosted = find_hosted(owner, part);
        part.error =
            hosted.partition == nullptr ? hosted.error : begin_log(owner, *hosted.partition, part);
    }
}

void ConfirmStored::serve(Shard& owner,
                          const std::shared_ptr<PartitionRequest<ConfirmStored>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        Partition* const partition = find_hosted(owner, part).partition;
        if (partition != nullptr) partition->confirm_stored(part.generation, part.end);
    }
}

void ContinueLogs::serve(Shard& owner,
                         const std::shared_ptr<PartitionRequest<ContinueLogs>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        const HostedPartition hosted = find_hosted(owner, part);
        part.error = hosted.partition == nullptr ? hosted.error
                                                 : continue_log(owner, *hosted.partition, part);
    }
}

}  // namespace millrace::broker
