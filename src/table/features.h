// src/table/features.h: what other programs may have switched on in a Delta table.
#pragma once

#include <cstdint>
#include <string>

#include "millrace/table/actions.h"

namespace millrace::table {

/// The feature that is in use and that Millrace cannot honor, as the end of a sentence. Or "".
/// Those that belong to a column are found when the schema is read.
std::string unsupported_feature(const Snapshot& snapshot);
/// The property that forbids changing rows, or changing them without change files. Or empty.
std::string property_against_updates(const Metadata& metadata);

/// How long files that left the table, and old versions, are kept: `history_ms`, or what the
/// table's properties say if that is longer.
int64_t file_history_ms(const Metadata& metadata, int64_t history_ms);
int64_t log_history_ms(const Metadata& metadata, int64_t history_ms);

}  // namespace millrace::table
