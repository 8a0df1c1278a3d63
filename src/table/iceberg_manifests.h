// src/table/iceberg_manifests.h: Iceberg's manifests and manifest lists, as Avro container files.
//
// Source: the Iceberg table specification, format version 2. They are only written, never read.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/rng.h"
#include "table/data_files.h"

namespace millrace::table {

enum class EntryStatus : uint8_t { Existing, Added, Deleted };

struct ManifestEntry {
    EntryStatus status = EntryStatus::Added;
    int64_t added_by = 0;  // a snapshot; also the file's sequence number
    std::string location;  // absolute
    int64_t size = 0;
    int64_t rows = 0;
    std::vector<ColumnFacts> columns;
};

struct FileCounts {
    int64_t files = 0;
    int64_t rows = 0;
    int64_t bytes = 0;

    /// Stops at the limit, whatever another writer put into the log.
    void add(const FileCounts& more);
    bool operator==(const FileCounts&) const = default;
};

struct ManifestFile {
    std::string location;  // absolute
    int64_t size = 0;
    int64_t snapshot = 0;  // that added it
    int64_t lowest_sequence = 0;
    std::array<FileCounts, 3> counts{};  // by EntryStatus

    FileCounts& of(EntryStatus status) { return counts.at(static_cast<size_t>(status)); }
    const FileCounts& of(EntryStatus status) const {
        return counts.at(static_cast<size_t>(status));
    }
};

/// `schema` is the table's, as Iceberg's JSON with this id.
std::string manifest_bytes(const std::vector<ManifestEntry>& entries, int64_t snapshot,
                           std::string_view schema, int64_t schema_id, Rng& rng);
std::string manifest_list_bytes(const std::vector<ManifestFile>& manifests, int64_t snapshot,
                                Rng& rng);

}  // namespace millrace::table
