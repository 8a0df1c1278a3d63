// src/security/java_regex.h: regular expressions and replacements in the syntax of java.util.regex.
//
// For patterns from the node's own config. Matching backtracks, within limits of steps and memory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "millrace/base/result.h"

struct pcre2_real_code_8;

namespace millrace::security {

inline constexpr uint32_t kRegexStepsMax = 1'000'000;
inline constexpr uint32_t kRegexHeapKibMax = 4096;

/// Immutable; may be used from any thread. Texts must be UTF-8.
class JavaRegex {
  public:
    enum class Matches : uint8_t { First, All };

    /// InvalidInput says what is wrong with the pattern.
    static Result<JavaRegex> compile(std::string_view pattern);

    /// Whether the pattern matches the whole text. An error means that the answer is not known.
    Result<bool> matches(std::string_view text) const;
    /// Matcher.replaceFirst or replaceAll: "$1" and "${name}" are groups, and a backslash quotes
    /// the next character. A reference to a group that the pattern lacks is copied literally.
    Result<std::string> replace(std::string_view text, std::string_view replacement,
                                Matches which) const;
    /// Whether the pattern has every group that `replacement` refers to.
    bool has_groups_of(std::string_view replacement) const;

  private:
    std::shared_ptr<const pcre2_real_code_8> code_;
};

}  // namespace millrace::security
