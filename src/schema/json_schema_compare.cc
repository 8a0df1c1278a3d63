// src/schema/json_schema_compare.cc: whether one JSON Schema accepts every value that another does.
//
// The question is asked for each kind of value by itself. What cannot be shown counts as
// incompatible. One exception: a reader's oneOf is taken for anyOf, as other registries do.
#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>
#include <tuple>

#include "schema/json_schema.h"

namespace millrace::schema {
namespace {

/// The first reason why the reader may refuse a value. Empty: there is none.
using Refusal = std::string;

/// Keywords of the reader that are accepted only if the writer has the same.
constexpr std::string_view kOpaqueKeywords[] = {"not",
                                                "if",
                                                "then",
                                                "else",
                                                "contains",
                                                "minContains",
                                                "maxContains",
                                                "propertyNames",
                                                "dependencies",
                                                "pattern",
                                                "dependentRequired",
                                                "dependentSchemas"};
/// These depend on all keywords around them, so the whole schema must be the same.
constexpr std::string_view kContextKeywords[] = {"unevaluatedProperties", "unevaluatedItems",
                                                 "$dynamicRef", "$recursiveRef"};

/// As a lower bound; an upper one is negated. Of two equal values the exclusive one is higher.
using JsonBound = std::pair<long double, bool>;

JsonBound json_bound(const Node* schema, std::string_view keyword, std::string_view exclusive) {
    const long double sign = keyword.starts_with("min") ? 1 : -1;
    const bool is_count = exclusive.empty();
    JsonBound bound{is_count && sign > 0 ? 0 : -std::numeric_limits<long double>::infinity(),
                    false};
    const Node* strict = is_count ? nullptr : member_of(schema, exclusive);
    if (const auto value = number_of(member_of(schema, keyword)))
        bound = {sign * *value, is_true(strict)};  // a boolean in draft 4
    if (const auto value = number_of(strict)) bound = std::max(bound, {sign * *value, true});
    return bound;
}

Refusal json_bounds_refusal(const Node* reader, const Node* writer, JsonKind kind) {
    const bool is_number = kind == JsonKind::Integer || kind == JsonKind::Fraction;
    if (kind <= JsonKind::Boolean) return {};
    const std::string_view noun = is_number                  ? "imum"
                                  : kind == JsonKind::String ? "Length"
                                  : kind == JsonKind::Array  ? "Items"
                                                             : "Properties";
    for (const bool lower : {true, false}) {
        const std::string keyword = fmt::format("{}{}", lower ? "min" : "max", noun);
        const char* exclusive = !is_number ? "" : lower ? "exclusiveMinimum" : "exclusiveMaximum";
        if (json_bound(reader, keyword, exclusive) > json_bound(writer, keyword, exclusive))
            return fmt::format("has a stricter {} in the reader", keyword);
    }
    const auto step = is_number ? number_of(member_of(reader, "multipleOf")) : std::nullopt;
    const auto written = number_of(member_of(writer, "multipleOf"));
    if (step && !(written && std::fmod(*written, *step) == 0) &&
        !(kind == JsonKind::Integer && std::fmod(1.0L, *step) == 0)) {
        return "has a stricter multipleOf in the reader";
    }
    if (kind == JsonKind::Array && is_true(member_of(reader, "uniqueItems")) &&
        !is_true(member_of(writer, "uniqueItems"))) {
        return "must have unique items only in the reader";
    }
    return {};
}

/// The texts of the values of this kind that enum and const allow. Nothing: there is no list.
std::optional<std::set<std::string>> json_listed_values(const Node* schema, JsonKind kind) {
    std::optional<std::set<std::string>> allowed;
    const auto restrict_to = [&](const std::vector<const Node*>& values) {
        std::set<std::string> texts;
        for (const Node* value : values) {
            std::string text;
            append_compact(text, *value, true);
            if (kind_of_value(value) == kind && (!allowed || allowed->contains(text)))
                texts.insert(std::move(text));
        }
        allowed = std::move(texts);
    };
    if (kind == JsonKind::Null) allowed = std::set<std::string>{"null"};
    if (kind == JsonKind::Boolean) allowed = std::set<std::string>{"false", "true"};
    if (const Node* values = member_of(schema, "enum")) restrict_to(elements_of(values));
    if (const Node* value = member_of(schema, "const")) restrict_to({value});
    return allowed;
}

Refusal json_values_refusal(const Node* reader, const Node* writer, JsonKind kind) {
    const auto known = json_listed_values(reader, kind);
    if (!known) return {};
    const auto written = json_listed_values(writer, kind);
    if (!written) return "is limited to a list of values only in the reader";
    for (const std::string& value : *written) {
        if (!known->contains(value))
            return fmt::format("may be {}, which the reader's enum lacks", quoted_name(value));
    }
    return {};
}

/// A null schema accepts everything.
class JsonComparison {
  public:
    JsonComparison(const JsonSchemaGraph& reader, const JsonSchemaGraph& writer)
        : reader_(reader), writer_(writer) {}

