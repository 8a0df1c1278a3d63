// src/columns/inference.cc: each value of a new field votes for a type.
#include "columns/inference.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "columns/field_ids.h"
#include "columns/scalars.h"

namespace millrace::columns {
namespace {

/// New fields that one inference considers. Further ones are left to the next.
constexpr size_t kCandidatesMax = 16'384;

/// What values vote for. The earlier one wins a tie.
constexpr std::array<Tag, 5> kVotedTags = {Tag::Object, Tag::Array, Tag::Text, Tag::Number,
                                           Tag::Boolean};

Content value_content(const Node& value, size_t level) {
    if (value.tag == Tag::Null) return Content::Empty;
    if (value.tag < Tag::Object)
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

/// A path in the records.
struct Candidate {
    const Type* known = nullptr;  // its column's type, if it has one
    size_t order = 0;             // of first appearance
    std::map<std::string, std::unique_ptr<Candidate>, std::less<>> members;
    std::unique_ptr<Candidate> element;  // of an array, or the value of a map

    std::array<uint64_t, kVotedTags.size()> votes{};
    uint64_t plain_integers = 0;
    bool all_whole = true;
    size_t records = 0;
    size_t last_record = 0;
};

std::unique_ptr<Candidate> known_candidate(const Type& type) {
    auto candidate = std::make_unique<Candidate>();
    candidate->known = &type;
    if (type.kind == Kind::Struct) {
        for (const Field& field : type.children)
            candidate->members.emplace(field.source, known_candidate(field.type));
    } else if (type.nested()) {
        candidate->element = known_candidate(type.children.back().type);
    }
    return candidate;
}

class Inference {
  public:
    explicit Inference(const Schema& schema) : leaves_left_(leaves_left(schema)) {
        for (const Field& field : schema.fields)
            if (!is_fixed(field)) top_.members.emplace(field.source, known_candidate(field.type));
    }

    void observe_record(const Node& object) {
        ++record_;
        observe_members(top_, object, 1);
    }

    /// If not all fields can have a column, the more frequent ones come first. So an object whose
    /// keys are data does not take the columns of the fields after it.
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
    void observe_members(Candidate& parent, const Node& object, size_t level) {
        for (const Node* key : last_keys(object)) {
            auto found = parent.members.find(key->text());
            if (found == parent.members.end()) {
                if (candidates_ == kCandidatesMax || member_content(*key, level) != Content::Typed)
                    continue;
                found = parent.members.emplace(key->text(), std::make_unique<Candidate>()).first;
                found->second->order = ++candidates_;
            }
            observe(*found->second, key[1], level);
        }
    }

    void observe(Candidate& candidate, const Node& value, size_t level) {
        const Type* known = candidate.known;
        if (known == nullptr && !vote(candidate, value, level)) return;
        const auto may_be = [&](Kind kind) { return known == nullptr || known->kind == kind; };
        if (value.tag == Tag::Array && may_be(Kind::Array)) {
            if (!candidate.element) candidate.element = std::make_unique<Candidate>();
            for (const Node* at = &value + 1; at != value.next(); at = at->next())
                observe(*candidate.element, *at, level + 1);
        } else if (value.tag == Tag::Object && may_be(Kind::Struct)) {
            observe_members(candidate, value, level + 1);
        } else if (value.tag == Tag::Object && may_be(Kind::Map)) {
            for (const Node* key : last_keys(value))
                observe(*candidate.element, key[1], level + 1);
        }
    }

    bool vote(Candidate& candidate, const Node& value, size_t level) const {
        const bool first_in_record = candidate.last_record != record_;
        if (first_in_record && candidate.records == kInferenceRecordsMax) return false;
        if (value_content(value, level) != Content::Typed) return false;
        if (first_in_record) ++candidate.records;
        candidate.last_record = record_;
        for (size_t i = 0; i < kVotedTags.size(); ++i)
            if (kVotedTags[i] == value.tag) ++candidate.votes[i];
        if (value.tag == Tag::Number) {
            candidate.all_whole = candidate.all_whole && whole(value.text()).has_value();
            if (is_plain_integer(value.text())) ++candidate.plain_integers;
        }
        return true;
    }

    std::vector<Field> decide_members(const Candidate& parent) {
        std::vector<std::pair<const std::string*, const Candidate*>> members;
        members.reserve(parent.members.size());
        for (const auto& [source, member] : parent.members)
            members.emplace_back(&source, member.get());
        std::stable_sort(members.begin(), members.end(), [](const auto& a, const auto& b) {
            return a.second->order < b.second->order;
        });
        std::vector<Field> fields;
        for (const auto& [source, member] : members)
            if (std::optional<Type> type = decide_type(*member))
                fields.push_back(Field::wanted(*source, std::move(*type)));
        return fields;
    }

    /// Nothing, if there is no new leaf at or below the candidate.
    std::optional<Type> decide_type(const Candidate& candidate) {
        const std::optional<Kind> kind =
            candidate.known != nullptr ? candidate.known->kind : majority(candidate);
        if (kind == Kind::Struct) {
            std::vector<Field> members = decide_members(candidate);
            if (members.empty()) return {};
            return Type::struct_of(std::move(members));
        }
        if (kind == Kind::Array || kind == Kind::Map) {
            std::optional<Type> inner = decide_type(*candidate.element);
            if (!inner) return {};
            if (kind == Kind::Map) return Type::map_of(std::move(*inner));
            return Type::array_of(std::move(*inner));
        }
        if (!kind || candidate.known != nullptr || candidate.records < records_min_) return {};
        leaf_records_.push_back(candidate.records);
        return Type::of(*kind);
    }

    static std::optional<Kind> majority(const Candidate& candidate) {
        const auto most = std::max_element(candidate.votes.begin(), candidate.votes.end());
        if (*most == 0) return {};
        switch (kVotedTags[static_cast<size_t>(most - candidate.votes.begin())]) {
            case Tag::Object: return Kind::Struct;
            case Tag::Array: return Kind::Array;
            case Tag::Text: return Kind::String;
            case Tag::Boolean: return Kind::Boolean;
            default: break;
        }
        // A producer that writes 10.0 has a floating-point field, and will write 10.5 next.
        return candidate.all_whole && candidate.plain_integers * 2 >= *most ? Kind::Long
                                                                            : Kind::Double;
    }

    Candidate top_;
    size_t leaves_left_;
    size_t record_ = 0;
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

Content member_content(const Node& key, size_t level) {
    const Content content = value_content(*(&key + 1), level);
    return key.size > kSourceNameBytesMax ? std::min(content, Content::BeyondLimits) : content;
}

std::vector<Field> infer_columns(const Schema& schema, std::span<const Record> records) {
    Inference inference(schema);
    Value value;
    for (const Record& record : records) {
        if (!record.value || !value.parse_json(record.value->text()).ok()) continue;
        if (value.root().tag == Tag::Object) inference.observe_record(value.root());
    }
    return inference.decide();
}

}  // namespace millrace::columns
