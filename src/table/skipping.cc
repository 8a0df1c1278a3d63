// src/table/skipping.cc: finds the columns for which all live files have statistics.
#include "table/skipping.h"

#include <algorithm>
#include <utility>

#include "millrace/base/text.h"
#include "table/data_files.h"

namespace millrace::table {
namespace {

/// Spark and deltalake do not agree on how other names are quoted in the list.
bool needs_no_quotes(const std::string& name) {
    return !name.empty() && !is_digit(name.front()) && std::ranges::all_of(name, [](char c) {
        return c == '_' || is_digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
    });
}

}  // namespace

std::string SkippingColumns::list(const std::map<std::string, AddFile>& files,
                                  const columns::Schema& schema) {
    std::vector<std::string> names;
    for (const columns::Bounds& bounds : columns::Statistics(schema).bounds) {
        if (needs_no_quotes(bounds.name)) names.push_back(bounds.name);
    }
    if (std::exchange(names_, names) != names) covered_.clear();
    std::erase_if(covered_, [&](const auto& known) { return !files.contains(known.first); });
    Covered all = Covered().set();
    for (const auto& [path, file] : files) {
        const auto [known, is_new] = covered_.try_emplace(path);
        if (is_new) {
            // A file without any statistics is about to be rewritten.
            const std::vector<bool> has = has_statistics_of(file.stats, names);
            for (size_t i = 0; i < names.size(); ++i)
                known->second[i] = has.empty() || has[i];
        }
        all &= known->second;
    }
    std::string list;
    for (size_t i = 0; i < names.size(); ++i) {
        if (all[i]) list.append(list.empty() ? "" : ",").append(names[i]);
    }
    return list;
}

}  // namespace millrace::table
