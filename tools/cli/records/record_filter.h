// tools/cli/records/record_filter.h: the conditions of `consume --where`.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cli/client/fetcher.h"
#include "cli/text/json_text.h"

namespace millrace::cli {

/// One condition, PLACE or PLACE OPERATOR TEXT. The place is key, value, headers.NAME, or inside JSON:
/// value.user.id, key.ids[0], value["a.b"]; $ is short for value. Operators: = != ~ (contains) < <= > >=.
/// Numbers are compared exactly, at any length; all else as text. A place alone has to be there.
class RecordCondition {
  public:
    /// A usage Failure says what cannot be read.
    explicit RecordCondition(const std::string& text);

    enum class Place : uint8_t { Key, Value, Header };
    Place place() const { return place_; }
    const std::string& header() const { return header_; }
    bool looks_into_json() const { return !path_.empty(); }

    /// `text`: of the key, value or header; nothing when it is null or missing.
    bool holds(const std::optional<std::string_view>& text) const;
    /// `json`: the key or value, or nothing where it is not JSON or exceeds JsonText's limits.
    bool holds_in(std::optional<JsonText> json) const;

  private:
    enum class Operator : uint8_t { Exists, Equal, Unequal, Contains, Less, LessOrEqual, Greater, GreaterOrEqual };
    using Step = std::variant<std::string, size_t>;  // into an object, into an array

    size_t read_place(const std::string& text);
    size_t read_step(const std::string& text, size_t at);
    void read_operator(const std::string& text, size_t at);
    bool compare(std::string_view text) const;

    Place place_ = Place::Value;
    std::string header_;
    std::vector<Step> path_;
    Operator operator_ = Operator::Exists;
    std::string wanted_;
};

/// All conditions have to hold, and the key, the value or a header has to contain `contains`.
class RecordFilter {
  public:
    explicit RecordFilter(const std::vector<std::string>& conditions, std::string contains = "");
    bool matches(const FetchedRecord& found) const { return matches(found.record); }
    bool matches(const record::RecordView& view) const;
    bool matches_all() const { return conditions_.empty() && contains_.empty(); }

  private:
    std::vector<RecordCondition> conditions_;
    std::string contains_;
};

}  // namespace millrace::cli
