// src/worker/turn_reader.h: reads the ranges of one turn, chunk by chunk.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/table/table.h"
#include "worker/committed_records.h"
#include "worker/node_client.h"

namespace millrace::worker {

/// A partition that cannot be read is left out for the rest of the turn. The others go on.
class TurnReader {
  public:
    TurnReader(TopicReads& node, std::string topic, Uuid topic_id,
               std::vector<table::Range> ranges);

    /// Null after the last chunk. A chunk may have no records, and lives until the next call.
    const RecordChunk* next();
    /// Uncompressed, of the last record of the last chunk.
    size_t last_record_bytes() const { return chunk_.last_record_bytes; }
    /// Frees the copies that the last chunk's records point into.
    void drop_records();
    /// Of the partitions that moved: where the chunks so far end.
    const std::map<int32_t, table::Position>& reached() const { return reached_; }
    const std::map<int32_t, int64_t>& first_gaps() const { return first_gaps_; }
    /// Of the chunks so far.
    int64_t bytes() const { return bytes_; }
    /// Why a partition was left out, unless that passes by itself.
    const std::optional<table::Paused>& problem() const { return problem_; }

  private:
    void fetch();
    table::Position position_of(int32_t partition) const;
    void note_error(int32_t partition, ErrorCode error);
    void note_damage(int32_t partition, const Status& damage);

    TopicReads& node_;
    std::string topic_;
    Uuid topic_id_;
    std::map<int32_t, table::Range> open_;  // `from` is where the turn began
    std::deque<int32_t> order_;             // of the next Fetch; may name closed partitions
    std::deque<CommittedRecords> parts_;    // of the last Fetch
    size_t parts_done_ = 0;
    RecordChunk chunk_;
    std::map<int32_t, table::Position> reached_;
    std::map<int32_t, int64_t> first_gaps_;
    std::optional<std::pair<int32_t, int64_t>> first_asked_;  // partition and offset
    int64_t bytes_ = 0;
    std::optional<table::Paused> problem_;
};

}  // namespace millrace::worker
