// include/millrace/security/java_regex.h: regular expressions in the syntax of java.util.regex.
//
// For patterns that an operator gives, where Kafka uses java.util.regex. Matching backtracks,
// within limits of steps and memory. A client's pattern belongs to base/re2_pattern.h.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"

struct pcre2_real_code_8;

namespace millrace::security {

inline constexpr uint32_t kRegexStepsMax = 1'000'000;
inline constexpr uint32_t kRegexHeapKibMax = 4096;

/// Immutable; may be used from any thread. matches() and replace() fail on a text that is not
/// UTF-8.
class JavaRegex {
  public:
    enum class Matches : uint8_t { First, All };

    /// InvalidInput says what is wrong with the pattern.
    static Result<JavaRegex> compile(std::string_view pattern);

    /// Whether the pattern matches the whole text. An error means that the answer is not known.
    Result<bool> matches(std::string_view text) const;
    /// The groups of a match of the whole text, beginning with group 0. Empty if it does not match.
    Result<std::vector<std::string_view>> groups(std::string_view text) const;
    /// Pattern.split: the texts between the matches, without the empty ones at the end.
    Result<std::vector<std::string_view>> split(std::string_view text) const;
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
