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
    bool is_extracted = false;    // the row has a field that ExtractNewRecordState adds
};

/// Without the name of a union's branch, and before a logical type is applied.
const Node& as_produced(const Node& value);
/// The payload of {"schema":…,"payload":…}, or else the value itself.
const Node& connect_payload(const Node& value);
/// Corrupt says why the event is a dead letter. A null is a tombstone.
Result<ChangeEvent> read_change_event(const Node& event);
/// Such as "first" or "last_in_data_collection". Empty unless a snapshot has made the event.
std::string_view snapshot_part(const Node& event);
/// The same of a row of ExtractNewRecordState with add.fields=op,source.snapshot.
std::string_view extracted_snapshot_part(const Node& row);
/// A value in table.mode=upsert. A null, also as Kafka Connect's payload, deletes. With
/// Schema::is_decoding, so do `__deleted` of ExtractNewRecordState and Debezium's delete event, and
/// the payload is the row. `after` may be no object.
ChangeEvent read_upsert(const Node& value, bool is_decoding);
/// Compact JSON with sorted members, and values as the producer wrote them.
void append_change_key(std::string& out, const Node& key);

/// The columns of `after`, of all those of an event.
std::vector<Field> fields_of_after(const std::vector<Field>& of_event);
/// The columns that a struct of Kafka Connect's JSON schema describes.
std::vector<Field> connect_fields(const Node& schema);

}  // namespace millrace::columns
