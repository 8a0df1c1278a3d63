// src/broker/repair/replica_reads.cc: both ends of log.read, and the Fetch that stands in for it.
#include "broker/repair/replica_reads.h"

#include "broker/repair/log_repair.h"
#include "millrace/broker/log_health.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/tier_reads.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/storage/earlier_producers.h"
#include "millrace/storage/presumed_gaps.h"
#include "millrace/storage/unconfirmed_offsets.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::broker {

namespace {
constexpr int8_t kLogReadVersion = 1;
constexpr std::string_view kDeletedMark = "\1";
constexpr std::string_view kLastGapMark = "\2";
constexpr std::string_view kCompleteMark = "\1";  // a producer snapshot begins with 0
/// With batches, these bits are missing from the highest offset.
constexpr int64_t kCleanedBit = 1;
constexpr int64_t kUncomparedBit = 2;
constexpr int32_t kReplicaReadBytes = 1 << 20;
constexpr Duration kReplicaReadTimeout = seconds(5);
constexpr Duration kStoreReadTimeout = seconds(4);             // within that of the asking replica
constexpr control::VersionSpan kReplicaFetchVersions{13, 17};  // with topic ids
constexpr control::VersionSpan kReplicaListVersions{1, 7};
constexpr int32_t kDebuggingReplica = -2;  // a follower answers it too
constexpr int64_t kLogStartTimestamp = -2;
constexpr int64_t kLogEndTimestamp = -1;

void list_replica_offset(ClusterClient& client, NodeId replica, const TopicPartition& partition,
                         int64_t timestamp, MoveFunction<void(std::optional<Offset>)> done) {
    wire::ListOffsetsRequest request;
    request.replica_id = kDebuggingReplica;
    request.topics.emplace_back().name = partition.topic;
    auto& entry = request.topics.back().partitions.emplace_back();
    entry.partition_index = partition.partition.value;
    entry.timestamp = timestamp;
    client.call<wire::ListOffsetsResponse>(
        replica, std::move(request), {kReplicaListVersions, kReplicaReadTimeout},
        [then = std::move(done)](const Result<wire::ListOffsetsResponse>& response) mutable {
            if (!response.ok() || response->topics.size() != 1 ||
                response->topics[0].partitions.size() != 1)
                return then(std::nullopt);
            const auto& answer = response->topics[0].partitions[0];
            if (answer.error_code != 0 || answer.offset < 0) return then(std::nullopt);
            then(Offset(answer.offset));
        });
}

/// For an offset that is out of the replica's range: it may have later ones.
void ask_for_log_start(ClusterClient& client, NodeId replica, const ReplicaRead& wanted,
                       MoveFunction<void(ReplicaBatches)> done) {
    list_replica_offset(
        client, replica, {wanted.topic, wanted.partition}, kLogStartTimestamp,
        [offset = wanted.offset, then = std::move(done)](std::optional<Offset> start) mutable {
            if (!start) return then({});
            then({.answered = true, .lacks_until = *start > offset ? *start : storage::kOffsetMax});
        });
}

/// Nothing if the offset is out of the replica's range.
std::optional<ReplicaBatches> batches_in(const Result<wire::FetchResponse>& response) {
    if (!response.ok() || response->responses.size() != 1 ||
        response->responses[0].partitions.size() != 1)
        return ReplicaBatches();
    const auto& answer = response->responses[0].partitions[0];
    if (answer.error_code == static_cast<int16_t>(ErrorCode::OffsetOutOfRange)) return std::nullopt;
    Result<Buffer> batches = answer.records ? answer.records->flatten() : Buffer();
    if (answer.error_code != 0 || !batches.ok() || answer.preferred_read_replica >= 0)
        return ReplicaBatches();
    if (batches->empty()) return ReplicaBatches{.ends_with_gap_to = Offset(answer.high_watermark)};
    return ReplicaBatches{true, *std::move(batches)};
}

void fetch_from_replica(ClusterClient& client, NodeId replica, const ReplicaRead& wanted,
                        MoveFunction<void(ReplicaBatches)> done) {
    wire::FetchRequest request;
    request.max_bytes = kReplicaReadBytes;
    request.topics.emplace_back().topic_id = wanted.topic_id;
    auto& entry = request.topics.back().partitions.emplace_back();
    entry.partition = wanted.partition.value;
    entry.fetch_offset = wanted.offset.value;
    entry.partition_max_bytes = kReplicaReadBytes;
    client.call<wire::FetchResponse>(
        replica, std::move(request), {kReplicaFetchVersions, kReplicaReadTimeout},
        [&client, replica, wanted,
         then = std::move(done)](const Result<wire::FetchResponse>& response) mutable {
            if (auto batches = batches_in(response)) return then(*std::move(batches));
            ask_for_log_start(client, replica, wanted, std::move(then));
        });
}

wire::ServiceResponse log_read_response(Offset lacks_until, ByteView batches = {}) {
    wire::Writer writer;
    writer.i8(kLogReadVersion);
    writer.i64(lacks_until.value);
    return {ErrorCode::None, std::string(writer.finish_flat().text()).append(batches.text())};
}

using OwedRead = OwedReply<wire::ServiceResponse>;

/// For offsets that the local log lacks. Once they are uploaded, no other replica may have them.
void read_from_store(Shard& shard, Partition& partition, storage::OffsetRange lacking,
                     const std::shared_ptr<OwedRead>& owed) {
    if (const Offset start = partition.log().log_start_offset(); lacking.begin < start)
        return owed->reply.send(
            log_read_response(std::min(start, lacking.end), ByteView(kDeletedMark)));
    if (!partition.is_tiered()) return owed->reply.send(log_read_response(lacking.end));
    read_uploaded(
        shard, partition, lacking, kReplicaReadBytes, shard.env().clock.now() + kStoreReadTimeout,
        [owed, lacking](const RemoteRecords& stored) {
            const Result<Buffer> batches = stored.records.flatten();
            if (batches.ok() && !batches->empty())
                return owed->reply.send(log_read_response(storage::kOffsetMax, batches->view()));
            wire::ServiceResponse response =
                log_read_response(stored.lacks_until.value_or(lacking.end));
            if (!stored.lacks_until) response.error = ErrorCode::OffsetNotAvailable;
            owed->reply.send(std::move(response));
        });
}

/// Batches after damaged bytes may be a part of a record's value. A replica that fills its gap with
/// them would later pass for their witness.
Status report_doubted(storage::Log& log, Offset from) {
    const auto doubted = storage::damage_of(log).doubted.next(from);
    if (!doubted || doubted->begin > from || from >= log.high_watermark() ||
        storage::may_be_compacted(log))
        return {};
    storage::UnconfirmedOffsets report = storage::unconfirmed_of(log);
    report.served.add({from, doubted->end});
    return storage::store_unconfirmed(log, report);
}

void read_here(Shard& shard, const ReplicaRead& wanted, size_t loads,
               const std::shared_ptr<OwedRead>& owed) {
    const auto refuse = [&] {
        owed->reply.send({ErrorCode::ReplicaNotAvailable, "the replica cannot be read now"});
    };
    Partition* partition = shard.partition(wanted.topic_id, wanted.partition);
    if (partition == nullptr || partition->offline()) return refuse();
    storage::Log& log = partition->log();
    const storage::LogDamage& damage = storage::damage_of(log);
    const bool is_compared = wanted.terms == ReplicaRead::Terms::Compared;
    if ((wanted.terms == ReplicaRead::Terms::Unmixed || is_compared) &&
        !(damage.missing.empty() && damage.doubted.empty()))
        return owed->reply.send({ErrorCode::KafkaStorageError, "the replica is being repaired"});
    const auto hole = damage.missing.next(wanted.offset);
    if (wanted.offset < log.local_start_offset())
        return read_from_store(shard, *partition, {wanted.offset, log.local_start_offset()}, owed);
    if (wanted.offset >= log.log_end_offset())
        return owed->reply.send(log_read_response(storage::kOffsetMax));
    if (hole && hole->begin <= wanted.offset) {
        // A suspect may be a segment that an operator has put back.
        if (!damage.suspects.empty()) return refuse();
        return read_from_store(shard, *partition, {wanted.offset, hole->end}, owed);
    }
    // A copy would take over this log's gaps, and then pass for their witness. Missing offsets need
    // not wait, because a log that is patched with them awaits a comparison too.
    const bool is_copied =
        wanted.terms == ReplicaRead::Terms::Intact || wanted.terms == ReplicaRead::Terms::Unmixed;
    const bool is_uncompared = storage::withholds_copies(log);
    if (is_copied && is_uncompared) {
        shard.log_repair().compare({wanted.topic_id, wanted.partition}, true);
        return refuse();
    }
    storage::ReadInput input;
    input.takes_outdated = wanted.terms == ReplicaRead::Terms::AlsoOutdated;
    // These batches may be the last copy, so they must not count as absent.
    if (!input.takes_outdated && damage.outdated.contains({wanted.offset, wanted.offset + 1}))
        return owed->reply.send(log_read_response(kNoOffset));
    input.start_offset = wanted.offset;
    input.max_bytes = kReplicaReadBytes;
    input.upper_bound = log.log_end_offset();
    if (const auto doubted = damage.doubted.next(wanted.offset);
        doubted && doubted->begin > wanted.offset && !storage::may_be_compacted(log))
        input.upper_bound = std::min(input.upper_bound, doubted->begin);
    input.min_one_message = input.verify = true;
    input.may_wait = loads >= log.loads_max();
    const Result<storage::ReadOutcome> read = log.read(input);
    if (read.ok() && read->missing.file != nullptr) {
        auto loaded =
            shard.shards().await<Status>([&shard, wanted, loads, owed](const Status& status) {
                Partition* here = shard.partition(wanted.topic_id, wanted.partition);
                if (here != nullptr && !status.ok()) here->on_read_failed(status);
                read_here(shard, wanted, loads + 1, owed);
            });
        return read->missing.file->load_async(read->missing.offset, read->missing.size,
                                              std::move(loaded));
    }
    const Result<Buffer> batches = read.ok() ? read->records.flatten() : read.status();
    if (!batches.ok()) partition->on_read_failed(batches.status());
    if (is_compared && batches.ok() && batches->empty() && read->error == ErrorCode::None)
        return owed->reply.send(
            log_read_response(log.written_end_offset(), ByteView(kLastGapMark)));
    if (!batches.ok() || batches->empty()) return refuse();
    if (const Status noted = is_copied ? Status{} : report_doubted(log, wanted.offset);
        !noted.ok()) {
        partition->on_load_failed(noted);
        return refuse();
    }
    const bool is_cleaned = wanted.offset < storage::cleaned_below(log);
    const int64_t bits = (is_cleaned ? kCleanedBit : 0) | (is_uncompared ? kUncomparedBit : 0);
    owed->reply.send(log_read_response(storage::kOffsetMax - bits, batches->view()));
}

std::string request_body(const ReplicaRead& wanted) {
    wire::Writer writer;
    writer.i8(kLogReadVersion);
    writer.uuid(wanted.topic_id);
    writer.i32(wanted.partition.value);
    writer.i64(wanted.offset.value);
    if (wanted.terms != ReplicaRead::Terms::Intact) writer.i8(static_cast<int8_t>(wanted.terms));
    return std::string(writer.finish_flat().text());
}

bool cannot_ever_answer(const Result<wire::ServiceResponse>& response) {
    return response.ok() ? response->error == ErrorCode::MessageTooLarge
                         : response.status().errc() == Errc::Unsupported;
}

wire::ServiceResponse producers_here(Shard& shard, const ReplicaRead& wanted) {
    Partition* partition = shard.partition(wanted.topic_id, wanted.partition);
    if (partition == nullptr || !partition->is_leader())
        return {ErrorCode::NotLeaderOrFollower, "it does not lead"};
    storage::EarlierProducers earlier = storage::producers_below(partition->log(), wanted.offset);
    if (earlier.is_complete && wanted.terms == ReplicaRead::Terms::Missing)
        earlier.snapshot.insert(0, kCompleteMark);
    return {ErrorCode::None, std::move(earlier.snapshot)};
}

wire::ServiceResponse end_here(Shard& shard, const ReplicaRead& wanted) {
    Partition* partition = shard.partition(wanted.topic_id, wanted.partition);
    if (partition == nullptr || partition->offline())
        return {ErrorCode::ReplicaNotAvailable, "the replica cannot be read now"};
    return log_read_response(partition->log().log_end_offset());
}

wire::ServiceResponse without_batches(wire::ServiceResponse read) {
    constexpr size_t kHeadBytes = sizeof(int8_t) + sizeof(int64_t);
    if (read.error != ErrorCode::None) return read;
    Offset end = kNoOffset;
    for (record::BatchIterator walk(ByteView(read.body).from(kHeadBytes)); walk.next();)
        end = walk.header().next_offset();
    if (end == kNoOffset) return {ErrorCode::OffsetOutOfRange, "the replica lacks this offset"};
    return log_read_response(end);
}

}  // namespace

