// src/security/java_regex_syntax.h: rewrites a pattern of java.util.regex in the syntax of PCRE2.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace millrace::security {

/// PCRE2 has 256 numbers for callouts, and a look-behind takes two.
inline constexpr size_t kLookBehindsMax = 128;

/// Rewrites what the two read differently: nested and intersected character classes, \uXXXX, flags,
/// the names in \p{...}, and look-behinds of varying length. Group numbers are kept. Empty for a
/// class that is not closed and for too deep nesting; PCRE2 finds all other errors.
///
/// Such a look-behind is tried at each distance. Callout 2n marks where the nth one stands, and
/// callout 2n + 1 must match only there.
std::optional<std::string> pcre_syntax_of(std::string_view java_pattern);

}  // namespace millrace::security
