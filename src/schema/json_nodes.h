// src/schema/json_nodes.h: reading the JSON in which Avro and JSON schemas are written.
//
// A null pointer stands for a member that is absent.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/columns/logical.h"
#include "millrace/columns/value.h"

namespace millrace::schema {

using columns::Node;
using columns::Tag;

/// The nodes view the text, so a document is never moved.
class JsonDocument {
  public:
    JsonDocument() = default;
    JsonDocument(const JsonDocument&) = delete;
    JsonDocument& operator=(const JsonDocument&) = delete;

    /// A failure names the line and the column.
    Status parse(const std::string& text, columns::JsonDialect dialect);
    /// Of a record that is to be encoded.
    Status parse_record(const std::string& text);
    const Node& root() const { return value_.root(); }

  private:
    std::string text_;
    columns::Value value_;
};

struct JsonMember {
    std::string_view name;
    const Node* value;
};

inline bool has_tag(const Node* node, Tag tag) { return node != nullptr && node->tag == tag; }
inline bool is_true(const Node* node) { return has_tag(node, Tag::Boolean) && node->integer != 0; }
inline const Node* member_of(const Node* node, std::string_view name) {
    return has_tag(node, Tag::Object) ? node->member(name) : nullptr;
}
/// Empty unless it is a string.
inline std::string_view text_of(const Node* node) {
    return has_tag(node, Tag::Text) ? node->text() : std::string_view();
}

/// In the order of the document; of repeated names the last counts. Empty unless it is an object.
std::vector<JsonMember> members_of(const Node* node);
std::map<std::string_view, const Node*> members_by_name(const Node* node);
/// Empty unless it is an array.
std::vector<const Node*> elements_of(const Node* node);
/// Exact for every 64-bit integer.
std::optional<long double> number_of(const Node* node);
bool is_whole_number(const Node* node);

/// The logical type of Kafka Connect, whose name is in this member of `schema`.
columns::Logical connect_meaning(const Node* schema, std::string_view name_member);

/// Without white space. `sorted` orders the members of every object by name.
void append_compact(std::string& out, const Node& node, bool sorted);

}  // namespace millrace::schema