    struct Place {
        std::string path;
        size_t depth = 0;

        Place inside(std::string_view name) const {
            return {fmt::format("{:.1000}/{}", path, name), depth};
        }
        Refusal says(std::string_view problem) const {
            if (problem.empty()) return {};
            return fmt::format("{} {}", path.empty() ? "the value" : quoted_name(path), problem);
        }
    };

    Refusal compare(const Node* reader, const Node* writer, const Place& place) {
        Refusal refusal;
        if (reader == nullptr) return refusal;
        // From objects down, so that the refusal is about the most telling kind.
        for (size_t kind = kJsonKindNames.size(); kind > 0 && refusal.empty(); --kind)
            refusal = compare_kind(reader, writer, static_cast<JsonKind>(kind - 1), place);
        return refusal;
    }

    bool too_complex() const { return steps_ > kCompareStepsMax; }

  private:
    /// The bool tells the reader with its $ref and allOf from the rest of its keywords.
    using Claim = std::tuple<const Node*, const Node*, JsonKind, bool>;

    bool may_go_on(size_t depth) {
        if (depth > 3 * kDepthMax) steps_ = kCompareStepsMax;  // a level takes several calls
        ++steps_;
        return !too_complex();
    }

    /// Recursive schemas meet a claim again while it is being checked. It is assumed to hold then,
    /// and what was concluded from it is withdrawn if it does not.
    template <class Check>
    Refusal assuming(const Claim& claim, Place place, const Check& check) {
        if (!may_go_on(++place.depth)) return Refusal(kTooComplex);
        if (!assumed_.insert(claim).second) return {};
        const size_t mark = order_.size();
        order_.push_back(claim);
        Refusal refusal = check(place);
        for (; !refusal.empty() && order_.size() > mark; order_.pop_back())
            assumed_.erase(order_.back());
        return refusal;
    }

    Refusal compare_kind(const Node* reader, const Node* writer, JsonKind kind, const Place& at) {
        if ((allowed_kinds(writer) & kind_bit(kind)) == 0) return {};
        return assuming({reader, writer, kind, true}, at, [&](const Place& place) {
            std::vector<const Node*> parts = elements_of(member_of(reader, "allOf"));
            if (const Node* target = reader_.target(reader)) parts.push_back(target);
            for (const Node* part : parts) {
                Refusal refusal = compare_kind(part, writer, kind, place);
                if (!refusal.empty()) return refusal;
            }
            return by_writer_parts(reader, writer, kind, place);
        });
    }

