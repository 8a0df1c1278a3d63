// src/schema/json_schema_parse.cc: checks the keywords of a JSON Schema and resolves its $refs.
//
// A $ref leads into the schema or one of its references. Nothing is ever fetched.
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <deque>
#include <set>

#include "millrace/base/encoding.h"
#include "schema/json_schema.h"

namespace millrace::schema {
namespace {

bool is_json_schema(const Node* node) {
    return has_tag(node, Tag::Object) || has_tag(node, Tag::Boolean);
}

std::vector<const Node*> type_names_of(const Node* type) {
    return type->tag == Tag::Array ? elements_of(type) : std::vector<const Node*>{type};
}

/// A step of a JSON Pointer in a URI's fragment, without its escapes.
std::string pointer_step(std::string_view escaped) {
    const std::string text = percent_decoded(escaped);
    std::string step;
    for (size_t i = 0; i < text.size(); ++i) {
        if (text[i] == '~' && (text[i + 1] == '0' || text[i + 1] == '1')) {
            step += text[++i] == '0' ? '~' : '/';
        } else {
            step += text[i];
        }
    }
    return step;
}

/// "#/properties/price". REQUIRES: `inner` lies in `root`.
std::string pointer_to(const Node* inner, const Node* root) {
    std::string pointer = "#";
    while (root < inner) {
        const bool is_object = root->tag == Tag::Object;
        const Node* child = root + (is_object ? 2 : 1);
        size_t index = 0;
        for (; child->next() <= inner; ++index)
            child = child->next() + (is_object ? 1 : 0);
        (pointer += '/') += is_object ? std::string(child[-1].text()) : std::to_string(index);
        root = child;
    }
    return pointer;
}

class JsonSchema final : public Schema {
  public:
    Status load(const SchemaSource& source) {
        MILLRACE_TRY_ASSIGN(graph_.root, add_document(source.text, "the schema"));
        for (const auto& [name, text] : source.references) {
            MILLRACE_TRY_ASSIGN(const Node* root,
                                add_document(text, "reference " + quoted_name(name)));
            name_resource(name, root);
        }
        for (const JsonDocument& document : documents_)
            visit(&document.root(), &document.root());
        // Visiting a target may find more.
        while (!unresolved_.empty()) {
            const auto [schema, root] = unresolved_.back();
            unresolved_.pop_back();
            resolve(schema, root);
        }
        return {};
    }

    SchemaType type() const override { return SchemaType::Json; }
    Result<Decoder*> decoder(std::span<const int32_t> /*path*/) override {
        if (!decoder_) decoder_ = make_json_schema_decoder(graph_);
        return decoder_.get();
    }
    Result<Decoder*> decoder_named(std::string_view /*message*/) override { return decoder({}); }
    Result<std::string> encode(const std::string& json, std::string_view /*message*/) override {
        JsonDocument document;
        MILLRACE_TRY(document.parse_record(json));
        MILLRACE_TRY(validate_json(graph_, patterns_, document.root()));
        std::string payload;
        append_compact(payload, document.root(), false);
        return payload;
    }
    std::string objection() const override { return objection_; }
    std::string canonical() const override { return printed(false); }
    std::string normalized() const override { return printed(true); }
    std::vector<std::string> cannot_read(const Schema& writer) const override {
        return json_schema_cannot_read(graph_, static_cast<const JsonSchema&>(writer).graph_);
    }

  private:
    std::string printed(bool sorted) const {
        std::string out;
        append_compact(out, *graph_.root, sorted);
        return out;
    }

    void object_to(const Node* schema, std::string_view objection) {
        if (!objection_.empty()) return;
        const Node* root = schema;
        for (const JsonDocument& document : documents_) {
            const Node* const first = &document.root();
            if (!std::less()(schema, first) && std::less()(schema, first->next())) root = first;
        }
        objection_ = fmt::format("{}, at {}", objection, quoted_name(pointer_to(schema, root)));
    }

    Result<const Node*> add_document(const std::string& text, const std::string& what) {
        JsonDocument& document = documents_.emplace_back();
        if (const Status status = document.parse(text, columns::JsonDialect::Strict);
            !status.ok()) {
            return {Errc::InvalidInput,
                    fmt::format("{} is not valid JSON: {}", what, status.message())};
        }
        if (is_json_schema(&document.root())) return &document.root();
        return {Errc::InvalidInput, what + " is neither an object nor a boolean"};
    }

