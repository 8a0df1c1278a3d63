// src/schema/json_schema_decode.cc: the columns of a JSON Schema, and JSON payloads.
//
// A payload is not validated. What its schema does not describe is handed over as it is, and
// becomes a misfit.
#include <algorithm>

#include "schema/json_schema.h"
#include "schema/payload_decoder.h"

namespace millrace::schema {
namespace {

/// Where in a value JSON text and logical types stand.
struct JsonPlan {
    std::string_view name;  // of a member
    bool as_text = false;
    columns::Logical meaning;
    std::vector<JsonPlan> members;  // sorted by name; only those that are not plain
    std::vector<JsonPlan> element;  // at most one, likewise

    bool is_plain() const { return !as_text && !meaning && members.empty() && element.empty(); }
};

class JsonColumns {
  public:
    explicit JsonColumns(const JsonSchemaGraph& graph) : graph_(graph) {}

    /// Nothing for what can only be null, and beyond the limits.
    std::optional<columns::Type> type_of(const Node* schema, size_t level, JsonPlan& plan) {
        using columns::Kind;
        using columns::Type;
        if (level > columns::kLevelsMax || ++fields_ > kTypeFieldsMax) return std::nullopt;
        Parts parts;
        const unsigned kinds = collect(schema, parts, 0) & ~kind_bit(JsonKind::Null);
        if (kinds == 0) return std::nullopt;
        for (const Node* part : parts) {
            if (level > 0 && !plan.meaning) plan.meaning = connect_meaning(part, "title");
        }
        // Pydantic describes a decimal so, and writes it as a string.
        constexpr unsigned kNumberOrText =
            kind_bit(JsonKind::Integer) | kind_bit(JsonKind::Fraction) | kind_bit(JsonKind::String);
        if (level > 0 && !plan.meaning && kinds == kNumberOrText)
            plan.meaning = {columns::Meaning::NumberText};
        if (plan.meaning) return plan.meaning.column_type();
        if (kinds == kind_bit(JsonKind::Boolean)) return Type::of(Kind::Boolean);
        if (kinds == kind_bit(JsonKind::Integer)) return Type::of(Kind::Long);
        if ((kinds & ~kind_bit(JsonKind::Integer)) == kind_bit(JsonKind::Fraction))
            return Type::of(Kind::Double);
        if (kinds == kind_bit(JsonKind::String)) {
            const std::string_view format = text_of(keyword_in(parts, "format"));
            if (format == "date-time") return Type::of(Kind::Timestamp);
            return Type::of(format == "date" ? Kind::Date : Kind::String);
        }
        // Many schemas list properties without saying that the value is an object.
        const bool is_struct =
            (level == 0 ? keyword_in(parts, "properties") != nullptr : has_properties(parts)) &&
            (kinds == kind_bit(JsonKind::Object) || keyword_in(parts, "type") == nullptr);
        const Node* items = keyword_in(parts, "items");
        const bool is_array = kinds == kind_bit(JsonKind::Array) && has_tag(items, Tag::Object) &&
                              keyword_in(parts, "prefixItems") == nullptr;
        // The schemas around this one. Meeting the same properties or items again is recursion.
        Parts identity = is_struct ? all_properties(parts) : Parts{items};
        if ((!is_struct && !is_array) || std::ranges::count(open_, identity) > 0) {
            plan.as_text = true;
            return json_text_type();
        }
        open_.push_back(std::move(identity));
        auto type = is_struct ? struct_of(parts, level, plan) : array_of(items, level, plan);
        open_.pop_back();
        return type;
    }

  private:
    /// Schemas that all hold for a value that is not null.
    using Parts = std::vector<const Node*>;

    static const Node* keyword_in(const Parts& parts, std::string_view keyword) {
        for (const Node* part : parts) {
            if (const Node* value = member_of(part, keyword)) return value;
        }
        return nullptr;
    }

    static bool has_properties(const Parts& parts) {
        return std::ranges::any_of(all_properties(parts),
                                   [](const Node* properties) { return properties->size > 0; });
    }

    /// Different types may have a base in common.
    static Parts all_properties(const Parts& parts) {
        Parts all;
        for (const Node* part : parts) {
            if (const Node* properties = member_of(part, "properties")) all.push_back(properties);
        }
        return all;
    }

    /// Looking at a schema takes as long as its lists are.
    static size_t steps_for(const Node* schema) {
        return 1 + members_of(schema).size() + elements_of(member_of(schema, "enum")).size() +
               elements_of(member_of(schema, "type")).size();
    }

