// include/millrace/columns/keyed.h: the modes of a table, and the columns of one with current rows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {

enum class Mode : uint8_t { Append, Upsert, Debezium };

/// A record with a longer key is a dead letter.
inline constexpr size_t kKeyBytesMax = 1024;
/// kafka_op in the table of changes.
inline constexpr int32_t kOpId = 11;
inline constexpr std::string_view kOpColumn = "kafka_op";
inline constexpr std::string_view kOpSource = "millrace:op";
inline constexpr std::string_view kKeyTimestampColumn = "kafka_key_timestamp";
inline constexpr std::string_view kUpsertOp = "upsert";
inline constexpr std::string_view kDeleteOp = "delete";
inline constexpr std::string_view kClearOp = "clear";
inline constexpr std::string_view kChangesSuffix = "__changes";

/// The table property millrace.format: "json", or "json+upsert". Releases without modes do not
/// know the second form, so they leave such a table alone.
std::string format_with_mode(std::string_view format, std::string_view mode);
/// Follows that text in a table with Schema::is_decoding. Release 1.0.0 pauses on it.
inline constexpr std::string_view kDecodingSuffix = "+decoded";
struct Layout {
    Format format = Format::Raw;
    Mode mode = Mode::Append;
};
std::optional<Layout> parse_layout(std::string_view format_with_mode);

/// The columns with which the captured table begins.
Schema initial_schema(Layout layout);
/// Adds the columns of the table of changes that `current` lacks, with kafka_key_timestamp for
/// kafka_op. They are matched by name. Unsupported: one has another type there.
Status add_current_columns(Schema& current, const Schema& changes);

}  // namespace millrace::columns
