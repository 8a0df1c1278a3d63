// src/columns/widening.cc: finds the widest column of each field, and converts values to it.
#include "millrace/columns/widening.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <string_view>
#include <utility>

#include "columns/column_edits.h"
#include "columns/field_ids.h"
#include "columns/fit.h"
#include "columns/scalars.h"

namespace millrace::columns {
namespace {

bool is_whole_kind(Kind kind) { return kind >= Kind::Byte && kind <= Kind::Long; }

/// Equal for the columns of a field that hold the same kind of thing. Empty: it is never widened.
std::string family_of(const Type& type) {
    if (type.kind == Kind::Array || type.kind == Kind::Map) {
        const std::string inner = family_of(type.children.back().type);
        return inner.empty() ? inner : (type.kind == Kind::Map ? "{" : "[") + inner;
    }
    if (type.kind == Kind::Date || type.kind == Kind::Timestamp) return "time";
    const bool is_number = type.kind >= Kind::Byte && type.kind <= Kind::Decimal;
    return is_number || type.form == Form::Digits ? "number" : "";
}

/// Release 1.0.0 noted no units. It gave Kafka Connect's time of day an integer for milliseconds
/// and a further long for microseconds, so such a pair may not be a widening.
bool may_differ_in_unit(const Type& narrow, const Type& wide) {
    return narrow.kind == Kind::Integer && wide.kind == Kind::Long && wide.form == Form::Unknown;
}

class WideningSearch {
  public:
    Widenings found;

    void search(const std::vector<Field>& fields, const std::string& prefix) {
        std::map<std::pair<std::string_view, std::string>, std::vector<size_t>> families;
        for (size_t i = 0; i < fields.size(); ++i) {
            if (path_.empty() && !holds_values(fields[i])) continue;
            if (std::string family = family_of(fields[i].type); !family.empty())
                families[{fields[i].source, std::move(family)}].push_back(i);
            search_inside(fields[i], i, prefix);
        }
        for (const auto& [name, members] : families)
            if (members.size() > 1) pair_up(fields, members, prefix);
    }

  private:
    void search_inside(const Field& field, size_t index, const std::string& prefix) {
        if (field.type.innermost().kind != Kind::Struct) return;
        const size_t depth = path_.size();
        path_.push_back(index);
        for (const Type* type = &field.type; type->kind != Kind::Struct;
             type = &type->children.back().type) {
            path_.push_back(type->children.size() - 1);
        }
        search(field.type.innermost().children, prefix + field.name + ".");
        path_.resize(depth);
    }

    void pair_up(const std::vector<Field>& fields, const std::vector<size_t>& members,
                 const std::string& prefix) {
        const auto takes_all = [&](size_t wide) {
            const Type& type = fields[wide].type;
            return std::ranges::all_of(members, [&](size_t other) {
                const Type& narrow = fields[other].type;
                return other == wide || (widens(narrow, type) &&
                                         !may_differ_in_unit(narrow.innermost(), type.innermost()));
            });
        };
        const auto widest = std::ranges::find_if(members, takes_all);
        if (widest == members.end())
            return found.split.push_back(prefix + fields[members.front()].name);
        for (const size_t narrow : members) {
            if (narrow == *widest) continue;
            found.pairs.push_back(
                {path_, narrow, *widest, &fields[narrow], &fields[*widest], prefix});
            found.ids.emplace_back(fields[narrow].id, fields[*widest].id);
        }
    }

    std::vector<size_t> path_;
};

template <class Number>
Number stored_number(const uint8_t* values, size_t index) {
    Number number;
    std::memcpy(&number, values + index * sizeof number, sizeof number);
    return number;
}

/// The value as a decoder would hand it over. The node may point into `text`.
Node stored_node(const Type& type, const uint8_t* values, size_t index, std::string& text) {
    Node node;
    node.tag = type.kind == Kind::Date ? Tag::Date : Tag::Integer;
    node.scale = static_cast<uint8_t>(unit_digits(type.form));
    switch (type.kind) {
        case Kind::Byte: node.integer = int64_t{values[index] ^ 0x80} - 0x80; break;
        case Kind::Short: node.integer = stored_number<int16_t>(values, index); break;
        case Kind::Long: node.integer = stored_number<int64_t>(values, index); break;
        case Kind::Float:
            node.tag = Tag::Real;
            node.real = static_cast<double>(stored_number<float>(values, index));
            break;
        case Kind::Decimal:
            text = decimal_text(stored_number<Int128>(values, index), type.scale);
            node.tag = Tag::Decimal;
            node.data = text.data();
            node.size = static_cast<uint32_t>(text.size());
            break;
        default: node.integer = stored_number<int32_t>(values, index);
    }
    return node;
}

}  // namespace

bool widens(const Type& narrow, const Type& wide) {
    if (narrow.nested() || wide.nested()) {
        return narrow.kind == wide.kind && narrow.kind != Kind::Struct &&
               widens(narrow.children.back().type, wide.children.back().type);
    }
    if (const int unit = unit_digits(narrow.form); unit > 0 || unit_digits(wide.form) > 0)
        return unit > 0 && unit_digits(wide.form) >= unit && wide.kind >= narrow.kind;
    if (is_whole_kind(narrow.kind) && is_whole_kind(wide.kind)) return wide.kind > narrow.kind;
    if (narrow.kind == Kind::Float) return wide.kind == Kind::Double;
    if (narrow.kind == Kind::Date) return wide.kind == Kind::Timestamp;
    if (is_whole_kind(narrow.kind))
        return wide.kind == Kind::Double || wide.kind == Kind::Decimal || wide.form == Form::Digits;
    if (narrow.kind != Kind::Decimal) return false;
    return wide.form == Form::Digits ||
           (wide.kind == Kind::Decimal && wide.scale >= narrow.scale &&
            wide.precision - wide.scale >= narrow.precision - narrow.scale);
}

Widenings find_widenings(const Schema& schema) {
    WideningSearch search;
    search.search(schema.fields, {});
    return std::move(search.found);
}

Column widened_values(const Type& narrow, const Type& wide, const NarrowValues& from) {
    Column column;
    if (wide.kind == Kind::String) column.offsets.push<int32_t>(0);
    std::string text;
    for (size_t i = from.first; i < from.first + from.count; ++i) {
        const bool is_valid =
            from.validity == nullptr || (from.validity[i / 8] >> (i % 8) & 1) != 0;
        if (!is_valid || !push_meaning(column, wide, stored_node(narrow, from.values, i, text)))
            push_null(column, wide);
    }
    return column;
}

}  // namespace millrace::columns
