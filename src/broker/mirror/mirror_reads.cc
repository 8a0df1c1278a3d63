// src/broker/mirror/mirror_reads.cc: a Fetch of one partition, at the local leader or the source's.
#include "millrace/broker/mirror_reads.h"

#include <algorithm>
#include <utility>

#include "broker/client/leader_reads.h"
#include "millrace/broker/shard.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"

namespace millrace::broker {
namespace {

/// Up to version 10, only the leader serves a consumer.
constexpr control::VersionSpan kPieceFetchVersions{4, 10};
constexpr Duration kPieceThrottleMax = seconds(60);

Result<SourceRead> piece_in(const wire::FetchResponse& response) {
    SourceRead read;
    read.throttle =
        std::clamp(milliseconds(response.throttle_time_ms), Duration(), kPieceThrottleMax);
    int16_t error = response.error_code;
    if (!response.responses.empty() && !response.responses[0].partitions.empty()) {
        const auto& data = response.responses[0].partitions[0];
        error = data.error_code;
        read.piece.high_watermark = Offset(data.high_watermark);
        if (data.records) {
            MILLRACE_TRY_ASSIGN(read.piece.batches, data.records->flatten());
        }
        if (data.aborted_transactions) {
            for (const auto& one : *data.aborted_transactions)
                read.piece.aborted.push_back({ProducerId(one.producer_id), one.first_offset});
        }
    }
    read.error = error_code_from(error).value_or(ErrorCode::UnknownServerError);
    return read;
}

}  // namespace

void read_copy(Shard& here, const Uuid& topic_id, LeaderEpoch epoch, const PieceWanted& wanted,
               const Lifetime::Watch& alive, MoveFunction<void(CopyRead)> done) {
    LeaderReadOptions options;
    options.bytes_max = static_cast<int32_t>(wanted.bytes);
    options.read_committed = wanted.read_committed;
    read_led_partition(
        here, alive, {wanted.partition, {topic_id, here.config().node_id, epoch}, wanted.from},
        options, [then = std::move(done)](LeaderRecords found) mutable {
            then({found.error,
                  {std::move(found.batches), std::move(found.aborted), found.high_watermark}});
        });
}

void read_source(SourceClient& client, const SourceClient::Address& leader,
                 const PieceWanted& wanted, Duration wait,
                 MoveFunction<void(Result<SourceRead>)> done) {
    wire::FetchRequest request;
    request.max_wait_ms = static_cast<int32_t>(wait.millis());
    request.min_bytes = 1;
    request.max_bytes = static_cast<int32_t>(wanted.bytes);
    request.isolation_level = wanted.read_committed ? 1 : 0;
    request.topics.emplace_back().topic = wanted.partition.topic;
    auto& asked = request.topics[0].partitions.emplace_back();
    asked.partition = wanted.partition.partition.value;
    asked.fetch_offset = wanted.from.value;
    asked.partition_max_bytes = request.max_bytes;
    client.call<wire::FetchResponse>(
        leader, {kPieceFetchVersions, SourceClient::kCallTime + wait},
        [made = std::move(request)](int16_t) -> const wire::FetchRequest& { return made; },
        [then = std::move(done)](const Result<wire::FetchResponse>& response) mutable {
            then(response.ok() ? piece_in(*response) : Result<SourceRead>(response.status()));
        });
}

void read_source_start(SourceClient& client, const SourceClient::Address& leader,
                       const TopicPartition& partition, MoveFunction<void(Offset)> done) {
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    request.topics.emplace_back().name = partition.topic;
    auto& asked = request.topics[0].partitions.emplace_back();
    asked.partition_index = partition.partition.value;
    asked.timestamp = static_cast<int64_t>(LeaderReads::Edge::Start);
    client.call<wire::ListOffsetsResponse>(
        leader, {{1, 7}}, [made = std::move(request)](int16_t) { return made; },
        [then = std::move(done)](const Result<wire::ListOffsetsResponse>& response) mutable {
            const bool has = response.ok() && !response->topics.empty() &&
                             !response->topics[0].partitions.empty() &&
                             response->topics[0].partitions[0].error_code == 0;
            then(has ? Offset(response->topics[0].partitions[0].offset) : kNoOffset);
        });
}

}  // namespace millrace::broker