    /// A relative $ref finds it by the last segment of its path.
    void name_resource(std::string_view uri, const Node* schema) {
        uri = uri.substr(0, uri.find('#'));
        resources_.emplace(uri, schema);
        by_file_name_.emplace(uri.substr(uri.rfind('/') + 1), schema);
    }

    void visit(const Node* schema, const Node* root) {
        if (schema->tag != Tag::Object || !visited_.insert(schema).second) return;
        for (const auto& [keyword, value] : members_of(schema)) {
            if (!visit_keyword(keyword, value, root))
                object_to(schema, "the value of " + quoted_name(keyword) + " is invalid");
            const std::string_view text = text_of(value);
            if (keyword == "$ref") unresolved_.emplace_back(schema, root);
            if (keyword == "$anchor") anchors_[{root, text}] = schema;
            if ((keyword != "$id" && keyword != "id") || text.empty()) continue;
            if (text.starts_with('#')) {
                anchors_[{root, text.substr(1)}] = schema;
            } else {
                name_resource(text, schema);
            }
        }
    }

    /// False if the value does not have the keyword's shape.
    bool visit_keyword(std::string_view keyword, const Node* value, const Node* root) {
        bool valid = true;
        const auto inner = [&](const Node* schema) {
            valid = valid && is_json_schema(schema);
            visit(schema, root);
        };
        KeywordShape shape = keyword_shape(keyword);
        if (shape == KeywordShape::Either)
            shape = value->tag == Tag::Array ? KeywordShape::Schemas : KeywordShape::Schema;
        switch (shape) {
            case KeywordShape::Schema: inner(value); return valid;
            case KeywordShape::Schemas:
                std::ranges::for_each(elements_of(value), inner);
                return valid && value->tag == Tag::Array;
            case KeywordShape::Named:
                std::ranges::for_each(members_of(value), inner, &JsonMember::value);
                // Lists stand among dependencies, and notes among definitions.
                return (valid || keyword == "dependencies" || keyword == "$defs" ||
                        keyword == "definitions") &&
                       value->tag == Tag::Object;
            case KeywordShape::Number: return number_of(value).has_value();
            case KeywordShape::Text: return value->tag == Tag::Text;
            case KeywordShape::List: return value->tag == Tag::Array;
            default:
                return keyword != "type" ||
                       std::ranges::all_of(type_names_of(value), [](const Node* name) {
                           return std::ranges::count(kJsonKindNames, text_of(name)) > 0;
                       });
        }
    }

    const Node* resource(std::string_view uri) const {
        if (const auto found = resources_.find(uri); found != resources_.end())
            return found->second;
        const auto found = by_file_name_.find(uri.substr(uri.rfind('/') + 1));
        return found == by_file_name_.end() ? nullptr : found->second;
    }

    const Node* follow(const Node* root, std::string_view fragment) const {
        if (!fragment.empty() && !fragment.starts_with('/')) {
            const auto found = anchors_.find({root, fragment});
            return found == anchors_.end() ? nullptr : found->second;
        }
        const Node* node = root;
        while (!fragment.empty() && node != nullptr) {
            const size_t end = std::min(fragment.find('/', 1), fragment.size());
            const std::string step = pointer_step(fragment.substr(1, end - 1));
            fragment.remove_prefix(end);
            const std::vector<const Node*> elements = elements_of(node);
            size_t index = SIZE_MAX;
            std::from_chars(step.data(), step.data() + step.size(), index);
            node = index < elements.size() ? elements[index] : member_of(node, step);
        }
        return node;
    }

    void resolve(const Node* schema, const Node* root) {
        const std::string_view ref = text_of(schema->member("$ref"));
        const size_t hash = std::min(ref.find('#'), ref.size());
        if (hash > 0) root = resource(ref.substr(0, hash));
        const Node* target = follow(root, ref.substr(std::min(hash + 1, ref.size())));
        if (!is_json_schema(target)) {
            return object_to(schema, "$ref " + quoted_name(ref) +
                                         " is neither in the schema nor in a reference");
        }
        graph_.targets[schema] = target;
        visit(target, root);
    }

    std::deque<JsonDocument> documents_;
    JsonSchemaGraph graph_;
    std::string objection_;
    std::unique_ptr<Decoder> decoder_;
    JsonPatterns patterns_;

