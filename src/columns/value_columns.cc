// src/columns/value_columns.cc: walks a value and the schema together.
#include "columns/value_columns.h"

#include <utility>

#include "columns/column_edits.h"
#include "columns/field_ids.h"
#include "columns/fit.h"
#include "columns/inference.h"
#include "millrace/base/utf8.h"
#include "millrace/columns/rows.h"

namespace millrace::columns {
namespace {

constexpr size_t kMisfitPathBytesMax = 200;

void begin_extra_member(std::string& extra, std::string_view name) {
    if (extra.empty()) extra += '{';
    if (extra.back() != '{') extra += ',';
    append_json_string(extra, name);
    extra += ':';
}

}  // namespace

ValueColumns::ValueColumns(const Schema& schema, Batch& batch, Format format)
    : format_(format), leaves_left_(leaves_left(schema) > 0) {
    for (size_t i = 0; i < schema.fields.size(); ++i)
        if (!is_fixed(schema.fields[i])) add_slot(top_, schema.fields[i], batch.columns[i]);
}

void ValueColumns::add_slot(Slot& parent, const Field& field, Column& column) {
    Slot slot;
    slot.type = &field.type;
    slot.column = &column;
    slot.source = field.source;
    slot.level = parent.level + 1;
    slot.shadowed = !parent.by_source.emplace(slot.source, parent.children.size()).second;
    for (size_t i = 0; i < field.type.children.size(); ++i)
        add_slot(slot, field.type.children[i], column.children[i]);
    if (parent.type == nullptr || parent.type->kind == Kind::Struct) parent.cells += slot.cells;
    parent.children.push_back(std::move(slot));
}

void ValueColumns::begin_row() {
    has_new_field_ = false;
    cells_ = top_.cells;
    text_bytes_ = 0;
    extra_.clear();
    misfit_paths_.clear();
}

void ValueColumns::put(const Node& object) {
    begin_row();
    put_members(top_, object, false);
    if (!extra_.empty()) extra_ += '}';
}

void ValueColumns::put_nulls() {
    begin_row();
    for (Slot& slot : top_.children)
        push_null(*slot.column, *slot.type);
}

void ValueColumns::undo() {
    for (Slot& slot : top_.children)
        truncate_column(*slot.column, *slot.type, slot.column->length - 1);
}

void ValueColumns::match_members(Slot& slot, const Node& object,
                                 std::vector<const Node*>& unknown) {
    std::vector<Slot>& members = slot.children;
    for (Slot& member : members)
        member.value = nullptr;
    size_t index = 0;  // records mostly have the order of the columns
    const Node* const end = object.next();
    for (const Node* key = &object + 1; key != end; key = key[1].next()) {
        if (index == members.size() || members[index].source != key->text() ||
            members[index].shadowed) {
            const auto found = slot.by_source.find(key->text());
            if (found == slot.by_source.end()) {
                unknown.push_back(key);
                continue;
            }
            index = found->second;
        }
        members[index++].value = key + 1;
    }
    keep_last_keys(unknown);
}

bool ValueColumns::put_members(Slot& slot, const Node& object, bool whole) {
    std::vector<const Node*> unknown;
    match_members(slot, object, unknown);
    for (Slot& member : slot.children) {
        if (member.value != nullptr) {
            const size_t length = member.column->length;
            if (put_value(member, *member.value, whole)) continue;
            if (whole) return false;
            truncate_column(*member.column, *member.type, length);
            add_misfit(member.source, *member.value);
        }
        push_null(*member.column, *member.type);
    }
    for (const Node* key : unknown) {
        const Content content = member_content(*key, slot.level + 1);
        if (content == Content::Empty) continue;
        has_new_field_ |= content == Content::Typed && leaves_left_;
        if (whole) return false;
        add_misfit(key->text(), key[1]);
    }
    return true;
}

bool ValueColumns::put_value(Slot& slot, const Node& value, bool whole) {
    if (value.tag == Tag::Null) {
        push_null(*slot.column, *slot.type);
        return true;
    }
    if (!slot.type->nested()) {
        text_bytes_ += value.size;
        return push_if_fits(*slot.column, *slot.type, value, format_);
    }
    if (value.tag != (slot.type->kind == Kind::Array ? Tag::Array : Tag::Object)) return false;
    if (slot.type->kind != Kind::Struct) return put_entries(slot, value);

    path_.push_back(slot.source);
    const bool fits = put_members(slot, value, whole);
    if (opened_ == path_.size()) {
        extra_ += '}';
        --opened_;
    }
    path_.pop_back();
    if (fits) end_value(*slot.column);
    return fits;
}

bool ValueColumns::put_entries(Slot& slot, const Node& value) {
    const auto put_entry = [&](Slot& child, const Node& node) {
        cells_ += child.cells;
        return cells_ <= kRowCellsMax && put_value(child, node, true);
    };
    if (value.tag == Tag::Array) {
        for (const Node* at = &value + 1; at != value.next(); at = at->next())
            if (!put_entry(slot.children[0], *at)) return false;
    } else {
        if (slot.children[0].type->kind != Kind::String) return false;
        for (const Node* key : last_keys(value))
            if (!put_entry(slot.children[0], *key) || !put_entry(slot.children[1], key[1]))
                return false;
    }
    end_entries(*slot.column);
    return true;
}

void ValueColumns::add_misfit(std::string_view name, const Node& value) {
    for (; opened_ < path_.size(); ++opened_) {
        begin_extra_member(extra_, path_[opened_]);
        extra_ += '{';
    }
    begin_extra_member(extra_, name);
    append_json(extra_, value);

    if (misfit_paths_.size() == kMisfitPathsMax) return;
    std::string path;
    for (const std::string_view outer : path_)
        path.append(outer).append(".");
    path += name.substr(0, kMisfitPathBytesMax + 1);
    if (path.size() > kMisfitPathBytesMax)
        path = utf8_repaired(path.substr(0, kMisfitPathBytesMax));
    misfit_paths_.push_back(std::move(path));
}

}  // namespace millrace::columns
