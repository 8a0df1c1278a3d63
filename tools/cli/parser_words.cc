// tools/cli/parser_words.cc: what CLI11 says of a mistake, in words for people.
#include "cli/parser_words.h"

#include <fmt/core.h>

#include "cli/text/output.h"
#include "millrace/security/java_regex.h"

namespace millrace::cli {

std::string plain_words(const std::string& error) {
    std::vector<std::string_view> part;
    const auto has_form = [&](std::string_view pattern) {
        auto groups = security::JavaRegex::compile(pattern)->groups(error);
        if (groups.ok()) part = *std::move(groups);
        return !part.empty();
    };
    if (error == "A subcommand is required") return "a command is missing";
    if (has_form("(.+): .*required .*missing")) return fmt::format("{} needs a value", part[1]);
    if (has_form("Could not convert: (.+) = (.*)"))
        return fmt::format("{}: '{}' is not an integer, or is out of range", part[1], part[2]);
    if (has_form("(.+) excludes (.+)"))
        return fmt::format("{} and {} cannot be used together", part[1], part[2]);
    constexpr std::string_view kExtras = "The following arguments were not expected: ";
    if (!error.starts_with(kExtras)) return error;
    std::string words;  // CLI11 counts from the end
    for (const std::string& word : split(error.substr(kExtras.size()), ' '))
        words = fmt::format("'{}'{}{}", word, words.empty() ? "" : " ", words);
    return "unexpected arguments: " + words;
}

}  // namespace millrace::cli
