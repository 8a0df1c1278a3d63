// include/millrace/base/pattern_limits.h: a linear check of a client's regular expression.
//
// RE2's max_mem bounds the compiled program, but not what is built before it: a Unicode class of
// three bytes becomes hundreds of ranges, and a counted repetition becomes a node for each count.
// Run this check before compiling any pattern that came over the wire. The limits are about those
// at which a program outgrows 1 MiB anyway. Plain text and alternatives are not limited.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace millrace {

/// Classes such as \pL, and ranges beyond ASCII in a pattern that ignores case.
inline constexpr size_t kPatternUnicodeClassesMax = 64;
/// The sum of the upper counts of all repetitions such as x{1,249}.
inline constexpr size_t kPatternRepetitionsMax = 100'000;

/// Why the pattern is too costly to compile; nothing when it is not. Syntax is not checked.
std::optional<std::string> pattern_too_costly(std::string_view pattern);

}  // namespace millrace
