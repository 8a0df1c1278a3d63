// src/columns/column_names.h: the name of a new column.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "millrace/columns/schema.h"

namespace millrace::columns {

/// Differs from the names of its siblings, whatever the case. If one of them has the same source,
/// the name ends with the type.
std::string column_name(const Field& field, const std::vector<Field>& siblings, size_t level);

}  // namespace millrace::columns
