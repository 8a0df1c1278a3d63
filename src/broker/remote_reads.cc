// src/broker/remote_reads.cc: Fetch and ListOffsets outside a tiered partition's local segments.
#include "broker/remote_reads.h"

#include <algorithm>
#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/tier_port.h"
#include "millrace/broker/tier_reads.h"

namespace millrace::broker {

namespace {

constexpr int64_t kLargestTimestamp = -3;

RemoteSpan remote_span(Partition& partition, Offset from, Offset bound) {
    const storage::Log& log = partition.log();
    RemoteSpan span;
    span.topic_id = partition.topic_id();
    span.partition = partition.name().partition;
    span.from = from;
    span.local_start = log.local_start_offset();
    span.upper = std::min(bound, span.local_start);
    span.log_end = log.log_end_offset();
    span.leader_epoch = partition.leader_epoch();
    span.epochs = log.leader_epochs().entries();
    return span;
}

OffsetLookup with_epoch(Partition& partition, Offset offset) {
    OffsetLookup found;
    found.offset = offset.value;
    const storage::LeaderEpochs& epochs = partition.log().leader_epochs();
    found.leader_epoch = epochs.epoch_at(offset).value_or(kNoLeaderEpoch).value;
    return found;
}

void count_at_owner(Shard& here, const ReadRecords::Part& part) {
    here.shards().tell(here.shards().owner(part.topic_id, part.partition),
                       [id = part.topic_id, index = part.partition,
                        bytes = part.read.records.size()](Shard& owner) {
                           Partition* const partition = owner.partition(id, index);
                           if (partition != nullptr) partition->count_bytes_out(bytes);
                       });
}

void fetch_at_reader(Shard& here, RemoteFetch fetch,
                     MoveFunction<void(std::vector<RemoteRecords>)> done) {
    using Answers = std::vector<RemoteRecords>;
    const ReadShards readers(here);
    here.shards().ask<Answers>(
        readers.shard(readers.index_for(here.shards().here())),
        [fetch = std::move(fetch)](Shard& reader, Reply<Answers> reply) mutable {
            if (reader.remote_reads) {
                return reader.remote_reads->fetch(std::move(fetch), std::move(reply));
            }
            reply.send(Answers(fetch.reads.size(), {ErrorCode::ReplicaNotAvailable, {}, {}}));
        },
        std::move(done));
}

void take_remote_records(Shard& here, const ReadRecords& terms, ReadRecords::Part& part,
                         RemoteRecords answer) {
    if (answer.error != ErrorCode::None) {
        part.read = {};
        part.read.error = answer.error;
        return;
    }
    part.read.records = std::move(answer.records);
    if (terms.read_committed) part.read.aborted = std::move(answer.aborted);
    if (!part.read.records.empty()) count_at_owner(here, part);
}

}  // namespace

ReadShards::ReadShards(Shard& any)
    : last_(any.shards().count() - 1),
      buffer_bytes_(static_cast<uint64_t>(any.config().remote_log_read_buffer_bytes)),
      count_(static_cast<uint32_t>(std::max<uint64_t>(
          std::min<uint64_t>((last_ + 1) / kShardsPerReadShard, buffer_bytes_ / kBufferBytesMin),
          1))) {}

/// The log has said OffsetOutOfRange, and `result` is new.
void Partition::read_below_local(const PartitionFetch& fetch, PartitionRead& result) {
    const Offset offset(fetch.fetch_offset);
    result.error = ErrorCode::OffsetOutOfRange;
    if (offset < log_->log_start_offset()) return;
    const bool of_follower = fetch.replica.value >= 0;
    if (offset >= log_->local_start_offset()) {
        // A new leader of a mounted topic may not have listed the store yet.
        const bool may_lag = !of_follower && !settings_->topic.remote_mount_url.empty();
        if (may_lag || awaits_store()) result.error = ErrorCode::OffsetNotAvailable;
        return;
    }
    result.error = of_follower ? ErrorCode::OffsetMovedToTieredStorage : ErrorCode::None;
    result.high_watermark = high_watermark().value;
    result.last_stable_offset = log_->last_stable_offset().value;
    result.log_start_offset = log_->log_start_offset().value;
    if (of_follower || offset >= upper_bound(fetch)) return;

    auto read = std::make_shared<RemoteRead>();
    read->span = remote_span(*this, offset, upper_bound(fetch));
    read->read_committed = fetch.read_committed;
    if (fetch.read_committed) {
        storage::MissingBytes missing;
        auto aborted = log_->aborted_transactions(offset, read->span.upper,
                                                  fetch.may_wait ? nullptr : &missing);
        if (missing.file != nullptr) {
            result.add_extras().missing = std::move(missing);
            return;
        }
        if (!aborted.ok()) {
            if (log_->failed()) fail(aborted.status());
            result = {};
            result.error = ErrorCode::KafkaStorageError;
            return;
        }
        read->aborted = *std::move(aborted);
    }
    result.add_extras().remote = std::move(read);
}

void read_uploaded(Shard& owner, Partition& partition, storage::OffsetRange offsets,
                   int64_t max_bytes, Instant deadline, MoveFunction<void(RemoteRecords)> done) {
    RemoteFetch fetch;
    RemoteRead& read = fetch.reads.emplace_back();
    read.span = remote_span(partition, offsets.begin, offsets.end);
    read.span.upper = read.span.local_start = offsets.end;
    read.of_repair = true;
    fetch.max_bytes = read.max_bytes = max_bytes;
    fetch.deadline = fetch.deadline_with_records = deadline;
    fetch_at_reader(owner, std::move(fetch),
                    [then = std::move(done)](std::vector<RemoteRecords> answers) mutable {
                        const bool is_read = answers.at(0).error == ErrorCode::None;
                        then(is_read ? std::move(answers[0]) : RemoteRecords());
                    });
}

void read_remote(Shard& here, const std::shared_ptr<PartitionRequest<ReadRecords>>& request,
                 Instant wanted_by) {
    using Answers = std::vector<RemoteRecords>;
    RemoteFetch fetch;
    std::vector<size_t> places;
    int64_t local_bytes = 0;
    for (size_t i = 0; i < request->parts.size(); ++i) {
        ReadRecords::Part& part = request->parts[i];
        local_bytes += static_cast<int64_t>(part.read.records.size());
        if (!part.read.is_remote()) continue;
        RemoteRead& read = fetch.reads.emplace_back(std::move(*part.read.extras->remote));
        read.max_bytes = part.max_bytes;
        read.local_bytes_before = local_bytes;
        part.read.extras.reset();
        places.push_back(i);
    }
    fetch.max_bytes = request->terms.max_bytes;
    fetch.has_local_records = local_bytes > 0;
    fetch.deadline =
        here.env().clock.now() + milliseconds(here.dynamic_settings().remote_fetch_max_wait_ms);
    fetch.deadline_with_records = std::min(fetch.deadline, wanted_by);
    request->hold();
    fetch_at_reader(here, std::move(fetch),
                    [&here, request, places = std::move(places)](Answers answers) {
                        for (size_t i = 0; i < places.size(); ++i) {
                            take_remote_records(here, request->terms, request->parts[places[i]],
                                                std::move(answers[i]));
                        }
                        request->release();
                    });
}

OffsetLookup local_start_of(Partition& partition) {
    return with_epoch(partition, partition.log().local_start_offset());
}

OffsetLookup tiered_end_of(Partition& partition) {
    const std::optional<TieredEnd> end = partition.tiered_end();
    if (!end || end->last < partition.log().log_start_offset()) return {};
    return with_epoch(partition, end->last);
}

OffsetLookup pending_upload_of(Partition& partition) {
    const std::optional<TieredEnd> end = partition.tiered_end();
    if (!end) return {};
    const Offset next = std::max(end->last + 1, partition.log().log_start_offset());
    if (next >= partition.high_watermark()) return {};
    return with_epoch(partition, next);
}

void find_remote_offset(Shard& owner, const std::shared_ptr<PartitionRequest<FindOffsets>>& request,
                        FindOffsets::Part& part, Partition& partition) {
    const int64_t local_largest = part.found.timestamp;
    if (part.found.offset < 0) part.found.timestamp = -1;
    const bool by_time = part.timestamp >= 0;
    if (!by_time && part.timestamp != kLargestTimestamp) return;
    // A new leader may not know whether a local record is committed. Remote ones are.
    const bool unsure = by_time && part.found.error == ErrorCode::OffsetNotAvailable;
    if (part.found.error != ErrorCode::None && !unsure) return;
    const storage::Log& log = partition.log();
    const FindOffsets& terms = request->terms;
    RemoteLookup lookup;
    lookup.span =
        remote_span(partition, log.log_start_offset(),
                    terms.read_committed ? log.last_stable_offset() : log.log_end_offset());
    if (lookup.span.from >= lookup.span.upper) return;
    lookup.timestamp = part.timestamp;
    lookup.local = part.found;
    lookup.local_largest = local_largest;
    const Duration usual =
        milliseconds(owner.dynamic_settings().remote_list_offsets_request_timeout_ms);
    lookup.deadline = owner.env().clock.now() + (terms.timeout.nanos > 0 ? terms.timeout : usual);
    request->hold();
    owner.shards().ask<OffsetLookup>(
        kControlShard,
        [lookup = std::move(lookup)](Shard& control, Reply<OffsetLookup> reply) mutable {
            if (control.tier != nullptr) {
                return control.tier->find_offset(std::move(lookup), std::move(reply));
            }
            OffsetLookup refused;
            refused.error = ErrorCode::ReplicaNotAvailable;
            reply.send(std::move(refused));
        },
        [request, &part](OffsetLookup found) {
            part.found = std::move(found);
            request->release();
        });
}

}  // namespace millrace::broker
