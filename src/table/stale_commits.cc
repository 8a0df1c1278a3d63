// src/table/stale_commits.cc: follows the rows of the files that a stale commit has removed.
#include "table/stale_commits.h"

#include <algorithm>
#include <set>

namespace millrace::table {
namespace {

using Paths = std::set<std::string>;

/// Where the keeper's merges have put the rows of some files.
struct Lineage {
    Paths results;
    Paths others;  // files whose rows went there too
    bool is_complete = false;
};

Lineage lineage_of(const std::vector<std::string>& paths, const OwnMerges& merges) {
    Lineage lineage;
    Paths unseen(paths.begin(), paths.end());
    for (const OwnMerge& merge : merges) {
        const auto is_followed = [&](const std::string& path) {
            return unseen.contains(path) || lineage.results.contains(path);
        };
        if (std::ranges::none_of(merge.sources, is_followed)) continue;
        for (const std::string& source : merge.sources) {
            if (unseen.erase(source) + lineage.results.erase(source) == 0)
                lineage.others.insert(source);
        }
        lineage.results.insert(merge.result);
    }
    lineage.is_complete = unseen.empty();
    return lineage;
}

/// The files that have the rows of `paths` after the commits that follow `version`.
Paths successors_of(Paths paths, int64_t version, const DeltaLog& log) {
    for (const FileChanges& later : log.latest_changes()) {
        if (later.version <= version) continue;
        size_t replaced = 0;
        for (const AddFile& file : later.removed)
            replaced += paths.erase(file.path);
        if (replaced > 0) paths.insert(later.added.begin(), later.added.end());
    }
    return paths;
}

}  // namespace

const FileChanges* stale_commit(const DeltaLog& log) {
    const int64_t repaired = log.snapshot().txn(kRepairedTxn).value_or(-1);
    for (const FileChanges& changes : log.latest_changes()) {
        if (changes.version > repaired && !changes.removed_again.empty()) return &changes;
    }
    return nullptr;
}

Repair plan_repair(const DeltaLog& log, const FileChanges& stale, const OwnMerges& merges) {
    const auto is_live = [&](const std::string& path) {
        return log.snapshot().files.contains(path);
    };
    Repair repair{stale.version, true, stale.data_change};
    if (!stale.data_change && std::ranges::all_of(stale.added, is_live)) {
        repair.removed = stale.added;
        repair.restored = stale.removed;
        return repair;
    }
    Lineage lineage = lineage_of(stale.removed_again, merges);
    if (!stale.data_change) {
        lineage.results.insert(stale.added.begin(), stale.added.end());
        lineage.others = lineage.results = successors_of(lineage.results, stale.version, log);
    }
    if (!lineage.is_complete || !std::ranges::all_of(lineage.results, is_live))
        return {stale.version, false};
    repair.removed.assign(lineage.results.begin(), lineage.results.end());
    repair.rewritten.assign(lineage.others.begin(), lineage.others.end());
    return repair;
}

}  // namespace millrace::table
