// src/schema/avro_objection.cc: rules for a new Avro schema that decoding does not depend on.
//
// Registries hold schemas that break them, so the parser lets them pass.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/text.h"
#include "schema/avro.h"

namespace millrace::schema {
namespace {

/// Letters outside ASCII pass, as in Avro's Java library.
bool is_avro_name(std::string_view name) {
    const auto is_allowed = [&](char c) {
        return is_digit(c) || c == '_' || (c & 0x80) != 0 ||
               ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
    };
    return !name.empty() && !is_digit(name.front()) && std::ranges::all_of(name, is_allowed);
}

/// `steps` bounds the search through unions.
bool is_avro_value(const AvroType& type, const Node* value, size_t& steps) {
    if (++steps > kCompareStepsMax) return false;
    const auto is_within = [&](long double least, long double most) {
        const long double number = number_of(value).value_or(0);
        return is_whole_number(value) && number >= least && number <= most;
    };
    const auto is_item = [&](const Node* item) { return is_avro_value(*type.items, item, steps); };
    const auto is_branch = [&](const AvroField& branch) {
        return is_avro_value(*branch.type, value, steps);
    };
    const auto is_given = [&](const AvroField& field) {
        const Node* given = value->member(field.name);
        return given != nullptr ? is_avro_value(*field.type, given, steps)
                                : field.json->member("default") != nullptr;
    };
    switch (type.kind) {
        case AvroKind::Null: return value->tag == Tag::Null;
        case AvroKind::Boolean: return value->tag == Tag::Boolean;
        case AvroKind::Int: return is_within(INT32_MIN, INT32_MAX);
        case AvroKind::Long: return is_within(INT64_MIN, INT64_MAX);
        case AvroKind::Float:
        case AvroKind::Double:
            return number_of(value) || text_of(value) == "NaN" || text_of(value) == "Infinity" ||
                   text_of(value) == "-Infinity";
        case AvroKind::Bytes:
        case AvroKind::String:
        case AvroKind::Fixed: return value->tag == Tag::Text;
        case AvroKind::Enum: return std::ranges::count(type.symbols, text_of(value)) > 0;
        case AvroKind::Array:
            return value->tag == Tag::Array && std::ranges::all_of(elements_of(value), is_item);
        case AvroKind::Map:
            return value->tag == Tag::Object &&
                   std::ranges::all_of(members_of(value), is_item, &JsonMember::value);
        case AvroKind::Union: return std::ranges::any_of(type.fields, is_branch);
        case AvroKind::Record:
            return value->tag == Tag::Object && std::ranges::all_of(type.fields, is_given);
    }
    return false;
}

}  // namespace

std::string avro_objection(const AvroType& type) {
    if (!type.named()) return {};
    std::vector<std::string_view> names = type.symbols;
    names.push_back(type.name());
    size_t steps = 0;
    for (const AvroField& field : type.fields) {
        names.push_back(field.name);
        const Node* value = field.json->member("default");
        if (value == nullptr || is_avro_value(*field.type, value, steps)) continue;
        return fmt::format("the default of field {} is not of the field's type",
                           quoted_name(field.name));
    }
    const Node* symbol = type.kind == AvroKind::Enum ? type.json->member("default") : nullptr;
    if (symbol != nullptr && !is_avro_value(type, symbol, steps)) {
        return fmt::format("the default of enum {} is not one of its symbols",
                           quoted_name(type.full_name));
    }
    const auto malformed = std::ranges::find_if_not(names, is_avro_name);
    if (malformed == names.end()) return {};
    return fmt::format("the name {} must be letters, digits and _, and not start with a digit",
                       quoted_name(*malformed));
}

}  // namespace millrace::schema
