// src/table/json_members.h: reading JSON in which anything may be missing or of another type.
#pragma once

#include <boost/json.hpp>
#include <cstdint>
#include <optional>
#include <string_view>

namespace millrace::table {

inline boost::json::value parse_or_null(std::string_view text) {
    boost::json::parse_options options;
    options.max_depth = 128;
    boost::json::error_code error;
    return boost::json::parse({text.data(), text.size()}, error, {}, options);
}

/// Null if there is none.
inline const boost::json::value& json_member(const boost::json::value& of, const char* name) {
    static const boost::json::value none;
    const boost::json::value* found = of.is_object() ? of.get_object().if_contains(name) : nullptr;
    return found != nullptr ? *found : none;
}

inline std::optional<int64_t> number_member(const boost::json::value& of, const char* name) {
    const int64_t* found = json_member(of, name).if_int64();
    return found != nullptr ? std::optional(*found) : std::nullopt;
}

inline std::string_view text_member(const boost::json::value& of, const char* name) {
    const boost::json::string* found = json_member(of, name).if_string();
    return found != nullptr ? std::string_view(found->data(), found->size()) : std::string_view();
}

}  // namespace millrace::table
