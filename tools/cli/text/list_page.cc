// tools/cli/text/list_page.cc: the part of a long list that a command shows.
#include "cli/text/list_page.h"

#include "millrace/base/text.h"

namespace millrace::cli {
bool has_text(std::string_view text, std::string_view part) {
    const auto found = std::search(text.begin(), text.end(), part.begin(), part.end(),
                                   [](char a, char b) { return to_lower(a) == to_lower(b); });
    return part.empty() || found != text.end();
}

void add_page_options(Command command, ListPage& page, const std::vector<std::string>& columns) {
    constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
    const std::string names = joined(columns, ", ");
    command.add_option("--find", page.find, "Show only names that contain PART")->type_name("PART");
    command.add_option("--sort", page.sort, "Sort by " + names + "; prefix with - for descending order")
        ->type_name("COLUMN")
        ->check([columns, names](const std::string& text) {
            const std::string column = text.substr(text.starts_with('-') ? 1 : 0);
            const bool known = std::find(columns.begin(), columns.end(), column) != columns.end();
            return known ? "" : "unknown column '" + text + "'; the columns are " + names;
        });
    command.add_option("--skip", page.skip, "Skip the first N rows")->between(0, kMost)->default_str("");
    command.add_option("--limit", page.limit, "Show at most N rows (default: all)")->between(0, kMost)->default_str("");
}

}  // namespace millrace::cli
