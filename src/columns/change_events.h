// src/columns/change_events.h: what a change event of Debezium does, and to which key.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value.h"

namespace millrace::columns {

struct ChangeEvent {
    std::string_view op;          // the value of kafka_op
    const Node* after = nullptr;  // an object, for an upsert
};

/// The payload of {"schema":…,"payload":…}, or else the value itself.
const Node& connect_payload(const Node& value);
/// Corrupt says why the event is a dead letter. A null is a tombstone.
Result<ChangeEvent> read_change_event(const Node& event);
/// Compact JSON with sorted members, and values as the producer wrote them.
void append_change_key(std::string& out, const Node& key);

/// The columns of `after`, of all those of an event.
std::vector<Field> fields_of_after(const std::vector<Field>& of_event);
/// The columns that a struct of Kafka Connect's JSON schema describes.
std::vector<Field> connect_fields(const Node& schema);

}  // namespace millrace::columns