    /// Enough: the writer's own keywords, one of its $ref and allOf, or all branches of a choice.
    Refusal by_writer_parts(const Node* reader, const Node* writer, JsonKind kind,
                            const Place& at) {
        if ((allowed_kinds(writer) & kind_bit(kind)) == 0) return {};
        return assuming({reader, writer, kind, false}, at, [&](const Place& place) {
            Refusal refusal = by_own_keywords(reader, writer, kind, place);
            // A writer that only points elsewhere is better explained by what it points to.
            const auto try_instead = [&](Refusal other) {
                if (other.empty() || member_of(writer, "type") == nullptr)
                    refusal = std::move(other);
            };
            std::vector<const Node*> parts = elements_of(member_of(writer, "allOf"));
            if (const Node* target = writer_.target(writer)) parts.push_back(target);
            for (const Node* part : parts) {
                if (!refusal.empty()) try_instead(by_writer_parts(reader, part, kind, place));
            }
            for (const char* keyword : {"anyOf", "oneOf"}) {
                const Node* branches = member_of(writer, keyword);
                if (refusal.empty() || !has_tag(branches, Tag::Array)) continue;
                Refusal first;
                for (const Node* branch : elements_of(branches)) {
                    if (first.empty()) first = by_writer_parts(reader, branch, kind, place);
                }
                try_instead(std::move(first));
            }
            return refusal;
        });
    }

    Refusal by_own_keywords(const Node* reader, const Node* writer, JsonKind kind,
                            const Place& place) {
        if (allowed_kinds(reader) == 0)
            return place.says("is written but not allowed by the reader");
        if ((allowed_kinds(reader) & kind_bit(kind)) == 0) {
            if (writer == nullptr)
                return place.says("is new, but the writer allows any value there");
            return place.says(fmt::format("may be written as {}, which the reader does not allow",
                                          kJsonKindNames[static_cast<size_t>(kind)]));
        }
        Refusal refusal = place.says(json_values_refusal(reader, writer, kind));
        if (refusal.empty()) refusal = place.says(json_bounds_refusal(reader, writer, kind));
        if (refusal.empty()) refusal = place.says(by_sameness(reader, writer, kind));
        if (refusal.empty() && kind == JsonKind::Array) refusal = by_items(reader, writer, place);
        if (refusal.empty() && kind == JsonKind::Object)
            refusal = by_properties(reader, writer, place);
        for (const char* keyword : {"anyOf", "oneOf"}) {
            const Node* branches = member_of(reader, keyword);
            if (refusal.empty() && branches != nullptr)
                refusal = by_some_branch(branches, writer, kind, place);
        }
        return refusal;
    }

    Refusal by_some_branch(const Node* branches, const Node* writer, JsonKind kind,
                           const Place& place) {
        Refusal refusal = place.says(
            fmt::format("may be written as {}, which none of the reader's alternatives allows",
                        kJsonKindNames[static_cast<size_t>(kind)]));
        for (const Node* branch : elements_of(branches)) {
            if (!may_go_on(0) || (allowed_kinds(branch) & kind_bit(kind)) == 0) continue;
            refusal = compare_kind(branch, writer, kind, place);
            if (refusal.empty()) break;
        }
        return refusal;
    }

    Refusal by_sameness(const Node* reader, const Node* writer, JsonKind kind) {
        for (const auto& [keyword, value] : members_of(reader)) {
            if (keyword == "pattern" && kind != JsonKind::String) continue;
            std::set<std::pair<const Node*, const Node*>> seen;
            const bool is_unresolved = keyword == "$ref" && reader_.target(reader) == nullptr;
            bool same = true;
            if (is_unresolved || std::ranges::count(kOpaqueKeywords, keyword) > 0) {
                same = is_same(value, member_of(writer, keyword), seen, 0);
            } else if (std::ranges::count(kContextKeywords, keyword) > 0) {
                same = is_same(reader, writer, seen, 0);
            }
            if (!same) return fmt::format("has a new or changed {} in the reader", keyword);
        }
        return {};
    }

    /// Equal as JSON, and so are the targets of the $refs inside.
    bool is_same(const Node* reader, const Node* writer,
                 std::set<std::pair<const Node*, const Node*>>& seen, size_t depth) {
        if (reader == nullptr || writer == nullptr) return reader == writer;
        if (!may_go_on(++depth) || reader->tag != writer->tag) return false;
        if (!seen.emplace(reader, writer).second) return true;
        const auto same = [&](const Node* a, const Node* b) { return is_same(a, b, seen, depth); };
        if (reader->tag == Tag::Array)
            return std::ranges::equal(elements_of(reader), elements_of(writer), same);
        if (reader->tag != Tag::Object) {
            return text_of(reader) == text_of(writer) && number_of(reader) == number_of(writer) &&
                   is_true(reader) == is_true(writer);
        }
        const auto same_member = [&](const auto& a, const auto& b) {
            return a.first == b.first && same(a.second, b.second);
        };
        return std::ranges::equal(members_by_name(reader), members_by_name(writer), same_member) &&
               same(reader_.target(reader), writer_.target(writer));
    }

