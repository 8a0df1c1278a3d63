// src/columns/inference.cc: each value that fits no column votes for a type.
#include "columns/inference.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "columns/change_events.h"
#include "columns/field_ids.h"
#include "columns/fit.h"
#include "columns/json_records.h"
#include "columns/scalars.h"
#include "millrace/base/text.h"
#include "millrace/columns/logical.h"
#include "millrace/columns/unchanged.h"

namespace millrace::columns {
namespace {

/// New fields that one inference considers. Further ones are left to the next.
constexpr size_t kCandidatesMax = 16'384;
constexpr size_t kLogicalTypesMax = 8;  // the same, for one field

/// A struct with so many members and leaf columns is taken to have data as its names. It gets no
/// further members, so that columns are left for other fields.
constexpr size_t kCrowdedMembers = 64;
constexpr size_t kCrowdedLeaves = 500;

/// What values vote for. The type with the most votes gets the field's name, and the earlier one
/// wins a tie.
enum Vote : uint8_t { ForObject, ForArray, ForText, ForNumber, ForBoolean, ForLogical, VoteCount };

/// Numbers, dates and UUIDs name no fields.
bool has_data_as_names(const Node& object) {
    constexpr size_t kUuidBytes = 36;
    return std::ranges::all_of(last_keys(object), [](const Node* key) {
        const std::string_view name = key->text();
        const bool may_be_data = name.size() == kUuidBytes || (!name.empty() && is_digit(name[0]));
        const char* const allowed =
            name.size() == kUuidBytes ? "0123456789-abcdefABCDEF" : "0123456789-.:";
        return may_be_data && name.find_first_not_of(allowed) == std::string_view::npos;
    });
}

/// A path in the records.
struct Candidate {
    std::vector<const Type*> leaves;  // of its columns that are not nested
    const Type* known_struct = nullptr;
    bool is_declared = false;
    size_t order = 0;  // of first appearance; 0: it has a column

    bool takes_members = false;
    std::map<std::string, std::unique_ptr<Candidate>, std::less<>> members;
    std::unique_ptr<Candidate> element;  // of an array
    std::unique_ptr<Candidate> entry;    // the value of a map

    std::array<uint64_t, VoteCount> votes{};
    std::vector<Type> logical;
    uint64_t plain_integers = 0;
    bool all_whole = true;
    size_t records = 0;
    size_t last_record = 0;
};

Type strict(Type type) {
    type.form = Form::Plain;
    return type;
}

Candidate& made(std::unique_ptr<Candidate>& candidate) {
    if (!candidate) candidate = std::make_unique<Candidate>();
    return *candidate;
}

void note_column(Candidate& candidate, const Type& type) {
    if (type.kind == Kind::Struct) {
        candidate.known_struct = &type;
        candidate.takes_members = true;
        for (const Field& field : type.children)
            note_column(made(candidate.members[field.source]), field.type);
    } else if (type.nested()) {
        note_column(made(type.kind == Kind::Map ? candidate.entry : candidate.element),
                    type.children.back().type);
    } else {
        candidate.leaves.push_back(&type);
    }
}

void note_declared(Candidate& parent, const std::vector<Field>& fields) {
    for (const Field& field : fields) {
        const auto found = parent.members.find(field.source);
        Candidate* candidate = found == parent.members.end() ? nullptr : found->second.get();
        for (const Type* type = &field.type; candidate != nullptr;) {
            candidate->is_declared = true;
            if (type->kind == Kind::Struct) note_declared(*candidate, type->children);
            if (type->kind <= Kind::Struct) break;
            candidate = (type->kind == Kind::Map ? candidate->entry : candidate->element).get();
            type = &type->children.back().type;
        }
    }
}

class Inference {
  public:
    Inference(const Schema& schema, const std::vector<Field>& declared)
        : leaves_left_(leaves_left(schema)) {
        for (const Field& field : schema.fields)
            if (!is_fixed(field)) note_column(made(top_.members[field.source]), field.type);
        note_declared(top_, declared);
    }

    void observe_record(const Node& object, bool finds_marks) {
        finds_marks_ = finds_marks;
        ++record_;
        observe_members(top_, object, 1);
    }

    /// If not all fields can have a column, the more frequent ones come first.
    std::vector<Field> decide() {
        std::vector<Field> all = decide_members(top_);
        if (leaf_records_.size() <= leaves_left_) return all;
        std::sort(leaf_records_.begin(), leaf_records_.end(), std::greater<>());
        records_min_ = leaf_records_[leaves_left_] + 1;
        std::vector<Field> frequent = decide_members(top_);
        if (frequent.empty()) return all;
        return frequent;
    }

  private:
    Column& emptied_scratch() {
        scratch_.length = 0;
        for (ColumnBuffer* buffer : {&scratch_.validity, &scratch_.offsets, &scratch_.values})
            buffer->truncate(0);
        return scratch_;
    }

    bool fits(const Type& type, const Node& value) {
        if (value.tag == Tag::Null || value.tag >= Tag::Object) return false;
        return push_if_fits(emptied_scratch(), type, value, Format::Json);
    }

