// src/columns/schema.cc: the fixed columns, and the rules by which columns are added.
#include "millrace/columns/schema.h"

#include <algorithm>
#include <utility>

#include "columns/column_names.h"
#include "columns/field_ids.h"
#include "millrace/base/utf8.h"

namespace millrace::columns {
namespace {

void append_fixed(Schema& schema, const char* name, Type type) {
    schema.fields.push_back(Field::wanted(name, std::move(type)));
    number_new_fields(schema.fields.back(), schema.last_id);
}

/// Whether a column of one type holds every value of another. Neither is nested.
bool covers(const Type& column, const Type& wanted) {
    const auto is_integer = [](Kind kind) { return kind >= Kind::Byte && kind <= Kind::Long; };
    if (is_integer(column.kind) && is_integer(wanted.kind)) return column.kind >= wanted.kind;
    if (column.kind == Kind::Double && wanted.kind == Kind::Float) return true;
    return column.kind == wanted.kind && column.scale >= wanted.scale &&
           column.precision - column.scale >= wanted.precision - wanted.scale;
}

/// Adds fields without ids while leaves are left.
class ColumnAdder {
  public:
    explicit ColumnAdder(size_t leaves) : leaves_(leaves) {}

    bool has_set_unit = false;

    void merge(std::vector<Field>& fields, const std::vector<Field>& wanted, size_t level) {
        for (const Field& want : wanted) {
            if (leaves_ == 0) return;
            const auto takes_it = [&](Field& field) {
                siblings_ = &fields;
                source_ = want.source;
                return field.source == want.source && (level > 1 || !is_fixed(field)) &&
                       extend(field.type, want.type, level);
            };
            if (std::ranges::any_of(fields, takes_it)) continue;
            if (want.source.size() > kSourceNameBytesMax || !is_utf8(want.source)) continue;
            std::optional<Type> type = within_limits(want.type, level);
            if (!type) continue;
            Field field = Field::wanted(want.source, std::move(*type));
            field.name = column_name(field, fields, level);
            // find_widenings() tells it from a column of release 1.0.0, which may have any unit.
            if (Type& leaf = field.type.innermost();
                leaf.kind == Kind::Long && leaf.form == Form::Unknown &&
                std::ranges::count(fields, want.source, &Field::source) > 0) {
                leaf.form = Form::Plain;
            }
            fields.push_back(std::move(field));
        }
    }

  private:
    /// False if the wanted type needs another column.
    bool extend(Type& type, const Type& wanted, size_t level) {
        const auto takes_objects = [](const Type& one) {
            return one.kind == Kind::Map || (one.kind == Kind::Struct && one.form != Form::Wrapped);
        };
        if ((type.form == Form::Digits) != (wanted.form == Form::Digits)) return false;
        if (type.form != wanted.form && type.form != Form::Unknown && wanted.form != Form::Unknown)
            return false;
        if (unit_digits(wanted.form) > 0 && type.form == Form::Unknown && covers(type, wanted)) {
            // Release 1.0.0 put times of any unit into a long, and only milliseconds into an
            // integer.
            if (type.kind == Kind::Long ||
                std::ranges::count(*siblings_, source_, &Field::source) > 1) {
                return false;
            }
            type.form = wanted.form;
            has_set_unit = true;
        }
        if (!type.nested() || !wanted.nested()) return covers(type, wanted);
        if (type.kind != wanted.kind) return takes_objects(type) && takes_objects(wanted);
        if (type.kind != Kind::Struct)
            return extend(type.children.back().type, wanted.children.back().type, level + 1);
        merge(type.children, wanted.children, level + 1);
        return true;
    }

