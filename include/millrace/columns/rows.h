// include/millrace/columns/rows.h: turns records into rows and dead letters.
//
// Each record that is taken gives exactly one row or one dead letter. The caller's loop:
//   1. Call add() with the records at hand, and drop those that it took.
//   2. Full: write rows() and dead_letters(), then clear().
//   3. NeedsColumns: write and clear() as well, and finish the data file. Commit
//      add_columns(schema, wanted()), and pass the table's new schema to use_schema().
//   4. Unavailable: give the turn up; failure() says why.
//   5. After the last records, write what is left.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/columns/batch.h"
#include "millrace/columns/evidence.h"
#include "millrace/columns/keyed.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value_sink.h"
#include "millrace/record/batch_iterator.h"

namespace millrace::columns {

inline constexpr size_t kBatchRowsMax = 8192;
inline constexpr size_t kBatchBytesMax = size_t{4} << 20;
/// A new column's type is decided by this many values, if that many records are at hand.
inline constexpr size_t kInferenceRecordsMax = 10'000;
/// Values and nulls of one row. An array or map that would exceed it is a misfit.
inline constexpr size_t kRowCellsMax = size_t{2} << 20;
/// A record with more headers, or whose row would have a larger kafka_extra, is a dead letter.
inline constexpr size_t kHeadersMax = size_t{1} << 20;
inline constexpr size_t kExtraBytesMax = size_t{40} << 20;
/// The latest dead letters that RowCounts keeps.
inline constexpr size_t kLatestRejectionsMax = 10;
/// Paths whose misfits are counted separately.
inline constexpr size_t kMisfitPathsMax = 64;

/// The views need to live only during add().
struct Record {
    int32_t partition = 0;
    int64_t offset = 0;
    WallMs timestamp;
    std::optional<ByteView> key;
    std::optional<ByteView> value;
    record::HeaderIterator headers;
    bool has_append_time = false;  // a broker has set the timestamp
};

/// Decodes the values of format registry.
class RecordDecoder {
  public:
    struct Decoded {
        /// Corrupt makes the record a dead letter with this message. Any other failure stops add().
        Status status;
        /// The columns of the value's schema. Values of one schema share one list.
        std::shared_ptr<const std::vector<Field>> fields;
        bool is_of_connect = false;  // Kafka Connect's converter has made the schema
    };
    virtual ~RecordDecoder() = default;
    /// Hands one object to the sink. REQUIRES: the record has a value.
    virtual Decoded decode(const Record& record, ValueSink& sink) = 0;
    /// The same for the key. Corrupt: it names no schema, or does not decode by it.
    virtual Decoded decode_key(const Record& /*record*/, ValueSink& /*sink*/) {
        return {Status(Errc::Corrupt, {}), nullptr};
    }
};

struct RowOptions {
    Format format = Format::Raw;
    std::vector<Field> declared;       // Json: parse_declared(table.schema)
    RecordDecoder* decoder = nullptr;  // Registry; outlives the builder
    Mode mode = Mode::Append;
    bool has_one_partition = false;  // only then a truncation can be applied
    Evidence evidence{};             // what the table has so far
};

enum class Stop : uint8_t { Done, Full, NeedsColumns, Unavailable };

struct Added {
    size_t taken = 0;  // from the front
    Stop stop = Stop::Done;
};

struct Rejection {
    int32_t partition = 0;
    int64_t offset = 0;
    std::string error;
};

/// Since the builder was made.
struct RowCounts {
    uint64_t rows = 0;
    uint64_t dead_letters = 0;
    uint64_t misfit_rows = 0;                 // rows with a misfit
    std::map<std::string, uint64_t> misfits;  // by the path in the record, "a.b"
    std::deque<Rejection> latest_rejections;  // the newest last
};

class RowBuilder {
  public:
    /// REQUIRES: check_columns(initial_schema(options.format), schema) passes.
    RowBuilder(RowOptions options, const Schema& schema);
    ~RowBuilder();
    RowBuilder(const RowBuilder&) = delete;
    RowBuilder& operator=(const RowBuilder&) = delete;

    /// Types are inferred from these records, so pass many at once: a whole fetch.
    Added add(std::span<const Record> records);
    /// A row that ends the rows of this partition with lower offsets. REQUIRES: a keyed mode.
    void add_clear(int32_t partition, int64_t offset, WallMs now);
    const std::vector<Field>& wanted() const;
    const Status& failure() const;

    /// REQUIRES: rows() is empty, and the same as the constructor.
    void use_schema(const Schema& schema);
    const Schema& schema() const;

    const Batch& rows() const;          // in schema()
    const Batch& dead_letters() const;  // in dead_letter_schema()
    void clear();
    const RowCounts& counts() const;
    /// Of the records since the builder was made.
    const Evidence& evidence() const;

  private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace millrace::columns
