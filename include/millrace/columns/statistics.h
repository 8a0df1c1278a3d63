// include/millrace/columns/statistics.h: the statistics of one data file, for Delta's add action.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "millrace/columns/batch.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {

/// Partition, offset, timestamp and twelve more top-level integer, date or timestamp columns.
inline constexpr size_t kBoundedColumnsMax = 15;

struct Bounds {
    size_t column = 0;  // index in Schema::fields
    std::string name;
    Kind kind = Kind::Long;
    int64_t min = INT64_MAX;  // above max while there is no value; days or microseconds for times
    int64_t max = INT64_MIN;
    uint64_t nulls = 0;

    void observe(int64_t value) {
        if (value < min) min = value;
        if (value > max) max = value;
    }
};

struct Statistics {
    explicit Statistics(const Schema& schema);
    /// REQUIRES: the batch has that schema. Rows in another form update the members directly.
    void add(const Batch& batch);
    /// The text of `stats`: numRecords, minValues, maxValues, nullCount.
    std::string to_json() const;

    uint64_t rows = 0;
    std::vector<Bounds> bounds;
};

}  // namespace millrace::columns