void check_replica(ClusterClient& client, NodeId replica, const ReplicaRead& from, Offset end,
                   MoveFunction<void(bool)> done) {
    client.call_service(
        replica, {kLogCheckCall, request_body(from)}, kReplicaReadTimeout,
        [&client, replica, from, end,
         then = std::move(done)](const Result<wire::ServiceResponse>& response) mutable {
            if (!response.ok() || response->error != ErrorCode::None) return then(false);
            wire::Reader reader{ByteView(response->body)};
            const bool known = reader.i8() == kLogReadVersion;
            const Offset next(reader.i64());
            if (!known || !reader.ok() || next <= from.offset) return then(false);
            if (next >= end) return then(true);
            check_replica(client, replica, {from.topic_id, from.partition, next, from.terms}, end,
                          std::move(then));
        });
}

void read_replica(ClusterClient& client, NodeId replica, const ReplicaRead& wanted,
                  MoveFunction<void(ReplicaBatches)> done) {
    client.call_service(
        replica, {kLogReadCall, request_body(wanted)}, kReplicaReadTimeout,
        [&client, replica, wanted,
         then = std::move(done)](const Result<wire::ServiceResponse>& response) mutable {
            if (cannot_ever_answer(response))
                return fetch_from_replica(client, replica, wanted, std::move(then));
            if (!response.ok()) return then({});
            const bool awaits_store = response->error == ErrorCode::OffsetNotAvailable;
            if (response->error != ErrorCode::None && !awaits_store) {
                return then({.is_mixed = response->error == ErrorCode::KafkaStorageError});
            }
            wire::Reader reader(Buffer::copy_of(response->body));
            const bool known = reader.i8() == kLogReadVersion;
            const Offset lacks_until(reader.i64());
            if (!known || !reader.ok()) return then({});
            if (awaits_store) return then({.lacks_until = lacks_until, .awaits_store = true});
            // Release 1.0.0 gives the same answer below its log start and for missing offsets.
            if (wanted.terms == ReplicaRead::Terms::Compared && reader.remaining() == 0 &&
                lacks_until != storage::kOffsetMax)
                return ask_for_log_start(client, replica, wanted, std::move(then));
            if (reader.remaining() == kLastGapMark.size() && response->body.ends_with(kLastGapMark))
                return then({.ends_with_gap_to = lacks_until});
            if (reader.remaining() == kDeletedMark.size())
                return then({.answered = true, .lacks_until = lacks_until, .is_deleted = true});
            const bool has_bits =
                lacks_until >= storage::kOffsetMax - (kCleanedBit | kUncomparedBit);
            const int64_t bits = has_bits ? storage::kOffsetMax.value - lacks_until.value : 0;
            then({.answered = true,
                  .batches = reader.raw(reader.remaining()),
                  .lacks_until = lacks_until,
                  .confirms_gaps = true,
                  .is_cleaned = (bits & kCleanedBit) != 0,
                  .is_uncompared = (bits & kUncomparedBit) != 0});
        });
}

