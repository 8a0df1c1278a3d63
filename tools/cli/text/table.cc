// tools/cli/text/table.cc: tables for people, as wide as their terminal.
#include <algorithm>
#include <numeric>

#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr size_t kGap = 2;
/// A cell of text is not broken into a narrower column than this.
constexpr size_t kTextColumnsMin = 16;

size_t total_of(const std::vector<size_t>& widths) {
    return std::accumulate(widths.begin(), widths.end(), kGap * (widths.size() - 1));
}

}  // namespace

Table::Table(std::vector<std::string> headings) : headings_(std::move(headings)) {
    for (std::string& heading : headings_) {
        right_.push_back(heading.starts_with('>'));
        if (right_.back()) heading.erase(0, 1);
    }
}

std::vector<size_t> Table::natural_widths(const std::vector<Cells>& rows) const {
    std::vector<size_t> widths;
    for (const std::string& heading : headings_)
        widths.push_back(width_of(heading));
    for (const Cells& row : rows) {
        for (size_t i = 0; i < row.size(); ++i)
            widths[i] = std::max(widths[i], width_of(row[i]));
    }
    return widths;
}

/// Takes room from the widest columns whose cells can be broken; false where that is not enough.
bool Table::narrow(std::vector<size_t>& widths, const std::vector<Cells>& rows,
                   size_t columns) const {
    std::vector<size_t> least(widths.size());
    for (size_t i = 0; i < widths.size(); ++i) {
        least[i] = std::max(width_of(headings_[i]), std::min(widths[i], kTextColumnsMin));
        for (const Cells& row : rows) {
            if (i >= row.size()) continue;
            for (const std::string& word : wrapped(row[i], 1))
                least[i] = std::max(least[i], width_of(word));
        }
    }
    while (total_of(widths) > columns) {
        size_t widest = widths.size();
        for (size_t i = 0; i < widths.size(); ++i) {
            if (widths[i] > least[i] && (widest == widths.size() || widths[i] > widths[widest]))
                widest = i;
        }
        if (widest == widths.size()) return false;
        --widths[widest];
    }
    return true;
}

std::string Table::lines_of(const Cells& cells, const std::vector<size_t>& widths) const {
    std::vector<std::vector<std::string>> parts;
    size_t height = 1;
    for (size_t i = 0; i < cells.size(); ++i) {
        const bool fits = width_of(cells[i]) <= widths[i];
        parts.push_back(fits ? std::vector<std::string>{cells[i]} : wrapped(cells[i], widths[i]));
        height = std::max(height, parts.back().size());
    }
    std::string out;
    for (size_t k = 0; k < height; ++k) {
        std::string line;
        for (size_t i = 0; i < parts.size(); ++i) {
            const std::string part = k < parts[i].size() ? parts[i][k] : "";
            const std::string space(widths[i] - width_of(part), ' ');
            if (i > 0) line += std::string(kGap, ' ');
            line += right_[i] ? space + part : part + space;
        }
        line.resize(trimmed_end(line, " ").size());
        out += line + "\n";
    }
    return out;
}

/// Each row as lines of heading and cell, with an empty line between two rows.
std::string Table::stacked(const std::vector<Cells>& rows, size_t columns) const {
    size_t names = 0;
    for (const std::string& heading : headings_)
        names = std::max(names, width_of(heading));
    std::string out;
    for (const Cells& row : rows) {
        if (!out.empty()) out += '\n';
        for (size_t i = 0; i < row.size(); ++i) {
            std::string start = headings_[i] + std::string(names - width_of(headings_[i]) + kGap, ' ');
            for (const std::string& line : wrapped(row[i], std::max(columns, names + 20) - names - kGap)) {
                std::string whole = start + line;
                whole.resize(trimmed_end(whole, " ").size());
                out += whole + "\n";
                start = std::string(names + kGap, ' ');
            }
        }
    }
    return out;
}

std::string Table::with_last_below(const std::vector<Cells>& rows, int columns) const {
    constexpr size_t kIndent = 5;
    Table above(Cells(headings_.begin(), headings_.end() - 1));
    above.right_.assign(right_.begin(), right_.end() - 1);
    std::vector<Cells> firsts;
    firsts.reserve(rows.size());
    for (const Cells& row : rows)
        firsts.emplace_back(row.begin(), row.end() - 1);
    std::vector<size_t> widths = above.natural_widths(firsts);
    if (!above.narrow(widths, firsts, static_cast<size_t>(columns)))
        return stacked(rows, static_cast<size_t>(columns));
    std::string out = above.lines_of(above.headings_, widths);
    for (size_t i = 0; i < rows.size(); ++i) {
        out += above.lines_of(firsts[i], widths);
        if (rows[i].back().empty()) continue;
        std::string start = "   → ";
        for (const std::string& line :
             wrapped(rows[i].back(), static_cast<size_t>(std::max(columns, 40)) - kIndent)) {
            out += start + line + "\n";
            start = std::string(kIndent, ' ');
        }
    }
    return out;
}

std::string Table::to_string(int columns) const {
    std::vector<Cells> rows = rows_;
    for (Cells& row : rows) {
        for (std::string& cell : row)
            cell = printable(cell);
    }
    std::vector<size_t> widths = natural_widths(rows);
    if (columns > 0 && total_of(widths) > static_cast<size_t>(columns)) {
        if (stacks_last_) return with_last_below(rows, columns);
        if (!narrow(widths, rows, static_cast<size_t>(columns)))
            return stacked(rows, static_cast<size_t>(columns));
    }
    std::string out = lines_of(headings_, widths);
    for (const Cells& row : rows)
        out += lines_of(row, widths);
    return out;
}

}  // namespace millrace::cli
