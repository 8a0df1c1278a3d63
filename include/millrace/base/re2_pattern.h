// include/millrace/base/re2_pattern.h: regular expressions in the syntax of RE2/J.
//
// For patterns that a client sends, where Kafka uses RE2/J. Matching takes linear time, and
// compiling takes bounded memory. Where Kafka uses java.util.regex, use security/java_regex.h.
#pragma once

#include <memory>
#include <string_view>

#include "millrace/base/result.h"

namespace re2 {
class RE2;
}

namespace millrace {

/// Immutable; may be used from any thread.
class Re2Pattern {
  public:
    /// InvalidInput has RE2/J's description of the mistake, or names the limit.
    static Result<Re2Pattern> compile(std::string_view pattern);

    /// Whether the pattern matches the whole text.
    bool matches(std::string_view text) const;

  private:
    std::shared_ptr<const re2::RE2> compiled_;
};

}  // namespace millrace
