// src/table/iceberg_manifests.cc: Avro's encoding, and the two schemas that Iceberg needs.
#include "table/iceberg_manifests.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "millrace/base/varint.h"

namespace millrace::table {
namespace {

constexpr std::string_view kManifestAvro = R"({"type":"record","name":"manifest_entry","fields":[
{"name":"status","type":"int","field-id":0},
{"name":"snapshot_id","type":["null","long"],"default":null,"field-id":1},
{"name":"sequence_number","type":["null","long"],"default":null,"field-id":3},
{"name":"file_sequence_number","type":["null","long"],"default":null,"field-id":4},
{"name":"data_file","field-id":2,"type":{"type":"record","name":"r2","fields":[
{"name":"content","type":"int","field-id":134},
{"name":"file_path","type":"string","field-id":100},
{"name":"file_format","type":"string","field-id":101},
{"name":"partition","type":{"type":"record","name":"r102","fields":[]},"field-id":102},
{"name":"record_count","type":"long","field-id":103},
{"name":"file_size_in_bytes","type":"long","field-id":104},
{"name":"value_counts","default":null,"field-id":109,"type":["null",{"type":"array",
"logicalType":"map","items":{"type":"record","name":"k119_v120","fields":[
{"name":"key","type":"int","field-id":119},{"name":"value","type":"long","field-id":120}]}}]},
{"name":"null_value_counts","default":null,"field-id":110,"type":["null",{"type":"array",
"logicalType":"map","items":{"type":"record","name":"k121_v122","fields":[
{"name":"key","type":"int","field-id":121},{"name":"value","type":"long","field-id":122}]}}]},
{"name":"lower_bounds","default":null,"field-id":125,"type":["null",{"type":"array",
"logicalType":"map","items":{"type":"record","name":"k126_v127","fields":[
{"name":"key","type":"int","field-id":126},{"name":"value","type":"bytes","field-id":127}]}}]},
{"name":"upper_bounds","default":null,"field-id":128,"type":["null",{"type":"array",
"logicalType":"map","items":{"type":"record","name":"k129_v130","fields":[
{"name":"key","type":"int","field-id":129},{"name":"value","type":"bytes","field-id":130}]}}]}
]}}]})";

constexpr std::string_view kManifestListAvro = R"({"type":"record","name":"manifest_file","fields":[
{"name":"manifest_path","type":"string","field-id":500},
{"name":"manifest_length","type":"long","field-id":501},
{"name":"partition_spec_id","type":"int","field-id":502},
{"name":"content","type":"int","field-id":517},
{"name":"sequence_number","type":"long","field-id":515},
{"name":"min_sequence_number","type":"long","field-id":516},
{"name":"added_snapshot_id","type":"long","field-id":503},
{"name":"added_files_count","type":"int","field-id":504},
{"name":"existing_files_count","type":"int","field-id":505},
{"name":"deleted_files_count","type":"int","field-id":506},
{"name":"added_rows_count","type":"long","field-id":512},
{"name":"existing_rows_count","type":"long","field-id":513},
{"name":"deleted_rows_count","type":"long","field-id":514}]})";

constexpr int64_t kValueBranch = 1;

/// Avro's binary encoding. An int, a long, a count and a union's branch are all numbers.
struct AvroBytes {
    void number(int64_t value) {
        uint8_t encoded[kVarlongBytesMax];
        bytes.append(encoded, write_varlong(encoded, value));
    }
    void text(std::string_view value) {
        number(static_cast<int64_t>(value.size()));
        bytes += value;
    }
    void little_endian(uint64_t value, size_t width) {
        for (size_t i = 0; i < width; ++i)
            bytes += static_cast<char>(value >> (8 * i));
    }

    std::string bytes;
};

using AvroHeader = std::vector<std::pair<std::string_view, std::string>>;

