// src/columns/change_events.cc: reads Debezium's envelope, and the types of Kafka Connect.
#include "columns/change_events.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "columns/inference.h"
#include "millrace/columns/keyed.h"
#include "millrace/columns/logical.h"

namespace millrace::columns {
namespace {

constexpr std::pair<std::string_view, Kind> kConnectKinds[] = {
    {"boolean", Kind::Boolean}, {"int8", Kind::Byte},     {"int16", Kind::Short},
    {"int32", Kind::Integer},   {"int64", Kind::Long},    {"float", Kind::Float},
    {"double", Kind::Double},   {"string", Kind::String}, {"bytes", Kind::Binary}};

const Node* event_member(const Node* object, std::string_view name) {
    const Node* found =
        object != nullptr && object->tag == Tag::Object ? object->member(name) : nullptr;
    return found == nullptr ? nullptr : &as_produced(*found);
}

std::string_view event_text(const Node* object, std::string_view name) {
    const Node* found = event_member(object, name);
    return found != nullptr && found->tag == Tag::Text ? found->text() : std::string_view();
}

std::vector<Field> connect_members(const Node& schema, size_t level);

std::optional<Type> unnamed_connect_type(const Node* schema, size_t level);

/// Nothing: the values decide.
std::optional<Type> connect_type(const Node* schema, size_t level) {
    if (schema == nullptr || level > kLevelsMax + 1) return std::nullopt;
    std::optional<Type> type = unnamed_connect_type(schema, level);
    if (type) type->source_name = event_text(schema, "name");
    return type;
}

std::optional<Type> unnamed_connect_type(const Node* schema, size_t level) {
    const Node* const parameters = event_member(schema, "parameters");
    if (const Logical logical = Logical::of_connect(event_text(schema, "name"),
                                                    event_text(parameters, kConnectPrecision),
                                                    event_text(parameters, "scale"))) {
        Type type = logical.column_type();
        if (type.kind == Kind::Long && event_text(schema, "type") == "int32")
            type.kind = Kind::Integer;
        return type;
    }
    const std::string_view name = event_text(schema, "type");
    for (const auto& [known, kind] : kConnectKinds)
        if (name == known) return Type::of(kind);
    if (name == "struct") return Type::struct_of(connect_members(*schema, level + 1));
    const bool is_map =
        name == "map" && event_text(event_member(schema, "keys"), "type") == "string";
    if (!is_map && name != "array") return std::nullopt;
    std::optional<Type> inner =
        connect_type(event_member(schema, is_map ? "values" : "items"), level + 1);
    if (!inner) return std::nullopt;
    return is_map ? Type::map_of(*std::move(inner)) : Type::array_of(*std::move(inner));
}

std::vector<Field> connect_members(const Node& schema, size_t level) {
    std::vector<Field> members;
    const Node* const fields = event_member(&schema, "fields");
    if (fields == nullptr || fields->tag != Tag::Array) return members;
    for (const Node* at = fields + 1; at != fields->next() && members.size() < kLeafColumnsMax;
         at = at->next()) {
        if (std::optional<Type> type = connect_type(at, level))
            members.push_back(
                Field::wanted(std::string(event_text(at, "field")), *std::move(type)));
    }
    return members;
}

}  // namespace

const Node& as_produced(const Node& value) {
    const Node* at = &value;
    while (at->tag == Tag::Branch || at->tag == Tag::Converted || at->tag == Tag::JsonText)
        at = at->tag == Tag::Branch ? at + 2 : &at->original();
    return *at;
}

const Node& connect_payload(const Node& value) {
    const std::string_view first =
        value.tag == Tag::Object && value.size > 0 ? (&value)[1].text() : std::string_view();
    const Node* const payload =
        first == "schema" || first == "payload" ? event_member(&value, "payload") : nullptr;
    const Node* const schema = payload == nullptr ? nullptr : event_member(&value, "schema");
    const bool is_wrapped = schema != nullptr && last_keys(value).size() == 2 &&
                            (schema->tag == Tag::Null || !event_text(schema, "type").empty());
    return *(is_wrapped ? payload : &value);
}

Result<ChangeEvent> read_change_event(const Node& event) {
    if (event.tag == Tag::Null) return ChangeEvent{kDeleteOp};
    const std::string_view op = event_text(&event, "op");
    if (op == "d") return ChangeEvent{kDeleteOp};
    if (op == "t") return ChangeEvent{kClearOp};
    if (op != "c" && op != "r" && op != "u")
        return {Errc::Corrupt,
                "the value is no change event of Debezium: its op is not c, r, u, d or t"};
    const Node* const after = event_member(&event, "after");
    if (after == nullptr || after->tag != Tag::Object)
        return {Errc::Corrupt, "the change event has no object in its field after"};
    return ChangeEvent{kUpsertOp, after};
}

std::string_view snapshot_part(const Node& event) {
    if (event_text(&event, "op") != "r") return {};
    return event_text(event_member(&event, "source"), "snapshot");
}

std::string_view extracted_snapshot_part(const Node& row) {
    return event_text(&row, "__op") == "r" ? event_text(&row, "__source_snapshot") : "";
}

ChangeEvent read_upsert(const Node& value, bool is_decoding) {
    const Node& payload = connect_payload(value);
    if (payload.tag == Tag::Null) return {kDeleteOp};
    if (!is_decoding || payload.tag != Tag::Object) return {kUpsertOp, &value};
    // One pass, because nearly every record of an application has none of these.
    bool is_extracted = false;
    for (const Node* name = &payload + 1; name != payload.next(); name = name[1].next()) {
        is_extracted |= name->text() == "__deleted" || name->text() == "__op";
        if (name->text() != "__deleted" && name->text() != "op") continue;
        const Node& member = as_produced(name[1]);
        const std::string_view text = member.tag == Tag::Text ? member.text() : std::string_view();
        const bool deletes =
            name->text() == "op"
                ? text == "d" && payload.member("before") != nullptr &&
                      payload.member("source") != nullptr
                : text == "true" || (member.tag == Tag::Boolean && member.integer != 0);
        if (deletes) return {kDeleteOp};
    }
    return {kUpsertOp, &payload, is_extracted};
}

void append_change_key(std::string& out, const Node& key) {
    const Node& value = as_produced(key);
    if (value.tag != Tag::Object) return append_json(out, value);
    std::vector<const Node*> names = last_keys(value);
    std::ranges::sort(names, {}, &Node::text);
    out += '{';
    for (const Node* name : names) {
        if (name != names.front()) out += ',';
        append_json_string(out, name->text());
        append_change_key(out += ':', name[1]);
    }
    out += '}';
}

std::vector<Field> fields_of_after(const std::vector<Field>& of_event) {
    const auto after = std::ranges::find(of_event, "after", &Field::source);
    const bool is_record = after != of_event.end() && after->type.kind == Kind::Struct;
    return is_record ? after->type.children : std::vector<Field>();
}

std::vector<Field> connect_fields(const Node& schema) { return connect_members(schema, 0); }

}  // namespace millrace::columns
