// src/columns/declared_encodings.h: how Kafka Connect writes declared dates, times and decimals.
//
// Without a schema, JsonConverter writes a date as days, a timestamp as a count of some unit, and
// a decimal as the Base64 of its unscaled value. The event says neither the unit nor the scale.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "millrace/columns/evidence.h"
#include "millrace/columns/logical.h"
#include "millrace/columns/value.h"

namespace millrace::columns {

/// Who has written a row.
enum class RowWriter : uint8_t {
    Application,  // only timestamps with a declared precision have an encoding
    Unknown,      // the same, but a decimal that may be Base64 is noted
    Connect,
};

class DeclaredEncodings {
  public:
    /// `known` is the table's evidence so far. What is assumed is noted in `seen`.
    DeclaredEncodings(const std::vector<Field>& declared, RowWriter writer, const Evidence& known,
                      Evidence& seen);

    /// A struct of the fields that have an encoding, sorted by their sources.
    const Type& row_type() const { return row_type_; }
    bool is_of_connect() const { return writer_ == RowWriter::Connect; }
    bool is_empty() const { return row_type_.children.empty(); }
    /// Of the record whose values follow.
    void set_time(int64_t time) { time_ = time; }
    /// None: the value is read as it is. `type` is part of row_type(), and is not nested.
    Logical meaning_of(const Node& value, const Type& type, std::string_view field);

  private:
    Logical timestamp_meaning(const Node& number, std::string_view field);
    Logical decimal_meaning(std::string_view text, const Type& type, std::string_view field);
    int64_t last_seen(Sign sign, std::string_view field) const;

    Type row_type_;
    RowWriter writer_;
    const Evidence& known_;
    Evidence& seen_;
    int64_t time_ = 0;
};

/// The columns of declared fields. A timestamp's precision belongs to the records.
std::vector<Field> declared_columns(std::vector<Field> declared);

}  // namespace millrace::columns
