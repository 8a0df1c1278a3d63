// tools/cli/text/json_text.h: a view of JSON text that keeps every number as it is written.
//
// A parsed document holds numbers as doubles or 64-bit integers, which rounds the amounts and ids
// in records. This view builds no document: a look-up walks over the text, in linear time, without
// recursion.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace millrace::cli {

inline constexpr size_t kRecordJsonBytesMax = size_t{64} << 20;
inline constexpr size_t kRecordJsonDepthMax = 1000;  // as Jackson's default

/// One valid JSON value. The text must outlive it.
class JsonText {
  public:
    /// Nothing for text that is not JSON or exceeds the limits above. `problem` then completes a
    /// sentence about the text: "is not valid JSON, at column 7".
    static std::optional<JsonText> of(std::string_view text, std::string* problem = nullptr);

    bool is_null() const { return text_ == "null"; }
    bool is_string() const { return text_.front() == '"'; }
    bool is_array() const { return text_.front() == '['; }
    bool is_object() const { return text_.front() == '{'; }

    /// Visits the members of an object or the elements of an array, whose names are empty.
    void for_each(const std::function<void(const std::string& name, JsonText value)>& visit) const;
    /// Of members with equal names the last one counts.
    std::optional<JsonText> member(std::string_view name) const;
    std::optional<JsonText> element(size_t index) const;

    /// The content of a string; any other value as JSON without white space.
    std::string to_string() const;

  private:
    explicit JsonText(std::string_view text) : text_(text) {}

    std::string_view text_;
};

}  // namespace millrace::cli
