// src/table/iceberg_steps.cc: walks the log's latest changes backwards, and joins those of one
// kind.
#include "table/iceberg_steps.h"

#include <algorithm>
#include <utility>

namespace millrace::table {
namespace {

/// Empty for a version that changes no file.
std::string operation_of(const FileChanges& changes) {
    if (changes.added.empty() && changes.removed.empty()) return {};
    if (!changes.data_change) return "replace";
    return changes.removed.empty() ? "append" : changes.added.empty() ? "delete" : "overwrite";
}

bool can_be_listed(const AddFile& file) {
    return !file.has_deletion_vector && record_count(file).has_value();
}

}  // namespace

IcebergSteps iceberg_steps(const DeltaLog& log, int64_t published) {
    FilesByPath files;
    for (const auto& [path, file] : log.snapshot().files)
        files.emplace_hint(files.end(), path, &file);
    const auto& all = log.latest_changes();
    const auto first = std::ranges::find(all, published + 1, &FileChanges::version);
    const bool are_known =
        published >= 0 && first != all.end() && std::all_of(first, all.end(), [](const auto& one) {
            return std::ranges::all_of(one.removed, can_be_listed);
        });
    if (!are_known) {
        const char* const operation = published < 0 ? "append" : "overwrite";
        return {std::nullopt, {{log.snapshot().version, operation, std::move(files), {}}}};
    }
    std::vector<IcebergStep> steps;
    for (auto changes = all.rbegin(); changes.base() != first; ++changes) {
        const std::string operation = operation_of(*changes);
        const bool joins =
            !steps.empty() && (operation.empty() || steps.back().operation.empty() ||
                               (operation == steps.back().operation && operation != "overwrite"));
        if (!joins) steps.push_back({changes->version, {}, {}, {}});
        IcebergStep& step = steps.back();
        if (!operation.empty()) step.operation = operation;
        for (const std::string& path : changes->added) {
            auto file = files.extract(path);
            if (step.removed.erase(path) == 0) step.added.insert(std::move(file));
        }
        for (const AddFile& file : changes->removed) {
            files[file.path] = &file;
            if (step.added.erase(file.path) == 0) step.removed[file.path] = &file;
        }
    }
    if (steps.back().operation.empty()) steps.back().operation = "append";
    std::ranges::reverse(steps);
    return {std::move(files), std::move(steps)};
}

}  // namespace millrace::table