void read_log_end(ClusterClient& client, NodeId replica, const ReplicaRead& wanted,
                  MoveFunction<void(std::optional<Offset>)> done) {
    client.call_service(
        replica, {kLogEndCall, request_body(wanted)}, kReplicaReadTimeout,
        [&client, replica, wanted,
         then = std::move(done)](const Result<wire::ServiceResponse>& response) mutable {
            if (cannot_ever_answer(response)) {
                return list_replica_offset(client, replica, {wanted.topic, wanted.partition},
                                           kLogEndTimestamp, std::move(then));
            }
            if (!response.ok() || response->error != ErrorCode::None) return then(std::nullopt);
            wire::Reader reader{ByteView(response->body)};
            const bool known = reader.i8() == kLogReadVersion;
            const Offset end(reader.i64());
            then(known && reader.ok() ? std::optional(end) : std::nullopt);
        });
}

void read_producers(ClusterClient& client, NodeId replica, ReplicaRead wanted,
                    MoveFunction<void(std::optional<storage::EarlierProducers>)> done) {
    wanted.terms = ReplicaRead::Terms::Missing;
    client.call_service(
        replica, {kLogProducersCall, request_body(wanted)}, kReplicaReadTimeout,
        [then = std::move(done)](const Result<wire::ServiceResponse>& response) mutable {
            if (cannot_ever_answer(response)) return then(storage::EarlierProducers());
            if (!response.ok() || response->error != ErrorCode::None) return then(std::nullopt);
            const bool is_complete = response->body.starts_with(kCompleteMark);
            const size_t skipped = is_complete ? kCompleteMark.size() : 0;
            then(storage::EarlierProducers{response->body.substr(skipped), is_complete});
        });
}

