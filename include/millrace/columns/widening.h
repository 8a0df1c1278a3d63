// include/millrace/columns/widening.h: the column of a field that gets the values of its narrower
// ones.
//
// A column keeps its type, so a widened field has several. New rows fill every column that holds
// their value. Older rows get their value in the widest column when their file is rewritten.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "millrace/columns/batch.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {

/// Whether values of the first type mean the same in the second. A double does not hold every long.
bool widens(const Type& narrow, const Type& wide);

struct Widening {
    /// The indexes of the children that lead to the struct of both columns. Empty at the top.
    std::vector<size_t> parent;
    size_t narrow_index = 0;
    size_t wide_index = 0;
    const Field* narrow = nullptr;  // both point into the schema
    const Field* wide = nullptr;
    std::string prefix;  // of their names, such as "order."
};

/// Of each narrow column, and of its wide one.
using WidenedIds = std::vector<std::pair<int32_t, int32_t>>;

struct Widenings {
    std::vector<Widening> pairs;
    WidenedIds ids;
    /// Fields with several columns of numbers or of times, of which none takes the others' values.
    std::vector<std::string> split;
};
Widenings find_widenings(const Schema& schema);

/// Values in Arrow's layout. `validity` is null if all are valid.
struct NarrowValues {
    const uint8_t* values = nullptr;
    const uint8_t* validity = nullptr;
    size_t first = 0;
    size_t count = 0;
};
/// Null where the wide type does not hold a value exactly. REQUIRES: widens(), and neither is
/// nested.
Column widened_values(const Type& narrow, const Type& wide, const NarrowValues& from);

}  // namespace millrace::columns
