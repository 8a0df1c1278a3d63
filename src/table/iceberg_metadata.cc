// src/table/iceberg_metadata.cc: column types and snapshots in Iceberg's JSON.
#include "table/iceberg_metadata.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "millrace/base/dates.h"
#include "millrace/table/differences.h"
#include "table/json_members.h"

namespace millrace::table {
namespace {

constexpr const char* kOldestManifestKey = "millrace.oldest-manifest";
/// No id or time that is read is higher, so that adding to one cannot overflow.
constexpr int64_t kIcebergNumberMax = int64_t{1} << 60;

constexpr const char* kShownProperties[] = {"millrace.cluster", "millrace.topic",
                                            kDifferencesProperty};

constexpr size_t kHourlySnapshotsMax = 1000;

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
        // The specification allows it without the space too, but Tableau's Hyper does not.
        case Kind::Decimal:
            return fmt::format(R"-("decimal({}, {})")-", type.precision, type.scale);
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

/// Older releases wrote decimals without the space.
std::string with_spaced_decimals(std::string fields) {
    constexpr std::string_view kType = R"(":"decimal()";
    for (size_t at = fields.find(kType); at != std::string::npos; at = fields.find(kType, at + 1)) {
        const size_t comma = fields.find_first_not_of("0123456789", at + kType.size());
        if (comma != std::string::npos && fields[comma] == ',' && fields[comma + 1] != ' ')
            fields.insert(comma + 1, " ");
    }
    return fields;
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

/// The names of a summary's counts.
struct CountNames {
    const char* files;
    const char* rows;
    const char* bytes;
};
constexpr CountNames kTotalNames{"total-data-files", "total-records", "total-files-size"};
constexpr CountNames kAddedNames{"added-data-files", "added-records", "added-files-size"};
constexpr CountNames kDeletedNames{"deleted-data-files", "deleted-records", "removed-files-size"};

std::string counts_json(const FileCounts& counts, const CountNames& names) {
    return fmt::format(R"(,"{}":"{}","{}":"{}","{}":"{}")", names.files, counts.files, names.rows,
                       counts.rows, names.bytes, counts.bytes);
}

std::string snapshot_json(const IcebergSnapshot& snapshot) {
    const std::string parent =
        snapshot.parent == 0 ? "" : fmt::format(R"("parent-snapshot-id":{},)", snapshot.parent);
    std::string counts = counts_json(snapshot.total, kTotalNames);
    if (snapshot.added.files > 0) counts += counts_json(snapshot.added, kAddedNames);
    if (snapshot.deleted.files > 0) counts += counts_json(snapshot.deleted, kDeletedNames);
    return fmt::format(
        R"({{"snapshot-id":{0},{1}"sequence-number":{0},"timestamp-ms":{2},"manifest-list":{3},)"
        R"("schema-id":{4},"summary":{{"operation":{5}{6},"total-delete-files":"0",)"
        R"("total-position-deletes":"0","total-equality-deletes":"0","{7}":"{8}"}}}})",
        snapshot.id, parent, snapshot.time.value, json_quoted(snapshot.manifest_list),
        snapshot.schema_id, json_quoted(snapshot.operation), counts, kOldestManifestKey,
        snapshot.oldest_manifest);
}

/// "2026-12-26T11".
std::string hour_of(const IcebergSnapshot& snapshot) {
    const std::string time = iso_time(snapshot.time);
    return time.substr(0, time.find(':'));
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

FileCounts read_counts(const boost::json::value& summary, const CountNames& names) {
    return {summary_number(summary, names.files), summary_number(summary, names.rows),
            summary_number(summary, names.bytes)};
}

IcebergSnapshot read_snapshot(const boost::json::value& json) {
    const boost::json::value& summary = json_member(json, "summary");
    IcebergSnapshot snapshot;
    snapshot.id = bounded_member(json, "snapshot-id");
    snapshot.parent = number_member(json, "parent-snapshot-id").value_or(0);
    snapshot.time = WallMs{bounded_member(json, "timestamp-ms")};
    snapshot.manifest_list = text_member(json, "manifest-list");
    snapshot.schema_id = bounded_member(json, "schema-id");
    snapshot.operation = text_member(summary, "operation");
    snapshot.oldest_manifest = summary_number(summary, kOldestManifestKey);
    snapshot.total = read_counts(summary, kTotalNames);
    if (const FileCounts added = read_counts(summary, kAddedNames); added.files > 0)
        snapshot.added = added;
    if (const FileCounts gone = read_counts(summary, kDeletedNames); gone.files > 0)
        snapshot.deleted = gone;
    return snapshot;
}

}  // namespace

int64_t IcebergMetadata::use_schema(const columns::Schema& schema) {
    last_column_id = std::max<int64_t>(last_column_id, schema.last_id);
    std::string fields = iceberg_fields(schema.fields);
    if (!schemas.empty() && schemas.rbegin()->second == fields) return schemas.rbegin()->first;
    const int64_t id = schemas.empty() ? 0 : schemas.rbegin()->first + 1;
    schemas[id] = std::move(fields);
    return id;
}

std::string IcebergMetadata::schema_json(int64_t id) const {
    return fmt::format(R"({{"type":"struct","schema-id":{},"fields":{}}})", id, schemas.at(id));
}

void IcebergMetadata::add(IcebergSnapshot snapshot, size_t kept, WallMs oldest) {
    snapshots.push_back(std::move(snapshot));
    std::vector<IcebergSnapshot> left;
    for (size_t i = 0; i < snapshots.size(); ++i) {
        IcebergSnapshot& one = snapshots[i];
        const size_t later = snapshots.size() - 1 - i;
        const bool has_child = later > 0 && snapshots[i + 1].parent == one.id;
        const WallMs current_until = has_child ? snapshots[i + 1].time : one.time;
        const bool is_thinned = later >= kept && !left.empty() &&
                                left.back().time.value / kHourMs == one.time.value / kHourMs;
        if (later == 0 ||
            (current_until >= oldest && !is_thinned && later < kept + kHourlySnapshotsMax))
            left.push_back(std::move(one));
    }
    snapshots = std::move(left);
    std::erase_if(schemas, [this](const auto& schema) {
        return !std::ranges::binary_search(snapshots, schema.first, {},
                                           &IcebergSnapshot::schema_id);
    });
}

std::map<std::string, std::string> shown_properties(
    const std::map<std::string, std::string>& of_delta) {
    std::map<std::string, std::string> shown;
    for (const char* name : kShownProperties) {
        if (const auto found = of_delta.find(name); found != of_delta.end()) shown.insert(*found);
    }
    return shown;
}

std::string iceberg_metadata_text(const IcebergMetadata& metadata, const columns::Schema& schema) {
    std::string schemas;
    for (const auto& [id, fields] : metadata.schemas)
        add_item(schemas, metadata.schema_json(id));
    std::string snapshots;
    std::string log;
    // The log must have no gap. Snapshots before one are reached by a tag.
    size_t first_logged = metadata.snapshots.size() - 1;
    while (first_logged > 0 &&
           metadata.snapshots[first_logged].parent == metadata.snapshots[first_logged - 1].id) {
        --first_logged;
    }
    std::map<std::string, int64_t> hours;
    for (size_t i = 0; i < metadata.snapshots.size(); ++i) {
        const IcebergSnapshot& snapshot = metadata.snapshots[i];
        add_item(snapshots, snapshot_json(snapshot));
        if (i < first_logged) {
            hours.emplace(hour_of(snapshot), snapshot.id);
            continue;
        }
        add_item(log, fmt::format(R"({{"snapshot-id":{},"timestamp-ms":{}}})", snapshot.id,
                                  snapshot.time.value));
    }
    std::string tags;
    for (const auto& [hour, id] : hours)
        tags += fmt::format(R"(,"{}":{{"snapshot-id":{},"type":"tag"}})", hour, id);
    std::string properties = json_quoted(name_mapping(schema.fields));
    for (const auto& [name, value] : metadata.properties)
        properties += fmt::format(",{}:{}", json_quoted(name), json_quoted(value));
    const IcebergSnapshot& current = metadata.snapshots.back();
    return fmt::format(
        R"({{"format-version":2,"table-uuid":{0},"location":{1},"last-sequence-number":{2},)"
        R"("last-updated-ms":{3},"last-column-id":{4},"schemas":[{5}],"current-schema-id":{6},)"
        R"("partition-specs":[{{"spec-id":0,"fields":[]}}],"default-spec-id":0,)"
        R"("last-partition-id":999,"sort-orders":[{{"order-id":0,"fields":[]}}],)"
        R"("default-sort-order-id":0,"properties":{{"schema.name-mapping.default":{7}}},)"
        R"("current-snapshot-id":{2},"refs":{{"main":{{"snapshot-id":{2},"type":"branch"}}{10}}},)"
        R"("snapshots":[{8}],"snapshot-log":[{9}],"metadata-log":[]}})",
        json_quoted(metadata.uuid), json_quoted(metadata.location), current.id, current.time.value,
        metadata.last_column_id, schemas, current.schema_id, properties, snapshots, log, tags);
}

std::optional<IcebergMetadata> parse_iceberg_metadata(std::string_view text) {
    const boost::json::value json = parse_or_null(text);
    const boost::json::array* schemas = json_member(json, "schemas").if_array();
    const boost::json::array* snapshots = json_member(json, "snapshots").if_array();
    if (schemas == nullptr || snapshots == nullptr || snapshots->empty()) return std::nullopt;
    IcebergMetadata metadata;
    metadata.uuid = text_member(json, "table-uuid");
    metadata.location = text_member(json, "location");
    metadata.last_column_id = std::max<int64_t>(bounded_member(json, "last-column-id"), 0);
    for (const char* name : kShownProperties) {
        const std::string_view value = text_member(json_member(json, "properties"), name);
        if (!value.empty()) metadata.properties[name] = value;
    }
    for (const boost::json::value& schema : *schemas) {
        const int64_t id = bounded_member(schema, "schema-id");
        const boost::json::value& fields = json_member(schema, "fields");
        if (id < 0 || id >= INT32_MAX || !fields.is_array()) return std::nullopt;
        metadata.schemas[id] = with_spaced_decimals(boost::json::serialize(fields));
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
