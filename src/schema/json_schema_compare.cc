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

/// Keywords of the reader that are accepted only if the whole schema is the same.
constexpr std::string_view kContextKeywords[] = {"$dynamicRef", "$recursiveRef"};
/// Keywords whose schemas apply to the same value, and count for unevaluatedProperties and -Items.
constexpr std::string_view kInPlaceKeywords[] = {
    "allOf",        "anyOf",    "oneOf",       "$ref",         "if", "dependentSchemas",
    "dependencies", "contains", "$dynamicRef", "$recursiveRef"};

/// The schema of the properties or items that `schema` does not list.
const Node* schema_of_others(const Node* schema, const Node* additional,
                             std::string_view unevaluated) {
    const auto has = [&](std::string_view keyword) {
        return member_of(schema, keyword) != nullptr;
    };
    if (additional != nullptr || std::ranges::any_of(kInPlaceKeywords, has)) return additional;
    return member_of(schema, unevaluated);
}

bool lists_all_of(const Node* list, const Node* wanted) {
    std::set<std::string_view> names;
    for (const Node* name : elements_of(list))
        names.insert(text_of(name));
    return std::ranges::all_of(elements_of(wanted),
                               [&](const Node* name) { return names.contains(text_of(name)); });
}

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
    JsonComparison(const JsonSchemaGraph& reader, const JsonSchemaGraph& writer, size_t& steps,
                   JsonPatterns& patterns)
        : reader_(reader),
          writer_(writer),
          steps_(steps),
          patterns_(patterns),
          same_(reader, writer, steps) {}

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
        if (reader == nullptr || same_.holds(reader, writer)) return refusal;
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
        if ((allowed_kinds(writer) & kind_bit(kind)) == 0 || same_.holds(reader, writer)) return {};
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
        if ((allowed_kinds(writer) & kind_bit(kind)) == 0 || same_.holds(reader, writer)) return {};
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
        if (refusal.empty()) refusal = place.says(by_conditions(reader, writer, kind, place));
        if (refusal.empty() && kind == JsonKind::Array) refusal = by_items(reader, writer, place);
        if (refusal.empty() && kind == JsonKind::Object)
            refusal = by_properties(reader, writer, place);
        for (const char* keyword : {"anyOf", "oneOf"}) {
            const Node* branches = member_of(reader, keyword);
            if (!refusal.empty() || branches == nullptr) continue;
            refusal = by_some_branch(branches, writer, kind, place);
            const auto is_read = [&](const Node* written) {
                return (allowed_kinds(written) & kind_bit(kind)) == 0 ||
                       by_some_branch(branches, written, kind, place).empty();
            };
            const Node* written = member_of(writer, keyword);
            if (!refusal.empty() && has_tag(written, Tag::Array) &&
                std::ranges::all_of(elements_of(written), is_read)) {
                refusal.clear();
            }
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

    Refusal by_conditions(const Node* reader, const Node* writer, JsonKind kind, const Place& at) {
        for (const auto& [keyword, value] : members_of(reader)) {
            if (!is_implied(keyword, reader, writer, kind, at))
                return fmt::format("has a new or changed {} in the reader", keyword);
        }
        return {};
    }

    /// Whether the writer's values surely pass this keyword of the reader. True for the keywords
    /// that other functions compare.
    bool is_implied(std::string_view keyword, const Node* reader, const Node* writer, JsonKind kind,
                    const Place& place) {
        const Node* read = member_of(reader, keyword);
        const Node* written = member_of(writer, keyword);
        const auto is_wider = [&] { return compare(read, written, place).empty(); };
        if (keyword == "pattern")
            return kind != JsonKind::String || text_of(read) == text_of(written);
        if (keyword == "$ref")
            return reader_.target(reader) != nullptr || text_of(read) == text_of(written);
        if (keyword == "not") {
            JsonComparison reverse(writer_, reader_, steps_, patterns_);
            return written != nullptr && reverse.compare(written, read, place).empty();
        }
        if (keyword == "then" || keyword == "else")
            return same_.holds(member_of(reader, "if"), member_of(writer, "if")) && is_wider();
        if (keyword == "propertyNames") return kind != JsonKind::Object || is_wider();
        if (keyword == "contains")
            return kind != JsonKind::Array || has_wider_contains(reader, writer, place);
        if (keyword.starts_with("dependen"))
            return kind != JsonKind::Object || has_fewer_dependencies(read, written, place);
        const bool is_unevaluated =
            (keyword == "unevaluatedProperties" && kind == JsonKind::Object) ||
            (keyword == "unevaluatedItems" && kind == JsonKind::Array);
        const bool needs_context = is_unevaluated
                                       ? schema_of_others(reader, nullptr, keyword) == nullptr
                                       : std::ranges::count(kContextKeywords, keyword) > 0;
        return !needs_context || same_.holds(reader, writer);
    }

    bool has_wider_contains(const Node* reader, const Node* writer, const Place& place) {
        const Node* read = member_of(reader, "contains");
        const Node* written = member_of(writer, "contains");
        const auto least = [](const Node* schema) {
            return number_of(member_of(schema, "minContains")).value_or(1);
        };
        if (written == nullptr || least(reader) > least(writer)) return false;
        const auto most = number_of(member_of(reader, "maxContains"));
        if (!most) return compare(read, written, place).empty();
        return same_.holds(read, written) &&
               number_of(member_of(writer, "maxContains")).value_or(*most + 1) <= *most;
    }

    bool has_fewer_dependencies(const Node* read, const Node* written, const Place& place) {
        const auto others = members_by_name(written);
        return std::ranges::all_of(members_of(read), [&](const JsonMember& one) {
            const auto found = others.find(one.name);
            const Node* other = found == others.end() ? nullptr : found->second;
            if (has_tag(one.value, Tag::Array)) return lists_all_of(other, one.value);
            return compare(one.value, has_tag(other, Tag::Array) ? nullptr : other, place).empty();
        });
    }

    Refusal by_items(const Node* reader, const Node* writer, const Place& place) {
        const auto items_of = [](const Node* schema) {
            std::vector<const Node*> list = item_schemas_of(schema);
            list.back() = schema_of_others(schema, list.back(), "unevaluatedItems");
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

    using Members = std::map<std::string_view, const Node*>;
    struct Matches {
        std::vector<const Node*> schemas;  // of the patterns that may match
        bool is_certain = false;           // that one of them does
    };

    /// Leaves out the schemas of the patterns that `except` has too.
    Matches matching(const Members& patterns, std::string_view name,
                     const Members* except = nullptr) {
        Matches matches;
        for (const auto& [pattern, schema] : patterns) {
            if (!may_go_on(0)) return {};
            const std::optional<bool> is_found = patterns_.is_found(pattern, name);
            matches.is_certain |= is_found.value_or(false);
            if (is_found.value_or(true) && (except == nullptr || !except->contains(pattern)))
                matches.schemas.push_back(schema);
        }
        return matches;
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
        const auto others_of = [](const Node* schema) {
            return schema_of_others(schema, member_of(schema, "additionalProperties"),
                                    "unevaluatedProperties");
        };
        const Node* read_others = others_of(reader);
        const Node* written_others = others_of(writer);
        Refusal refusal;
        const auto check = [&](const Node* one, const Node* other, std::string_view name) {
            if (!refusal.empty()) return;
            refusal = may_go_on(0) ? compare(one, other, place.inside(name)) : Refusal(kTooComplex);
        };
        for (const auto& [name, schema] : read) {
            const auto found = written.find(name);
            if (found != written.end()) {
                check(schema, found->second, name);
                continue;
            }
            const Matches matches = matching(written_patterns, name);
            for (const Node* other : matches.schemas)
                check(schema, other, name);
            if (!matches.is_certain) check(schema, written_others, name);
        }
        for (const auto& [pattern, schema] : read_patterns) {
            const auto found = written_patterns.find(pattern);
            if (found != written_patterns.end()) {
                check(schema, found->second, pattern);
                continue;
            }
            // Any two patterns may match the same name.
            for (auto other = written_patterns.begin();
                 refusal.empty() && other != written_patterns.end(); ++other) {
                check(schema, other->second, pattern);
            }
            check(schema, written_others, pattern);
        }
        for (const auto& [name, schema] : written) {
            const Matches matches = matching(read_patterns, name, &written_patterns);
            for (const Node* one : matches.schemas)
                check(one, schema, name);
            if (!matches.is_certain && !read.contains(name)) check(read_others, schema, name);
        }
        for (const auto& [pattern, schema] : written_patterns) {
            if (!read_patterns.contains(pattern)) check(read_others, schema, pattern);
        }
        check(read_others, written_others, "*");
        return refusal;
    }

    const JsonSchemaGraph& reader_;
    const JsonSchemaGraph& writer_;
    size_t& steps_;
    JsonPatterns& patterns_;
    JsonSameness same_;
    std::set<Claim> assumed_;
    std::vector<Claim> order_;
};

}  // namespace

std::vector<std::string> json_schema_cannot_read(const JsonSchemaGraph& reader,
                                                 const JsonSchemaGraph& writer) {
    size_t steps = 0;
    JsonPatterns patterns;
    JsonComparison comparison(reader, writer, steps, patterns);
    Refusal refusal = comparison.compare(reader.root, writer.root, {});
    if (refusal.empty()) return {};
    return {comparison.too_complex() ? Refusal(kTooComplex) : std::move(refusal)};
}

}  // namespace millrace::schema
