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

constexpr int64_t kEntryAdded = 1;
constexpr int64_t kNullBranch = 0;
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

void write_bounds(AvroBytes& out, const FileFacts& facts,
                  std::optional<int64_t> FileFacts::Range::*end) {
    out.number(kValueBranch);
    const auto count = std::count_if(facts.ranges.begin(), facts.ranges.end(),
                                     [](const auto& range) { return range.min && range.max; });
    if (count > 0) out.number(count);
    int32_t id = 0;
    for (const FileFacts::Range& range : facts.ranges) {
        ++id;
        if (!range.min || !range.max) continue;
        const size_t width = id == columns::kPartitionId ? 4 : 8;
        out.number(id);
        out.number(static_cast<int64_t>(width));
        out.little_endian(static_cast<uint64_t>(*(range.*end)), width);
    }
    out.number(0);
}

}  // namespace

std::string manifest_bytes(const std::vector<ManifestEntry>& entries, std::string_view schema,
                           int64_t schema_id, Rng& rng) {
    AvroBytes out;
    for (const ManifestEntry& entry : entries) {
        out.number(kEntryAdded);
        for (int inherited = 0; inherited < 3; ++inherited)
            out.number(kNullBranch);
        out.number(0);  // content: data
        out.text(entry.location);
        out.text("PARQUET");
        out.number(*entry.facts.rows);
        out.number(entry.size);
        write_bounds(out, entry.facts, &FileFacts::Range::min);
        write_bounds(out, entry.facts, &FileFacts::Range::max);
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
        for (const int64_t number :
             {manifest.size, kNone, kNone, manifest.snapshot, manifest.snapshot, manifest.snapshot,
              manifest.files, kNone, kNone, manifest.rows, kNone, kNone}) {
            out.number(number);
        }
    }
    AvroHeader header = {{"snapshot-id", std::to_string(snapshot)},
                         {"sequence-number", std::to_string(snapshot)}};
    return avro_container(kManifestListAvro, std::move(header), manifests.size(), out.bytes, rng);
}

}  // namespace millrace::table
