// src/columns/source_forms.cc: writes and compares forms, such as {"id":"long","tags":"[string"}.
#include "columns/source_forms.h"

#include <algorithm>
#include <optional>
#include <set>
#include <unordered_map>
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
constexpr std::string_view kDeclaredTime = "time/";
constexpr std::string_view kTextKey = "text";

constexpr char kSourceNameMark = '@';
constexpr std::string_view kZonedTimestamp = "ZonedTimestamp";
constexpr std::string_view kFinerTimestamps[] = {"Timestamp", "MicroTimestamp", "NanoTimestamp"};

/// The members of a struct are left out: an event has all of its value, or none. A declared column
/// takes a time of day in any unit, so no unit is wider there.
std::string form_of_type(const Type& type, bool is_declared) {
    if (type.kind == Kind::Struct) return "struct";
    if (type.nested()) {
        return (type.kind == Kind::Map ? "{" : "[") +
               form_of_type(type.children.back().type, is_declared);
    }
    const int unit = unit_digits(type.form);
    if (unit > 0 && is_declared) return std::string(kDeclaredTime) + std::to_string(unit);
    std::string form = type.form == Form::Digits ? std::string(kDigitsForm) : type_name(type);
    if (unit > 0) return form + "/" + std::to_string(unit);
    if (type.source_name.empty() || type.kind == Kind::Decimal) return form;
    return form + kSourceNameMark + type.source_name.substr(type.source_name.rfind('.') + 1);
}

/// Cuts the source's name off the form.
std::string_view take_source_name(std::string_view& form) {
    const size_t mark = form.find(kSourceNameMark);
    if (mark == std::string_view::npos) return {};
    return std::exchange(form, form.substr(0, mark)).substr(mark + 1);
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
    // Only table.schema has changed.
    if ((older.starts_with(kDeclaredTime) || newer.starts_with(kDeclaredTime)) &&
        older.find('/') != std::string_view::npos && newer.ends_with(older.substr(older.find('/'))))
        return true;
    const std::string_view old_name = take_source_name(older);
    const std::string_view name = take_source_name(newer);
    if (older == newer) {
        const auto rank = [](std::string_view one) {
            return std::ranges::find(kFinerTimestamps, one);
        };
        return name.empty() ||
               (rank(old_name) < rank(name) && rank(name) != std::end(kFinerTimestamps));
    }
    // The source converts with the time zone of a session.
    if (name == kZonedTimestamp) return false;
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
    // Java writes a whole double as 1.0.
    if (tag == Tag::Real || (tag == Tag::Number && as_produced(*node).text().find_first_of(".eE") !=
                                                       std::string_view::npos))
        return "real";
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

/// The fields of a form, in their order. Something that is no form has none, and is not valid.
class FormFields {
  public:
    struct Member {
        std::string_view name;
        std::string_view type;
    };

    explicit FormFields(std::string_view form)
        : is_valid_(parsed_.parse_json(form).ok() && parsed_.root().tag == Tag::Object) {
        if (!is_valid_) return;
        for (const Node* name : last_keys(parsed_.root())) {
            places_.emplace(name->text(), all_.size());
            all_.push_back({name->text(), name[1].tag == Tag::Text ? name[1].text() : ""});
        }
    }
    bool is_valid() const { return is_valid_; }
    const std::vector<Member>& all() const { return all_; }
    std::optional<size_t> place_of(std::string_view name) const {
        const auto found = places_.find(name);
        return found == places_.end() ? std::nullopt : std::optional(found->second);
    }

  private:
    Value parsed_;
    bool is_valid_;
    std::vector<Member> all_;
    std::unordered_map<std::string_view, size_t> places_;
};

}  // namespace

void SourceForms::note(Sign sign, Last& last, std::string_view form, int64_t time) {
    if (last.time == nullptr || last.form != form)
        last = {std::string(form), &evidence_.note(sign, form, time)};
    *last.time = std::max(*last.time, time);
}

void SourceForms::use_fields(const std::vector<Field>& fields) {
    typed_.clear();
    for (const Field& field : fields) {
        const bool is_declared = std::ranges::count(declared_, field.source, &Field::source) > 0;
        append_form_member(typed_, field.source, form_of_type(field.type, is_declared));
    }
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
    if (std::exchange(is_in_snapshot_, false))
        note(Sign::SnapshotKeyForm, snapshot_key_, form, time);
}

void SourceForms::note_displaced(const std::vector<std::string_view>& fields, int64_t time) {
    for (const std::string_view field : fields)
        evidence_.note(Sign::Displaced, field, time);
}

