// src/columns/json_records.h: the value of a record of format json.
#pragma once

#include <string_view>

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

  private:
    void copy(const Node& node, const Node* schema);

    Value parsed_;
    Value typed_;
    bool is_typed_ = false;
};

}  // namespace millrace::columns
