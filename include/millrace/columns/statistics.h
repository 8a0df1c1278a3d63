// include/millrace/columns/statistics.h: the statistics of one data file, for Delta's add action.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/columns/batch.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {

/// The first top-level integer, date, timestamp and string columns. The fixed ones count.
inline constexpr size_t kBoundedColumnsMax = 32;
/// Of a string's bounds.
inline constexpr size_t kBoundCharactersMax = 64;
/// A member of the statistics, which is true if a row is too large to be merged.
inline constexpr const char* kLargeRowsStatistic = "millraceLargeRows";

bool has_bounds(Kind kind);

struct Bounds {
    size_t column = 0;  // index in Schema::fields
    std::string name;
    Kind kind = Kind::Long;
    int64_t min = INT64_MAX;  // above max while there is no value; days or microseconds for times
    int64_t max = INT64_MIN;
    uint64_t nulls = 0;
    bool has_text = false;
    std::string min_text;  // both cut, but after more than kBoundCharactersMax characters
    std::string max_text;

    void observe(int64_t value) {
        if (value < min) min = value;
        if (value > max) max = value;
    }
    void observe_text(std::string_view value);
};

struct Statistics {
    explicit Statistics(const Schema& schema);
    /// REQUIRES: the batch has that schema. Rows in another form update the members directly.
    void add(const Batch& batch);
    /// The text of `stats`: numRecords, minValues, maxValues, nullCount.
    std::string to_json() const;

    uint64_t rows = 0;
    bool has_large_rows = false;
    std::vector<Bounds> bounds;
};

}  // namespace millrace::columns
