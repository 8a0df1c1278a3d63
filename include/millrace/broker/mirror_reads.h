// include/millrace/broker/mirror_reads.h: single reads of a mirror's partition, here and in the
// source. A `done` is never called inside the call.
#pragma once

#include "millrace/base/lifetime.h"
#include "millrace/broker/source_client.h"
#include "millrace/mirroring/record_comparison.h"

namespace millrace::broker {

struct PieceWanted {
    TopicPartition partition;
    Offset from;
    size_t bytes = 0;  // the first batch may be larger
    bool read_committed = false;
};

struct CopyRead {
    ErrorCode error = ErrorCode::None;
    mirroring::LogPiece piece{};
};

/// As a consumer, also from the object store. It fails unless this broker leads in that epoch.
void read_copy(Shard& here, const Uuid& topic_id, LeaderEpoch epoch, const PieceWanted& wanted,
               const Lifetime::Watch& alive, MoveFunction<void(CopyRead)> done);

struct SourceRead {
    ErrorCode error = ErrorCode::None;
    mirroring::LogPiece piece{};
    Duration throttle{};
};

/// `wait`: for records, if the source has none at once.
void read_source(SourceClient& client, const SourceClient::Address& leader,
                 const PieceWanted& wanted, Duration wait,
                 MoveFunction<void(Result<SourceRead>)> done);
/// kNoOffset if the leader does not give it.
void read_source_start(SourceClient& client, const SourceClient::Address& leader,
                       const TopicPartition& partition, MoveFunction<void(Offset)> done);

}  // namespace millrace::broker
