// src/security/java_regex_syntax.h: rewrites a pattern of java.util.regex in the syntax of PCRE2.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace millrace::security {

/// Rewrites what the two read differently: nested and intersected character classes, \uXXXX, flags,
/// and the names in \p{...}. Group numbers are kept. Empty for a class that is not closed or is
/// nested too deeply; PCRE2 finds all other errors.
std::optional<std::string> pcre_syntax_of(std::string_view java_pattern);

}  // namespace millrace::security
