// src/table/stale_commits.h: commits of deltalake that remove files which a merge has replaced.
//
// deltalake 1.6 misses that conflict in OPTIMIZE, which then doubles rows, and in a DELETE without
// a predicate, whose rows stay. The keeper repairs both.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "millrace/table/delta_log.h"

namespace millrace::table {

/// The `txn` whose version is that of the last stale commit that the keeper has dealt with.
inline constexpr const char* kRepairedTxn = "millrace:repaired";
inline constexpr size_t kRememberedMergesMax = 32;

struct OwnMerge {
    std::vector<std::string> sources;
    std::string result;
};
using OwnMerges = std::deque<OwnMerge>;  // the oldest first

/// The oldest one that is not repaired, or null.
const FileChanges* stale_commit(const DeltaLog& log);

struct Repair {
    int64_t version = 0;  // of the stale commit
    bool is_possible = true;
    bool data_change = false;
    std::vector<std::string> removed{};  // live files
    std::vector<AddFile> restored{};
    std::vector<std::string> rewritten{};  // into one new file, in which each record is once
    bool operator==(const Repair&) const = default;
};

/// REQUIRES: `stale` is one of the log's latest changes.
Repair plan_repair(const DeltaLog& log, const FileChanges& stale, const OwnMerges& merges);

}  // namespace millrace::table
