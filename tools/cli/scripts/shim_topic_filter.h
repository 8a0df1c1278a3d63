// tools/cli/scripts/shim_topic_filter.h: topics by a regular expression, as Kafka's tools match
// them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "millrace/security/java_regex.h"

namespace millrace::cli {

/// A pattern of java.util.regex from a script's options. A mistake in it is a Failure, and so is a
/// match that exceeds the limit of steps: no topic is selected or left out by guess.
class ShimPattern {
  public:
    explicit ShimPattern(std::string text);
    bool matches(std::string_view text) const;
    std::vector<std::string_view> split(std::string_view text) const;

  private:
    std::string text_;
    security::JavaRegex regex_;
};

/// org.apache.kafka.tools.filter.TopicFilter: commas mean "or", quotes around are dropped, and the
/// whole name must match. A Failure when it is no regular expression.
class TopicFilter {
  public:
    explicit TopicFilter(const std::string& raw);
    bool matches(const std::string& topic) const { return pattern_.matches(topic); }

  private:
    ShimPattern pattern_;
};

/// Every one a host:port.
bool are_servers(const std::string& text);

}  // namespace millrace::cli
