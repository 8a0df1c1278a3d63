// src/columns/fit.h: which single values fit which columns.
#pragma once

#include "millrace/columns/batch.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value.h"

namespace millrace::columns {

/// Appends the value if it fits. In format Json, text for a binary column is Base64.
/// REQUIRES: the type is not nested, and the value is not null.
bool push_if_fits(Column& column, const Type& type, const Node& value, Format format);

/// The same for the two forms of a value with a logical type. The original goes only into a column
/// of its base type.
bool push_meaning(Column& column, const Type& type, const Node& converted);
bool push_original(Column& column, const Type& type, const Node& original, Format format);

}  // namespace millrace::columns
