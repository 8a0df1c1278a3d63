// src/table/iceberg_steps.h: Delta's versions as Iceberg's snapshots, each of one operation.
//
// An incremental reader takes the files that `append` snapshots add, and passes over `replace`. So
// a snapshot never joins new rows with a merge.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/table/delta_log.h"

namespace millrace::table {

/// The pointers are valid until the log changes.
using FilesByPath = std::map<std::string, const AddFile*>;

struct IcebergStep {
    int64_t version = 0;  // the last one of Delta that it covers
    std::string operation;
    FilesByPath added;
    FilesByPath removed;
};

struct IcebergSteps {
    /// The live files before the first step. Nothing: they are unknown, and the one step adds all.
    std::optional<FilesByPath> before;
    std::vector<IcebergStep> steps;
};

/// From version `published` (-1: none) to the log's. REQUIRES: the log's version is higher.
IcebergSteps iceberg_steps(const DeltaLog& log, int64_t published);

}  // namespace millrace::table
