// tools/cli/groups/reset_csv.cc: plans of offsets as Kafka's tools export them and spreadsheets
// save them.
#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "cli/groups/group_reset.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/text/text_file.h"
#include "millrace/base/plain_text.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kSeparators = ",;\t";  // the first one of a file that it uses

/// The fields of a row: quotes may stand around one, doubled inside (RFC 4180).
std::vector<std::string> fields_of(std::string_view line, char separator) {
    std::vector<std::string> fields(1);
    bool quoted = false;
    bool was_quoted = false;
    for (size_t i = 0; i < line.size(); ++i) {
        const char c = line[i];
        if (quoted && c == '"' && line.substr(i + 1).starts_with('"')) {
            fields.back() += line[i++];
        } else if (c == '"' && (quoted || trimmed(fields.back(), " \t").empty())) {
            if (!quoted) fields.back().clear();
            quoted = !quoted;
            was_quoted = true;
        } else if (c == separator && !quoted) {
            if (!was_quoted) fields.back() = trimmed(fields.back(), " \t");
            fields.emplace_back();
            was_quoted = false;
        } else if (quoted || !was_quoted || c != ' ') {
            fields.back() += c;
        }
    }
    if (!was_quoted) fields.back() = trimmed(fields.back(), " \t");
    return fields;
}

char separator_of(std::string_view line) {
    bool quoted = false;
    for (const char c : line) {
        if (c == '"') quoted = !quoted;
        if (!quoted && kSeparators.find(c) != std::string_view::npos) return c;
    }
    return kSeparators.front();
}

/// "topic,partition,offset", as spreadsheets and tables have it above the rows.
bool is_heading(const std::vector<std::string>& fields) {
    return fields.size() >= 3 && lower_case(fields[fields.size() - 2]) == "partition" &&
           lower_case(fields.back()).ends_with("offset");
}

/// The columns of group (if there is one), topic, partition and offset, where a heading names each
/// once, in any order and among others. Else empty.
std::vector<size_t> named_columns(const std::vector<std::string>& heading) {
    std::vector<size_t> columns;
    for (const std::string name : {"group", "topic", "partition", "offset"}) {
        const size_t before = columns.size();
        for (size_t i = 0; i < heading.size(); ++i) {
            const std::string word = lower_case(heading[i]);
            // "Group ID" too: rows of other groups must not be taken for this one's.
            const bool is_group = name == "group" && word.find(name) != std::string::npos;
            if (is_group || word == name || (name == "offset" && word == "new-offset"))
                columns.push_back(i);
        }
        const size_t found = columns.size() - before;
        if (found > 1 || (found == 0 && name != "group")) return {};
    }
    return columns;
}

std::vector<std::string> fields_in(const std::vector<size_t>& columns,
                                   const std::vector<std::string>& fields) {
    std::vector<std::string> chosen;
    chosen.reserve(columns.size());
    for (const size_t column : columns)
        chosen.push_back(column < fields.size() ? fields[column] : "");
    return chosen;
}

/// "1.000" is one or a thousand, by the country of the spreadsheet.
bool may_be_thousands(std::string_view text) {
    const size_t point = text.find('.');
    return point >= 1 && point <= 3 && text.size() == point + 4 && text.front() != '0';
}

/// 12, also as a spreadsheet may write it: 12.0 or 12.00.
template <class Number>
std::optional<Number> whole(std::string_view text) {
    const size_t point = text.find('.');
    const bool zeros = point != std::string_view::npos && point + 1 < text.size() &&
                       text.find_first_not_of('0', point + 1) == std::string_view::npos;
    return number_of<Number>(zeros ? text.substr(0, point) : text);
}

/// "1.23E+07" has lost digits, and so is refused whatever it may have been.
bool is_shortened(const std::string& field) {
    return !field.empty() && field.find_first_not_of("0123456789.eE+") == std::string::npos &&
           field.find_first_of("eE") != std::string::npos;
}

/// Behind a comma, a cell that is empty in every row.
void drop_empty_end(std::vector<std::string>& fields) {
    while (fields.size() > 3 && fields.back().empty())
        fields.pop_back();
}

}  // namespace

OffsetPlans parse_reset_csv(const std::string& text, const std::string& group,
                            const std::string& path) {
    OffsetPlans plans;
    char separator = '\0';
    bool first = true;
    std::vector<size_t> columns;  // empty: they stand in the usual order
    size_t width = 0;
    size_t number = 0;
    const auto refuse = [&](const std::string& line, const std::string& why) {
        const std::string file = path == "-" ? "standard input " : path.empty() ? "" : path + " ";
        return Failure{kUsage, fmt::format("{}line {}: '{}' {}", file, number, shown_id(line), why),
                       group.empty() ? "Write each line as group,topic,partition,offset."
                                     : "Write each line as topic,partition,offset.",
                       0, fmt::format("Cannot read the reset plan at '{}'", line)};
    };
    std::string plain = text;
    make_plain(plain);
    for (const std::string& line : split(plain, '\n')) {
        ++number;
        if (line.find_first_not_of(" \t,;") == std::string::npos) continue;
        if (first && line.starts_with("# ")) continue;  // what an export says of itself
        // A spreadsheet's own note of what separates the cells.
        if (first && line.starts_with("sep=") && line.size() == 5) {
            separator = line.back();
            continue;
        }
        if (separator == '\0') separator = separator_of(line);
        std::vector<std::string> fields = fields_of(line, separator);
        drop_empty_end(fields);
        if (std::exchange(first, false)) {
            columns = named_columns(fields);
            width = fields.size();
            const bool reordered = !std::is_sorted(columns.begin(), columns.end());
            if (width <= 4 && is_heading(fields) && !reordered) columns.clear();
            if (!columns.empty() || is_heading(fields)) continue;
        }
        if (!columns.empty() && fields.size() > width)
            throw refuse(line, "has more fields than the header line");
        if (!columns.empty()) fields = fields_in(columns, fields);
        if (fields.size() == 3 && !group.empty()) fields.insert(fields.begin(), group);
        const auto partition =
            fields.size() == 4 ? whole<int32_t>(fields[2]) : std::optional<int32_t>();
        const auto offset =
            fields.size() == 4 ? whole<int64_t>(fields[3]) : std::optional<int64_t>();
        if (fields.size() == 4 && (may_be_thousands(fields[2]) || may_be_thousands(fields[3])))
            throw refuse(line, "has a period that may be a thousands separator; write numbers without it");
        if (!partition || !offset)
            throw refuse(line, std::any_of(fields.begin(), fields.end(), is_shortened)
                                   ? "has a number in scientific notation, which may have lost digits"
                                   : "does not have the expected fields");
        if (fields[1].empty()) throw refuse(line, "has no topic");
        const auto [there, added] = plans[fields[0]].try_emplace({fields[1], *partition}, *offset);
        if (!added && there->second != *offset)
            throw refuse(line, fmt::format("conflicts with an earlier line that sets offset {}",
                                           there->second));
    }
    return plans;
}

std::string read_file(const std::string& path) {
    LoadedText loaded = load_text(path);
    if (loaded.problem.empty()) return std::move(loaded.text);
    throw Failure{kUsage, loaded.problem, "Check the file and its path.", 0, path};
}

}  // namespace millrace::cli
