// src/registry/json_text.cc: members by type, and the members of a schema.
#include "registry/json_text.h"

#include <limits>

#include "millrace/base/json_limits.h"

namespace millrace::registry {

Json parse_object(std::string_view text) {
    JsonLimits limits;
    limits.bytes = kResolvedBytesMax;
    if (!exceeded_json_limit(text, limits).empty()) return {};
    Json json = Json::parse(text, nullptr, false);
    if (!json.is_object()) return {};
    return json;
}

std::string to_text(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

const Json& member(const Json& object, const char* name) {
    static const Json missing;
    const auto found = object.find(name);
    return found == object.end() ? missing : *found;
}

std::string text_member(const Json& object, const char* name) {
    const Json& value = member(object, name);
    return value.is_string() ? value.get<std::string>() : std::string();
}

std::optional<int32_t> int_member(const Json& object, const char* name) {
    const Json& value = member(object, name);
    if (!value.is_number_integer()) return std::nullopt;
    const auto number = value.get<double>();
    using Limits = std::numeric_limits<int32_t>;
    if (number < Limits::min() || number > Limits::max()) return std::nullopt;
    return static_cast<int32_t>(number);
}

std::optional<std::vector<Reference>> references_in(const Json& object) {
    const Json& list = member(object, "references");
    std::vector<Reference> references;
    if (list.is_null()) return references;
    if (!list.is_array()) return std::nullopt;
    for (const Json& one : list) {
        Reference& reference = references.emplace_back();
        reference.name = text_member(one, "name");
        reference.subject = text_member(one, "subject");
        reference.version = int_member(one, "version").value_or(0);
        if (reference.name.empty() || reference.subject.empty() || reference.version == 0) {
            return std::nullopt;
        }
    }
    return references;
}

void add_schema(Json& object, const Schema& schema) {
    if (schema.type != kAvro) object["schemaType"] = schema.type;
    for (const Reference& reference : schema.references) {
        Json one;
        one["name"] = reference.name;
        one["subject"] = reference.subject;
        one["version"] = reference.version;
        object["references"].push_back(std::move(one));
    }
    object["schema"] = schema.text;
}

}  // namespace millrace::registry