void answer_log_read(Shard& control, const wire::ServiceRequest& request,
                     MoveFunction<void(wire::ServiceResponse)> respond) {
    wire::Reader reader{ByteView(request.body)};
    const bool known = reader.i8() == kLogReadVersion;
    const ReplicaRead wanted{reader.uuid(), PartitionIndex(reader.i32()), Offset(reader.i64()),
                             ReplicaRead::Terms(reader.remaining() > 0 ? reader.i8() : 0)};
    if (!known || !reader.ok() || wanted.partition.value < 0)
        return respond({ErrorCode::InvalidRequest, "malformed request"});
    control.shards().ask<wire::ServiceResponse>(
        control.shards().owner(wanted.topic_id, wanted.partition),
        [wanted, name = request.name](Shard& shard, Reply<wire::ServiceResponse> reply) {
            if (name == kLogProducersCall) return reply.send(producers_here(shard, wanted));
            if (name == kLogEndCall) return reply.send(end_here(shard, wanted));
            read_here(shard, wanted, 0, std::make_shared<OwedRead>(std::move(reply)));
        },
        [checks = request.name == kLogCheckCall,
         then = std::move(respond)](wire::ServiceResponse response) mutable {
            then(checks ? without_batches(std::move(response)) : std::move(response));
        });
}

}  // namespace millrace::broker
