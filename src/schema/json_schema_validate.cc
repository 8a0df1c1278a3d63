// src/schema/json_schema_validate.cc: whether a JSON Schema accepts a value.
//
// `format`, dynamic references and patterns that RE2 does not support are not checked.
#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "schema/json_schema.h"
#include "schema/payload_encoding.h"

namespace millrace::schema {
namespace {

bool is_equal_json(const Node* one, const Node* other) {
    if (one->tag != other->tag) return false;
    if (one->tag == Tag::Array)
        return std::ranges::equal(elements_of(one), elements_of(other), is_equal_json);
    const auto is_equal_member = [](const auto& a, const auto& b) {
        return a.first == b.first && is_equal_json(a.second, b.second);
    };
    return std::ranges::equal(members_by_name(one), members_by_name(other), is_equal_member) &&
           text_of(one) == text_of(other) && number_of(one) == number_of(other) &&
           is_true(one) == is_true(other);
}

class JsonValidation {
  public:
    JsonValidation(const JsonSchemaGraph& graph, JsonPatterns& patterns)
        : graph_(graph), patterns_(patterns) {}

    Status run(const Node& value) {
        const bool ok = accepts(graph_.root, value);
        if (steps_ > kCompareStepsMax)
            return {Errc::InvalidInput, "it is too complex to check against the schema"};
        return ok ? Status() : mismatch_.status();
    }

  private:
    /// The members or elements of the value that a keyword has looked at.
    using Evaluated = std::set<const Node*>;

    bool accepts(const Node* schema, const Node& value) {
        Evaluated evaluated;
        return accepts(schema, value, evaluated);
    }

    /// Adds to `outer` only if it succeeds.
    bool accepts(const Node* schema, const Node& value, Evaluated& outer) {
        if (schema == nullptr) return true;
        if (depth_ > 3 * kDepthMax) steps_ = kCompareStepsMax;
        if (++steps_ > kCompareStepsMax) return false;
        ++depth_;
        Evaluated own;
        const bool ok = by_value(schema, value) && by_parts(schema, value, own) &&
                        (value.tag != Tag::Array || by_elements(schema, value, own)) &&
                        (value.tag != Tag::Object || by_members(schema, value, own));
        --depth_;
        if (ok) outer.merge(own);
        return ok;
    }

    bool breaks(std::string_view keyword) {
        return mismatch_.is(fmt::format("breaks the schema's {}", keyword));
    }

    /// The keywords min`noun` and max`noun`.
    bool is_within(const Node* schema, std::string_view noun, long double value) {
        const std::string least = fmt::format("min{}", noun);
        const std::string most = fmt::format("max{}", noun);
        if (value < number_of(member_of(schema, least)).value_or(value)) return breaks(least);
        return value <= number_of(member_of(schema, most)).value_or(value) || breaks(most);
    }

    bool by_value(const Node* schema, const Node& value) {
        if (value.tag == Tag::Real) return mismatch_.is("is not a number of JSON");
        if (has_tag(schema, Tag::Boolean)) return is_true(schema) || mismatch_.is("is not allowed");
        const auto is_it = [&](const Node* other) { return is_equal_json(other, &value); };
        const Node* listed = member_of(schema, "enum");
        if (listed != nullptr && std::ranges::none_of(elements_of(listed), is_it))
            return breaks("enum");
        if (const Node* only = member_of(schema, "const"); only != nullptr && !is_it(only))
            return breaks("const");
        if ((allowed_kinds(schema) & kind_bit(kind_of_value(&value))) == 0) return breaks("type");
        if (const auto number = number_of(&value)) return by_number(schema, *number);
        if (value.tag != Tag::Text) return true;
        const Node* pattern = member_of(schema, "pattern");
        if (pattern != nullptr &&
            !patterns_.is_found(text_of(pattern), value.text()).value_or(true))
            return breaks("pattern");
        const auto begins_character = [](char c) { return (c & 0xC0) != 0x80; };
        return is_within(schema, "Length", std::ranges::count_if(value.text(), begins_character));
    }

    bool by_number(const Node* schema, long double number) {
        for (const bool lower : {true, false}) {
            const char* keyword = lower ? "exclusiveMinimum" : "exclusiveMaximum";
            const Node* bound = member_of(schema, keyword);
            if (is_true(bound))
                bound = member_of(schema, lower ? "minimum" : "maximum");  // draft 4
            const auto limit = number_of(bound);
            if (limit && (lower ? number <= *limit : number >= *limit)) return breaks(keyword);
        }
        if (const auto step = number_of(member_of(schema, "multipleOf")); step && *step > 0) {
            constexpr long double kRounding = 1e-17L;  // 0.3 is a multiple of 0.1
            const long double times = number / *step;
            if (std::abs(times - std::round(times)) > kRounding * std::abs(times))
                return breaks("multipleOf");
        }
        return is_within(schema, "imum", number);
    }