void SourceForms::note_snapshot(std::string_view part, const Evidence* known,
                                const Record& record) {
    const int64_t time = record.timestamp.value;
    is_in_snapshot_ = !part.empty() && part != "false" && part != "incremental";
    note_clock(known, record);
    if (is_in_snapshot_) note_snapshot_row(part, known, record);
    if (!is_in_snapshot_ || part.starts_with("last")) {
        previous_ = {record.partition, time};
        note(Sign::Streamed, streamed_, {}, time);
    }
}

/// An event after a step back of the producer's clock looks older than those before it.
void SourceForms::note_clock(const Evidence* known, const Record& record) {
    const int64_t time = record.timestamp.value;
    if (!newest_ || newest_->first != record.partition) {
        const std::optional<int64_t> stored =
            known != nullptr
                ? std::max(known->time_of(Sign::Streamed), known->time_of(Sign::SnapshotRow))
                : std::nullopt;
        newest_ = {record.partition, stored.value_or(time)};
    }
    if (time < newest_->second) note(Sign::SnapshotUncertain, uncertain_, {}, newest_->second);
    newest_->second = std::max(newest_->second, time);
}

/// A record can come twice: from the producer, after Stop::NeedsColumns, and in a new capture.
void SourceForms::note_snapshot_row(std::string_view part, const Evidence* known,
                                    const Record& record) {
    const int64_t time = record.timestamp.value;
    const auto latest = [&](Sign sign) {
        return known != nullptr ? std::max(known->time_of(sign), evidence_.time_of(sign))
                                : std::nullopt;
    };
    // Compaction may have removed the row that is marked as the first.
    const std::optional<int64_t> before = previous_ && previous_->first == record.partition
                                              ? previous_->second
                                          : known != nullptr ? known->time_of(Sign::Streamed)
                                                             : std::nullopt;
    if (before && *before < time) evidence_.note(Sign::BeforeSnapshot, {}, *before);
    previous_.reset();

    // A broker gives a repeated record a new time, and does not keep the order across partitions.
    if (record.has_append_time) note(Sign::SnapshotUncertain, uncertain_, {}, time);
    if (part.starts_with("first")) evidence_.note(Sign::SnapshotBegan, {}, time);
    if (!part.starts_with("last")) {
        if (before == time) note(Sign::SnapshotUncertain, uncertain_, {}, time);
        return note(Sign::SnapshotRow, snapshot_row_, {}, time);
    }

    // The only row of a snapshot is marked as its last.
    const std::optional<int64_t> ended = latest(Sign::SnapshotEnded);
    if (known != nullptr && !record.has_append_time && latest(Sign::SnapshotRow) <= ended &&
        ended < time) {
        evidence_.note(Sign::SnapshotBegan, {}, time);
        // Release 1.0.0 may have captured its other rows.
        if (!before) note(Sign::SnapshotUncertain, uncertain_, {}, time);
    }
    evidence_.note(Sign::SnapshotEnded, {}, time);
}

std::vector<std::string> changed_fields(std::string_view older, std::string_view newer) {
    const FormFields before(older);
    const FormFields after(newer);
    std::vector<std::string> names;
    if (!before.is_valid()) return names;
    for (const FormFields::Member& field : after.all()) {
        const std::optional<size_t> place = before.place_of(field.name);
        if (!place || !keeps_values(before.all()[*place].type, field.type))
            names.emplace_back(field.name);
    }
    return names;
}

std::vector<std::string> retyped_fields(std::string_view older, std::string_view newer) {
    const FormFields before(older);
    const FormFields after(newer);
    std::vector<std::string> names;
    for (const FormFields::Member& field : after.all()) {
        const std::optional<size_t> place = before.place_of(field.name);
        if (place && before.all()[*place].type != field.type) names.emplace_back(field.name);
    }
    return names;
}

std::vector<std::string> replaced_fields(std::string_view older, std::string_view newer) {
    const FormFields before(older);
    const FormFields after(newer);
    const std::vector<FormFields::Member>& fields = after.all();
    std::set<std::string_view> found;
    size_t next = 0;  // the place after the last field that is still there
    for (const FormFields::Member& old : before.all()) {
        if (const std::optional<size_t> place = after.place_of(old.name)) {
            if (*place < next) found.insert({old.name, fields[next - 1].name});
            next = *place + 1;
            continue;
        }
        for (size_t at = next == 0 ? 0 : next - 1; at <= next && at < fields.size(); ++at)
            if (fields[at].type == old.type) found.insert(fields[at].name);
    }
    return {found.begin(), found.end()};
}

}  // namespace millrace::columns