std::string avro_container(std::string_view schema, AvroHeader header, size_t count,
                           std::string_view records, Rng& rng) {
    header.emplace_back("avro.schema", schema);
    header.emplace_back("avro.codec", "null");
    header.emplace_back("format-version", "2");
    AvroBytes sync;
    sync.little_endian(rng.next(), 8);
    sync.little_endian(rng.next(), 8);
    AvroBytes out{"Obj\x01"};
    out.number(static_cast<int64_t>(header.size()));
    for (const auto& [key, value] : header) {
        out.text(key);
        out.text(value);
    }
    out.number(0);
    out.bytes += sync.bytes;
    if (count > 0) {
        out.number(static_cast<int64_t>(count));
        out.text(records);
        out.bytes += sync.bytes;
    }
    return std::move(out.bytes);
}

/// A map by column id, of the columns that have `part`.
template <class Part, class Write>
void write_by_column(AvroBytes& out, const ManifestEntry& entry, Part ColumnFacts::*part,
                     const Write& write) {
    out.number(kValueBranch);
    const auto count = std::ranges::count_if(
        entry.columns, [part](const ColumnFacts& facts) { return (facts.*part).has_value(); });
    if (count > 0) out.number(count);
    for (const ColumnFacts& facts : entry.columns) {
        if (!(facts.*part)) continue;
        out.number(facts.id);
        write(*(facts.*part));
    }
    out.number(0);
}

}  // namespace

void FileCounts::add(const FileCounts& more) {
    files += std::clamp<int64_t>(more.files, 0, INT64_MAX - files);
    rows += std::clamp<int64_t>(more.rows, 0, INT64_MAX - rows);
    bytes += std::clamp<int64_t>(more.bytes, 0, INT64_MAX - bytes);
}

std::string manifest_bytes(const std::vector<ManifestEntry>& entries, int64_t snapshot,
                           std::string_view schema, int64_t schema_id, Rng& rng) {
    AvroBytes out;
    for (const ManifestEntry& entry : entries) {
        out.number(static_cast<int64_t>(entry.status));
        const int64_t changed_by = entry.status == EntryStatus::Deleted ? snapshot : entry.added_by;
        for (const int64_t number : {changed_by, entry.added_by, entry.added_by}) {
            out.number(kValueBranch);
            out.number(number);
        }
        out.number(0);  // content: data
        out.text(entry.location);
        out.text("PARQUET");
        out.number(entry.rows);
        out.number(entry.size);
        write_by_column(out, entry, &ColumnFacts::nulls, [&](int64_t) { out.number(entry.rows); });
        write_by_column(out, entry, &ColumnFacts::nulls, [&](int64_t nulls) { out.number(nulls); });
        write_by_column(out, entry, &ColumnFacts::bounds,
                        [&](auto& both) { out.text(both.first); });
        write_by_column(out, entry, &ColumnFacts::bounds,
                        [&](auto& both) { out.text(both.second); });
    }
    AvroHeader header = {{"schema", std::string(schema)},
                         {"schema-id", std::to_string(schema_id)},
                         {"partition-spec", "[]"},
                         {"partition-spec-id", "0"},
                         {"content", "data"}};
    return avro_container(kManifestAvro, std::move(header), entries.size(), out.bytes, rng);
}

std::string manifest_list_bytes(const std::vector<ManifestFile>& manifests, int64_t snapshot,
                                Rng& rng) {
    AvroBytes out;
    for (const ManifestFile& manifest : manifests) {
        out.text(manifest.location);
        constexpr int64_t kNone = 0;
        const FileCounts& added = manifest.of(EntryStatus::Added);
        const FileCounts& existing = manifest.of(EntryStatus::Existing);
        const FileCounts& deleted = manifest.of(EntryStatus::Deleted);
        for (const int64_t number :
             {manifest.size, kNone, kNone, manifest.snapshot, manifest.lowest_sequence,
              manifest.snapshot, added.files, existing.files, deleted.files, added.rows,
              existing.rows, deleted.rows}) {
            out.number(number);
        }
    }
    AvroHeader header = {{"snapshot-id", std::to_string(snapshot)},
                         {"sequence-number", std::to_string(snapshot)}};
    return avro_container(kManifestListAvro, std::move(header), manifests.size(), out.bytes, rng);
}

}  // namespace millrace::table
