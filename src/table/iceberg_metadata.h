// src/table/iceberg_metadata.h: the text of Iceberg's vN.metadata.json, format version 2.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/time.h"
#include "millrace/columns/schema.h"

namespace millrace::table {

struct IcebergSnapshot {
    int64_t id = 0;      // Delta's version + 1; also the sequence number
    int64_t parent = 0;  // 0: none
    WallMs time;
    std::string manifest_list;
    int64_t schema_id = 0;
    bool append = false;
    /// Neither this snapshot nor a later one uses a manifest of an earlier snapshot than this.
    int64_t oldest_manifest = 0;
    int64_t files = 0;
    int64_t rows = 0;
    int64_t bytes = 0;
    bool operator==(const IcebergSnapshot&) const = default;
};

struct IcebergMetadata {
    std::string uuid;
    std::string location;
    std::map<int64_t, std::string> schemas;  // by id: the JSON array of the fields
    std::vector<IcebergSnapshot> snapshots;  // oldest first; the last is the current one
    bool operator==(const IcebergMetadata&) const = default;

    /// The id of the current schema if it has these columns, else that of a new one.
    int64_t use_schema(const columns::Schema& schema);
    std::string schema_json(int64_t id) const;
    /// Drops the oldest snapshots beyond `kept`, and the schemas that only they had.
    void add(IcebergSnapshot snapshot, size_t kept);
};

/// REQUIRES: a snapshot, whose columns are `schema`.
std::string iceberg_metadata_text(const IcebergMetadata& metadata, const columns::Schema& schema);
/// Nothing, unless the text is of that kind.
std::optional<IcebergMetadata> parse_iceberg_metadata(std::string_view text);

}  // namespace millrace::table
