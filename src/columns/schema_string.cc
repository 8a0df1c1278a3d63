// src/columns/schema_string.cc: a schema to and from the JSON text in Delta's metaData action.
#include <algorithm>
#include <set>
#include <utility>

#include "columns/field_ids.h"
#include "columns/scalars.h"
#include "columns/type_names.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value.h"

namespace millrace::columns {
namespace {

constexpr std::string_view kIdKey = "millrace.id";
constexpr std::string_view kSourceKey = "millrace.source";
constexpr std::string_view kFormKey = "millrace.form";
constexpr std::string_view kFormNames[] = {"",       "plain",  "wrapped", "digits",
                                           "millis", "micros", "nanos"};
/// Leaves room below Iceberg's reserved ids for every field that a text can hold.
constexpr int32_t kStoredIdMax = 1 << 30;
/// Other writers may nest deeper than kLevelsMax.
constexpr size_t kStoredLevelsMax = 32;

void write_struct(std::string& out, const std::vector<Field>& fields);

void write_type(std::string& out, const Type& type) {
    if (type.kind == Kind::Struct) {
        write_struct(out, type.children);
    } else if (type.kind == Kind::Array) {
        write_type(out += R"({"type":"array","elementType":)", type.children[0].type);
        out += R"(,"containsNull":true})";
    } else if (type.kind == Kind::Map) {
        write_type(out += R"({"type":"map","keyType":)", type.children[0].type);
        write_type(out += R"(,"valueType":)", type.children[1].type);
        out += R"(,"valueContainsNull":true})";
    } else {
        append_json_string(out, type_name(type));
    }
}

void write_struct(std::string& out, const std::vector<Field>& fields) {
    out += R"({"type":"struct","fields":[)";
    for (const Field& field : fields) {
        if (&field != fields.data()) out += ',';
        append_json_string(out += R"({"name":)", field.name);
        write_type(out += R"(,"type":)", field.type);
        append_json_string(out += R"(,"nullable":true,"metadata":{)", kIdKey);
        out.append(":").append(std::to_string(field.id));
        if (field.source != field.name) {
            append_json_string(out += ',', kSourceKey);
            append_json_string(out += ':', field.source);
        }
        if (const Form form = field.type.innermost().form; form != Form::Unknown) {
            append_json_string(out += ',', kFormKey);
            append_json_string(out += ':', kFormNames[static_cast<size_t>(form)]);
        }
        if (!field.other_metadata.empty()) out.append(",").append(field.other_metadata);
        out += "}}";
    }
    out += "]}";
}

std::optional<std::string_view> text_of(const Node* node) {
    if (node == nullptr || node->tag != Tag::Text) return {};
    return node->text();
}

Status malformed_schema() { return {Errc::Corrupt, "the table's schema is malformed"}; }

Status check_nullable(const Node& object, std::string_view flag, const std::string& column) {
    const Node* node = object.member(flag);
    if (node == nullptr || node->tag != Tag::Boolean || node->integer != 0) return {};
    return {Errc::Unsupported, "column " + column + " does not allow nulls"};
}

Status read_metadata(const Node& metadata, Field& field) {
    for (const Node* key = &metadata + 1; key != metadata.next(); key = key[1].next()) {
        const Node& value = key[1];
        if (key->text() == "delta.invariants")
            return {Errc::Unsupported, "column " + field.name + " has an invariant"};
        if (key->text() == "delta.generationExpression" ||
            key->text().starts_with("delta.identity.")) {
            return {Errc::Unsupported, "column " + field.name + " is generated"};
        }
        const auto* const form = std::ranges::find(kFormNames, text_of(&value));
        if (key->text() == kFormKey && form != std::end(kFormNames)) {
            field.type.innermost().form = static_cast<Form>(form - std::begin(kFormNames));
        } else if (key->text() == kIdKey) {
            // deltalake turns the numbers of metadata into strings.
            const bool has_number =
                value.tag == Tag::Number || (value.tag == Tag::Text && is_number(value.text()));
            const int64_t id = has_number ? whole(value.text()).value_or(0) : 0;
            if (id < 1 || id > kStoredIdMax) return malformed_schema();
            field.id = static_cast<int32_t>(id);
        } else if (key->text() == kSourceKey) {
            if (value.tag != Tag::Text) return malformed_schema();
            field.source = value.text();
        } else {
            if (!field.other_metadata.empty()) field.other_metadata += ',';
            append_json_string(field.other_metadata, key->text());
            append_json(field.other_metadata += ':', value);
        }
    }
    return {};
}

Result<Type> read_type(const Node* node, const std::string& column, size_t level);

Result<Type> read_struct(const Node* list, size_t level) {
    if (list == nullptr || list->tag != Tag::Array) return malformed_schema();
    std::vector<Field> fields;
    for (const Node* at = list + 1; at != list->next(); at = at->next()) {
        const std::optional<std::string_view> spelled = text_of(at->member("name"));
        if (!spelled) return malformed_schema();
        const std::string name(*spelled);
        MILLRACE_TRY(check_nullable(*at, "nullable", name));
        MILLRACE_TRY_ASSIGN(Type type, read_type(at->member("type"), name, level));
        fields.push_back(Field::wanted(name, std::move(type)));
        const Node* metadata = at->member("metadata");
        if (metadata != nullptr && metadata->tag == Tag::Object)
            MILLRACE_TRY(read_metadata(*metadata, fields.back()));
    }
    return Type::struct_of(std::move(fields));
}

Result<Type> read_type(const Node* node, const std::string& column, size_t level) {
    if (node == nullptr) return malformed_schema();
    if (level > kStoredLevelsMax)
        return Status(Errc::Unsupported, "column " + column + " is nested too deeply");
    const std::optional<std::string_view> name =
        text_of(node->tag == Tag::Object ? node->member("type") : node);
    if (!name) return malformed_schema();
    if (name == "struct") {
        MILLRACE_TRY_ASSIGN(Type type, read_struct(node->member("fields"), level + 1));
        if (!type.children.empty()) return type;
        return Status(Errc::Unsupported, "column " + column + " is a struct without fields");
    }
    if (name == "array") {
        MILLRACE_TRY(check_nullable(*node, "containsNull", column));
        MILLRACE_TRY_ASSIGN(Type inner, read_type(node->member("elementType"), column, level + 1));
        return Type::array_of(std::move(inner));
    }
    if (name == "map") {
        MILLRACE_TRY(check_nullable(*node, "valueContainsNull", column));
        MILLRACE_TRY_ASSIGN(Type key, read_type(node->member("keyType"), column, level + 1));
        MILLRACE_TRY_ASSIGN(Type value, read_type(node->member("valueType"), column, level + 1));
        Type type = Type::map_of(std::move(value));
        type.children[0].type = std::move(key);
        return type;
    }
    if (std::optional<Type> type = primitive_named(*name)) return std::move(*type);
    return Status(Errc::Unsupported,
                  "column " + column + " has the unsupported type " + std::string(*name));
}

/// Spark copies a column's metadata to a column that is derived from it. The first field keeps a
/// repeated id, and the others become new fields.
void claim_stored_ids(Type& type, std::set<int32_t>& used) {
    for (Field& field : type.children) {
        if (type.kind == Kind::Struct && field.id != 0) {
            const int32_t last = number_field(field, field.id);
            const auto next_used = used.lower_bound(field.id);
            if (next_used != used.end() && *next_used <= last) {
                field.id = 0;
                field.source = field.name;
            }
            for (int32_t id = field.id; id != 0 && id <= last; ++id)
                used.insert(id);
        }
        claim_stored_ids(field.type, used);
    }
}

}  // namespace

std::string to_schema_string(const Schema& schema) {
    std::string out;
    write_struct(out, schema.fields);
    return out;
}

Result<Schema> parse_schema_string(std::string_view text, int32_t last_id) {
    Value json;
    if (!json.parse_json(text).ok() || last_id > kStoredIdMax) return malformed_schema();
    MILLRACE_TRY_ASSIGN(Type top, read_struct(json.root().member("fields"), 1));
    std::set<int32_t> used{0};
    claim_stored_ids(top, used);
    Schema schema{std::move(top.children), std::max(last_id, *used.rbegin())};
    for (Field& field : schema.fields)
        number_new_fields(field, schema.last_id);
    if (schema.last_id > kStoredIdMax) return malformed_schema();
    return schema;
}

}  // namespace millrace::columns
