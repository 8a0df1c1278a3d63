// src/table/data_files.h: what the log says about a data file, and which files to merge.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/table/keeper.h"

namespace millrace::table {

/// With table.retention.ms, a merge joins only files from one such part of that time. Otherwise a
/// quiet table would be one file whose newest record never expires.
inline constexpr int64_t kRetentionParts = 4;

/// The statistics of one column, for Iceberg.
struct ColumnFacts {
    int32_t id = 0;
    std::optional<int64_t> nulls;
    std::optional<std::pair<std::string, std::string>> bounds;  // in Iceberg's binary form
};

/// Of the top-level columns. What is missing, rounded or cannot be read stays empty.
std::vector<ColumnFacts> column_facts(std::string_view stats, const columns::Schema& schema);
/// For each name, whether the statistics tell a reader of Delta all that it needs. Empty if there
/// are none at all.
std::vector<bool> has_statistics_of(std::string_view stats, const std::vector<std::string>& names);
/// The time of its newest record. Without that statistic, when the file was written.
WallMs newest_record(const AddFile& file);
/// Of its oldest record. Without that statistic, 0.
WallMs oldest_record(const AddFile& file);
bool has_large_rows(const AddFile& file);

/// Whether a path in the log lies below the table's folder, and is a valid key there.
bool is_inside(std::string_view path);

/// Whether new_file_name() has made it.
bool is_own_file_name(std::string_view path);

/// The sources of the next merge, oldest first, or none. A file without a row count is rewritten
/// alone, because Iceberg needs that count. Files that need widening are chosen while no merge is
/// due, and with `widens_first`.
std::vector<AddFile> choose_merge(const DeltaLog& log, const KeeperSettings& settings,
                                  const std::set<std::string>& left_out, WallMs now,
                                  bool widens_first);

}  // namespace millrace::table
