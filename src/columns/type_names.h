// src/columns/type_names.h: the names of types that are not nested.
#pragma once

#include <optional>
#include <string_view>

#include "millrace/columns/schema.h"

namespace millrace::columns {

/// By Delta's name: "long", "decimal(9,2)".
std::optional<Type> primitive_named(std::string_view name);

}  // namespace millrace::columns
