// src/columns/row_keys.h: the text by which a keyed table knows a key in any of its forms.
#pragma once

#include <optional>
#include <string>

#include "columns/json_records.h"
#include "columns/source_forms.h"
#include "millrace/columns/rows.h"

namespace millrace::columns {

/// `decoded` is the key as its schema in the registry decodes it, or null. A result is valid until
/// the next call.
class RowKeys {
  public:
    explicit RowKeys(SourceForms& forms) : forms_(forms) {}

    /// For Debezium, whose keys have a schema or are JSON. Nothing for any other.
    std::optional<ByteView> of_event(const Record& record, const Node* decoded);
    /// For table.mode=upsert. A key with a schema, and a JSON object, become compact JSON with
    /// sorted members. Others stay bytes. `is_of_source`: the topic has rows of Kafka Connect.
    /// `row` is null for a delete.
    std::optional<ByteView> of_upsert(const Record& record, const Node* decoded, const Node* row,
                                      bool is_of_source);
    /// For a table that keeps the bytes of all keys.
    void note_undecoded(const Record& record, const Node* decoded);

  private:
    void note_bytes(const Record& record, const Node& row);
    std::optional<ByteView> text_of_key(const Node& key);

    SourceForms& forms_;
    JsonRecord json_;
    std::string text_;
};

}  // namespace millrace::columns
