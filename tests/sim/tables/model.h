// tests/sim/tables/model.h: a topic and its data files, as the table simulation imitates them.
//
// A data file is text, one row a line. A checkpoint is the text of its actions.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/table/table.h"

namespace millrace::sim::tables {

struct Record {
    enum class Kind : uint8_t {
        Row,
        DeadLetter,
        Aborted
    };  // Aborted also stands for a control batch
    int64_t id = 0;
    Kind kind = Kind::Row;
    int32_t epoch = 0;
    WallMs timestamp;
    int column = 0;  // the record has the field "cN"; 0: none
    columns::Kind type = columns::Kind::Long;
};

/// One leader's log of a partition. The index is the offset.
struct PartitionLog {
    int32_t epoch = 0;
    int64_t start = 0;
    std::vector<Record> records;
};
using LedLogs = std::map<int32_t, std::shared_ptr<PartitionLog>>;

struct Row {
    int64_t id = 0;
    int64_t timestamp = 0;
    int column = 0;
    int field_id = 0;  // the id and the type under which the field was written
    int type = 0;
};
std::string encode_rows(const std::vector<Row>& rows);
std::vector<Row> decode_rows(const std::string& text);
std::string stats_of(const std::vector<Row>& rows);
const columns::Field* find_column(const columns::Schema& schema, int column);

table::TableSettings table_settings();
std::vector<table::LedPartition> led_partitions(const LedLogs& logs);

class ModelSource final : public table::Source {
  public:
    explicit ModelSource(const LedLogs& logs) : logs_(logs) {}

    /// Called within each effect. False: the process was killed.
    std::function<bool()> wait = [] { return true; };
    size_t file_rows = 1000;
    size_t turn_records = 1000;
    bool epochs_never_end = false;  // a planted fault
    bool reads_aborted = false;     // likewise
    /// The turn has read its last piece. Only the caller resets it.
    bool ended = false;

    Result<int64_t> end_of_epoch(const table::LedPartition& partition, int32_t epoch) override;
    Status begin(const std::vector<table::Range>& ranges) override;
    Result<table::Piece> read(const columns::Schema& schema) override;

  private:
    const PartitionLog* log_of(int32_t partition, int32_t leader_epoch) const;

    const LedLogs& logs_;
    std::vector<table::Range> ranges_;  // what is left
    std::map<int32_t, table::Position> reached_;
    std::vector<Row> dead_letters_;
    size_t records_ = 0;
};

}  // namespace millrace::sim::tables