    bool has_column_for(const Candidate& candidate, const Node& value) {
        return std::ranges::any_of(candidate.leaves,
                                   [&](const Type* type) { return fits(*type, value); });
    }

    void observe_members(Candidate& parent, const Node& object, size_t level) {
        for (const Node* key : last_keys(object)) {
            if (level == 1 && finds_marks_ && is_disguised_mark(key[1])) continue;
            auto found = parent.members.find(key->text());
            if (found == parent.members.end()) {
                // One struct must leave candidates to the others.
                const bool is_full = candidates_ == kCandidatesMax ||
                                     (&parent != &top_ && parent.members.size() >= kLeafColumnsMax);
                if (is_full || member_content(*key, level) != Content::Typed) continue;
                found = parent.members.emplace(key->text(), std::make_unique<Candidate>()).first;
                found->second->order = ++candidates_;
            }
            observe(*found->second, key[1], level);
        }
    }

    void observe(Candidate& candidate, const Node& value, size_t level) {
        switch (value.tag) {
            case Tag::Null: return;
            case Tag::Converted: return observe_converted(candidate, value, level);
            case Tag::Object: return observe_object(candidate, value, level);
            case Tag::Array:
                if (!vote(candidate, ForArray, value, level) && !candidate.element) return;
                for (const Node* at = &value + 1; at != value.next(); at = at->next())
                    observe(made(candidate.element), *at, level + 1);
                return;
            default: break;
        }
        if (has_column_for(candidate, value)) return;
        if (value.tag == Tag::Number || value.tag == Tag::Real)
            return observe_number(candidate, value, level);
        vote(candidate, value.tag == Tag::Text ? ForText : ForBoolean, value, level);
    }

    void observe_object(Candidate& candidate, const Node& value, size_t level) {
        const bool has_voted = vote(candidate, ForObject, value, level);
        if (has_voted && !candidate.takes_members && !candidate.entry) {
            candidate.takes_members = !has_data_as_names(value);
            if (!candidate.takes_members) made(candidate.entry);
        }
        if (candidate.takes_members) return observe_members(candidate, value, level + 1);
        if (!candidate.entry) return;
        for (const Node* key : last_keys(value))
            observe(*candidate.entry, key[1], level + 1);
    }

    /// A value that could not be converted does not decide its field's type.
    void observe_converted(Candidate& candidate, const Node& value, size_t level) {
        const Node& converted = value.converted();
        const auto takes_it = [&](const Type* type) {
            return push_meaning(emptied_scratch(), *type, converted);
        };
        if (converted.tag == Tag::Null || std::ranges::any_of(candidate.leaves, takes_it)) return;
        Type type =
            Logical{static_cast<Meaning>(value.precision), converted.precision, converted.scale}
                .column_type();
        if (type.form == Form::Unknown) type = strict(std::move(type));
        if (takes_it(&type) && vote(candidate, ForLogical, value, level) &&
            std::ranges::count(candidate.logical, type) == 0 &&
            candidate.logical.size() < kLogicalTypesMax) {
            candidate.logical.push_back(std::move(type));
        }
    }

    void observe_number(Candidate& candidate, const Node& value, size_t level) {
        const bool is_written = value.tag == Tag::Number;
        const bool fits_double = fits(double_, value);
        const bool is_plain = is_written && is_plain_integer(value.text());
        if (!fits_double && !(is_plain && fits(wide_integer_, value))) return;
        if (!vote(candidate, ForNumber, value, level)) return;
        candidate.all_whole = candidate.all_whole && is_written && whole(value.text());
        if (is_plain) ++candidate.plain_integers;
    }

    bool vote(Candidate& candidate, Vote vote, const Node& value, size_t level) const {
        const bool first_in_record = candidate.last_record != record_;
        if (candidate.is_declared) return false;
        if (first_in_record && candidate.records == kInferenceRecordsMax) return false;
        if (value_content(value, level) != Content::Typed) return false;
        if (first_in_record) ++candidate.records;
        candidate.last_record = record_;
        ++candidate.votes[vote];
        return true;
    }

    std::vector<Field> decide_members(const Candidate& parent) {
        std::vector<std::pair<const std::string*, const Candidate*>> members;
        members.reserve(parent.members.size());
        for (const auto& [source, member] : parent.members)
            members.emplace_back(&source, member.get());
        std::ranges::stable_sort(members, {}, [](const auto& one) { return one.second->order; });
        const Type* const known = parent.known_struct;
        size_t count = known != nullptr ? known->children.size() : 0;
        size_t leaves = known != nullptr ? count_leaves(*known) : 0;
        std::vector<Field> fields;
        for (const auto& [source, member] : members) {
            const bool is_crowded =
                &parent != &top_ && count >= kCrowdedMembers && leaves >= kCrowdedLeaves;
            if (is_crowded && member->order > 0) break;
            for (Type& type : decide_types(*member)) {
                count += member->order > 0 ? 1 : 0;
                leaves += count_leaves(type);
                fields.push_back(Field::wanted(*source, std::move(type)));
            }
        }
        return fields;
    }

