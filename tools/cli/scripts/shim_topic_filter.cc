// tools/cli/scripts/shim_topic_filter.cc: topics by a regular expression, as Kafka's tools match
// them.
#include "cli/scripts/shim_topic_filter.h"

#include "cli/cli.h"
#include "cli/scripts/shim_java.h"
#include "cli/text/output.h"

namespace millrace::cli {
namespace {

std::string cleaned(const std::string& raw) {
    std::string text;
    for (const char c : java_trim(raw)) {
        if (c == ' ') continue;
        text += c == ',' ? '|' : c;
    }
    const size_t from = text.find_first_not_of("\"'");
    if (from == std::string::npos) return "";
    return text.substr(from, text.find_last_not_of("\"'") - from + 1);
}

template <class T>
T completed(Result<T> result, const std::string& pattern) {
    if (result.ok()) return *std::move(result);
    throw Failure{kFailed, pattern + " cannot be matched: " + result.status().message(),
                  "Use a pattern with fewer nested repetitions."};
}

}  // namespace

ShimPattern::ShimPattern(std::string text) : text_(std::move(text)) {
    auto regex = security::JavaRegex::compile(text_);
    if (!regex.ok()) throw Failure{kUsage, text_ + " is an invalid regex.", ""};
    regex_ = *std::move(regex);
}

bool ShimPattern::matches(std::string_view text) const {
    return completed(regex_.matches(text), text_);
}

std::vector<std::string_view> ShimPattern::split(std::string_view text) const {
    return completed(regex_.split(text), text_);
}

TopicFilter::TopicFilter(const std::string& raw) : pattern_(cleaned(raw)) {}

bool are_servers(const std::string& text) {
    const auto servers = split(text, ',');
    for (const std::string& server : servers) {
        const size_t colon = server.rfind(':');
        if (colon == std::string::npos || colon + 1 == server.size() ||
            server.find_first_not_of("0123456789", colon + 1) != std::string::npos)
            return false;
    }
    return !servers.empty();
}

}  // namespace millrace::cli
