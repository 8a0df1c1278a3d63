// src/columns/json_records.h: the value of a record of format json.
#pragma once

#include <string_view>

#include "columns/declared_encodings.h"
#include "millrace/columns/value.h"

namespace millrace::columns {

/// Parses JSON as producers write it. In {"schema":…,"payload":…} of Kafka Connect's JsonConverter,
/// the payload gets the logical types that the schema names.
class JsonRecord {
  public:
    /// `json` must outlive root().
    Status parse(std::string_view json);
    /// REQUIRES: the last parse() succeeded.
    const Node& root() const { return is_typed_ ? typed_.root() : parsed_.root(); }
    /// Kafka Connect's schema of the payload, or null.
    const Node* schema() const { return is_typed_ ? &parsed_.root() + 2 : nullptr; }
    /// `row`, which is part of root(), with the logical types of its declared fields. A record with
    /// a schema has them already. The result is valid until the next parse().
    const Node* with_encodings(const Node* row, DeclaredEncodings& encodings);

  private:
    void copy_declared(const Node& node, const Type& type, std::string_view field,
                       DeclaredEncodings& encodings);
    void copy(const Node& node, const Node* schema);

    Value parsed_;
    Value typed_;
    bool is_typed_ = false;
};

}  // namespace millrace::columns