    /// Only those with a new leaf.
    std::vector<Type> decide_types(const Candidate& candidate) {
        std::array<Vote, VoteCount> ranked = {ForObject, ForArray,   ForText,
                                              ForNumber, ForBoolean, ForLogical};
        std::ranges::stable_sort(ranked, std::greater<>(),
                                 [&](Vote vote) { return candidate.votes[vote]; });
        std::vector<Type> types;
        for (const Vote vote : ranked) {
            if (vote == ForObject && candidate.takes_members) {
                std::vector<Field> members = decide_members(candidate);
                if (!members.empty()) types.push_back(Type::struct_of(std::move(members)));
            } else if (vote == ForObject || vote == ForArray) {
                const auto& inner = vote == ForObject ? candidate.entry : candidate.element;
                for (Type& type : inner ? decide_types(*inner) : std::vector<Type>())
                    types.push_back(
                        (vote == ForObject ? Type::map_of : Type::array_of)(std::move(type)));
            } else if (candidate.votes[vote] > 0 && candidate.records >= records_min_) {
                leaf_records_.push_back(candidate.records);
                if (vote == ForLogical) {
                    types.insert(types.end(), candidate.logical.begin(), candidate.logical.end());
                } else {
                    types.push_back(vote == ForNumber
                                        ? number_type(candidate)
                                        : Type::of(vote == ForText ? Kind::String : Kind::Boolean));
                }
            }
        }
        return types;
    }

    Type number_type(const Candidate& candidate) const {
        const uint64_t numbers = candidate.votes[ForNumber];
        // A producer that writes 10.0 has a floating-point field, and will write 10.5 next.
        if (candidate.all_whole && candidate.plain_integers * 2 >= numbers)
            return Type::of(Kind::Long);
        const bool all_plain = candidate.plain_integers == numbers;
        return all_plain ? wide_integer_ : double_;
    }

    const Type double_ = Type::of(Kind::Double);
    const Type wide_integer_ = strict(Type::decimal(kDecimalDigitsMax, 0));
    Column scratch_;
    Candidate top_;
    size_t leaves_left_;
    size_t record_ = 0;
    bool finds_marks_ = false;
    size_t candidates_ = 0;
    size_t records_min_ = 0;
    std::vector<size_t> leaf_records_;  // for each new leaf, the records that have it
};

}  // namespace

void keep_last_keys(std::vector<const Node*>& keys) {
    if (keys.size() < 2) return;
    std::sort(keys.begin(), keys.end(), [](const Node* a, const Node* b) {
        if (a->size != b->size) return a->size < b->size;
        const int order = a->text().compare(b->text());
        return order != 0 ? order < 0 : a > b;
    });
    keys.erase(std::unique(keys.begin(), keys.end(),
                           [](const Node* a, const Node* b) { return a->text() == b->text(); }),
               keys.end());
    std::sort(keys.begin(), keys.end(), [](const Node* a, const Node* b) { return a < b; });
}

std::vector<const Node*> last_keys(const Node& object) {
    std::vector<const Node*> keys;
    keys.reserve(std::min<size_t>(object.size / 2, 64));
    for (const Node* key = &object + 1; key != object.next(); key = key[1].next())
        keys.push_back(key);
    keep_last_keys(keys);
    return keys;
}

Content value_content(const Node& value, size_t level) {
    if (value.tag == Tag::Null) return Content::Empty;
    if (value.tag < Tag::Object || value.tag == Tag::Converted)
        return level <= kLevelsMax ? Content::Typed : Content::BeyondLimits;
    Content most = Content::Empty;
    if (value.tag == Tag::Object) {
        for (const Node* key : last_keys(value))
            if (most != Content::Typed) most = std::max(most, member_content(*key, level + 1));
        return most;
    }
    for (const Node* at = &value + 1; at != value.next() && most != Content::Typed; at = at->next())
        most = std::max(most, value_content(*at, level + 1));
    return most;
}

Content member_content(const Node& key, size_t level) {
    const Content content = value_content(*(&key + 1), level);
    return key.size > kSourceNameBytesMax ? std::min(content, Content::BeyondLimits) : content;
}

std::vector<Field> infer_columns(const Schema& schema, const std::vector<Field>& declared,
                                 std::span<const Record> records, Mode mode) {
    Inference inference(schema, declared);
    JsonRecord value;
    for (const Record& record : records) {
        if (!record.value || !value.parse(record.value->text()).ok()) continue;
        const Node* object = &value.root();
        if (mode == Mode::Debezium) {
            const Result<ChangeEvent> event = read_change_event(connect_payload(*object));
            object = event.ok() ? event->after : nullptr;
        } else if (mode == Mode::Upsert) {
            object = read_upsert(*object, schema.is_decoding).after;
        }
        if (object != nullptr && object->tag == Tag::Object)
            inference.observe_record(*object, mode != Mode::Append);
    }
    return inference.decide();
}

}  // namespace millrace::columns