    /// The keywords whose schemas apply to the same value.
    bool by_parts(const Node* schema, const Node& value, Evaluated& own) {
        const auto passes = [&](const Node* part) { return accepts(part, value, own); };
        if (!passes(graph_.target(schema))) return false;
        if (!std::ranges::all_of(elements_of(member_of(schema, "allOf")), passes)) return false;
        for (const std::string_view keyword : {"anyOf", "oneOf"}) {
            const Node* branches = member_of(schema, keyword);
            const auto passed = std::ranges::count_if(elements_of(branches), passes);
            if (branches != nullptr && (passed == 0 || (passed > 1 && keyword == "oneOf")))
                return breaks(keyword);
        }
        if (const Node* part = member_of(schema, "not"); part != nullptr && accepts(part, value))
            return breaks("not");
        const Node* condition = member_of(schema, "if");
        return condition == nullptr ||
               passes(member_of(schema, passes(condition) ? "then" : "else"));
    }

    bool by_elements(const Node* schema, const Node& value, Evaluated& own) {
        const std::vector<const Node*> elements = elements_of(&value);
        const std::vector<const Node*> items = item_schemas_of(schema);
        const Node* wanted = member_of(schema, "contains");
        std::set<std::string> texts;
        long double contained = 0;
        for (size_t i = 0; i < elements.size(); ++i) {
            const Node* element = elements[i];
            if (wanted != nullptr && accepts(wanted, *element)) {
                ++contained;
                own.insert(element);
            }
            const Node* item = items[std::min(i, items.size() - 1)];
            if (item == nullptr && !own.contains(element))
                item = member_of(schema, "unevaluatedItems");
            if (!accepts(item, *element)) return mismatch_.in(i);
            if (item != nullptr) own.insert(element);
            if (!is_true(member_of(schema, "uniqueItems"))) continue;
            std::string text;
            append_compact(text, *element, true);
            if (!texts.insert(std::move(text)).second) return breaks("uniqueItems");
        }
        if (wanted != nullptr && contained == 0 && member_of(schema, "minContains") == nullptr)
            return breaks("contains");
        return (wanted == nullptr || is_within(schema, "Contains", contained)) &&
               is_within(schema, "Items", elements.size());
    }

    bool has_members(const Node& value, const Node* names) {
        for (const Node* name : elements_of(names)) {
            if (value.member(text_of(name)) != nullptr) continue;
            mismatch_.is("is missing");
            return mismatch_.in(text_of(name));
        }
        return true;
    }

    bool by_members(const Node* schema, const Node& value, Evaluated& own) {
        if (!has_members(value, member_of(schema, "required"))) return false;
        for (const char* keyword : {"dependencies", "dependentRequired", "dependentSchemas"}) {
            for (const auto& [name, needs] : members_of(member_of(schema, keyword))) {
                if (value.member(name) == nullptr) continue;
                if (!(needs->tag == Tag::Array ? has_members(value, needs)
                                               : accepts(needs, value, own))) {
                    return false;
                }
            }
        }
        const std::vector<JsonMember> members = members_of(&value);
        for (const JsonMember& member : members) {
            if (!by_member(schema, member, own)) return mismatch_.in(member.name);
        }
        return is_within(schema, "Properties", members.size());
    }

    bool by_member(const Node* schema, const JsonMember& member, Evaluated& own) {
        const Node& name = member.value[-1];
        if (!accepts(member_of(schema, "propertyNames"), name)) return breaks("propertyNames");
        std::vector<const Node*> schemas;
        if (const Node* listed = member_of(member_of(schema, "properties"), member.name))
            schemas.push_back(listed);
        for (const auto& [pattern, one] : members_of(member_of(schema, "patternProperties"))) {
            const std::optional<bool> is_found = patterns_.is_found(pattern, member.name);
            if (is_found.value_or(true)) schemas.push_back(is_found ? one : nullptr);
        }
        const Node* others = member_of(schema, "additionalProperties");
        if (others == nullptr && !own.contains(member.value))
            others = member_of(schema, "unevaluatedProperties");
        if (schemas.empty() && others != nullptr) schemas.push_back(others);
        if (!schemas.empty()) own.insert(member.value);
        return std::ranges::all_of(schemas,
                                   [&](const Node* one) { return accepts(one, *member.value); });
    }

    const JsonSchemaGraph& graph_;
    JsonPatterns& patterns_;
    Mismatch mismatch_;
    size_t steps_ = 0;
    size_t depth_ = 0;
};

}  // namespace

Status validate_json(const JsonSchemaGraph& graph, JsonPatterns& patterns, const Node& value) {
    return JsonValidation(graph, patterns).run(value);
}

}  // namespace millrace::schema
