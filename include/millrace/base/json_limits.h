// include/millrace/base/json_limits.h: limits that a JSON document must meet before it is parsed.
//
// A parsed document is copied, printed and compared by recursion, and an object that keeps the
// order of its keys finds a key by a linear search. Depth and keys are therefore bounded first, in
// one pass over the text. The check does not validate the syntax, and does not know comments.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace millrace {

inline constexpr size_t kJsonBytesMax = size_t{1} << 20;
inline constexpr size_t kJsonDepthMax = 64;
inline constexpr size_t kJsonObjectKeysMax = 1000;

struct JsonLimits {
    size_t bytes = kJsonBytesMax;
    size_t depth = kJsonDepthMax;             // arrays and objects inside each other
    size_t object_keys = kJsonObjectKeysMax;  // of one object
};

/// The limit that the text exceeds, to follow the document's name ("is nested deeper than 64
/// levels, at line 1, column 65"), or "". The result quotes nothing of the text.
std::string exceeded_json_limit(std::string_view text, const JsonLimits& limits = {});

}  // namespace millrace
