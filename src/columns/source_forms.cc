// src/columns/source_forms.cc: writes and compares forms, such as {"id":"long","tags":"[string"}.
#include "columns/source_forms.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "columns/change_events.h"
#include "columns/inference.h"
#include "columns/scalars.h"
#include "columns/type_names.h"
#include "millrace/columns/logical.h"
#include "millrace/columns/widening.h"

namespace millrace::columns {
namespace {

constexpr std::string_view kDigitsForm = "digits";
constexpr std::string_view kTextKey = "text";

/// The members of a struct are left out: an event has all of its value, or none.
std::string form_of_type(const Type& type) {
    if (type.kind == Kind::Struct) return "struct";
    if (type.nested())
        return (type.kind == Kind::Map ? "{" : "[") + form_of_type(type.children.back().type);
    if (type.form == Form::Digits) return std::string(kDigitsForm);
    const int unit = unit_digits(type.form);
    return unit == 0 ? type_name(type) : type_name(type) + "/" + std::to_string(unit);
}

std::optional<Type> type_of_form(std::string_view form) {
    if (form == kDigitsForm) return digits_type();
    const size_t slash = std::min(form.find('/'), form.size());
    std::optional<Type> type = primitive_named(form.substr(0, slash));
    if (type && slash + 2 == form.size()) type->form = unit_form(form.back() - '0');
    return type;
}

/// An event without a schema has no types.
bool keeps_values(std::string_view older, std::string_view newer) {
    if (older.empty() || newer.empty() || older == newer) return true;
    if (older.starts_with(kTextKey) && newer.starts_with(kTextKey))
        return older == kTextKey || newer == kTextKey;
    while (!older.empty() && newer.starts_with(older.front()) &&
           (older.front() == '[' || older.front() == '{')) {
        older.remove_prefix(1);
        newer.remove_prefix(1);
    }
    const std::optional<Type> narrow = type_of_form(older);
    const std::optional<Type> wide = type_of_form(newer);
    return narrow && wide && widens(*narrow, *wide);
}

void append_form_member(std::string& form, std::string_view name, std::string_view type) {
    append_json_string(form += form.empty() ? '{' : ',', name);
    append_json_string(form += ':', type);
}

/// Equal if equal values give the same text in kafka_key. Empty for a null, which has no type.
std::string encoding_of(const Node& value) {
    const Node* node = &value;
    while (node->tag == Tag::Branch)
        node += 2;
    if (node->tag == Tag::Converted) {
        return "logical " + std::to_string(node->precision) + "," + std::to_string(node->scale);
    }
    const Tag tag = as_produced(*node).tag;
    if (tag == Tag::Null) return {};
    return tag == Tag::Text || tag == Tag::Bytes ? std::string(kTextKey)
           : tag >= Tag::Object                  ? "nested"
                                                 : "number";
}

/// A decimal as text has the places of its column, so "1.50" becomes "1.5000" when that is widened.
std::string encoding_of_member(const Node& value) {
    std::string encoding = encoding_of(value);
    const Node& produced = as_produced(value);
    if (encoding != kTextKey || produced.tag != Tag::Text || !is_number(produced.text()) ||
        produced.text().find_first_of("eE") != std::string_view::npos) {
        return encoding;
    }
    const size_t point = produced.text().find('.');
    const size_t places = point == std::string_view::npos ? 0 : produced.size - point - 1;
    return encoding + " with " + std::to_string(places) + " places";
}

bool parse_forms(std::string_view older, std::string_view newer, Value& before, Value& after) {
    return before.parse_json(older).ok() && after.parse_json(newer).ok() &&
           before.root().tag == Tag::Object && after.root().tag == Tag::Object;
}

}  // namespace

void SourceForms::note(Sign sign, Last& last, std::string_view form, int64_t time) {
    if (last.time == nullptr || last.form != form)
        last = {std::string(form), &evidence_.note(sign, form, time)};
    *last.time = std::max(*last.time, time);
}

void SourceForms::use_fields(const std::vector<Field>& fields) {
    typed_.clear();
    for (const Field& field : fields)
        append_form_member(typed_, field.source, form_of_type(field.type));
    if (!typed_.empty()) typed_ += '}';
}

void SourceForms::note_row(const Node& row, bool has_schema, int64_t time) {
    if (has_schema && !typed_.empty()) return note(Sign::Fields, row_, typed_, time);
    scratch_.clear();
    for (const Node* name = &row + 1; name != row.next(); name = name[1].next())
        append_form_member(scratch_, name->text(), {});
    scratch_ += scratch_.empty() ? "{}" : "}";
    const bool is_new = row_.form != scratch_;
    note(Sign::Fields, row_, scratch_, time);
    if (!is_new) return note(Sign::Undeclared, undeclared_, undeclared_.form, time);
    scratch_.clear();
    for (const Node* name = &row + 1; name != row.next(); name = name[1].next()) {
        if (std::ranges::count(declared_, name->text(), &Field::source) == 0)
            append_form_member(scratch_, name->text(), {});
    }
    note(Sign::Undeclared, undeclared_, scratch_ += scratch_.empty() ? "{}" : "}", time);
}

void SourceForms::note_key(const Node& key, int64_t time) {
    const Node& value = as_produced(key);
    if (value.tag != Tag::Object) return note_key(encoding_of(key), time);
    std::vector<const Node*> names = last_keys(value);
    std::ranges::sort(names, {}, &Node::text);
    scratch_.clear();
    for (const Node* name : names)
        append_form_member(scratch_, name->text(), encoding_of_member(name[1]));
    note_key(scratch_ += scratch_.empty() ? "{}" : "}", time);
}

void SourceForms::note_key(std::string_view form, int64_t time) {
    note(Sign::KeyForm, key_, form, time);
}

void SourceForms::note_snapshot(std::string_view part, const Evidence* known, int64_t time) {
    if (part.empty() || part == "false" || part == "incremental") return;
    if (part.starts_with("first")) evidence_.note(Sign::SnapshotBegan, {}, time);
    if (!part.starts_with("last")) {
        if (snapshot_row_ == nullptr) snapshot_row_ = &evidence_.note(Sign::SnapshotRow, {}, time);
        *snapshot_row_ = std::max(*snapshot_row_, time);
        return;
    }
    const auto latest = [&](Sign sign) {
        return std::max(known->time_of(sign), evidence_.time_of(sign));
    };
    // The only row of a snapshot is marked as its last.
    if (known != nullptr && latest(Sign::SnapshotRow) <= latest(Sign::SnapshotEnded))
        evidence_.note(Sign::SnapshotBegan, {}, time);
    evidence_.note(Sign::SnapshotEnded, {}, time);
}

std::vector<std::string> changed_fields(std::string_view older, std::string_view newer) {
    Value before;
    Value after;
    std::vector<std::string> names;
    if (!parse_forms(older, newer, before, after)) return names;
    for (const Node* name : last_keys(after.root())) {
        const Node* const type = before.root().member(name->text());
        if (type == nullptr || type->tag != Tag::Text || name[1].tag != Tag::Text ||
            !keeps_values(type->text(), name[1].text())) {
            names.emplace_back(name->text());
        }
    }
    return names;
}

std::vector<std::string> replaced_fields(std::string_view older, std::string_view newer) {
    Value before;
    Value after;
    if (!parse_forms(older, newer, before, after)) return {};
    const std::vector<const Node*> old_names = last_keys(before.root());
    const std::vector<const Node*> names = last_keys(after.root());
    const auto place_of = [&](const Node* name) {
        return std::ranges::find(names, name->text(), &Node::text) - names.begin();
    };
    const auto type_of = [](const Node* name) {
        return name[1].tag == Tag::Text ? name[1].text() : std::string_view();
    };
    std::set<std::string> found;
    ptrdiff_t previous = -1;  // the place of the last field that is still there
    for (const Node* name : old_names) {
        if (const ptrdiff_t place = place_of(name); place < std::ssize(names)) {
            previous = place;
            continue;
        }
        for (const ptrdiff_t place : {previous, previous + 1}) {
            if (place < 0 || place == std::ssize(names)) continue;
            const Node* const other = names[static_cast<size_t>(place)];
            if (type_of(other) == type_of(name)) found.emplace(other->text());
        }
    }
    return {found.begin(), found.end()};
}

}  // namespace millrace::columns
