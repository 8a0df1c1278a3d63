// src/table/iceberg_metadata.cc: column types and snapshots in Iceberg's JSON.
#include "table/iceberg_metadata.h"

#include <fmt/core.h>

#include <charconv>
#include <utility>

#include "table/json_members.h"

namespace millrace::table {
namespace {

constexpr const char* kOldestManifestKey = "millrace.oldest-manifest";
/// No id or time that is read is higher, so that adding to one cannot overflow.
constexpr int64_t kIcebergNumberMax = int64_t{1} << 60;

std::string json_quoted(std::string_view text) {
    return boost::json::serialize(boost::json::string_view(text.data(), text.size()));
}

void add_item(std::string& list, const std::string& item) {
    if (!list.empty()) list += ',';
    list += item;
}

std::string iceberg_fields(const std::vector<columns::Field>& fields);

std::string iceberg_type(const columns::Type& type) {
    using columns::Kind;
    const auto& children = type.children;
    switch (type.kind) {
        case Kind::Byte:
        case Kind::Short:
        case Kind::Integer: return R"("int")";
        case Kind::Timestamp: return R"("timestamptz")";
        case Kind::Struct:
            return fmt::format(R"({{"type":"struct","fields":{}}})", iceberg_fields(children));
        case Kind::Array:
            return fmt::format(
                R"({{"type":"list","element-id":{},"element":{},"element-required":false}})",
                children[0].id, iceberg_type(children[0].type));
        case Kind::Map:
            return fmt::format(R"({{"type":"map","key-id":{},"key":{},"value-id":{},"value":{},)"
                               R"("value-required":false}})",
                               children[0].id, iceberg_type(children[0].type), children[1].id,
                               iceberg_type(children[1].type));
        default: return json_quoted(columns::type_name(type));
    }
}

std::string iceberg_fields(const std::vector<columns::Field>& fields) {
    std::string list;
    for (const columns::Field& field : fields) {
        add_item(list, fmt::format(R"({{"id":{},"name":{},"required":false,"type":{}}})", field.id,
                                   json_quoted(field.name), iceberg_type(field.type)));
    }
    return "[" + list + "]";
}

/// For the files of other writers, which have no field ids.
std::string name_mapping(const std::vector<columns::Field>& fields) {
    std::string list;
    for (const columns::Field& field : fields) {
        const std::string inner =
            field.type.nested() ? R"(,"fields":)" + name_mapping(field.type.children) : "";
        add_item(list, fmt::format(R"({{"field-id":{},"names":[{}]{}}})", field.id,
                                   json_quoted(field.name), inner));
    }
    return "[" + list + "]";
}

std::string snapshot_json(const IcebergSnapshot& snapshot) {
    const std::string parent =
        snapshot.parent == 0 ? "" : fmt::format(R"("parent-snapshot-id":{},)", snapshot.parent);
    return fmt::format(
        R"({{"snapshot-id":{0},{1}"sequence-number":{0},"timestamp-ms":{2},"manifest-list":{3},)"
        R"("schema-id":{4},"summary":{{"operation":"{5}","total-data-files":"{6}",)"
        R"("total-records":"{7}","total-files-size":"{8}","total-delete-files":"0",)"
        R"("total-position-deletes":"0","total-equality-deletes":"0","{9}":"{10}"}}}})",
        snapshot.id, parent, snapshot.time.value, json_quoted(snapshot.manifest_list),
        snapshot.schema_id, snapshot.append ? "append" : "overwrite", snapshot.files, snapshot.rows,
        snapshot.bytes, kOldestManifestKey, snapshot.oldest_manifest);
}

/// -1 unless it is a number in range.
int64_t bounded_member(const boost::json::value& of, const char* name) {
    const int64_t number = number_member(of, name).value_or(-1);
    return number < 0 || number > kIcebergNumberMax ? -1 : number;
}

int64_t summary_number(const boost::json::value& summary, const char* name) {
    const std::string_view text = text_member(summary, name);
    int64_t number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    return number;
}

IcebergSnapshot read_snapshot(const boost::json::value& json) {
    const boost::json::value& summary = json_member(json, "summary");
    IcebergSnapshot snapshot;
    snapshot.id = bounded_member(json, "snapshot-id");
    snapshot.parent = number_member(json, "parent-snapshot-id").value_or(0);
    snapshot.time = WallMs{bounded_member(json, "timestamp-ms")};
    snapshot.manifest_list = text_member(json, "manifest-list");
    snapshot.schema_id = bounded_member(json, "schema-id");
    snapshot.append = text_member(summary, "operation") == "append";
    snapshot.oldest_manifest = summary_number(summary, kOldestManifestKey);
    snapshot.files = summary_number(summary, "total-data-files");
    snapshot.rows = summary_number(summary, "total-records");
    snapshot.bytes = summary_number(summary, "total-files-size");
    return snapshot;
}

}  // namespace

int64_t IcebergMetadata::use_schema(const columns::Schema& schema) {
    std::string fields = iceberg_fields(schema.fields);
    if (!schemas.empty() && schemas.rbegin()->second == fields) return schemas.rbegin()->first;
    const int64_t id = schemas.empty() ? 0 : schemas.rbegin()->first + 1;
    schemas[id] = std::move(fields);
    return id;
}

std::string IcebergMetadata::schema_json(int64_t id) const {
    return fmt::format(R"({{"type":"struct","schema-id":{},"fields":{}}})", id, schemas.at(id));
}

void IcebergMetadata::add(IcebergSnapshot snapshot, size_t kept) {
    snapshots.push_back(std::move(snapshot));
    while (snapshots.size() > std::max<size_t>(kept, 1))
        snapshots.erase(snapshots.begin());
    schemas.erase(schemas.begin(), schemas.lower_bound(snapshots.front().schema_id));
}

std::string iceberg_metadata_text(const IcebergMetadata& metadata, const columns::Schema& schema) {
    std::string schemas;
    for (const auto& [id, fields] : metadata.schemas)
        add_item(schemas, metadata.schema_json(id));
    std::string snapshots;
    std::string log;
    for (const IcebergSnapshot& snapshot : metadata.snapshots) {
        add_item(snapshots, snapshot_json(snapshot));
        add_item(log, fmt::format(R"({{"snapshot-id":{},"timestamp-ms":{}}})", snapshot.id,
                                  snapshot.time.value));
    }
    const IcebergSnapshot& current = metadata.snapshots.back();
    return fmt::format(
        R"({{"format-version":2,"table-uuid":{0},"location":{1},"last-sequence-number":{2},)"
        R"("last-updated-ms":{3},"last-column-id":{4},"schemas":[{5}],"current-schema-id":{6},)"
        R"("partition-specs":[{{"spec-id":0,"fields":[]}}],"default-spec-id":0,)"
        R"("last-partition-id":999,"sort-orders":[{{"order-id":0,"fields":[]}}],)"
        R"("default-sort-order-id":0,"properties":{{"schema.name-mapping.default":{7}}},)"
        R"("current-snapshot-id":{2},"refs":{{"main":{{"snapshot-id":{2},"type":"branch"}}}},)"
        R"("snapshots":[{8}],"snapshot-log":[{9}],"metadata-log":[]}})",
        json_quoted(metadata.uuid), json_quoted(metadata.location), current.id, current.time.value,
        schema.last_id, schemas, current.schema_id, json_quoted(name_mapping(schema.fields)),
        snapshots, log);
}

std::optional<IcebergMetadata> parse_iceberg_metadata(std::string_view text) {
    const boost::json::value json = parse_or_null(text);
    const boost::json::array* schemas = json_member(json, "schemas").if_array();
    const boost::json::array* snapshots = json_member(json, "snapshots").if_array();
    if (schemas == nullptr || snapshots == nullptr || snapshots->empty()) return std::nullopt;
    IcebergMetadata metadata;
    metadata.uuid = text_member(json, "table-uuid");
    metadata.location = text_member(json, "location");
    for (const boost::json::value& schema : *schemas) {
        const int64_t id = bounded_member(schema, "schema-id");
        const boost::json::value& fields = json_member(schema, "fields");
        if (id < 0 || id >= INT32_MAX || !fields.is_array()) return std::nullopt;
        metadata.schemas[id] = boost::json::serialize(fields);
    }
    IcebergSnapshot before;
    for (const boost::json::value& item : *snapshots) {
        IcebergSnapshot snapshot = read_snapshot(item);
        if (snapshot.id <= before.id || snapshot.time < before.time ||
            snapshot.schema_id < before.schema_id ||
            !metadata.schemas.contains(snapshot.schema_id) || snapshot.oldest_manifest <= 0 ||
            snapshot.oldest_manifest > snapshot.id) {
            return std::nullopt;
        }
        before = snapshot;
        metadata.snapshots.push_back(std::move(snapshot));
    }
    return metadata;
}

}  // namespace millrace::table
