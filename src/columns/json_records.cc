// src/columns/json_records.cc: walks Kafka Connect's schema and its payload together.
#include "columns/json_records.h"

#include <algorithm>
#include <limits>
#include <optional>

#include "millrace/columns/logical.h"
#include "millrace/columns/unchanged.h"

namespace millrace::columns {
namespace {

/// Fields that are searched for one that is not in the order of the schema.
constexpr size_t kConnectFieldsSearchedMax = 256;

const Node* connect_part(const Node* schema, std::string_view name) {
    return schema == nullptr ? nullptr : schema->member(name);
}

std::string_view connect_text(const Node* schema, std::string_view name) {
    const Node* found = connect_part(schema, name);
    return found != nullptr && found->tag == Tag::Text ? found->text() : std::string_view();
}

/// The search begins at `next`, which then follows the field that was found.
const Node* connect_field(const Node* fields, const Node*& next, std::string_view name) {
    if (fields == nullptr || fields->tag != Tag::Array || fields->size == 0) return nullptr;
    for (size_t tried = 0; tried < kConnectFieldsSearchedMax; ++tried) {
        const Node* field = next == nullptr || next == fields->next() ? fields + 1 : next;
        next = field->next();
        if (connect_text(field, "field") == name) return field;
    }
    return nullptr;
}

/// JsonConverter writes the numbers that JSON lacks as strings.
std::optional<double> real_in_text(std::string_view text, const Node* schema) {
    if (schema == nullptr || (text != "NaN" && text != "Infinity" && text != "-Infinity"))
        return {};
    const std::string_view type = connect_text(schema, "type");
    if (type != "double" && type != "float") return {};
    if (text == "NaN") return std::numeric_limits<double>::quiet_NaN();
    return std::numeric_limits<double>::infinity() * (text.starts_with('-') ? -1 : 1);
}

/// Connect's schemas of one field have few members. Others are not searched.
bool is_small_object(const Node& node) {
    constexpr size_t kMembersMax = 16;
    size_t members = 0;
    for (const Node* key = &node + 1; node.tag == Tag::Object && key != node.next();
         key = key[1].next()) {
        if (++members > kMembersMax) return false;
    }
    return node.tag == Tag::Object;
}

}  // namespace

Status JsonRecord::parse(std::string_view json) {
    is_typed_ = false;
    MILLRACE_TRY(parsed_.parse_json(json, JsonDialect::Produced));
    const Node& root = parsed_.root();
    const Node* const key = &root + 1;
    if (root.tag != Tag::Object || root.size == 0 || key->text() != "schema") return {};
    const Node* const second = key[1].next();
    if (second == root.next() || second->text() != "payload" || second[1].next() != root.next())
        return {};
    typed_.clear();
    typed_.begin_object();
    typed_.key(key->text());
    copy(key[1], nullptr);
    typed_.key(second->text());
    copy(second[1], key + 1);
    typed_.end_object();
    is_typed_ = typed_.complete();
    return {};
}

const Node* JsonRecord::with_encodings(const Node* row, DeclaredEncodings& encodings) {
    if (is_typed_ || encodings.is_empty()) return row;
    typed_.clear();
    copy_declared(*row, encodings.row_type(), {}, encodings);
    return typed_.complete() ? &typed_.root() : row;
}

void JsonRecord::copy_declared(const Node& node, const Type& type, std::string_view field,
                               DeclaredEncodings& encodings) {
    if (!type.nested()) {
        Logical logical = encodings.meaning_of(node, type, field);
        logical.is_of_connect = encodings.is_of_connect();
        if (logical) typed_.begin_converted();
        copy(node, nullptr);
        if (logical) typed_.end_converted(logical);
    } else if (node.tag != (type.kind == Kind::Array ? Tag::Array : Tag::Object) ||
               (!field.empty() && is_disguised_mark(node))) {
        copy(node, nullptr);
    } else if (type.kind == Kind::Array) {
        typed_.begin_array();
        for (const Node* at = &node + 1; at != node.next(); at = at->next())
            copy_declared(*at, type.children[0].type, field, encodings);
        typed_.end_array();
    } else {
        typed_.begin_object();
        for (const Node* key = &node + 1; key != node.next(); key = key[1].next()) {
            typed_.key(key->text());
            const auto member =
                type.kind == Kind::Map
                    ? type.children.end() - 1
                    : std::ranges::lower_bound(type.children, key->text(), {}, &Field::source);
            if (type.kind == Kind::Map ||
                (member != type.children.end() && member->source == key->text())) {
                copy_declared(key[1], member->type, field.empty() ? key->text() : field, encodings);
            } else {
                copy(key[1], nullptr);
            }
        }
        typed_.end_object();
    }
}

void JsonRecord::copy(const Node& node, const Node* schema) {
    if (schema != nullptr && !is_small_object(*schema)) schema = nullptr;
    const Node* parameters = connect_part(schema, "parameters");
    if (parameters != nullptr && !is_small_object(*parameters)) parameters = nullptr;
    const Logical logical = schema == nullptr || node.tag == Tag::Null
                                ? Logical()
                                : Logical::of_connect(connect_text(schema, "name"),
                                                      connect_text(parameters, kConnectPrecision),
                                                      connect_text(parameters, "scale"));
    if (logical) {
        typed_.begin_converted();
        copy(node, nullptr);
        return typed_.end_converted(logical);
    }
    switch (node.tag) {
        case Tag::Boolean: return typed_.boolean(node.integer != 0);
        case Tag::Real: return typed_.real(node.real);
        case Tag::Number: return typed_.number(node.text());
        case Tag::Text:
            if (const std::optional<double> real = real_in_text(node.text(), schema))
                return typed_.real(*real);
            return typed_.text(node.text());
        case Tag::Array:
            typed_.begin_array();
            for (const Node* at = &node + 1; at != node.next(); at = at->next())
                copy(*at, connect_part(schema, "items"));
            return typed_.end_array();
        case Tag::Object: break;
        default: return typed_.null();
    }
    const Node* const fields = connect_part(schema, "fields");
    const Node* const values = connect_part(schema, "values");
    const Node* next = nullptr;
    typed_.begin_object();
    for (const Node* key = &node + 1; key != node.next(); key = key[1].next()) {
        typed_.key(key->text());
        copy(key[1], values != nullptr ? values : connect_field(fields, next, key->text()));
    }
    typed_.end_object();
}

}  // namespace millrace::columns
