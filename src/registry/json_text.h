// src/registry/json_text.h: bounded JSON, read without exceptions.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/state.h"

namespace millrace::registry {

using Json = nlohmann::ordered_json;

/// Null unless `text` is one object within the limits.
Json parse_object(std::string_view text);
std::string to_text(const Json& json);

/// Null if it is missing.
const Json& member(const Json& object, const char* name);
/// Empty unless the member is a string.
std::string text_member(const Json& object, const char* name);
std::optional<int32_t> int_member(const Json& object, const char* name);

/// The member `references`, which may be missing. Nothing if it is malformed.
std::optional<std::vector<Reference>> references_in(const Json& object);
/// Adds `schemaType`, `references` and `schema`, as records and responses have them.
void add_schema(Json& object, const Schema& schema);

}  // namespace millrace::registry
