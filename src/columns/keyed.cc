// src/columns/keyed.cc: derives the columns of the current rows from those of the changes.
#include "millrace/columns/keyed.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "columns/field_ids.h"
#include "millrace/base/text.h"

namespace millrace::columns {
namespace {

void forget_ids(Field& field) {
    field.id = 0;
    for (Field& child : field.type.children)
        forget_ids(child);
}

Status add_by_name(std::vector<Field>& fields, const std::vector<Field>& wanted) {
    for (const Field& want : wanted) {
        const auto same = std::ranges::find_if(
            fields, [&](const Field& one) { return same_but_case(one.name, want.name); });
        if (same == fields.end()) {
            forget_ids(fields.emplace_back(want));
            continue;
        }
        Type& type = same->type;
        if (type.kind != want.type.kind || type.precision != want.type.precision ||
            type.scale != want.type.scale) {
            return {Errc::Unsupported, "column " + want.name + " has type " + type_name(type) +
                                           " instead of " + type_name(want.type)};
        }
        if (type.form == Form::Unknown) type.form = want.type.form;
        MILLRACE_TRY(add_by_name(type.children, want.type.children));
    }
    return {};
}

}  // namespace

std::string format_with_mode(std::string_view format, std::string_view mode) {
    std::string text(format);
    if (!mode.empty() && mode != "append") text.append("+").append(mode);
    return text;
}

std::optional<Layout> parse_layout(std::string_view format_with_mode) {
    const std::string_view name = format_with_mode.substr(0, format_with_mode.find('+'));
    const std::string_view mode = format_with_mode.substr(name.size());
    const std::optional<Format> format = parse_format(name);
    if (!format) return std::nullopt;
    if (mode.empty()) return Layout{*format, Mode::Append};
    if (mode == "+upsert") return Layout{*format, Mode::Upsert};
    if (mode == "+debezium" && format != Format::Raw) return Layout{*format, Mode::Debezium};
    return std::nullopt;
}

Schema initial_schema(Layout layout) {
    Schema schema = initial_schema(layout.format);
    if (layout.mode == Mode::Append) return schema;
    Field& op =
        schema.fields.emplace_back(Field::wanted(std::string(kOpSource), Type::of(Kind::String)));
    op.name = kOpColumn;
    number_new_fields(op, schema.last_id);
    return schema;
}

Status add_current_columns(Schema& current, const Schema& changes) {
    std::vector<Field> wanted = changes.fields;
    for (Field& field : wanted) {
        if (!is_op(field)) continue;
        field = Field::wanted(std::string(kKeyTimestampColumn), Type::of(Kind::Timestamp));
    }
    MILLRACE_TRY(add_by_name(current.fields, wanted));
    for (Field& field : current.fields)
        number_new_fields(field, current.last_id);
    return {};
}

}  // namespace millrace::columns
