// src/table/iceberg_manifests.h: Iceberg's manifests and manifest lists, as Avro container files.
//
// Source: the Iceberg table specification, format version 2. They are only written, never read.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/rng.h"
#include "table/data_files.h"

namespace millrace::table {

struct ManifestEntry {
    std::string location;  // absolute
    int64_t size = 0;
    FileFacts facts;  // REQUIRES: rows
};

struct ManifestFile {
    std::string location;  // absolute
    int64_t size = 0;
    int64_t snapshot = 0;  // that added it; also the sequence number of its files
    int64_t files = 0;
    int64_t rows = 0;
};

/// `schema` is the table's, as Iceberg's JSON with this id.
std::string manifest_bytes(const std::vector<ManifestEntry>& entries, std::string_view schema,
                           int64_t schema_id, Rng& rng);
std::string manifest_list_bytes(const std::vector<ManifestFile>& manifests, int64_t snapshot,
                                Rng& rng);

}  // namespace millrace::table