    std::set<const Node*> visited_;
    std::vector<std::pair<const Node*, const Node*>> unresolved_;  // with their document's root
    std::map<std::string, const Node*, std::less<>> resources_;
    std::map<std::string, const Node*, std::less<>> by_file_name_;
    std::map<std::pair<const Node*, std::string_view>, const Node*> anchors_;
};

}  // namespace

KeywordShape keyword_shape(std::string_view keyword) {
    const auto is_in = [&](std::initializer_list<std::string_view> names) {
        return std::ranges::find(names, keyword) != names.end();
    };
    if (is_in({"additionalProperties", "additionalItems", "contains", "propertyNames", "not", "if",
               "then", "else", "unevaluatedItems", "unevaluatedProperties"})) {
        return KeywordShape::Schema;
    }
    if (is_in({"allOf", "anyOf", "oneOf", "prefixItems"})) return KeywordShape::Schemas;
    if (keyword == "items") return KeywordShape::Either;
    if (is_in({"properties", "patternProperties", "definitions", "$defs", "dependentSchemas",
               "dependencies"})) {
        return KeywordShape::Named;
    }
    if (is_in({"minimum", "maximum", "multipleOf", "minLength", "maxLength", "minItems", "maxItems",
               "minProperties", "maxProperties"})) {
        return KeywordShape::Number;
    }
    if (is_in({"$ref", "pattern", "format"})) return KeywordShape::Text;
    return is_in({"enum", "required"}) ? KeywordShape::List : KeywordShape::Other;
}

std::vector<const Node*> item_schemas_of(const Node* schema) {
    const Node* items = member_of(schema, "items");
    const bool is_tuple = has_tag(items, Tag::Array);
    auto list = elements_of(is_tuple ? items : member_of(schema, "prefixItems"));
    list.push_back(is_tuple ? member_of(schema, "additionalItems") : items);
    return list;
}

std::optional<bool> JsonPatterns::is_found(std::string_view pattern, std::string_view text) {
    constexpr size_t kPatternsMax = 1000;
    auto found = compiled_.find(pattern);
    if (found == compiled_.end()) {
        if (compiled_.size() == kPatternsMax) return std::nullopt;
        found = compiled_.emplace(pattern, std::nullopt).first;
        auto compiled = Re2Pattern::compile(fmt::format("(?s:.*)(?:{})(?s:.*)", pattern));
        if (compiled.ok()) found->second = *std::move(compiled);
    }
    const std::optional<Re2Pattern>& known = found->second;
    return known ? std::optional(known->matches(text)) : std::nullopt;
}

JsonKind kind_of_value(const Node* value) {
    switch (value->tag) {
        case Tag::Null: return JsonKind::Null;
        case Tag::Boolean: return JsonKind::Boolean;
        case Tag::Text: return JsonKind::String;
        case Tag::Array: return JsonKind::Array;
        case Tag::Object: return JsonKind::Object;
        default: return is_whole_number(value) ? JsonKind::Integer : JsonKind::Fraction;
    }
}

unsigned allowed_kinds(const Node* schema) {
    if (has_tag(schema, Tag::Boolean) && !is_true(schema)) return 0;
    unsigned kinds = (1U << kJsonKindNames.size()) - 1;
    if (const Node* type = member_of(schema, "type")) {
        kinds = 0;
        for (const Node* name : type_names_of(type)) {
            const auto* found = std::ranges::find(kJsonKindNames, text_of(name));
            if (found != kJsonKindNames.end()) kinds |= 1U << (found - kJsonKindNames.begin());
        }
        if ((kinds & kind_bit(JsonKind::Fraction)) != 0) kinds |= kind_bit(JsonKind::Integer);
    }
    if (const Node* values = member_of(schema, "enum")) {
        unsigned listed = 0;
        for (const Node* value : elements_of(values))
            listed |= kind_bit(kind_of_value(value));
        kinds &= listed;
    }
    if (const Node* value = member_of(schema, "const")) kinds &= kind_bit(kind_of_value(value));
    return kinds;
}

Result<std::unique_ptr<Schema>> parse_json_schema(const SchemaSource& source) {
    auto schema = std::make_unique<JsonSchema>();
    MILLRACE_TRY(schema->load(source));
    return std::unique_ptr<Schema>(std::move(schema));
}

}  // namespace millrace::schema
