// include/millrace/columns/unchanged.h: Debezium's mark for a large value that an update left
// alone.
//
// A mark that is one text or an array of one text stays in its column. Capture moves every other
// form into kafka_extra, as the mark's text, because it would pass for a value.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "millrace/columns/value.h"

namespace millrace::columns {

inline constexpr std::string_view kUnchangedMark = "__debezium_unavailable_value";

/// The mark as it is, in Base64 or hexadecimal digits, as a UUID, or as the JSON of an hstore.
bool is_mark_text(std::string_view text);
/// The forms that do not stay in a column: an array of the mark's bytes as numbers of any type, a
/// map, a geometry, and the mark in a field with a logical type.
bool is_disguised_mark(const Node& value);

/// The members of kafka_extra: from the name to the value as JSON. Empty for any other text.
using ExtraMembers = std::map<std::string, std::string, std::less<>>;
ExtraMembers extra_members(std::string_view extra);
/// Empty without members.
std::string extra_text(const ExtraMembers& members);
/// Both of a value of ExtraMembers. The second: it has only nulls, {} and [].
bool is_mark_json(std::string_view json);
bool has_only_empty_values(std::string_view json);

}  // namespace millrace::columns