    std::optional<Type> within_limits(const Type& wanted, size_t level) {
        if (level > kLevelsMax || leaves_ == 0) return {};
        if (!wanted.nested()) {
            --leaves_;
            return wanted;
        }
        if (wanted.kind == Kind::Struct) {
            Type type = Type::of(Kind::Struct);
            type.form = wanted.form;
            merge(type.children, wanted.children, level + 1);
            if (type.children.empty()) return {};
            return type;
        }
        const size_t keys = wanted.kind == Kind::Map ? 1 : 0;
        leaves_ -= keys;
        std::optional<Type> inner = within_limits(wanted.children.back().type, level + 1);
        if (!inner) {
            leaves_ += keys;
            return {};
        }
        return keys > 0 ? Type::map_of(std::move(*inner)) : Type::array_of(std::move(*inner));
    }

    size_t leaves_;
    const std::vector<Field>* siblings_ = nullptr;  // of the column that is being extended
    std::string_view source_;
};

Status check_fields(const std::vector<Field>& expected, const std::vector<Field>& found,
                    const std::string& prefix) {
    for (const Field& field : expected) {
        const std::string path = prefix + field.name;
        const auto same = std::find_if(found.begin(), found.end(),
                                       [&](const Field& f) { return f.name == field.name; });
        if (same == found.end()) return {Errc::Unsupported, "column " + path + " is missing"};
        const Type& type = same->type;
        if (type.kind != field.type.kind || type.precision != field.type.precision ||
            type.scale != field.type.scale) {
            std::string message = "column " + path;
            message.append(" has type ").append(type_name(type));
            return {Errc::Unsupported,
                    message.append(" instead of ").append(type_name(field.type))};
        }
        if (same->id != field.id) return {Errc::Unsupported, "column " + path + " has another id"};
        MILLRACE_TRY(check_fields(field.type.children, type.children, path + "."));
    }
    return {};
}

}  // namespace

int32_t number_field(Field& field, int32_t id) {
    field.id = id;
    if (field.type.kind == Kind::Struct) return id;
    for (Field& child : field.type.children)
        id = number_field(child, id + 1);
    return id;
}

void number_new_fields(Field& field, int32_t& last_id) {
    if (field.id == 0) last_id = number_field(field, last_id + 1);
    for (Field& child : field.type.children)
        number_new_fields(child, last_id);
}

size_t count_leaves(const Type& type) {
    size_t count = type.nested() ? 0 : 1;
    for (const Field& child : type.children)
        count += count_leaves(child.type);
    return count;
}

size_t leaves_left(const Schema& schema) {
    size_t used = 0;
    for (const Field& field : schema.fields)
        if (!is_fixed(field)) used += count_leaves(field.type);
    return kLeafColumnsMax - std::min(used, kLeafColumnsMax);
}

Schema initial_schema(Format format) {
    const Type text = Type::of(Kind::String);
    const Type binary = Type::of(Kind::Binary);
    Schema schema;
    append_fixed(schema, "kafka_partition", Type::of(Kind::Integer));
    append_fixed(schema, "kafka_offset", Type::of(Kind::Long));
    append_fixed(schema, "kafka_timestamp", Type::of(Kind::Timestamp));
    append_fixed(schema, "kafka_key", text);
    append_fixed(schema, "kafka_key_bytes", binary);
    append_fixed(schema, "kafka_headers",
                 Type::array_of(Type::struct_of(
                     {Field::wanted("key", text), Field::wanted("value", binary)})));
    if (format == Format::Raw)
        append_fixed(schema, "value", binary);
    else
        append_fixed(schema, "kafka_extra", text);
    return schema;
}

Schema dead_letter_schema() {
    Schema schema = initial_schema(Format::Raw);
    append_fixed(schema, "error", Type::of(Kind::String));
    return schema;
}

bool add_columns(Schema& schema, const std::vector<Field>& wanted) {
    const int32_t before = schema.last_id;
    ColumnAdder adder(leaves_left(schema));
    adder.merge(schema.fields, wanted, 1);
    for (Field& field : schema.fields)
        number_new_fields(field, schema.last_id);
    return schema.last_id != before || adder.has_set_unit;
}

Status check_columns(const Schema& expected, const Schema& found) {
    return check_fields(expected.fields, found.fields, "");
}

}  // namespace millrace::columns
