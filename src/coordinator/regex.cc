// src/coordinator/regex.cc: matches the expressions of subscriptions against topic names.
//
// RE2 matches in time linear in the text, so that a client's expression cannot stall the shard;
// its memory is bounded too. Source: KAFKA.md 4.9; com.google.re2j in Kafka.
#include "coordinator/regex.h"

#include "millrace/base/re2_pattern.h"

namespace millrace::coordinator {

std::optional<std::string> regex_problem(const std::string& regex) {
    const Result<Re2Pattern> compiled = Re2Pattern::compile(regex);
    if (compiled.ok()) return std::nullopt;
    return compiled.status().message();
}

std::optional<std::string> match_topics(const metadata::Image& image, const std::string& regex,
                                        const std::string& from, size_t topics_max,
                                        std::vector<std::string>& names) {
    const Result<Re2Pattern> compiled = Re2Pattern::compile(regex);
    if (!compiled.ok()) return std::nullopt;
    const auto& topics = image.topics.ids_by_name;
    for (auto at = topics.lower_bound(from); at != topics.end(); ++at) {
        if (topics_max-- == 0) return at->first;
        if (compiled->matches(at->first)) names.push_back(at->first);
    }
    return std::nullopt;
}

}  // namespace millrace::coordinator
