// src/table/data_files.h: what the log says about a data file, and which files to merge.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/table/keeper.h"

namespace millrace::table {

/// With table.retention.ms, a merge joins only files from one such part of that time. Otherwise a
/// quiet table would be one file whose newest record never expires.
inline constexpr int64_t kRetentionParts = 4;

struct FileFacts {
    struct Range {
        std::optional<int64_t> min;
        std::optional<int64_t> max;
    };
    std::optional<int64_t> rows;
    /// Of kafka_partition, kafka_offset and kafka_timestamp (microseconds): column ids 1 to 3.
    std::array<Range, 3> ranges;
};

/// Whatever is missing or cannot be read stays empty.
FileFacts file_facts(std::string_view stats);
/// The time of its newest record. Without that statistic, when the file was written.
WallMs newest_record(const AddFile& file);

/// Whether a path in the log lies below the table's folder, and is a valid key there.
bool is_inside(std::string_view path);

/// The sources of the next merge, oldest first, or none. A file without a row count is rewritten
/// alone, because Iceberg needs that count.
std::vector<AddFile> choose_merge(const Snapshot& snapshot, const KeeperSettings& settings,
                                  const std::set<std::string>& left_out);

}  // namespace millrace::table
