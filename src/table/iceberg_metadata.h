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
#include "table/iceberg_manifests.h"

namespace millrace::table {

struct IcebergSnapshot {
    int64_t id = 0;      // Delta's version + 1; also the sequence number
    int64_t parent = 0;  // 0: none
    WallMs time;
    std::string manifest_list;
    int64_t schema_id = 0;
    std::string operation;  // append, replace, delete or overwrite
    /// Neither this snapshot nor a later one uses a manifest of an earlier snapshot than this.
    int64_t oldest_manifest = 0;
    FileCounts total;
    FileCounts added;
    FileCounts deleted;
    bool operator==(const IcebergSnapshot&) const = default;
};

struct IcebergMetadata {
    std::string uuid;
    std::string location;
    std::map<int64_t, std::string> schemas;           // by id: the JSON array of the fields
    std::vector<IcebergSnapshot> snapshots;           // oldest first; the last is the current one
    int64_t last_column_id = 0;                       // it never falls
    std::map<std::string, std::string> properties{};  // those of shown_properties()
    bool operator==(const IcebergMetadata&) const = default;

    /// The id of the current schema if it has these columns, else that of a new one.
    int64_t use_schema(const columns::Schema& schema);
    std::string schema_json(int64_t id) const;
    /// Keeps the snapshots that were current since `oldest`: the latest `kept`, and before those
    /// the first of each hour. Drops the schemas that none of them has.
    void add(IcebergSnapshot snapshot, size_t kept, WallMs oldest);
};

/// The properties of a Delta table that Iceberg's readers see too: its owner and its differences.
std::map<std::string, std::string> shown_properties(
    const std::map<std::string, std::string>& of_delta);
/// REQUIRES: a snapshot, whose columns are `schema`.
std::string iceberg_metadata_text(const IcebergMetadata& metadata, const columns::Schema& schema);
/// Nothing, unless the text is of that kind.
std::optional<IcebergMetadata> parse_iceberg_metadata(std::string_view text);

}  // namespace millrace::table