    /// Returns the kinds of value that the schema allows.
    unsigned collect(const Node* schema, Parts& parts, size_t depth) {
        unsigned kinds = allowed_kinds(schema);
        parts.push_back(schema);
        steps_ += steps_for(schema);
        if (++depth > kDepthMax || steps_ > kCompareStepsMax) return kinds;
        if (const Node* target = graph_.target(schema)) kinds &= collect(target, parts, depth);
        for (const Node* part : elements_of(member_of(schema, "allOf")))
            kinds &= collect(part, parts, depth);
        for (const char* keyword : {"anyOf", "oneOf"}) {
            const Node* branches = member_of(schema, keyword);
            if (branches == nullptr) continue;
            unsigned any = 0;
            std::vector<Parts> not_null;
            for (const Node* branch : elements_of(branches)) {
                const unsigned of_branch = collect(branch, not_null.emplace_back(), depth);
                if ((of_branch & ~kind_bit(JsonKind::Null)) == 0) not_null.pop_back();
                any |= of_branch;
            }
            kinds &= any;
            if (not_null.size() == 1)
                parts.insert(parts.end(), not_null[0].begin(), not_null[0].end());
        }
        return kinds;
    }

    std::optional<columns::Type> struct_of(const Parts& parts, size_t level, JsonPlan& plan) {
        std::vector<columns::Field> fields;
        std::map<std::string_view, JsonPlan> plans;
        for (const Node* part : parts) {
            if (fields_ > kTypeFieldsMax) break;
            for (const auto& [name, schema] : members_of(member_of(part, "properties"))) {
                const auto [member, is_new] = plans.try_emplace(name);
                if (!is_new) continue;
                if (auto type = type_of(schema, level + 1, member->second))
                    fields.push_back(columns::Field::wanted(std::string(name), std::move(*type)));
            }
        }
        for (auto& [name, member] : plans) {
            member.name = name;
            if (!member.is_plain()) plan.members.push_back(std::move(member));
        }
        return columns::Type::struct_of(std::move(fields));
    }

    std::optional<columns::Type> array_of(const Node* items, size_t level, JsonPlan& plan) {
        JsonPlan element;
        auto type = type_of(items, level + 1, element);
        if (!element.is_plain()) plan.element.push_back(std::move(element));
        if (!type) return std::nullopt;
        return columns::Type::array_of(std::move(*type));
    }

    const JsonSchemaGraph& graph_;
    std::vector<Parts> open_;
    size_t fields_ = 0;
    size_t steps_ = 0;
};

class JsonSchemaDecoder final : public PayloadDecoder {
  public:
    explicit JsonSchemaDecoder(const JsonSchemaGraph& graph) {
        set_type(JsonColumns(graph).type_of(graph.root, 0, plan_));
    }

  private:
    bool read(std::string_view payload, bool plain) override {
        const Status status = parsed_.parse_json(payload, columns::JsonDialect::Produced);
        if (!status.ok()) return fail("the payload is not valid JSON: " + status.message());
        if (!plain && !is_wrapped() && parsed_.root().tag != Tag::Object)
            return fail("the payload is not a JSON object");
        put(parsed_.root(), plain ? nullptr : &plan_);
        return true;
    }

    static const JsonPlan* plan_of_member(const JsonPlan* plan, std::string_view name) {
        if (plan == nullptr) return nullptr;
        const auto found = std::ranges::lower_bound(plan->members, name, {}, &JsonPlan::name);
        return found != plan->members.end() && found->name == name ? &*found : nullptr;
    }

    void put(const Node& node, const JsonPlan* plan) {
        if (plan != nullptr && plan->as_text) {
            sink().begin_json_text();
            put(node, nullptr);
            return sink().end_json_text();
        }
        if (plan != nullptr && plan->meaning && node.tag != Tag::Null) {
            sink().begin_converted();
            put(node, nullptr);
            return sink().end_converted(plan->meaning);
        }
        switch (node.tag) {
            case Tag::Real: return sink().real(node.real);
            case Tag::Boolean: return sink().boolean(node.integer != 0);
            case Tag::Integer: return sink().integer(node.integer);
            case Tag::Number: return sink().number(node.text());
            case Tag::Text: return sink().text(node.text());
            case Tag::Object:
                sink().begin_object();
                for (const Node* name = &node + 1; name != node.next(); name = name[1].next()) {
                    sink().key(name->text());
                    put(name[1], plan_of_member(plan, name->text()));
                }
                return sink().end_object();
            case Tag::Array:
                sink().begin_array();
                for (const Node* item = &node + 1; item != node.next(); item = item->next())
                    put(*item,
                        plan == nullptr || plan->element.empty() ? nullptr : &plan->element[0]);
                return sink().end_array();
            default: return sink().null();
        }
    }

    JsonPlan plan_;
    columns::Value parsed_;
};

}  // namespace

std::unique_ptr<Decoder> make_json_schema_decoder(const JsonSchemaGraph& graph) {
    return std::make_unique<JsonSchemaDecoder>(graph);
}

}  // namespace millrace::schema
