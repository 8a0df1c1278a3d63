// src/columns/value_columns.cc: walks a value and the schema together.
//
// A field may have several columns, of different types. A value goes into each one that it fits.
#include "columns/value_columns.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <utility>

#include "columns/column_edits.h"
#include "columns/field_ids.h"
#include "columns/fit.h"
#include "columns/inference.h"
#include "millrace/base/utf8.h"
#include "millrace/columns/rows.h"
#include "millrace/columns/unchanged.h"

namespace millrace::columns {
namespace {

constexpr size_t kMisfitPathBytesMax = 200;
constexpr Node kNoMembers = Node::empty_object();

/// Avro's primitive types.
std::array<std::string_view, 2> branch_names_of(Tag tag) {
    switch (tag) {
        case Tag::Boolean: return {"boolean"};
        case Tag::Integer: return {"int", "long"};
        case Tag::Real: return {"float", "double"};
        case Tag::Text: return {"string"};
        case Tag::Bytes: return {"bytes"};
        default: return {};
    }
}

bool is_json_column(const Type& type) {
    return type.kind == Kind::String && type.form == Form::Wrapped;
}

/// Most names are too short for a call of memcmp to pay.
[[gnu::always_inline]] inline bool is_same_name(std::string_view one, std::string_view other) {
    const size_t size = one.size();
    if (size != other.size()) return false;
    const auto same_at = [&]<class Word>(size_t at, Word) {
        Word words[2];
        std::memcpy(&words[0], one.data() + at, sizeof(Word));
        std::memcpy(&words[1], other.data() + at, sizeof(Word));
        return words[0] == words[1];
    };
    if (size > 16 || size < 4) return one == other;
    return size >= 8 ? same_at(0, uint64_t{}) && same_at(size - 8, uint64_t{})
                     : same_at(0, uint32_t{}) && same_at(size - 4, uint32_t{});
}

const Node& as_written(const Node& value) {
    const bool has_two_forms = value.tag == Tag::Converted || value.tag == Tag::JsonText;
    return *(has_two_forms ? &value.original() : &value);
}

}  // namespace

ValueColumns::ValueColumns(const Schema& schema, Batch& batch, Layout layout)
    : format_(layout.format),
      finds_marks_(layout.mode != Mode::Append),
      widenings_(find_widenings(schema)) {
    for (size_t i = 0; i < schema.fields.size(); ++i) {
        if (is_fixed(schema.fields[i])) continue;
        add_member(top_, schema.fields[i], batch.columns[i]);
        top_slots_.push_back({&schema.fields[i].type, &batch.columns[i]});
    }
    for (const Place& member : top_.members)
        top_cells_ += member.cells;
    if (const auto key = top_.by_source.find(kKeySource);
        key != top_.by_source.end() && format_ == Format::Registry) {
        key_place_ = &top_.members[key->second];
    }
}

void ValueColumns::add_member(Struct& parent, const Field& field, Column& column) {
    const auto [found, is_new] = parent.by_source.emplace(field.source, parent.members.size());
    if (is_new) parent.members.emplace_back().source = field.source;
    add_column(parent.members[found->second], field.type, column);
}

void ValueColumns::add_column(Place& place, const Type& type, Column& column) {
    const Slot slot{&type, &column};
    const auto inner = [](std::unique_ptr<Place>& made) -> Place& {
        if (!made) made = std::make_unique<Place>();
        return *made;
    };
    place.is_simple = place.cells++ == 0 && !type.nested() && !is_json_column(type);
    std::unique_ptr<Struct>& record = type.form == Form::Wrapped ? place.branches : place.record;
    if (!type.nested()) {
        note_widenings(place, slot);
        place.leaves.push_back(slot);
    } else if (type.kind == Kind::Array) {
        place.arrays.push_back(slot);
        add_column(inner(place.element), type.children[0].type, column.children[0]);
    } else if (type.kind == Kind::Map && type.children[0].type.kind == Kind::String) {
        place.maps.push_back(slot);
        add_column(inner(place.entry), type.children[1].type, column.children[1]);
    } else if (type.kind == Kind::Struct && !record) {
        record = std::make_unique<Struct>();
        record->slot = slot;
        for (size_t i = 0; i < type.children.size(); ++i)
            add_member(*record, type.children[i], column.children[i]);
        for (const Place& member : record->members)
            place.cells += member.cells;
    } else {
        place.unused.push_back(slot);
    }
}

/// Pairs the new column with those that the place has.
void ValueColumns::note_widenings(Place& place, const Slot& leaf) const {
    for (const Slot& other : place.leaves) {
        for (const Widening& pair : widenings_.pairs) {
            const std::pair types(&pair.narrow->type.innermost(), &pair.wide->type.innermost());
            if (types == std::pair(other.type, leaf.type))
                place.widened.emplace_back(other.column, leaf.column, &pair);
            if (types == std::pair(leaf.type, other.type))
                place.widened.emplace_back(leaf.column, other.column, &pair);
        }
    }
}

void ValueColumns::put_null(const Slot& slot) { push_null(*slot.column, *slot.type); }

void ValueColumns::put(const Node* object, const Node* key) {
    cells_ = top_cells_;
    text_bytes_ = 0;
    extra_.clear();
    misfit_paths_.clear();
    lacks_logical_column_ = false;
    split_ = nullptr;
    displaced_.clear();
    put_members(top_, object != nullptr ? *object : kNoMembers, {}, key);
    if (object == nullptr || !extra_.empty()) return;
    for (const Node* name = object + 1; name != object->next(); name = name[1].next())
        if (name[1].tag != Tag::Null) return;
    extra_ = "{}";  // else the row would be that of a tombstone
}

void ValueColumns::undo() {
    for (const Slot& slot : top_slots_)
        truncate_column(*slot.column, *slot.type, slot.column->length - 1);
}

void ValueColumns::match_members(Struct& record, const Node& object,
                                 std::vector<const Node*>& unknown) {
    std::vector<Place>& members = record.members;
    size_t index = 0;  // records mostly have the order of the columns
    const Node* const end = object.next();
    for (const Node* key = &object + 1; key != end; key = key[1].next()) {
        if (index == members.size() || !is_same_name(members[index].source, key->text())) {
            const auto found = record.by_source.find(key->text());
            if (found == record.by_source.end()) {
                unknown.push_back(key);
                continue;
            }
            index = found->second;
        }
        members[index++].value = key + 1;
    }
    if (!unknown.empty()) keep_last_keys(unknown);
}

void ValueColumns::put_members(Struct& record, const Node& object, Step step, const Node* key) {
    std::vector<const Node*> unknown;
    match_members(record, object, unknown);
    frames_.push_back({step, Kind::Struct});
    for (Place& member : record.members) {
        const Node* const value = std::exchange(member.value, nullptr);
        if (finds_marks_ && value != nullptr && value->tag >= Tag::Object &&
            puts_mark(member.source, *value)) {
            put_value(member, nullptr, {member.source});
            continue;
        }
        if (&member != key_place_) [[likely]] {
            put_value(member, value, {member.source});
            continue;
        }
        if (value != nullptr) add_extra({member.source}, *value, true);
        ++held_;  // the row has the key's bytes
        put_value(member, key, {member.source});
        --held_;
    }
    for (const Node* name : unknown) {
        if (name[1].tag == Tag::Null || (finds_marks_ && puts_mark(name->text(), name[1])))
            continue;
        add_extra({name->text()}, name[1], member_content(*name, frames_.size()) != Content::Empty);
    }
    leave();
    if (record.slot.column != nullptr) end_value(*record.slot.column);
}

bool ValueColumns::puts_mark(std::string_view field, const Node& value) {
    if (frames_.size() > 1 || !is_disguised_mark(value)) return false;
    Node mark;
    mark.tag = Tag::Text;
    mark.data = kUnchangedMark.data();
    mark.size = static_cast<uint32_t>(kUnchangedMark.size());
    add_extra({field}, mark, false);
    return true;
}

inline void ValueColumns::put_value(Place& place, const Node* value, Step step) {
    static constexpr Node kNull{};
    if (value == nullptr) value = &kNull;
    if (!place.is_simple || value->tag >= Tag::Object) return put_any(place, *value, step);
    const Slot& leaf = place.leaves.front();
    if (value->tag == Tag::Null) return put_null(leaf);
    text_bytes_ += value->size;
    if (push_if_fits(*leaf.column, *leaf.type, *value, format_)) return;
    put_null(leaf);
    add_extra(step, *value, true);
}

bool ValueColumns::put_leaf(const Slot& leaf, const Node& value) {
    const Type& type = *leaf.type;
    const auto push = [&](const Node& single) {
        if (single.tag == Tag::Null || single.tag >= Tag::Object) return false;
        text_bytes_ += single.size;
        return push_if_fits(*leaf.column, type, single, format_);
    };
    if (is_json_column(type) && value.tag != Tag::Null && value.tag != Tag::JsonText) {
        std::string json;
        append_json(json, value, JsonTexts::AsValues);
        text_bytes_ += json.size();
        push_bytes(*leaf.column, json);
        return true;
    }
    if (type.kind == Kind::Boolean && type.form == Form::Wrapped && value.tag == Tag::Object) {
        static constexpr Node kTrue = Node::true_value();
        return push(kTrue) && value.size == 0;
    }
    if (value.tag == Tag::Converted) {
        const Node& converted = value.converted();
        text_bytes_ += converted.size + value.original().size;
        const bool has_meaning = push_meaning(*leaf.column, type, converted);
        meanings_placed_ += has_meaning ? 1 : 0;
        if (has_meaning || push_original(*leaf.column, type, value.original(), format_))
            return true;
    } else if ((value.tag == Tag::JsonText && type.kind == Kind::String &&
                type.form != Form::Plain && push(value.converted())) ||
               push(as_written(value))) {
        return true;
    }
    put_null(leaf);
    return false;
}

void ValueColumns::put_any(Place& place, const Node& value, Step step) {
    const bool is_branch = value.tag == Tag::Branch;
    const Node& inner = is_branch ? (&value)[2] : value;
    const Node& written = as_written(inner);
    bool is_held = false;
    meanings_placed_ = 0;
    bool is_in_first = false;
    for (const Slot& leaf : place.leaves) {
        is_held |= put_leaf(leaf, inner);
        // Base64 in a string is not the value of a decimal.
        if (&leaf == place.leaves.data())
            is_in_first = inner.tag == Tag::Converted ? meanings_placed_ > 0 : is_held;
    }
    for (const auto& [narrow, wide, pair] : place.widened)
        if (narrow->valid(narrow->length - 1) && !wide->valid(wide->length - 1)) split_ = pair;
    if (is_held && !is_in_first && frames_.size() == 1 &&
        place.leaves.size() > place.widened.size() + 1) {
        displaced_.push_back(place.source);
    }
    lacks_logical_column_ |=
        inner.tag == Tag::Converted && meanings_placed_ == 0 && inner.converted().tag != Tag::Null;

    Struct* record = place.record.get();
    Struct* branches = place.branches.get();
    // Older releases did not note which structs are unions.
    if (is_branch && branches == nullptr && record != nullptr &&
        record->slot.type->form == Form::Unknown) {
        std::swap(record, branches);
    }
    if (branches != nullptr && is_branch) {
        put_members(*branches, value, step);
        is_held = true;
    } else if (branches != nullptr) {
        put_as_branch(*branches, value, step);
    }

    held_ += is_held ? 1 : 0;
    bool is_placed = record != nullptr && written.tag == Tag::Object;
    if (is_placed) {
        put_members(*record, written, step);
    } else if (record != nullptr) {
        put_null(record->slot);
    }
    if (is_placed || !put_entries(place, written, step)) {
        std::ranges::for_each(place.maps, put_null);
    } else {
        is_placed = true;
    }
    if (put_elements(place, written, step)) {
        is_placed = true;
    } else {
        std::ranges::for_each(place.arrays, put_null);
    }
    std::ranges::for_each(place.unused, put_null);
    held_ -= is_held ? 1 : 0;
    if (!is_held && !is_placed && value.tag != Tag::Null) add_extra(step, value, true);
}

/// The field was a union in another version of its schema. The value has a column of its own too.
void ValueColumns::put_as_branch(Struct& branches, const Node& value, Step step) {
    const Node& written = as_written(value);
    Tag tag = written.tag;
    const auto is_its_branch = [&](const Place& branch) {
        if (tag == Tag::Array) return !branch.arrays.empty();
        if (tag == Tag::Object) return branch.record || !branch.maps.empty();
        return std::ranges::count(branch_names_of(tag), branch.source) > 0;
    };
    if (std::ranges::none_of(branches.members, is_its_branch)) {
        if (written.tag == Tag::Integer) tag = Tag::Real;
        if (written.tag == Tag::Real && written.real == std::trunc(written.real))
            tag = Tag::Integer;
    }
    if (std::ranges::count_if(branches.members, is_its_branch) != 1) return put_null(branches.slot);
    std::ranges::find_if(branches.members, is_its_branch)->value = &value;
    ++held_;
    put_members(branches, kNoMembers, step);
    --held_;
}

bool ValueColumns::take_cells(size_t count) {
    if (cells_ + count > kRowCellsMax) return false;
    cells_ += count;
    return true;
}

bool ValueColumns::put_elements(Place& place, const Node& value, Step step) {
    if (value.tag != Tag::Array || place.arrays.empty()) return false;
    size_t count = 0;
    for (const Node* at = &value + 1; at != value.next(); at = at->next())
        ++count;
    if (!take_cells(count * place.element->cells)) return false;
    frames_.push_back({step, Kind::Array});
    size_t index = 0;
    for (const Node* at = &value + 1; at != value.next(); at = at->next())
        put_value(*place.element, at, {{}, index++});
    leave();
    for (const Slot& array : place.arrays)
        end_entries(*array.column);
    return true;
}

bool ValueColumns::put_entries(Place& place, const Node& value, Step step) {
    if (value.tag != Tag::Object || place.maps.empty()) return false;
    const std::vector<const Node*> keys = last_keys(value);
    if (!take_cells(keys.size() * (place.entry->cells + place.maps.size()))) return false;
    frames_.push_back({step, Kind::Map});
    for (const Node* key : keys) {
        for (const Slot& map : place.maps)
            push_bytes(map.column->children[0], key->text());
        text_bytes_ += key->size * place.maps.size();
        put_value(*place.entry, key + 1, {key->text()});
    }
    leave();
    for (const Slot& map : place.maps)
        end_entries(*map.column);
    return true;
}

// --- kafka_extra

void ValueColumns::leave() {
    if (opened_ == frames_.size()) {
        extra_ += frames_.back().kind == Kind::Array ? ']' : '}';
        --opened_;
    }
    frames_.pop_back();
}

/// An element keeps its index: nulls stand for those before it.
void ValueColumns::begin_extra(Frame& parent, Step step) {
    if (parent.written++ > 0) extra_ += ',';
    if (parent.kind != Kind::Array) {
        append_json_string(extra_, step.name);
        extra_ += ':';
    }
    for (; parent.kind == Kind::Array && parent.written <= step.index; ++parent.written)
        extra_ += "null,";
}

void ValueColumns::add_extra(Step step, const Node& value, bool is_misfit) {
    if (held_ > 0) return;
    for (; opened_ < frames_.size(); ++opened_) {
        if (opened_ > 0) begin_extra(frames_[opened_ - 1], frames_[opened_].step);
        extra_ += frames_[opened_].kind == Kind::Array ? '[' : '{';
    }
    begin_extra(frames_.back(), step);
    append_json(extra_, value);

    if (!is_misfit || misfit_paths_.size() == kMisfitPathsMax) return;
    std::string path;
    for (size_t i = 0; i < frames_.size() && path.size() <= kMisfitPathBytesMax; ++i) {
        if (frames_[i].kind != Kind::Struct) continue;
        if (i > 0) path += '.';
        const std::string_view name = i + 1 < frames_.size() ? frames_[i + 1].step.name : step.name;
        path += name.substr(0, kMisfitPathBytesMax + 1);
    }
    if (path.size() > kMisfitPathBytesMax)
        path = utf8_repaired(path.substr(0, kMisfitPathBytesMax));
    if (misfit_paths_.empty() || misfit_paths_.back() != path)
        misfit_paths_.push_back(std::move(path));
}

}  // namespace millrace::columns
