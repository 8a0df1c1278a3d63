// src/schema/json_schema_same.cc: whether two JSON Schemas differ only in annotations.
#include <algorithm>
#include <set>

#include "schema/json_schema.h"

namespace millrace::schema {
namespace {

bool limits_values(std::string_view keyword) {
    constexpr std::string_view kOfOtherShape[] = {
        "type",        "const",       "exclusiveMinimum",  "exclusiveMaximum", "uniqueItems",
        "minContains", "maxContains", "dependentRequired", "$dynamicRef",      "$recursiveRef"};
    if (keyword == "format" || keyword == "definitions" || keyword == "$defs") return false;
    return keyword_shape(keyword) != KeywordShape::Other ||
           std::ranges::count(kOfOtherShape, keyword) > 0;
}

std::map<std::string_view, const Node*> limiting_keywords(const Node* schema) {
    auto keywords = members_by_name(schema);
    std::erase_if(keywords, [](const auto& one) { return !limits_values(one.first); });
    return keywords;
}

bool is_same_json(const Node& one, const Node& other) {
    std::string texts[2];
    append_compact(texts[0], one, true);
    append_compact(texts[1], other, true);
    return texts[0] == texts[1];
}

using NodePairs = std::vector<std::pair<const Node*, const Node*>>;

bool pair_members(const std::map<std::string_view, const Node*>& one,
                  const std::map<std::string_view, const Node*>& other, NodePairs& pairs) {
    return std::ranges::equal(one, other, [&](const auto& a, const auto& b) {
        pairs.emplace_back(a.second, b.second);
        return a.first == b.first;
    });
}

bool pair_values(KeywordShape shape, const Node* one, const Node* other, NodePairs& pairs) {
    if (shape > KeywordShape::Named || one->tag != other->tag) return is_same_json(*one, *other);
    if (one->tag == Tag::Array) {
        return std::ranges::equal(elements_of(one), elements_of(other), [&](auto* a, auto* b) {
            pairs.emplace_back(a, b);
            return true;
        });
    }
    if (shape == KeywordShape::Named)
        return pair_members(members_by_name(one), members_by_name(other), pairs);
    pairs.emplace_back(one, other);
    return true;
}

}  // namespace

bool JsonSameness::split(const Pair& pair, std::vector<Pair>& inner) {
    const auto [one, other] = pair;
    if (one == nullptr || other == nullptr) return one == other;
    if (one->tag != Tag::Object || other->tag != Tag::Object) return is_same_json(*one, *other);
    const auto is_same_keyword = [&](const auto& a, const auto& b) {
        ++steps_;
        if (a.first != b.first) return false;
        if (a.first == "$ref" && one_.target(one) != nullptr) {
            inner.emplace_back(one_.target(one), other_.target(other));
            return true;
        }
        // These may lead to any schema of the document.
        if (a.first == "$dynamicRef" || a.first == "$recursiveRef") {
            inner.emplace_back(one_.root, other_.root);
            if (!pair_members(members_by_name(member_of(one_.root, "$defs")),
                              members_by_name(member_of(other_.root, "$defs")), inner)) {
                return false;
            }
        }
        return pair_values(keyword_shape(a.first), a.second, b.second, inner);
    };
    return std::ranges::equal(limiting_keywords(one), limiting_keywords(other), is_same_keyword);
}

bool JsonSameness::holds(const Node* of_one, const Node* of_other) {
    struct Visit {
        Pair pair;
        size_t parent;
    };
    std::vector<Visit> visits{{{of_one, of_other}, 0}};
    std::set<Pair> seen{visits[0].pair};
    std::vector<Pair> inner;
    for (size_t i = 0; i < visits.size(); ++i) {
        const auto known = known_.find(visits[i].pair);
        inner.clear();
        if (++steps_ > kCompareStepsMax) return false;
        if (known != known_.end() ? !known->second : !split(visits[i].pair, inner)) {
            for (size_t at = i; at != 0; at = visits[at].parent)
                known_[visits[at].pair] = false;
            return known_[visits[0].pair] = false;
        }
        for (const Pair& pair : inner) {
            if (seen.insert(pair).second) visits.push_back({pair, i});
        }
    }
    for (const Visit& visit : visits)
        known_[visit.pair] = true;
    return true;
}

}  // namespace millrace::schema