    Refusal by_items(const Node* reader, const Node* writer, const Place& place) {
        // The schemas of the first elements, and last that of all others.
        const auto items_of = [](const Node* schema) {
            const Node* items = member_of(schema, "items");
            const bool is_tuple = has_tag(items, Tag::Array);
            auto list = elements_of(is_tuple ? items : member_of(schema, "prefixItems"));
            list.push_back(is_tuple ? member_of(schema, "additionalItems") : items);
            return list;
        };
        const std::vector<const Node*> read = items_of(reader);
        const std::vector<const Node*> written = items_of(writer);
        const size_t count = std::max(read.size(), written.size());
        Refusal refusal;
        for (size_t i = 0; i < count && refusal.empty(); ++i) {
            refusal = compare(read[std::min(i, read.size() - 1)],
                              written[std::min(i, written.size() - 1)],
                              place.inside(i + 1 == count ? "*" : std::to_string(i)));
        }
        return refusal;
    }

    Refusal by_properties(const Node* reader, const Node* writer, const Place& place) {
        std::set<std::string_view> always_written;
        for (const Node* name : elements_of(member_of(writer, "required")))
            always_written.insert(text_of(name));
        for (const Node* name : elements_of(member_of(reader, "required"))) {
            if (!always_written.contains(text_of(name)))
                return place.inside(text_of(name)).says("is required only by the reader");
        }
        const auto read = members_by_name(member_of(reader, "properties"));
        const auto written = members_by_name(member_of(writer, "properties"));
        const auto read_patterns = members_by_name(member_of(reader, "patternProperties"));
        const auto written_patterns = members_by_name(member_of(writer, "patternProperties"));
        const Node* read_others = member_of(reader, "additionalProperties");
        const Node* written_others = member_of(writer, "additionalProperties");
        Refusal refusal;
        const auto check = [&](const Node* one, const Node* other, std::string_view name) {
            if (!refusal.empty()) return;
            refusal = may_go_on(0) ? compare(one, other, place.inside(name)) : Refusal(kTooComplex);
        };
        // Patterns are not evaluated: any name may match any of them.
        const auto check_unlisted = [&](const Node* schema, std::string_view name) {
            check(schema, written_others, name);
            for (auto it = written_patterns.begin();
                 refusal.empty() && it != written_patterns.end(); ++it) {
                check(schema, it->second, name);
            }
        };
        for (const auto& [name, schema] : read) {
            const auto found = written.find(name);
            found != written.end() ? check(schema, found->second, name)
                                   : check_unlisted(schema, name);
        }
        for (const auto& [pattern, schema] : read_patterns) {
            const auto found = written_patterns.find(pattern);
            check(schema, found != written_patterns.end() ? found->second : nullptr, pattern);
        }
        for (const auto& [name, schema] : written) {
            if (!read.contains(name)) check(read_others, schema, name);
        }
        for (const auto& [pattern, schema] : written_patterns) {
            if (!read_patterns.contains(pattern)) check(read_others, schema, pattern);
        }
        check(read_others, written_others, "*");
        return refusal;
    }

    const JsonSchemaGraph& reader_;
    const JsonSchemaGraph& writer_;
    std::set<Claim> assumed_;
    std::vector<Claim> order_;
    size_t steps_ = 0;
};

}  // namespace

std::vector<std::string> json_schema_cannot_read(const JsonSchemaGraph& reader,
                                                 const JsonSchemaGraph& writer) {
    JsonComparison comparison(reader, writer);
    Refusal refusal = comparison.compare(reader.root, writer.root, {});
    if (refusal.empty()) return {};
    return {comparison.too_complex() ? Refusal(kTooComplex) : std::move(refusal)};
}

}  // namespace millrace::schema
